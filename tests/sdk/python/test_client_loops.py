"""The loops that consume, resend, renew and close, on scripted parts and without waiting."""

import json
import time
from dataclasses import replace
from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock, Mock

import pytest
from test_client_parts import URLS, refusal, response, scripted

from queen_sdk import Aborted, AbortSignal, AckResult, HttpError, NetworkError, QueenError, Queue
from queen_sdk.client import acks, buffer, consume, locks, push
from queen_sdk.client.pop import PopName, PopSource, pop_request
from queen_sdk.definitions import Definitions
from queen_sdk.errors import NonRetryable, NotSent
from queen_sdk.keeper import Keeper, Lease
from queen_sdk.overdue_handlers import OverdueHandlers
from queen_sdk.runtime.blocking import BlockingRuntime, run_to_end
from queen_sdk.session import Session, keyed_write
from queen_sdk.transport.attempts import Attempts
from queen_sdk.transport.transport import Request

OPTIONS = consume.ConsumeOptions(True, 1, None, None, True, 300, None, None)


def session_with(*script):
    """A session on one node that gets the scripted responses and never sleeps."""
    transport, runtime = scripted(*script, urls=URLS[:1]), BlockingRuntime(None)
    runtime.send, runtime.sleep, runtime.spawn = transport.runtime.send, AsyncMock(), Mock()
    return Session(replace(transport, runtime=runtime, background=runtime), Mock(), False, False)


def requests(session):
    return [call.args[0] for call in session.runtime.send.call_args_list]


def pauses(session):
    return [call.args[0] for call in session.runtime.sleep.call_args_list]


def batch(names, lease="l", attempt=1):
    """The first letter of a message's name is its partition."""
    fields = {"lease_id": lease, "_acked_as": None, "queue": "q", "transaction_id": "t"}
    fields |= {"consumer_group": "g", "replay_of": None, "data": 1, "raw": {}}
    fields |= {"delivery_attempt": attempt, "_awaits_commit": False}
    return [Fake(name=x, id=x, partition_id=x[0], partition=x[0], **fields) for x in names.split()]


@pytest.fixture
def acked(monkeypatch):
    async def ack(session, messages, status, **options):
        for item in messages:
            message, message._acked_as = item[:2] if isinstance(item, tuple) else (item, status)
            log.append(f"{message.name}:{message._acked_as}")
        return AckResult(True, len(messages), [])

    log = []
    monkeypatch.setattr(acks, "ack", ack)
    return log


def consumer(handler, *pops, session=None, **options):
    results = [each if isinstance(each, Exception) else Fake(messages=each) for each in pops]
    session = session or session_with(response({"queueConfig": {"leaseTime": 900}}))
    source = Fake(session=session, parameters={"timeout": 9000, "wait": False})
    source.pop, source.recover = AsyncMock(side_effect=results), AsyncMock(return_value=[])
    return consume.Consumer(source, handler, replace(OPTIONS, **options))


