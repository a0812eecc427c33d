"""What `queenctl archive resubmit` repeats, reports or rejects for each kind of history entry."""

import json

import pytest

UUID = "01a2d3f4-7046-70b2-8519-c2e232e281cb"
RESUBMIT = "archive resubmit - --restored 0:1"
CONTENT = {"queue": "q", "partition": "p", "headers": {"a": "b"}}
MESSAGE = CONTENT | {"id": UUID, "transactionId": "t", "traceId": "r", "offset": 0, "data": 5}
TIMER = CONTENT | {"id": UUID, "timerKey": "k", "txn": "x", "data": 5, "action": "scheduled"}
TIMER |= {"deliverAt": "2020-01-01T00:01:00Z"}
START = [{}, {}]  # the tenant check, and a position that is not stored yet
NOT_RESTORED = {"entries": [{}, {}]}
CLOCK = [{}, {"updatedAt": "2020-01-01T00:00:00Z"}]
COMMITTED = {"success": True, "results": [{"version": 9}]}
DUPLICATE = {"success": False, "reason": "duplicate"}


def history(*entries):
    lines = [
        {"cluster": "c", "group": 0, "entry": index, "at": "time", "tenant": "", **entry}
        for index, entry in enumerate(entries, 2)
    ]
    return "\n".join(map(json.dumps, [*lines, {"end": []}]))


def reasons(result):
    return [json.loads(line)["reason"] for line in result.stdout.splitlines()]


def test_a_message_keeps_its_fields_and_a_reused_id_gets_a_suffix(scripted):
    text = history({"pushed": [MESSAGE]}, {"pushed": [MESSAGE | {"producerPartition": "p"}]})
    responses = *START, NOT_RESTORED, COMMITTED, DUPLICATE, COMMITTED
    result = scripted(RESUBMIT, *responses, stdin=text, code=2)
    push = CONTENT | {"type": "push", "traceId": "r", "messageUuid": UUID, "payload": 5}
    commits = result.bodies[3:]
    expected = [[push | {"transactionId": name}] for name in ("t", "t", "t~0:3")]
    assert [commit["operations"] for commit in commits] == expected
    progress = [commit["kv"][0] for commit in commits]
    assert [(put["expect"], put["value"]["position"]) for put in progress] == [
        (0, 1),
        (9, 2),
        (9, 2),
    ]
    assert "with the suffix ~0:3" in result.stdout


def test_a_run_continues_from_its_own_position_and_skips_the_named_queues(scripted):
    text = history({"pushed": [MESSAGE | {"queue": queue} for queue in "abc"]})
    value = {"plan": "3 writes, 0:2 to 0:2", "position": 1}
    stored = {"found": True, "version": 4, "value": value}
    result = scripted(f"{RESUBMIT} --skip-queue c", {}, stored, COMMITTED, COMMITTED, stdin=text)
    queues = [[push["queue"] for push in body["operations"]] for body in result.bodies[2:]]
    assert (queues, result.bodies[2]["kv"][0]["expect"]) == ([["b"], []], 4)
    other = stored | {"value": value | {"plan": "other"}}
    assert "another history" in scripted(RESUBMIT, {}, other, stdin=text, code=1).stderr
    fenced = {"reason": "kv_precondition"}
    assert "another run" in scripted(RESUBMIT, {}, stored, fenced, stdin=text, code=2).stderr


def test_a_recurring_timer_keeps_its_schedule_and_its_remaining_runs(scripted):
    schedule = {"cron": "@daily", "timeZone": "CET", "until": "u", "catchUp": "all"}
    timer = TIMER | schedule | {"count": 5, "run": 2, "createdAt": "c"}
    result = scripted(RESUBMIT, *START, *CLOCK, {}, COMMITTED, stdin=history({"timers": [timer]}))
    expected = {"op": "schedule", "timerKey": "k", "txn": "x", "data": 5, "messageUuid": UUID}
    expected |= CONTENT | schedule | {"count": 4, "delayMs": 30_000}
    assert result.bodies[-1]["timers"] == [expected]


