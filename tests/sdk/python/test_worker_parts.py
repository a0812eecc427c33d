"""Each part of a worker on its own, with plain values and scripted responses."""

import json
import logging
from collections import defaultdict
from dataclasses import replace
from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock, Mock

import pytest

from queen_sdk import AbortSignal, Backoff, HttpError, Message, NonRetryable, PayloadError
from queen_sdk import QueenError, Queue, RetryAfter, State, WorkerEvent
from queen_sdk.runtime.base import HttpResponse
from queen_sdk.runtime.blocking import BlockingRuntime, run_to_end
from queen_sdk.runtime.turns import Turns
from queen_sdk.transport.attempts import Attempts
from queen_sdk.worker import committer, reader, trail
from queen_sdk.worker.claims import Claims
from queen_sdk.worker.contention import Contention
from queen_sdk.worker.context import WorkerContext
from queen_sdk.worker.effects import CannotCollapse, Delete, Effects, Incr, Put, TimerOp
from queen_sdk.worker.effects import collapse_timers, collapse_writes, incremented
from queen_sdk.worker.events import log_event
from queen_sdk.worker.expiry_history import ExpiryHistory
from queen_sdk.worker.failures import Attempt, FailurePolicy
from queen_sdk.worker.identity import LINEAGE_HEADER, Lineage, content_digest, hook_suffix
from queen_sdk.worker.identity import lineage_of, origin_of
from queen_sdk.worker.ledger import FinishedStep, Ledger, Row
from queen_sdk.worker.next_pop import NextPop, batch_of, steps_body
from queen_sdk.worker.options import WorkerOptions, pop_sizes
from queen_sdk.worker.outcomes import COMPLETED, HANDED_BACK, Outcome, Reaction, outcome_of, react
from queen_sdk.worker.outputs import Outputs
from queen_sdk.worker.plan import Committed, KvOp, Rejection, SharedTransaction, claim_name
from queen_sdk.worker.plan import plan_commit, read_results
from queen_sdk.worker.poller import Poller
from queen_sdk.worker.queue_setup import QueueSetup
from queen_sdk.worker.read_ahead import MarkerHints, ReadAhead
from queen_sdk.worker.runner import Pass, Runner
from queen_sdk.worker.slots import Slots
from queen_sdk.worker.stacks import record_stack
from queen_sdk.worker.state_migration import hint_at_old_state, migrate_state
from queen_sdk.worker.step import Staging, StepContext
from queen_sdk.worker.supervisor import supervise
from queen_sdk.worker.suspects import SuspectGate
from queen_sdk.worker.traits import QueueTraits

KEY = "n", "k"
OPTIONS = WorkerOptions(
    Queue("q"), "g", None, "all", 1, None, 30, 60, 25, Backoff(jitter=False), None, None
)


def message(**fields):
    return Message(defaultdict(str, fields), Queue("q"))


def step(outcome=COMPLETED, **effects):
    return FinishedStep(message(), 0, outcome, Effects(**effects))


def plan(versions=None, unclaimed=(), **effects):
    return plan_commit([step()], Effects(**effects), versions or {}, unclaimed)


def stored_options(**changes):
    """A queue's options as the broker sends them."""
    limits = {"unordered": False, "retryLimit": 3, "deliveryLimit": 10, "deadLetterQueue": True}
    delays = {"retryDelay": 0, "retryBackoff": 1, "retryDelayMax": 1000, "retryJitter": 0}
    return {"options": limits | delays | changes}


def refusal(status, code="refused"):
    return HttpError(status, {"error": "scripted", "code": code})


def scripted(*responses, **options):
    """A worker's context whose requests get these bodies or errors."""
    script = [
        each if isinstance(each, Exception) else HttpResponse(200, {}, json.dumps(each).encode())
        for each in responses
    ]
    runtime = BlockingRuntime(None)
    runtime.sleep = AsyncMock()
    session = Mock(runtime=runtime, send=AsyncMock(side_effect=script), turns=Turns(runtime))
    session.decode = json.loads
    return WorkerContext(session, replace(OPTIONS, **options), print)


