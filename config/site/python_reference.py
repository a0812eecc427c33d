"""Renders the Python SDK's signatures and docstrings.

Most calls belong to classes that the SDK does not export, such as builders and base classes, and
that a generator which reads only `__all__` would miss. So this follows bases and result types.
"""

import ast
import copy
import functools
import importlib
import inspect
import re
from collections.abc import Iterator

_MODULES = "queen_sdk", "queen_sdk.postgres", "queen_sdk.testing"
_LINE_LENGTH = 80
_INTRODUCTION = """# Python signatures

Generated from the SDK's sources. The [reference](../net/sdk/python/REFERENCE.md) explains the
calls. A method that is marked `@operation` blocks with `Queen`, and is awaited with `AsyncQueen`.
"""

Function = ast.FunctionDef | ast.AsyncFunctionDef


@functools.cache
def _parse(module: str) -> ast.Module:
    return ast.parse(inspect.getsource(importlib.import_module(module)))


def _find(module: str, name: str) -> tuple[str, ast.stmt] | None:
    """Follows the SDK's relative imports to the module and statement that define a name."""
    for node in reversed(_parse(module).body):  # An implementation follows its overloads.
        match node:
            case ast.ClassDef() | ast.FunctionDef() | ast.AsyncFunctionDef() if node.name == name:
                return module, node
            case ast.AnnAssign(target=ast.Name(id=target)) if target == name:
                return module, node
            case ast.Assign(targets=[ast.Name(id=target)]) if target == name:
                return None if "TypeVar(" in ast.unparse(node) else (module, node)
            case ast.ImportFrom() if node.level and name in (each.name for each in node.names):
                if node.module is None:
                    return None
                package = importlib.import_module(module).__package__
                origin = importlib.import_module("." * node.level + node.module, package)
                return _find(origin.__name__, name)
    return None


def _code(text: str) -> str:
    return f"```python\n{text}\n```"


def _signature(function: Function) -> str:
    decorators = [ast.unparse(each) for each in function.decorator_list]
    is_async = isinstance(function, ast.AsyncFunctionDef) and "operation" not in decorators
    head = f"{'async ' if is_async else ''}def {function.name}("
    tail = f") -> {ast.unparse(function.returns)}" if function.returns else ")"
    arguments = ast.unparse(function.args)
    if len(head + arguments + tail) > _LINE_LENGTH:
        arguments = "\n    " + re.sub(r", (?=\*|\w+: )", ",\n    ", arguments) + ",\n"
    return _code("".join(f"@{each}\n" for each in decorators) + head + arguments + tail)


def _methods(owner: ast.ClassDef) -> list[Function]:
    methods: dict[str, Function] = {}
    for node in owner.body:
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            is_setter = any(ast.unparse(each).endswith(".setter") for each in node.decorator_list)
            if not is_setter and (node.name == "__init__" or not node.name.startswith("_")):
                methods[node.name] = node
    return list(methods.values())


def _fields(owner: ast.ClassDef) -> Iterator[ast.AnnAssign]:
    """The public annotated attributes of the class body and the constructor."""
    for node in owner.body:
        if isinstance(node, ast.AnnAssign) and not ast.unparse(node).startswith("_"):
            yield node
        elif isinstance(node, ast.FunctionDef) and node.name == "__init__":
            for line in node.body:
                if isinstance(line, ast.AnnAssign) and re.match(r"self\.[^_]", ast.unparse(line)):
                    field = copy.copy(line)
                    field.value = None
                    yield field


def _related_names(node: ast.stmt) -> list[str]:
    types: list[ast.expr | None] = []
    if isinstance(node, ast.ClassDef):
        types += node.bases
        types += [field.annotation for field in _fields(node)]
        types += [method.returns for method in _methods(node)]
    elif isinstance(node, (ast.Assign, ast.AnnAssign)):
        types.append(node.value)
    return re.findall(r"\b[A-Z]\w+", " ".join(ast.unparse(each) for each in types if each))


def _describe(node: ast.stmt, related: list[str]) -> Iterator[str]:
    if isinstance(node, ast.ClassDef):
        bases = f"({', '.join(map(ast.unparse, node.bases))})" if node.bases else ""
        fields = (ast.unparse(field).removeprefix("self.") for field in _fields(node))
        yield _code("\n    ".join([f"class {node.name}{bases}:", *fields]))
        yield ast.get_docstring(node) or ""
    elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
        yield _signature(node)
        yield ast.get_docstring(node) or ""
    else:
        yield _code(ast.unparse(node))
    if related:
        yield "See " + ", ".join(f"[{name}](#{name.lower()})" for name in related) + "."
    if isinstance(node, ast.ClassDef):
        for method in _methods(node):
            yield f"### `{node.name}.{method.name}`"
            yield from _describe(method, [])


def page() -> str:
    """`queen_sdk` must be importable."""
    exports = [(each, name) for each in _MODULES for name in importlib.import_module(each).__all__]
    pending = list(exports)
    sections: dict[tuple[str, str], list[str]] = {}
    while pending:
        importer, name = pending.pop(0)
        found = _find(importer, name)
        if found is None:
            raise LookupError(f"{importer} exports {name}, but its definition was not found")
        module, node = found
        if (name, module) in sections:
            continue
        related = sorted({each for each in _related_names(node) if _find(module, each)} - {name})
        usage = f"`from {importer} import {name}`" if (importer, name) in exports else ""
        sections[name, module] = [f"## {name}", usage, *_describe(node, related)]
        pending += [(module, each) for each in related]
    return _INTRODUCTION + "".join(f"\n{p}\n" for key in sorted(sections) for p in sections[key])
