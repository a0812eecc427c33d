"""Creates workflow definitions."""

import re
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, TypeAlias

from ..durations import Duration, to_whole_seconds
from ..names import text_of
from .context import WorkflowContext
from .definition import In, Out, Workflow, missing_code
from .formats import Resources, is_workflow_name
from .mailbox import Mailbox, Schema

Code: TypeAlias = Callable[[WorkflowContext, In], Awaitable[Out]]


def workflow(
    name: str,
    *,
    version: int = 1,
    oldest_version: int = 1,
    retention: Duration = "7d",
    input: Schema = None,
    signals: Mapping[str, Schema] | None = None,
    distinct_names: bool = False,
    previous_python: str | None = None,
) -> Callable[[Code[In, Out]], Workflow[In, Out]]:
    """Decorates a function that survives crashes and deployments.

    It is replayed from its journal, so it must be deterministic: I/O, clocks and randomness belong
    inside `ctx.run`. Schemas are those of `Queue`. With `signals`, other names are rejected.
    `retention` is how long an ended run is kept, and how long a signal waits for its run to start.
    `distinct_names` declares that the name of a function determines its call, so `step.key`
    needs no consent after a restore. `previous_python`, such as "3.12", declares the version of
    Python on which an SDK before 0.11.0 executed the open runs.
    """
    if not is_workflow_name(name):
        raise ValueError(
            'a workflow name must be 1 to 48 of a-z, 0-9, "_" and "-", starting with a letter or '
            f"digit, not {name!r}"
        )
    if {type(version), type(oldest_version)} != {int} or not 1 <= oldest_version <= version:
        raise ValueError("a workflow needs integers with 1 <= oldest_version <= version")
    if previous_python is not None and not (
        isinstance(previous_python, str) and re.fullmatch(r"3\.(1[1-9]|[2-9]\d)", previous_python)
    ):
        raise ValueError('previous_python must be a version from "3.11" on, without a patch level')
    seconds = to_whole_seconds(retention, "retention")
    name = text_of(name)
    mailbox = Mailbox(Resources(name).queue.name, input, signals)
    return lambda code: Workflow(
        name, code, version, oldest_version, seconds, mailbox, distinct_names, previous_python
    )


def declare_workflow(
    name: str, *, input: Schema = None, signals: Mapping[str, Schema] | None = None
) -> Workflow[Any, Any]:
    """Describes a workflow whose code is in another program, for clients and parents."""
    return workflow(name, input=input, signals=signals)(missing_code)
