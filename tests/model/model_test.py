"""Short seeded runs of the reference model against this build, and tests of the model's tools."""

import os
from datetime import datetime

import pytest

from queen_model import cron
from queen_model.__main__ import write_script
from queen_model.clock import LONG_MS, START_TIMES
from queen_model.core import SECOND, STEP_KINDS, Difference, iso, microseconds
from queen_model.node import Setup
from queen_model.options import MIB
from queen_model.runner import FEATURES, Outcome, explore, replay, shrink

PRODUCTION = {"tls": True, "tokens": True, "encryption": True, "cores": 4, "counters": True}


@pytest.fixture
def queend():
    return os.environ.get("QUEEND") or pytest.skip("QUEEND does not name the broker to test")


def require_agreement(setup, outcome, directory):
    if outcome.difference:
        season = outcome.season
        outcome = shrink(outcome, lambda steps: replay(setup, season, steps), runs_max=40)
        write_script(directory / "script.jsonl", outcome)
        script = (directory / "script.jsonl").read_text()
        pytest.fail(
            f"{outcome.difference}\nScript for `python3 -m queen_model --replay`:\n{script}"
        )


def run_script(queend, steps, directory):
    """Requires that every step runs and agrees with the model. Returns the requests."""
    setup = Setup(queend)
    numbered = [{"id": number, **step} for number, step in enumerate(steps)]
    outcome = replay(setup, min(START_TIMES), numbered)
    require_agreement(setup, outcome, directory)
    assert len(outcome.steps) == len(steps)
    return outcome.requests


@pytest.mark.parametrize("seed", range(1, 9))
def test_a_random_half_of_the_features_agrees_with_the_model(queend, seed, tmp_path):
    setup = Setup(queend, **(PRODUCTION if seed % 2 else {}))
    require_agreement(setup, explore(setup, seed, 400), tmp_path)


def test_all_features_agree_with_the_model_in_the_production_setup(queend, tmp_path):
    setup = Setup(queend, **PRODUCTION, views_every=5)
    outcome = explore(setup, 100, 2000, FEATURES)
    require_agreement(setup, outcome, tmp_path)
    exercised = {STEP_KINDS[op].feature for op in outcome.counts()}
    assert exercised == {kind.feature for kind in STEP_KINDS.values()}


def test_acks_of_reused_ids_agree_with_the_model(queend, tmp_path):
    def push(name):
        item = {"queue": "q", "partition": "p", "transactionId": name, "payload": {"v": 0}}
        return {"op": "push", "items": [item]}

    def ack(pop, index, **fields):
        return {"op": "ack", "acks": [{"pop": pop, "index": index, "status": "completed"} | fields]}

    pop = {"op": "pop", "queue": "q", "group": "g0", "batch": 10, "start": "all"}
    steps = [{"op": "configure", "queue": "q", "options": {"dedupWindowSeconds": 0}}]
    steps += [push(name) for name in ("d0", "d1", "d0", "d2", "d1")]
    first = len(steps)
    steps += [pop, ack(first, 0), ack(first, 1), ack(first, 0, withoutLease=True)]
    steps += [pop, ack(first, 0), ack(len(steps), 0)]
    run_script(queend, steps, tmp_path)


def test_completing_a_waiting_message_shortens_its_backoff_to_the_first_delay(queend, tmp_path):
    def ack(pop, status, **fields):
        return {"op": "ack", "acks": [{"pop": pop, "index": 0, "status": status} | fields]}

    items = [{"queue": "q", "partition": "p", "transactionId": name, "payload": 0} for name in "ab"]
    pop = {"op": "pop", "queue": "q", "group": "g0", "batch": 1, "start": "all"}
    first_delay = {"op": "advance", "ms": 1000}
    steps = [
        {"op": "configure", "queue": "q", "options": {"retryDelay": 1000, "retryBackoff": 10}},
        {"op": "push", "items": items},
        *(pop, ack(2, "failed"), first_delay),
        *(pop, ack(5, "failed"), ack(5, "completed", withoutLease=True)),
        *(pop, first_delay, pop),
    ]
    requests = run_script(queend, steps, tmp_path)
    statuses = [status for _, path, _, status, _ in requests if path.startswith("/pop")]
    assert statuses == [200, 200, 204, 200]


def test_a_recreated_group_does_not_wait_for_the_delay_of_a_later_message(queend, tmp_path):
    def push(name):
        item = {"queue": "q", "partition": "p", "transactionId": name, "payload": 0}
        return {"op": "push", "items": [item]}

    pop = {"op": "pop", "queue": "q", "group": "g0", "batch": 1}
    steps = [
        {"op": "configure", "queue": "q", "options": {"delayedProcessing": 5}},
        *(push("due"), {"op": "advance", "ms": 60_000}, push("delayed")),
        pop | {"start": 3},
        {"op": "delete_group", "queue": "q", "group": "g0"},
        pop | {"start": "all"},
    ]
    assert run_script(queend, steps, tmp_path)[-1][4]["messages"][0]["transactionId"] == "due"


