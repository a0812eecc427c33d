"""The parts of a worker with several partitions, steps or attempts at once."""

import json
from dataclasses import replace
from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock, Mock

import pytest
from test_worker_parts import KEY, message, plan, refusal, scripted, sent, step

from queen_sdk import AbortSignal, HttpError, QueenError
from queen_sdk.runtime.blocking import run_to_end
from queen_sdk.worker import committer, delivery, partition
from queen_sdk.worker.effects import Delete, Effects, Incr, Put, TimerOp, collapse_writes
from queen_sdk.worker.identity import LINEAGE_HEADER, lineage_of, short_digest
from queen_sdk.worker.ledger import Ledger, Row
from queen_sdk.worker.next_pop import Handover
from queen_sdk.worker.outcomes import COMPLETED, HANDED_BACK, Outcome, Reaction, react
from queen_sdk.worker.plan import Committed, Rejection, plan_commit, read_rejection, read_results
from queen_sdk.worker.poller import Poller
from queen_sdk.worker.read_ahead import guess_keys
from queen_sdk.worker.reader import Reader
from queen_sdk.worker.runner import Pass, Runner
from queen_sdk.worker.step import Staging, once_key


def test_only_the_steps_without_a_verdict_are_resent_and_the_pop_is_sent_once():
    done, retry = {"success": True, "results": []}, {"reason": "retry"}
    context = scripted({"results": [done, retry, retry]}, {"results": [retry, done]}, refusal(503))
    pop, ended = Mock(parameters={"queue": "q"}, headers={}), ["first", "second", None]
    entries = [committer._Entry(plan(), each) for each in ended]
    next_pop = Mock(return_value=pop)
    verdicts = run_to_end(committer.Committer(context, next_pop, None)._send(entries))
    assert list(map(type, verdicts)) == [Committed, HttpError, Committed]
    shapes = [(len(body["steps"]), "next" in body) for body in sent(context)]
    assert shapes == [(3, True), (2, False), (1, False)] and next_pop.call_args.args == (2,)
    assert [call.args[2] for call in pop.deliver.call_args_list] == [
        Handover(["first"], ["second"])
    ]
    full = committer._Step(entries[:1])
    full.settle({"success": False, "reason": "storage_full", "error": ""}, False)
    assert committer._handover([full]) == Handover([], [])


def test_each_plan_of_a_shared_transaction_gets_its_own_versions():
    plans = [plan(writes={(ns, key): Put(b"1", {}) for key in "ab"}) for ns in "mn"]
    response = {"results": [{"type": "kv", "version": n} for n in range(4)], "deadLettered": 1}
    assert read_results(plans, response) == [
        Committed({("m", "a"): 0, ("m", "b"): 1}, True),
        Committed({("n", "a"): 2, ("n", "b"): 3}, True),
    ]
    effects = Effects([b"1"] * 3, writes={("n", key): Incr(1, {}) for key in "abc"})
    failing = plan_commit([step(), step(), step(Outcome("failed"))], effects, {})
    assert [json.loads(ack)["status"] for ack in failing.acks] == ["completed", "failed"]
    lost = {"reason": "kv_precondition", "error": "", "failedIndex": 6, "kvReason": "limit"}
    assert read_rejection(failing, lost).describe() == "incr of n/b was rejected: limit"


def test_a_read_of_several_namespaces_returns_each_caller_its_own_rows():
    results = [{"missing": ["a"], "rows": [{"key": "b", "value": n, "version": n}]} for n in (1, 2)]
    context = scripted({"results": results})
    reads = [("m", "a"), ("n", "b")], [("m", "b"), ("n", "b"), ("n", "a")]
    rows = run_to_end(Reader(context, None)._send_merged(reads))
    absent, one, two = Row(None, 0), Row(b"1", 1), Row(b"2", 2)
    assert [list(each.values()) for each in rows] == [[absent, two], [one, two, absent]]
    assert [op["keys"] for op in sent(context)[0]["operations"]] == [["a", "b"], ["b", "a"]]


def test_partitions_take_committed_slots_then_wait_for_rolled_back_ones_then_are_handed_back():
    partitions = {name: [message(partitionId=name)] for name in "abcde"}
    batch = delivery.LeasedBatch(b"", partitions, {}, 0, Handover([1, 2], [3, 4]))
    subject = delivery.Delivery(scripted(), Mock(), Mock(), batch, Mock())
    runs = list(subject._runs.values())
    assert [run.predecessor or run.refusal for run in runs] == [None, None, 3, 4, HANDED_BACK]
    assert subject._lease.partitions_lost == {n: run.lost for n, run in subject._runs.items()}
    assert subject._should_renew()
    runs[3]._runner = Fake(deadline=0)
    assert not subject._should_renew()


def new_run(context, services=None):
    return partition.PartitionRun(
        context, services or Mock(), Fake(expires_at=float("inf")), Mock(), None, [message()]
    )


def test_a_step_waits_for_room_for_five_minutes_and_reports_it_once(monkeypatch):
    context, full = scripted(), Rejection("queue_full", "full")
    clock = Fake(monotonic=lambda: 100 * run._attempt.call_count)
    monkeypatch.setattr(partition, "time", clock)
    context.emit = Mock()
    for steps, attempts in (2, 1), (1, 3):
        run, runner = new_run(context), Mock()
        run._attempt = AsyncMock(return_value=full)
        assert run_to_end(run._commit(runner, Mock(steps=[step()] * steps))) is full
        assert [call.args[2] for call in run._attempt.call_args_list] == [0, 1, 1][:attempts]
    assert (context.emit.call_count, runner.postpone_timeout.call_count) == (1, 2)


