"""The leader's reports of a job's name that is used again, and the bounds of timers' marks."""

import uuid

import pytest
from queen_testing import Broker, Cluster, Processes, StatusError, eventually
from queen_testing.faulty_broker import FaultyBroker
from queen_testing.jobs import JobClient, ack
from queen_testing.releases import held_at, upgrade

MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS
CANCELLED, DEAD = "pushed again after its cancellation", "pushed again after it died"
LOGGED = {"quiet": True, "QUEEN_CLOCK": "manual", "LOG_LEVEL": "info"}


@pytest.fixture(scope="module")
def single():
    with Processes(in_memory=True) as processes:
        yield Cluster(processes, 1, **LOGGED)


@pytest.fixture
def jobs(single):
    return JobClient(single)


@pytest.fixture
def queue(jobs):
    jobs.configure(name := str(uuid.uuid4()), unordered=True)
    return name


def delayed(queue, job_id="0", **fields):
    timer = {"op": "ensure", "queue": queue, "timerKey": f"Default/{job_id}", "txn": job_id}
    if fields.get("op") == "cancel":
        return timer | fields
    return {**timer, "data": 0, "delayMs": 24 * HOUR_MS, **fields}


def schedule(jobs, queue, job_id="0", **fields):
    response = jobs.call("timers", {"operations": [delayed(queue, job_id, **fields)]})
    return response["results"][0]["status"]


def cancel(jobs, queue, job_id="0", route="jobs"):
    jobs.call(f"{route}/{queue}/Default/{job_id}", method="DELETE")


def reports(jobs, queue, text):
    """Counts the queue's lines, once a line that follows them has been written."""
    schedule(jobs, queue, last := f"dlq:{uuid.uuid4()}")
    jobs.nodes[0].wait_for_log(last)
    lines = jobs.nodes[0].process.output.read_text().splitlines()
    return sum(f'queue "{queue}"' in line and text in line for line in lines)


PUSHES = {
    "delayed push": schedule,
    "delayed outbox row": lambda jobs, queue: schedule(jobs, queue, dedupId=str(uuid.uuid4())),
    "push": lambda jobs, queue: jobs.push(queue, range(1)),
    "outbox row": lambda jobs, queue: jobs.commit([push_operation(queue)]),
}


def push_operation(queue):
    return {"type": "push", "queue": queue, "transactionId": "0", "payload": 0}


@pytest.mark.parametrize("push", PUSHES)
@pytest.mark.parametrize("state", ["scheduled", "timer", "waiting", "next run"])
def test_a_job_that_returns_after_its_cancellation_is_logged(jobs, queue, state, push):
    if state in ("scheduled", "timer"):
        schedule(jobs, queue)
    else:
        jobs.configure(queue, dedupWindowSeconds=0)
        jobs.push(queue, range(1))
    if state == "next run":
        jobs.drain(queue)
        schedule(jobs, queue)
    cancel(jobs, queue, route="timers" if state == "timer" else "jobs")
    PUSHES[push](jobs, queue)
    jobs.advance(24 * HOUR_MS)
    eventually(lambda: jobs.drain(queue) == ["0"])
    assert reports(jobs, queue, CANCELLED) == 1


@pytest.mark.parametrize("window_s, kept_ms", [(0, 10 * MINUTE_MS), (3600, HOUR_MS)])
def test_a_cancellation_is_remembered_for_the_dedup_window(jobs, queue, window_s, kept_ms):
    jobs.configure(queue, dedupWindowSeconds=window_s)
    for job_id in "01":
        schedule(jobs, queue, job_id)
        cancel(jobs, queue, job_id)
    for job_id, wait_ms in ("0", kept_ms - 1), ("1", 1):
        jobs.advance(wait_ms)
        schedule(jobs, queue, job_id)
        assert reports(jobs, queue, CANCELLED) == 1


def test_a_cancelled_job_that_a_repeated_step_renames_is_logged(jobs, queue):
    first, repeat = (f"{time}-12ec-88f6-b5e8-505a2b2d6957" for time in ("01980000", "01990000"))
    schedule(jobs, queue, first, op="schedule")
    cancel(jobs, queue, first)
    schedule(jobs, queue, repeat, op="schedule")
    assert reports(jobs, queue, f'{repeat}": {CANCELLED}') == 1