def sent(context):
    return [json.loads(call.args[0].body) for call in context.session.send.call_args_list]


def test_a_dead_letter_hook_is_retried_until_it_succeeds_or_raises_non_retryable():
    policy, attempt = FailurePolicy(OPTIONS, QueueTraits()), Attempt(5, 0, 0, waiting_since=3)
    failure = Outcome("dlq", "first", needs_compensation=True)
    for outcome, expected in [
        (COMPLETED, ("dlq", "first", None)),
        (outcome_of(NonRetryable("no")), ("dlq", "first", None)),
        (HANDED_BACK, ("retry", None, None)),
        (Outcome("failed", "down"), ("retry", "on_dead_letter failed: down", 4000)),
        (Outcome("dlq", "large"), ("retry", "on_dead_letter failed: large", 4000)),
        (Outcome("retry", "busy", 7), ("retry", "on_dead_letter failed: busy", 7)),
    ]:
        ack = policy.after_compensation(failure, outcome, attempt)
        assert (ack.status, ack.error, ack.delay_ms, ack.needs_compensation) == (*expected, False)


def test_an_inbox_conflict_is_not_compensated():
    policy, wrapped = (
        FailurePolicy(replace(OPTIONS, on_dead_letter=print), QueueTraits()),
        OSError(),
    )
    wrapped.__context__ = QueenError("conflict", "inbox_conflict")
    for error, compensates in (OSError(), True), (wrapped, False):
        ack = policy.after_handler(outcome_of(error), Attempt(1, 0, 0))
        assert ack.needs_compensation == compensates


def test_endless_retries_back_off_from_the_first_wait_of_each_message():
    context, deliveries = scripted(retry="forever"), [("a", 4), ("a", 5), ("a", 6), ("b", 7)]
    messages = [message(id=name, deliveryAttempt=n, retryCount=0) for name, n in deliveries]
    acks = [context.final_outcome(Outcome("failed"), each, None) for each in messages]
    assert [ack.delay_ms for ack in acks] == [1000, 2000, 4000, 1000]


def test_a_wrapped_error_decides_the_ack_only_if_no_other_error_is_with_it():
    short, long, final, schema = (
        RetryAfter("1s"),
        RetryAfter("2s"),
        NonRetryable(),
        PayloadError(""),
    )
    schema.__cause__ = short
    groups = [short, long], [short, final], [final, OSError()], [schema]
    acks = [outcome_of(ExceptionGroup("tasks", group)) for group in groups]
    expected = [("retry", 2000), ("dlq", None), ("failed", None), ("retry", 1000)]
    assert [(ack.status, ack.delay_ms) for ack in acks] == expected


def test_a_rollback_is_handed_back_if_in_doubt_and_split_if_it_has_several_steps():
    assert react("rejected_ack", True, 2, True) is Reaction.HAND_BACK
    assert react("queue_full", False, 2, False) is Reaction.SPLIT


def test_an_outage_is_logged_once_and_the_first_fatal_error_stops_the_worker():
    context, first = scripted({}), OSError()
    for _ in range(2):
        context.report_connection(first)
    assert context.contacted.is_set() and not context.vitals.connected
    run_to_end(context.send(None, None, None))
    logger = context.session.logger
    assert (logger.log.call_count, logger.warning.call_count) == (1, 1) and context.vitals.connected
    context.fail(first)
    context.fail(OSError())
    assert context.fatal_error is first and context.stopping.aborted


@pytest.mark.parametrize("on_event", [None, print])
def test_a_wait_for_the_level_is_logged_once_also_after_an_outage(on_event):
    context = scripted({}, on_event=on_event)
    logger = context.session.logger
    for error in OSError(), *[refusal(409, "cluster_version")] * 2:
        context.report_connection(error)
    assert (logger.log.call_count, logger.warning.call_count) == (on_event is None, 1)


