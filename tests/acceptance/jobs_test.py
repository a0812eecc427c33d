"""Unordered queues, backoff, removal of idle partitions and the size limit."""

import itertools
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from queen_testing import DEADLINE_S, FULL_SIZE, MIB, eventually
from queen_testing.jobs import GROUP, JobClient, ack, increment, to_micros
from queen_testing.threads import repeating

from queen_sdk import HttpError, Item, Retry429

HOUR_MS = 3_600_000
TURNOVER_JOBS = int(os.environ.get("QUEEN_TURNOVER_JOBS", 5_000_000))


def test_fifty_jobs_run_at_once_and_a_failing_job_delays_no_other(deploy, connect):
    jobs, workers = 1000 if FULL_SIZE else 200, 50
    deployment = deploy(secure=True, QUEEN_CLOCK="manual")
    api, queen = JobClient(deployment), connect(deployment)
    api.configure("jobs", unordered=True, retryLimit=3)
    queen.queue("jobs").push(["fails", *range(jobs)])
    all_busy = threading.Barrier(workers, timeout=DEADLINE_S)
    arrivals, completed, failures = itertools.count(), [], []

    @queen.worker("jobs", group=GROUP, concurrency=workers, batch=1)
    def worker(message, step):
        if message.data == "fails":
            failures.append(message.delivery_attempt)
            raise RuntimeError("this job always fails")
        if next(arrivals) < workers:
            all_busy.wait()
        completed.append(message.data)

    def only_the_failing_job_waits():
        return [row["state"] for row in api.explain("jobs")] == ["retry delay"]

    # The clock stands still, so a job that waited for the failing one would wait forever.
    worker.start()
    eventually(only_the_failing_job_waits)
    assert not all_busy.broken
    assert sorted(completed) == list(range(jobs)) and failures == [1]

    for attempt in 2, 3, 4:
        eventually(only_the_failing_job_waits)
        api.call("admin/clock", {"toNext": True})
        eventually(lambda: failures[-1] == attempt)
    letters = eventually(lambda: api.call("dlq", queue="jobs")["messages"])
    assert [letter["data"] for letter in letters] == ["fails"]
    assert len(completed) == jobs


