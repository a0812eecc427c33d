"""Jobs by name, counters, and the work that skips, backoffs and parked timers cause."""

import uuid

import pytest
from queen_testing import Broker, Cluster, Connection, Processes, eventually, token
from queen_testing.jobs import GROUP, JobClient, ack
from queen_testing.releases import held_at, upgrade

HOUR_MS = 3_600_000


@pytest.fixture(scope="module")
def single():
    with Processes(in_memory=True) as processes:
        yield Cluster(processes, 1, secure=True, QUEEN_CLOCK="manual")


@pytest.fixture
def node(single) -> Broker:
    return single.nodes[0]


@pytest.fixture
def jobs(single):
    return JobClient(single)


@pytest.fixture
def queue(request, jobs):
    jobs.configure(request.node.name, unordered=True, retryDelay=HOUR_MS)
    yield request.node.name
    jobs.call(f"resources/queues/{request.node.name}", method="DELETE")


def counts(client, queue, **query):
    found = client.call(f"jobs/{queue}", limit=1, **query)
    assert "approximate" not in found
    return {status: count for status, count in found["counts"].items() if count}


def listed(client, queue, limit=700, **query):
    names, after = [], ""
    for _ in range(100):
        page = client.call(f"jobs/{queue}", after=after, limit=limit, **query)
        names += [job["name"] for job in page["jobs"]]
        if not (after := page["nextAfter"]):
            return sorted(names)
    raise AssertionError("the list does not end")


def test_a_cancelled_job_cannot_be_acked_with_or_without_its_lease(jobs, queue):
    jobs.push(queue, range(1))
    [message] = jobs.pop(queue)
    cancels = [jobs.call(f"jobs/{queue}/Default/0", method="DELETE") for _ in range(2)]
    assert [each["changed"] for each in cancels] == [True, False]
    assert {each["status"] for each in cancels} == {"cancelled"}
    for attempt in ack(message), ack(message, leaseId=None):
        assert jobs.call("transaction", {"operations": [attempt]})["reason"] == "rejected_ack"


def test_a_job_cancelled_before_any_group_exists_never_runs(node, jobs, queue):
    jobs.push(queue, range(2))
    assert jobs.call(f"jobs/{queue}/Default/0", method="DELETE")["changed"]
    assert node.groups(queue) == []
    job = jobs.call(f"jobs/{queue}/Default/0")
    assert (job["groups"], bool(job["finishedAt"])) == ([], True)
    assert jobs.call("entities/Default%2F0")["messages"][0]["status"] == "completed"
    assert jobs.drain(queue) == ["1"]
    jobs.call(f"consumer-groups/{GROUP}/queues/{queue}/seek", {"timestamp": "2000-01-01T00:00:00Z"})
    assert jobs.drain(queue) == ["1"]
    assert counts(jobs, queue) == {"cancelled": 1, "completed": 1}


@pytest.mark.parametrize("cause", ["filter", "unread_filter", "seek", "later_start"])
def test_a_job_that_every_group_skips_is_cancelled_for_later_groups(node, jobs, queue, cause):
    other = {"consumerGroup": "other", "subscriptionMode": "all", "where": "data = 9"}
    if cause == "unread_filter":
        node.pop(queue, **other)
    jobs.push(queue, range(2))
    jobs.advance(1)
    if cause == "filter":
        node.pop(queue, **other)
    elif cause == "seek":
        jobs.call(f"consumer-groups/other/queues/{queue}/seek", {"toEnd": True})
    elif cause == "later_start":
        node.pop(queue, consumerGroup="other", subscriptionMode="new")
    cancels = [jobs.call(f"jobs/{queue}/Default/0", method="DELETE") for _ in range(2)]
    assert [each["changed"] for each in cancels] == [True, False]
    assert cause == "later_start" or counts(jobs, queue) == {"cancelled": 1, "skipped": 1}
    assert jobs.drain(queue) == ["1"]


def test_a_job_stays_readable_for_the_retention_after_its_end(node, jobs, queue):
    jobs.push(queue, range(1))
    jobs.advance(5 * HOUR_MS)
    jobs.commit([ack(jobs.pop(queue)[0], "dlq", error="no such user")])
    jobs.call("dlq", method="DELETE", queue=queue)  # a dead letter would keep its job
    jobs.advance(HOUR_MS - 60_000)
    job = jobs.call(f"jobs/{queue}/Default/0")
    assert (job["status"], job["error"], job["attempts"]) == ("dead", "no such user", 1)
    jobs.advance(120_000)
    eventually(lambda: node.request("GET", f"jobs/{queue}/Default/0")[0] == 404)


