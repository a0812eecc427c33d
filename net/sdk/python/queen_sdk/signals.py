"""Graceful shutdown on SIGTERM and SIGINT, shared by all clients of the process."""

import os
import signal
import threading
from types import FrameType
from typing import Any, Protocol


class Participant(Protocol):
    """A client, as the signal handler sees it. The methods run on a helper thread."""

    def stop_foreground_work(self) -> bool:
        """Stops workers and consumers if the program is waiting for one; else returns False."""

    def close_and_wait(self) -> None:
        """Closes the client and returns when that is done."""


class _Handler:
    def __init__(self) -> None:
        self.participants: list[Participant] = []
        self._previous: dict[int, Any] = {}
        self._received = False
        self._closed = False

    def install(self) -> None:
        if not self._previous:
            self._received = self._closed = False
            for number in (signal.SIGTERM, signal.SIGINT):
                self._previous[number] = signal.signal(number, self._handle) or signal.SIG_DFL

    def restore(self) -> None:
        while self._previous:
            number, previous = self._previous.popitem()
            if signal.getsignal(number) == self._handle:
                signal.signal(number, previous)

    def _handle(self, number: int, frame: FrameType | None) -> None:
        if self._closed or not self.participants:
            self.restore()
            signal.raise_signal(number)
        elif self._received:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        else:
            # The interrupted main thread may hold any lock, so the work happens elsewhere.
            self._received = True
            threading.Thread(target=self._shut_down, args=(number,), daemon=True).start()

    def _shut_down(self, number: int) -> None:
        participants = list(self.participants)
        if any([participant.stop_foreground_work() for participant in participants]):
            return  # run() or consume() returns, and the program ends by itself.
        try:
            for participant in participants:
                participant.close_and_wait()
        finally:
            self._closed = True
            os.kill(os.getpid(), number)


_handler = _Handler()


def _on_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def register(participant: Participant) -> None:
    """Includes a client in graceful shutdown. Only the main thread can install the handler."""
    if participant not in _handler.participants:
        _handler.participants.append(participant)
    if _on_main_thread():
        _handler.install()


def unregister(participant: Participant) -> None:
    """Removes a client, and restores the previous handlers after the last one."""
    if participant in _handler.participants:
        _handler.participants.remove(participant)
    if not _handler.participants and _on_main_thread():
        _handler.restore()