@pytest.mark.parametrize(
    "names, options, handled, expected",
    [
        ("a1 a! a2 b1", {}, "a1 a! b1", "a1:completed a!:failed b1:completed"),
        ("a? a1 b1", {}, "a? b1", "a?:dlq b1:completed"),
        ("x1 x2 a1", {}, "a1", "a1:completed"),
        ("a1 a2 a3 b1 b2", {"limit": 1}, "a1", "a1:completed a2:retry b1:retry"),
        ("a1 a2", {"limit": 1, "auto_ack": False}, "a1", "a1:retry"),
        ("a1 a!", {"on_error": print, "on_success": print}, "a1 a!", "a1:completed a!:failed"),
        ("a1 a!", {"on_error": divmod, "on_success": divmod}, "a1 a!", "a1:completed a!:failed"),
        ("a1 b!", {"on_error": print, "auto_ack": False}, "a1 b!", "b!:failed"),
        ("a1 a!", {"auto_ack": False}, "a1 a!", "a1:retry a!:failed"),
        ("a1 a2 b1", {"timeout_seconds": 0}, "a1", "a1:completed a2:retry b1:retry"),
        ("a1 b1 b2", {"each": False, "limit": 2}, "a1 b1", "a1:completed b1:completed b2:retry"),
        ("a1 b!", {"each": False}, "a1 b!", "a1:retry b!:retry"),
    ],
)
def test_a_consumer_skips_failed_or_lost_partitions(acked, names, options, handled, expected):
    """The handler raises for `!` and dead-letters `?`. Partition `x` is lost."""

    def handler(argument):
        for message in argument if isinstance(argument, list) else [argument]:
            seen.append(message.name)
            if "?" in message.name:
                run_to_end(acks.ack(None, [message], "dlq"))
            assert "!" not in message.name

    seen, lost = [], {name: AbortSignal() for name in "abx"}
    lost["x"].abort()
    pop = consume._Pop(batch(names), lost)
    processing = consumer(handler, **options)._process(pop, options.get("limit", 9))
    assert run_to_end(processing) == len(seen)
    assert (seen, acked) == (handled.split(), expected.split())


def test_a_batch_that_fails_permanently_comes_back_one_by_one(acked):
    def handler(messages):
        calls.append(" ".join(message.name for message in messages))
        if "a2" in calls[-1]:
            raise NonRetryable("poison")

    calls, pops = [], [batch("a1 a2 a3 b1"), batch("a1 a2 a3 b1", attempt=2), batch("c1 c2")]
    run_to_end(consumer(handler, *pops, each=False, limit=9)._loop())
    assert calls == ["a1 a2 a3 b1", "a1", "a2", "b1", "c1 c2"]
    assert acked[:5] == ["a1:retry", "b1:retry", "a1:completed", "a2:dlq", "b1:completed"]


def test_a_replay_runs_in_batches_after_one_pop_without_a_failure(acked):
    calls, pops = [], [batch(names, attempt=2) for names in ("a1 a2", "a3 a4")]
    run_to_end(consumer(calls.append, *pops, each=False, limit=4)._loop())
    assert [len(call) for call in calls] == [1, 1, 2]


def test_a_failed_batch_runs_one_by_one_even_after_another_partitions_replay(acked):
    def handler(messages):
        sizes.append(len(messages))
        assert messages[0].name != "a1"

    sizes, pops = [], [batch(names, attempt=2) for names in ("b1", "a1 a2", "b2", "a1 a2")]
    run_to_end(consumer(handler, *pops, each=False, limit=5)._loop())
    assert (sizes, acked[-1]) == ([1, 2, 1, 1], "a1:failed")


def test_messages_without_a_lease_are_all_handled_despite_the_limit_and_failures(acked):
    handler = Mock(side_effect=OSError)
    run_to_end(consumer(handler, batch("a1 a2 a3", None), limit=1)._loop())
    assert (handler.call_count, acked) == (3, [])


def test_a_pop_keeps_its_name_through_an_outage_and_a_stop_hands_its_batch_back(acked):
    subject = consumer(id, refusal(503), NetworkError(""), [], refusal(503), Aborted(""))
    subject._source.recover.return_value = batch("a1 a2 b1")
    run_to_end(subject._loop())
    names = [call.args[2] for call in subject._source.pop.call_args_list]
    assert [names.index(name) for name in names] == [0, 0, 0, 3, 3]
    subject._source.recover.assert_called_once_with(names[3])
    assert (acked, pauses(subject._session)) == (["a1:retry", "b1:retry"], [1, 1, 0.1, 1])
    assert subject._session.logger.warning.call_count == 3
    with pytest.raises(HttpError):
        run_to_end(consumer(id, refusal(403))._loop())


def test_the_idle_time_restarts_with_each_batch_and_shortens_the_poll(acked, monkeypatch):
    clock = Fake(monotonic=lambda: 2 * subject._source.pop.call_count)
    monkeypatch.setattr(consume, "time", clock)
    subject = consumer(id, [], batch("a1"), [], [], idle_millis=4000)
    run_to_end(subject._loop())
    assert [call.args[1] for call in subject._source.pop.call_args_list] == [4000, 2000] * 2


