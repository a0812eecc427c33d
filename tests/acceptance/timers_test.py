"""Declaring, firing and listing timers, and the deadlines of the manual clock."""

import uuid

from queen_testing import eventually
from rows import ack, column, millis_between, values

HOUR = 3_600_000


def schedule(node, queue, key="t", op="schedule", **fields):
    timer = {"op": op, "queue": queue, "timerKey": key, "partition": "p", "payload": 1}
    return node.api("timers", {"operations": [timer | fields]})["results"][0]


def test_the_clock_moves_to_the_earliest_deadline_of_each_kind(unused):
    unused.configure("leased", leaseTime=2)
    unused.configure("delayed", delayedProcessing=3)
    unused.configure("window", windowBuffer=4)
    unused.configure("retried", retryDelay=6000)
    for queue in "leased", "delayed", "window", "retried":
        unused.push(queue, [1])
    unused.pop("leased")
    ack(unused, unused.pop("retried")[0], "failed")
    schedule(unused, "later", delayMs=1000)
    unused.kv("put", "values", "a", value=1, ttlSeconds=5)
    for kind in "timer", "lease", "delay", "window", "key", "delay":
        assert unused.advance(0)["next"]["kind"] == kind
        assert unused.api("admin/clock", {"toNext": True})["advancedMs"] == 1000, kind
    assert unused.advance(0)["next"] is None


def test_timers_are_listed_in_pages_and_counted_by_prefix(unused, queue):
    for key, hours in ("a", 4), ("b1", 2), ("b2", 1), ("c", 3):
        schedule(unused, queue, key, delayMs=hours * HOUR)
    for path, expected in (f"timers/{queue}", "a b1 b2 c"), ("timers", "b2 b1 c a"):
        first = unused.api(path, limit=2)
        rest = unused.api(path, limit=2, after=first["nextAfter"])
        assert column(first["rows"] + rest["rows"], "timerKey") == expected.split()
        assert (first["truncated"], rest["truncated"]) == (True, False)
    assert unused.api(f"timers/{queue}", mode="count", prefix="b")["count"] == 2
    assert unused.api("timers", failed="true")["rows"] == []


def test_ensure_replaces_the_contents_and_keeps_the_next_run(manual, queue):
    first = schedule(manual, queue, every=1000, txn="old")
    manual.advance(1500)
    before = manual.api(f"timers/{queue}/t")
    assert millis_between(first["deliverAt"], before["deliverAt"]) == 1000
    fields = {"every": 1000, "count": 2, "partition": "q", "payload": 2, "headers": {"h": "v"}}
    for txn, expected in ({}, "old"), ({"txn": "new"}, "new"):
        kept = schedule(manual, queue, op="ensure", **fields, **txn)
        assert values(kept, "status txn") == ["kept", expected]
        assert values(kept, "messageId deliverAt") == values(before, "messageId deliverAt")
    manual.advance(5000)
    [record] = manual.records(queue, "q")
    assert values(record, "payload headers") == [2, {"h": "v"}]
    assert record["transactionId"].startswith("new@")
    assert not manual.api(f"timers/{queue}/t")["found"]


def test_ensure_schedules_again_if_the_rule_differs_or_has_ended(manual, queue):
    schedule(manual, queue, every=1000)
    manual.advance(1000)
    for fields, status in [
        ({"every": 1000, "count": 1}, "rescheduled"),
        ({"every": 2000}, "rescheduled"),
        ({"cron": "@yearly"}, "rescheduled"),
        ({"cron": "0 0 1 1 *"}, "kept"),
        ({"cron": "@yearly", "timeZone": "Asia/Tokyo"}, "rescheduled"),
        ({"delayMs": HOUR}, "rescheduled"),
        ({"delayMs": 2 * HOUR}, "kept"),
        ({"every": HOUR}, "rescheduled"),
    ]:
        assert schedule(manual, queue, op="ensure", **fields)["status"] == status, fields


def test_manual_fires_at_one_time_have_ids_of_their_own(manual, queue):
    schedule(manual, queue, every=HOUR, txn="run")
    before = manual.api(f"timers/{queue}/t")
    fired = [manual.api(f"timers/{queue}/t", {"fire": True}) for _ in range(3)]
    assert column(manual.records(queue, "p"), "transactionId") == column(fired, "txn")
    assert len({before["messageId"], *column(fired, "messageId")}) == 4
    assert manual.api(f"timers/{queue}/t") == before
    manual.request("POST", f"timers/{queue}/absent", {"fire": True})
    assert len(manual.api("events", queue=queue, kind="fired")["events"]) == 3


def test_a_dedup_id_protects_one_timer_for_the_window_of_its_queue(manual, queue):
    manual.configure(queue, dedupWindowSeconds=2)
    repeat = {"dedupId": str(uuid.uuid4()), "delayMs": HOUR}
    for key in "a", "b":
        assert schedule(manual, queue, key, **repeat)["status"] == "scheduled"
    replacement = schedule(manual, queue, "a", delayMs=2 * HOUR)
    manual.advance(1999)
    assert schedule(manual, queue, "a", **repeat) == replacement | {"status": "kept"}
    manual.advance(1)
    assert schedule(manual, queue, "a", **repeat)["status"] == "rescheduled"


def test_a_pushed_job_is_not_scheduled_again_within_the_dedup_window(manual, queue):
    manual.configure(queue, unordered=True, dedupWindowSeconds=2)
    manual.push(queue, [1], "p", transactionId="job")
    job = {"key": "p/job", "op": "ensure", "txn": "job", "delayMs": HOUR}
    manual.advance(1999)
    assert schedule(manual, queue, **job)["status"] == "kept"
    assert not manual.api(f"timers/{queue}/p/job")["found"]
    manual.advance(1)
    assert schedule(manual, queue, **job)["status"] == "scheduled"


def test_a_timer_that_cannot_push_backs_off_and_becomes_a_dead_letter(manual, queue):
    schedule(manual, queue, delayMs=1000, partition="p" * 1000, txn="x" * 100)
    manual.configure(queue, unordered=True)  # The job's name is now too long.
    path, delay = f"timers/{queue}/t", 1000
    for attempts in 1, 2, 3, 4:
        now = manual.advance(delay)["now"]
        eventually(lambda: manual.api(path)["attempts"] == attempts)
        timer = manual.api(path)
        delay = 500 * 2**attempts
        assert millis_between(now, timer["deliverAt"]) == delay
        assert "shorter than" in timer["lastError"]
    assert column(manual.api("timers", failed="true")["rows"], "queue") == [queue]
    manual.advance(delay)
    [letter] = eventually(lambda: manual.dead_letters(queue))
    assert values(letter, "data transactionId") == [1, "x" * 100]
    assert not manual.api(path)["found"]


def test_more_timers_than_fire_at_once_all_fire(manual, queue):
    timer = {"op": "schedule", "queue": queue, "partition": "p", "delayMs": 1000}
    for numbers in range(150), range(150, 300):
        timers = [timer | {"timerKey": str(number), "payload": number} for number in numbers]
        manual.api("timers", {"operations": timers})
    manual.advance(999)
    assert manual.payloads(queue, "p") == []
    manual.advance(1)
    assert sorted(manual.payloads(queue, "p")) == list(range(300))
