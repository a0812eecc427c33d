"""Scenarios for the alerts about queues and consumer groups; see remedies_test.py."""

from queen_testing import eventually

HOUR = 3600


class Queue:
    """The queue `mail` on a single node with a manual clock."""

    def __init__(self, lab, **options):
        self.node = lab.node(QUEEN_CLOCK="manual")
        self.api = self.node.api
        self.configure(**options)

    def configure(self, **options):
        self.node.configure("mail", **options)

    def advance(self, seconds):
        self.node.advance(seconds * 1000)

    def push(self, *payloads, partition="a"):
        items = [{"queue": "mail", "partition": partition, "payload": one} for one in payloads]
        return self.node.connect().attempt("/api/v1/push", {"items": items})[0]

    def pop(self, more=""):
        reply = self.api(f"pop/queue/mail?consumerGroup=sender&subscriptionMode=all&batch=99{more}")
        return reply["messages"] if reply else []

    def ack(self, messages, status="completed"):
        for message in messages:
            ids = {key: message[key] for key in ("transactionId", "partitionId", "leaseId")}
            self.api("ack", {**ids, "consumerGroup": "sender", "status": status, "error": "bounce"})

    def drain(self):
        """Returns the number of messages."""
        count = 0
        while messages := self.pop():
            self.ack(messages)
            count += len(messages)
        return count

    def follow(self, finding, text):
        """Sends the request that a finding suggests."""
        (action,) = (action for action in finding["actions"] if action["text"] == text)
        return self.node.connect().call(action["path"], action.get("body"), action["method"])

    def fill(self):
        assert self.push(*["x" * 100_000] * 11) == 201

    def wait_for_room(self):
        """It takes a minute of the broker's time at most."""
        self.advance(60)
        eventually(lambda: self.push(1) == 201, "the queue has room")


def backlog(lab, seconds):
    queue = Queue(lab)
    queue.pop()
    queue.push(1, 2)
    queue.advance(seconds)
    return queue


def restart_the_consumers(lab):
    queue = backlog(lab, 20 * 60)
    yield queue.node
    assert queue.drain() == 2


def let_the_consumers_catch_up(lab):
    queue = backlog(lab, 20 * 60)
    leased = queue.pop()
    yield queue.node
    queue.ack(leased)


def skip_the_stuck_partition(lab):
    queue = backlog(lab, 6 * 60)
    queue.push(3, partition="b")
    queue.ack(queue.api("pop/queue/mail/partition/b?consumerGroup=sender")["messages"])
    queue.push(4, partition="b")
    findings = yield queue.node
    partition = findings["partitions"]["partition"]
    queue.api(f"consumer-groups/sender/queues/mail/partitions/{partition}/seek", {"toEnd": True})
    assert queue.drain() == 1


def consume_one_message(lab):
    queue = backlog(lab, 6 * 60)
    yield queue.node
    queue.ack(queue.api("pop/queue/mail?consumerGroup=sender&batch=1")["messages"])


def extend_the_retention(lab):
    queue = backlog(lab, 150)
    queue.configure(retentionEnabled=True, retentionSeconds=240)
    yield queue.node
    queue.configure(retentionSeconds=HOUR)


def let_the_loss_age(lab):
    queue = backlog(lab, 150)
    queue.configure(retentionEnabled=True, retentionSeconds=240)
    queue.advance(150)
    yield queue.node
    queue.advance(73 * HOUR)


def pause_the_group(lab):
    queue = backlog(lab, 20 * 60)
    yield queue.node
    queue.api("consumer-groups/sender/queues/mail/pause", {"paused": True})


def resume_the_group(lab):
    queue = backlog(lab, 6 * 60)
    queue.api("consumer-groups/sender/queues/mail/pause", {"paused": True})
    findings = yield queue.node
    queue.follow(findings["paused"], "Resume")
    assert queue.drain() == 2


def delete_the_unused_group(lab):
    queue = backlog(lab, 8 * 24 * HOUR)
    findings = yield queue.node
    queue.follow(findings["idle-group"], "Delete the consumer group")