def test_a_timer_that_a_full_queue_refused_fires_once_erasure_has_made_room(queend, tmp_path):
    options = {"maxStoredBytes": MIB, "maxWaitTimeSeconds": 30, "dedupWindowSeconds": 0}
    target = {"queue": "q", "timerKey": "t0"}
    timer = target | {"op": "schedule", "partition": "p0", "txn": "t", "payload": 0, "delayMs": 1}
    steps = [
        {"op": "configure", "queue": "q", "options": options},
        {"op": "fill", "queue": "q", "partition": "p0", "room": 0},
        {"op": "timer", "timer": timer},
        {"op": "advance", "ms": 899_000},
        {"op": "read_timer", **target},
        {"op": "advance", "ms": 100_000},
        {"op": "read_timer", **target},
    ]
    requests = run_script(queend, steps, tmp_path)
    rows = [response for _, path, _, _, response in requests if path == "/timers/q/t0"]
    assert rows[0]["attempts"] == 1 and not rows[-1]["found"]


def test_removed_messages_are_erased_after_retention_is_switched_off(queend, tmp_path):
    options = {"maxStoredBytes": MIB, "idlePartitionSeconds": 60, "maxWaitTimeSeconds": 30}
    steps = [
        {"op": "configure", "queue": "q", "options": options},
        {"op": "fill", "queue": "q", "partition": "p0", "room": 0},
        {"op": "advance", "ms": 60_000},
        {"op": "configure", "queue": "q", "options": {"maxWaitTimeSeconds": 0}},
        {"op": "advance", "ms": LONG_MS},
    ]
    detail = run_script(queend, steps, tmp_path)[-1][4]
    assert (detail["storedBytes"], detail["partitions"]) == (0, [])


def test_a_group_receives_the_messages_of_a_partition_that_was_created_again(queend, tmp_path):
    options = {"unordered": True, "completedRetentionSeconds": 5, "dedupWindowSeconds": 0}
    item = {"queue": "q", "partition": "p0", "transactionId": "m", "payload": 0}
    pop = {"op": "pop", "queue": "q", "group": "g0", "batch": 1, "start": "all", "autoAck": True}
    job = [{"op": "push", "items": [item]}, pop, {"op": "advance", "ms": LONG_MS}]
    steps = [{"op": "configure", "queue": "q", "options": options}, *job, *job]
    requests = run_script(queend, steps, tmp_path)
    first, second = [each[4]["messages"][0] for each in requests if each[1].startswith("/pop")]
    assert first["partitionId"] != second["partitionId"] and second["offset"] == 0


def test_a_key_keeps_its_priority_when_its_lease_has_expired(queend, tmp_path):
    def push(partition):
        item = {"queue": "q", "partition": partition, "transactionId": "m", "payload": 0}
        return {"op": "push", "items": [item]}

    limits = {"concurrency": 1, "rate": {"messages": 25}}
    policy = {"perKey": limits, "keys": {"p0": {"priority": 9}}}
    pop = {"op": "pop", "queue": "q", "group": "g0", "batch": 1, "start": "all", "leaseSeconds": 30}
    steps = [push("p0"), {"op": "put_flow", "queue": "q", "group": "g0", "policy": policy}, pop]
    steps += [push("p1"), {"op": "advance", "ms": 31_000}, pop]
    assert run_script(queend, steps, tmp_path)[-1][4]["partition"] == "p0"


def test_a_key_keeps_its_priority_behind_a_copy_for_another_group(queend, tmp_path):
    def push(partition, name):
        item = {"queue": "q", "partition": partition, "transactionId": name, "payload": 0}
        return {"op": "push", "items": [item]}

    pop = {"op": "pop", "queue": "q", "group": "g1", "batch": 1, "start": "all"}
    steps = [push("p0", "m0"), pop | {"group": "g0"}, pop | {"autoAck": True}]
    steps += [
        {"op": "ack", "acks": [{"pop": 1, "index": 0, "status": "dlq"}]},
        {
            "op": "put_flow",
            "queue": "q",
            "group": "g1",
            "policy": {"keys": {"p0": {"priority": 9}}},
        },
        {"op": "replay", "queue": "q", "index": 0, "deliverTo": "group"},
        *(push("p0", "m1"), push("p1", "m2"), pop),
    ]
    assert run_script(queend, steps, tmp_path)[-1][4]["partition"] == "p0"


def test_the_shrinker_keeps_only_the_steps_and_items_that_cause_the_difference():
    def run(steps):
        items = [item for step in steps for item in step["items"]]
        rule = "found" if {7, 40} <= set(items) else "another rule"
        return Outcome("friday", steps, Difference(rule, "") if 40 in items else None)

    steps = [{"op": "push", "items": [number, 100 + number]} for number in range(41)]
    assert [step["items"] for step in shrink(run(steps), run).steps] == [[7], [40]]


@pytest.mark.parametrize(
    "line, after, expected",
    [
        ("*/30 * * * *", "2037-10-25T00:30Z", "2037-10-25T01:00"),  # in the repeated hour
        ("30 2 * * *", "2037-10-25T00:30Z", "2037-10-26T01:30"),  # only once that night
        ("30 2 * * *", "2037-03-29T00:00Z", "2037-03-29T01:00"),  # at the end of the gap
        ("0 1 * * sat-sun", "2037-07-04T12:00Z", "2037-07-04T23:00"),
    ],
)
def test_the_cron_model_follows_clock_changes_in_berlin(line, after, expected):
    minute = microseconds(datetime.fromisoformat(after)) // (60 * SECOND)
    assert iso(cron.next_run(line, "Europe/Berlin", minute)).startswith(expected)
