"""Child processes, and the ports and files that they use."""

import contextlib
import ctypes
import functools
import itertools
import os
import shutil
import socket
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

from .credentials import write_certificate
from .waiting import DEADLINE_S, FULL_SIZE

MIB = 1 << 20
SOURCE = Path(__file__).resolve().parents[3]
# Where config/scripts/install-packages unpacks the servers that it must not install.
TOOLS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "queen-tools")
_UNTIL_EXIT = contextlib.ExitStack()


def free_port(owner: contextlib.ExitStack = _UNTIL_EXIT) -> int:
    """Reserves a port until `owner` closes, by binding it without listening.

    Linux then assigns it to no other socket, but a server that sets SO_REUSEADDR can listen on it,
    also after a restart. While none does, connections are refused.
    """
    reservation = owner.enter_context(socket.socket())
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return int(reservation.getsockname()[1])


def has_room_in_memory() -> bool:
    is_usable = not FULL_SIZE and os.access("/dev/shm", os.W_OK)
    return is_usable and shutil.disk_usage("/dev/shm").free > 4096 * MIB


class Program(subprocess.Popen[bytes]):
    """A background process whose standard output is appended to a file."""

    def __init__(self, arguments: list[str | Path], output: Path, **options: Any) -> None:
        self.output = output
        with open(output, "ab") as file:
            super().__init__(arguments, stdin=subprocess.DEVNULL, stdout=file, **options)

    def lines(self) -> list[str]:
        return self.output.read_text().split("\n")[:-1]

    def exit_code(self) -> int:
        return self.wait(DEADLINE_S)

    def close(self) -> None:
        self.kill()
        self.wait()

    def cpu_seconds(self) -> float:
        """Reads the process's CPU clock, because /proc/PID/stat counts in ticks of 10 ms."""
        clock = ctypes.c_int()
        if error := ctypes.CDLL(None).clock_getcpuclockid(self.pid, ctypes.byref(clock)):
            raise OSError(error, os.strerror(error))
        return time.clock_gettime(clock.value)

    def resident_mib(self) -> float:
        pages = int(Path(f"/proc/{self.pid}/statm").read_text().split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE") / MIB


class Processes(contextlib.ExitStack):
    """Kills what it started when its block ends. Without a `folder`, it has a temporary one.

    A new node writes and syncs 128 MiB of log segments, which takes longer than most tests.
    `in_memory` puts the nodes' data in /dev/shm if that has room. It survives a killed node there.
    """

    def __init__(self, folder: Path | None = None, in_memory: bool = False) -> None:
        super().__init__()
        self.folder = self.data_folder = folder or self._temporary_folder(None)
        if in_memory and has_room_in_memory():
            self.data_folder = self._temporary_folder("/dev/shm")
        self.node_numbers, self._output_numbers = itertools.count(1), itertools.count()

    def _temporary_folder(self, parent: str | None) -> Path:
        return Path(self.enter_context(tempfile.TemporaryDirectory(prefix="queen-", dir=parent)))

    def __exit__(self, *_: object) -> None:  # type: ignore[override]
        """Unlike an ExitStack in general, it suppresses no exception."""
        super().__exit__(None, None, None)

    @functools.cached_property
    def certificate(self) -> tuple[str, str]:
        """The certificate and key of every `secure` node."""
        return write_certificate(self.folder)

    def environment(self, variables: dict[str, str]) -> dict[str, str]:
        """Leaves out the developer's own settings."""
        sanitizers = {name: value for name, value in os.environ.items() if "SAN_OPTIONS" in name}
        return {"HOME": str(self.folder), "PATH": os.environ["PATH"], **sanitizers, **variables}

    def start(self, *arguments: str | Path, **variables: str) -> Program:
        output = self.folder / f"output{next(self._output_numbers)}"
        program = Program([*arguments], output, env=self.environment(variables))
        self.callback(program.close)
        return program

    def queenctl(
        self, broker: Any, *arguments: str | Path, stdin: str | bytes = b"", **variables: str
    ) -> subprocess.CompletedProcess[str]:
        """Runs $QUEENCTL to its end, against anything that has a `url`."""
        result: subprocess.CompletedProcess[Any] = subprocess.run(
            [os.environ["QUEENCTL"], *arguments],
            input=stdin.encode() if isinstance(stdin, str) else stdin,
            env=self.environment({"QUEEN_SERVER": broker.url, **variables}),
            capture_output=True,
            timeout=DEADLINE_S,
        )
        result.stdout, result.stderr = result.stdout.decode(), result.stderr.decode()
        return result
