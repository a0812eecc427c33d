"""A single node and its clients, for bench/entities, long-reads, overheads and storage.

Unlike the client of the acceptance tests, this one never retries: a 503 fails the benchmark.
"""

import base64
import contextlib
import ctypes
import http.client
import json
import multiprocessing
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

import jobs_support  # noqa: F401
from cluster import free_port
from harness import ack

Json = dict[str, Any]
TIMEOUT_S = 900


class StatusError(RuntimeError):
    def __init__(self, path: str, status: int, text: bytes) -> None:
        super().__init__(f"{path}: {status} {text[:200]!r}")
        self.status = status


class Client:
    """One connection, for one thread. A path without a leading slash is below /api/v1."""

    def __init__(self, port: int, token: str = "") -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}

    def send(self, path: str, body: Json | None = None) -> None:
        """Does not wait for the response."""
        target = path if path.startswith("/") else f"/api/v1/{path}"
        content = json.dumps(body).encode() if body else None
        self.connection.request("POST" if body else "GET", target, content, self.headers)

    def call(self, path: str, body: Json | None = None) -> Any:
        self.send(path, body)
        response = self.connection.getresponse()
        text = response.read()
        if response.status >= 300:
            raise StatusError(path, response.status, text)
        return json.loads(text) if text else {}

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

    def __init__(self, process: "subprocess.Popen[bytes]", port: int) -> None:
        super().__init__(port)
        self.process, self.port = process, port
        started = time.monotonic()
        while not self.is_healthy():
            assert process.poll() is None, f"queend exited with status {process.returncode}"
            assert time.monotonic() < started + TIMEOUT_S, "the node did not become healthy"
            time.sleep(0.01)
        self.boot_seconds = time.monotonic() - started

    def is_healthy(self) -> bool:
        with contextlib.suppress(OSError, StatusError), contextlib.closing(self.connection):
            self.call("/health")
            return True
        return False

    def proc_field(self, file: str, name: str) -> int:
        lines = Path(f"/proc/{self.process.pid}/{file}").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(f"{name}:"))

    def peak_mib(self) -> int:
        return self.proc_field("status", "VmHWM") // 1024

    def written_bytes(self) -> int:
        return self.proc_field("io", "write_bytes")

    def cpu_us(self) -> float:
        """Reads the process's CPU clock, because /proc/PID/stat counts in ticks of 10 ms."""
        clock = ctypes.c_int()
        if error := ctypes.CDLL(None).clock_getcpuclockid(self.process.pid, ctypes.byref(clock)):
            raise OSError(error, os.strerror(error))
        return time.clock_gettime_ns(clock.value) / 1000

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
    with contextlib.ExitStack() as stack:
        directory = directory or stack.enter_context(data_directory())
        port = free_port()
        defaults = {"LOG_LEVEL": "error", "METRICS_FLUSH_MS": "3600000"}
        defaults["QUEEN_RAFT_DISK_HIGH_PCT"] = "99"
        settings |= {"PORT": str(port), "QUEEN_BIND_ADDR": "127.0.0.1"}
        settings["QUEEN_RAFT_DIR"] = str(directory)
        process = subprocess.Popen([os.environ["QUEEND"]], env=defaults | os.environ | settings)
        stack.callback(process.wait)
        stack.callback(process.terminate)
        yield Node(process, port)


def push_until_stopped(port: int, parent: Connection) -> None:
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


def noise(size: int) -> str:
    return base64.b64encode(os.urandom(size * 3 // 4)).decode()


def in_chunks(count: int, size: int, prefix: str = "p") -> Iterator[list[str]]:
    """Yields `count` names, in lists of at most `size`."""
    for first in range(0, count, size):
        yield [f"{prefix}{number}" for number in range(first, min(first + size, count))]


def drop_from_page_cache(directory: Path) -> None:
    for path in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError), path.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