def schedule(client, queue, number, **timing):
    timer = {"op": "ensure", "queue": queue, "timerKey": f"Default/{number}", "txn": str(number)}
    operations = [{**timer, "data": 0, **(timing or {"delayMs": 24 * HOUR_MS})}]
    return client.call("timers", {"operations": operations})["results"][0]["status"]


def test_a_scheduled_job_holds_its_name_until_its_timer_is_cancelled(jobs, queue):
    schedule(jobs, queue, 1)
    items = [{"queue": queue, "transactionId": name, "payload": 0} for name in "0112"]
    statuses = [each["status"] for each in jobs.call("push", {"items": items})]
    assert statuses == ["queued", "duplicate", "duplicate", "queued"]
    push = [{"type": "push", "items": [items[1]]}]
    refusal = jobs.call("transaction", {"operations": push})
    assert (refusal["reason"], refusal["failedIndex"]) == ("duplicate", 0)
    jobs.commit(push, timers=[{"op": "cancel", "queue": queue, "timerKey": "Default/1"}])
    assert counts(jobs, queue) == {"waiting": 3}


def test_a_cancelled_job_is_scheduled_again_only_if_it_will_run(jobs, queue):
    jobs.push(queue, range(1))
    assert schedule(jobs, queue, 0) == "kept"
    jobs.call(f"jobs/{queue}/Default/0", method="DELETE")
    assert schedule(jobs, queue, 0, delayMs=HOUR_MS - 1) == "kept"
    assert schedule(jobs, queue, 0, delayMs=HOUR_MS) == "scheduled"
    jobs.advance(HOUR_MS)
    assert jobs.drain(queue) == ["0"]


def test_an_operation_with_a_dedup_id_schedules_a_job_beyond_the_window(jobs, queue):
    jobs.push(queue, range(1))
    for delay_ms, status in (HOUR_MS - 1, "kept"), (HOUR_MS, "scheduled"):
        assert schedule(jobs, queue, 0, delayMs=delay_ms, dedupId=str(uuid.uuid4())) == status
    assert jobs.drain(queue) == ["0"]
    jobs.advance(HOUR_MS)
    assert jobs.drain(queue) == ["0"]


def test_the_log_names_a_late_cancellation_and_a_timer_that_is_a_duplicate(deploy):
    cluster, queue = deploy(quiet=True, QUEEN_CLOCK="manual", LOG_LEVEL="info"), "reminders"
    jobs = JobClient(cluster)
    jobs.configure(queue, unordered=True)
    schedule(jobs, queue, 7, delayMs=1)
    jobs.advance(1)
    jobs.push("paid", range(1))
    cancel = {"op": "cancel", "queue": queue, "timerKey": "Default/7"}
    jobs.commit([ack(jobs.pop("paid")[0])], timers=[cancel])
    cluster.nodes[0].wait_for_log("a step cancels its timer too late")
    timer = {"op": "schedule", "queue": "paid", "timerKey": "t", "txn": "0", "data": 0}
    cluster.nodes[0].push("paid", [0], "p", transactionId="0")
    jobs.call("timers", {"operations": [{**timer, "partition": "p", "delayMs": 1}]})
    jobs.advance(1)
    cluster.nodes[0].wait_for_log('timer "t": its message was dropped')
    schedule(jobs, queue, f"dlq:{uuid.uuid4()}")
    cluster.nodes[0].wait_for_log("scheduled under the id of a replayed dead letter")


