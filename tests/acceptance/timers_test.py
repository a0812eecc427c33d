"""Declaring, firing and listing timers, and the deadlines of the manual clock."""

import uuid
from base64 import b64encode

import pytest
from queen_testing import eventually
from rows import ack, column, millis_between, values

HOUR = 3_600_000


def schedule(node, queue, key="t", op="schedule", **fields):
    timer = {"op": op, "queue": queue, "timerKey": key, "partition": "p"}
    if op != "cancel":
        timer["payload"] = 1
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
    fields = {"every": 1000, "count": 2, "payload": 2, "headers": {"h": "v"}}
    for txn, expected in ({}, "old"), ({"txn": "new"}, "new"):
        kept = schedule(manual, queue, op="ensure", **fields, **txn)
        assert values(kept, "status txn") == ["kept", expected]
        assert values(kept, "messageId deliverAt") == values(before, "messageId deliverAt")
    manual.advance(5000)
    earlier, record = manual.records(queue, "p")
    assert earlier["payload"] == 1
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


@pytest.mark.parametrize("window", [0, 2])
def test_a_repeated_edit_does_not_schedule_its_timer_under_another_id(manual, queue, window):
    manual.configure(queue, dedupWindowSeconds=window)
    original = {"op": "ensure", "dedupId": str(uuid.uuid4()), "delayMs": HOUR}
    edit = original | {"dedupId": str(uuid.uuid4()), "payload": 2}
    for _ in range(2):
        for operation in original, edit:
            schedule(manual, queue, **operation)
        assert manual.api(f"timers/{queue}/t")["payload"] == b64encode(b"2").decode()
        manual.advance(2000)
    schedule(manual, queue, op="cancel")
    assert schedule(manual, queue, **edit)["status"] == "kept"
    assert not manual.api(f"timers/{queue}/t")["found"]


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
    for path in "timers", f"timers/{queue}":
        assert len(manual.api(path)["rows"]) == 100
    manual.advance(999)
    assert manual.payloads(queue, "p") == []
    manual.advance(1)
    assert sorted(manual.payloads(queue, "p")) == list(range(300))


def test_a_string_payload_is_decoded_and_data_is_not(manual, queue):
    def encoded(content):
        return b64encode(content).decode()

    zstd_of_7 = b"\x28\xb5\x2f\xfd\x20\x01\x09\x00\x007"
    for number, (fields, expected) in enumerate(
        [
            ({"payload": encoded(b' {"a":1}\n')}, {"a": 1}),
            ({"payload": encoded(b"plain text")}, "plain text"),
            ({"payload": encoded(b"\xff")}, encoded(b"\xff")),
            ({"payload": encoded(zstd_of_7), "payloadZstd": True}, 7),
            ({"payload": encoded(b"7"), "payloadZstd": False}, 7),
            ({"payload": None, "data": "Nw=="}, "Nw=="),
            ({"payload": None}, None),
        ]
    ):
        schedule(manual, queue, delayMs=HOUR, **fields)
        manual.api(f"timers/{queue}/t", {"fire": True})
        assert manual.payloads(queue, "p")[number:] == [expected], fields


def test_both_lists_show_a_timer_as_its_own_route_does(unused, queue):
    rule = {"every": HOUR, "count": 3, "catchUp": "none", "until": 7_258_118_400_000}
    now = unused.advance(0)["now"]
    schedule(unused, queue, delaySeconds=1.5, txn="x", headers={"h": "v"}, **rule)
    timer = unused.api(f"timers/{queue}/t")
    assert timer.pop("found") and millis_between(now, timer["deliverAt"]) == 1500
    fields = "catchUp until headers createdAt"
    assert values(timer, fields) == ["none", "2200-01-01T00:00:00.000000Z", {"h": "v"}, now]
    assert unused.api("timers")["rows"] == unused.api(f"timers/{queue}")["rows"] == [timer]
    totals = unused.api("resources/queues")
    assert values(totals, "timerRows kvRows") == [1, 0] and totals["timerBytes"] > 0


def test_a_manual_fire_reports_a_duplicate_and_removes_its_timer(manual, queue):
    manual.push(queue, [0], "p", transactionId="x")
    schedule(manual, queue, delayMs=HOUR, txn="x")
    response = manual.api(f"timers/{queue}/t", {"fire": True})
    assert values(response, "ok status txn") == [False, "duplicate", "x"]
    assert manual.payloads(queue, "p") == [0] and not manual.api(f"timers/{queue}/t")["found"]


def test_a_malformed_timer_request_is_rejected_with_its_reason(manual, queue):
    timer = {"op": "schedule", "queue": queue, "timerKey": "t", "delayMs": HOUR, "payload": "MQ=="}
    owned = "producerSub", "messageId", "deliverAt", "attempts", "tenant"
    for fields, reason in [
        *(({name: 1}, "server_owned_field") for name in owned),
        ({"timerKey": ""}, "key_required"),
        ({"timerKey": "k" * 1025}, "name_too_long"),
        ({"partition": "p" * 1025}, "name_too_long"),
        ({"partition": 1}, "bad_partition"),
        ({"partition": "."}, "bad_name"),
        ({"txn": 1}, "bad_txn"),
        ({"txn": "t" * 65536}, "bad_txn"),
        ({"delaySeconds": 1}, "bad_delay"),
        ({"delayMs": "1"}, "bad_delay"),
        ({"payloadZstd": 1}, "bad_payload_zstd"),
        ({"payloadZstd": True}, "payload_not_zstd"),
        ({"dedupId": "x"}, "bad_dedup_id"),
        ({"messageUuid": "x"}, "bad_message_uuid"),
        ({"every": 1000, "count": 0}, "bad_recurrence"),
        ({"every": 1000, "until": "soon"}, "bad_recurrence"),
        ({"cron": ""}, "bad_recurrence"),
        ({"until": "2200-01-01T00:00:00Z"}, "bad_recurrence"),
        ({"catchUp": "all"}, "bad_recurrence"),
        ({"timeZone": "UTC"}, "bad_recurrence"),
    ]:
        status, response = manual.request("POST", "timers", {"operations": [timer | fields]})
        assert (status, response.get("reason")) == (400, f"timers_{reason}"), fields
    response = manual.request("POST", "timers", {"operations": [timer, timer]})[1]
    assert response["reason"] == "timers_duplicate_key_in_call"
    for path in "/q?mode=x", "/q?limit=0", "/q?limit=1001", "?limit=1001", "?after=*", "?failed=x":
        assert manual.request("GET", f"timers{path}")[1]["reason"] == "timers_bad_query", path
    assert manual.api(f"timers/{queue}", mode="list")["rows"] == []
