"""The client's calls, over plain HTTP and over TLS with tokens."""

import asyncio
import contextvars
import json
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timezone
from decimal import Decimal

import pytest
from queen_testing import Processes, free_port, token
from queen_testing.node import Node
from support import App, done, payloads, wait_until

from queen_sdk import AbortSignal, HttpError, Item, NetworkError, PayloadError, Queen, QueenError
from queen_sdk import AckError, AsyncQueen, Queue, TransactionError
from queen_sdk.runtime.batcher import Pacing
from queen_sdk.testing import Broker
from queen_sdk.transport.transport import Transport


@pytest.fixture(scope="module", params=["http", "https"])
def node(request):
    with Processes(in_memory=True) as processes:
        node = Node(processes, secure=request.param == "https")
        yield node.url, {"ssl_context": node.tls, "bearer_token": node.token} if node.token else {}


@pytest.fixture
def app(node, connect):
    return connect(node[0], **node[1])


@pytest.fixture
def name():
    """A fresh name that needs percent-encoding."""
    return f"a b/ü?%{uuid.uuid4()}"


def reader(app, name):
    return app.queen.queue(name).group("g").subscription_mode("all").wait(False)


def data(messages):
    return [message.data for message in messages]


def test_requests_fail_over_and_failures_raise(node, connect, name):
    url, options = node
    dead = f"http://127.0.0.1:{free_port()}"
    for strategy in ("affinity", "session", "round-robin"):
        app = connect([dead, url], load_balancing_strategy=strategy, retry_attempts=1, **options)
        assert [app.push(1, name)[0].status for _ in range(2)] == ["queued"] * 2
    app = connect([dead, url], enable_failover=False, retry_attempts=1, **options)
    with pytest.raises(NetworkError):
        app(app.queen.queue().namespace("n").pop())
    with pytest.raises(ValueError, match="URL"):
        Queen([])
    with pytest.raises(TypeError, match="retries"):
        Queen(url, retries=1)


@pytest.mark.parametrize("node", ["https"], indirect=True)
def test_a_rejected_token_is_refreshed_once_and_a_forbidden_worker_stops(node, connect, name):
    url, options = node
    tokens = iter(["expired", token("admin")])
    assert connect(url, **{**options, "bearer_token": lambda: next(tokens)}).push(1, name)
    app = connect(url, **{**options, "bearer_token": token("read-only")})
    with pytest.raises(HttpError) as raised:
        app(app.queen.worker(name, group="g")(lambda message, step: None).run())
    assert raised.value.status == 403


@pytest.mark.parametrize("node", ["https"], indirect=True)
def test_a_token_function_is_told_when_to_refresh(node, connect, name):
    def source(refresh):
        return token("admin") if refresh else "expired"

    assert connect(node[0], **{**node[1], "bearer_token": source}).push(1, name)


def test_pushes_that_wait_together_share_a_request_and_keep_their_own_verdicts(
    app, name, monkeypatch
):
    send, sizes, queued = Transport.send, [], threading.Event()
    monkeypatch.setattr("queen_sdk.client.push._PACING", Pacing(1, patience_seconds=120))

    async def record(transport, request, *arguments):
        sizes.append(request.body.count(b'"payload"'))
        await app.until(queued.is_set)
        return await send(transport, request, *arguments)

    monkeypatch.setattr(Transport, "send", record)
    for items, expected in [([1, 2, 3], [1, 3]), ([4, Item(5, headers={"A B": ""})], [1, 2, 1, 1])]:
        sizes.clear()
        queued.clear()
        with ThreadPoolExecutor(4) as pool:
            pool.submit(app.push, 0, name)
            wait_until(lambda: sizes)
            calls = [pool.submit(app.push, item, name) for item in items]
            key = name, None if app.blocking else app._loop
            wait_until(lambda: len(app.queen._session.push_batchers[key]._queued) == len(items))
            queued.set()
        assert sizes == expected
        assert [call.exception() is None for call in calls] == [x in range(5) for x in items]


def test_queues_are_created_and_deleted(app, name):
    queue = app.queen.queue(name).namespace("shop").config(retry_limit=7)
    created = app(queue.create())
    assert (created["namespace"], created["options"]["retryLimit"]) == ("shop", 7)
    assert app(queue.delete())["existed"]
    errors = []
    assert not app(queue.config(lease_time=-1).create(on_error=errors.append))["success"]
    assert (errors[0].status, errors[0].code) == (400, "bad_option")
    with pytest.raises(TypeError, match="leasetime"):
        queue.config(leasetime=1)


