"""Graceful shutdown on SIGTERM and SIGINT, shared by all clients of the process."""

import os
import signal
import threading
import time
from types import FrameType
from typing import Any, Protocol

from . import forks

_SIGNALS = (signal.SIGTERM, signal.SIGINT)
# A launcher may forward a Ctrl-C that the terminal has already delivered.
_ECHO_SECONDS = 1


class Participant(Protocol):
    """A client, as the signal handler sees it."""

    def has_work(self) -> bool:
        """Whether ending the process now would lose something. It must take no lock."""

    def stop_foreground_work(self) -> bool:
        """Stops workers and consumers, and says whether the main thread is waiting for one."""

    def drain_and_wait(self, process_ends: bool) -> None:
        """Returns when workers, consumers and buffers have finished. The client stays usable."""


_participants: list[Participant] = []


class _Hook:
    """One installation of the handler.

    Only the main thread can remove it, and other libraries may keep calling it from their own
    handlers. Whenever it has nothing to finish, it therefore acts as the handler that it replaced.
    """

    def __init__(self) -> None:
        self.pid = os.getpid()
        self._received_at: float | None = None
        self._spent = False
        self._previous: dict[int, Any] = {n: signal.getsignal(n) for n in _SIGNALS}
        for number in _SIGNALS:
            signal.signal(number, self._handle)

    def remove(self) -> None:
        self._spent = True
        for number, previous in self._previous.items():
            if signal.getsignal(number) == self._handle:
                signal.signal(number, previous or signal.SIG_DFL)

    def _handle(self, number: int, frame: FrameType | None) -> None:
        active = not self._spent and self.pid == os.getpid()
        if active and self._received_at is not None:
            if time.monotonic() - self._received_at >= _ECHO_SECONDS:
                _die(number)
        elif active and (busy := [each for each in _participants if each.has_work()]):
            # The interrupted main thread may hold any lock, so the work happens elsewhere.
            self._received_at = time.monotonic()
            threading.Thread(target=self._shut_down, args=(number, busy), daemon=True).start()
        else:
            if _hook is self:
                _uninstall()
            previous = self._previous[number]
            if callable(previous):
                previous(number, frame)
            elif previous != signal.SIG_IGN:
                _die(number)

    def _shut_down(self, number: int, participants: list[Participant]) -> None:
        if any([participant.stop_foreground_work() for participant in participants]):
            return  # run() or consume() returns, and the program ends by itself.
        try:
            for participant in participants:
                participant.drain_and_wait(self._previous[number] in (signal.SIG_DFL, None))
        finally:
            self._spent = True
            os.kill(os.getpid(), number)


_hook: _Hook | None = None


def _die(number: int) -> None:
    signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)
    # The kernel discards that signal for PID 1, as in a container.
    os._exit(128 + number)


def _uninstall() -> None:
    global _hook
    if _hook is not None:
        _hook.remove()
    _hook = None


def _on_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def register(participant: Participant) -> None:
    """Includes a client in graceful shutdown. Only the main thread can install the handler."""
    global _hook
    forks.check()
    if participant not in _participants:
        _participants.append(participant)
    if (_hook is None or _hook.pid != os.getpid()) and _on_main_thread():
        _uninstall()  # A fork in C leaves the parent's hook behind.
        _hook = _Hook()


def unregister(participant: Participant) -> None:
    """Removes a client, and restores the previous handlers after the last one."""
    if participant in _participants:
        _participants.remove(participant)
    if not _participants and _on_main_thread():
        _uninstall()


# Python forgets a handled signal that reaches a child during the fork. The signals are therefore
# blocked until the child has its previous handlers back.
_forking = threading.local()


def _before_fork() -> None:
    _forking.mask = None if _hook is None else signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)


def _unblock() -> None:
    if (mask := getattr(_forking, "mask", None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _reset_child() -> None:
    _participants.clear()
    _uninstall()
    _unblock()


os.register_at_fork(before=_before_fork, after_in_parent=_unblock, after_in_child=_reset_child)
