"""The transport and the other parts of a client on their own, without sockets."""

import json
import signal
import time
import weakref
from dataclasses import dataclass, field
from datetime import datetime, timezone
from enum import Enum
from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock, Mock
from uuid import RFC_4122, UUID

import pytest

from queen_sdk import Aborted, AbortSignal, HttpError, NetworkError, QueenError, Queue
from queen_sdk import exits, names, signals, wire
from queen_sdk.abort import any_of
from queen_sdk.callbacks import Callbacks
from queen_sdk.canonical_json import canonical_json
from queen_sdk.client.consume import unsettled
from queen_sdk.client.permit import Permit
from queen_sdk.definitions import Definitions
from queen_sdk.errors import NotSent
from queen_sdk.ids import uuid7
from queen_sdk.inbox_scope import check_may_stage, without_staging
from queen_sdk.keeper import Keeper, Lease
from queen_sdk.model_dumps import dump_model
from queen_sdk.runtime.base import HttpResponse
from queen_sdk.runtime.batcher import Batcher, Pacing
from queen_sdk.runtime.blocking import BlockingRuntime, run_to_end
from queen_sdk.runtime.turns import Turns
from queen_sdk.testing.crashes import GROUP, CrashPlan
from queen_sdk.testing.fork import Fork, fork_arguments
from queen_sdk.testing.proxy import _without_next
from queen_sdk.transport.attempts import Attempts
from queen_sdk.transport.endpoints import DEFAULT_STRATEGY, Endpoints
from queen_sdk.transport.leaders import Leaders
from queen_sdk.transport.retry import RetryPolicy, is_misconfiguration
from queen_sdk.transport.silence import SilenceWatch
from queen_sdk.transport.tokens import TokenSource
from queen_sdk.transport.transport import Request, Transport

URLS = ["http://a", "http://b"]


def response(body, status=200, **headers):
    return HttpResponse(status, headers, json.dumps(body).encode())


def refusal(status, code="refused"):
    return HttpError(status, {"error": "scripted", "code": code})


def scripted(*script, urls=URLS, knows_level=True):
    """A transport whose runtime returns or raises the entries of the script."""
    runtime = Mock(send=AsyncMock(side_effect=script), sleep=AsyncMock(), close=AsyncMock())
    background = Mock(send=runtime.send, spawn=lambda task: task.close())
    endpoints, policy = Endpoints(urls, "session", True, 3600), RetryPolicy(1, 1, 1)
    tokens = TokenSource("t", None)
    transport = Transport(runtime, endpoints, policy, 30, {}, tokens, Mock(), background)
    transport.level.has_passed = knows_level
    return transport


def test_a_lost_write_moves_to_the_next_node_only_if_it_can_be_repeated():
    transport = scripted(NetworkError("reset"), response({}))
    run_to_end(transport.send(Request("POST", "/x", b"{}", {"Idempotency-Key": "k"})))
    attempts = [call.args[0] for call in transport.runtime.send.call_args_list]
    assert [(each.url, each.headers["Queen-Attempt"]) for each in attempts] == [*zip(URLS, "12")]
    assert transport.endpoints.candidates("") == URLS[::-1]
    stopping, denied = response({"code": "shutting_down"}, 503), response({"code": "denied"}, 403)
    for script in [NetworkError("reset")], [stopping, denied]:
        with pytest.raises(NetworkError, match="outcome is unknown"):
            run_to_end(scripted(*script).send(Request("POST", "/x", unrepeatable=True)))


def test_the_node_that_is_ready_first_decides_and_a_proxys_json_is_no_success():
    busy = [response({"code": "overloaded"}, 429, **{"retry-after": each}) for each in "92"]
    for script, expected in [
        (busy, (429, 2)),
        ([NotSent("refused"), busy[0]], (429, 9)),
        ([response({"proxy": 1}), response("results")], (200, None)),
    ]:
        with pytest.raises(HttpError) as raised:
            run_to_end(scripted(*script).send(Request("GET", "/x", expects=b"results")))
        assert (raised.value.status, raised.value.retry_after_seconds) == expected
    errors = refusal(401), refusal(409, "cluster_version"), refusal(404), HttpError(403, "proxy")
    assert list(map(is_misconfiguration, errors)) == [True, False, False, False]


