"""bench/run BENCHMARK [SCENARIO] [option=value]...

`bench/run BENCHMARK --help` describes its scenarios and options. The programs come from the build
folder $BUILD (default: build/release), unless $QUEEND, $QUEENCTL or $BENCH names another one.

To add a benchmark, add NAME.py, NAME.mjs, or a folder NAME with main.py or main.mjs, to
bench/scenarios or bench/compare. Its opening comment is its help. A Python file lists functions in
SCENARIOS, whose parameters are the options, and small command lines for ctest in SMOKE.
"""

import ast
import importlib
import inspect
import itertools
import os
import sys
from pathlib import Path
from types import ModuleType

from queen_testing import SOURCE

from .load import BUILD, as_flags, command_line

PROGRAMS = {"QUEEND": "net/queend", "QUEENCTL": "net/client/queenctl", "BENCH": "bench/queen_bench"}
BENCHMARKS = {
    (path.parent.name if path.stem == "main" else path.stem).replace("_", "-"): path
    for folder in ("scenarios", "compare")
    for pattern in ("[!_]*.py", "*.mjs", "*/main.py", "*/main.mjs")
    for path in (SOURCE / "bench" / folder).glob(pattern)
}


def help_of(path: Path) -> str:
    if path.suffix == ".py":
        return ast.get_docstring(ast.parse(path.read_text())) or ""
    comment = itertools.takewhile(lambda line: line[:2] == "//", path.read_text().splitlines())
    return "\n".join(line[3:] for line in comment)


def module_of(path: Path) -> ModuleType:
    return importlib.import_module(".".join(path.relative_to(SOURCE).with_suffix("").parts))


def run_python(path: Path, arguments: list[str]) -> None:
    """The default scenario is `main`. An option has the type of its default."""
    scenarios = {each.__name__: each for each in module_of(path).SCENARIOS}
    try:
        scenario = scenarios[arguments.pop(0) if arguments and "=" not in arguments[0] else "main"]
        parameters = inspect.signature(scenario).parameters
        pairs = [argument.split("=", 1) for argument in arguments]
        options = {key: type(parameters[key].default)(value) for key, value in pairs}
    except (KeyError, ValueError) as error:
        sys.exit(f"invalid scenario or option: {error}\n\n{help_of(path)}")
    scenario(**options)


def main(name: str = "", *arguments: str) -> None:
    for variable, program in PROGRAMS.items():
        os.environ[variable] = os.path.abspath(os.environ.get(variable, BUILD / program))
    if name != "load" and name not in BENCHMARKS:
        print(f"{__doc__}\n{'load':16}The C++ load generator, which lists its own scenarios.")
        for known, path in sorted(BENCHMARKS.items()):
            print(f"{known:16}" + help_of(path).partition("\n")[0])
        sys.exit(0 if name in ("", "--help") else f'\nunknown benchmark "{name}"')
    elif name != "load" and "--help" in arguments:
        print(help_of(BENCHMARKS[name]))
    elif not os.path.exists(os.environ["QUEEND"]):
        sys.exit(f"{os.environ['QUEEND']} does not exist; build it, or set BUILD or QUEEND")
    elif name == "load":
        os.execv(os.environ["BENCH"], command_line(arguments))
    elif BENCHMARKS[name].suffix == ".mjs":
        os.execvp("node", ["node", str(BENCHMARKS[name]), *as_flags(arguments)])
    else:
        run_python(BENCHMARKS[name], [*arguments])


if __name__ == "__main__":
    main(*sys.argv[1:])