def test_traits_are_read_again_until_the_broker_responds_if_all_partitions_look_like_jobs():
    described = stored_options(unordered=True)
    for partitions, unordered in (["a/1"], True), (["a/1", "b"], False):
        context = scripted(refusal(503), described)
        for _ in range(2):
            run_to_end(context.confirm_traits(partitions))
        assert context.traits.unordered == unordered


def test_the_known_retry_limit_applies_only_if_the_queue_may_not_be_read():
    context = scripted(refusal(403), refusal(404), refusal(503))
    checks = [context.is_last_failure(message(retryCount=count)) for count in (2, 3, 3)]
    assert list(map(run_to_end, checks[:2])) == [False, True]
    with pytest.raises(HttpError):
        run_to_end(checks[2])


@pytest.mark.parametrize("stored_limit, warnings", [(1, 0), (2, 1)])
def test_a_full_disk_is_reported_only_if_it_keeps_options_from_changing(stored_limit, warnings):
    responses = refusal(507, "storage_full"), stored_options(retryLimit=stored_limit)
    context = scripted(*responses, queue=Queue("q", retry_limit=1))
    run_to_end(QueueSetup(context).apply_if_due())
    assert context.traits.retry_limit == stored_limit
    assert context.session.logger.warning.call_count == warnings
    context.session.definitions.remember.assert_called_once_with("q")


@pytest.mark.parametrize("seconds, ttl", [(0, 5), (2.1, 7)])
def test_a_claim_waits_for_its_keys_and_is_released_by_version(seconds, ttl):
    context = scripted({"ok": False}, {"results": [{"version": 9}]}, refusal(503))
    claims, name = Claims(context), {"ns": "queen-claims", "key": "n/k"}
    run_to_end(claims.release(run_to_end(claims.acquire([KEY, KEY], seconds, AbortSignal()))))
    put = {"op": "putIfAbsent", "value": True, "ttlSeconds": ttl, "required": True, **name}
    delete = {"op": "delete", "expect": 9, **name}
    assert [body["operations"] for body in sent(context)] == [[put], [put], [delete]]
    assert claim_name(("n", "é" * 300))["key"] == "n/" + "é" * 255


def test_a_refused_claim_is_not_held():
    claims = Claims(scripted(refusal(400)))
    assert run_to_end(claims.acquire([KEY], 0, AbortSignal())) == []


def test_conflicts_escalate_from_a_turn_to_a_claim_to_a_pause():
    context, claims = scripted(), AsyncMock(allowed=True)
    claims.acquire.return_value = [claim_name(KEY)]
    run, rival = Contention(context, claims), Contention(context, claims)
    effects = Effects(writes={KEY: Delete()})
    for claimed, pauses in (0, 0), (1, 0), (2, 1):
        run.lost(KvOp({"ns": "n", "key": "k", "expect": 1}), 3 - claimed)
        run_to_end(run.enter(AbortSignal()))
        assert rival.local_conflict(effects).contended_key == KEY
        assert run.local_conflict(effects) is None
        assert run.unclaimed(effects) == ([] if claimed else [KEY])
        run_to_end(run.leave())
        assert (claims.release.call_count, context.runtime.sleep.call_count) == (claimed, pauses)
    assert claims.acquire.call_args.args[:2] == ([KEY], 3) and not rival.local_conflict(effects)
    for used, wanted in (effects, [KEY]), (Effects(reads={KEY}), [KEY]), (Effects(), []):
        run.committed(used)
        assert run.wanted == wanted


def test_a_failed_request_is_a_verdict_only_for_a_plan_that_was_alone_or_is_in_doubt():
    sender, resend = committer.Committer(scripted(), None, None), committer._Resend.IN_OWN_REQUEST
    for error, unclaimed, alone, attempt, expected in [
        (refusal(400), [], True, 1, ("refused", False)),
        (refusal(429, "queue_full"), [], True, 1, ("queue_full", False)),
        (HttpError(413, "<html>"), [], True, 1, ("too_large", False)),
        (refusal(404), [], False, 2, ("refused", True)),
        (refusal(403), [KEY], False, 1, None),
        (refusal(409), [], False, 1, resend),
        (refusal(403), [], True, 1, None),
        (refusal(409, "cluster_version"), [], True, 1, None),
        (refusal(404, "queue_missing"), [], True, 1, None),
    ]:
        entry = committer._Entry(plan(unclaimed=unclaimed), verdict=None)
        sender._settle_failed([committer._Step([entry])], error, Attempts(attempt), alone)
        verdict = entry.verdict
        actual = (verdict.reason, verdict.in_doubt) if isinstance(verdict, Rejection) else verdict
        assert actual == (expected or error)


