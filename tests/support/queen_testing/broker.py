"""A node, with shortcuts for arranging and inspecting its data."""

from collections.abc import Iterable
from typing import Any

from .connection import Json
from .node import Node
from .processes import MIB
from .waiting import eventually


class Broker(Node):
    def request(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        return self.connection.request(path, body, method)

    def api(self, path: str, body: object = None, **query: Any) -> Any:
        return self.connection.call(path, body, **query)

    def configure(self, queue: str, **options: object) -> None:
        self.api("configure", {"queue": queue, "options": options})

    def push(self, queue: str, payloads: Iterable[Any], partition: str = "", **fields: Any) -> Any:
        """Into a partition that is named after the queue, unless one is given."""
        item = {"queue": queue, "partition": partition or queue, **fields}
        return self.api("push", {"items": [{**item, "payload": each} for each in payloads]})

    def fill(self, queue: str) -> None:
        """Brings a queue to its size limit. Setting `maxStoredBytes` to 0 makes room again."""
        self.configure(queue, maxStoredBytes=MIB)
        self.push(queue, ["x" * MIB], "filler")
        eventually(lambda: bool(self.api(f"resources/queues/{queue}")["storedBytes"]))

    def pop(self, queue: str, **query: object) -> Any:
        return self.api(f"pop/queue/{queue}", partitions=64, **query).get("messages", [])

    def records(self, queue: str, partition: str) -> list[Json]:
        records: list[Json] = []
        while True:
            entry = {"queue": queue, "partition": partition, "offset": len(records)}
            page = self.api("fetch", {"entries": [entry]})["entries"][0].get("records")
            if not page:
                return records
            records += page

    def payloads(self, queue: str, partition: str) -> list[Any]:
        return [record["payload"] for record in self.records(queue, partition)]

    def kv(self, op: str, ns: str, key: str, **fields: Any) -> Any:
        operation = {"op": op, "ns": ns, "key": key, **fields}
        return self.api("kv", {"operations": [operation]})["results"][0]

    def value(self, ns: str, key: str) -> Any:
        return self.kv("get", ns, key).get("value")

    def dead_letters(self, queue: str) -> Any:
        return self.api("dlq", queue=queue)["messages"]

    def groups(self, queue: str) -> list[str]:
        return [row["name"] for row in self.api("consumer-groups") if row["queueName"] == queue]

    def waiting(self, queue: str, group: str) -> Any:
        """The partitions that have messages for the group, and what holds each back."""
        return self.api(f"pop/queue/{queue}", consumerGroup=group, explain="true")["partitions"]

    def add_learner(self, member: Json) -> None:
        """Waits for an earlier membership change, such as that of a forced recovery."""

        def is_added() -> bool:
            status, response = self.request("POST", "system/raft/membership/learners", member)
            assert status == 200 or response["code"] == "change_in_progress", response
            return status == 200

        eventually(is_added, "the learner is added")

    def advance(self, millis: int) -> Any:
        """Needs QUEEN_CLOCK=manual."""
        return self.api("admin/clock", {"advanceMs": millis})

    def metric(self, name: str) -> float:
        """The sum over all labels."""
        lines = self.api("/metrics/prometheus").decode().splitlines()
        samples = [line for line in lines if line.startswith((name + "{", name + " "))]
        return sum(float(line.rsplit(" ", 1)[1]) for line in samples)
