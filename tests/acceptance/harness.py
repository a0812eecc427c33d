"""Nodes and a batching HTTP client, for the acceptance tests, bench/jobs and bench/flow."""

import contextlib
import http.client
import json
import os
import ssl
import subprocess
import threading
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from pathlib import Path

from cluster import free_port  # reserves the port, so that a killed node gets it back
from processes import DEADLINE_S, JWT_SECRET, Broker, Cluster, token

FULL_SIZE = os.environ.get("QUEEN_FULL_SIZE") == "1"
GROUP = "workers"
MIB = 1 << 20


class Node(Broker):
    def __init__(self, processes, port, tls, **settings):
        super().__init__(processes, port, **settings)
        self.tls = tls
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{port}"
        self.headers = {"Authorization": f"Bearer {token('admin')}"} if tls else {}

    def connect(self):
        if self.tls:
            return http.client.HTTPSConnection(
                "127.0.0.1", self.port, timeout=DEADLINE_S, context=self.tls
            )
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=DEADLINE_S)

    def exchange(self, connection, method, path, body=None):
        connection.request(method, path, body and json.dumps(body).encode(), self.headers)
        response = connection.getresponse()
        content = response.read()
        is_json = "json" in response.getheader("Content-Type", "")
        return response.status, json.loads(content) if content and is_json else content or {}

    def request(self, method, path, body=None):
        assert self.process.poll() is None, f"queend exited with status {self.process.returncode}"
        with contextlib.closing(self.connect()) as connection:
            return self.exchange(connection, method, path, body)

    def metric(self, name):
        """The sum over all labels."""
        lines = self.request("GET", "/metrics/prometheus")[1].decode().splitlines()
        samples = [line for line in lines if line.startswith((name + "{", name + " "))]
        return sum(float(line.rsplit(" ", 1)[1]) for line in samples)

    def cpu_seconds(self):
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def resident_mib(self):
        pages = int(Path(f"/proc/{self.process.pid}/statm").read_text().split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE") / MIB

    def disk_mib(self):
        blocks = 0
        for folder, _, names in os.walk(self.settings["QUEEN_RAFT_DIR"]):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    blocks += os.stat(os.path.join(folder, name)).st_blocks
        return blocks * 512 / MIB


class Deployment(Cluster):
    """One node or several. `secure` turns on tokens, and TLS for clients and between nodes."""

    def __init__(self, processes, size=1, secure=False, **settings):
        ports = {number: free_port() for number in range(1, size + 1)}
        self.tls = None
        if size > 1:
            settings["QUEEN_RAFT_TOKEN"] = "t" * 32
            settings["QUEEN_RAFT_PEERS"] = ",".join(
                f"{number}=127.0.0.1:{free_port()}/127.0.0.1:{port}"
                for number, port in ports.items()
            )
        if secure:
            certificate, key = write_certificate(processes.folder)
            self.tls = ssl.create_default_context(cafile=certificate)
            settings |= {"JWT_ENABLED": "true", "JWT_SECRET": JWT_SECRET}
            settings |= {"QUEEN_TLS_CERT": certificate, "QUEEN_TLS_KEY": key}
            if size > 1:
                settings |= {"QUEEN_RAFT_TLS_CERT": certificate, "QUEEN_RAFT_TLS_KEY": key}
                settings["QUEEN_RAFT_TLS_CA"] = certificate
        self.nodes = [
            Node(processes, port, self.tls, QUEEN_RAFT_NODE_ID=str(number), **settings)
            for number, port in ports.items()
        ]
        self.leader()

    def api(self, node=0):
        return Api(self.nodes, node)

    def kill_leader(self):
        """Returns when the killed node is back and the cluster has a leader."""
        self.leader().restart()
        self.leader()

    def restart_all(self):
        for node in self.nodes:
            node.process.kill()
        for node in self.nodes:
            node.restart()
        self.leader()


def write_certificate(folder):
    command = "openssl req -x509 -newkey ed25519 -nodes -days 90 -subj /CN=queen"
    command += " -addext subjectAltName=IP:127.0.0.1 -keyout tls.key -out tls.crt"
    subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    return str(folder / "tls.crt"), str(folder / "tls.key")


class Api:
    """One connection, for one thread. A request without a result is resent to the next node."""

    def __init__(self, nodes, first):
        self.nodes, self.index = nodes, first % len(nodes)
        self.connection = nodes[self.index].connect()

    def call(self, path, body=None, method=None, **query):
        target = f"/api/v1/{path}" + ("?" + urllib.parse.urlencode(query) if query else "")
        method = method or ("GET" if body is None else "POST")
        deadline = time.monotonic() + DEADLINE_S
        while True:
            try:
                node = self.nodes[self.index]
                status, response = node.exchange(self.connection, method, target, body)
            except (OSError, http.client.HTTPException) as error:
                status, response = None, error
            if status not in (None, 503):
                assert status < 300, f"{method} {target}: {status} {response}"
                return response
            assert time.monotonic() < deadline, f"{method} {target}: {response}"
            self.connection.close()
            self.index = (self.index + 1) % len(self.nodes)
            self.connection = self.nodes[self.index].connect()
            time.sleep(0.05)

    def configure(self, queue, **options):
        self.call("configure", {"queue": queue, "options": options})

    def set_flow(self, queue, **policy):
        self.call(f"consumer-groups/{GROUP}/queues/{queue}/flow", policy, "PUT")

    def flow(self, queue):
        return self.call(f"consumer-groups/{GROUP}/queues/{queue}/flow")

    def push(self, queue, numbers, partition="Default", payload=lambda number: number):
        """Pushes a message for each number of a range, with the number as its transactionId."""
        item = {"queue": queue, "partition": partition}
        for first in range(0, len(numbers), 1000):
            chunk = numbers[first : first + 1000]
            items = [{**item, "transactionId": str(n), "payload": payload(n)} for n in chunk]
            self.call("push", {"items": items})

    def pop(self, queue, count=64, **query):
        """Leases up to `count` messages, from as many partitions."""
        query = {"batch": count, "partitions": count, **query}
        response = self.call(
            f"pop/queue/{queue}", consumerGroup=GROUP, subscriptionMode="all", **query
        )
        return response.get("messages", [])

    def explain(self, queue):
        query = {"consumerGroup": GROUP, "subscriptionMode": "all", "explain": "true"}
        return self.call(f"pop/queue/{queue}", **query)["partitions"]

    def commit(self, acks, **more):
        result = self.call("transaction", {"operations": acks, "answer": "short", **more})
        assert result["success"], result

    def drain(self, queue):
        """Completes messages until a pop is empty, and returns their transactionIds."""
        completed = []
        while messages := self.pop(queue):
            self.commit([ack(each) for each in messages])
            completed += [each["transactionId"] for each in messages]
        return completed

    def counter(self):
        operation = {"op": "get", "ns": "jobs", "key": "completed"}
        return self.call("kv", {"operations": [operation]})["results"][0].get("value") or 0

    def summary(self, queue):
        """The queue's row in the list, which unlike its detail does not name every partition."""
        return next(row for row in self.call("resources/queues")["queues"] if row["name"] == queue)

    def advance(self, milliseconds):
        """Returns the manual clock's new time, in microseconds."""
        return to_micros(self.call("admin/clock", {"advanceMs": milliseconds})["now"])


def to_micros(timestamp):
    epoch = datetime.fromtimestamp(0, timezone.utc)
    return (datetime.fromisoformat(timestamp) - epoch) // timedelta(microseconds=1)


def ack(message, status="completed", **more):
    fields = "transactionId", "partitionId", "leaseId", "consumerGroup"
    return {"type": "ack", "status": status, **{name: message[name] for name in fields}, **more}


def increment(delta=1):
    """The KV operation that `Api.counter` reads."""
    return {"op": "incr", "ns": "jobs", "key": "completed", "delta": delta, "forever": True}


def in_parallel(count, function):
    """Returns `function(number)` for each number, each from its own thread."""
    with ThreadPoolExecutor(count) as pool:
        return list(pool.map(function, range(count)))


@contextlib.contextmanager
def repeating(count, function):
    """Calls `function(number)` in a loop on each of `count` threads, until the block ends.

    An exception in a thread stops all of them, and is raised at the end of the block.
    """
    stop = threading.Event()

    def repeat(number):
        try:
            while not stop.is_set():
                function(number)
        finally:
            stop.set()

    with ThreadPoolExecutor(count) as pool:
        threads = [pool.submit(repeat, number) for number in range(count)]
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.result()