@pytest.mark.parametrize("idle_seconds", [60, 0])
def test_a_dead_job_stays_while_it_has_a_dead_letter(jobs, idle_seconds):
    queue = f"dead-{idle_seconds}"
    jobs.configure(queue, unordered=True, idlePartitionSeconds=idle_seconds)
    assert jobs.call(f"resources/queues/{queue}")["options"]["idlePartitionSeconds"] == idle_seconds
    jobs.push(queue, range(3))
    jobs.commit([ack(each, "dlq" if each["data"] else "completed") for each in jobs.pop(queue)])
    jobs.advance(3 * HOUR_MS)
    eventually(lambda: counts(jobs, queue) == {"dead": 2})
    assert listed(jobs, queue, status="dead") == ["Default/1", "Default/2"]
    selection = {"names": ["Default/1", "Default"], "dead": True}
    assert jobs.call(f"jobs/{queue}/retry", selection)["retried"] == len(jobs.drain(queue)) == 1
    jobs.call("dlq", method="DELETE", queue=queue)
    jobs.advance(2 * HOUR_MS)
    eventually(lambda: counts(jobs, queue) == {})


@pytest.mark.parametrize(
    "event, retried", [("scheduled", 0), ("seek", 0), ("completed", 0), ("dlq", 1)]
)
def test_a_retry_of_a_dead_job_adds_no_second_run(jobs, queue, event, retried):
    jobs.push(queue, range(1))
    jobs.commit([ack(jobs.pop(queue)[0], "dlq")])
    if event == "scheduled":
        jobs.advance(2 * HOUR_MS)
        assert schedule(jobs, queue, 0) == "scheduled"
    else:
        start = {"timestamp": "2000-01-01T00:00:00Z"}
        jobs.call(f"consumer-groups/{GROUP}/queues/{queue}/seek", start)
    if event in ("completed", "dlq"):
        jobs.commit([ack(jobs.pop(queue)[0], event)])
        jobs.advance(3 * HOUR_MS)
    for selection, expected in ({"names": ["Default/0"]}, retried), ({"all": True}, 0):
        assert jobs.call(f"jobs/{queue}/retry", {**selection, "dead": True})["retried"] == expected


def retry_dead(client, queue, **more):
    selection = {"names": ["Default/0"], "dead": True, **more}
    return client.call(f"jobs/{queue}/retry", selection)["retried"]


def erase_jobs(client, queue):
    """Keeps their dead letters, which `retentionSeconds` would delete too."""
    client.configure(queue, maxWaitTimeSeconds=60)
    for _ in range(3):
        client.advance(2 * HOUR_MS)
    eventually(lambda: counts(client, queue) == {})


@pytest.mark.parametrize("is_erased", [False, True])
@pytest.mark.parametrize("second_push", [None, "before_failure", "after_failure"])
def test_only_a_push_after_the_failure_replaces_a_dead_job(jobs, queue, second_push, is_erased):
    jobs.push(queue, range(1))
    jobs.advance(2 * HOUR_MS)
    if second_push == "before_failure":
        jobs.push(queue, range(1))
        jobs.advance(1)
    jobs.commit([ack(jobs.pop(queue, 1)[0], "dlq")])
    if second_push == "after_failure":
        jobs.push(queue, range(1))
    assert len(jobs.drain(queue)) == bool(second_push)
    if is_erased:
        erase_jobs(jobs, queue)
    # Nothing records when an erased job was pushed.
    is_skipped = second_push == "after_failure" or bool(second_push and is_erased)
    assert retry_dead(jobs, queue) == len(jobs.drain(queue)) == (0 if is_skipped else 1)


def test_the_retry_of_a_dead_job_does_not_replace_another_of_its_name(jobs, queue):
    jobs.push(queue, range(1))
    jobs.advance(2 * HOUR_MS)
    jobs.push(queue, range(1))
    for _ in range(2):
        jobs.advance(1)
        jobs.commit([ack(jobs.pop(queue, 1)[0], "dlq")])
        assert retry_dead(jobs, queue) == 1
    assert len(jobs.drain(queue)) == 2


def test_a_job_that_scheduled_its_next_run_before_it_died_is_retried(jobs, queue):
    jobs.push(queue, range(1))
    jobs.advance(2 * HOUR_MS)
    assert schedule(jobs, queue, 0) == "scheduled"
    jobs.advance(1)
    jobs.commit([ack(jobs.pop(queue)[0], "dlq")])
    assert retry_dead(jobs, queue) == 1


def test_an_erased_copy_for_another_group_does_not_replace_a_dead_job(node, jobs, queue):
    jobs.push(queue, range(1))
    [other] = node.pop(queue, consumerGroup="other", subscriptionMode="all")
    jobs.commit([ack(other, "dlq"), ack(jobs.pop(queue)[0], "dlq")])
    assert retry_dead(jobs, queue, consumerGroup="other") == 1
    erase_jobs(jobs, queue)
    assert retry_dead(jobs, queue) == 1