def test_config_without_create_is_refused(app, name):
    queue = app.queen.queue(name).config(retry_limit=2)
    for call in (lambda: queue.partition("p").push(1), queue.pop):
        with pytest.raises(ValueError, match="does not apply config"):
            app(call())
    app(queue.create())
    assert app(queue.push(1))[0].status == "queued"


def test_a_handle_keeps_no_partition(app, name):
    queue = app.queen.queue(name)
    for number in range(3):
        app(queue.partition(number).push(number))
    assert sorted(data(app(queue.batch(3).partitions(3).pop()))) == [0, 1, 2]


def test_an_integer_names_the_same_key_as_its_text(app):
    ns = uuid.uuid4().hex
    assert app(app.queen.transaction().once(ns, 7, ttl="1h").commit())
    assert app(app.queen.kv.get(ns, "7")).found
    assert app(app.queen.kv.get_many(ns, [7, 8]))["missing"] == ["8"]


def test_a_message_fails_if_its_ack_is_never_committed(app, name):
    errors, queue = [], app.queen.queue(name)
    app(queue.push(1))
    stage = app.queen.transaction().ack
    app(queue.consume(stage, limit=1, on_error=lambda _, error: errors.append(error)))
    assert "call its commit()" in str(errors[0])
    assert app(queue.pop())[0].retry_count == 1


def test_push_accepts_every_item_form_and_reports_duplicates(app, name):
    duplicates = []
    items = [
        Item({"n": 1}),
        {"data": 2, "transaction_id": "a"},
        Item({"data": 3}, headers={"h": "v"}),
    ]
    queue = app.queen.queue(name).partition(7)
    assert uuid.UUID(app(queue.push(items))[0].transaction_id).version == 7
    app(queue.push([{"payload": 4, "transaction_id": "a"}], on_duplicate=duplicates.extend))
    assert [result.offset for result in duplicates] == [1]
    with pytest.raises(PayloadError):
        app(queue.push(float("nan")))
    result = app(reader(app, name).pop_result())
    assert data(result.messages) == [{"n": 1}, 2, {"data": 3}] and result.autopilot
    assert result.messages[2].headers == {"h": "v"}
    assert len(app(queue.fetch([7], offsets={7: 1}))["7"]["records"]) == 2


def test_buffered_pushes_keep_their_order_and_rejected_batches_are_reported(app, name):
    queue = app.queen.queue(name).buffer(message_count=3, time_millis=600_000, max_size=3)
    assert app(queue.push(list(range(10))))[0].status == "buffered"
    assert app.queen.get_buffer_stats().total_buffered_messages == 1
    app(app.queen.flush_all_buffers())
    assert data(app(reader(app, name).pop())) == list(range(10))
    rejected = []
    queue.buffer(retry_delay_millis=1, on_buffer_error=lambda error, items: rejected.extend(items))
    app(queue.push(Item("bad", headers={"Bad Name": ""})))
    app(queue.flush_buffer())
    assert [item["payload"] for item in rejected] == ["bad"]


def test_pop_options_select_messages(app, name):
    app.push([1, 2, 3], name)
    assert data(app(reader(app, name).autopilot(False).commit_on_delivery().pop())) == [1]
    assert data(app(reader(app, name).group("w").where("data > 1").pop())) == [2, 3]
    assert data(app(reader(app, name).group("c").conflation().pop())) == [3]
    tail = app.queen.queue(name).group("new").subscription_mode("new")
    assert app(tail.timeout_millis(10).pop()) == []


def test_acks_renewals_and_dead_letters(app, name):
    app.push([1, 2, 3], name)
    first, second, third = app(reader(app, name).pop())
    assert [renewal.success for renewal in app(app.queen.renew([first, second]))] == [True]
    result = app(app.queen.ack([first, (second, "dlq", "why")]))
    assert result.processed == 2
    assert "lease" in app(app.queen.ack(third, False)).error
    letters = app(app.queen.queue(name).dlq("g"))
    assert (letters["total"], letters["messages"][0]["errorMessage"]) == (1, "why")
    assert app(app.queen.admin.retry_message(second.partition_id, second.transaction_id))["success"]
    [other, *_] = app(reader(app, name).group("other").pop())
    with pytest.raises(ValueError, match="one consumer group"):
        app(app.queen.ack([third, other]))