def test_a_request_that_revives_no_job_is_not_logged(jobs, queue):
    schedule(jobs, queue)
    jobs.commit([push_operation(queue)], timers=[delayed(queue, op="cancel")])
    cancel(jobs, queue)
    jobs.push(queue, range(1))
    schedule(jobs, queue, "1")
    cancel(jobs, queue, "1")
    rolled_back = {"operations": [push_operation(queue)], "timers": [delayed(queue, "1")]}
    assert jobs.call("transaction", rolled_back)["reason"] == "duplicate"
    schedule(jobs, queue, "2")
    assert reports(jobs, queue, "pushed again") == 0


def test_the_reports_are_limited_and_say_so(jobs, queue):
    jobs.advance(MINUTE_MS)
    for op in "ensure", "cancel", "ensure":
        jobs.call("timers", {"operations": [delayed(queue, str(n), op=op) for n in range(150)]})
    assert [reports(jobs, queue, text) for text in (CANCELLED, "are suppressed")] == [100, 1]
    jobs.advance(MINUTE_MS)


@pytest.mark.parametrize("push", PUSHES)
@pytest.mark.parametrize("outcome", ["dlq", "completed"])
def test_a_job_that_hides_a_dead_job_is_logged(jobs, queue, outcome, push):
    jobs.configure(queue, dedupWindowSeconds=0)
    jobs.push(queue, range(1))
    jobs.commit([ack(jobs.pop(queue)[0], outcome)])
    PUSHES[push](jobs, queue)
    assert jobs.call(f"jobs/{queue}/Default/0")["status"] != "dead"
    assert reports(jobs, queue, f'{DEAD} in group "workers"') == (outcome == "dlq")


def test_a_timer_that_hides_a_dead_job_when_it_fires_is_logged(jobs, queue):
    jobs.configure(queue, dedupWindowSeconds=0)
    jobs.push(queue, range(1))
    schedule(jobs, queue, delayMs=1)
    jobs.commit([ack(jobs.pop(queue)[0], "dlq")])
    jobs.advance(1)
    eventually(lambda: reports(jobs, queue, DEAD) == 1)


def test_a_duplicate_or_a_retry_of_a_dead_job_is_not_logged(jobs, queue):
    jobs.push(queue, range(1))
    jobs.commit([ack(jobs.pop(queue)[0], "dlq")])
    jobs.push(queue, range(1))
    assert schedule(jobs, queue) == "kept"
    assert jobs.call(f"jobs/{queue}/retry", {"all": True, "dead": True})["retried"] == 1
    assert reports(jobs, queue, DEAD) == 0


def test_a_replay_of_a_delayed_job_says_when_the_job_became_due(jobs, queue):
    schedule(jobs, queue)
    jobs.advance(24 * HOUR_MS)
    [original] = message = eventually(lambda: jobs.pop(queue))
    for _ in range(2):
        jobs.commit([ack(message[0], "dlq")])
        jobs.advance(1)
        jobs.call(f"jobs/{queue}/retry", {"all": True, "dead": True})
        message = jobs.pop(queue)
        assert message[0]["replayOf"]["createdAt"] == original["createdAt"]


def test_a_replay_omits_a_time_that_was_not_recorded(processes):
    """Level 6 stores it only in the message. A later time would hide the replay's age."""
    node = Broker(processes, QUEEN_CLOCK="manual", **held_at(6))
    node.configure("erased", retentionEnabled=True, retentionSeconds=120, dedupWindowSeconds=0)
    originals = {}
    for queue in "erased", "retained":
        node.push(queue, [1])
        node.advance(MINUTE_MS)
        [originals[queue]] = node.pop(queue)
        node.api("ack", originals[queue] | {"status": "dlq"})
    node.advance(30 * MINUTE_MS)  # the listing covers the last hour
    eventually(lambda: not node.api("messages", queue="erased")["messages"])
    upgrade(node).wait_until_healthy()
    for queue, created_at in ("erased", None), ("retained", originals["retained"]["createdAt"]):
        node.api("dlq/replay", {"queue": queue})
        [copy] = node.pop(queue)
        assert copy["replayOf"].get("createdAt") == created_at


def drain(node, queue, group):
    """The payloads that a conflating group receives."""
    received = []
    terms = {"consumerGroup": group, "subscriptionMode": "all", "conflation": "true"}
    for _ in range(10):
        for message in node.pop(queue, **terms):
            received.append(message["data"])
            node.api("ack", message | {"status": "completed"})
    return received


