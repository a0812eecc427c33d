"""Starts and stops `queend`."""

import importlib.util
import os
import re
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from .fork import Fork, fork_arguments

_UNPREFIXED_SETTINGS = "LOG_LEVEL", "METRICS_FLUSH_MS", "PORT"
_START_SECONDS = 60
_FORK_SECONDS = 3600  # A fork first restores its archive.
# Its input ends when this process does, also by a signal that runs no cleanup.
_WATCHDOG = 'read -r _; kill -KILL "$1"; rm -rf -- "$2" || { sleep 1; rm -rf -- "$2"; }'


def free_port() -> int:
    """Returns a loopback port that is unused at this moment."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def _find_broker() -> str:
    if configured := os.environ.get("QUEEND"):
        return configured
    package = importlib.util.find_spec("queen_server")
    if package and package.origin:
        # An application's own module may have the same name.
        packaged = Path(package.origin).parent / "bin" / "queend"
        if packaged.exists():
            return str(packaged)
    if on_path := shutil.which("queend"):
        return on_path
    raise FileNotFoundError(
        "queend is not on PATH; set QUEEND to its location, "
        "or install the release's queen-server package"
    )


def find_queenctl() -> str:
    """The program comes from `QUEENCTL`, the folder of `queend` or the path, in that order."""
    beside = str(Path(_find_broker()).with_name("queenctl"))
    found = os.environ.get("QUEENCTL") or shutil.which(beside) or shutil.which("queenctl")
    if found is None:
        raise FileNotFoundError("queenctl is not beside queend or on PATH; set QUEENCTL")
    return found


def inherited_environment() -> dict[str, str]:
    """The developer's own broker settings must not leak into a test."""
    return {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("QUEEN_", "JWT_", "DEFAULT_")) and name not in _UNPREFIXED_SETTINGS
    }


class Program:
    """A process that logs to a temporary directory. Neither outlives this process."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._directory = Path(tempfile.mkdtemp(prefix="queen-"))
        self._command: list[str] = []
        self._environment = inherited_environment()

    def start(self) -> None:
        """Starts the program, or restarts it on its data after `kill`."""
        with open(self._directory / "log", "ab") as log:
            self._process = subprocess.Popen(
                self._command,
                env=self._environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
            self._watchdog = subprocess.Popen(
                ["/bin/sh", "-c", _WATCHDOG, "sh", str(self._process.pid), self._directory],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def check_running(self) -> None:
        """Raises with the program's log if it has exited."""
        if self._process.poll() is not None:
            self.kill()  # The watchdog must not keep a process id that is free again.
            log = (self._directory / "log").read_text(errors="replace")[-4000:]
            status = self._process.returncode
            raise RuntimeError(f"{self._name} exited with status {status}:\n{log}")

    def kill(self) -> None:
        """Ends the program abruptly and keeps its data."""
        with self._watchdog:
            self._watchdog.kill()
        self._process.kill()
        self._process.wait()

    def remove(self) -> None:
        """Ends the program and deletes its data."""
        self.kill()
        shutil.rmtree(self._directory, ignore_errors=True)


class BrokerProcess(Program):
    """A node on loopback with a temporary directory."""

    def __init__(self, environment: Mapping[str, str], fork: Fork | None = None) -> None:
        command = [_find_broker(), *(fork_arguments(fork) if fork else [])]
        super().__init__("queend")
        self._command = command
        self._environment |= {
            "PORT": "0",
            "QUEEN_BIND_ADDR": "127.0.0.1",
            "QUEEN_RAFT_DIR": str(self._directory / "data"),
            "QUEEN_RAFT_DISK_HIGH_PCT": "100",
            **environment,
        }
        self.port = int(self._environment["PORT"])
        self.start()
        if self.port == 0:
            self.port = self._read_port(_FORK_SECONDS if fork else _START_SECONDS)
            self._environment["PORT"] = str(self.port)

    def _read_port(self, seconds: int) -> int:
        # A port that was chosen here could be taken before the node binds it.
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            log = (self._directory / "log").read_text(errors="replace")
            if announced := re.search(r"^PORT=(\d+)\n", log, re.MULTILINE):
                return int(announced[1])
            try:
                self.check_running()
            except RuntimeError:
                self.remove()
                raise
            time.sleep(0.005)
        self.remove()
        raise TimeoutError(f"queend did not listen within {seconds} seconds")