def test_an_ack_passes_an_unfinished_message_only_with_through(app, name):
    app.push([1, 2, 3, 4], name)
    first, second, third, fourth = app(reader(app, name).pop())
    with pytest.raises(AckError, match="messages first, or pass through=True") as raised:
        app(app.queen.ack(second))
    assert raised.value.code == "earlier_unfinished"
    with pytest.raises(TransactionError) as raised:
        app(app.queen.transaction().ack(second).kv.incr("n", name, forever=True).commit())
    assert raised.value.reason == "rejected_ack" and not app(app.queen.kv.get("n", name))
    assert app(app.queen.ack(second, through=True))
    with pytest.raises(AckError, match="leave it out.*or ack the failed message as dlq") as raised:
        app(app.queen.ack([(third, "retry"), fourth]))
    assert raised.value.code == "behind_failure"
    assert [each["success"] for each in raised.value.results] == [True, False]
    third, fourth = app(reader(app, name).pop())
    assert app(app.queen.transaction().ack(fourth, through=True).commit())
    assert app(app.queen.admin.get_queue_depth(name, "g"))["pending"] == 0


def test_an_ack_that_reaches_no_broker_raises(app, connect, name):
    app.push(1, name)
    offline = connect(f"http://127.0.0.1:{free_port()}", retry_attempts=1)
    with pytest.raises(NetworkError):
        offline(offline.queen.ack(app(reader(app, name).pop())))


@pytest.mark.parametrize(
    "condition",
    [
        lambda kv, key, **options: kv.check("n", key, expect=7, **options),
        lambda kv, key, **options: kv.put("n", key, 1, forever=True, expect=7, **options),
        lambda kv, key, **options: kv.delete("n", key, expect=7, **options),
        lambda kv, key, **options: kv.incr("n", key, 2, forever=True, max=1, **options),
    ],
    ids=["check", "put", "delete", "incr"],
)
def test_a_failed_condition_raises_unless_it_is_not_required(app, name, condition):
    def commit(**options):
        transaction = app.queen.transaction().once("once", name, ttl="1h").queue(name).push(1)
        return app(condition(transaction.kv, name, **options).commit())

    with pytest.raises(TransactionError) as raised:
        commit()
    assert raised.value.reason == "kv_precondition"
    assert commit(required=False) and not commit(required=False)
    assert data(app(reader(app, name).pop())) == [1]


def test_consume_acks_fails_and_hands_back(app, name):
    seen = []

    async def handler(message):
        seen.append(message.data)
        assert await done(message.trace({"seen": True}, trace_name=name))
        if seen == [1, 2]:
            raise ValueError("once")

    app.push([1, 2, 3, 4, 5], name)
    app(reader(app, name).consume(app.adapt(handler), each=True, limit=4))
    assert seen == [1, 2, 2, 3]
    batches = []
    app(reader(app, name).wait().consume(batches.append, idle_millis=300, concurrency=2))
    assert list(map(data, batches)) == [[4], [5]]  # They are redeliveries.
    assert app(app.queen.admin.get_queue_depth(name, "g"))["pending"] == 0
    assert app(app.queen.admin.get_traces_by_name(name))["total"] == 4


def test_concurrent_loops_each_have_the_limit_and_ack_despite_on_success(app, name):
    started, succeeded = [], []

    async def handler(message):
        started.append(message.data)
        await app.until(lambda: len(started) == 2)

    for partition in "abc":
        app.push([partition], name, partition)
    options = {"each": True, "concurrency": 2, "limit": 1, "on_success": succeeded.append}
    app(reader(app, name).batch(1).consume(app.adapt(handler), **options))
    assert len(succeeded) == 2
    assert len(app(reader(app, name).explain())) == 1


def test_a_buffer_sends_a_partial_batch_after_its_time(app, name):
    app(app.queen.queue(name).buffer(time_millis=100).push(1))
    assert data(wait_until(lambda: app(reader(app, name).pop()))) == [1]


