"""Jobs by name: their status, the list and its counts, cancellation and retries."""

from collections import Counter
from urllib.parse import quote

from . import backoff, filters
from .core import Exactly, Skip, expect, parse_time, require, sometimes, step_kind
from .cursors import FROM_OLDEST, is_vague, own_position, pending, readers_of
from .queues import any_queue, any_stored_partition, existing
from .state import QUEUE_MODE, Cursor

# Across groups, the first one wins.
STATUSES = "scheduled running retrying waiting dead cancelled completed skipped".split()


def delay_statuses(state, partition, cursor):
    ends = backoff.end_of(cursor.delay, partition.queue.options)
    return {"retrying" if end > state.now else "waiting" for end in ends}


def statuses(state, partition, group, subscription):
    """Those that the contract allows. Jitter and filters can leave a choice."""
    cursor, last = partition.cursors.get(group) or Cursor(0), partition.messages[-1]
    if pending(partition, group, subscription):
        return {"running"} if cursor.lease else delay_statuses(state, partition, cursor)
    allowed = set() if filters.accepts(subscription, group, partition, last) else {"skipped"}
    if own_position(partition, group, subscription) > last.offset:
        return allowed | {cursor.end}
    if allowed and last.replay_of:  # A group that skips a copy keeps its outcome.
        allowed.add(cursor.end)
    return allowed | ({"cancelled"} if last.offset < partition.cancelled_end else set())


def check_job(state, partition, readers, job):
    expect("job groups", sorted(readers), [each["consumerGroup"] for each in job["groups"]])
    rows = {each["consumerGroup"]: each for each in job["groups"]} or {QUEUE_MODE: job}
    for group, row in rows.items():
        subscription, cursor = readers.get(group, FROM_OLDEST), partition.cursors.get(group)
        allowed = statuses(state, partition, group, subscription)
        if row["status"] not in allowed:
            require(False, "job status", f"{partition.name}: {row} is none of {allowed}")
        if row["status"] in STATUSES[1:4] and cursor and len(partition.messages) == 1:
            history = [cursor.retries.get(0, 0), cursor.errors.get(0)]
            expect("job history", history, [row["retryCount"], row["error"]])
            expect("job lease", cursor.lease and cursor.lease.id, row["leaseId"])
        if row["status"] == "retrying":
            earliest, latest = backoff.end_of(cursor.delay, partition.queue.options)
            require(earliest <= parse_time(row["nextAttemptAt"]) <= latest, "next attempt", row)
    overall = min((row["status"] for row in rows.values()), key=STATUSES.index)
    expect("job status", overall, job["status"])


def read_pages(context, path):
    """Returns the jobs, and the counts that are not 0."""
    jobs, after = [], ""
    while after is not None:
        page = context.call("GET", f"{path}&after={after}")
        jobs, after = jobs + page["jobs"], page["nextAfter"]
        require(len(jobs) < 2000, "job list", "it does not end")
    return jobs, +Counter(page["counts"])


def check_lists(context, queue, readers):
    """The whole list against the model, and then one filtered list against the whole."""
    state, turn, path = context.state, context.step_id, f"/jobs/{queue.name}"
    jobs, counts = read_pages(context, path + "?limit=1000")
    timers = [key for name, key in state.timers if name == queue.name]
    names = [each.name for each in queue.partitions.values() if each.start < len(each.messages)]
    expect("job list", Exactly(sorted(names + timers)), sorted(job["name"] for job in jobs))
    for job in jobs:
        if job["name"] in timers:
            expect("job status", "scheduled", job["status"])
        else:
            check_job(state, queue.partitions[job["name"]], readers, job)
    expect("job counts", Exactly(Counter(job["status"] for job in jobs)), counts)
    if not jobs:
        return
    job = jobs[turn % len(jobs)]
    expect("one job", Exactly(job), context.call("GET", f"{path}/{quote(job['name'])}"))
    index = turn % (len(readers) + 1)
    status_of = {each["name"]: [*each["groups"], each][index]["status"] for each in jobs}
    status, group = status_of[job["name"]], [*sorted(readers), ""][index]
    query = f"?status={status}&limit={1 + len(jobs) // 2}"
    if group:
        query += f"&consumerGroup={group}"
    selected, counts = read_pages(context, path + query)
    expected = sorted(name for name in status_of if status_of[name] == status)
    expect("filtered jobs", Exactly(expected), sorted(each["name"] for each in selected))
    expect("job counts", Exactly(Counter(status_of.values())), counts)


def generate_job(random, context):
    queue = any_queue(random)
    step = {"queue": queue, "name": any_stored_partition(random, context.state, queue)}
    delivered = [each for pop in list(context.state.pops.values())[-3:] for each in pop.delivered]
    if delivered and random.random() < 0.5:
        partition, _ = random.choice(delivered)
        step = {"queue": partition.queue.name, "name": partition.name}
    return step | sometimes(random, 0.1, name="t0") | sometimes(random, 0.3, all=True)


def job_queue(state, step):
    queue = existing(state, step["queue"])
    if not queue.options["unordered"] or is_vague(queue, readers_of(state, queue)):
        raise Skip
    return queue


@step_kind("jobs", 5, generate_job)
def cancel_job(context, step):
    state, queue = context.state, job_queue(context.state, step)
    partition = queue.partitions.get(step["name"])
    is_stored = partition and partition.start < len(partition.messages)
    readers = readers_of(state, queue) or {QUEUE_MODE: FROM_OLDEST}
    stopped = [
        group for group in readers if is_stored and pending(partition, group, readers[group])
    ]
    # A job that no group has run is cancelled for the groups that are created later.
    may_be_skipped = is_stored and partition.cancelled_end < len(partition.messages)
    if may_be_skipped and all("skipped" in statuses(state, partition, *x) for x in readers.items()):
        if context.call("GET", f"/jobs/{queue.name}/{quote(step['name'])}")["status"] == "skipped":
            stopped = list(readers)
        elif (queue.name, step["name"]) in state.timers:  # the timer hides the job's status
            raise Skip
    timer = state.timers.pop((queue.name, step["name"]), None)
    path = f"/jobs/{queue.name}/{quote(step['name'])}"
    response = context.call("DELETE", path, status=200 if is_stored or timer else 404)
    expect("cancellation", bool(stopped or timer), response.get("changed", False))
    for group in stopped:
        partition.cancelled_end = len(partition.messages)
        if cursor := partition.cursors.get(group):
            cursor.offset, cursor.end = partition.cancelled_end, "cancelled"
            cursor.lease = cursor.expired_lease_id = cursor.delay = None


@step_kind("jobs", 3, generate_job)
def retry_jobs(context, step):
    state, queue = context.state, job_queue(context.state, step)
    body = {"all": True} if step.get("all") else {"names": [step["name"]]}
    retried = context.call("POST", f"/jobs/{queue.name}/retry", body)["retried"]
    certain = possible = 0
    for name in queue.partitions.keys() & body.get("names", queue.partitions):
        partition = queue.partitions[name]
        for cursor in partition.cursors.values():
            before = delay_statuses(state, partition, cursor)
            if "retrying" in before:
                is_finished = max(cursor.offset, partition.start) == len(partition.messages)
                certain += "waiting" not in before and not is_finished
                possible += 1
                cursor.delay = backoff.Delay(state.now, queue.options, 0, 0)
    require(certain <= retried <= possible, "retried", f"{retried}, not {certain}..{possible}")
