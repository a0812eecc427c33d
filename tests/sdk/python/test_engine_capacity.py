"""How a workflow's worker bounds its cached replays, its functions and its shared reads."""

import asyncio
import json
from types import SimpleNamespace
from unittest.mock import Mock

from test_engine_reads import Script, result
from test_engine_record import new_run

from queen_sdk.runtime.blocking import run_to_end
from queen_sdk.workflows.function_batch import FunctionBatch
from queen_sdk.workflows.function_pool import FunctionPool
from queen_sdk.workflows.journal import Journal
from queen_sdk.workflows.operation import AttemptPolicy, Function, Sleep
from queen_sdk.workflows.replay_cache import ReplayCache, SuspendedRun
from queen_sdk.workflows.shared_polls import SharedPolls, _Read
from queen_sdk.workflows.start_window import StartWindow


def suspended(name, closed, executed=""):
    functions = {op: Function(print, None, True, has_executed=op in executed) for op in "fg"}
    operations = SimpleNamespace(open=functions)
    replay = SimpleNamespace(name=name, operations=operations, close=lambda: closed.append(name))
    return SuspendedRun(replay, Journal(), 0)


def test_the_cache_evicts_spares_first_and_then_the_least_recent_run():
    cache, closed = ReplayCache(3 * (32 << 10)), []
    for uid, name in zip("abac", ["replaced", "b", "a", "spare"]):
        cache.keep(uid, suspended(name, closed, "f"))
    assert cache.take_unused("c", "f") is None and closed == ["replaced"]
    for uid in "de":
        cache.keep(uid, suspended(uid, closed))
    assert closed == ["replaced", "spare", "b"]
    cache.close()
    assert closed[3:] == ["a", "d", "e"]


def test_a_retry_takes_the_latest_of_15_spares_that_has_not_executed_its_function():
    cache, closed = ReplayCache(), []
    for number in range(17):
        cache.take_unused("u", "f")
        cache.keep("u", suspended(number, closed, "f" if number < 15 else "fg"))
    assert (closed, cache.executions("u", "f"), cache.executions("u", "g")) == ([0], 16, 2)
    assert cache.take_unused("u", "g").replay.name == 14
    cache.trim_spares("u", 1)
    assert closed == [*range(14), 15]


def test_the_pool_bounds_runs_only_if_the_number_of_functions_is_not_set():
    attempts = Mock(), Mock()
    default, explicit = FunctionPool(None, 1, None), FunctionPool(None, 1, 5)
    for pool in default, explicit:
        pool.add("a", attempts)
    assert [default.capacity("a"), default.capacity("b"), explicit.capacity("b")] == [14, 0, 3]
    default.on_hint("a", "cancel")
    for attempt, capacity in zip(attempts, (0, 16)):
        default.release("a", attempt, "shutdown")
        attempt.on_hint.assert_called_once_with("cancel")
        attempt.abort.assert_called_once_with("shutdown")
        assert default.capacity("b") == capacity


def test_a_turn_starts_40_functions_or_16_held_ones_with_their_longest_timeout():
    ready = [
        (str(n), Function(print, AttemptPolicy(1, None, n * 1000), True, deadline=deadline))
        for n, deadline in enumerate(Sleep(60_000 - n * 1000, True) for n in range(50))
    ]
    run, engine = new_run(), SimpleNamespace(pool=FunctionPool(None, 1, 45))
    host = run.step._staging.host = Mock()
    batch = FunctionBatch(engine, run, None, None)
    assert batch._select(ready) == ready[:40]
    run.pending.update({op: {"held": True} for op, _ in ready[10:]})
    assert batch._select(ready) == ready[10:26] and batch._wait_seconds == 10
    host.extend_timeout.assert_called_once_with(49)
    engine.pool.add("other", [None] * 43)
    assert batch._select(ready) == ready[10:12]


def test_a_shared_poll_reads_a_key_once_and_gives_a_mutable_value_to_one_caller():
    send = Script(result(rows=[{"key": "a", "value": []}], missing=["b"]))
    transport = SimpleNamespace(timeout_seconds=30)
    polls = SharedPolls(SimpleNamespace(request=send, runtime=Mock(), transport=transport), "ns")
    reads = _Read("a", 9, True), _Read("b", 3, True), _Read("a", 9, True), _Read("a", 9, False)
    row = {"key": "a", "value": [], "found": True}
    assert run_to_end(polls._send(reads)) == [row, {"found": False}, None, row]
    assert (send.operations[0][0]["keys"], send.requests[0].timeout_seconds) == (["a", "b"], 3)
    assert [polls.admit_watch() for _ in range(5)] == [True] * 4 + [False]


def test_a_list_of_hints_opens_a_window_only_if_it_is_complete_recent_and_lacks_the_run(
    monkeypatch,
):
    def current(keys, truncated=False, age=0, ancestors_read_at=100, lease_began_at=100):
        local.monotonic = lambda: 100
        window, run = StartWindow(SimpleNamespace(to_local=lambda at: lease_began_at)), new_run()
        send = Script(result(rows=[{"key": key} for key in keys], truncated=truncated))
        run_to_end(window._list("ns", "r", send))
        local.monotonic, run.ancestors_read_at = lambda: 100 + age, ancestors_read_at
        return window.current(run)

    local = SimpleNamespace()
    monkeypatch.setattr("queen_sdk.workflows.start_window.time", local)
    assert [current(["r2"], age=0.6), current([], ancestors_read_at=99.5)] == [101, 100.5]
    assert [current(["r2", "r"]), current([], True), current([], age=0.8)] == [None] * 3
    assert [current([], lease_began_at=at) for at in (71, 70.5)] == [101, None]


def test_parked_runs_are_woken_oldest_first_when_they_have_capacity():
    async def wake():
        pool.parked.wake_next()
        assert pool.parked.ids == ["a", "b"] and not pool.parked._sending
        pool.release("busy", attempt, "cancelled")
        await asyncio.gather(*pool.parked._sending)
        pool.parked.close()

    send, attempt = Script({}, {}), Mock()
    pool = FunctionPool(SimpleNamespace(request=send), 1, 1)
    pool.add("busy", [attempt])
    for run_id in "aba":
        run = new_run()
        run.id, run.step._message = run_id, SimpleNamespace(trace_id="t")
        run.step._destination = lambda queue, partition, headers: {"partition": partition}
        pool.parked.add(run)
    asyncio.run(wake())
    item = {"partition": "a", "payload": {"type": "continue", "uid": "u"}, "traceId": "t"}
    assert json.loads(send.requests[0].body) == {"items": [item]}