def test_a_duplicate_rollback_in_a_batch_dead_letters_only_the_message_that_it_acks(broker):
    def forward(messages):
        batches.append([(message.data, message.retry_count) for message in messages])
        for message in messages:
            output = Item(0, transaction_id=f"id-{message.data}")
            queen.transaction().ack(message).queue("out").push(output).commit()

    batches = []
    with broker.client() as queen:
        queen.queue("out").push(Item(0, transaction_id="id-2"))
        queen.queue("in").push([1, 2, 3, 4])
        queen.queue("in").batch(100).consume(forward, limit=6)
    assert batches[1:] == [[(3, 0)], [(4, 0)]]
    assert [each["data"] for each in broker.dead_letters("in")] == [2]


@pytest.mark.parametrize("each, expected", [(False, [[1], [3]]), (True, [1, 3])])
@pytest.mark.parametrize("invalid", ["two", Decimal("1.50000000000000000001")])
def test_a_consumer_dead_letters_an_invalid_payload_alone(broker, invalid, each, expected):
    seen, errors = [], []
    with broker.client() as queen:
        queen.queue("in").push([1, invalid, 3])
        queen.queue(Queue("in", schema=int)).batch(100).consume(
            lambda argument: seen.append(argument.data if each else data(argument)),
            each=each,
            limit=3,
            on_error=lambda argument, error: errors.append(type(error)),
        )
    assert (seen, errors) == (expected, [PayloadError])
    assert len(broker.dead_letters("in")) == 1


def test_an_aborted_consumer_does_not_complete_what_its_handler_left_unacked(app, name):
    signal = AbortSignal()
    app.push([1, 2], name)
    consume = reader(app, name).consume
    app(consume(lambda message: signal.abort(), each=True, auto_ack=False, signal=signal))
    assert data(app(reader(app, name).pop())) == [1, 2]


def test_a_stray_cancellation_fails_its_message_and_an_exit_ends_the_consumer(app, name):
    raised = [SystemExit(3), asyncio.CancelledError()]

    async def consume():
        def handler(message):
            raise raised.pop()

        try:
            await done(reader(app, name).consume(handler, each=True))
        except SystemExit as exit:
            return exit.code

    app(app.queen.queue(name).config(retry_delay=0).create())
    app.push(1, name)
    assert app(app.adapt(consume)()) == 3
    assert [message.retry_count for message in app(reader(app, name).pop())] == [2]


def test_a_transaction_commits_whole_or_not_at_all(app, name):
    def step(message):
        return (
            app.queen.transaction()
            .ack(message)
            .kv.incr("n", name, forever=True)
            .queue(name + "out")
            .partition(1)
            .push([{"data": "receipt"}])
            .timer(name)
            .key("t")
            .delay("24h")
            .payload("later")
            .schedule()
            .once("once", name, ttl="30d")
            .commit()
        )

    app.push([1, 2], name)
    first, second = app(reader(app, name).pop())
    assert app(step(first)).success
    assert app(step(second)).kv_reason == "exists"
    assert app(app.queen.ack(second))
    with pytest.raises(TransactionError) as raised:
        app(step(second))
    assert raised.value.reason == "rejected_ack"
    assert app(app.queen.kv.get("n", name)).value == 1
    assert data(app(reader(app, name + "out").pop())) == ["receipt"]
    with pytest.raises(ValueError, match="empty"):
        app(app.queen.transaction().commit())


def test_kv_operations(app, name):
    kv = app.queen.kv
    written = app(kv.put("ns", name, None, ttl="1h"))
    assert app(kv.get("ns", name)).found and app(kv.check("ns", name, expect=written.version))
    assert not app(kv.put_if_absent("ns", name, 1, forever=True)).won
    assert app(kv.put("ns", name, 1, ttl_seconds=9, expect=0, required=True)).precondition
    assert [app(kv.once("ns", name + "1", until="2030-01-01T00:00Z")).won for _ in "12"] == [1, 0]
    assert [app(kv.incr("ns", name + "2", max=1, ttl="1h")).reason for _ in "12"] == [None, "limit"]
    assert app(kv.get_prefix("ns", name, limit=2))["truncated"]
    assert len(app(kv.list_all("ns", name))) == 3
    assert app(app.queen.admin.watch_kv("ns", key=name))["rows"][0]["key"] == name
    assert app(kv.delete("ns", name)) and app(kv.get_many("ns", [name]))["missing"] == [name]
    with pytest.raises(ValueError, match="lifetime"):
        app(kv.put("ns", name, 1))


