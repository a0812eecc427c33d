"""The previous release's names and signatures still exist, except for the changelog's breaks."""

import ast
from pathlib import Path

import pytest
from public_api import listing

RELEASES = sorted(Path(__file__).parent.glob("*/api.txt"))
BREAKS = [
    "AckResult.also_completed is gone",
    "QueueBuilder.consume changed renew_lease",
    "WorkflowContext.map changed attempts",
    "WorkflowContext.run changed attempts",
    "outbox changed strict",
    *(f"{x}.worker changed {y}" for x in ("AsyncQueen", "Queen") for y in ("from_", "group")),
    *(
        f"{owner}.{method} changed required"
        for owner in ("Kv", "TransactionKv")
        for method in ("check", "delete", "incr", "put", "put_if_absent")
    ),
]


def parameters(signature):
    """Maps each name to its position, or None if it has none, and the text of its default."""
    source = f"def function{signature.replace('<factory>', '...')}: pass"
    arguments = ast.parse(source).body[0].args
    positional = arguments.posonlyargs + arguments.args
    defaults = [None] * (len(positional) - len(arguments.defaults)) + arguments.defaults
    found = {each.arg: (index, defaults[index]) for index, each in enumerate(positional)}
    found |= {x.arg: (None, y) for x, y in zip(arguments.kwonlyargs, arguments.kw_defaults)}
    found |= {"**": (None, ast.Constant(...))} if arguments.kwarg else {}
    return {name: (at, default and ast.unparse(default)) for name, (at, default) in found.items()}


def breaks(released, current):
    """Lists what a program that was written against `released` could no longer do."""
    problems = [f"{name} is gone" for name in released.keys() - current.keys()]
    for name in released.keys() & current.keys():
        if not (released[name] and current[name]):
            problems += [f"{name} changed its kind"] if released[name] != current[name] else []
            continue
        before, after = parameters(released[name]), parameters(current[name])
        for parameter, (position, default) in before.items():
            if after.get(parameter) != (position, default):
                problems.append(f"{name} changed {parameter}")
        problems += [f"{name} needs {x}" for x in after.keys() - before if after[x][1] is None]
    return sorted(problems)


@pytest.mark.parametrize("file", RELEASES, ids=lambda file: file.parent.name)
def test_the_api_of_a_release_is_kept(file):
    released = dict(line.partition("\t")[::2] for line in file.read_text().splitlines())
    assert "Queen.worker" in released
    assert breaks(released, listing()) == sorted(BREAKS)


@pytest.mark.parametrize(
    "current, problems",
    [
        ({"f": "(a, b=1, c=2, *, d=3)"}, []),
        ({}, ["f is gone"]),
        ({"f": ""}, ["f changed its kind"]),
        ({"f": "(a, b=2)"}, ["f changed b"]),
        ({"f": "(a, *, b=1)"}, ["f changed b"]),
        ({"f": "(x, b=1)"}, ["f changed a", "f needs x"]),
    ],
)
def test_only_optional_additions_are_compatible(current, problems):
    assert breaks({"f": "(a, b=1)"}, current) == problems
