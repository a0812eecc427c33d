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
NOT_RESTORED = {"entries": [{}] * 4}
NO_TIMERS = {"rows": []}  # in a queue that gets a message with a chosen id
CLOCK = [{}, {"updatedAt": "2020-01-01T00:00:00Z"}]
COMMITTED = {"success": True, "results": [{"version": 9}]}
KEY_IS_FREE = [{}, COMMITTED]  # No restored timer has the key of a new one.
DUPLICATE = {"success": False, "reason": "duplicate"}


def history(*entries, end=()):
    lines = [
        {"cluster": "c", "group": 0, "entry": index, "at": "time", "tenant": "", **entry}
        for index, entry in enumerate(entries, 2)
    ]
    return "\n".join(map(json.dumps, [*lines, {"end": end}]))


def reasons(result):
    return [json.loads(line)["reason"] for line in result.stdout.splitlines()]


def stored_position(scripted, text, responses, flags="--push-rest", code=0):
    """Runs the command, and returns the key that holds its last position."""
    result = scripted(f"{RESUBMIT} {flags}", *START, *responses, stdin=text, code=code)
    return {"found": True, "version": 4, "value": result.bodies[-1]["kv"][0]["value"]}


def test_a_message_keeps_its_fields_and_a_reused_id_gets_a_suffix(scripted):
    text = history({"pushed": [MESSAGE]}, {"pushed": [MESSAGE | {"producerPartition": "p"}]})
    responses = *START, NOT_RESTORED, NO_TIMERS, COMMITTED, DUPLICATE, COMMITTED
    result = scripted(RESUBMIT, *responses, stdin=text, code=2)
    push = CONTENT | {"type": "push", "traceId": "r", "messageUuid": UUID, "payload": 5}
    commits = result.bodies[4:]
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
    stored = stored_position(scripted, text, [{"entries": [{}] * 6}, *[NO_TIMERS] * 3, COMMITTED])
    stored["value"]["position"] = 1
    responses = {}, stored, COMMITTED, COMMITTED
    result = scripted(f"{RESUBMIT} --skip-queue c", *responses, stdin=text, code=2)
    assert "queue is skipped" in result.stdout
    queues = [[push["queue"] for push in body["operations"]] for body in result.bodies[2:]]
    assert (queues, result.bodies[2]["kv"][0]["expect"]) == ([["b"], []], 4)
    other = text.replace('"queue": "b"', '"queue": "x"')
    assert "another file" in scripted(RESUBMIT, {}, stored, stdin=other, code=1).stderr
    held = scripted(f"{RESUBMIT} --held-timers", {}, stored, stdin=text, code=1)
    assert "unfinished" in held.stderr
    fenced = {"reason": "kv_precondition"}
    assert "another run" in scripted(RESUBMIT, {}, stored, fenced, stdin=text, code=2).stderr


def test_a_run_does_not_continue_with_another_policy_for_cancellations(scripted):
    cancellation = {"events": [JOB | {"kind": "cancelled"}]}
    text = history(cancellation, RECONFIGURE)
    stored = stored_position(scripted, text, [{}, COMMITTED], "--cancellations report", code=2)
    result = scripted(f"{RESUBMIT} --cancellations repeat", {}, stored, stdin=text, code=1)
    assert "had --cancellations=report" in result.stderr and "delete" not in result.stderr


def test_a_recurring_timer_keeps_its_schedule_and_its_remaining_runs(scripted):
    schedule = {"cron": "@daily", "timeZone": "CET", "until": "u", "catchUp": "all"}
    timer = TIMER | schedule | {"count": 5, "run": 2, "createdAt": "c"}
    responses = *START, *KEY_IS_FREE, *CLOCK, {}, COMMITTED
    result = scripted(RESUBMIT, *responses, stdin=history({"timers": [timer]}), code=2)
    assert "restarts at run 1" in result.stdout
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
    cancelled = {"status": "cancelled", "changed": True}
    responses = cancelled, COMMITTED, {}, COMMITTED, {}, COMMITTED, cancelled, COMMITTED
    assert "Add --cancellations" in scripted(RESUBMIT, {}, stdin=text, code=1).stderr
    result = scripted(f"{RESUBMIT} --cancellations repeat", *START, *responses, stdin=text)
    assert "q: 2 cancellations" in result.stderr
    pop = "GET pop/queue/q/partition/queen-resubmit"
    assert result.calls[2::2] == ["DELETE timers/q/k", "POST configure", pop, "DELETE jobs/q/j"]
    assert result.bodies[4] == {"queue": "q", "mode": "create", "options": {"leaseTime": 7}}
    assert result.queries[6] == {"batch": "1", **options}


