"""What operators see. After every step, the counts, lists and alerts of a queue must agree."""

from dataclasses import dataclass
from urllib.parse import quote

from . import backoff, jobs
from .core import SECOND, Exactly, expect, require
from .cursors import FROM_OLDEST, is_vague, lease_of, pending, readers_of
from .retention import age_limits
from .state import QUEUE_MODE

LATE_US, BEHIND_US = 300 * SECOND, 900 * SECOND


@dataclass
class Backlog:
    """Of one group: the partitions that have pending messages."""

    messages: dict
    leased: dict  # how many of them
    count: int
    age_us: int


def backlog_of(state, queue, group, subscription):
    found = ((each, pending(each, group, subscription)) for each in queue.partitions.values())
    messages = {partition: waiting for partition, waiting in found if waiting}
    leases = ((partition, lease_of(partition, group)) for partition in messages)
    leased = {p: sum(m in lease.messages for m in messages[p]) for p, lease in leases if lease}
    oldest = min((each[0].created_at for each in messages.values()), default=state.now)
    return Backlog(messages, leased, sum(map(len, messages.values())), state.now - oldest)


def slowest(backlogs):
    """(pending, leased) by partition name. A message may be leased by several groups."""
    depths = {}
    for backlog in backlogs:
        for partition, messages in backlog.messages.items():
            count, leased = depths.get(partition.name, (0, 0))
            leased += backlog.leased.get(partition, 0)
            depths[partition.name] = max(count, len(messages)), leased
    return depths


def check_depth(context, queue, group, depths):
    query = f"?group={group}" if group else ""
    actual = context.call("GET", f"/resources/queues/{queue.name}/depth{query}")
    rows = {row["partition"]: (row["pending"], row["processing"]) for row in actual["partitions"]}
    expect("depth", Exactly(dict.fromkeys(queue.partitions, (0, 0)) | depths), rows)
    expected = {
        "pending": sum(count for count, _ in depths.values()),
        "processing": sum(leased for _, leased in depths.values()),
        "partitionsPending": len(depths),
        "partitionsReady": sum(count > leased for count, leased in depths.values()),
    }
    expect("depth", expected, actual)


def check_totals(context, queue, depths):
    total = sum(len(each.messages) - each.start for each in queue.partitions.values())
    unconsumed, processing = sum(each[0] for each in depths.values()), sum(
        map(min, depths.values())
    )
    counts = {
        "total": total,
        "completed": total - unconsumed,
        "deadLetter": len(queue.dead_letters),
    }
    status = context.call("GET", f"/status/queues?queue={queue.name}")["queues"]
    expect("queue status", [{"partitions": len(queue.partitions), "messages": counts}], status)
    counts |= {"pending": unconsumed - processing, "processing": processing}
    rows = context.call("GET", "/resources/queues")["queues"]
    expect("queue counts", [counts], [row["messages"] for row in rows if row["name"] == queue.name])