def test_a_step_without_a_verdict_is_resent_with_its_key_and_is_then_in_doubt():
    rejected = {"success": False, "reason": "internal", "error": "no"}
    results = [{"results": [each]} for each in ({"reason": "retry"}, rejected)]
    context = scripted(*results)
    verdicts = run_to_end(
        committer.Committer(context, None, None)._send([committer._Entry(plan())])
    )
    assert verdicts == [Rejection("internal", "no", in_doubt=True)]
    assert len(sent(context)) == 2
    assert len({body["steps"][0]["idempotencyKey"] for body in sent(context)}) == 1


def test_requests_and_transactions_are_shared_up_to_their_limits():
    half = committer._Entry(replace(plan(), size_bytes=2 << 20))
    wide = committer._Entry(replace(plan(), kv=[None] * 2048))
    requests = [committer._Entry(plan())] * 257, [half] * 3, [wide] * 3
    assert list(map(committer._count_for_request, requests)) == [256, 2, 2]
    reads = [[KEY] * 128] * 3, [[KEY] * 257], [[(str(ns), "k")] for ns in range(65)]
    assert list(map(reader._count_for_request, reads)) == [2, 1, 64]
    timer = plan(timers={KEY: TimerOp("cancel", {})})
    for repeated, fits in (plan(writes={KEY: Delete()}), 1), (timer, 1), (half.plan, 2):
        shared = SharedTransaction()
        assert sum(shared.try_add(repeated) for _ in range(3)) == fits
    entries = [committer._Entry(plan(), shares=shares) for shares in (False, True, False, True)]
    assert [len(each.entries) for each in committer._pack(entries)] == [1, 2, 1]


def test_a_refused_shared_read_is_repeated_alone_and_must_return_every_key():
    rows = [{"results": [{"missing": missing, "rows": []}]} for missing in (["k"], [], [])]
    context = scripted(refusal(403), *rows)
    context.session.transport.tokens.shared = False
    read = reader.Reader(context, None).read
    assert run_to_end(read([KEY], AbortSignal(), [("n", "guess")])) == {KEY: Row(None, 0)}
    assert [body["operations"][0]["keys"] for body in sent(context)] == [["k", "guess"], ["k"]]
    with pytest.raises(QueenError, match="lacks 1 of 1"):
        run_to_end(read([KEY], AbortSignal()))


def test_each_write_becomes_the_operations_that_check_what_was_read():
    put, if_absent = Put(b"1", {}), Put(b"1", {}, if_absent=True)
    for write, version, expected in [
        (put, None, [("put", None)]),
        (put, 3, [("put", 3)]),
        (if_absent, None, [("putIfAbsent", None)]),
        (if_absent, 0, [("put", 0)]),
        (if_absent, 3, [("check", 3)]),
        (Delete(), 3, [("delete", 3)]),
        (Delete(), 0, [("check", 0)]),
        (Incr(1, {}), 3, [("check", 3), ("incr", None)]),
    ]:
        reads = set() if version is None else {KEY}
        kv = plan({KEY: version}, reads=reads, writes={KEY: write}).kv
        assert [(op.fields["op"], op.fields.get("expect")) for op in kv] == expected
    assert len(plan(unclaimed=[("n", str(key)) for key in range(70)]).kv) == 64
    response = {"results": [{"type": "ack", "dlq": True}, {"type": "kv", "version": 4}]}
    assert read_results([plan(writes={KEY: Delete()})], response) == [Committed({KEY: 0}, True)]


