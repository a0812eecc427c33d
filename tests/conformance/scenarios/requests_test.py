"""How many requests a worker needs."""

import time
from collections import Counter
from urllib.parse import quote

import pytest
from harness.brokers import GROUP
from harness.proxy import is_commit, on_first
from harness.sdk import defined
from harness.waiting import DEADLINE_S, FULL_SIZE, eventually

EMPTY = {"ops": []}
MARKERS = quote(GROUP, safe="")


def test_a_busy_worker_commits_and_leases_its_next_batch_in_one_request(
    sdk, broker, proxy, queue, counter
):
    # Handlers that wait for the pipe could miss the 50 ms in which steps are batched.
    broker.push_spread(queue, [{"ops": [{"op": "step.setState", "value": 2}]}] * 20, partitions=20)
    sdk.worker(queue, state=counter, concurrency=1).wait_for("committed", 20)
    assert (proxy.count("steps"), proxy.count("transaction")) == (20, 0)
    assert proxy.count("kv") <= 1 and proxy.count("pop") <= 2
    assert [broker.value(queue, f"p{index}") for index in range(20)] == [2] * 20


def test_batching_needs_at_most_a_fifth_of_the_commits(sdk, broker, proxy, queue):
    count, commits = 10_000 if FULL_SIZE else 100, []
    for name, batch in (queue + "a", 1), (queue + "b", 50):
        broker.push(name, [EMPTY] * count)
        sdk.worker(name, batch=batch).wait_for("committed", count)
        commits.append(len(proxy.commits()) - sum(commits))
    assert commits[0] == count and commits[1] <= count / 5


def payment(queue, out, number):
    """The manual's payments example: a marker, a balance, a receipt and a reminder."""
    key = f"{queue}-pay-{number}"
    reminder = {"queue": {"name": out + ".due"}, "key": key, "data": number, "delayMs": 86400_000}
    return {
        "paymentId": key,
        "ops": [
            {"op": "step.once", "key": key},
            {"op": "step.setState", "value": number},
            {"op": "step.push", "queue": {"name": out}, "data": number},
            {"op": "step.schedule", **reminder},
        ],
    }


@pytest.mark.parametrize("per_account", [2, 100, 1000] if FULL_SIZE else [2, 320])
def test_payments_with_once_share_their_requests(
    sdk, broker, proxy, queue, out, counter, per_account
):
    count = 10_000 if FULL_SIZE else 640
    accounts = count // per_account
    broker.push_spread(queue, (payment(queue, out, n) for n in range(count)), partitions=accounts)
    started = time.monotonic()
    worker = sdk.worker(queue, state=counter, concurrency=32)
    eventually(lambda: len(worker.reported("committed")) == count, 5 * DEADLINE_S)
    # Finished steps commit after 50 ms at the latest, so a slow machine may add a commit and a
    # read that often.
    allowance = 0 if FULL_SIZE else 2 * (time.monotonic() - started) / 0.05
    assert broker.payloads(out, "p0") == list(range(0, count, accounts))
    routes = dict(Counter(request.route for request in proxy.requests))
    print(f"{len(proxy.requests)} requests for {count} payments of {accounts} accounts: {routes}")
    assert len(proxy.requests) < count / 10 + allowance


@pytest.mark.parametrize("hinted", [True, False])
def test_the_requests_of_one_step_from_its_push_to_its_commit(
    sdk, broker, proxy, queue, out, counter, hinted
):
    def run_step(number):
        before, started = len(proxy.requests), time.monotonic()
        # Every other customer is new.
        sdk.push(queue, [payment(queue, out, number)], partition=f"p{number // 2}")
        worker.wait_for("committed", number + 1)
        eventually(lambda: proxy.requests[-1].route == "pop")
        return [each.route for each in proxy.requests[before:]], time.monotonic() - started

    options = {"onceField": "paymentId"} if hinted else {}
    worker = sdk.worker(queue, state=counter, concurrency=1, **options)
    run_step(0)
    for number in range(1, 7):
        routes, seconds = run_step(number)
        # A marker that has waited for 250 ms is read again.
        reads = not hinted or (seconds > 0.25 and "kv" in routes)
        assert routes == ["push", *["kv"] * reads, "steps", "pop"]


