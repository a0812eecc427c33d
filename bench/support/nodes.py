"""A single node and its clients, for scenarios that measure one process.

Unlike `JobClient`, this client never retries: a 503 fails the benchmark.
"""

import contextlib
import json
import multiprocessing
import os
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from multiprocessing.connection import Connection as Pipe
from pathlib import Path
from typing import Any

from queen_testing import Broker, Connection, Json, Processes
from queen_testing.jobs import ack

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

    def push(
        self, queue: str, partitions: Iterable[str], payload: Callable[[], Any] = lambda: 1
    ) -> None:
        items = [{"queue": queue, "partition": name, "payload": payload()} for name in partitions]
        self.call("push", {"items": items})

    def pop(self, queue: str, group: str, options: str) -> list[Json]:
        path = f"pop/queue/{queue}?consumerGroup={group}&subscriptionMode=all&{options}"
        return list(self.call(path).get("messages", []))

    def commit(self, messages: list[Json], pushes: Iterable[Json] = ()) -> None:
        result = self.call("transaction", {"operations": [*map(ack, messages), *pushes]})
        assert result["success"], result


class Node(Client):
    """A client that also measures the broker's process."""

    def __init__(self, broker: Broker) -> None:
        super().__init__(broker.port)
        self.process, self.port, self.store_bytes = broker.process, broker.port, broker.store_bytes
        started = time.monotonic()
        broker.wait_until_healthy(TIMEOUT_S)
        self.boot_seconds = time.monotonic() - started

    def proc_field(self, file: str, name: str) -> int:
        lines = Path(f"/proc/{self.process.pid}/{file}").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(f"{name}:"))

    def peak_mib(self) -> int:
        return self.proc_field("status", "VmHWM") // 1024

    def written_bytes(self) -> int:
        return self.proc_field("io", "write_bytes")

    def cpu_us(self) -> float:
        return self.process.cpu_seconds() * 1e6

    def stop(self) -> float:
        """Returns the total CPU time in microseconds, with the final flush."""
        self.close()
        self.process.terminate()
        os.waitid(os.P_PID, self.process.pid, os.WEXITED | os.WNOWAIT)  # keeps its clock readable
        return self.cpu_us()

    def wait_until_idle(self) -> None:
        """Returns when the node uses under 2% of a core, or after a minute."""
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            before = self.cpu_us()
            time.sleep(0.1)
            if self.cpu_us() - before < 2000:
                return


@contextlib.contextmanager
def data_directory() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="queen-bench-") as parent:
        yield Path(parent, "data")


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


def push_until_stopped(port: int, parent: Pipe) -> None:
    client = Client(port)
    client.push("bystander", ["p"])  # creates the queue
    parent.send("ready")
    latencies_ms: list[float] = []
    while not latencies_ms or not parent.poll(0.005):
        started = time.monotonic()
        client.push("bystander", ["p"])
        latencies_ms.append((time.monotonic() - started) * 1000)
    parent.send(sorted(latencies_ms))


@contextlib.contextmanager
def bystander(node: Node) -> Iterator[list[float]]:
    """Pushes single messages from another process, so that this one's work does not delay them.

    At the end of the block, the list has their latencies in milliseconds, in ascending order.
    """
    child, parent = multiprocessing.Pipe()
    process = multiprocessing.Process(target=push_until_stopped, args=(node.port, parent))
    process.start()
    parent.close()  # so that recv raises EOFError if the process fails
    try:
        child.recv()
        latencies_ms: list[float] = []
        yield latencies_ms
        child.send("stop")
        latencies_ms += child.recv()
    finally:
        process.kill()
        process.join()


def in_chunks(count: int, size: int, prefix: str = "p") -> Iterator[list[str]]:
    """Yields `count` names, in lists of at most `size`."""
    for first in range(0, count, size):
        yield [f"{prefix}{number}" for number in range(first, min(first + size, count))]


def drop_from_page_cache(directory: Path) -> None:
    for path in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError), path.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
