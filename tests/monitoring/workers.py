"""Clients that work on all nodes while the tests look at what the nodes say of it."""

import threading
import time
import uuid
from collections import Counter


class Worker:
    """Pushes, pops and acks through one node, and counts what it was told."""

    def __init__(self, node, queue="orders"):
        self.client = node.connect()
        self.queue = queue
        self.partition = f"of-{node.number}"
        self.done = Counter()
        self.rounds = 0
        self.runs = threading.Event()
        self.rests = threading.Event()
        self.ended = False
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()
        self.go_on()

    def insist(self, path, body=None):
        """Sends a call again while its outcome is not known, as clients do."""
        while True:
            status, answer = self.client.attempt(path, body)
            if status not in (0, 429, 503, 507):
                return status, answer
            time.sleep(0.05)

    def round(self):
        items = [{"queue": self.queue, "partition": self.partition,
                  "transactionId": str(uuid.uuid4()), "payload": {"total": n}}
                 for n in range(5)]
        status, pushed = self.insist("/api/v1/push", {"items": items})
        assert status == 201, pushed
        self.done["push"] += sum(one["status"] == "queued" for one in pushed)
        status, popped = self.insist(
            f"/api/v1/pop/queue/{self.queue}?subscriptionMode=all&batch=10")
        if status == 204:
            return
        assert status == 200, popped
        self.done["pop"] += len(popped["messages"])
        acks = [{"transactionId": message["transactionId"],
                 "partitionId": message["partitionId"], "leaseId": message["leaseId"],
                 "status": "completed"} for message in popped["messages"]]
        _, acked = self.insist("/api/v1/ack/batch", {"acknowledgments": acks})
        self.done["ack"] += sum(one["success"] for one in acked)

    def work(self):
        while not self.ended:
            if not self.runs.is_set():
                self.rests.set()
                self.runs.wait()
                continue
            self.round()
            self.rounds += 1
            time.sleep(0.05)  # The tests need traffic, not a saturated machine.

    def pause(self):
        """Returns when its last call is answered."""
        self.rests.clear()
        self.runs.clear()
        assert self.rests.wait(60)

    def go_on(self):
        self.runs.set()

    def end(self):
        self.ended = True
        self.runs.set()
        self.thread.join(60)