def test_a_stalled_request_to_a_load_balancer_is_repeated_on_new_connections():
    stall = NetworkError("stall")
    stall.__cause__ = TimeoutError()
    transport = scripted(
        response({}, **{"queen-node": "1"}), stall, stall, response({}), urls=URLS[:1]
    )
    for _ in range(2):
        run_to_end(transport.send(request := Request("POST", "/api/v1/steps")))
    timeouts = [call.args[0].timeout_seconds for call in transport.runtime.send.call_args_list]
    assert (timeouts, request.attempts.number) == ([30, 4, 8, 30], 3)
    assert (transport.runtime.close_idle.call_count, transport.endpoints.poll_ms(9000)) == (2, 5000)


def test_a_node_is_silent_only_while_another_is_healthy():
    stalled, healthy = response({}, 503), response({})
    for script, is_silent in [
        ([stalled, healthy], True),
        ([stalled, response("proxy")], False),
        ([NotSent("refused"), healthy], False),
    ]:
        assert run_to_end(scripted(*script)._is_silent(URLS[0])) == is_silent


@pytest.mark.parametrize("is_silent, answered", [(True, False), (False, False), (True, True)])
def test_requests_are_aborted_if_their_node_stays_silent(monkeypatch, is_silent, answered):
    clock, pending = Fake(monotonic=lambda: clock.now, now=10), AbortSignal()
    monkeypatch.setattr("queen_sdk.transport.silence.time", clock)

    async def sleep(seconds):
        clock.now += seconds
        if clock.now > 12:
            raise TimeoutError

    async def probe():
        if answered:
            with watch.request(AbortSignal()):
                pass
        return is_silent

    watch = SilenceWatch(background := Mock(sleep=sleep), probe)
    with watch.request(pending), pytest.raises(TimeoutError):
        run_to_end(background.spawn.call_args.args[0])
    assert (pending.aborted, background.spawn.call_count) == (is_silent and not answered, 1)


def test_the_leader_is_found_by_probes_and_never_behind_a_load_balancer():
    leaders = Leaders("ab")
    leaders.record_node("a", "1", 0)
    assert [leaders.record_leader("", each) for each in "112"] == [False, False, True]
    assert [leaders.take_due_probes(now) for now in (0, 59, 60)] == [["b"], [], ["a", "b"]]
    leaders.record_healthy("b")
    assert leaders.preferred("new caller", 60) == ["b"]
    leaders.record_node("b", "2", 60)
    assert [leaders.better_url(url, "", 60) for url in "ab"] == ["b", None]
    assert leaders.take_due_probes(999) == []
    leaders.record_node("a", "3", 60)
    assert [leaders.better_url("a", "", now) for now in (119, 120)] == [None, "b"]
    leaders.record_node("b", "4", 200)
    leaders.record_node("b", "2", 200)
    assert [leaders.preferred("", now) for now in (259, 260)] == [[], ["b"]]


def test_a_waiting_pop_moves_to_a_new_leader_once_that_is_up():
    endpoints = Endpoints(URLS, DEFAULT_STRATEGY, True, 5)

    def observe(index, leader):
        headers = {"queen-node": str(index), "queen-leader": leader}
        return endpoints.observe(URLS[index], "", response({}, **headers), 0)

    observe(0, "0")
    observe(1, "0")
    endpoints.record_failure(URLS[1], 0)
    with endpoints.waiting_pop(URLS[0], "") as moved:
        assert observe(0, "1") == {URLS[1]} and not moved.aborted
        endpoints.record_healthy(URLS[1], 0)
        assert moved.aborted
    rotating = Endpoints(URLS, "round-robin", True, 5)
    assert [rotating.candidates("q")[0] for _ in URLS] == URLS


def test_a_write_in_doubt_is_not_repeated_or_reported_as_rejected_without_proof():
    recent, old = Attempts(expires=True), Attempts(expires=True)
    for attempts, age in (recent, 0), (old, 540), (old, 0):
        attempts.is_final = True
        attempts.abandon(time.monotonic() - age)
    recent.begin()
    recent.check_error(refusal(400))
    for call in (
        old.begin,
        lambda: recent.check_error(refusal(403)),
        lambda: recent.check_error(NotSent("refused")),
        lambda: recent.check_response(200, {"success": False}),
    ):
        with pytest.raises(NetworkError, match="outcome is unknown"):
            call()
    assert old.header_with_call() == old.header_with_call() != recent.header_with_call()


