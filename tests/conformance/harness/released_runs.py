"""The workflows whose runs are frozen in tests/compatibility/RELEASE/runs.tar.zst."""

from pathlib import Path

from .driver import Throw
from .workflows import Workflow, raising, receive, run, seq

RELEASES = Path(__file__).parents[2] / "compatibility"
WRITERS = ["typescript", "asyncio"]
# Large enough for a journal page.
INPUT = {"text": "é😀\n" * 700, "numbers": [2**53 - 1, 0.1, None]}
# Large enough to be stored in chunks.
LARGE = "x" * 50_000


def define(client, broker, writer, reserve, charge):
    """Returns a workflow that uses every kind of operation, and its child."""
    child = Workflow(client, broker, f"{writer}-child", receive("go"))
    race = ["race", receive("lost"), receive("won")]
    failure = ["catch", run("failure", raising(Throw("no")), attempts=1)]
    waits = [["sleep", "s", "1s"], receive("go", timeout="2d"), ["call", "c", child.name]]
    pending = ["all", *waits, run("charge", charge)]
    program = seq(["input"], run("reserve", reserve), race, failure, pending, receive("lost"))
    return Workflow(client, broker, writer, program), child


def define_extended(client, broker, writer, function):
    """Returns a workflow for the records of format 2. `function` returns the SDK's label."""
    work = seq(["input"], ["patched", "p", run("f", function)], ["map", 2, None, {}], receive("go"))
    undo = seq(receive("go"), run("undo", function, cancellable=False))
    program = ["last", run("first", function, attempts=1), ["compensate", work, undo]]
    return Workflow(client, broker, f"{writer}-extended", program)
