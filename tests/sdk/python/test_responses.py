"""What the client returns, raises and sends next after a scripted response."""

import logging
from collections import defaultdict
from datetime import datetime, timezone
from decimal import Decimal
from unittest.mock import AsyncMock

import pytest
from queen_testing.endpoints import FakeBroker
from support import wait_until

from queen_sdk import AbortSignal, AckResult, BufferStats, HttpError, Item, KvRead, KvWrite, LockRun
from queen_sdk import Message, PushError, Queen, QueenError, Queue, Renewal, Retry429
from queen_sdk import TransactionError, declare_workflow

QUEUED, REJECTED = {"status": "queued"}, {"status": "error", "error": "too long"}
NEVER = {"time_millis": 3_600_000, "retry_delay_millis": 1}


def failure(status=400, code="bad_request", **fields):
    return status, {"error": "scripted", "code": code, **fields}, {}


def result(**fields):
    return {"results": [fields]}


def grant(**fields):
    permit = {"name": "l", "owner": "me", "slot": 2, "token": 7, "expiresAt": "later"}
    return result(acquired=True, guard={"op": "check"}, **permit, **fields)


def message(**fields):
    return Message(defaultdict(str, fields), Queue("q"))


@pytest.fixture(scope="module")
def endpoint():
    def respond(request):
        response = server.script.pop(0) if server.script else failure()
        return response if isinstance(response, tuple) else (200, response, {})

    with FakeBroker(respond) as server:
        yield server


@pytest.fixture
def scripted(endpoint):
    """Returns a client and its requests. A response is a body, or has a status and headers too."""
    clients = []

    def create(*responses, **options):
        endpoint.script = list(responses)
        endpoint.requests.clear()
        clients.append(Queen(endpoint.url, handle_signals=False, retry_delay_millis=1, **options))
        return clients[-1], endpoint.requests

    yield create
    for client in clients:
        client.close()


@pytest.mark.parametrize("call", ["flush_buffer", "flush_all_buffers", "close"])
@pytest.mark.parametrize("callback", [None, lambda error, items: 1 / 0])
@pytest.mark.parametrize("response, error", [(failure(), HttpError), ([REJECTED], PushError)])
def test_a_dropped_push_that_no_callback_saw_raises_once(scripted, call, callback, response, error):
    queen, _ = scripted(response)
    queue = queen.queue("q").buffer(on_buffer_error=callback, **NEVER)
    queue.push(1)
    with pytest.raises(error):
        getattr(queue if call == "flush_buffer" else queen, call)()
    queue.flush_buffer()


def test_a_split_push_reports_which_items_were_stored(scripted):
    queen, requests = scripted([QUEUED] * 5000, failure(403, "forbidden"))
    with pytest.raises(PushError) as raised:
        queen.queue("q").push([Item(1)] * 25_001)
    results = raised.value.results
    assert [result.status for result in results] == ["queued"] * 5000 + ["error"] * 20_001
    assert "403" in results[9999].error and "not sent" in results[10_000].error
    assert len(requests) == 2


def test_a_buffer_halves_a_refused_batch_and_reports_only_the_bad_item(scripted):
    queen, requests = scripted(failure(413), [QUEUED] * 2, failure(), failure(), [QUEUED])
    dropped = []
    queue = queen.queue("q").buffer(on_buffer_error=lambda _, items: dropped.extend(items), **NEVER)
    queue.push([1, 2, 3, 4])
    assert queen.get_buffer_stats() == BufferStats(1, 4, 0)
    queue.flush_buffer()
    batches = [[item["payload"] for item in request.json["items"]] for request in requests]
    assert batches == [[1, 2, 3, 4], [1, 2], [3, 4], [3], [4]]
    assert [item["payload"] for item in dropped] == [3]
    assert queen.get_buffer_stats() == BufferStats(0, 0, 2)


def test_a_buffer_drops_a_forbidden_batch_after_five_attempts(scripted):
    queen, requests = scripted(*[failure(403, "forbidden")] * 6)
    queen.queue("q").buffer(**NEVER).push(1)
    with pytest.raises(HttpError, match="403"):
        queen.flush_all_buffers()
    assert len(requests) == 5


def test_each_push_callback_gets_the_results_with_its_status(scripted):
    rows = [{**QUEUED, "message_id": "m", "offset": 4}, {"status": "duplicate"}, REJECTED]
    queen, _ = scripted(rows, rows, failure())
    with pytest.raises(PushError, match="1 of 3 items rejected: too long"):
        queen.queue("q").push([1, 2, 3])
    seen = {"on_success": [], "on_duplicate": [], "on_error": []}
    results = queen.queue("q").push([1, 2, 3], **{name: seen[name].extend for name in seen})
    assert list(seen.values()) == [[each] for each in results]
    assert (results[0].message_id, results[0].offset, results[2].error) == ("m", 4, "too long")
    assert "scripted" in queen.queue("q").push(1, on_error=len)[0].error


