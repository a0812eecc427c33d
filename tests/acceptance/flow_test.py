"""Rate and concurrency limits, fairness and priority. Workers know nothing of the policy."""

import collections
import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import pytest
from queen_testing import DEADLINE_S, FULL_SIZE, Cluster, Processes, eventually
from queen_testing.jobs import GROUP, JobClient, ack, to_micros
from queen_testing.threads import in_parallel, repeating

from queen_sdk import QueenError


class Delivery(NamedTuple):
    """The leader granted the lease at some moment between the two times."""

    key: str
    requested_at: float
    received_at: float


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Order is approximate after an election, so load on the machine must not cause one."""
    with Processes(tmp_path_factory.mktemp("cluster"), in_memory=True) as processes:
        deployment = Cluster(processes, 3, QUEEN_RAFT_ELECTION_MS="3000")
        deployment.settle_leadership()
        yield deployment


def key_of(partition):
    return partition.split("/")[0]


def pop_one(queen, queue):
    """Returns no message if the wait ends, or if no node can answer."""
    consumer = queen.queue(queue).group(GROUP).subscription_mode("all").batch(1).partitions(1)
    try:
        return consumer.timeout_millis(500).pop()
    except QueenError as error:
        if getattr(error, "status", 503) != 503:
            raise
        return []


def complete(queen, messages):
    """An ack that a kill interrupts leaves a lease, which expires or stays."""
    try:
        queen.ack(messages)
    except QueenError as error:
        if getattr(error, "status", 503) != 503:
            raise


def wait_for_more(history, count):
    target = len(history) + count
    eventually(lambda: len(history) >= target)


def largest_excess(grants, per_second):
    """The most by which the grants in any interval exceed what accrues in that interval.

    Each grant is the pair of its earliest and latest possible time, in seconds.
    """
    by_latest = sorted(grants, key=lambda grant: grant[1])
    excess = 0
    for start, _ in grants:
        ends = (latest for earliest, latest in by_latest if earliest >= start)
        for count, end in enumerate(ends, 1):
            excess = max(excess, count - (end - start) * per_second)
    return excess


def largest_overlap(intervals):
    changes = [(start, 1) for start, end in intervals if start < end]
    changes += [(end, -1) for start, end in intervals if start < end]
    return max(itertools.accumulate((change for _, change in sorted(changes)), initial=0))


def test_the_checkers_find_a_burst_and_an_overlap():
    assert largest_excess([(0, 0), (1, 1), (2, 2)], 1) == 1
    assert largest_excess([(0, 0), (5, 5), (5, 5), (5, 6), (9, 9)], 1) == 2
    assert largest_overlap([(0, 1), (1, 2), (3, 0)]) == 1
    assert largest_overlap([(0, 9), (1, 3), (2, 4), (4, 5)]) == 3


def test_no_interval_exceeds_the_rate_across_leader_kills(deploy, connect):
    kills, per_leader = (5, 150) if FULL_SIZE else (2, 40)
    per_second, burst, lease_s = 50, 5, 3600
    # A new leader adds this skew to older leases, whose expiry would then not tell their grant.
    deployment = deploy(3, secure=True, QUEEN_RAFT_MAX_CLOCK_SKEW_MS="0")
    api, queen = JobClient(deployment), connect(deployment)
    api.configure("calls", unordered=True, leaseTime=lease_s)
    api.set_flow("calls", rate={"messages": per_second})
    assert api.flow("calls")["flow"]["rate"]["burst"] == burst
    api.push("calls", range(20_000 if FULL_SIZE else 5000))
    observers = [JobClient(deployment, worker) for worker in range(20)]
    seen_by_workers, granted_at = [], []

    def work(worker):
        requested_at = time.monotonic()
        for message in pop_one(queen, "calls"):
            seen_by_workers.append((requested_at, time.monotonic()))
            path = "pop/queue/calls/partition/" + message.partition.replace("/", "%2F")
            [row] = observers[worker].call(path, consumerGroup=GROUP, explain="true")["partitions"]
            assert row["leaseId"] == message.lease_id
            granted_at.append(to_micros(row["until"]) - lease_s * 1_000_000)
            complete(queen, [message])

    with repeating(len(observers), work):
        for _ in range(kills):
            wait_for_more(granted_at, per_leader)
            deployment.kill_leader()
        wait_for_more(granted_at, per_leader)
    assert largest_excess(seen_by_workers, per_second) <= burst
    by_leader = [((micros - granted_at[0]) / 1e6,) * 2 for micros in granted_at]
    assert largest_excess(by_leader, per_second) <= burst + 1e-6


def limit_concurrency(api, lease_s):
    api.configure("calls", unordered=True, leaseTime=lease_s, deliveryLimit=0)
    api.set_flow("calls", concurrency=10, keySeparator="/", perKey={"concurrency": 2})


def test_workers_never_hold_more_leases_than_allowed_through_expiries_and_kills(deploy, connect):
    kills, per_leader = (5, 300) if FULL_SIZE else (1, 50)
    lease_s = 2
    deployment = deploy(3)
    api, queen = JobClient(deployment), connect(deployment)
    limit_concurrency(api, lease_s)
    for key in range(8):
        api.push("calls", range(2000 if FULL_SIZE else 600), f"key{key}")
    held, redelivered, deliveries = [], [], itertools.count()

    def work(_):
        requested_at = time.monotonic()
        for message in pop_one(queen, "calls"):
            # The lease is certainly live from here until its ack is sent or it may have expired.
            received_at, live_until = time.monotonic(), requested_at + lease_s
            if message.delivery_attempt > 1:
                redelivered.append(message.partition)
            if next(deliveries) % 25:
                time.sleep(0.1)  # the job
                live_until = min(live_until, time.monotonic())
                complete(queen, [message])
            held.append((key_of(message.partition), (received_at, live_until)))

    with repeating(64, work):
        for fault in [deployment.kill_leader] * kills + [deployment.restart_all]:
            wait_for_more(held, per_leader)
            fault()
        wait_for_more(held, per_leader)
        eventually(lambda: redelivered)
    assert 1 < largest_overlap([interval for _, interval in held]) <= 10
    for key in {key for key, _ in held}:
        assert largest_overlap([interval for owner, interval in held if owner == key]) <= 2


def test_a_new_leader_counts_the_leases_that_are_still_held(deploy):
    deployment = deploy(3)
    api = JobClient(deployment)
    limit_concurrency(api, lease_s=3600)
    held = []

    def pop_with_all_workers():
        for messages in in_parallel(64, lambda node: JobClient(deployment, node).pop("calls", 1)):
            held.extend(messages)
        return len(held)

    def assert_exactly_held(count):
        eventually(lambda: pop_with_all_workers() >= count)
        assert pop_with_all_workers() == api.flow("calls")["leased"] == count
        assert max(collections.Counter(key_of(each["partition"]) for each in held).values()) == 2

    # With three keys only their own limits hold, and with eight also that of the group.
    phases = (range(3), 6, deployment.restart_all), (range(3, 8), 10, deployment.kill_leader)
    for keys, count, fault in phases:
        for key in keys:
            api.push("calls", range(20), f"key{key}")
        assert_exactly_held(count)
        fault()
        assert_exactly_held(count)
        api.commit([ack(held.pop(0))])
        assert_exactly_held(count)


def test_a_key_with_a_large_backlog_does_not_hide_another(cluster):
    api = JobClient(cluster)
    api.configure("crowded", unordered=True)
    api.set_flow("crowded", keySeparator="/")
    api.push("crowded", range(200_000 if FULL_SIZE else 5000), "large")

    def next_key():
        [message] = eventually(lambda: api.pop("crowded", 1))
        api.commit([ack(message)])
        return key_of(message["partition"])

    for number in range(2):
        assert {next_key() for _ in range(20)} == {"large"}
        api.push("crowded", [number], "small")
        assert "small" in [next_key() for _ in range(10)]

    # A policy that is set later must find the newest partition behind the whole backlog.
    api.call(f"consumer-groups/{GROUP}/queues/crowded/flow", method="DELETE")
    api.push("crowded", [0], "late")
    api.set_flow("crowded", keySeparator="/")
    assert "late" in [next_key() for _ in range(10)]


def test_keys_share_messages_in_proportion_to_their_weights(cluster):
    total = 10_000 if FULL_SIZE else 1000
    api = JobClient(cluster)
    api.configure("weighted")
    keys = {"heavy": {"weight": 3}, "light": {"weight": 1}}
    api.set_flow("weighted", keySeparator="/", keys=keys)
    # The keys' partitions differ in size, so shares that counted leases would be wrong.
    for key, size in ("light", 2), ("heavy", 4):
        for first in range(0, total, 1000):
            partitions = [f"{key}/{number // size}" for number in range(first, first + 1000)]
            items = [{"queue": "weighted", "partition": name, "payload": 1} for name in partitions]
            api.call("push", {"items": items})
    delivered = []

    def work_until(own, count):
        while len(delivered) < count:
            messages = eventually(lambda: own.pop("weighted", 4, partitions=1))
            delivered.extend([key_of(each["partition"]) for each in messages])
            own.commit([ack(each) for each in messages])

    # One worker finishes, because the pops in flight at the end are a large share of a small run.
    in_parallel(6, lambda worker: work_until(JobClient(cluster, worker), total - 100))
    work_until(api, total)
    assert delivered.count("heavy") / delivered.count("light") == pytest.approx(3, rel=0.05)


def test_no_lower_key_is_served_while_an_urgent_key_has_messages(cluster):
    rounds, urgent, workers = (10, 300, 8) if FULL_SIZE else (3, 60, 8)
    api = JobClient(cluster)
    api.configure("ranked", unordered=True)
    # The largest weight must not help a key of lower priority.
    keys = {"urgent": {"priority": 9}, "high": {"priority": 8, "weight": 1000}}
    api.set_flow("ranked", keySeparator="/", keys=keys)
    for key in "normal", "high":
        api.push("ranked", range(rounds * workers), key)

    def work_until_a_lower_key(worker):
        own, deliveries = JobClient(cluster, worker), []
        while not deliveries or deliveries[-1].key == "urgent":
            requested_at = time.monotonic()
            [message] = eventually(lambda: own.pop("ranked", 1))
            key = key_of(message["partition"])
            deliveries.append(Delivery(key, requested_at, time.monotonic()))
            own.commit([ack(message)])
        return deliveries

    for number in range(rounds):
        api.push("ranked", range(number * urgent, (number + 1) * urgent), "urgent")
        deliveries = sum(in_parallel(workers, work_until_a_lower_key), [])
        counts = collections.Counter(each.key for each in deliveries)
        assert counts == {"urgent": urgent, "high": workers}
        last_urgent = max(each.requested_at for each in deliveries if each.key == "urgent")
        assert all(each.received_at > last_urgent for each in deliveries if each.key != "urgent")


@pytest.mark.parametrize("scope", ["group", "key"])
def test_a_waiting_pop_is_answered_when_its_token_accrues(deploy, connect, scope):
    deployment = deploy(QUEEN_CLOCK="manual")
    api, node, queen = JobClient(deployment), deployment.nodes[0], connect(deployment)
    api.configure("calls", unordered=True, leaseTime=3600)
    limit = {"rate": {"messages": 2, "perMs": 60_000}}
    api.set_flow("calls", keySeparator="/", **(limit if scope == "group" else {"perKey": limit}))
    api.push("calls", range(4))
    consumer = queen.queue("calls").group(GROUP).subscription_mode("all").timeout_millis(60_000)
    assert len(consumer.pop()) == 1

    def until_times(state):
        return [to_micros(row["until"]) for row in api.explain("calls") if row["state"] == state]

    with ThreadPoolExecutor(1) as pool:
        for waiting in 3, 2, 1:
            token_at = api.advance(0) + 30_000_000
            answer = pool.submit(consumer.pop)
            eventually(lambda: node.metric("queen_http_parked_pops") == 1)
            api.advance(29_999)
            assert until_times("rate limit") == [token_at] * waiting
            assert not answer.done()
            api.advance(1)
            assert len(answer.result(DEADLINE_S)) == 1
            assert max(until_times("leased")) == token_at + 3600_000_000
    assert node.metric("queen_consumer_group_throttled_seconds_total") == pytest.approx(90)