@pytest.mark.parametrize(
    "statuses, expected",
    [
        ("completed", [("completed", None)]),
        ("failed", [("failed", None)]),
        ("completed completed completed", [("completed", True)]),
        ("completed dlq", [("completed", None), ("dlq", None)]),
        ("completed completed retry", [("completed", True), ("retry", None)]),
    ],
)
def test_an_ack_passes_only_the_successes_of_its_own_commit(statuses, expected):
    steps = [step(Outcome(status)) for status in statuses.split()]
    acks = map(json.loads, plan_commit(steps, Effects(), {}).acks)
    assert [(ack["status"], ack.get("through")) for ack in acks] == expected


def test_collapsing_keeps_conditions_bounds_and_changed_rules():
    put, if_absent = Put(b"1", {}), Put(b"2", {}, if_absent=True)
    assert collapse_writes(put, if_absent) == put
    assert collapse_writes(Delete(), if_absent) == Put(b"2", {})
    assert collapse_writes(Incr(1, {}, min=3), Incr(2, {}, min=0)) == Incr(3, {}, min=5)
    assert incremented(b"1", Incr(2, {}, min=3, max=3)) == b"3"
    for value, incr in (b"true", Incr(1, {})), (None, Incr(1, {}, min=2)):
        with pytest.raises(CannotCollapse):
            incremented(value, incr)
    assert collapse_timers(*(TimerOp("ensure", {"every": n}) for n in (1, 2))).op == "schedule"
    merged = Effects(guards={1}, queues={2}).then(Effects(guards={3}, queues={4}))
    assert (merged.guards, merged.queues) == ({1, 3}, {2, 4})


def test_a_ledger_ends_a_batch_where_its_steps_cannot_share_a_commit():
    many = [step(writes={(ns, str(key)): Delete() for key in range(17)}) for ns in "ab"]
    for steps, sizes in [
        ([step(), step(Outcome("failed")), step()], [2, 1]),
        ([step(), step(Outcome("dlq", needs_compensation=True))], [1, 1]),
        ([step(writes={KEY: Incr(1, {}, max=1)}), step()], [1, 1]),
        ([step(writes={KEY: write}) for write in (Put(b"[]", {}), Incr(1, {}))], [1, 1]),
        ([step(pushes=[bytes(2 << 20)])] * 3, [2, 1]),
        (many, [1, 1]),
    ]:
        ledger = Ledger({})
        for each in steps:
            ledger.add(each, 0, False)
        assert [len(batch.steps) for batch in ledger.batches] == sizes


def test_a_ledger_shows_its_uncommitted_writes_and_splits_in_order():
    ledger = Ledger({KEY: Row(b"1", 3)})
    ledger.remember(KEY, Row(b"2", 4))
    assert ledger.rows() == {KEY: Row(b"1", 3)} and not ledger.has_uncommitted_write(KEY)
    steps = [step(writes={KEY: write}) for write in (Put(b"5", {}), Delete(), Incr(1, {}))]
    for each, values in zip(steps, [{KEY: b"5"}, {KEY: None}, {}]):
        ledger.add(each, 0, False)
        assert ledger.values == values and ledger.has_uncommitted_write(KEY)
    assert ledger.due(0.049) is None and ledger.due(0.05).sealed
    ledger.split()
    assert all(batch.sealed for batch in ledger.batches) and ledger.discard() == steps


def test_a_message_is_a_suspect_after_its_second_expiry_or_with_few_deliveries():
    expired = message(afterExpiry=True, deliveryAttempt=2, offset=0)
    assert [n for n in range(5) if ExpiryHistory().is_suspect(expired, n)] == [1, 2, 3]
    history = ExpiryHistory()
    assert not history.is_suspect(message(), 1)
    for attempt, offset, suspect in (2, 0, False), (3, 0, True), (4, 1, False), (6, 2, True):
        expired = message(afterExpiry=True, deliveryAttempt=attempt, offset=offset)
        assert history.is_suspect(expired, 9) == suspect


