"""What a worker and an inbox tell each other about a step."""

from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import NamedTuple
from weakref import WeakSet

from .errors import QueenError
from .scopes import scope

# The steps of `on_dead_letter`. They have the `key` of the handler's step, but run other SQL.
dead_letter_steps: WeakSet[object] = WeakSet()

# Says whether a transaction's function is still running, since its tasks may outlive it.
_running: ContextVar[Callable[[], bool] | None] = ContextVar("inbox", default=None)


class FunctionInput(NamedTuple):
    """What a workflow's function was called for, by docs/design/identity.md."""

    input_digest: str
    signals_digest: str
    # Changes with a restore, unless the workflow has `distinct_names` and so checks for none.
    history: str
    has_distinct_names: bool

    def encode(self) -> bytes:
        """The JSON of the input row."""
        return f'"{self.input_digest} {self.signals_digest} {self.history}"'.encode()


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


@scope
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