def test_a_list_with_delays_reports_which_items_were_stored(scripted):
    queen, _ = scripted([QUEUED], result(status="kept", messageId="m"), failure())
    timer = Item(1, transaction_id="id", delay="1h")
    with pytest.raises(PushError) as raised:
        queen.queue("q").push([timer, 2, timer])
    assert [each.status for each in raised.value.results] == ["duplicate", "queued", "error"]


def test_acks_and_renewals_report_each_outcome(scripted):
    rows = [{"success": True}, {"success": False, "error": "expired"}]
    queen, requests = scripted(rows, failure(), {"success": True, "newExpiresAt": "t"}, failure())
    acked = queen.ack([(message(), True), message()], False, group="g", error="why")
    assert acked == AckResult(False, 1, rows, "expired")
    acks = requests[0].json["acknowledgments"]
    assert [ack["status"] for ack in acks] == ["completed", "failed"]
    assert (acks[1]["consumerGroup"], acks[1]["error"]) == ("g", "why")
    with pytest.raises(HttpError, match="scripted"):
        queen.ack(message())
    renewals = [Renewal("a", True, "t"), Renewal("b", False, None, "HTTP 400: scripted")]
    assert queen.renew(["a", "b", "a"]) == renewals


def test_paged_calls_read_every_page(scripted):
    queen, requests = scripted(
        {"rows": [1], "truncated": True, "nextAfter": "a"},
        {"rows": [2], "truncated": False},
        {"cancelled": 2, "nextAfter": "b"},
        {"cancelled": 3, "nextAfter": None},
    )
    assert (queen.kv.list_all("n", "k"), queen.queue("q").cancel_jobs()) == ([1, 2], 5)
    assert [request.json.get("after") for request in requests] == [None, "a", None, "b"]
    assert requests[1].json["prefix"] == "k"


def test_kv_results_have_the_brokers_fields(scripted):
    row = {"value": 1.5, "version": 3}
    queen, _ = scripted(
        result(found=True, expiresAt="t", **row),
        result(applied=False, reason="exists", **row),
        {"reason": "kv_precondition", "kvReason": "version", **row},
        decimals=True,
    )
    read = queen.kv.get("n", "k")
    assert read == KvRead(True, 1.5, 3, "t") and isinstance(read.value, Decimal)
    assert queen.kv.delete("n", "k") == KvWrite(False, 1.5, 3, "exists")
    assert queen.kv.delete("n", "k") == KvWrite(False, 1.5, 3, "version", True)


def test_only_a_missing_job_is_none(scripted):
    queen, _ = scripted(failure(404, "not_found"), failure(403, "forbidden"), *[{"retried": 0}] * 2)
    job = queen.queue("q").job("j")
    assert job.status() is None
    with pytest.raises(HttpError, match="403"):
        job.cancel()
    assert (job.retry(), job.replay()) == (False, False)


def test_a_transaction_returns_a_lost_once_and_raises_other_rollbacks(scripted):
    lost = {"reason": "kv_precondition", "kvReason": "exists", "failedIndex": 1, "results": []}
    queen, _ = scripted({"success": False, **lost}, failure(413, reason="too_large"))
    transaction = queen.transaction().queue("q").push(1).once("n", "k", forever=True)
    outcome = transaction.commit()
    assert (bool(outcome), outcome.reason, outcome.failed_index) == (False, "kv_precondition", 1)
    with pytest.raises(TransactionError) as raised:
        transaction.commit()
    assert raised.value.reason == "too_large"


@pytest.mark.parametrize("limit", [1, 3])
def test_a_lock_without_auto_renew_renews_only_on_request(scripted, limit):
    queen, requests = scripted(grant(), result(renewed=True, token=8), result(released=True))
    options = {"ttl": "1h", "owner": "me", "auto_renew": False, "renew_every": "1ms"}
    lock = queen.lock("l", **options) if limit == 1 else queen.semaphore("l", limit, **options)
    assert lock.acquire() and not lock.signal.event.wait(0.05)
    assert (lock.token, lock.slot, lock.expires_at) == (7, 2, "later")
    assert lock.guard() == {"op": "check"}
    assert lock.renew() and lock.token == 8
    assert lock.release() and (lock.signal.reason, lock.token) == ("released", None)
    assert [request.json["operations"][0] for request in requests] == [
        {"op": "acquire", "name": "l", "owner": "me", "limit": limit, "ttlSeconds": 3600},
        {"op": "renew", "name": "l", "owner": "me", "slot": 2, "token": 7, "ttlSeconds": 3600},
        {"op": "release", "name": "l", "slot": 2, "token": 8},
    ]