def test_a_renewal_extends_a_lease_and_reports_the_partitions_that_it_has_lost():
    renewed = response({"success": True, "partitionIds": ["a"]})
    script = NotSent("refused"), renewed, response({"success": False})
    keeper, lost = Keeper(scripted(*script, urls=URLS[:1])), {name: AbortSignal() for name in "ab"}
    lease = Lease("l", 3600, 1200, time.monotonic() - 1300, partitions_lost=lost)
    assert keeper._renew(lease) and not lease.confirmed.aborted
    assert lease.renew_at <= time.monotonic() + 0.25
    expired_at = lease.expires_at
    assert keeper._renew(lease) and lease.confirmed.aborted and lease.expires_at > expired_at
    assert [each.aborted for each in lost.values()] == [False, True]
    assert keeper._renew(Lease("stuck", 3600, 1200, time.monotonic(), lambda: False))
    keeper._transport.runtime.spawn = run_to_end
    keeper.hold(refused := Lease("l", 3600, 0, time.monotonic(), partitions_lost=lost))
    assert refused.lost.event.wait(120) and lost["a"].aborted


def test_a_lease_of_unknown_length_is_renewed_by_the_queues_and_never_expires_locally():
    keeper = Keeper(scripted(response({"success": True, "partitionIds": []})))
    lease = Lease("l", None, 1, time.monotonic() - 3600)
    assert not lease.confirmed.aborted and keeper._renew(lease)
    assert keeper._transport.runtime.send.call_args.args[0].body == b"{}"
    assert lease.confirmed.aborted and lease.expires_at == float("inf")


def test_a_guard_is_superseded_only_by_a_renewal_of_a_permit_that_is_still_held():
    permit = Permit(None, {"guard": 2}, 3600, time.monotonic())
    assert [run_to_end(permit.superseded(guard)) for guard in (1, 2)] == [True, False]
    permit.after_fork()
    assert not run_to_end(permit.superseded(1))
    assert not Permit(None, {}, 3600, time.monotonic() - 3600).held


def test_a_missing_queue_is_created_with_its_flows_at_most_three_times():
    definitions, done = Definitions(Mock()), response({})
    for path in "/lost", "/stored", "/cleared":
        definitions.declare_flow("q", path, b"{}")
    definitions.forget_flow("q", "/cleared")
    attempt = [refusal(404, "queue_missing"), done, response({"flow": None}), done]
    send = AsyncMock(side_effect=[*attempt, response({"flow": {}})] * 4)
    request = Request("POST", "/api/v1/steps", queues=[Queue("q", retry_limit=1), Queue("plain")])
    with pytest.raises(HttpError):
        run_to_end(definitions.guard(request, send))
    requests = [call.args[0] for call in send.call_args_list]
    assert [each.target for each in requests if each.method == "PUT"] == ["/lost"] * 3
    assert requests[0].headers == {"Queen-Require-Queues": "q"} and request.attempts.in_doubt


def test_a_queue_is_ensured_once_per_tenant_and_an_existing_one_is_not_changed():
    queue, done = Queue("q", retry_limit=1), response({})
    for script in [done], [refusal(403)]:
        definitions, send = Definitions(Mock()), AsyncMock(side_effect=script)
        for _ in range(2):
            run_to_end(definitions.ensure(queue, send, "tenant"))
        assert send.call_count == len(script) and definitions.is_pending(queue, "other")
        definitions.forget("q")
        assert definitions.is_pending(queue, "tenant")


def test_only_leased_messages_after_the_last_completed_one_are_unsettled():
    for acks, lease, expected in [
        ([None, "completed", None], "l", [[2]]),
        ([None, "failed", None], "l", []),
        ([None], None, []),
    ]:
        batch = [Fake(partition_id=1, lease_id=lease, _acked_as=a, n=n) for n, a in enumerate(acks)]
        assert [[each.n for each in rest] for rest in unsettled(batch)] == expected