@pytest.mark.parametrize(
    "responses, handled, expected",
    [
        ([["b", "c"], ["c"]], "a b c", "a:completed b:completed c:completed"),
        ([["c"], ["c"]], "a c", "a:completed c:completed"),
        ([None], "a", "a:completed"),
        ([NotSent("")] * 3, "a", "a:completed b:retry c:retry"),
    ],
)
def test_a_later_job_starts_only_if_its_lease_still_covers_it(acked, responses, handled, expected):
    script = [
        x if isinstance(x, Exception) else response({"success": bool(x), "partitionIds": x})
        for x in responses
    ]
    jobs, seen = batch("a b c"), []
    for job in jobs:
        job.partition = "Default/t"
    subject = consumer(lambda job: seen.append(job.name), session=session_with(*script))
    run_to_end(subject._process(consume._Pop(jobs, {x: AbortSignal() for x in "abc"}), 9))
    assert (seen, acked) == (handled.split(), expected.split())


@pytest.mark.parametrize("timeout_seconds", [0, 300])
def test_a_handler_that_timed_out_is_not_renewed_and_blocks_its_partition(acked, timeout_seconds):
    def handler(message):
        renews.append(subject._session.keeper.hold.call_args.args[0].should_renew())
        run_to_end(consumer(id)._process_under_lease(batch("a2 b1"), 9, time.monotonic()))

    renews, subject = [], consumer(handler, timeout_seconds=timeout_seconds)
    run_to_end(subject._process_under_lease(batch("a1"), 9, time.monotonic()))
    run_to_end(consumer(id)._process_under_lease(batch("a3"), 9, time.monotonic()))
    second = "a2:completed" if timeout_seconds else "a2:retry"
    assert acked == [second, "b1:completed", "a1:completed", "a3:completed"]
    assert renews == [bool(timeout_seconds)]


def test_a_handler_that_timed_out_blocks_only_its_own_tenant():
    registry, session, (own, other) = OverdueHandlers(), session_with(), batch("a1 a2")
    other.raw = {"tenant": "other"}
    registry.watch(session, [own], 0)
    assert [registry.blocks(session, message) for message in (own, other)] == [True, False]


def test_a_consumer_renews_by_its_queues_lease_time_once_it_is_known(acked):
    session = session_with(NotSent(""), response({"queueConfig": {"leaseTime": 900}}))
    run_to_end(consumer(id, *map(batch, "abc"), session=session, limit=3)._loop())
    leases = [call.args[0] for call in session.keeper.hold.call_args_list]
    assert [(x.seconds, x.interval_seconds) for x in leases] == [(None, 1 / 3), *[(900, 300)] * 2]
    assert session.keeper.drop.call_args_list == session.keeper.hold.call_args_list


def test_a_write_is_resent_under_its_key_only_after_an_outage():
    down = response({"code": "unavailable"}, 503)
    for script, answers in [
        ([down, NotSent(""), response({"code": "bad_request"}, 400)], [True, True]),
        ([down], [False]),
    ]:
        session, resend = session_with(*script), AsyncMock(side_effect=answers)
        with pytest.raises(HttpError):
            run_to_end(session.write_once("/x", b"{}", resend=resend))
        assert resend.call_count == len(answers)
        assert len({each.headers["Idempotency-Key"] for each in requests(session)}) == 1