def test_run_calls_its_function_only_under_the_lock_and_releases_after_an_error(scripted):
    taken = result(acquired=False)
    queen, requests = scripted(taken, taken, grant(), result(released=True))
    lock, aborted = queen.lock("l", ttl="1h"), AbortSignal()
    aborted.abort()
    assert lock.run(lambda: 1 / 0, wait=True, signal=aborted) == LockRun(False) and not requests
    assert lock.run(lambda: 1 / 0) == LockRun(False)
    with pytest.raises(ZeroDivisionError):
        lock.run(lambda: 1 / 0, wait=True)
    assert requests[-1].json["operations"][0]["op"] == "release"


def test_a_refused_renewal_loses_the_lock(scripted):
    queen, _ = scripted(grant(), result(renewed=False))
    lost = []
    lock = queen.lock("l", ttl="1h").on_lost(lambda: lost.append(1))
    assert lock.acquire() and not lock.renew() and not lock.held
    assert wait_until(lambda: lost) == [1]


@pytest.mark.parametrize(
    "status, code, attempts", [(503, "unavailable", 2), (429, "overloaded", 4)]
)
def test_outages_and_overload_have_their_own_attempts(scripted, status, code, attempts):
    responses = [failure(status, code)] * 9
    queen, requests = scripted(*responses, retry_attempts=2, retry_429=Retry429(4, 1, 1))
    with pytest.raises(HttpError):
        queen.admin.get_overview()
    assert len(requests) == attempts


def test_a_token_file_is_read_again_after_a_401(scripted, tmp_path):
    (file := tmp_path / "token").write_text("old\n")
    queen, requests = scripted({}, failure(401, "unauthorized"), {}, bearer_token_file=file)
    queen.admin.get_overview()
    file.write_text("new\n")
    queen.admin.get_overview()
    tokens = [request.headers["Authorization"] for request in requests]
    assert tokens == ["Bearer old", "Bearer old", "Bearer new"]


def test_the_brokers_warnings_reach_the_clients_logger(scripted, caplog):
    queen, _ = scripted({"warnings": ["slow disk"]}, logger=logging.getLogger("own"))
    queen.admin.get_overview()
    [warning] = (text for name, _, text in caplog.record_tuples if name == "own")
    assert "slow disk" in warning


def test_a_closed_client_sends_nothing(scripted):
    queen, requests = scripted()
    queen.close()
    for call in queen.admin.get_overview, queen.queue("q").pop:
        with pytest.raises(QueenError, match="closed"):
            call()
    assert not requests


def test_a_popped_message_has_its_fields_and_records_traces(scripted):
    raw = dict(id="m", transactionId="t", queue="q", partition="p", partitionId="i", offset=4)
    raw |= dict(leaseId="l", consumerGroup="g", deliveryAttempt=3, retryCount=2, traceId="r")
    raw |= dict(replayOf={"messageId": "o"})
    queen, requests = scripted({"messages": [{**raw, "createdAt": "1970-01-01T00:00:07Z"}]})
    [popped] = queen.queue("q").pop()
    names = """id transaction_id queue partition partition_id offset lease_id consumer_group
        delivery_attempt retry_count trace_id replay_of"""
    assert [getattr(popped, name) for name in names.split()] == list(raw.values())
    assert popped.created_at == datetime.fromtimestamp(7, timezone.utc)
    assert popped.trace(5, trace_name="n", event_type="step") is False
    ids = {"transactionId": "t", "partitionId": "i", "consumerGroup": "g"}
    assert requests[1].json == {**ids, "eventType": "step", "traceNames": "n", "data": 5}


def test_group_calls_send_their_arguments(scripted):
    queen, requests = scripted({}, {})
    queen.delete_consumer_group("g", delete_metadata=False)
    queen.update_consumer_group_timestamp("g", "2026-01-01T00:00Z")
    assert requests[0].path == "/api/v1/consumer-groups/g?deleteMetadata=false"
    assert requests[1].json == {"subscriptionTimestamp": "2026-01-01T00:00:00+00:00"}


def test_a_workflow_schedule_sends_its_calendar(scripted):
    queen, requests = scripted({"success": True, "results": []}, {"options": {}}, result(ok=True))
    runs = queen.workflow(declare_workflow("w"))
    runs.schedule("daily", 5, cron="0 9 * * *", time_zone="Asia/Tokyo", overlap=True)
    [timer] = requests[-1].json["operations"]
    assert (timer["op"], timer["cron"], timer["timeZone"]) == ("ensure", "0 9 * * *", "Asia/Tokyo")
    assert timer["payload"] == {"type": "schedule", "name": "daily", "input": 5, "overlap": True}