def test_overdue_timers_are_set_in_the_order_of_their_due_times(scripted):
    years = {"a": 2019, "b": 2017, "c": 2018}
    due = {key: f"{year}-01-01T00:00:00Z" for key, year in years.items()}
    text = history(*(timers("scheduled", timerKey=key, deliverAt=due[key]) for key in due))
    responses = *START, *KEY_IS_FREE * 3, *[*CLOCK, {}, COMMITTED] * 3, {"rows": []}
    bodies = filter(None, scripted(RESUBMIT, *responses, stdin=text).bodies)
    assert [timer["timerKey"] for body in bodies for timer in body.get("timers", [])] == list("bca")


def test_a_batch_that_is_too_large_is_split(scripted):
    text = history({"pushed": [MESSAGE, MESSAGE | {"transactionId": "u"}]})
    too_large = 413, {"reason": "payload_too_large"}, {}
    checks = *START, NOT_RESTORED, NO_TIMERS
    scripted(RESUBMIT, *checks, too_large, COMMITTED, COMMITTED, stdin=text)
    result = scripted(RESUBMIT, *checks, too_large, too_large, stdin=text, code=1)
    assert "QUEEN_MAX_BODY_BYTES" in result.stderr


def test_a_rejected_message_is_reported_and_left_out_unless_the_broker_failed(scripted):
    text = history(PUSH, {"pushed": [MESSAGE | {"id": "u", "transactionId": "u"}]})
    responses = *START, NOT_RESTORED, REJECTED, REJECTED, COMMITTED, COMMITTED
    result = scripted(RESUBMIT, *responses, stdin=text, code=2)
    assert "left out" in result.stdout and "finished" in result.stderr
    assert result.bodies[-1]["operations"][0]["transactionId"] == "u"
    failed = {"success": False, "reason": "internal"}
    result = scripted(RESUBMIT, *START, NOT_RESTORED, failed, failed, stdin=text, code=2)
    assert not result.stdout and "stopped at entry 0:2" in result.stderr


@pytest.mark.parametrize("start, phrases", [(0, []), (5, ["cannot be compared"])])
def test_a_recreated_partition_is_searched_for_the_originals_of_retries(scripted, start, phrases):
    restored = {"entries": [{"logStartOffset": start, "highWatermark": start + 2}, {}]}
    records = {"offset": start, "transactionId": "s"}, {"offset": start + 1, "transactionId": "t"}
    pages = [{"entries": [{"records": [record]}]} for record in records]
    responses = *START, restored, *pages, NO_TIMERS, COMMITTED
    result = scripted(RESUBMIT, *responses, stdin=history(FIXED_ID), code=2)
    assert [body["entries"][0]["offset"] for body in result.bodies[3:5]] == [start, start + 1]
    for phrase, reason in zip([*phrases, "a retry of it"], reasons(result), strict=True):
        assert phrase in reason


def test_encryption_of_all_data_is_required_for_every_tenant(scripted):
    text = history({"tenant": "default", "events": [{"kind": "encryption"}]}, {"tenant": "t"})
    command, forbidden = f"{RESUBMIT} --tenant t", (403, {}, {})
    for setting, advice in ({"all": False}, "enable` first"), (forbidden, "remove the lines"):
        assert advice in scripted(command, {}, forbidden, setting, stdin=text, code=1).stderr
    scripted(command, {}, forbidden, {"all": True}, stdin=text)


def test_no_message_is_pushed_without_the_encryption_that_it_had(scripted):
    options = {"encryptionEnabled": True}
    creation = {"kind": "configured", "queue": "q", "options": options, "after": options}
    responses = *START, {"options": {"encryptionEnabled": False}}, {"options": options}, COMMITTED
    result = scripted(RESUBMIT, *responses, stdin=history({"events": [creation]}))
    assert result.bodies[3] == {"queue": "q", "options": options}
    text = history({"events": [{"kind": "encryption"}]})
    assert "encryption enable" in scripted(RESUBMIT, {}, {"all": False}, stdin=text, code=1).stderr
    scripted(RESUBMIT, {}, {"all": True}, stdin=text)