def test_a_pop_without_a_lease_is_neither_named_nor_repeated():
    parameters = {"wait": True, "timeout": 9000, "namespace": "n", "task": "t"}
    session = session_with(*[response({"messages": []})] * 3, NotSent(""))
    leased = PopSource(session, Queue("q"), "Default", parameters)
    committed = replace(leased, parameters=parameters | {"autoAck": True})
    for call in leased.pop(None, 2000), committed.pop(None, 10_000):
        run_to_end(call)
    for source in committed, leased, leased:
        assert run_to_end(source.recover(PopName())) == []
    assert [
        (each.target.partition("/queue/q")[2], each.timeout_seconds, "Queen-Pop-Id" in each.headers)
        for each in requests(session)
    ] == [
        ("?wait=true&timeout=2000", 32, True),
        ("?wait=true&timeout=9000&autoAck=true", 39, False),
        *[("?wait=false&timeout=9000", 2, True)] * 2,
    ]
    request = pop_request("q", None, committed.parameters, of_worker=True)
    assert request.unrepeatable and request.follows_leader and "Queen-Worker" in request.headers


def test_merged_pushes_get_their_own_results_or_are_sent_alone():
    items = [push.EncodedItem(name, b"1") for name in "abc"]
    calls = [(Queue("q"), items[:2]), (Queue("q", retry_limit=1), items[2:])]
    stored = response([{"status": "queued", "offset": offset} for offset in range(3)])
    session = session_with(stored)
    results = run_to_end(push._send_merged(session, calls))
    assert [[each.offset for each in call] for call in results] == [[0, 1], [2]]
    assert requests(session)[0].headers["Queen-Require-Queues"] == "q"
    for status, code in (400, "bad"), (403, "denied"), (413, "large"), (429, "queue_full"):
        session = session_with(response({"code": code}, status))
        assert run_to_end(push._send_merged(session, calls)) == [None, None]
    with pytest.raises(HttpError):
        run_to_end(push._send_merged(session_with(response({"code": "other"}, 409)), calls))
    for count, size in (500, 1), (1, 1 << 19):
        calls = [[push.EncodedItem(name, bytes(size))] * count for name in "abc"]
        assert push.count_mergeable(calls) == 2


def filled_buffer(session, count):
    subject = buffer.Buffer(session, Queue("q"), buffer.BufferOptions(2, 0, 9, 500, None))
    session.runtime.spawn = lambda task, signal: task.close()
    run_to_end(subject.add([push.EncodedItem(str(n), b"%d" % n) for n in range(count)]))
    return subject


def test_a_buffer_waits_out_an_outage_with_growing_pauses(monkeypatch):
    monkeypatch.setattr(buffer, "random", Fake(random=lambda: 0))
    busy = response({"code": "queue_full"}, 429, **{"retry-after": "7"})
    session = session_with(*[NotSent("")] * 5, busy, response([{"status": "queued"}]))
    run_to_end(filled_buffer(session, 1)._send_batches())
    assert pauses(session) == [0.5, 1, 2, 2, 2, 7] and session.logger.warning.call_count == 1
    assert len({each.headers["Idempotency-Key"] for each in requests(session)}) == 1


@pytest.mark.parametrize("dedup, window_seconds", [(None, 3540), (0, 540), (7200, 7140)])
def test_a_buffer_resends_no_batch_that_could_be_stored_twice(dedup, window_seconds, monkeypatch):
    ages = [window_seconds * 1000 - 1, window_seconds * 1000]
    monkeypatch.setattr(Attempts, "doubt_ms", lambda _: ages.pop(0))
    session = session_with(*[NetworkError("")] * 2, response([{"status": "queued"}]))
    subject, session.ensure_queue = filled_buffer(session, 3), AsyncMock()
    subject.queue = Queue("q") if dedup is None else Queue("q", dedup_window_seconds=dedup)
    run_to_end(subject._send_batches())
    assert [json.loads(each.body)["items"] for each in requests(session)] == [[0, 1], [0, 1], [2]]
    assert pytest.raises(NetworkError, subject.raise_unreported).value.code == "outcome_unknown"


def test_a_closing_buffer_sends_nothing_after_a_batch_that_an_outage_has_dropped():
    session = session_with(*[NotSent("")] * 5)
    subject = filled_buffer(session, 5)
    subject.begin_close()
    run_to_end(subject._send_batches())
    assert [json.loads(each.body)["items"] for each in requests(session)] == [[0, 1]] * 5
    assert [call.args[1] for call in session.logger.error.call_args_list] == [2, 2, 1]
    with pytest.raises(NotSent):
        run_to_end(subject.finish_close())