def test_each_reason_of_a_rejection_has_its_ack():
    for reasons, status, delay_ms in [
        ("kv_precondition internal bad_option", "failed", None),
        ("queue_full storage_full", "retry", 1000),
        ("too_large", "dlq", None),
    ]:
        for reason in reasons.split():
            reaction = react(reason, False, 1, False)
            ack = partition._outcome_of_rejection(reaction, Rejection(reason, "why"))
            assert ack == Outcome(status, f"{reason}: why", delay_ms)
    assert (
        partition._outcome_of_rejection(Reaction.FAIL, Rejection("duplicate", "")).status == "dlq"
    )
    assert react("rejected_ack", True, 2, False) is Reaction.DROP_LEASE
    assert react("kv_precondition", True, 2, False) is Reaction.RERUN


def test_each_outcome_is_reported_with_its_details():
    context, error = scripted(), OSError()
    context.emit = Mock()
    outcomes = COMPLETED, HANDED_BACK, Outcome("retry", "busy", 7, error), Outcome("dlq", "no")
    steps = [replace(step(outcome), span=Mock()) for outcome in outcomes]
    run_to_end(new_run(context)._report(steps, Committed({}, False)))
    endings = [each.span.end.call_args.args[0] for each in steps]
    assert endings == ["committed", "handed_back", "retried", "dead_lettered"]
    assert [(call.args[0], call.kwargs) for call in context.emit.call_args_list] == [
        ("committed", {}),
        ("retried", {"error": "busy", "exception": error, "delay_ms": 7}),
        ("dead_lettered", {"error": "no", "exception": None}),
    ]


def test_the_pollers_backoff_restarts_after_a_success(monkeypatch):
    monkeypatch.setattr("queen_sdk.worker.poller.random", Fake(random=lambda: 0))
    for fatal in refusal(400), refusal(403):
        poller = Poller(context := scripted())
        script = refusal(503), ValueError(), None, refusal(404), fatal
        poller._setup, poller._poll = AsyncMock(), AsyncMock(side_effect=script)
        with pytest.raises(HttpError, match=str(fatal.status)):
            run_to_end(poller.run())
        assert [call.args[0] for call in context.runtime.sleep.call_args_list] == [0.1, 0.2, 0.1]


def test_a_runner_adopts_only_rows_that_it_has_neither_written_nor_read_in_another_version():
    rows = {KEY: Row(b"1", 3)}
    runner = Runner(scripted(), None, None, Pass([], 0, 1, rows), Mock())
    assert [runner.adopt(KEY, Row(b"1", version)) for version in (3, 4)] == [True, False]
    for each in step(), step(writes={KEY: Delete()}):
        runner.ledger.add(each, 0, True)
    assert not runner.adopt(KEY, rows[KEY])
    runner.close()
    assert not runner.is_settled() and runner.ledger.discard() and runner.is_settled()


def test_collapsed_writes_keep_the_first_lifetime_and_timers_end_a_full_batch():
    first, second = {"ttlSeconds": 1}, {"ttlSeconds": 2}
    assert collapse_writes(Incr(1, first, max=9), Incr(2, second, max=5)) == Incr(3, first, max=5)
    assert collapse_writes(Put(b"1", first), Put(b"2", second)) == Put(b"2", second)
    ledger = Ledger({})
    for queue in "abc":
        ledger.add(step(timers={(queue, n): TimerOp("cancel", {}) for n in range(128)}), 0, False)
    assert [len(batch.steps) for batch in ledger.batches] == [2, 1]


def test_every_operation_of_a_step_must_have_been_awaited():
    async def get():
        pass

    staging = Staging(AbortSignal(), None)
    run_to_end(staging.track(get()))
    staging.check_awaited()
    staging.track(get())
    with pytest.raises(TypeError, match=r"step.kv.get\(\) was not awaited"):
        staging.check_awaited()
    staging.running = False
    with pytest.raises(QueenError, match="has ended"):
        staging.write(KEY, Delete())


def test_a_marker_is_guessed_from_the_last_occurrence_of_the_longest_field():
    current, *later = ({"data": {"n": 1, "id": each}} for each in ("g1", "g1", "x", "y"))
    assert guess_keys(("n", "g1/g1"), current, later) == [("n", "g1/x"), ("n", "g1/y")]
    assert once_key("a/b/c!*'()", "d/e") == ("queen-once", "a%2Fb%2Fc!*'()/d/e")


def test_the_runs_of_two_tenants_timers_are_different_work():
    run = "daily@2027-01-01T09:00:00.000000Z"
    assert len({lineage_of(message(transactionId=run, tenant=each)).family for each in "ab"}) == 2


def test_a_lineage_header_may_have_a_full_path_and_a_large_occurrence():
    path = tuple(letter * 19 for letter in "abcdefghi")
    header = f"{short_digest('t')}:family:{'.'.join(path)}:123:+a.b-c"
    lineage = lineage_of(message(transactionId="t", headers={LINEAGE_HEADER: header}))
    assert (lineage.path, lineage.occurrence, lineage.trail) == (path, "123", ("+a", "b-c"))