def finish(client, queue, status, group=GROUP):
    """Acks the group's messages until a pop is empty, and returns their number."""
    count, query = 0, {"consumerGroup": group, "subscriptionMode": "all"}
    while found := client.call(f"pop/queue/{queue}", batch=64, partitions=64, **query).get(
        "messages"
    ):
        client.commit([ack(each, status) for each in found])
        count += len(found)
    return count


def rewind(client, queue):
    start = {"timestamp": "2000-01-01T00:00:00Z"}
    client.call(f"consumer-groups/{GROUP}/queues/{queue}/seek", start)


# After the job has died in both groups: events, and how often a retry then runs it.
HISTORIES = {
    "retry fail rewind fail": 1,
    "retry fail rewind complete": 0,
    "rewind fail rewind fail": 1,
    "rewind replay_other_to_all fail": 1,
    "replay_other_to_all": 0,
    "retry_other": 1,
    "retry_other complete": 1,
    "rewind complete retry_other complete": 0,
    "recreate": 0,
    "recreate fail": 1,
}


@pytest.mark.parametrize("selection", [{"all": True}, {"names": ["Default/0"]}], ids=min)
@pytest.mark.parametrize("history", HISTORIES)
def test_only_the_current_failure_of_a_job_is_retried(jobs, history, selection):
    def recreate():
        jobs.call(f"consumer-groups/{GROUP}/queues/{queue}", method="DELETE")
        start = {"consumerGroup": GROUP, "subscriptionMode": "all"}
        jobs.call(f"pop/queue/{queue}/partition/none", **start)

    queue = str(uuid.uuid4())
    events = {
        "fail": lambda: finish(jobs, queue, "dlq"),
        "complete": lambda: finish(jobs, queue, "completed"),
        "rewind": lambda: rewind(jobs, queue),
        "recreate": recreate,
        "retry": lambda: retry_dead(jobs, queue, consumerGroup=GROUP),
        "retry_other": lambda: retry_dead(jobs, queue, consumerGroup="other"),
        "replay_other_to_all": lambda: jobs.call(
            "dlq/replay", {"queue": queue, "consumerGroup": "other", "deliverTo": "all"}
        ),
    }
    jobs.configure(queue, unordered=True)
    jobs.push(queue, range(1))
    assert finish(jobs, queue, "dlq") == finish(jobs, queue, "dlq", "other") == 1
    for event in history.split():
        jobs.advance(1)
        events[event]()
    body = {**selection, "dead": True, "consumerGroup": GROUP}
    response = jobs.call(f"jobs/{queue}/retry", body)
    assert (response["retried"], response["remaining"]) == (HISTORIES[history], 0)
    jobs.call(f"resources/queues/{queue}", method="DELETE")


def test_a_job_stays_dead_in_a_group_that_skips_another_groups_retry(jobs, queue):
    jobs.push(queue, range(1))
    assert finish(jobs, queue, "dlq") == finish(jobs, queue, "dlq", "other") == 1
    assert retry_dead(jobs, queue, consumerGroup="other") == 1
    assert (finish(jobs, queue, "completed", "other"), jobs.pop(queue)) == (1, [])
    eventually(lambda: counts(jobs, queue) == {"dead": 1})


def test_a_retry_of_more_dead_letters_than_one_slice_runs_each_job_once(jobs, queue):
    jobs.push(queue, range(100))
    finish(jobs, queue, "dlq")
    for _ in range(10):
        rewind(jobs, queue)
        assert finish(jobs, queue, "dlq") == 100
    assert jobs.call(f"jobs/{queue}/retry", {"all": True, "dead": True})["retried"] == 100


def test_a_replay_for_one_group_needs_that_group_in_the_destination(node, jobs, queue):
    jobs.push(queue, range(1))
    finish(jobs, queue, "dlq")
    target = {"queue": f"{queue}.slow", "deliverTo": "group"}
    path = f"dlq/{node.dead_letters(queue)[0]['id']}/replay"
    assert node.request("POST", path, target)[0] == 400
    jobs.configure(target["queue"])
    assert node.request("POST", path, target)[0] == 400
    assert not node.pop(target["queue"], consumerGroup=GROUP)
    assert node.api(path, target)["result"] == "moved"
    assert len(node.pop(target["queue"], consumerGroup=GROUP)) == 1