def test_cancellations_that_may_be_the_mistake_are_only_reported(scripted):
    text = history({"events": [JOB | {"kind": "cancelled"}]}, timers("cancelled"))
    result = scripted(f"{RESUBMIT} --cancellations report", {}, stdin=text, code=2)
    assert ["is not repeated" in reason for reason in reasons(result)] == [True, True]


def test_a_timer_counts_as_a_push_that_a_worker_may_repeat(scripted):
    text = history(STEP, timers("scheduled"))
    assert "add --push-rest" in scripted(RESUBMIT, {}, stdin=text, code=1).stderr
    responses = *START, *KEY_IS_FREE, COMMITTED
    result = scripted(f"{RESUBMIT} --skip-queue q", *responses, stdin=text, code=2)
    assert result.bodies[-1]["timers"] == [] and "queue is skipped" in result.stdout


@pytest.mark.parametrize("fields", [{"run": 1, "createdAt": "c"}, {"replaces": TIMER}])
def test_a_skipped_timer_is_reported_if_it_recurs_or_replaces_another(scripted, fields):
    text = history(timers("scheduled", **fields))
    command = f"{RESUBMIT} --skip-queue q"
    responses = *START, {"status": "cancelled"}, COMMITTED, COMMITTED
    result = scripted(command, *responses, stdin=text, code=2)
    assert "recurs or replaces" in reasons(result)[-1]
    stored = {"found": True, "value": result.bodies[-1]["kv"][0]["value"]}
    held = scripted(f"{command} --held-timers", {}, stored, {}, stdin=text, code=2)
    assert "no worker has set it" in held.stdout
    scripted(f"{command} --held-timers", {}, stored, PENDING, stdin=text)


def test_a_skipped_timer_is_reported_if_a_restored_timer_has_its_key(scripted):
    text = history(timers("scheduled") | {"at": OVERDUE["deliverAt"]})
    responses = *START, PENDING | TIMER | RESTORED_TIMER, {}, COMMITTED, COMMITTED
    result = scripted(f"{RESUBMIT} --skip-queue q", *responses, stdin=text, code=2)
    assert "replaces a restored one" in reasons(result)[-1]


def test_only_the_named_mistake_may_be_missing(scripted):
    text = history(end=[{"group": 0, "after": 2, "entry": 4}])
    for flag in "", "--mistake 0:3", "--mistake 1:2":
        result = scripted(f"{RESUBMIT} {flag}", stdin=text, code=1)
        assert "entry 0:2 is neither restored" in result.stderr
    scripted(f"{RESUBMIT} --mistake 0:2", {}, stdin=text)


def test_a_gap_between_two_exports_is_reported(scripted):
    ranges = [(2, 5), (5, 7), (9, 10)]
    text = "\n".join(history(end=[{"group": 0, "after": a, "entry": b}]) for a, b in ranges)
    result = scripted(f"{RESUBMIT} --mistake 0:2", {}, stdin=text, code=2)
    assert [json.loads(line)["entry"] for line in result.stdout.splitlines()] == ["0:8"]


@pytest.mark.parametrize(
    "stored, phrase",
    [
        ({"found": False}, "only if it had a TTL"),
        ({"found": True, "expiresAt": "2020-01-01T00:00:00Z"}, "begin to expire at 2020-01-01"),
        ({"found": True, "expiresAt": None}, None),
    ],
)
def test_a_key_that_a_step_needs_is_reported_if_it_expires(scripted, stored, phrase):
    text = history(*[STEP | {"keys": [KEY | {"before": 0}]}] * 2)
    result = scripted(RESUBMIT, {}, stored, stdin=text, code=2 if phrase else 0)
    assert [phrase in reason for reason in reasons(result)] == ([True] if phrase else [])


