"""Cancellation that works across threads and event loops."""

import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager

from .errors import Aborted


class AbortSignal:
    """A one-time cancellation with a reason. Any thread may use it."""

    def __init__(self) -> None:
        self.reason: str | None = None
        self.event = threading.Event()
        self._mutex = threading.Lock()
        self._listeners: list[Callable[[], object]] = []

    @property
    def aborted(self) -> bool:
        """Whether `abort` has been called."""
        return self.reason is not None

    def abort(self, reason: str = "aborted") -> None:
        """Sets the signal and calls its listeners. Later calls do nothing."""
        with self._mutex:
            if self.aborted:
                return
            self.reason = reason
            listeners = list(self._listeners)
        self.event.set()
        for listener in listeners:
            listener()

    def raise_if_aborted(self) -> None:
        """Raises `Aborted` if the signal is set."""
        if self.aborted:
            raise Aborted(f"aborted: {self.reason}", self.reason)

    @contextmanager
    def listening(self, listener: Callable[[], object]) -> Iterator[None]:
        """Calls `listener` on the aborting thread if the signal is or becomes set in the block."""
        with self._mutex:
            self._listeners.append(listener)
            aborted = self.aborted
        try:
            if aborted:
                listener()
            yield
        finally:
            with self._mutex:
                self._listeners.remove(listener)


@contextmanager
def any_of(*signals: AbortSignal) -> Iterator[AbortSignal]:
    """Yields a signal that aborts when one of the signals does, until the block ends."""
    combined = AbortSignal()

    def abort() -> None:
        combined.abort(next(each.reason for each in signals if each.reason is not None))

    with ExitStack() as stack:
        for signal in signals:
            stack.enter_context(signal.listening(abort))
        yield combined