def test_a_dead_job_keeps_its_partition_in_another_job_queue(node, jobs, queue):
    jobs.configure(other := f"{queue}.slow", unordered=True)
    node.push(queue, [0], "eu/acme", transactionId="a/b")
    for source, target in (queue, other), (other, other), (other, queue):
        finish(jobs, source, "dlq")
        path = f"dlq/{node.dead_letters(source)[0]['id']}/replay"
        assert node.api(path, {"queue": target})["partition"].rsplit("/", 1)[0] == "eu/acme"


def test_a_retry_of_dead_jobs_does_not_override_an_inbox_conflict(node, jobs, queue):
    jobs.push(queue, range(2))
    conflict, other = jobs.pop(queue)
    error = "inbox conflict: an earlier step ran again"
    jobs.commit([ack(conflict, "dlq", error=error), ack(other, "dlq")])
    body = {"all": True, "dead": True}
    response = jobs.call(f"jobs/{queue}/retry", body)
    assert (response["retried"], response["remaining"]) == (1, 1)
    refusal = node.request("POST", f"jobs/{queue}/retry", body)
    assert refusal[0] == 400 and "inbox conflict" in str(refusal)
    assert [job["data"] for job in jobs.pop(queue)] == [other["data"]]


def test_a_cancellation_by_status_cancels_no_job_of_another_status(node, jobs, queue):
    def cancel(status):
        return node.request("POST", f"jobs/{queue}/cancel", {"all": True, "status": status})[0]

    jobs.push(queue, range(1))
    jobs.advance(2 * HOUR_MS)
    assert schedule(jobs, queue, 0) == "scheduled"
    assert [cancel(status) for status in ("waiting", "scheduled", "running")] == [400, 400, 200]
    assert counts(jobs, queue) == {"scheduled": 1, "waiting": 1}
    finish(jobs, queue, "completed")
    assert cancel("scheduled") == 200
    assert counts(jobs, queue) == {"completed": 1}


@pytest.mark.parametrize("status", ["running", "retrying"])
def test_a_cancellation_by_status_spares_a_waiting_job_of_that_name(node, jobs, queue, status):
    jobs.configure(queue, dedupWindowSeconds=0)
    jobs.push(queue, range(1))
    [first] = jobs.pop(queue)
    if status == "retrying":
        jobs.commit([ack(first, "failed")])
    jobs.push(queue, range(1))
    refusal = node.request("POST", f"jobs/{queue}/cancel", {"all": True, "status": status})
    assert refusal[0] == 400 and "a waiting job shares" in str(refusal)
    assert jobs.call(f"jobs/{queue}/cancel", {"all": True})["cancelled"] == 1


def test_a_cancellation_of_all_jobs_spares_a_recurring_timer_of_that_name(node, jobs, queue):
    schedule(jobs, queue, 0, every=HOUR_MS)
    jobs.push(queue, range(1))
    refusal = node.request("POST", f"jobs/{queue}/cancel", {"all": True})
    assert refusal[0] == 400 and "recurring timer" in str(refusal)
    finish(jobs, queue, "completed")
    assert jobs.call(f"jobs/{queue}/cancel", {"all": True})["cancelled"] == 0
    assert jobs.call(f"timers/{queue}/Default/0")["found"]


def test_a_delayed_push_that_reuses_an_identity_is_marked_as_named(jobs, queue):
    row, output = "0f8fad5b-d9cb-469f-a165-70866f626f78", "01980000-12ec-88f6-b5e8-505a2b2d6957"
    of_relay, of_step = "1" + row[1:], "1" + output[1:]
    for name in row, output, "order-7":
        schedule(jobs, queue, name)
    schedule(jobs, queue, of_relay, delayMs=HOUR_MS, dedupId=of_relay)
    schedule(jobs, queue, of_step, delayMs=HOUR_MS, op="schedule")
    found = jobs.call(f"jobs/{queue}")["jobs"]
    marked = {job["transactionId"] for job in found if job["id"].endswith("6e616d65")}
    assert (len(found), marked) == (5, {row, output})


