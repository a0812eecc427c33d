"""The clients of the soak test: a producer, the billing worker, and the consumers of its output."""

import base64
import os
import threading
import time
import uuid
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from queen_testing.jobs import ack

from .cluster import Client, SoakCluster
from .ledger import Json, Ledger, Payments

QUEUES = "payments", "receipts", "reminders"
GROUP = "billing"
REPEAT_EVERY = 53  # one payment in so many is pushed twice, for its `once` marker to reject
OUTPUT_POLL_S = 2


@dataclass(frozen=True)
class Lifetimes:
    lease_s: int
    timer_s: int
    key_s: int = 300
    retention_s: int = 60
    dedup_s: int = 900


class Consumer:
    """Leases batches from one queue, and commits steps for them."""

    def __init__(self, workload: "Workload", queue: str, **pop: object) -> None:
        self.workload, self.queue = workload, queue
        self.client = Client(workload.cluster)
        self.pop: Json = {"consumerGroup": GROUP, "subscriptionMode": "all", **pop}
        self.batch: Json = {}

    def messages(self, **wait: Any) -> list[Json]:
        """Each message has its partition's state as `account`, if the pop asks for state."""
        batch = self.batch or self.client.call(f"pop/queue/{self.queue}", **self.pop, **wait)
        self.batch = {}
        states = {state["key"]: state["value"] for state in batch.get("state", [])}
        return [{**m, "account": states.get(m["partition"])} for m in batch.get("messages", [])]

    def commit(self, steps: list[Json], lease_next: bool = True) -> list[Json]:
        """Returns a definite result for each step, however many attempts that takes."""
        undecided = {i: {"idempotencyKey": uuid.uuid4().hex, **s} for i, s in enumerate(steps)}
        results: dict[int, Json] = {}
        while undecided:
            body: Json = {"steps": list(undecided.values())}
            if lease_next and not self.batch:
                body["next"] = {"queue": self.queue, **self.pop}
            response = self.client.call("steps", body)
            self.batch = self.batch or response["next"] or {}
            for index, result in zip(list(undecided), response["results"], strict=True):
                self.workload.count("replayed" if result.get("replayed") else result.get("reason"))
                if result.get("reason") not in ("retry", "storage_full"):
                    results[index] = result
                    del undecided[index]
            if undecided:
                time.sleep(0.1)
        return [results[index] for index in range(len(steps))]