def test_a_change_that_cannot_be_repeated_is_reported(scripted):
    entries = {
        "replayed dead letter": {"pushed": [MESSAGE | {"replayed": True}]},
        "outside a step": {"keys": [{"ns": "n"}, {"ns": "queen-locks"}, {"ns": "queen-outbox"}]},
        "set these options": {"events": [{"kind": "configured", "after": {"leaseTime": 7}}]},
        "seek is undone": {"events": [{"kind": kind} for kind in ("cursor", "moved", "elected")]},
        "client fired": {"events": [{"kind": "fired"}]},
        "administrative change": {"events": [{"kind": "paused"}]},
        "acked without a lease": {"events": [{"kind": "cursor"}]},
        "ack it as dlq again": {"failed": [{"outcome": "dead_letter"}, {"outcome": "retry"}]},
        "destroy the messages": {"events": [{"kind": "deleted", "queue": "q"}]},
        "delete the group again": {"events": [{"kind": "deleted", "consumerGroup": "g"}]},
        "ended this delay": {"events": [{"kind": "retried"}]},
        "does not know": {"future": []},
        "timer failed": {"timers": [TIMER | {"action": "failed"}]},
    }
    found = reasons(scripted(f"{RESUBMIT} --dry-run", {}, stdin=history(*entries.values())))
    for phrase, reason in zip(entries, found, strict=True):
        assert phrase in reason


def test_the_pushes_of_steps_are_left_out_and_the_others_need_a_decision(scripted):
    step = {"acked": [], "pushed": [MESSAGE | {"queue": "out"}]}
    text = history(step, {"pushed": [MESSAGE]})
    assert "add --push-rest" in scripted(RESUBMIT, {}, stdin=text, code=1).stderr
    responses = *START, NOT_RESTORED, NO_TIMERS, NO_TIMERS, COMMITTED
    result = scripted(f"{RESUBMIT} --push-rest", *responses, stdin=text)
    assert "cannot tell an operator's ack" in result.stderr
    assert [push["queue"] for push in result.bodies[-1]["operations"]] == ["q"]


def test_a_held_timer_is_listed_while_it_is_pending(scripted):
    text = history({"acked": [], "timers": [TIMER | {"action": "cancelled"}]})
    for message_id, count in (UUID, 1), ("other", 0):
        stored = {"found": True, "messageId": message_id}
        result = scripted(f"{RESUBMIT} --held-timers", {}, stored, stdin=text, code=2 * count)
        assert len(reasons(result)) == count


def test_a_resubmitted_timer_is_listed_once_it_is_gone(scripted):
    text = history(STEP, timers("scheduled"))
    stored = stored_position(scripted, text, [*NEW_TIMER, {}, COMMITTED])
    command = f"{RESUBMIT} --held-timers"
    assert "unfinished" in scripted(command, *START, stdin=text, code=1).stderr
    assert "is gone" in scripted(command, {}, stored, {}, stdin=text, code=2).stdout
    scripted(command, {}, stored, PENDING, stdin=text)
    scripted(f"{command} --skip-queue q", {}, stored, stdin=text)
    text = history(STEP | timers("scheduled"), timers("fired"))
    assert "had fired" in scripted(f"{RESUBMIT} --held-timers", {}, {}, stdin=text, code=2).stdout


ORIGINAL = {"entries": [{"records": [{"offset": 0, "ts": "time", "transactionId": "t"}]}]}


