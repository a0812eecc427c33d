"""Keeps the function of an inbox transaction from staging what a redelivery would not stage."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from .errors import QueenError

# Says whether the function is still running, since a task that it starts may outlive it.
_running: ContextVar[Callable[[], bool] | None] = ContextVar("inbox", default=None)


def _refusal() -> QueenError:
    return QueenError(
        "the function of inbox.transaction() must not use the step, because a redelivery skips "
        "it; return a result and stage afterwards",
        "staged_in_inbox",
    )


def check_may_stage() -> None:
    """Raises inside `without_staging`."""
    if (running := _running.get()) and running():
        raise _refusal()


@contextmanager
def without_staging(step: object) -> Iterator[None]:
    """Raises if the block stages an effect or changes the step's state."""
    state, running = repr(getattr(step, "state", None)), True
    token = _running.set(lambda: running)
    try:
        yield
    finally:
        running = False
        _running.reset(token)
    if repr(getattr(step, "state", None)) != state:
        raise _refusal()
