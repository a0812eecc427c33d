"""A batching client for job queues that outlasts failovers, and the parts of its requests."""

import base64
import os
import time
from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from typing import Any

from .cluster import Cluster
from .connection import NETWORK_ERRORS, Json, StatusError
from .waiting import DEADLINE_S

GROUP = "workers"


class JobClient:
    """One connection, for one thread. A request without a result is resent to the next node."""

    def __init__(self, cluster: Cluster, first_node: int = 0) -> None:
        self.nodes, self.index = cluster.nodes, first_node % len(cluster.nodes)
        self.connection = self.nodes[self.index].connect()

    def call(self, path: str, body: object = None, method: str = "", **query: Any) -> Any:
        deadline = time.monotonic() + DEADLINE_S
        while True:
            try:
                return self.connection.call(path, body, method, **query)
            except StatusError as error:
                if error.status != 503 or time.monotonic() > deadline:
                    raise
            except NETWORK_ERRORS as error:
                assert time.monotonic() < deadline, f"{path}: {error!r}"
            self.connection.close()
            self.index = (self.index + 1) % len(self.nodes)
            self.connection = self.nodes[self.index].connect()
            time.sleep(0.05)

    def configure(self, queue: str, **options: object) -> None:
        self.call("configure", {"queue": queue, "options": options})

    def set_flow(self, queue: str, **policy: object) -> None:
        self.call(f"consumer-groups/{GROUP}/queues/{queue}/flow", policy, "PUT")

    def flow(self, queue: str) -> Any:
        return self.call(f"consumer-groups/{GROUP}/queues/{queue}/flow")

    def push(
        self,
        queue: str,
        numbers: range,
        partition: str = "Default",
        payload: Callable[[int], object] = int,
    ) -> None:
        """Pushes a message for each number of a range, with the number as its transactionId."""
        item = {"queue": queue, "partition": partition}
        for first in range(0, len(numbers), 1000):
            chunk = numbers[first : first + 1000]
            items = [{**item, "transactionId": str(n), "payload": payload(n)} for n in chunk]
            self.call("push", {"items": items})

    def pop(self, queue: str, count: int = 64, **query: Any) -> Any:
        """Leases up to `count` messages, from as many partitions."""
        query = {"batch": count, "partitions": count, **query}
        response = self.call(
            f"pop/queue/{queue}", consumerGroup=GROUP, subscriptionMode="all", **query
        )
        return response.get("messages", [])

    def explain(self, queue: str) -> Any:
        query = {"consumerGroup": GROUP, "subscriptionMode": "all", "explain": "true"}
        return self.call(f"pop/queue/{queue}", **query)["partitions"]

    def commit(self, acks: list[Json], **more: Any) -> None:
        result = self.call("transaction", {"operations": acks, "answer": "short", **more})
        assert result["success"], result

    def drain(self, queue: str) -> list[str]:
        """Completes messages until a pop is empty, and returns their transactionIds."""
        completed = []
        while messages := self.pop(queue):
            self.commit([ack(each) for each in messages])
            completed += [each["transactionId"] for each in messages]
        return completed

    def counter(self) -> int:
        operation = {"op": "get", "ns": "jobs", "key": "completed"}
        return self.call("kv", {"operations": [operation]})["results"][0].get("value") or 0

    def summary(self, queue: str) -> Any:
        """The queue's row in the list, which unlike its detail does not name every partition."""
        return next(row for row in self.call("resources/queues")["queues"] if row["name"] == queue)

    def advance(self, milliseconds: int) -> int:
        """Returns the manual clock's new time, in microseconds."""
        return to_micros(self.call("admin/clock", {"advanceMs": milliseconds})["now"])


def noise(size: int) -> str:
    """A payload that hardly compresses."""
    return base64.b64encode(os.urandom(size * 3 // 4)).decode()


def to_micros(timestamp: str) -> int:
    epoch = datetime.fromtimestamp(0, timezone.utc)
    return (datetime.fromisoformat(timestamp) - epoch) // timedelta(microseconds=1)


def ack(message: Json, status: str = "completed", **more: Any) -> Json:
    fields = "transactionId", "partitionId", "leaseId", "consumerGroup"
    return {"type": "ack", "status": status, **{name: message[name] for name in fields}, **more}


def increment(delta: int = 1) -> Json:
    """The KV operation that `JobClient.counter` reads."""
    return {"op": "incr", "ns": "jobs", "key": "completed", "delta": delta, "forever": True}
