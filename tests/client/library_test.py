"""The C++ client and worker, through scenario_worker.cpp."""

import datetime
import itertools
import math
import os
import signal
import time

import pytest
from endpoints import Endpoint, forward
from processes import JWT_SECRET, Broker, Cluster, eventually

GROUP = "g/1"
FULL_SIZE = bool(os.environ.get("QUEEN_FULL_SIZE"))


@pytest.fixture
def worker(processes, broker, queue):
    def start(*options, server=broker.url, source=queue):
        return processes.start(os.environ["SCENARIO_WORKER"], server, source, *options)

    return start


@pytest.fixture
def manual(processes):
    return Broker(processes, QUEEN_CLOCK="manual").wait_until_healthy()


def wait_for(program, line, count=1):
    eventually(lambda: program.lines().count(line) >= count)


def outputs(broker, queue, partition=None):
    results = broker.payloads(queue + ".out", partition or queue)
    return [(result["count"], result["input"].get("n")) for result in results]


def numbered(count):
    return [{"n": n} for n in range(count)]


def in_order(count):
    return [(n + 1, n) for n in range(count)]


def is_commit(request):
    return request.path.endswith(("/transaction", "/steps"))


def test_every_typed_call_works(worker):
    program = worker("calls")
    assert (program.exit_code(), program.lines()) == (0, [])


def test_batched_steps_commit_once_although_responses_are_lost(worker, broker, queue):
    def proxy(request):
        response = forward(broker, request)
        bodies = [r.body for r in front.requests if is_commit(r)]
        return None if is_commit(request) and bodies.count(request.body) == 1 else response

    broker.push(queue, numbered(200))
    with Endpoint(proxy) as front:
        # A lost response may have leased the next batch, which then waits for its expiry.
        wait_for(worker("concurrency=1", "lease_s=2", server=front.url), "committed", 200)
    assert outputs(broker, queue) == in_order(200)
    assert len({r.body for r in front.requests if is_commit(r)}) < 200 / 5


def test_a_busy_worker_needs_one_request_per_batch(worker, broker, queue):
    for partition in range(20):
        broker.push(queue, numbered(2), f"p{partition}")
    with Endpoint(lambda request: forward(broker, request)) as front:
        wait_for(worker("concurrency=1", server=front.url), "committed", 40)
        routes = [request.path.split("?")[0].split("/")[3] for request in front.requests]
    assert (routes.count("steps"), routes.count("kv")) == (20, 1)
    assert routes.count("pop") <= 2


@pytest.mark.parametrize(
    "third, reason",
    [
        ({"do": "throw"}, "card declined"),
        ({"do": "write"}, "step.outside"),
        ({"do": "hang"}, "timed out"),
        ({"do": "reject"}, "negative reading"),
        ({"do": "oversize"}, "too_large"),
        ("no object", "schema"),
    ],
)
def test_a_failed_step_writes_nothing_and_the_others_commit(worker, broker, queue, third, reason):
    spends_retries = reason in ("card declined", "step.outside", "timed out")
    broker.configure(queue, retryLimit=0 if spends_retries else 100)
    broker.push(queue, [{"n": 0}, {"n": 1}, third, {"n": 2}, {"n": 3}])
    program = worker("timeout_ms=2000") if reason == "timed out" else worker()
    wait_for(program, "committed", 4)
    assert outputs(broker, queue) == in_order(4)
    (letter,) = broker.dead_letters(queue)
    assert letter["data"] == third and reason in letter["errorMessage"]
    assert "retried" not in program.lines()


def test_backoff_doubles_and_retry_after_spends_nothing(worker, manual, queue):
    def delay_s(name):
        (row,) = manual.waiting(name, GROUP)
        manual.push("clock", [0])
        now = manual.records("clock", "clock")[-1]["ts"]
        parse = datetime.datetime.fromisoformat
        return (parse(row["until"]) - parse(now)).total_seconds()

    manual.configure("snoozed", retryLimit=0)
    manual.push("snoozed", [{"do": "snooze"}])
    wait_for(worker(server=manual.url, source="snoozed"), "retried")
    assert round(delay_s("snoozed")) == 3600
    manual.push(queue, [{"do": "throw"}])
    program = worker(server=manual.url)
    for count, longest_s in enumerate([1, 2, 4], 1):
        wait_for(program, "retried", count)
        remaining_s = delay_s(queue)
        assert longest_s / 2 - 0.01 <= remaining_s <= longest_s
        # An advance delivers the message when it passes its due time. Going further would race
        # with the worker's next ack, and use up part of the next delay.
        manual.api("admin/clock", {"advanceMs": math.ceil(remaining_s * 1000)})
    wait_for(program, "dead_lettered")


def test_a_blocked_handler_keeps_its_lease_and_delays_no_finished_step(
    worker, broker, queue, tmp_path
):
    gate = tmp_path / "gate"
    broker.push(queue, [{"n": 0}, {"n": 1, "waitFor": str(gate)}])
    program = worker("lease_s=3")
    wait_for(program, "committed")
    granted = broker.waiting(queue, GROUP)[0]["until"]
    past_three_leases = datetime.datetime.fromisoformat(granted).timestamp() + 2 * 3 + 0.5
    eventually(lambda: time.time() > past_three_leases)
    gate.touch()
    wait_for(program, "committed", 2)
    assert program.lines().count("waiting") == 1
    assert outputs(broker, queue) == in_order(2)