def replay_the_dead_letters(lab):
    queue = backlog(lab, 1)
    queue.ack(queue.pop()[:1], "dlq")
    findings = yield queue.node
    assert queue.follow(findings["dead-letters"], "Preview a replay")["matched"] == 1
    queue.api("dlq/replay", {"queue": "mail", "signature": "bounce"})


def replay_the_forgotten_dead_letters(lab):
    queue = backlog(lab, 1)
    queue.ack(queue.pop()[:1], "dlq")
    queue.advance(25 * HOUR)
    findings = yield queue.node
    assert queue.follow(findings["dead-letters-old"], "Preview a replay")["matched"] == 1
    queue.api("dlq/replay", {"queue": "mail", "signature": "bounce"})


def add_a_consumer_group(lab):
    queue = Queue(lab)
    queue.push(1)
    queue.advance(2 * HOUR)
    queue.push(2)
    yield queue.node
    assert queue.drain() == 2


def start_the_first_job_worker(lab):
    queue = Queue(lab, unordered=True)
    queue.push(1)
    queue.advance(2 * HOUR)
    yield queue.node
    assert queue.drain() == 1


def remove_what_rejects_the_timer(lab):
    queue = Queue(lab)
    queue.api(
        "timers",
        {
            "operations": [
                {
                    "op": "schedule",
                    "queue": "mail",
                    "timerKey": "large",
                    "delayMs": HOUR * 1000,
                    "data": "x" * 100_000,
                }
            ]
        },
    )
    queue.node.restart(clean=True, QUEEN_RAFT_ENTRY_MAX_BYTES="65536")
    lab.cluster.wait_until_healthy()
    queue.advance(HOUR + 1)
    findings = yield queue.node
    assert "QUEEN_RAFT_ENTRY_MAX_BYTES" in findings["timers"]["why"]
    queue.node.restart(clean=True)
    lab.cluster.wait_until_healthy()
    queue.advance(60)
    eventually(queue.drain, "the timer fires")


def raise_the_size_limit(lab):
    queue = Queue(lab, maxStoredBytes=1_200_000)
    queue.fill()
    yield queue.node
    queue.configure(maxStoredBytes=2_400_000)


def full_queue(lab, consumed, **options):
    queue = Queue(lab, maxStoredBytes=1 << 20, **options)
    queue.pop()
    queue.fill()
    if consumed:
        queue.drain()
    queue.advance(20 * HOUR)
    assert queue.push(1) == 429
    return queue


def enable_retention_of_the_full_queue(lab):
    queue = full_queue(lab, consumed=True)
    findings = yield queue.node
    assert "Set completedRetentionSeconds" in findings["queue-full"]["why"]
    queue.configure(retentionEnabled=True, completedRetentionSeconds=60)
    queue.wait_for_room()


def shorten_the_retention(lab):
    queue = full_queue(
        lab, consumed=True, retentionEnabled=True, completedRetentionSeconds=48 * HOUR
    )
    findings = yield queue.node
    assert "Shorten the retention" in findings["queue-full"]["why"]
    queue.configure(completedRetentionSeconds=60)
    queue.wait_for_room()


def shorten_the_dedup_window(lab):
    queue = full_queue(lab, consumed=True, unordered=True, dedupWindowSeconds=48 * HOUR)
    eventually(lambda: "Shorten dedupWindowSeconds" in str(queue.api("needs")), "jobs are removed")
    yield queue.node
    queue.configure(dedupWindowSeconds=900)
    queue.wait_for_room()


def drain_the_full_queue(lab):
    queue = full_queue(lab, consumed=False, retentionEnabled=True, completedRetentionSeconds=10)
    findings = yield queue.node
    assert "Unread messages fill it" in findings["queue-full"]["why"]
    assert queue.drain() == 11
    queue.wait_for_room()


def end_the_backoff(lab):
    queue = Queue(lab, unordered=True, retryDelay=HOUR * 1000)
    queue.push(1)
    queue.ack(queue.pop(), "failed")
    queue.advance(20 * 60)
    findings = yield queue.node
    assert "bounce" in findings["jobs-failing"]["why"]
    queue.api("jobs/mail/retry", {"all": True})
    assert queue.drain() == 1