def test_the_gate_pauses_pops_and_holds_a_suspect_until_the_others_have_left(monkeypatch):
    monkeypatch.setattr("queen_sdk.worker.suspects.time", Fake(monotonic=lambda: 10))
    gate, listener = SuspectGate(), Mock()
    assert gate.admit("first") and not gate.admit("second") and gate.refusal.delay_ms == 1000
    assert (gate.pause_seconds(), gate.start_delay()) == (2, 2)
    with gate.listening(listener):
        gate.leave("second")
        with gate.popping():
            assert gate.start_delay() == pytest.approx(0.1)
    assert gate.start_delay() <= 0 and (gate.pause_seconds(), listener.call_count) == (1, 2)
    gate.leave("first")
    assert gate.pause_seconds() == 0 and gate.admit("second")


def test_a_suspect_waits_for_a_recent_pop_beside_a_long_poll(monkeypatch):
    clock = Mock(return_value=10)
    monkeypatch.setattr("queen_sdk.worker.suspects.time", Fake(monotonic=clock))
    gate = SuspectGate()
    with gate.popping():
        clock.return_value = 20
        with gate.popping():
            assert gate.admit("suspect") and gate.start_delay() == pytest.approx(0.1)


def test_markers_that_were_read_early_are_used_once_and_only_while_fresh():
    keys = [("queen-once", f"g/{name}") for name in "aabc"]
    markers = [{"key": name, "version": version} for name, version in zip("abc", (3, 0, 3))]
    ahead, expected = ReadAhead(), [Row(b"true", 3), None, Row(None, 0), None]
    ahead.store({keys[0]: expected[0], keys[2]: expected[2], keys[3]: expected[0]}, 0)
    for source in ahead, MarkerHints("g", {"markers": markers}, 0):
        assert list(map(source.take, keys, (0, 0, 0.5, 0.6))) == expected
    assert [len(ahead.guess(KEY, {"id": "k"}, [{"id": "x"}] * 70)) for _ in range(5)][3:] == [63, 0]


def test_a_pop_is_sized_by_its_slots_and_travels_with_a_commit():
    for arguments, sizes in [
        ((None, 2, False), [100, 2, 50]),
        ((None, 65, False), [1000, 64, 50]),
        ((None, 2, True), [64, 2]),
        ((7, 2, False), [7, 2]),
    ]:
        assert list(pop_sizes(*arguments).values()) == sizes
    pop = NextPop({"batch": 2, "where": [1], "state": None}, {}, print)
    assert json.loads(steps_body([], pop))["next"] == {"batch": 2, "where": "[1]"}
    assert batch_of({"next": None}) == {"messages": []}


def test_a_slot_is_free_when_its_last_hold_is_released():
    slots = Slots(Mock())
    slot = slots.take("p")
    for release, occupied in (slot.hold(), ["p"]), (slot.hold(), []):
        release()
        assert (slots.partitions(), slots.changed.set.called) == (occupied, not occupied)
    assert slots.taken_total == 1


def test_old_state_gets_a_hint_and_a_migration_must_return_the_state():
    state, migrating = (State("n", {"a": 0}, forever=True, migrate=each) for each in (None, dict))
    failed = Outcome("failed", "KeyError")
    assert "lacks 'a'" in hint_at_old_state(failed, state, b"{}").error
    for outcome, definition, row in [
        (failed, state, b'{"a":1}'),
        (failed, state, b"[]"),
        (failed, state, None),
        (failed, migrating, b"{}"),
        (Outcome("dlq", "no"), state, b"{}"),
        (Outcome("failed", "x" * 4000), state, b"{}"),
    ]:
        assert hint_at_old_state(outcome, definition, row) is outcome
    assert migrate_state(len, []) == 0
    for migrate in lambda stored: None, AsyncMock():
        with pytest.raises(TypeError, match="must return"):
            migrate_state(migrate, 1)