def test_a_lock_polls_with_growing_pauses_and_is_renewed_after_a_failure(monkeypatch):
    monkeypatch.setattr(locks, "random", Fake(uniform=lambda low, high: high))
    grants = [response({"results": [{"acquired": each}]}) for each in [False] * 5 + [True]]
    session, lost = session_with(*grants), Mock()
    session.runtime.spawn, session.track = lambda task: task.close(), Mock()
    lock = locks.Lock(session, "l", 1, "3h", None, True, None).on_lost(lost).on_lost(lost)
    assert lock.acquire(wait=True) and lock.acquire()
    assert pauses(session) == [0.1, 0.2, 0.4, 0.8, 1]
    permit, owner = lock._permit, lock.owner

    async def renew():
        if permit.renew.call_count == 1:
            raise NotSent("")
        permit.valid_until = 0

    permit.renew = AsyncMock(side_effect=renew)
    run_to_end(lock._watch(permit))
    assert pauses(session)[5:] == [pytest.approx(3600, abs=600)] * 2 and lost.call_count == 2
    named = locks.Lock(session, "l", 1, "3h", "me", True, None)
    for each in lock, named:
        each.after_fork()
    assert lock.owner != owner and named.owner == "me"


def test_close_finishes_workers_then_buffers_then_locks_and_raises_the_first_error():
    session, parts = session_with(), Mock()
    for name in "activities", "buffers", "locks":
        getattr(session, name).add(resource := getattr(parts, name))
        resource.finish_close = AsyncMock(side_effect=QueenError(name))
    with pytest.raises(QueenError, match="activities"):
        run_to_end(session.close())
    assert session.closed and [call[0] for call in parts.mock_calls] == [
        f"{name}.{stage}_close"
        for name in ("activities", "buffers", "locks")
        for stage in ("begin", "finish")
    ]


def test_a_client_has_work_while_it_has_an_activity_a_lock_or_a_buffered_item():
    for group, members, expected in [
        ("activities", {1}, True),
        ("locks", {1}, True),
        ("buffers", {""}, False),
        ("buffers", {"", "item"}, True),
    ]:
        setattr(session := session_with(), group, members)
        assert session.has_work() == expected


def test_outages_and_overload_count_their_attempts_separately():
    down, busy = response({"code": "unavailable"}, 503), response({"code": "overloaded"}, 429)
    transport, policy, retried = scripted(down, busy, down, response({}), urls=URLS[:1]), Mock(), []
    run_to_end(transport.send(keyed_write("/x", b"{}"), policy, None, retried.append))
    assert [call.args[1] for call in policy.delay_seconds.call_args_list] == [1, 1, 2]
    assert [error.status for error in retried] == [503, 429, 503]


def test_queues_that_do_not_fit_into_the_header_are_created_first():
    names = "a,b", "c" * 3991, "d", "e"
    send = AsyncMock(return_value=response({}))
    request = Request("POST", "/x", queues=[Queue(name, retry_limit=1) for name in names])
    run_to_end(Definitions(Mock()).guard(request, send))
    creation, write = (call.args[0] for call in send.call_args_list)
    assert json.loads(creation.body)["queue"] == "e"
    assert write.headers == {"Queen-Require-Queues": f"a%2Cb,{names[1]},d"}


def test_the_keeper_renews_the_earliest_lease_and_never_an_expired_one():
    keeper = Keeper(scripted())
    leases = [Lease("l", 3600, interval, time.monotonic()) for interval in (-1, -9, -5)]
    keeper._leases = set(leases)
    assert keeper._next_due() is leases[1]
    leases[1].expires_at = 0
    assert not keeper._renew(leases[1]) and not keeper._transport.runtime.send.called