class Workload:
    """`produce` and each function of `consumers` need a thread of their own."""

    def __init__(self, cluster: SoakCluster, ledger: Ledger, rate: int, lifetimes: Lifetimes):
        self.cluster, self.ledger, self.rate, self.lifetimes = cluster, ledger, rate, lifetimes
        self.payments = Payments(cohort_size=rate * max(1, lifetimes.timer_s // 12))
        self.stopped = threading.Event()
        self.lock = threading.Lock()
        self.outcomes: Counter[str] = Counter()
        options = {
            "leaseTime": lifetimes.lease_s,
            "dedupWindowSeconds": lifetimes.dedup_s,
            "retentionEnabled": True,
            "completedRetentionSeconds": lifetimes.retention_s,
            "idlePartitionSeconds": lifetimes.retention_s,
        }
        for queue in QUEUES:
            Client(cluster).call("configure", {"queue": queue, "options": options})

    def count(self, outcome: str | None) -> None:
        with self.lock:
            self.outcomes[outcome or "committed"] += 1

    def produce(self, seconds: float, batch: int, note_bytes: int) -> None:
        """Follows a fixed schedule, so that a stall counts against every payment it delays."""
        client, start = Client(self.cluster), time.monotonic()
        for first in range(0, int(seconds * self.rate), batch):
            due = start + first / self.rate
            time.sleep(max(0, due - time.monotonic()))
            numbers = range(first, first + batch)
            self.ledger.expect(numbers, due)
            repeats = [number for number in numbers if number % REPEAT_EVERY == 0]
            items = [self.payment(number, note_bytes, repeat=False) for number in numbers]
            items += [self.payment(number, note_bytes, repeat=True) for number in repeats]
            client.call("push", {"items": items})

    def payment(self, number: int, note_bytes: int, repeat: bool) -> Json:
        return {
            "queue": "payments",
            "partition": self.payments.customer(number),
            "transactionId": f"{number}-repeat" if repeat else str(number),
            "payload": {
                "number": number,
                "cents": self.payments.cents(number),
                "repeat": repeat,
                "note": base64.b64encode(os.urandom(note_bytes * 3 // 4)).decode(),
            },
        }

    def consumers(self) -> list[Callable[[], None]]:
        return [self.bill, self.consume_receipts, self.consume_reminders]

    def bill(self) -> None:
        consumer = Consumer(
            self, "payments", batch=64, partitions=64, perPartition=1, state="accounts"
        )
        while not self.stopped.is_set():
            if not (messages := consumer.messages(wait="true", timeout=2000)):
                continue
            steps = [self.step(message) for message in messages]
            self.cluster.step_sent.set()
            results = consumer.commit(steps)
            repeats = []
            for message, result in zip(messages, results):
                self.check_step(message, result)
                if result.get("reason") == "kv_precondition":
                    repeats.append({"operations": [ack(message)]})
            consumer.commit(repeats)

    def step(self, message: Json) -> Json:
        """The receipt has no transactionId, because deduplication would hide a second one."""
        number, customer = message["data"]["number"], message["partition"]
        before = message["account"] or {"count": 0, "balance": 0}
        balance = before["balance"] + message["data"]["cents"]
        account = {"count": before["count"] + 1, "balance": balance}
        receipt = {"number": number, "balance": balance}
        ttl = {"ttlSeconds": self.lifetimes.key_s}
        marker = {"ns": "queen-once", "key": f"{GROUP}/{number}", "value": True, **ttl}
        timer = {"queue": "reminders", "timerKey": str(number), "payload": {"number": number}}
        return {
            "operations": [
                ack(message),
                {"type": "push", "queue": "receipts", "partition": customer, "payload": receipt},
            ],
            "kv": [
                {"op": "putIfAbsent", "required": True, **marker},
                {"op": "put", "ns": "accounts", "key": customer, "value": account, **ttl},
            ],
            "timers": [{"op": "schedule", "delaySeconds": self.lifetimes.timer_s, **timer}],
        }

    def check_step(self, message: Json, result: Json) -> None:
        number, repeat = message["data"]["number"], message["data"]["repeat"]
        evidence = {"message": message | {"data": message["data"] | {"note": "…"}}, **result}
        if result.get("reason") == "rejected_ack":
            return  # the lease expired, so the message is delivered again
        if result.get("reason") != ("kv_precondition" if repeat else None):
            self.ledger.violation(f"the step of payment {number} has the wrong result:", evidence)
        count = self.payments.position(number) + repeat
        expected = self.payments.account(number, count) if count else None
        if message["account"] != expected:
            self.ledger.violation(f"payment {number} must see the state {expected}:", evidence)
        if result["success"]:
            self.ledger.record(number, "step", evidence)

    def consume_receipts(self) -> None:
        consumer = Consumer(self, "receipts", batch=256, partitions=64, state="accounts")
        self.consume(consumer, self.check_receipt)

    def check_receipt(self, message: Json) -> None:
        number, state = message["data"]["number"], message["account"] or {"count": 0}
        count = self.payments.position(number) + 1
        balance = self.payments.account(number, count)["balance"]
        if message["data"]["balance"] != balance:
            self.ledger.violation(f"receipt {number} must have the balance {balance}:", message)
        if state != self.payments.account(number, max(count, state["count"])):
            self.ledger.violation(f"the state must include payment {number}:", message)
        self.ledger.record(number, "receipt", message)

    def consume_reminders(self) -> None:
        consumer = Consumer(self, "reminders", batch=256)
        self.consume(consumer, lambda m: self.ledger.record(m["data"]["number"], "reminder", m))

    def consume(self, consumer: Consumer, check: Callable[[Json], None]) -> None:
        """A message counts when its ack commits. Until then, redelivery is legitimate."""
        while not self.stopped.is_set():
            if messages := consumer.messages():
                last = {message["partition"]: message for message in messages}
                step = {"operations": [ack(message, through=True) for message in last.values()]}
                full = len(last) == 64 or len(messages) == 256
                result = consumer.commit([step], lease_next=full)[0]
                if result["success"]:
                    for message in messages:
                        check(message)
                elif result["reason"] != "rejected_ack":
                    self.ledger.violation(f"an ack in {consumer.queue} failed:", result)
            if not consumer.batch:
                self.stopped.wait(OUTPUT_POLL_S)

    def leftovers(self) -> dict[str, int]:
        """The nonzero counts of unconsumed messages and pending timers."""
        client = Client(self.cluster)
        counts = {"timers": client.call("timers/reminders", mode="count")["count"]}
        for queue in QUEUES:
            counts[queue] = client.call(f"resources/queues/{queue}/depth", group=GROUP)["pending"]
        return {name: count for name, count in counts.items() if count}
