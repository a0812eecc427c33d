"""Jobs by name, and delayed pushes."""

import threading

import pytest
from harness.brokers import GROUP
from harness.driver import SdkError, Throw
from harness.proxy import is_commit, lose_response, on_first, rejection
from harness.sdk import defined, items
from harness.waiting import DEADLINE_S, eventually

DELAY_MS = 60_000


@pytest.fixture
def jobs(queue):
    """Only a push through this definition creates the queue."""
    return defined(queue, unordered=True, retryDelay=600_000)


@pytest.fixture
def job(sdk, queue):
    return lambda call, name, **options: sdk.send(f"job.{call}", queue=queue, job=name, **options)


@pytest.fixture
def counts(sdk, queue):
    def read(**filters):
        page = sdk.send("jobs", queue=queue, limit=1, **filters)
        return {status: count for status, count in page["counts"].items() if count}

    return read


def names_of(results):
    return [result["jobName"] for result in results]


def pick(value, *fields):
    return tuple(value[field] for field in fields)


def test_a_failed_job_shows_its_error_and_is_retried_alone_or_with_all(
    sdk, queue, jobs, job, counts
):
    def handler(message, step):
        if message.deliveryAttempt == 1:
            raise Throw("connection refused")

    first, *_ = names_of(sdk.push(jobs, range(3)))
    worker = sdk.worker(queue, handler)
    worker.wait_for("retried", 3)
    found = job("status", first)
    assert pick(found, "status", "data", "attempts", "retryCount") == ("retrying", 0, 1, 1)
    assert "connection refused" in found["error"]
    assert pick(found["groups"][0], "consumerGroup", "status") == (GROUP, "retrying")
    assert job("retry", first, group="other") is False
    assert job("retry", first) is True
    worker.wait_for("committed")
    assert counts(group=GROUP) == {"completed": 1, "retrying": 2}
    assert pick(job("cancel", first), "changed", "status") == (False, "completed")
    assert sdk.send("jobs.retry", queue=queue, group="other") == 0
    assert sdk.send("jobs.retry", queue=queue) == 2
    worker.wait_for("committed", 3)


@pytest.mark.parametrize("timing", [{}, {"delayMs": 0}], ids=["plain", "delayed"])
def test_any_name_finds_its_job(sdk, jobs, job, timing):
    parts = [("a/../b", ".."), ("/", "."), ("żółć 🐝", "50%2F?#+"), (None, "retry"), ("", "x")]
    for partition, transaction_id in parts:
        [name] = names_of(
            sdk.push(jobs, ["text"], partition=partition, transactionId=transaction_id, **timing)
        )
        eventually(lambda: job("status", name)["status"] == "waiting")
        assert pick(job("status", name), "name", "data") == (name, "text")
        assert [job("cancel", name)["changed"] for _ in range(2)] == [True, False]


def test_only_a_missing_job_reads_as_absent(sdk, broker, queue, job):
    broker.configure(queue)
    with pytest.raises(SdkError, match="ordered"):
        job("status", "p/1")
    broker.configure(queue, unordered=True)
    assert [job(call, "p/1") for call in ("status", "cancel", "retry")] == [None, None, False]
    with pytest.raises(SdkError, match="empty"):
        job("status", "")


def test_a_delayed_push_to_a_missing_queue_does_not_read_as_absent(sdk, broker, queue, job):
    [name] = names_of(sdk.push(queue, [1], delayMs=DELAY_MS))
    for call in "status", "cancel":
        with pytest.raises(SdkError, match="timers are scheduled"):
            job(call, name)
    broker.configure(queue, unordered=True)
    assert job("cancel", name)["changed"]


def test_a_cancellation_outlasts_an_election(sdk, proxy, jobs, job):
    (name,) = names_of(sdk.push(jobs, [1]))
    proxy.rule = on_first(
        lambda request: request.route == "jobs", lambda request: rejection(503, "no_leader")
    )
    job("cancel", name)
    assert proxy.count("jobs") == 2
    abandoned = next(request for request in proxy.requests if request.route == "jobs")
    assert abandoned.forward().status == 503


def test_a_cancellation_without_a_response_is_not_repeated(sdk, proxy, jobs, job):
    (name,) = names_of(sdk.push(jobs, [1]))
    proxy.rule = on_first(lambda request: request.route == "jobs", lose_response)
    with pytest.raises(SdkError):
        job("cancel", name)
    assert proxy.count("jobs") == 1