def test_a_dead_letter_is_logged_as_an_error_and_its_stack_is_traced():
    context, raised = scripted(), pytest.raises(ZeroDivisionError, lambda: 1 / 0).value
    send = context.session.transport.send = AsyncMock(side_effect=refusal(503))
    dead = message(transactionId="t", partitionId="p", consumerGroup="g")
    for error in None, OSError(), raised:
        run_to_end(record_stack(context, dead, error))
    [trace] = (json.loads(call.args[0].body) for call in send.call_args_list)
    assert "1 / 0" in trace.pop("data")["stack"]
    assert trace == dict(transactionId="t", partitionId="p", consumerGroup="g", eventType="error")
    for kind, error, expected in [
        ("dead_lettered", raised, (logging.ERROR, raised)),
        ("retried", RetryAfter("1s"), (logging.WARNING, None)),
    ]:
        log_event(logger := Mock(), WorkerEvent(kind, "q", "g", dead, "a\nb", error))
        arguments, options = logger.log.call_args
        assert (arguments[0], options["exc_info"]) == expected and arguments[-1].endswith("a\\nb")


def test_a_trail_assumes_a_return_when_it_is_full():
    marks = ()
    for queue in "abcdefgh":
        marks = trail.extend_trail(marks, queue, None)
    assert trail.has_returned(marks, "a") and not trail.has_returned(marks, "i")
    assert trail.extend_trail(marks, "i", "delay") == ("+", "delay")
    assert trail.extend_trail(marks[:1], "a", None) == ("+",)
    delays = tuple("abcdefghijklmnop")
    assert trail.extend_trail(delays, "q", "z") == ("+", *delays[1:], "z")
    assert "+" not in trail.extend_trail(delays[1:], "q", "z")


def test_the_outputs_of_a_job_omit_its_id_from_their_partition():
    for fields, expected in [
        ({"transactionId": "b/c"}, "a"),
        ({"replayOf": {"transactionId": "b/c"}}, "a"),
        ({"transactionId": "dlq:1"}, "a/b"),
        ({}, "a/b/c"),
    ]:
        job = message(partition="a/b/c", **fields)
        assert QueueTraits(unordered=True).output_partition(job) == expected
        assert QueueTraits().output_partition(job) == "a/b/c"


def emit(*payloads, delayed=False, lineage=Lineage(), headers=None):
    """The messages that one step sends to one partition, as they would be delivered."""
    outputs = Outputs("key", "key", "in", lineage, None)
    raws = [{"queue": "out", "partition": "p", "headers": dict(headers or {})} for _ in payloads]
    for raw, payload in zip(raws, payloads):
        raw["transactionId"] = outputs.add(raw, payload, delayed, raw["headers"].update)
    outputs.finish()
    return [message(**raw) for raw in raws]


def test_outputs_keep_their_identity_in_a_repeat_but_not_in_a_new_round():
    first, repeat = (
        [*map(lineage_of, emit(*each))] for each in ([b"1", b"2", b"1"], [b"2", b"1", b"1"])
    )
    assert [each.origin for each in first] == [each.origin for each in repeat]
    assert [each.occurrence for each in first] == ["0", "0", "1"]
    assert first[0].path == repeat[1].path != first[1].path
    assert len({origin_of(each) for each in emit(b"1", b"1")}) == 2
    looped = Lineage(trail=(trail.delay_mark("in", "out"),))
    for delayed, origins in (False, 1), (True, 2):
        rounds = [emit(b"1", delayed=delayed, lineage=looped)[0] for _ in range(2)]
        assert len(set(map(origin_of, rounds))) == origins


def test_a_lineage_header_is_added_only_if_it_fits_and_is_ignored_on_a_copy():
    for count, fits in (63, True), (64, False):
        [output] = emit(b"1", headers={str(name): "" for name in range(count)})
        assert (LINEAGE_HEADER in output.headers) == fits
        assert (lineage_of(output).trail == ("+",)) != fits
    copy = message(transactionId="own", headers=emit(b"1")[0].headers)
    assert lineage_of(copy) == Lineage() and origin_of(copy) is None
    assert origin_of(message(transactionId="daily@2026-01-01T00:00:00.000000Z"))
    assert (
        content_digest(1, {"baggage": "x"}) == content_digest(1, {}) != content_digest(1, {"a": ""})
    )
    assert hook_suffix(message(transactionId="t", replayOf={"id": 1})) == ":dead-letter:t"