def test_the_default_group_gets_a_replay_in_a_new_queue(node, jobs, queue):
    jobs.push(queue, range(1))
    jobs.commit([ack(node.pop(queue)[0], "dlq")])
    target = {"queue": f"{queue}.slow", "deliverTo": "group"}
    node.api(f"dlq/{node.dead_letters(queue)[0]['id']}/replay", target)
    assert len(node.pop(target["queue"])) == 1


def test_a_dead_job_of_a_deleted_group_keeps_its_dead_letter(node, jobs, queue):
    jobs.push(queue, range(1))
    jobs.commit([ack(jobs.pop(queue)[0], "dlq")])
    jobs.call(f"consumer-groups/{GROUP}/queues/{queue}", method="DELETE")
    assert retry_dead(jobs, queue) == retry_dead(jobs, queue, consumerGroup=GROUP) == 0
    assert len(node.dead_letters(queue)) == 1


def test_no_replay_is_only_for_a_deleted_group(node, jobs, queue):
    jobs.push(queue, range(1))
    [gone] = node.pop(queue, consumerGroup="gone", subscriptionMode="all")
    jobs.commit([ack(gone, "dlq")])
    [letter] = node.dead_letters(queue)
    jobs.commit([ack(node.pop(queue, consumerGroup=GROUP, subscriptionMode="all")[0], "dlq")])
    jobs.call(f"consumer-groups/gone/queues/{queue}", method="DELETE")
    own = {"deliverTo": "group"}
    bulk = node.api("dlq/replay", {"queue": queue, "limit": 1, **own})
    assert (bulk["moved"], bulk["remaining"]) == (1, 1)
    for path, body in (
        ("dlq/replay", {"queue": queue, **own}),
        (f"dlq/{letter['id']}/replay", own),
        (f"dlq/{letter['id']}/replay", {"queue": "elsewhere", **own}),
        (f"messages/{letter['partitionId']}/0/retry?deliverTo=group", None),
    ):
        status, response = node.request("POST", path, body)
        assert status == 400 and 'group "gone" does not read queue' in response["error"], path
    assert node.api(f"dlq/{letter['id']}/replay", {"deliverTo": "all"})["result"] == "moved"


def test_a_cancelled_job_of_a_deleted_group_keeps_its_dead_letter(node, jobs, queue):
    jobs.push(queue, range(1))
    [gone] = node.pop(queue, consumerGroup="gone", subscriptionMode="all")
    jobs.commit([ack(gone, "dlq")])
    assert node.pop(queue, consumerGroup=GROUP, subscriptionMode="all")
    assert jobs.call(f"jobs/{queue}/Default/0", method="DELETE")["changed"]
    jobs.call(f"consumer-groups/gone/queues/{queue}", method="DELETE")
    assert node.request("POST", "dlq/replay", {"queue": queue, "deliverTo": "all"})[0] == 400
    assert len(node.dead_letters(queue)) == 1


def test_a_partition_has_its_timers_whatever_their_keys(jobs, queue):
    own = ["a/1", "a/2", "m/1", "m/2", "z/1", "z/2"]
    timer = {"op": "schedule", "queue": queue, "data": 0, "delayMs": HOUR_MS}
    timers = [{**timer, "timerKey": key, "partition": "m"} for key in own]
    jobs.call("timers", {"operations": [*timers, {**timer, "timerKey": "m/3"}]})
    for limit in 1, 3, 700:
        assert listed(jobs, queue, limit, partition="m") == own
    assert counts(jobs, queue, partition="m") == {"scheduled": 6}
    assert jobs.call(f"jobs/{queue}/cancel", {"all": True, "partition": "m"})["cancelled"] == 6
    assert listed(jobs, queue) == ["m/3"]


def test_a_bulk_cancellation_on_any_node_fences_workers_and_spares_schedules(processes):
    cluster = Cluster(processes, 3)
    for index in range(3):
        client, queue = JobClient(cluster, index), f"mail{index}"
        client.configure(queue, unordered=True)
        client.push(queue, range(3))
        schedule(client, queue, 3)
        schedule(client, queue, 4, every=HOUR_MS)
        [running] = client.pop(queue, 1)
        assert client.call(f"jobs/{queue}/cancel", {"all": True})["cancelled"] == 4
        assert not client.call("transaction", {"operations": [ack(running)]})["success"]
        assert client.call(f"jobs/{queue}/Default/4")["status"] == "scheduled"