@pytest.mark.feature("queue.consume")
def test_a_consumer_does_not_start_a_cancelled_job(sdk, queue, jobs, job):
    seen, released = [], threading.Event()

    def handler(message, call):
        seen.append(message.data)
        released.wait(DEADLINE_S)

    names = names_of(sdk.push(jobs, range(3)))
    sdk.consume(queue, handler)
    eventually(lambda: seen)
    job("cancel", names[1])
    released.set()
    eventually(lambda: 2 in seen)
    assert seen == [0, 2]


def test_a_dead_job_is_replayed_by_name(sdk, queue, job, counts):
    def handler(message, step):
        if is_broken:
            raise Throw("broken")

    is_broken = True
    first, _ = names_of(sdk.push(defined(queue, unordered=True, retryLimit=0), range(2)))
    sdk.worker(queue, handler)
    eventually(lambda: counts() == {"dead": 2})
    is_broken = False
    assert [job("retry", first), job("replay", first, group="other")] == [False, False]
    assert [job("replay", first), job("replay", first)] == [True, False]
    eventually(lambda: counts() == {"dead": 1, "completed": 1})


def test_a_dead_job_runs_once_although_its_replay_is_resent(sdk, broker, proxy, queue, job):
    runs = []

    def handler(message, step):
        runs.append(message.data)
        raise Throw("broken")

    def lose_response_after_a_failure(request):
        dropped = lose_response(request)
        eventually(lambda: len(runs) == 2 and broker.dead_letters(queue))
        return dropped

    (name,) = names_of(sdk.push(defined(queue, unordered=True, retryLimit=0), [1]))
    sdk.worker(queue, handler)
    eventually(lambda: broker.dead_letters(queue))
    proxy.rule = on_first(lambda request: request.route == "jobs", lose_response_after_a_failure)
    assert job("replay", name) is True
    eventually(lambda: broker.dead_letters(queue))
    assert (proxy.count("jobs"), runs) == (2, [1, 1])


def test_a_bulk_cancellation_follows_its_filters_through_all_pages(sdk, queue, jobs, counts):
    sdk.push(jobs, range(260), partition="acme")
    sdk.push(jobs, [1], partition="acme", delayMs=DELAY_MS)
    sdk.push(jobs, [1], partition="acme/eu")
    assert sdk.send("jobs.cancel", queue=queue, partition="acme", status="waiting") == 260
    assert counts() == {"cancelled": 260, "scheduled": 1, "waiting": 1}
    assert sdk.send("jobs.cancel", queue=queue) == 2


def test_ensuring_a_flow_policy_keeps_the_keys_of_an_operator(sdk, broker, queue):
    broker.configure(queue)
    path = f"consumer-groups/g/queues/{queue}/flow"
    broker.request("PUT", path, {"concurrency": 1, "keys": {"acme": {"concurrency": 2}}})
    sdk.send("jobs.limit", queue=queue, group="g", limit=5)
    policy = broker.api(path)["flow"]
    assert (policy["concurrency"], policy["keys"]["acme"]["concurrency"]) == (5, 2)


def test_pages_list_each_selected_job_once(sdk, queue, jobs, job):
    names = names_of(sdk.push(jobs, range(6), partition="acme"))
    sdk.push(jobs, ["other"])
    job("cancel", names.pop())
    listed, query = [], {"partition": "acme", "status": "waiting", "limit": 2}
    while query.get("after", True):
        page = sdk.send("jobs", queue=queue, **query)
        assert len(page["jobs"]) <= 2
        listed += [each["name"] for each in page["jobs"]]
        query["after"] = page["nextAfter"]
    assert sorted(listed) == sorted(names)


def test_a_delayed_job_is_scheduled_until_it_is_due_or_cancelled(sdk, broker, jobs, job, counts):
    kept, cancelled = names_of(sdk.push(jobs, [None, 2], delayMs=DELAY_MS, headers={"a": "b"}))
    broker.advance(DELAY_MS - 1)
    assert counts() == {"scheduled": 2}
    assert pick(job("cancel", cancelled), "changed", "status") == (True, "cancelled")
    assert job("status", cancelled) is None
    broker.advance(2)
    eventually(lambda: counts() == {"waiting": 1})
    assert pick(job("status", kept), "data", "headers") == (None, {"a": "b"})


