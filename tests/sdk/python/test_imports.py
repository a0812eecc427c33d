"""No module of the Python or the TypeScript SDK imports itself through others, even for types."""

import ast
import re
from graphlib import TopologicalSorter

import pytest
from support import ROOT


def python_imports(path):
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.ImportFrom) and node.level:
            module = path.parents[node.level - 1] / (node.module or "").replace(".", "/")
            for alias in node.names:
                files = module / f"{alias.name}.py", module / "__init__.py"
                yield next((each for each in files if each.exists()), module.with_suffix(".py"))


def typescript_imports(path):
    for name in re.findall(r"from '(\.[^']*)\.js'", path.read_text()):
        yield (path.parent / f"{name}.ts").resolve()


@pytest.mark.parametrize(
    "pattern, imports_of",
    [("python/queen_sdk/**/*.py", python_imports), ("typescript/src/**/*.ts", typescript_imports)],
)
def test_the_imports_have_no_cycle(pattern, imports_of):
    graph = {path: set(imports_of(path)) for path in (ROOT / "net/sdk").resolve().glob(pattern)}
    assert any(imports & graph.keys() for imports in graph.values())
    TopologicalSorter(graph).prepare()  # Raises CycleError.
