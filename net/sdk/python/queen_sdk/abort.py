"""Cancellation that works across threads and event loops."""

import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager

from .errors import Aborted


class AbortSignal:
    """A one-time cancellation with a reason. Any thread may use it."""

    def __init__(self) -> None:
        self.reason: str | None = None
        self._event: threading.Event | None = None
        self._mutex = threading.Lock()
        self._listeners: dict[_Listening, Callable[[], object]] = {}

    @property
    def event(self) -> threading.Event:
        """Is set when the signal aborts. It is created on demand, since most signals need none."""
        with self._mutex:
            self._event = event = self._event or threading.Event()
        if self.aborted:
            event.set()
        return event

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
            listeners = list(self._listeners.values())
        if self._event:
            self._event.set()
        for listener in listeners:
            listener()

    def raise_if_aborted(self) -> None:
        """Raises `Aborted` if the signal is set."""
        if self.aborted:
            raise Aborted(f"aborted: {self.reason}", self.reason)

    def listening(self, listener: Callable[[], object]) -> AbstractContextManager[None]:
        """Calls `listener` on the aborting thread if the signal is or becomes set in the block."""
        return _Listening(self, listener)


class _Listening:
    """A class, because every message enters several, and a generator costs more."""

    def __init__(self, signal: AbortSignal, listener: Callable[[], object]) -> None:
        self._signal, self._listener = signal, listener

    def __enter__(self) -> None:
        with self._signal._mutex:
            if self._signal.reason is None:
                self._signal._listeners[self] = self._listener
                return
        self._listener()

    def __exit__(self, *exception: object) -> None:
        with self._signal._mutex:
            self._signal._listeners.pop(self, None)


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