def check_groups(context, queue, rows, backlogs):
    expect("listed groups", sorted(backlogs), sorted(rows))
    lagging = {}
    for group, backlog in backlogs.items():
        lag = {"totalLag": backlog.count, "partitionsWithLag": len(backlog.messages)}
        expect("lag", lag | {"maxTimeLag": backlog.age_us // SECOND}, rows[group])
        for partition, messages in backlog.messages.items():
            if age := (context.state.now - messages[0].created_at) // SECOND:
                lagging[group, partition.name] = len(messages), age
    # The oldest ones, because the whole list is long.
    least = max((age for _, age in lagging.values()), default=1)
    listed = context.call("GET", f"/consumer-groups/lagging?minLagSeconds={least}")
    actual = {
        (row["consumer_group"], row["partition_name"]): (row["offset_lag"], row["time_lag_seconds"])
        for row in listed
        if row["queue_name"] == queue.name
    }
    if len(listed) < 1000:
        expect("lagging", Exactly({k: v for k, v in lagging.items() if v[1] == least}), actual)


def check_partition(context, queue, group, backlog):
    """One pending partition in the group's detail, and the status of its next message."""
    partition = list(backlog.messages)[context.step_id % len(backlog.messages)]
    messages, name = backlog.messages[partition], quote(partition.name, safe="")
    detail = context.call("GET", f"/consumer-groups/{group}?partition={name}")
    rows = [row for row in detail[queue.name]["partitions"] if row["partition"] == partition.name]
    expected = {"offsetLag": len(messages), "leaseActive": partition in backlog.leased}
    expect("group detail", [expected], rows)
    first = messages[0]
    if partition.id and first.transaction_id[0] == "m" and first.size < 1000:
        found = context.call("GET", f"/messages/{partition.id}/{first.transaction_id}")
        own = [each for each in found["consumerGroups"] if each["name"] == group]
        states = [(each["consumed"], bool(each["leaseExpiresAt"])) for each in own]
        expect("message status", [(False, bool(backlog.leased.get(partition)))], states)


def has_backoff(delay, end):
    """A job that returns at once is as late as it was before."""
    return delay and delay.failures > 0 and end > delay.since


def lateness(state, queue, group, backlog):
    """Whether a partition must be late, and whether one may be. A job's retries do not count."""
    options, must, may = queue.options, False, False
    delay_us = max(options["delayedProcessing"], options["windowBuffer"]) * SECOND
    for partition, messages in backlog.messages.items():
        if messages[0].created_at + delay_us + LATE_US > state.now:
            continue
        cursor = partition.cursors.get(group) if options["unordered"] else None
        delay = cursor and cursor.delay
        earliest, latest = backoff.end_of(delay, options)
        must |= latest + LATE_US <= state.now and not (cursor and cursor.lease)
        may |= earliest + LATE_US <= state.now or not has_backoff(delay, earliest)
    return must and not delay_us, may


def check_alerts(context, queue, backlogs):
    alerts = context.call("GET", "/needs")["needs"]
    stages = {
        (row["queue"], row["group"]): row for row in context.call("GET", "/topology")["groups"]
    }
    for group, backlog in backlogs.items():
        is_paused, processing = group in queue.paused, sum(backlog.leased.values())
        stage = {"lag": backlog.count, "processing": processing, "paused": is_paused}
        expect("topology", stage, stages.get((queue.name, group)))
        own = [each for each in alerts if each["id"] == f"{each['rule']}/{queue.name}/{group}"]
        expiring = [each["count"] for each in own if each["rule"] == "expiring"]
        is_expiring = 0 < age_limits(queue.options)[0] * SECOND <= 2 * backlog.age_us
        expect("expiring", [backlog.count] if is_expiring else [], expiring)
        own = [each for each in own if each["rule"] not in ("expiring", "expired")]
        must, may = lateness(context.state, queue, group, backlog)
        must = must and (is_paused or backlog.age_us > BEHIND_US)
        require(must <= len(own) <= may, "alerts", f"{group}: {own}, not {must}..{may}")
        for alert in own:
            expect("alert", [backlog.count, is_paused], [alert["count"], alert["rule"] == "paused"])


def touched_queue(state, step):
    """One that the step names. Otherwise the queues take turns."""
    parts = [step, step.get("timer", {}), *step.get("items", [])]
    names = [each["queue"] for each in parts if each.get("queue") in state.queues]
    pops = filter(None, (state.pops.get(each["pop"]) for each in step.get("acks", [])))
    names += [pop.delivered[0][0].queue.name for pop in pops]
    names = [name for name in names if name in state.queues] or sorted(state.queues)
    return state.queues[names[step["id"] % len(names)]]


def check_queue(context, queue):
    state = context.state
    listed = context.call("GET", "/consumer-groups")
    rows = {row["name"]: row for row in listed if row["queueName"] == queue.name}
    # Skipping a copy gives the default group a cursor.
    queue.was_read_in_queue_mode |= queue.had_private_copies and QUEUE_MODE in rows
    readers = readers_of(state, queue)
    if is_vague(queue, readers):
        return
    backlogs = {group: backlog_of(state, queue, group, each) for group, each in readers.items()}
    depths = slowest(backlogs.values() or [backlog_of(state, queue, QUEUE_MODE, FROM_OLDEST)])
    check_totals(context, queue, depths)
    check_groups(context, queue, rows, backlogs)
    group = ["", *sorted(readers)][context.step_id % (len(readers) + 1)]
    check_depth(context, queue, group, slowest([backlogs[group]]) if group else depths)
    if group and backlogs[group].count:
        check_partition(context, queue, group, backlogs[group])
    check_alerts(context, queue, backlogs)
    if queue.options["unordered"]:
        jobs.check_lists(context, queue, readers)


def check(context, step):
    """Only the reads of a failed check stay among the run's requests."""
    if context.state.queues and step["id"] % context.node.setup.views_every == 0:
        before = len(context.requests)
        check_queue(context, touched_queue(context.state, step))
        del context.requests[before:]
