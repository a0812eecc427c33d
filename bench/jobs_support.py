"""The command line of the Python benchmarks. Importing it makes `harness` importable."""

import contextlib
import inspect
import os
import sys
import tempfile
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1] / "tests"
sys.path += [str(TESTS / folder) for folder in ("acceptance", "client", "monitoring")]

from harness import Deployment  # noqa: E402
from processes import Processes  # noqa: E402


@contextlib.contextmanager
def deployed(size=1):
    with tempfile.TemporaryDirectory(prefix="queen-bench-") as directory:
        with Processes(Path(directory)) as processes:
            yield Deployment(processes, size)


def run(usage, *scenarios):
    """Runs the scenario that the arguments name. An option has the type of its default."""
    try:
        program, name, *arguments = sys.argv[1:]
        scenario = {each.__name__: each for each in scenarios}[name]
        parameters = inspect.signature(scenario).parameters
        pairs = [argument.split("=", 1) for argument in arguments]
        options = {key: type(parameters[key].default)(value) for key, value in pairs}
    except (KeyError, ValueError):
        sys.exit(usage)
    os.environ["QUEEND"] = os.path.abspath(program)
    sys.stdout.reconfigure(line_buffering=True)
    scenario(**options)