def test_retry_delays_double_up_to_their_ceiling_across_kills(deploy, connect):
    """The manual clock needs a single node, which is therefore the leader that is killed."""
    deployment = deploy(QUEEN_CLOCK="manual")
    api, queen = JobClient(deployment), connect(deployment)
    api.configure("jobs", retryDelay=1000, retryBackoff=2, retryDelayMax=5000, retryLimit=5)
    api.advance(HOUR_MS)  # so that the machine's time at a restart is not ahead of the clock
    queen.queue("jobs").push("job")
    consumer = queen.queue("jobs").group(GROUP).subscription_mode("all").wait(False)
    messages = consumer.pop()
    for delay_ms in 1000, 2000, 4000, 5000, 5000:
        failed_at = api.advance(0)
        assert queen.ack(messages, False).success
        deployment.kill_leader()
        due_at = failed_at + delay_ms * 1000
        assert [to_micros(row["until"]) for row in api.explain("jobs")] == [due_at]
        api.advance((due_at - api.advance(0) - 1) // 1000)
        assert consumer.pop() == []
        api.advance(1)
        messages = eventually(consumer.pop)
        assert [message.data for message in messages] == ["job"]


def test_a_new_leader_keeps_every_jittered_delay(deploy):
    deployment = deploy(3)
    api = JobClient(deployment)
    backoff = {"retryDelay": 10 * HOUR_MS, "retryDelayMax": 100 * HOUR_MS, "retryJitter": 0.25}
    api.configure("jobs", unordered=True, **backoff)
    api.push("jobs", range(20))

    def fail_all(**delay):
        messages = []
        while len(messages) < 20:
            messages += eventually(lambda: api.pop("jobs"))
        api.commit([ack(each, "failed", **delay) for each in messages])

    def due_times():
        return {row["partition"]: to_micros(row["until"]) for row in api.explain("jobs")}

    fail_all(delayMs=0)
    fail_all()
    before = due_times()
    assert len(before) == len(set(before.values())) == 20
    # The second failure waits 15 to 20 hours, which no first or third failure does.
    assert all(14 < (due_at / 1e6 - time.time()) / 3600 < 21 for due_at in before.values())
    deployment.kill_leader()
    assert due_times() == before
    assert api.pop("jobs") == []


def test_jobs_that_are_pushed_twice_count_once_across_leader_kills(deploy):
    jobs, kills = (100_000, 10) if FULL_SIZE else (3000, 3)
    deployment = deploy(3, secure=True)
    api = JobClient(deployment)
    # A lease that a kill orphans must expire soon, and must not make a dead letter.
    api.configure("jobs", unordered=True, leaseTime=3, deliveryLimit=0)
    workers, progress = [JobClient(deployment, node) for node in range(3)], threading.Event()

    def work(number):
        if messages := workers[number].pop("jobs", wait="true", timeout=500):
            steps = [{"operations": [ack(each)], "kv": [increment()]} for each in messages]
            for result in workers[number].call("steps", {"steps": steps})["results"]:
                assert result["success"] or result["reason"] in ("rejected_ack", "retry"), result
            progress.set()

    def produce(node, numbers):
        producer = JobClient(deployment, node)
        for first in range(0, len(numbers), 100):
            producer.push("jobs", numbers[first : first + 100])

    # Each share is pushed during one kill, and again during the next.
    shares = [range(first, jobs, kills) for first in range(kills)]
    with repeating(len(workers), work), ThreadPoolExecutor(2) as pool:
        for kill, (share, repeated) in enumerate(zip(shares, [range(0), *shares])):
            leader = deployment.leader()
            progress.clear()
            producers = pool.submit(produce, kill, share), pool.submit(produce, kill + 1, repeated)
            assert progress.wait(DEADLINE_S)
            leader.restart()
            for producer in producers:
                producer.result()
        produce(0, shares[-1])
        while (counted := api.counter()) < jobs:
            eventually(lambda: api.counter() > counted)
        eventually(lambda: not api.explain("jobs"))
    assert api.counter() == jobs
    summary = api.summary("jobs")
    assert (summary["partitions"], summary["messages"]["total"]) == (jobs, jobs)
    assert summary["deadLetter"] == 0


def test_partitions_stay_level_once_the_dedup_window_is_full_and_then_return_to_zero(deploy):
    jobs, per_round = (TURNOVER_JOBS, 10_000) if FULL_SIZE else (5000, 500)
    rounds = jobs // per_round
    round_ms, rounds_in_window = 310_000, 3
    deployment = deploy(QUEEN_CLOCK="manual")
    api, node = JobClient(deployment), deployment.nodes[0]
    api.configure("jobs", unordered=True, completedRetentionSeconds=60, dedupWindowSeconds=900)

    def settled_summary(limit):
        """Removal may be late but never early, so the count must arrive at exactly `limit`."""
        return eventually(lambda: (row := api.summary("jobs"))["partitions"] <= limit and row)

    usage = []
    for number in range(rounds):
        for first in range(number * per_round, (number + 1) * per_round, 500):
            numbers = range(first, first + 500)
            api.push("jobs", numbers)
            assert sorted(map(int, api.drain("jobs"))) == list(numbers)
        api.advance(round_ms)
        expected = min(number + 1, rounds_in_window - 1) * per_round
        assert settled_summary(expected)["partitions"] == expected
        usage.append((node.process.resident_mib(), node.disk_mib()))
        print(
            f"{(number + 1) * per_round} jobs: {expected} partitions, {usage[-1][0]:.0f} MiB "
            f"resident, {usage[-1][1]:.0f} MiB on disk, {node.process.cpu_seconds():.0f} s of CPU"
        )

    api.advance(rounds_in_window * round_ms)
    assert settled_summary(0)["partitions"] == 0
    # A shorter run is still filling the caches, and the log, which is cut after each 256 MiB.
    if jobs >= 3_000_000:
        third = rounds // 3
        for series in zip(*usage):
            assert max(series[-third:]) <= 1.2 * max(series[-2 * third : -third])


def test_a_full_queue_refuses_its_producer_until_retention_makes_room(deploy, connect):
    deployment = deploy(QUEEN_CLOCK="manual")
    api, queen = JobClient(deployment), connect(deployment, retry_429=Retry429(max_attempts=1))
    limits = {"maxStoredBytes": MIB, "completedRetentionSeconds": 60, "dedupWindowSeconds": 900}
    api.configure("jobs", unordered=True, **limits)
    payload, accepted, refusals = "x" * 16_384, [], []

    def produce(_):
        job = str(len(accepted))
        try:
            queen.queue("jobs").push(Item(payload, transaction_id=job))
            accepted.append(job)
        except HttpError as error:
            refusals.append((error.status, error.code, error.retry_after_seconds))
            time.sleep(0.02)

    def wait_for_refusal():
        count = len(refusals)
        eventually(lambda: len(refusals) > count)

    eventually(lambda: api.summary("jobs")["storedBytes"] == 0)
    with repeating(1, produce):
        wait_for_refusal()
        capacity = MIB // len(payload)
        assert len(accepted) == capacity
        assert MIB <= api.summary("jobs")["storedBytes"] < MIB + len(payload)
        assert [result.status for result in queen.queue("other").push(payload)] == ["queued"]

        # Completed messages count until they are erased.
        completed = api.drain("jobs")
        wait_for_refusal()
        assert len(accepted) == capacity

        api.advance(HOUR_MS)
        eventually(lambda: len(accepted) == 2 * capacity)
        wait_for_refusal()
    assert sorted(completed + api.drain("jobs"), key=int) == accepted
    assert len(accepted) == 2 * capacity
    assert set(refusals) == {(429, "queue_full", 1)}
    assert deployment.nodes[0].metric("queen_queue_full_total") == len(refusals)