def test_queues_groups_and_cancellations_are_repeated(scripted):
    options = {"consumerGroup": "g", "subscriptionMode": "all", "conflation": "true", "where": "w"}
    text = history(
        {"events": [{"kind": "configured", "queue": "q", "options": {"leaseTime": 7}}]},
        {"subscriptions": [{"queue": "q", **options}]},
        {"events": [{"kind": "cancelled", "queue": "q", "partition": "j"}]},
        {"timers": [TIMER | {"action": "cancelled"}]},
    )
    cancelled = {"status": "cancelled"}
    responses = cancelled, COMMITTED, {}, COMMITTED, {}, COMMITTED, cancelled, COMMITTED
    result = scripted(RESUBMIT, *START, *responses, stdin=text)
    pop = "GET pop/queue/q/partition/queen-resubmit"
    assert result.calls[2::2] == ["DELETE timers/q/k", "POST configure", pop, "DELETE jobs/q/j"]
    assert result.bodies[4] == {"queue": "q", "mode": "create", "options": {"leaseTime": 7}}
    assert result.queries[6] == {"batch": "1", **options}


def test_a_change_that_cannot_be_repeated_is_reported(scripted):
    entries = {
        "replayed dead letter": {"pushed": [MESSAGE | {"transactionId": "dlq:1"}]},
        "outside a step": {"keys": [{"ns": "n"}, {"ns": "queen-locks"}, {"ns": "queen-outbox"}]},
        "set these options": {"events": [{"kind": "configured", "after": {"leaseTime": 7}}]},
        "seek is undone": {"events": [{"kind": "moved"}, {"kind": "elected"}]},
        "client fired": {"events": [{"kind": "fired"}]},
        "administrative change": {"events": [{"kind": "paused"}]},
        "timer failed": {"timers": [TIMER | {"action": "failed"}]},
    }
    found = reasons(scripted(f"{RESUBMIT} --dry-run", {}, stdin=history(*entries.values())))
    for phrase, reason in zip(entries, found, strict=True):
        assert phrase in reason


def test_the_pushes_of_steps_are_left_out_and_the_others_need_a_decision(scripted):
    step = {"acked": [], "pushed": [MESSAGE | {"queue": "out"}]}
    text = history(step, {"pushed": [MESSAGE]})
    assert "add --push-rest" in scripted(RESUBMIT, {}, stdin=text, code=1).stderr
    result = scripted(f"{RESUBMIT} --push-rest", *START, NOT_RESTORED, COMMITTED, stdin=text)
    assert [push["queue"] for push in result.bodies[-1]["operations"]] == ["q"]


def test_a_held_timer_is_listed_while_it_is_pending(scripted):
    text = history({"acked": [], "timers": [TIMER | {"action": "cancelled"}]})
    for message_id, count in (UUID, 1), ("other", 0):
        stored = {"found": True, "messageId": message_id}
        result = scripted(f"{RESUBMIT} --held-timers", {}, stored, stdin=text, code=2 * count)
        assert len(reasons(result)) == count


ORIGINAL = {"entries": [{"records": [{"offset": 0, "ts": "time", "transactionId": "t"}]}]}


@pytest.mark.parametrize(
    "text, responses, error",
    [
        ("", [], "no end line"),
        (history({"entry": 1}), [], "this entry was restored"),
        (history({"group": 1}), [], "no entry of group 1"),
        (history({}, {"entry": 2}), [], "without repeats"),
        (history({}, {"cluster": "other"}), [], "of one cluster"),
        (history({"tenant": "other"}), [], "has the tenant other"),
        (history({"pushed": [CONTENT]}), [], "lacks values"),
        (history({}), [(403, {}, {})], "use an admin token"),
        (history({"pushed": [MESSAGE]}), [*START, ORIGINAL], "has not lost entry 0:2"),
    ],
    ids=lambda value: value[-24:] if isinstance(value, str) else "",
)
def test_a_wrong_history_writes_nothing(scripted, text, responses, error):
    assert error in scripted(RESUBMIT, *responses, stdin=text, code=1).stderr