def test_a_repeated_delayed_push_neither_postpones_nor_repeats_the_job(
    sdk, broker, queue, jobs, counts
):
    def push(copies):
        results = sdk.push(jobs, [7] * copies, transactionId="once", delayMs=DELAY_MS)
        broker.advance(DELAY_MS // 2 + 1)
        return [result["duplicate"] for result in results]

    assert push(2) + push(1) == [False, True, True]
    eventually(lambda: counts() == {"waiting": 1})
    assert push(1) == [True]
    broker.advance(DELAY_MS)
    eventually(lambda: counts() == {"waiting": 1})
    assert broker.payloads(queue, "p/once") == [7]


def test_a_delayed_push_that_fires_before_it_is_resent_is_stored_once(
    sdk, broker, proxy, queue, counts
):
    def fire_and_lose(request):
        outcome = lose_response(request)
        broker.advance(DELAY_MS + 1)
        eventually(lambda: broker.api(f"jobs/{queue}")["counts"]["waiting"])
        return outcome

    broker.configure(queue, unordered=True, dedupWindowSeconds=0)
    proxy.rule = on_first(lambda request: request.route == "timers", fire_and_lose)
    [result] = sdk.push(queue, [7], delayMs=DELAY_MS)
    assert (result["duplicate"], counts()) == (False, {"waiting": 1})


def test_a_long_list_mixes_plain_and_delayed_items(sdk, jobs, counts):
    pushed = [
        {"data": n, "transactionId": str(n), **({"delayMs": DELAY_MS} if n % 10 else {})}
        for n in range(300)
    ]
    results = sdk.send("push", queue=jobs, items=pushed)
    assert names_of(results) == [f"Default/{n}" for n in range(300)]
    assert counts() == {"scheduled": 270, "waiting": 30}


@pytest.mark.parametrize(
    "fault, text, stored",
    [
        ({"transactionId": "b/c"}, "must not contain", {}),
        ({"data": 1}, "object", {}),
        ({"delayMs": -1}, "delay", {}),
        ({"delayMs": 100 * 86400_000}, "due in more than", {"waiting": 1}),
    ],
)
def test_a_bad_delayed_item_fails_its_push(sdk, jobs, counts, fault, text, stored):
    sdk.send("create", queue=jobs)
    pushed = [{"data": {}}, {"data": {}, "delayMs": DELAY_MS, **fault}]
    with pytest.raises(SdkError, match=text):
        sdk.send("push", queue={**jobs, "schema": True}, items=pushed)
    assert counts() == stored


@pytest.mark.feature("queue.buffer")
def test_a_buffer_refuses_a_delay(sdk, jobs):
    with pytest.raises(SdkError, match="takes no delay"):
        sdk.buffer(jobs).push([1], delayMs=DELAY_MS)


def test_a_transaction_delays_a_push(sdk, jobs, job):
    assert sdk.commit(pushes=items([7], queue=jobs, transactionId="1", delayMs=DELAY_MS))
    assert pick(job("status", "p/1"), "status", "data") == ("scheduled", 7)


def test_a_step_delays_a_push_only_if_it_commits(sdk, broker, queue, jobs, job, counts):
    names, source = {}, queue + ".in"

    def handler(message, step):
        names[message.data] = step.push(jobs, message.data, delayMs=DELAY_MS)
        if message.data == "bad":
            raise Throw("broken")

    broker.push(source, ["good", "bad"], "acme/eu")
    worker = sdk.worker(source, handler)
    worker.wait_for("retried")
    worker.stop()
    assert counts(partition="acme/eu") == {"scheduled": 1}
    broker.advance(DELAY_MS + 1)
    eventually(lambda: counts() == {"waiting": 1})
    assert job("status", names["good"])["data"] == "good"


@pytest.mark.parametrize("moment", ["handler", "failing handler", "commit", "renewal"])
def test_cancelling_a_running_job_costs_the_others_of_its_pop_nothing(
    sdk, broker, proxy, queue, out, jobs, job, counts, gate, moment
):
    def handler(message, step):
        step.push(out, message.data)
        if message.data == 0 and moment == "renewal":
            gate.arrivals.append(0)
            assert step.aborted() == "lease_lost"
            return gate.open()
        gate.hold(message.data)
        if message.data == 0 and moment == "failing handler":
            raise Throw("broken")

    def cancel_and_forward(request):
        job("cancel", cancelled)
        return request.forward()

    cancelled, *others = names_of(sdk.push(jobs, range(4)))
    lease = {"leaseMs": 9000} if moment == "renewal" else {}
    worker = sdk.worker(queue, handler, concurrency=4, **lease)
    gate.wait_for_arrivals(4)
    assert counts() == {"running": 4}
    others += names_of(sdk.push(jobs, range(4, 8)))
    if moment == "commit":
        proxy.rule = on_first(is_commit, cancel_and_forward, count=8)
    else:
        assert job("cancel", cancelled)["changed"]
    if moment != "renewal":
        gate.open()
    worker.wait_for("committed", 7)
    worker.wait_for("lease_lost")
    assert sorted(gate.arrivals) == list(range(8))
    assert sorted(broker.payloads(out)) == list(range(1, 8))
    assert counts() == {"cancelled": 1, "completed": 7}
    assert {pick(job("status", name), "attempts", "retryCount") for name in others} == {(1, 0)}
