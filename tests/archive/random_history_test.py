"""After the runbook, a queue has the state of the lost history, or a reported line names it."""

import itertools
import os
import random

from queen_testing import eventually
from resubmit_test import HOUR_MS, Subject, mark_moment, restore, resubmit

SEEDS = range(int(os.environ.get("RANDOM_HISTORIES", 200)))


class RandomSubject(Subject):
    """Clients, steps and time act on one partition, one timer and one key."""

    def __init__(self, node, seed):
        super().__init__(node, f"random-{seed}")
        self.random, self.numbers, self.input = random.Random(seed), itertools.count(), f"in-{seed}"
        self.last_written = None  # A repeated step restarts the TTL, so the key may last longer.
        self.log = [self.name]
        node.configure(self.input)
        # Every third queue deduplicates, for less than a round, and gets one id again and again.
        self.reuses_id = False
        self.configure(dedupWindowSeconds=0 if seed % 3 else 5)

    def random_timer(self, number):
        series = {"every": 10_000, "count": 2}
        fields = self.random.choice(
            [{"op": "cancel"}, {"delayMs": 5_000}, {"delayMs": 5_000}, {}, {}]
            + [{"op": "ensure", "delayMs": delay} for delay in (5_000, 15_000, HOUR_MS)]
            + [series | {"delayMs": 5_000, "catchUp": mode} for mode in ("all", "none")]
        )
        return self.timer_operation(data=number, txn=f"t{number}", **fields)

    def message_id(self):
        return {"transactionId": "reused"} if self.reuses_id else {}

    def act(self):
        kind = self.random.choice(["push", "timer", "step push", "step timer", "step key", "none"])
        number = next(self.numbers)
        timer = self.random_timer(number)
        details = [timer.get(name) for name in ("op", "delayMs", "catchUp")]
        self.log.append((kind, *details) if "timer" in kind else kind)
        if kind == "push":
            self.push(number, **self.message_id())
        elif kind == "timer":
            self.schedule(**timer)
        elif kind != "none":
            work = {"kind": kind, "number": number, "timer": timer, "id": self.message_id()}
            self.node.push(self.input, [work])
            self.work()

    def work(self):
        while batch := self.node.pop(self.input, batch=1):
            work, step = batch[0]["data"], {"operations": [{**batch[0], "type": "ack"}]}
            if work["kind"] == "step push":
                push = {"type": "push", "queue": self.name, "partition": "p"}
                step["operations"].append(push | {"payload": work["number"]} | work["id"])
            elif work["kind"] == "step timer":
                step["timers"] = [work["timer"]]
            else:
                value = [*(self.node.value("values", self.name) or []), work["number"]]
                self.last_written = value
                put = {"op": "put", "ns": "values", "key": self.name, "ttlSeconds": 15}
                step["kv"] = [put | {"value": value}]
            if not (result := self.node.api("transaction", step))["success"]:
                assert result["reason"] == "duplicate"
                self.node.api("ack", batch[0])

    def is_due(self, now):
        return self.timer()["found"] and self.timer()["deliverAt"] <= now


def test_a_random_history_is_reproduced_or_reported(archive, processes):
    node = archive.start_node(secure=True, QUEEN_CLOCK="manual")
    queues = [RandomSubject(node, seed) for seed in SEEDS]

    def advance(millis):
        now = node.advance(millis)["now"]
        for queue in queues:
            eventually(lambda queue=queue: not queue.is_due(now), "the timer fires")

    def play(rounds):
        for _ in range(rounds):
            advance(10_000)
            for queue in queues:
                queue.act()

    def read_keys():
        return [queue.last_written for queue in queues]

    def read_messages_after_all_timers():
        for millis in 6_000, 10_000, 2 * HOUR_MS:
            advance(millis)
        return [node.payloads(queue.name, "p") for queue in queues]

    play(2)
    mark_moment(node)
    for seed, queue in zip(SEEDS, queues):
        queue.reuses_id = seed % 3 == 0
        queue.act()
    play(2)
    lost_keys, end = read_keys(), node.advance(1)["now"]
    lost_messages = read_messages_after_all_timers()
    node, _ = restore(archive, node, QUEEN_TIMER_HOLD="true", QUEEN_CLOCK="manual")
    moment = archive.history("--entity", "moment")[0]["entry"]
    lost = archive.run("--history", "--after-entry", moment, "--until", end).stdout
    node.advance(20_001)
    run = resubmit(processes, node, lost, "--push-rest")
    assert "finished" in run.stderr, run.stderr
    for queue in queues:
        queue.node = node
        queue.work()
    keys = read_keys()
    review = run.stdout + resubmit(processes, node, lost, "--held-timers").stdout
    node.restart(QUEEN_TIMER_HOLD="false")
    node.wait_until_healthy()
    before, after = zip(lost_keys, lost_messages), zip(keys, read_messages_after_all_timers())
    unreported = [row for row in zip(queues, before, after) if f'"{row[0].name}"' not in review]
    differing = [f"{queue.log}: {old} -> {new}" for queue, old, new in unreported if old != new]
    assert not differing, "\n".join(differing)
    assert len(unreported) > len(queues) / 3