def test_invalid_settings_and_names_are_rejected():
    callbacks = Callbacks(BlockingRuntime(None), Mock())

    def generator():
        yield

    for text, function, *arguments in [
        *(("not an http", Endpoints, [url], "session", True, 5) for url in ("x://a", "http://")),
        ("strategy", Endpoints, URLS, "random", True, 5),
        ("not both", TokenSource, "token", "file"),
        *(("is empty", wire.reject_empty_filters, {"a": x}, "a", "f") for x in (None, "", [])),
        ("generator", callbacks.check, "handler", generator),
        ("generator", run_to_end, callbacks.call(None, generator)),
        (
            "one line",
            run_to_end,
            TokenSource(lambda: "a\nb", None).get(callbacks._runtime, 0, 99, None),
        ),
    ]:
        with pytest.raises((ValueError, TypeError, NotSent), match=text):
            function(*arguments)


def test_a_signal_keeps_its_first_reason_and_calls_only_current_listeners():
    first, early, late = AbortSignal(), Mock(), Mock()
    with first.listening(early):
        pass
    with any_of(AbortSignal(), first) as combined:
        first.abort("timeout")
        first.abort("shutdown")
    with first.listening(late), pytest.raises(Aborted, match="timeout"):
        combined.raise_if_aborted()
    assert (first.reason, first.event.is_set()) == ("timeout", True)
    assert (early.call_count, late.call_count) == (0, 1)


def test_a_turn_needs_all_of_its_names_and_leaves_no_place_behind():
    turns = Turns(BlockingRuntime(None))
    held = run_to_end(turns.take("a"))
    assert run_to_end(turns.take("ab", seconds=0)) is None
    assert [turns.taken_by_other(name, None) for name in "ab"] == [True, False]
    turns.release(held)
    assert run_to_end(turns.take("ab", seconds=0))


def test_the_function_of_an_inbox_may_neither_stage_nor_change_the_state():
    step = Fake(state=[])
    for action in check_may_stage, lambda: step.state.append(1):
        with pytest.raises(QueenError, match="must not use the step"), without_staging(step):
            action()
    check_may_stage()


def test_every_open_client_is_closed_at_exit_although_one_fails(monkeypatch):
    monkeypatch.setattr(exits, "_open", weakref.WeakSet())
    clients = [Mock(closed=each, close=AsyncMock(side_effect=OSError)) for each in (0, 0, 1)]
    for client in clients:
        exits.close_at_exit(client)
    with pytest.raises(OSError):
        exits._close_all()
    assert [client.close.call_count for client in clients] == [1, 1, 0]


def test_signal_handlers_are_restored_after_the_last_client_or_without_work(monkeypatch):
    previous, clients = Mock(), [Mock(has_work=lambda: False) for _ in range(2)]
    handlers = dict.fromkeys([signal.SIGTERM, signal.SIGINT], previous)
    module = Fake(signal=handlers.__setitem__, getsignal=handlers.get)
    for name, value in dict(signal=module, _participants=[], _hook=None).items():
        monkeypatch.setattr(signals, name, value)
    for client in clients:
        signals.register(client)
    for client in clients:
        assert previous not in handlers.values()
        signals.unregister(client)
    assert set(handlers.values()) == {previous}
    signals.register(clients[0])
    handlers[signal.SIGTERM](signal.SIGTERM, None)
    assert previous.call_count == 1 and set(handlers.values()) == {previous}


def test_ids_names_and_values_have_their_stored_spelling():
    before, parsed = time.time_ns() // 10**6, UUID(uuid7())
    assert parsed.variant == RFC_4122 and before <= parsed.int >> 80 <= time.time_ns() // 10**6
    member = Enum("Region", {"EU": "eu"}, type=str).EU
    assert wire.path("consumer-groups", "g", member) == "/api/v1/consumer-groups/g/eu"
    pytest.raises(TypeError, wire.path, "consumer-groups", member)
    assert names.text_of(Enum("Level", "LOW", type=int).LOW) == "1"
    value = {"b": [None, True, False, -0.0], "a": "é\ud800", "c": -(2**53)}
    expected = f"o3:s1:as5:é\ufffds1:ba4:ntfd{'0' * 16}s1:ci-{2**53}:"
    assert canonical_json(value) == expected
    assert canonical_json(2**53 - 1) == canonical_json(2.0**53 - 1)