@pytest.mark.parametrize(
    "text, responses, error",
    [
        ("", [], "no end line"),
        (history({"entry": 1}), [], "this entry was restored"),
        (history(end=[{"group": 0, "after": 3, "entry": 4}]), [], "omits entries 2 to 3"),
        (history(end=[{"group": 0, "entry": 4}]), [], "where it starts"),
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


def timers(action, **fields):
    return {"timers": [TIMER | {"action": action, **fields}]}


STEP = {"acked": []}
OVERDUE = {"deliverAt": "2020-01-01T00:00:00Z"}
RUN = {"run": 1, "createdAt": "c"}
JOB = {"queue": "q", "partition": "j"}
KEY = {"ns": "n", "key": "k", "after": 1}
PUSH = {"pushed": [MESSAGE | {"transactionId": UUID}]}
FIXED_ID = {"pushed": [MESSAGE]}
PARTIAL_ACK = {"acked": [MESSAGE | {"leaseContinues": True}] * 2}
ENSURE = timers("scheduled", continues=True)
RUN_START = MESSAGE | {"queue": "wf.a", "data": {"type": "start"}}


@pytest.mark.parametrize(
    "entries, phrases",
    [
        ([{"failed": [], "keys": [{}]}, {"events": [{"kind": "cursor"}], "keys": [{}]}], ["lease"]),
        ([{"events": [{"kind": "cursor", "undeliverable": True}]}], []),
        ([{"keys": [{"ns": "wf.a.tasks"}, {}]}, {"keys": [{"ns": "wf.a.probe"}]}], []),
        ([{"keys": [{"ns": "wf.tasks"}]}, {"keys": [{"ns": "wf.probe"}]}], ["outside a step"] * 2),
        ([{"keys": [{"ns": "a.tasks"}, {"ns": "queen-claims"}]}], ["outside a step"]),
        (
            [{"pushed": [RUN_START], "keys": [{"ns": "wf.a", "key": key} for key in "px"]}],
            ["start is resubmitted", "outside a step"],
        ),
        (
            [{"acked": [JOB | {"producerPartition": "p"}]}]
            + [{"events": [JOB | {"kind": "cancelled"}]}] * 2,
            ["had completed a job"],
        ),
        ([{"events": [{"kind": "configured", "after": {"unordered": True}}]}], []),
        ([STEP | timers("scheduled"), timers("cancelled")], ["a step will change"]),
        ([timers("scheduled", continues=True)], ["declared again"]),
        ([timers("scheduled", continues=True, error="e")], []),
        ([timers("failed", queue="wf.a", data={"type": "retry", "task": 1})], []),
        ([timers("fired", continues=True, **RUN), timers("cancelled")], ["after this run"]),
        (
            [STEP | timers("scheduled"), timers("fired"), STEP | timers("scheduled")],
            ["fired between two steps"],
        ),
        ([{"pushed": [MESSAGE | {"transactionId": "x"}]}, timers("scheduled")], ["timer's txn"]),
        ([{"pushed": [MESSAGE | {"transactionId": "dlq:1"}]}], []),
        ([PUSH, STEP | PUSH], []),
        ([STEP | FIXED_ID] * 3, ["used again"]),
        ([FIXED_ID, STEP | FIXED_ID], ["used again"]),
        ([STEP | FIXED_ID, FIXED_ID], ["changes its order", "used again"]),
        ([timers("fired") | FIXED_ID, STEP | FIXED_ID], ["used again"]),
        ([timers("fired", catchUp="all", **RUN) | PUSH, STEP | PUSH], ["changes its order"]),
        ([timers("fired", catchUp="all", **RUN) | PUSH, {"acked": [MESSAGE]} | PUSH], []),
        ([STEP | PUSH, PUSH, PUSH], ["changes its order"]),
        ([STEP | PUSH, timers("fired") | PUSH], ["changes its order"]),
        ([timers("fired", catchUp="all", **RUN) | PUSH, PUSH], ["changes its order"]),
        ([STEP | PUSH, {"subscriptions": [JOB, {"queue": "a"}]}], ["before it started"]),
        ([STEP | PUSH, {"subscriptions": [JOB | {"subscriptionMode": "all"}]}], []),
        ([timers("fired", continues=True, **RUN)], ["may skip this run"]),
        ([STEP | timers("scheduled"), timers("fired", **RUN)], ["restart this"]),
        (
            [STEP | timers("scheduled"), timers("fired"), timers("scheduled")],
            ["before a client changed it", "a step will change"],
        ),
        ([{"acked": [MESSAGE | {"withoutLease": True}, MESSAGE]}], ["lease had expired"]),
        ([PARTIAL_ACK, PUSH, PUSH], ["out of order"]),
        ([PARTIAL_ACK, timers("scheduled")], ["out of order"]),
        ([PARTIAL_ACK, {"acked": [MESSAGE]}, PUSH], []),
        ([{"acked": PARTIAL_ACK["acked"][:1]}] * 2 + [PUSH], []),
        ([STEP | ENSURE, timers("cancelled")], ["a step will change"]),
        ([timers("scheduled"), STEP | ENSURE, timers("fired")], ["will now set it again"]),
        ([ENSURE, timers("fired")], []),
        ([ENSURE, timers("cancelled")], []),
        ([STEP | {"keys": [KEY]}] * 3, ["expired between two steps"]),
    ],
)
def test_a_finding_depends_on_the_other_changes(scripted, entries, phrases):
    found = reasons(scripted(f"{RESUBMIT} --dry-run", {}, stdin=history(*entries)))
    for phrase, reason in zip(phrases, found, strict=True):
        assert phrase in reason


PENDING = {"found": True, "messageId": UUID}
RESTORED_TIMER = {"createdAt": "2019-01-01T00:00:00Z"}
NEW_TIMER = [*KEY_IS_FREE, *CLOCK]
REJECTED = (400, {}, {})
RECONFIGURE = {"events": [{"kind": "configured", "queue": "q", "after": {"unordered": True}}]}


@pytest.mark.parametrize(
    "entry, responses, phrase",
    [
        (timers("scheduled"), [*NEW_TIMER, PENDING, COMMITTED], "another timer has this key"),
        (timers("scheduled"), [*NEW_TIMER, {}, REJECTED, COMMITTED], "rejected the timer"),
        (timers("scheduled", **OVERDUE, **RUN), [*NEW_TIMER, {}, COMMITTED], "continues from now"),
        (
            timers("scheduled", cron="c"),
            [*NEW_TIMER, {}, REJECTED, COMMITTED, OVERDUE],
            "its delay",
        ),
        (
            timers("scheduled") | {"at": TIMER["deliverAt"]},
            [PENDING | OVERDUE | RESTORED_TIMER, {}, COMMITTED, *CLOCK, {}, COMMITTED],
            "after it was due",
        ),
        (
            timers("scheduled") | {"at": "2018-01-01T00:00:00Z"},
            [PENDING | RESTORED_TIMER, COMMITTED, *CLOCK, {}, COMMITTED],
            "may have been set after the restore",
        ),
        (timers("cancelled"), [{"status": "absent"}, {}, COMMITTED], "came due after"),
        (timers("cancelled"), [{}, {"id": UUID}, {"status": "cancelled"}, COMMITTED], None),
        (timers("fired"), [PENDING, {"status": "duplicate"}, COMMITTED], "this timer's txn"),
        (timers("fired"), [{}, COMMITTED], None),
        (FIXED_ID, [NOT_RESTORED, NO_TIMERS, DUPLICATE, DUPLICATE, COMMITTED], "already has"),
        ({"timers": ENSURE["timers"] + timers("fired")["timers"]}, [{}, COMMITTED], "is gone"),
        (RECONFIGURE, [(409, {"error": "e"}, {}), COMMITTED], "rejected the options"),
        ({"events": [JOB | {"kind": "cancelled"}]}, [{}, COMMITTED], "is not waiting"),
        (
            {"events": [JOB | {"kind": "cancelled"}]},
            [{"status": "cancelled", "changed": False}, COMMITTED],
            "is not waiting",
        ),
        (
            timers("scheduled") | {"at": OVERDUE["deliverAt"]},
            [PENDING | TIMER | RESTORED_TIMER | {"every": 5}, {}, COMMITTED, *CLOCK, {}, COMMITTED],
            None,
        ),
        ({"subscriptions": [JOB | {"subscriptionFrom": "t"}]}, [{}, COMMITTED], "at a time"),
    ],
)
def test_a_write_with_another_outcome_is_reported(scripted, entry, responses, phrase):
    command = f"{RESUBMIT} --cancellations repeat"
    result = scripted(command, *START, *responses, stdin=history(entry), code=2 if phrase else 0)
    assert [phrase in reason for reason in reasons(result)] == ([True] if phrase else [])


@pytest.mark.parametrize(
    "fields, responses, phrase",
    [
        ({}, [], None),
        (OVERDUE | {"queue": "wf.a"}, [], "may now time out"),
        (OVERDUE, [PENDING], "keep QUEEN_TIMER_HOLD set"),
        (OVERDUE, [{}], "if it came due before"),
    ],
)
def test_a_timer_that_a_step_ended_is_reported_once_it_is_due(scripted, fields, responses, phrase):
    text = history(STEP | timers("cancelled", **fields))
    result = scripted(RESUBMIT, {}, *CLOCK, *responses, stdin=text, code=2 if phrase else 0)
    assert [phrase in reason for reason in reasons(result)] == ([True] if phrase else [])


@pytest.mark.parametrize(
    "flags, responses, code, message",
    [
        ("--restored 1", [], 1, "must be GROUP:INDEX"),
        ("--restored 1:-1", [], 1, "must be GROUP:INDEX"),
        ("--restored 0:0", [], 1, "must be GROUP:INDEX"),
        ("--restored 1:0 --tenant u", [], 4, "no entry of this tenant"),
        ("--tenant t --skip-queue x", [{}, (403, {}, {})], 1, 'no message would go to "x"'),
        ("--tenant t --dry-run", [{}, {}], 0, "--tenant cannot be checked"),
    ],
)
def test_the_flags_are_checked_against_the_history(scripted, flags, responses, code, message):
    text = history({"tenant": "t", "pushed": [MESSAGE]})
    assert message in scripted(f"{RESUBMIT} {flags}", *responses, stdin=text, code=code).stderr