def test_the_depth_of_many_groups_lists_what_their_cursors_say(jobs, queue):
    jobs.push(queue, range(1100))
    for group, count, acks in ("a", 3, "true"), ("b", 2, "true"), ("c", 1, "false"):
        for number in range(count):
            path = f"pop/queue/{queue}/partition/Default%2F{number}"
            jobs.call(path, consumerGroup=group, subscriptionMode="all", autoAck=acks)
    jobs.advance(10_000)  # The janitor counts the partitions.
    for group, pending, processing in ("", 1, 1), ("b", 0, 0), ("c", 1, 1):
        query = {"group": group} if group else {}
        depth = jobs.call(f"resources/queues/{queue}/depth", **query)
        rows = [(each["pending"], each["processing"]) for each in depth["partitions"][:3]]
        assert (rows, depth["unread"]) == ([(pending, processing), (pending, 0), (1, 0)], 1097)
        assert (depth["pending"], depth["processing"]) == (1098 + 2 * pending, processing)


def test_roles_and_scopes_limit_what_a_token_sees_and_changes(node, jobs, queue):
    jobs.push(queue, range(1))
    jobs.commit([ack(jobs.pop(queue)[0], "failed", error="private")])
    path = f"jobs/{queue}/Default/0"
    reader = Connection(node.port, token("read-only"), node.tls)
    scope = {"queues": [queue], "groups": ["other"]}
    other = Connection(node.port, token("read-write", queen=scope), node.tls)
    assert reader.call(path)["error"] == "private"
    assert (other.call(path)["error"], other.call(path)["groups"]) == (None, [])
    for client in reader, other:
        assert client.request(path, None, "DELETE")[0] == 403
        assert client.request(f"jobs/{queue}/retry", {"all": True})[0] == 403
        assert client.request(f"jobs/{queue}/retry", {"all": True, "dead": True})[0] == 403
        assert client.request(f"jobs/{queue}/cancel", {"all": True})[0] == 403
    assert counts(jobs, queue) == {"retrying": 1}


def test_bad_requests_are_rejected(node, queue):
    node.configure("ordered")
    for body in {}, {"names": "a"}, {"names": [1]}, {"names": [], "all": True}:
        assert node.request("POST", f"jobs/{queue}/retry", body)[0] == 400
        assert node.request("POST", f"jobs/{queue}/cancel", body)[0] == 400
    for extra in {"status": "dead"}, {"status": ""}, {"partiton": "a"}, {"after": "AAAA"}:
        assert node.request("POST", f"jobs/{queue}/cancel", {"all": True, **extra})[0] == 400
    assert node.request("POST", f"jobs/{queue}/cancel?partition=a", {"all": True})[0] == 400
    assert node.request("POST", f"jobs/{queue}/retry", {"names": [], "dead": True})[0] == 400
    assert node.request("POST", "jobs/ordered/retry", {"all": True, "dead": True})[0] == 400
    for path in "ordered", "ordered/a/b", f"{queue}?status=done", f"{queue}?after=AAAA":
        assert node.request("GET", f"jobs/{path}")[0] == 400
    assert node.request("DELETE", f"jobs/{queue}/a/b")[0] == 404


def test_all_backoffs_end_at_once_and_spent_retries_stay(jobs, queue):
    jobs.push(queue, range(1500))
    while messages := jobs.pop(queue):
        jobs.commit([ack(each, "failed") for each in messages])
    jobs.advance(1)
    assert counts(jobs, queue) == {"retrying": 1500}
    retrying = listed(jobs, queue, status="retrying")
    assert jobs.call(f"jobs/{queue}/retry", {"all": True})["retried"] == len(retrying) == 1500
    assert counts(jobs, queue) == {"waiting": 1500}
    assert listed(jobs, queue, status="waiting") == retrying
    assert {each["retryCount"] for each in jobs.pop(queue)} == {1}


def test_an_erased_job_is_not_retried(jobs, queue):
    jobs.configure(queue, maxWaitTimeSeconds=5)
    jobs.push(queue, range(1))
    jobs.commit([ack(jobs.pop(queue)[0], "failed")])
    jobs.advance(10_000)
    eventually(lambda: counts(jobs, queue) == {})
    for body in {"all": True}, {"names": ["Default/0"]}:
        assert jobs.call(f"jobs/{queue}/retry", body)["retried"] == 0