def test_a_step_reads_its_own_writes_and_rejects_invalid_calls():
    context = scripted(state=State("state", 0, forever=True))
    staging = Staging(AbortSignal(), Mock(read=AsyncMock(return_value=b"5")))
    own = StepContext(context, staging, message(partition="p"))
    own.kv.incr("n", "counter", 2, forever=True)
    own.kv.put("n", "put", 1, forever=True)
    own.kv.delete("n", "deleted")
    assert [own.kv.get("n", key) for key in ("counter", "put", "deleted")] == [7, 1, None]
    assert staging.effects.reads == {("n", "counter")}
    for text, call in [
        ("use step.state", lambda: own.kv.delete("state", "p")),
        ("must be a number", lambda: own.kv.incr("n", "k", True, forever=True)),
        ("JSON", lambda: own.kv.incr("n", "k", max=float("nan"), forever=True)),
        ("needs delay", lambda: own.schedule("q", "k", 1)),
        ("not both", lambda: own.schedule("q", "k", 1, every="1s", cron="* * * * *")),
    ]:
        with pytest.raises((ValueError, TypeError), match=text):
            call()
    staging.signal.abort("timeout")
    with pytest.raises(QueenError, match="timeout"):
        own.cancel("q", "k")


def test_a_failed_step_keeps_only_its_reads_and_an_oversized_one_is_a_dead_letter():
    staged = Effects([b"1"], {KEY})
    for outcome, changes, expected in [
        (Outcome("failed"), {}, ("failed", Effects(reads={KEY}))),
        (Outcome("failed"), {"duplicate": True}, ("failed", Effects(reads={KEY}))),
        (COMPLETED, {"duplicate": True}, ("completed", Effects())),
        (COMPLETED, {"redeliver": True}, ("retry", staged)),
        (COMPLETED, {"effects": Effects(reads=set(range(65)))}, ("dlq", Effects())),
    ]:
        runner = Runner(scripted(), None, None, Pass([message(retryCount=0)], 0, 1, {}), Mock())
        fields = {"effects": staged, "duplicate": False, "redeliver": False} | changes
        runner._end_step(outcome, Fake(**fields))
        [finished] = runner.ledger.discard()
        assert (finished.outcome.status, finished.effects) == expected


def test_an_interrupted_handler_fails_only_if_it_is_to_blame_for_its_timeout():
    for reason, reads, connected, statuses in [
        ("timeout", 1, True, ["failed"]),
        ("timeout", 0, False, ["failed"]),
        ("timeout", 1, False, ["retry"]),
        ("shutdown", 0, True, ["retry"]),
        ("lease_lost", 0, True, []),
    ]:
        context = scripted()
        runner = Runner(context, None, None, Pass([message(retryCount=0)], 0, 1, {}), Mock())
        runner.deadline, runner._reads_in_flight, context.vitals.connected = 0, reads, connected
        runner.interrupt(reason)
        assert [each.outcome.status for each in runner.ledger.discard()] == statuses
        assert runner.signal.reason == reason


def test_a_poller_asks_for_state_and_markers_and_leases_nothing_after_the_stop():
    context = scripted(batch=1, once_field="id", state=State("n", 0, forever=True))
    poller = Poller(context)
    expected = {"batch": 1, "leaseSeconds": 30, "onceField": "id", "state": "n"}
    assert poller._pop_parameters(1).items() >= expected.items()
    context.stopping.abort()
    assert poller._next_pop(1) is None


def test_a_run_that_raises_is_abandoned_and_stops_the_worker():
    context, error = scripted(), OSError()
    run = Mock(advance=Mock(side_effect=[0, error]), ended=Mock(wait=AsyncMock()))
    run_to_end(supervise(context, {"p": run}, None))
    assert context.fatal_error is error and run.ended.wait.called
    run.abandon.assert_called_once_with("shutdown")