def test_timers(app, name):
    timer = app.queen.timer(name).key("a/b")
    assert app(timer.delay("1h").payload({}).txn("x").schedule())["status"] == "scheduled"
    assert app(timer.peek())["txn"] == "x" and len(app(timer.list())["rows"]) == 1
    assert [app(timer.cancel())["status"] for _ in "12"] == ["cancelled", "absent"]
    app(timer.delay_ms(0).payload("text").schedule())
    assert data(app(reader(app, name).wait().pop())) == ["text"]


def test_ensure_keeps_the_next_run_of_an_unchanged_timer(connect):
    with Broker() as broker:
        app = connect(broker.url)
        timer = app.queen.timer("ticks").key("t").every("10m").payload("tick")
        for _ in range(2):
            assert app(timer.ensure())["ok"]
            broker.advance("6m")
        assert payloads(broker.messages("ticks")) == ["tick"]
        daily = app.queen.timer("ticks").key("daily").cron("5 0 * * *", "Europe/Paris").payload(1)
        assert app(daily.ensure())["ok"] and app(daily.peek())["timeZone"] == "Europe/Paris"


def test_locks_exclude_renew_and_report_loss(app, name):
    lost = []
    lock = app.queen.lock(name, ttl="1h", renew_every="20ms").on_lost(lambda: lost.append(1))
    rival = app.queen.lock(name, ttl="1h")
    with pytest.raises(QueenError) as raised:
        app.queen.transaction().guard(lock)
    assert raised.value.code == "LOCK_NOT_HELD"
    assert app(lock.acquire()) and not app(rival.acquire(wait="50ms"))
    first_token = lock.token
    wait_until(lambda: lock.token > first_token)
    assert lock.valid_until > datetime.now(timezone.utc)
    assert app(app.queen.transaction().guard(lock).kv.put("ns", name, 1, ttl="1h").commit())
    app(app.queen.kv.delete("queen-locks", f"{name}#0"))
    wait_until(lambda: lost)
    assert lock.signal.reason == "lock_lost" and not lock.held
    assert app(rival.run(lambda: 42)).value == 42 and not app(app.queen.locks.get(name))["held"]
    permits = [app.queen.semaphore(name, 2, ttl="1h") for _ in range(3)]
    assert [app(permit.acquire()) for permit in permits] == [True, True, False]
    locks = app.queen.locks
    grant = app(locks.acquire(name + "x", ttl="1h"))
    renewed = app(locks.renew(name + "x", grant["token"], ttl="1h"))
    assert app(locks.release(name + "x", renewed["token"]))["released"]


def test_close_flushes_buffers_and_releases_locks(app, node, kind, name):
    closing = App(kind, node[0], **node[1])
    closing(closing.queen.queue(name).buffer(time_millis=600_000).push(1))
    closing(closing.queen.lock(name, ttl="1h").acquire())
    closing.close()
    assert data(app(reader(app, name).pop())) == [1]
    assert not app(app.queen.locks.get(name))["held"]


def test_close_waits_for_a_push_of_another_thread(node, name, monkeypatch):
    queen, sending, send = Queen(node[0], **node[1]), threading.Event(), Transport.send

    async def send_late(*arguments):
        sending.set()
        wait_until(lambda: closing.is_set())
        return await send(*arguments)

    async def wait(wait=queen._session.pushes.wait):
        closing.set()
        await wait()

    closing, queen._session.pushes.wait = threading.Event(), wait
    monkeypatch.setattr(Transport, "send", send_late)
    with ThreadPoolExecutor(1) as pool:
        pushed = pool.submit(queen.queue(Queue(name, retry_limit=1)).push, 1)
        assert sending.wait(60)
        queen.close()
    assert pushed.result()[0].status == "queued"


def test_close_waits_for_pushes_whose_tasks_have_not_run_yet(node, name):
    async def main():
        async with AsyncQueen(node[0], **node[1]) as queen:
            tasks = [asyncio.create_task(queen.queue(name).push(n)) for n in range(5)]
        return [task.result()[0].status for task in tasks]

    assert asyncio.run(main()) == ["queued"] * 5


