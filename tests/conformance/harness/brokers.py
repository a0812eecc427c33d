"""Brokers on the manual clock, and what scenarios read from them without an SDK."""

import datetime
import math

from queen_testing import Broker

from .waiting import eventually

# The slash checks that every SDK escapes the name.
GROUP = "g/1"


def millis_between(start, end):
    parse = datetime.datetime.fromisoformat
    return math.ceil((parse(end) - parse(start)) / datetime.timedelta(milliseconds=1))


class ManualBroker(Broker):
    """`client_options` lets a client connect."""

    def __init__(self, processes, **options):
        # Scenarios move the clock by hours between two attempts of a request.
        options.update(QUEEN_CLOCK="manual", QUEEN_IDEMPOTENCY_WINDOW_S="2592000")
        super().__init__(processes, **options)
        self.client_options = {}
        if self.token:
            token_file = self.directory / "token"
            token_file.write_text(self.token)
            self.client_options = {"caFile": self.certificate, "tokenFile": str(token_file)}

    def push(self, queue, payloads, partition="p", **fields):
        return super().push(queue, list(payloads), partition, **fields)

    def push_spread(self, queue, payloads, partitions):
        """Pushes in turn to the partitions `p0`, `p1` and so on, in one request."""
        items = [
            {"queue": queue, "partition": f"p{index % partitions}", "payload": payload}
            for index, payload in enumerate(payloads)
        ]
        return self.api("push", {"items": items})

    def payloads(self, queue, partition="p"):
        return super().payloads(queue, partition)

    def options(self, queue):
        return self.api(f"resources/queues/{queue}")["options"]

    def put(self, ns, key, value):
        self.kv("put", ns, key, value=value, forever=True)

    def lock(self, op, name, **fields):
        return self.api("locks", {"operations": [{"op": op, "name": name, **fields}]})["results"][0]

    def dead_letters(self, queue):
        """By partition and offset."""
        letters = self.api("dlq", queue=queue, limit=1000)["messages"]
        return sorted(letters, key=lambda letter: (letter["partition"], letter["offset"]))

    def dead_payloads(self, queue):
        return [letter["data"] for letter in self.dead_letters(queue)]

    def take(self, queue):
        """Leases what is ready for the scenarios' group."""
        return self.pop(queue, consumerGroup=GROUP, subscriptionMode="all", batch=1000)

    def waiting(self, queue, group=GROUP):
        query = {"consumerGroup": group, "subscriptionMode": "all", "explain": "true"}
        return self.api(f"pop/queue/{queue}", **query)["partitions"]

    def states(self, queue):
        return sorted(row["state"] for row in self.waiting(queue))

    def make_room(self, queue):
        self.configure(queue, maxStoredBytes=0)

    def now_ms(self):
        return datetime.datetime.fromisoformat(self.advance(0)["now"]).timestamp() * 1000

    def remaining_ms(self, queue, state):
        """How long the first partition in a state stays in it. Waits until there is one."""
        rows = eventually(lambda: [row for row in self.waiting(queue) if row["state"] == state])
        now = self.advance(0)["now"]
        return min(millis_between(now, row["until"]) for row in rows)

    def advance_to_deadline(self, millis):
        """Advances to the next deadline, but by at most `millis`. Returns the distance."""
        clock = self.advance(0)
        if clock["next"]:
            millis = min(millis, max(1, millis_between(clock["now"], clock["next"]["at"])))
        self.advance(millis)
        return millis

    def skip_retry_delay(self, queue):
        """Advances the clock to the end of the next retry delay, and returns its length."""
        delay_ms = self.remaining_ms(queue, "retry delay")
        # Going further would race with the worker's next ack, and use up part of the next delay.
        self.advance(delay_ms)
        return delay_ms

    def expire_leases(self, queue):
        """Ends the queue's leases and every shorter one."""
        self.advance(self.remaining_ms(queue, "leased") + 1)