def test_a_push_between_pages_repeats_no_job_of_a_group_that_filters(deploy):
    client = JobClient(deploy(QUEEN_CLOCK="manual", QUEEN_COUNTERS_MIN_PARTITIONS="0"))
    client.configure("paged", unordered=True)
    client.push("paged", range(4))
    client.commit([ack(each) for each in client.pop("paged", where="data < 5")])
    client.advance(10_000)
    first = client.call("jobs/paged", status="completed", limit=2)
    client.push("paged", range(4, 6))
    rest = client.call("jobs/paged", status="completed", after=first["nextAfter"])
    assert sorted(job["data"] for job in first["jobs"] + rest["jobs"]) == [0, 1, 2, 3]
    assert counts(client, "paged") == {"completed": 4, "waiting": 1, "skipped": 1}


def test_skipped_jobs_share_log_entries(node, jobs, queue):
    jobs.push(queue, range(1000), payload=lambda number: {"n": number})
    before = node.metric("queen_log_fsync_duration_seconds_count")
    assert [each["data"] for each in jobs.pop(queue, where="data.n = 999")] == [{"n": 999}]
    assert node.metric("queen_log_fsync_duration_seconds_count") - before < 50
    assert counts(jobs, queue) == {"skipped": 999, "running": 1}


def test_the_timers_of_a_full_queue_fire_in_due_order(node):
    node.fill("full")
    timer = {"op": "schedule", "queue": "full", "partition": "p"}
    for first in range(0, 600, 100):
        numbers = range(first, first + 100)
        batch = [{**timer, "timerKey": f"t{n}", "delayMs": 1 + n, "data": n} for n in numbers]
        node.api("timers", {"operations": batch})
    node.advance(HOUR_MS)
    node.configure("full", maxStoredBytes=0)
    eventually(lambda: len(node.payloads("full", "p")) == 600)
    assert node.payloads("full", "p") == list(range(600))


@pytest.mark.parametrize("name", ["waiting", "parked"])
def test_a_deleted_queue_leaves_no_trace_in_new_timers_of_the_same_names(node, name):
    def schedule(delay_ms, data):
        timer = {"op": "schedule", "queue": name, "partition": "p", "delayMs": delay_ms}
        for first in range(0, 1500, 250):
            batch = [{**timer, "timerKey": f"t{first + n}", "data": data} for n in range(250)]
            node.api("timers", {"operations": batch})

    def stored():
        return node.api(f"resources/queues/{name}/depth")["pending"]

    node.fill(name)
    schedule(1, "old")
    if name == "parked":
        node.advance(1)
    assert node.request("DELETE", f"resources/queues/{name}")[0] == 200
    node.configure(name)
    schedule(HOUR_MS, "new")
    node.restart()
    node.wait_until_healthy()
    node.advance(1000)
    assert stored() == 0
    node.advance(HOUR_MS)
    eventually(lambda: stored() == 1500)
    assert set(node.payloads(name, "p")) == {"new"}


def test_older_data_gets_its_counters_while_the_cluster_serves():
    total = 10_500  # Without counters, `unread` is null from 10,001 partitions on.
    with Processes(in_memory=True) as processes:
        cluster = Cluster(processes, 3, **held_at(7))
        client = JobClient(cluster)
        client.configure("old", unordered=True, retryDelay=HOUR_MS, leaseTime=3600)
        client.push("old", range(total))
        for status in "completed", "failed", "dlq":
            client.commit([ack(each, status) for each in client.pop("old", 10)])
        assert client.summary("old")["messages"]["unread"] is None
        for member in cluster.nodes:
            member.kill()
        for member in cluster.nodes:
            upgrade(member)
        cluster.kill_leader()
        cancelled = 0

        def is_counted():
            nonlocal cancelled
            cancelled += 1
            client.call(f"jobs/old/Default/{total - 7 * cancelled}", method="DELETE")
            return client.summary("old")["messages"]["unread"] is not None

        eventually(is_counted)
        expected = {"completed": 10, "retrying": 10, "dead": 10, "cancelled": cancelled}
        expected["waiting"] = total - sum(expected.values())
        members = [JobClient(cluster, index) for index in range(3)]
        eventually(lambda: all(counts(each, "old") == expected for each in members))
        assert client.summary("old")["pending"] == expected["waiting"] + 10