def test_admin_calls_reach_their_routes(app, name):
    admin = app.queen.admin
    app.push(1, name)
    [message] = app(reader(app, name).group(name).where("data > 0").pop())
    identity = (message.partition_id, message.transaction_id)
    calls = """get_overview get_namespaces get_tasks list_queues get_partitions get_trace_names
        get_status get_queue_stats get_analytics list_consumer_groups
        health metrics get_system_metrics get_worker_metrics"""
    for call in calls.split():
        assert app(getattr(admin, call)()), call
    assert app(admin.get_lagging_consumers(3600)) == []
    assert app(admin.get_queue_detail(name)) and name in app(admin.get_consumer_group(name))
    assert payloads(app(admin.list_messages(queue=name))["messages"]) == [1]
    assert app(admin.get_message(*identity))["data"] == 1
    assert app(admin.get_traces_for_message(*identity))["traces"] == []
    app(app.queen.ack(message, "dlq"))
    assert app(admin.delete_message(*identity))["success"]
    assert app(admin.pause_consumer_group(name, name))["paused"]
    assert not app(admin.resume_consumer_group(name, name))["paused"]
    assert app(admin.seek_consumer_group(name, name, partition="p", offset=0))["success"]
    assert app(admin.update_consumer_group_where(name, name, "data > 1"))["success"]
    assert app(app.queen.update_consumer_group_timestamp(name, "2026-01-01T00:00Z"))["success"]
    assert app(admin.delete_consumer_group_for_queue(name, name))["success"]
    assert app(app.queen.delete_consumer_group(name))["success"]
    with pytest.raises(TypeError, match="qeue"):
        app(admin.list_messages(qeue=name))


def test_a_write_whose_answer_is_lost_applies_once(broker, connect):
    app = connect(broker.url, retry_delay_millis=1)
    broker.lose_next_answer()
    assert app(app.queen.transaction().kv.incr("ns", "n", forever=True).commit())
    assert broker.state("ns", "n") == 1


@pytest.mark.parametrize("buffered", [False, True])
def test_callers_with_different_tokens_share_no_request(kind, buffered, queen_broker, monkeypatch):
    tenant, requests = contextvars.ContextVar("tenant"), []
    app = App(kind, queen_broker.url, bearer_token=lambda: tenant.get())
    runtime = type(app.queen.queue("in")._runtime)

    async def record(self, request, signal, send=runtime.send):
        if (token := request.headers.get("Authorization")) and request.target != "/health":
            body = json.loads(request.body)
            items = [item["payload"] for item in body["items"]] if "items" in body else "create"
            requests.append((token.removeprefix("Bearer "), items))
        return await send(self, request, signal)

    async def push(name, item):
        tenant.set(name)
        queue = app.queen.queue(Queue("in", retry_limit=1))
        await done((queue.buffer(time_millis=600_000) if buffered else queue).push(item))

    monkeypatch.setattr(runtime, "send", record)
    for item, name in enumerate("aab"):
        app(app.adapt(push)(name, item))
    app.close()
    first = [("a", [0, 1])] if buffered else [("a", [0]), ("a", [1])]
    assert requests == [("a", "create"), *first, ("b", "create"), ("b", [2])]


def test_a_burst_of_requests_starts_few_tls_handshakes_at_once(node, monkeypatch):
    url, options = node
    create_connection, connecting, counts = asyncio.BaseEventLoop.create_connection, set(), []

    async def counted(*arguments, **keywords):
        connecting.add(asyncio.current_task())
        counts.append(len(connecting))
        try:
            return await create_connection(*arguments, **keywords)
        finally:
            connecting.remove(asyncio.current_task())

    async def read_together():
        async with AsyncQueen(url, **options) as queen:
            await asyncio.gather(*(queen.kv.get("burst", str(key)) for key in range(40)))

    monkeypatch.setattr(asyncio.BaseEventLoop, "create_connection", counted)
    asyncio.run(read_together())
    # One request takes the connection of the level check.
    assert max(counts) == (16 if url.startswith("https") else 39)


def test_only_a_missing_or_empty_transaction_id_is_generated(app):
    for number in 0, 1:
        with pytest.raises(HttpError, match="HTTP 400"):
            app.push(Item(1, transaction_id=number))
    results = app.push([Item(1, transaction_id=given) for given in (None, "", "")])
    assert [result.status for result in results] == ["queued"] * 3