@pytest.mark.parametrize("in_foreground", [False, True])
def test_a_signal_drains_the_clients_and_is_repeated_unless_the_program_ends_by_itself(
    monkeypatch, in_foreground
):
    module = Mock(getsignal=lambda number: None)
    system, clock = Mock(), Fake(monotonic=Mock(side_effect=[0, 0.9, 1]))
    clients = [
        Mock(**{"stop_foreground_work.return_value": each}) for each in (in_foreground, False)
    ]
    threads = Fake(Thread=lambda target, args, daemon: Fake(start=lambda: target(*args)))
    fakes = dict(signal=module, os=system, time=clock, threading=threads, _participants=clients)
    for name, value in fakes.items():
        monkeypatch.setattr(signals, name, value)
    hook = signals._Hook()
    hook._handle(signal.SIGTERM, None)
    assert clients[1].stop_foreground_work.called and system.kill.called != in_foreground
    if not in_foreground:
        clients[1].drain_and_wait.assert_called_once_with(True)
        return
    for is_second_signal in False, True:
        hook._handle(signal.SIGTERM, None)
        assert module.raise_signal.called == is_second_signal


def test_a_batcher_skips_withdrawn_calls_and_gives_an_error_to_its_own_request():
    tasks, error = [], OSError()
    runtime = Mock(spawn=tasks.append, checkpoint=AsyncMock())
    send = AsyncMock(side_effect=[error, ["done"]])
    batcher = Batcher(runtime, Pacing(1, 0), lambda items: min(2, len(items)), send)
    calls = [batcher.enqueue(item, Mock()) for item in "abcd"]
    batcher.withdraw(calls[1])
    assert not any(map(batcher.poll, calls)) and len(tasks) == 1
    for task in tasks:
        run_to_end(task)
    assert [call.outcome for call in calls] == [(error,), None, (error,), ("done",)]
    assert [call.wake.call_count for call in calls] == [1, 0, 1, 1]


def test_a_dataclass_gets_only_the_fields_that_its_constructor_takes():
    @dataclass
    class Order:
        price: int
        total: int = field(init=False, default=0)

    assert Queue("q", schema=Order).parse({"price": 1, "total": 2}) == Order(1)


def test_a_dump_that_would_lose_a_part_is_refused():
    @dataclass
    class Base:
        value: object

    @dataclass
    class Derived(Base):
        secret: int = 0

    class RootModel(Fake):
        __pydantic_root_model__ = True

    for value, dumped, refusal in [
        ([Derived(1)], [{"value": 1}], "stored as a Base, without 'secret'"),
        ([Derived(1)], [{"value": 1, "secret": 0}], None),
        ([Derived(1)], [{"custom": 1}], None),
        ({1: Base(float("nan"))}, {"1": {"value": None}}, "become null"),
        ({"a": 1.5}, {"a": None}, None),
    ]:
        model = RootModel(root=value, model_dump=lambda **_: dumped)
        if refusal:
            pytest.raises(ValueError, dump_model, model).match(refusal)
        else:
            assert dump_model(model) is dumped


def test_the_test_broker_forks_at_the_given_point_and_loses_the_chosen_commit():
    fork = Fork("dir", before_entry=0, until=datetime.fromtimestamp(0, timezone.utc), cluster="c")
    flags = ["--before-entry=0", "--until=1970-01-01T00:00:00+00:00", "--cluster=c"]
    assert fork_arguments(fork) == ["--fork", "dir", *flags]
    assert fork_arguments(Fork("dir")) == ["--fork", "dir"]
    acks = [{"consumerGroup": g, "leaseId": n} for n, g in enumerate([GROUP, "other", GROUP])]
    plan = CrashPlan(at_commit=3)
    assert [plan.lease_to_lose([{"operations": acks}]) for _ in range(3)] == [None, 0, None]
    start = b'{"steps":['
    assert _without_next(start + b'],"next":{"queue":"q"}}') == start + b"]}"