def dead_letters(node, *payloads):
    """Returns a function that replays one of them to the partition `prices`."""
    for data in payloads:
        node.push("failed", [data])
        node.api("ack", node.pop("failed")[0] | {"status": "dlq"})
        node.advance(1000)
    ids = {letter["data"]: letter["id"] for letter in node.api("dlq", queue="failed")["messages"]}
    target = {"queue": "prices", "partition": "prices"}
    return lambda data: node.api(f"dlq/{ids[data]}/replay", target)


@pytest.mark.parametrize("order", [["old", "new"], ["new", "old"]], ids="-".join)
def test_copies_in_another_partition_are_as_old_as_their_originals(deploy, order):
    node = deploy(QUEEN_CLOCK="manual", secure=True).nodes[0]
    replay = dead_letters(node, "old", "new")
    for data in order:
        replay(data)
    assert drain(node, "prices", "g") == ["new"]


@pytest.mark.parametrize("replays_old", ["never", "before the removal", "after the removal"])
def test_conflation_warns_if_a_removal_makes_it_skip_a_copy(deploy, replays_old):
    node = deploy(**LOGGED).nodes[0]
    node.configure("prices", retentionEnabled=True, retentionSeconds=2400, dedupWindowSeconds=0)
    replay = dead_letters(node, "removed", "old", "new")
    replay("removed")
    node.advance(25 * MINUTE_MS)
    retained = ["new", "old"] if replays_old == "before the removal" else ["new"]
    for data in retained:
        replay(data)
    node.advance(25 * MINUTE_MS)
    eventually(lambda: len(node.api("messages", queue="prices")["messages"]) == len(retained))
    if replays_old == "after the removal":
        replay("old")
        assert drain(node, "prices", "g") == ["new"]
    else:
        assert drain(node, "prices", "g") == []
        node.wait_for_log(f"skips a replayed dead letter before offset {len(retained) + 1}")


@pytest.mark.parametrize("newer_first", [True, False])
def test_a_replay_without_a_recorded_time_hides_no_newer_message(processes, newer_first):
    """It is skipped only for a message that is known to be newer, however often it fails."""
    node = Broker(processes, QUEEN_CLOCK="manual", **held_at(6))
    node.configure("erased", retentionEnabled=True, retentionSeconds=120, dedupWindowSeconds=0)
    node.push("erased", ["old"])
    node.advance(1000)
    if newer_first:
        node.push("prices", ["new"])
    node.advance(1000)
    node.api("ack", node.pop("erased")[0] | {"status": "dlq"})
    node.advance(30 * MINUTE_MS)  # the listing covers the last hour
    eventually(lambda: not node.api("messages", queue="erased")["messages"])
    upgrade(node).wait_until_healthy()
    if not newer_first:
        node.api("dlq/replay", {"queue": "erased"})
        node.advance(1000)
        node.push("prices", ["new"])
        node.advance(1000)
        node.api("ack", node.pop("erased")[0] | {"status": "dlq"})
    [letter] = node.api("dlq", queue="erased")["messages"]
    node.api(f"dlq/{letter['id']}/replay", {"queue": "prices", "partition": "prices"})
    assert node.payloads("prices", "prices") == ["new", "old"]
    assert drain(node, "prices", "g") == (["new", "old"] if newer_first else ["new"])


@pytest.mark.parametrize("conflation", ["true", "false"])
def test_conflation_does_not_guess_the_age_of_a_replayed_timer(processes, conflation):
    """The message of a timer gets its id long before it enters the queue."""
    node = Broker(processes, QUEEN_CLOCK="manual", **held_at(6))
    node.configure("erased", retentionEnabled=True, retentionSeconds=120, dedupWindowSeconds=0)
    timer = {"op": "schedule", "queue": "erased", "timerKey": "k", "delayMs": 5000, "txn": "t"}
    node.api("timers", {"operations": [timer | {"data": "new"}]})
    node.advance(1000)
    node.push("prices", ["old"])
    assert node.pop("prices", consumerGroup="g", subscriptionMode="all", conflation=conflation)
    node.advance(5000)
    node.api("ack", eventually(lambda: node.pop("erased"))[0] | {"status": "dlq"})
    node.advance(30 * MINUTE_MS)  # the listing covers the last hour
    eventually(lambda: not node.api("messages", queue="erased")["messages"])
    upgrade(node).wait_until_healthy()
    [letter] = node.api("dlq", queue="erased")["messages"]
    replay = f"dlq/{letter['id']}/replay", {"queue": "prices", "partition": "prices"}
    if conflation == "true":
        with pytest.raises(StatusError, match="push time was not recorded"):
            node.api(*replay)
        assert node.api("dlq", queue="erased")["messages"] == [letter]
    else:
        node.api(*replay)
        assert node.payloads("prices", "prices") == ["old", "new"]
        assert drain(node, "prices", "later") == ["old", "new"]