def test_a_frozen_worker_commits_nothing_after_losing_its_lease(worker, broker, queue):
    broker.push(queue, [{"do": "hang"}])
    program = worker("lease_s=2", "concurrency=1")
    wait_for(program, "hanging")
    program.send_signal(signal.SIGSTOP)
    eventually(lambda: broker.pop(queue, consumerGroup=GROUP))
    program.send_signal(signal.SIGCONT)
    wait_for(program, "aborted lease_lost")
    wait_for(program, "lease_lost")
    assert broker.value("counts", queue) is None


def test_a_hung_handler_stalls_no_other_partition_and_is_handed_back(worker, broker, queue):
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [{"n": 0}, {"do": "hang"}, {"n": 1}])
    program = worker("grace_ms=100")
    wait_for(program, "hanging")
    broker.push(queue, numbered(3), queue + "b")
    wait_for(program, "committed", 4)
    program.terminate()
    assert program.exit_code() == 0
    assert "aborted shutdown" in program.lines()
    assert [(row["state"], row["pending"]) for row in broker.waiting(queue, GROUP)] == [
        ("ready", 2)
    ]
    assert outputs(broker, queue) == in_order(1)


def test_workers_of_two_queues_lose_no_update_of_one_entity(worker, broker, queue):
    sources = [queue + "a", queue + "b"]
    programs = [worker("batch=5", source=name) for name in sources]
    for name in sources:
        broker.configure(name, retryLimit=100)
        broker.push(name, numbered(50), queue)
    for program in programs:
        wait_for(program, "committed", 50)
    counts = [count for name in sources for count, _ in outputs(broker, name, queue)]
    assert sorted(counts) == list(range(1, 101))


def test_ten_conflicts_in_a_row_are_a_failure(worker, broker, queue):
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [{"do": "conflict"}])
    wait_for(worker(), "dead_lettered")
    assert broker.value("counts", queue) == 10 * 100
    assert outputs(broker, queue) == []


def test_a_repeated_once_key_has_one_effect(worker, broker, queue):
    first = broker.push(queue, [{"once": queue}, {"once": queue}])[0]
    broker.push(queue, [{"once": queue}])
    wait_for(worker("batch=2"), "committed", 3)
    (result,) = broker.payloads(queue + ".out", queue)
    # The same marker and key as in the other SDKs.
    assert broker.value("queen-once", f"g%2F1/{queue}") is True
    assert result["key"] == f"{GROUP}:{first['message_id']}"


def test_large_integers_and_the_trace_reach_a_reminder_a_day_later(worker, manual, queue):
    trace = {"traceparent": f"00-{'a' * 32}-{'b' * 16}-01"}
    manual.push(queue, [{"remind": 9007199254740993}, {"do": "recur"}], headers=trace)
    wait_for(worker(server=manual.url), "committed", 2)
    assert manual.api(f"timers/{queue}.out/tick")["every"] == 3600_000
    manual.api("admin/clock", {"advanceMs": 24 * 3600_000})
    (reminder,) = eventually(lambda: manual.records(queue + ".reminders", queue))
    assert reminder["payload"] == manual.value("values", queue) == 9007199254740993
    assert reminder["headers"] == manual.records(queue + ".out", queue)[0]["headers"] == trace


def test_a_transaction_id_that_repeats_in_a_batch_skips_no_step(worker, broker, queue):
    broker.configure(queue, dedupWindowSeconds=0)
    for payload in {"n": 0}, {"do": "reject"}, {"n": 1}:
        broker.push(queue, [payload], transactionId="same")
    wait_for(worker("concurrency=1"), "committed", 2)
    assert outputs(broker, queue) == in_order(2)


def test_refused_access_ends_the_worker(processes, worker):
    node = Broker(processes, JWT_ENABLED="true", JWT_SECRET=JWT_SECRET).wait_until_healthy()
    assert worker(server=node.url).exit_code() == 1


def test_sigterm_under_load_leaves_no_lease_and_spends_no_retry(worker, broker, queue):
    partitions = [f"p{n}" for n in range(10)]
    broker.configure(queue, retryLimit=0)
    for partition in partitions:
        broker.push(queue, numbered(300), partition)
    program = worker("batch=5")
    wait_for(program, "committed", 50)
    program.terminate()
    assert program.exit_code() == 0
    assert {row["state"] for row in broker.waiting(queue, GROUP)} <= {"ready"}
    assert broker.dead_letters(queue) == []
    counts = [broker.value("counts", partition) for partition in partitions]
    assert sum(count or 0 for count in counts) >= 50


def test_state_is_exact_when_workers_and_the_leader_are_killed(processes, worker, queue):
    """QUEEN_FULL_SIZE=1 runs 100,000 messages over 1,000 partitions."""
    partitions = [f"p{n}" for n in range(1000 if FULL_SIZE else 20)]
    cluster = Cluster(processes)
    leader = cluster.leader()
    for partition in partitions:
        leader.push(queue, numbered(100), partition)
    numbers = itertools.count()

    def lossy_proxy(request):
        number = next(numbers)
        response = forward(cluster.nodes[number % len(cluster.nodes)], request)
        return None if number % 50 == 49 else response

    options = ["lease_s=2", "batch=10"]
    with Endpoint(lossy_proxy) as front:
        doomed = worker(*options, server=cluster.url)
        wait_for(doomed, "committed", 100)
        doomed.kill()
        wait_for(worker(*options, server=front.url), "committed", 100)
        leader.restart()
        leader = cluster.leader()
        for partition in partitions:
            eventually(lambda: leader.value("counts", partition) == 100)
            assert outputs(leader, queue, partition) == in_order(100)
