"""Retention may be late but never early, so the model checks each partition's start against
both bounds and then follows it."""

from .core import SECOND, iso, require
from .cursors import pending, readers_of

RECOGNIZED_S = 900


def age_limits(options):
    """Returns the ages in seconds at which any message, and a completed one, may be removed."""
    enabled = options["retentionEnabled"]
    limits = [options["maxWaitTimeSeconds"], enabled and options["retentionSeconds"]]
    completed = enabled and options["completedRetentionSeconds"]
    return min(filter(None, limits), default=0), completed


def is_due(state, queue):
    """Raising the retention postpones the erasure of removed messages by as much."""
    shortest_age = min(filter(None, age_limits(queue.options)), default=0)
    return queue.configured_at + shortest_age * SECOND <= state.now


def older_than(state, partition, seconds):
    return sum(each.created_at + seconds * SECOND <= state.now for each in partition.messages)


def passed_by_all(state, partition):
    offsets = []
    for group, subscription in readers_of(state, partition.queue).items():
        waiting = pending(partition, group, subscription)
        if subscription.conflation:
            waiting = [each for each in waiting if not each.replay_of]
        offsets.append(waiting[0].offset if waiting else len(partition.messages))
    return min(offsets, default=partition.cancelled_end)


def start_range(state, partition):
    """The lowest and the highest offset at which the partition may start now."""
    any_age, completed_age = age_limits(partition.queue.options)
    lowest = highest = partition.start
    if any_age:
        highest = max(highest, older_than(state, partition, any_age))
        if state.now - partition.queue.configured_at > 3600 * SECOND:
            lowest = max(lowest, older_than(state, partition, any_age + 3600))
    if completed_age and (old := older_than(state, partition, completed_age)) > highest:
        highest = max(highest, min(old, passed_by_all(state, partition)))
    return lowest, highest


def past_dedup_window(state, partition):
    seconds = max(RECOGNIZED_S, partition.queue.options["dedupWindowSeconds"])
    return older_than(state, partition, seconds)


def erasable_until(state, partition):
    """A message that retention has removed stays stored for as long as its id is recognized."""
    return min(partition.start, past_dedup_window(state, partition))


def follow_dead_letters(context, queue):
    state, seconds = context.state, queue.options["retentionSeconds"]
    if not (seconds and queue.options["retentionEnabled"]):
        return
    cutoff = state.now - seconds * SECOND
    expired = [each for each in queue.dead_letters if each.failed_at <= cutoff]
    if not expired:
        return
    rows = context.call("GET", f"/dlq?queue={queue.name}&limit=1000")["messages"]
    kept = {row["failedAt"] for row in rows}
    for letter in expired:
        if iso(letter.failed_at) not in kept:
            queue.dead_letters.remove(letter)
            continue
        due_at = max(letter.failed_at + seconds * SECOND, queue.configured_at)
        require(state.now < due_at + 120 * SECOND, "dead letter retention", letter)


def follow(context):
    state = context.state
    for queue in state.queues.values():
        follow_dead_letters(context, queue)
    partitions = [each for each in state.partitions() if any(age_limits(each.queue.options))]
    if not partitions:
        return
    entries = [
        {"queue": each.queue.name, "partition": each.name, "offset": len(each.messages)}
        for each in partitions
    ]
    response = context.call("POST", "/fetch", {"entries": entries})
    for partition, entry in zip(partitions, response["entries"], strict=True):
        lowest, highest = start_range(state, partition)
        start = entry["logStartOffset"]
        detail = f"{partition.queue.name}/{partition.name} starts at {start}"
        require(lowest <= start <= highest, "retention", f"{detail}, not in {lowest}..{highest}")
        partition.start = start