@pytest.mark.parametrize("order", [["failed", "other"], ["other", "failed"]], ids="-".join)
@pytest.mark.parametrize("route", ["bulk", "single"])
def test_a_dead_letter_without_an_offset_keeps_its_place_for_conflation(processes, order, route):
    node = Broker(processes, QUEEN_CLOCK="manual", **held_at(2))
    for data in order:
        node.push("prices", [data])
        node.advance(1000)
    for data in order:
        status = "dlq" if data == "failed" else "completed"
        node.api("ack", node.pop("prices", batch=1)[0] | {"status": status})
    upgrade(node).wait_until_healthy()
    newest = {"subscriptionMode": "all", "conflation": "true"}
    [last] = node.pop("prices", consumerGroup="before", **newest)
    node.api("ack", last | {"status": "completed"})
    [letter] = node.api("dlq", queue="prices")["messages"]
    node.api("dlq/replay" if route == "bulk" else f"dlq/{letter['id']}/replay", {"queue": "prices"})
    assert node.payloads("prices", "prices") == [*order, "failed"]
    again = ["failed"] if order[-1] == "failed" else []
    for group, expected in ("before", again), ("after", order[-1:]):
        received = node.pop("prices", consumerGroup=group, **newest)
        assert [message["data"] for message in received] == expected


def test_a_bulk_replay_passes_a_dead_letter_of_unknown_age(processes):
    node = Broker(processes, QUEEN_CLOCK="manual", **held_at(2))
    node.configure("prices", retentionEnabled=True, retentionSeconds=2400, dedupWindowSeconds=0)
    for data in "unknown", "known":
        node.push("prices", [data])
        node.advance(15 * MINUTE_MS)
    for _ in range(2):
        node.api("ack", node.pop("prices", batch=1)[0] | {"status": "dlq"})
    node.advance(15 * MINUTE_MS)
    eventually(lambda: len(node.api("messages", queue="prices")["messages"]) == 1)
    upgrade(node).wait_until_healthy()
    node.pop("prices", consumerGroup="g", subscriptionMode="all", conflation="true")
    assert node.api("dlq/replay", {"queue": "prices"})["moved"] == 1
    with pytest.raises(StatusError, match="push time was not recorded"):
        node.api("dlq/replay", {"queue": "prices"})
    assert [letter["data"] for letter in node.api("dlq", queue="prices")["messages"]] == ["unknown"]


def test_the_marks_of_edits_are_counted_and_expire(deploy):
    cluster = deploy(QUEEN_CLOCK="manual", METRICS_FLUSH_MS="1000")
    jobs, node = JobClient(cluster), cluster.nodes[0]
    for _ in range(101):
        schedule(jobs, "edited", dedupId=str(uuid.uuid4()))
    eventually(lambda: node.metric("queen_kv_rows") >= 101)
    jobs.advance(2 * HOUR_MS)
    jobs.advance(7 * 24 * HOUR_MS)
    eventually(lambda: node.metric("queen_kv_rows") < 10)


def test_a_full_disk_rejects_an_edit_but_not_a_cancellation(deploy):
    cluster = deploy(create=FaultyBroker)
    jobs, node = JobClient(cluster), cluster.nodes[0]
    jobs.configure("full", unordered=True)
    jobs.push("full", range(1))
    for job_id in "12":
        schedule(jobs, "full", job_id)
    node.set("disk_used_percent", 99)

    def edit():
        operation = delayed("full", "1", dedupId=str(uuid.uuid4()))
        return node.request("POST", "timers", {"operations": [operation]})[0]

    eventually(lambda: edit() == 507)
    for job_id, route in ("0", "jobs"), ("1", "jobs"), ("2", "timers"):
        cancel(jobs, "full", job_id, route)
