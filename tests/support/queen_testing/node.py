"""The life of one queend process."""

import contextlib
import glob
import os
import ssl
import subprocess
import threading
from pathlib import Path
from typing import Any, Self

from .connection import Connection
from .credentials import JWT_SECRET, token
from .processes import MIB, Processes, Program, free_port
from .waiting import DEADLINE_S, eventually


class Node:
    """Starts with `settings` on top of loopback defaults, and waits until it is healthy.

    `secure` turns on TLS and tokens. `quiet` sends the log to `process.output` instead of stderr.
    `frozen_data` is a tar file with a directory `data`, on a copy of which the node starts.
    """

    def __init__(
        self,
        processes: Processes,
        *,
        secure: bool = False,
        wait: bool = True,
        quiet: bool = False,
        program: str = "",
        frozen_data: Path | None = None,
        **settings: str,
    ) -> None:
        self.processes, self.program, self.quiet = processes, program or os.environ["QUEEND"], quiet
        self.directory = processes.folder / f"node{next(processes.node_numbers)}"
        self.directory.mkdir(exist_ok=True)
        data = processes.data_folder / self.directory.name / "data"
        if frozen_data:
            data.parent.mkdir(exist_ok=True)
            subprocess.run(["tar", "-xmf", frozen_data, "-C", data.parent, "data"], check=True)
        self.port = int(settings.get("PORT") or free_port(processes))
        # Earlier releases need QUEEN_BIND_ADDR and JWT_ENABLED.
        defaults = {"PORT": str(self.port), "QUEEN_BIND_ADDR": "127.0.0.1", "LOG_LEVEL": "error"}
        defaults |= {"QUEEN_RAFT_DIR": str(data), "QUEEN_RAFT_DISK_HIGH_PCT": "99"}
        if secure:
            defaults["QUEEN_TLS_CERT"], defaults["QUEEN_TLS_KEY"] = processes.certificate
            defaults |= {"JWT_ENABLED": "true", "JWT_SECRET": JWT_SECRET}
        self.settings = defaults | settings
        self.number = int(self.settings.get("QUEEN_RAFT_NODE_ID", 1))
        self.certificate = self.settings.get("QUEEN_TLS_CERT")
        self.token = token("admin") if self.settings.get("JWT_SECRET") == JWT_SECRET else ""
        self.url = f"{'https' if self.certificate else 'http'}://127.0.0.1:{self.port}"
        self._connections = threading.local()
        self.start()
        if wait:
            self.wait_until_healthy()

    def start(self, **overrides: str) -> None:
        """Starts on the same port and data, and does not wait. `overrides` last for this run."""
        self.process = Program(
            [self.program],
            self.directory / "output",
            env=self.processes.environment(self.settings | overrides),
            stderr=subprocess.STDOUT if self.quiet else None,
        )
        self.processes.callback(self.process.close)

    def kill(self) -> None:
        self.process.close()

    def stop(self) -> None:
        """Requires a clean shutdown."""
        self.connection.close()  # The node would give an idle connection a grace period.
        self.process.terminate()
        assert self.process.exit_code() == 0, self._exit_report()

    def restart(self, clean: bool = False, **overrides: str) -> None:
        (self.stop if clean else self.kill)()
        self.start(**overrides)

    def _exit_report(self) -> str:
        output = self.process.output.read_text(errors="replace")[-4000:]
        return f"node {self.number} exited with status {self.process.returncode}\n{output}"

    @property
    def tls(self) -> ssl.SSLContext | None:
        """Trusts the certificate that is in the node's file now."""
        return ssl.create_default_context(cafile=self.certificate) if self.certificate else None

    def connect(self) -> Connection:
        return Connection(self.port, self.token, self.tls)

    @property
    def connection(self) -> Connection:
        """The calling thread's own, because tests poll and TLS handshakes are expensive."""
        own: dict[str, Connection] = vars(self._connections)
        return own.get("connection") or own.setdefault("connection", self.connect())

    def health(self) -> Any:
        """The body of /health, or {} if the node does not respond."""
        return self.connection.attempt("/health")[1]

    def wait_until_healthy(self, deadline_s: float = DEADLINE_S) -> Self:
        def is_healthy() -> bool:
            assert self.process.poll() is None, self._exit_report()
            return self.connection.attempt("/health")[0] == 200

        eventually(is_healthy, f"node {self.number} is healthy", deadline_s, pause_max_s=0.02)
        self.connection.close()
        return self

    def wait_for_log(self, text: str) -> None:
        """Needs `quiet`."""
        try:
            eventually(lambda: text in self.process.output.read_text(), f"the node logs {text!r}")
        except AssertionError as timeout:
            timeout.add_note(self.process.output.read_text()[-4000:])
            raise

    def disk_mib(self, folder: str = ".") -> float:
        """The allocated space of the data directory, or of a folder in it."""
        return sum(file.st_blocks for file in self._files(f"{folder}/**/*")) * 512 / MIB

    def store_bytes(self) -> int:
        return sum(file.st_size for file in self._files("group-*/*"))

    def _files(self, pattern: str) -> list[os.stat_result]:
        files = []
        for path in glob.glob(f"{self.settings['QUEEN_RAFT_DIR']}/{pattern}", recursive=True):
            with contextlib.suppress(FileNotFoundError):  # A compaction has removed it.
                files.append(os.stat(path))
        return files