INVALID_CALLS = [
    ("message_count", lambda queen: queen.queue("q").buffer(message_count=3, max_size=2)),
    ("no delay", lambda queen: queen.queue("q").buffer().push(Item(1, delay="1s"))),
    ("no callbacks", lambda queen: queen.queue("q").buffer().push(1, on_error=print)),
    ("no trace_id", lambda queen: queen.queue("q").push(Item(1, trace_id="t", delay="1s"))),
    ("not contain", lambda queen: queen.queue("q").push(Item(1, None, "a/b", delay="1s"))),
    ("unknown push option", lambda queen: queen.queue("q").push([{"data": 1, "partiton": "p"}])),
    ("payload or an item", lambda queen: queen.queue("q").push({"data": 1})),
    ("payload or an item", lambda queen: queen.queue("q").push({"payload": 1, "headers": {}})),
    ("payload or an item", lambda queen: queen.queue("q").push([{"n": 1}, {"data": 1}])),
    ("payload or an item", lambda queen: queen.transaction().queue("q").push({"data": 1})),
    ("positional argument", lambda queen: queen.queue("q").push(1, {"partition": "p"})),
    ("partiton", lambda queen: queen.queue("q").push(1, partiton="p")),
    ("needs a queue name", lambda queen: queen.queue().push(1)),
    ("a partition must", lambda queen: queen.queue("q").partition(True)),
    ("at least 1", lambda queen: queen.queue("q").consume(print, concurrency=0)),
    ("at least 1", lambda queen: queen.queue("q").consume(print, idle_millis=0)),
    ("at least 1", lambda queen: queen.queue("q").consume(print, timeout="0s")),
    ("pass timeout", lambda queen: queen.queue("q").consume(print, renew_lease=False)),
    ("pass timeout", lambda queen: queen.queue("q").consume(print, renew_every_millis=5)),
    ("select a partition", lambda queen: queen.queue("q").partition("p").retry_jobs()),
    ("select a group", lambda queen: queen.queue("q").group("g").cancel_jobs()),
    ("not be empty", lambda queen: queen.queue("q").job("")),
    ("unknown ack status", lambda queen: queen.ack(message(), "done")),
    ("no lease", lambda queen: queen.renew(message(leaseId=None))),
    ("needs a key", lambda queen: queen.timer("q").payload(1).schedule()),
    ("needs a payload", lambda queen: queen.timer("q").key("k").schedule()),
    ("not allowed", lambda queen: queen.transaction().kv.get_prefix("n", "k")),
    ("exactly one", lambda queen: queen.kv.put("n", "k", 1, ttl="1s", forever=True)),
    ("in the past", lambda queen: queen.kv.put("n", "k", 1, until="2001-01-01T00:00Z")),
    ("time zone", lambda queen: queen.kv.put("n", "k", 1, until="2999-01-01T00:00")),
    ("greater than zero", lambda queen: queen.locks.acquire("l", ttl="0s")),
    ("shorter than ttl", lambda queen: queen.lock("l", ttl="1s", renew_every="1s")),
    ("to_end", lambda queen: queen.admin.seek_consumer_group("g", "q", partition="p", offset=None)),
    ("always strict", lambda queen: queen.queue("q").cancel_jobs(strict=False)),
    ("'ttl' has no effect; use max_wait", lambda queen: Queue("q", ttl=5)),
    ("'max_size' has no effect", lambda queen: queen.queue("q").config(max_size=5)),
    ("group must", lambda queen: queen.worker("q", group="")),
    ("retry must", lambda queen: queen.worker("q", group="g", retry="always")),
    ("backoff must", lambda queen: queen.worker("q", group="g", backoff="1s")),
    ("once_field", lambda queen: queen.worker("q", group="g", once_field="")),
    ("greater than zero", lambda queen: queen.worker("q", group="g", batch=0)),
    ("greater than zero", lambda queen: queen.worker("q", group="g", concurrency=0)),
    ("greater than zero", lambda queen: queen.worker("q", group="g", timeout="0s")),
]


def test_an_invalid_call_raises_before_it_sends_anything(scripted):
    queen, requests = scripted()
    for text, call in INVALID_CALLS:
        with pytest.raises((ValueError, TypeError), match=text):
            call(queen)
    assert not requests


def test_a_transaction_is_sent_again_only_if_a_renewal_has_replaced_its_guard(scripted):
    lost = {"success": False, "reason": "kv_precondition", "failedIndex": 4, "results": []}
    queen, requests = scripted(grant(), lost, lost, result(released=True))
    lock = queen.lock("l", ttl="1h", auto_renew=False)
    assert lock.acquire()
    lock._current().superseded = AsyncMock(side_effect=[True, False])
    transaction = queen.transaction().ack([message(), message()])
    transaction.queue("q").push([1, 2]).guard(lock)
    with pytest.raises(TransactionError):
        transaction.commit()
    assert len(requests) == 3
