"""A single node and its clients, for scenarios that measure one process.

Unlike `JobClient`, this client never retries: a 503 fails the benchmark.
"""

import contextlib
import json
import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from queen_testing import Broker, Connection, Json, Processes

TIMEOUT_S = 900


class Client(Connection):
    def __init__(self, port: int, token: str = "") -> None:
        super().__init__(port, token)
        self.http.timeout = TIMEOUT_S

    def send_text(self, path: str, body: str) -> None:
        self.http.request("POST", f"/api/v1/{path}", body.encode(), self.headers)

    def receive(self) -> Any:
        """Returns the body of the response to `send` or `send_text`."""
        response = self.http.getresponse()
        content = response.read()
        assert response.status < 300, content
        return json.loads(content or "{}")


class Node(Client):
    """A client that also measures the broker's process."""

    def __init__(self, broker: Broker) -> None:
        super().__init__(broker.port)
        self.process, self.port = broker.process, broker.port
        broker.wait_until_healthy(TIMEOUT_S)

    def proc_field(self, file: str, name: str) -> int:
        lines = Path(f"/proc/{self.process.pid}/{file}").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(f"{name}:"))

    def peak_mib(self) -> int:
        return self.proc_field("status", "VmHWM") // 1024

    def cpu_us(self) -> float:
        return self.process.cpu_seconds() * 1e6

    def wait_until_idle(self) -> None:
        """Returns when the node uses under 2% of a core, or after a minute."""
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            before = self.cpu_us()
            time.sleep(0.1)
            if self.cpu_us() - before < 2000:
                return


@contextlib.contextmanager
def running(directory: Path | None = None, **settings: str) -> Iterator[Node]:
    """Runs $QUEEND on `directory`, or on a temporary one. It inherits the environment."""
    with Processes() as processes:
        inherited = {name: value for name, value in os.environ.items() if name != "PORT"}
        options: Json = {"METRICS_FLUSH_MS": "3600000", **inherited, **settings}
        options["QUEEN_BIND_ADDR"] = "127.0.0.1"
        options["QUEEN_RAFT_DIR"] = str(directory or processes.folder / "data")
        broker = Broker(processes, wait=False, **options)
        with contextlib.closing(Node(broker)) as node:
            yield node
        broker.stop()


def in_chunks(count: int, size: int, prefix: str = "p") -> Iterator[list[str]]:
    """Yields `count` names, in lists of at most `size`."""
    for first in range(0, count, size):
        yield [f"{prefix}{number}" for number in range(first, min(first + size, count))]