@pytest.mark.parametrize("field", ["id", "other", "absent"])
def test_once_field_changes_no_result(sdk, broker, queue, out, field):
    """Facts repeat within a batch and in the next one, and one is marked after its pop."""

    def handler(message, step):
        if step.once(message.data["id"]):
            step.push(out, message.data["id"])
        if message.data["id"] == queue + "a":
            broker.put("queen-once", f"{MARKERS}/{queue}b", True)

    broker.push(queue, [{"id": queue + name, "other": queue + "c"} for name in "abcccd"])
    source = defined(queue, retryLimit=0)
    sdk.worker(source, handler, onceField=field, batch=4, concurrency=1).wait_for("committed", 6)
    assert broker.payloads(out) == [queue + name for name in "acd"]


def test_the_next_batch_sees_the_marker_of_the_commit_that_leased_it(sdk, broker, queue):
    results = []
    broker.push(queue, [{"id": queue}] * 2)
    options = {"onceField": "id", "batch": 1, "concurrency": 1}
    worker = sdk.worker(queue, lambda message, step: results.append(step.once(queue)), **options)
    worker.wait_for("committed", 2)
    assert results == [True, False]


def test_a_read_does_not_wait_for_that_of_another_partition(connect, broker, proxy, queue, gate):
    proxy.rule = on_first(lambda request: request.route == "kv", lambda request: gate.hold())
    worker = connect(proxy, timeoutMs=3600_000).worker(queue)
    broker.push(queue, [once(queue + "a")], partition="a")
    gate.wait_for_arrivals()
    broker.push(queue, [once(queue + "b")], partition="b")
    worker.wait_for("committed")
    gate.open()
    worker.wait_for("committed", 2)


def once(key, **fields):
    return {**fields, "ops": [{"op": "step.once", "key": key}]}


@pytest.mark.parametrize("template", ["{}", "refund:{}:v1"])
def test_the_first_read_of_a_batch_has_all_its_markers(sdk, broker, proxy, queue, template):
    ids = [f"{queue}-{number}" for number in range(50)]
    broker.push(queue, [once(template.format(each), cents=0, payment={"id": each}) for each in ids])
    sdk.worker(queue).wait_for("committed", 50)
    [read] = next(each for each in proxy.requests if each.route == "kv").json["operations"]
    assert set(read["keys"]) == {f"{MARKERS}/{template.format(each)}" for each in ids}


def test_a_marker_that_is_set_after_it_was_read_ahead_still_counts(sdk, broker, queue, out):
    def handler(message, step):
        if step.once(message.data["id"]):
            step.push(out, message.data["id"])
        if message.data["id"] == queue + "a":
            broker.put("queen-once", f"{MARKERS}/{queue}b", True)

    broker.push(queue, [{"id": queue + name} for name in "abcc"])
    sdk.worker(defined(queue, retryLimit=0), handler).wait_for("committed", 4)
    assert broker.payloads(out) == [queue + "a", queue + "c"]


def test_a_predicted_marker_that_is_no_valid_key_fails_no_message(sdk, broker, queue):
    ids = [queue + "0", "x" * 600, "\0", None]
    broker.push(queue, [once(f"{queue}{number}", id=each) for number, each in enumerate(ids)])
    sdk.worker(defined(queue, retryLimit=0)).wait_for("committed", 4)


def test_jobs_share_their_commits_also_if_they_share_a_key_or_fail(sdk, broker, proxy, queue):
    good = {"ops": [{"op": "step.incr", "ns": queue, "key": "done", "delta": 1}]}
    broker.configure(queue, unordered=True)
    broker.push(queue, ["invalid" if number % 10 == 0 else good for number in range(640)])
    worker = sdk.worker({**defined(queue, retryLimit=0), "schema": True}, concurrency=64)
    worker.wait_for("committed", 576)
    worker.wait_for("dead_lettered", 64)
    assert (broker.value(queue, "done"), worker.reported("retried")) == (576, [])
    assert sum(map(is_commit, proxy.requests)) + proxy.count("pop") <= 640 / 4


def test_a_trickle_of_jobs_leaves_one_waiting_pop(sdk, broker, proxy, queue, new_gate):
    gates = [new_gate() for _ in range(8)]
    broker.configure(queue, unordered=True)
    broker.push(queue, range(8))
    worker = sdk.worker(queue, lambda message, step: gates[message.data].hold(), concurrency=8)
    for gate in gates:
        gate.wait_for_arrivals()
    for count, gate in enumerate(gates, 1):
        gate.open()
        worker.wait_for("committed", count)
    assert len(eventually(proxy.open_pops)) == 1
