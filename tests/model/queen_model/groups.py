"""Changes to a consumer group (seek, pause, filter, deletion)."""

from copy import deepcopy
from urllib.parse import quote

from . import filters
from .core import SECOND, Skip, expect, iso, sometimes, step_kind
from .cursors import any_group, ensure_cursor, subscription_of
from .queues import any_queue, any_stored_partition, existing
from .state import QUEUE_MODE, Cursor


def generate_target(random, context):
    return {"queue": any_queue(random), "group": any_group(random)}


def target(state, step):
    """Returns the queue, and the subscription of a group that reads it."""
    queue = existing(state, step["queue"])
    subscription = subscription_of(state, queue, step["group"])
    if not subscription:
        raise Skip
    return queue, subscription


def path_of(step):
    return f"/consumer-groups/{step['group']}/queues/{step['queue']}"


def generate_seek(random, context):
    step = generate_target(random, context)
    partition = any_stored_partition(random, context.state, step["queue"])
    step |= sometimes(random, 0.5, partition=partition)
    if "partition" in step and random.random() < 0.5:
        return step | {"offset": random.randrange(12)}
    return step | sometimes(random, 0.7, secondsAgo=random.choice([0, 2, 20, 5000]))


@step_kind("seeks", 3, generate_seek)
def seek(context, step):
    state, group = context.state, step["group"]
    queue, subscription = target(state, step)
    partitions = [p for p in queue.partitions.values() if step.get("partition", p.name) == p.name]
    time = state.now - step.get("secondsAgo", 0) * SECOND
    body = {"timestamp": iso(time)} if "secondsAgo" in step else {"toEnd": True}
    body = {"offset": step["offset"]} if "offset" in step else body
    path = path_of(step)
    if "partition" in step:
        path += f"/partitions/{quote(step['partition'], safe='')}"
    response = context.call("POST", path + "/seek", body, 200 if partitions else 404)
    if "partition" not in step:
        expect("seek", {"partitionsUpdated": len(partitions)}, response)
    for partition in partitions:
        offset = len(partition.messages)
        if "offset" in step:
            offset = min(offset, step["offset"])
        elif "secondsAgo" in step:
            offset = sum(each.created_at < time for each in partition.messages)
        before = ensure_cursor(partition, group)
        cursor = Cursor(max(offset, partition.start, partition.cancelled_end))
        passed = partition.messages[before.offset : cursor.offset]
        if cursor.offset == before.offset:
            cursor.end = before.end
        elif partition.cancelled_end == len(partition.messages):
            cursor.end = "cancelled"
        elif passed and all(each.only_for not in (None, group) for each in passed):
            cursor.end = before.end  # A pop may have skipped these copies already.
        cursor.delivered_until, cursor.released_by = before.delivered_until, before.released_by
        if subscription.filters:
            cursor.filter_after_seek = state.next_sequence(), subscription.filters[-1][1]
        partition.cursors[group] = cursor


def apply_pause(queue, subscription, step):
    if step["group"] != QUEUE_MODE and step["group"] not in queue.subscriptions:
        queue.subscriptions[step["group"]] = deepcopy(subscription)
    (queue.paused.add if step["paused"] else queue.paused.discard)(step["group"])


def generate_pause(random, context):
    return generate_target(random, context) | {"paused": random.random() < 0.4}


@step_kind("pauses", 3, generate_pause)
def pause(context, step):
    queue, subscription = target(context.state, step)
    response = context.call("POST", path_of(step) + "/pause", {"paused": step["paused"]})
    expect("pause", {"success": True, "paused": step["paused"]}, response)
    apply_pause(queue, subscription, step)


def generate_filter(random, context):
    return generate_target(random, context) | {"where": random.choice(filters.EXAMPLES)}


def filter_request(step):
    body = {"queue": step["queue"], "where": filters.to_json(step["where"])}
    return f"/consumer-groups/{step['group']}/subscription", body


@step_kind("filters", 4, generate_filter)
def change_filter(context, step):
    _, subscription = target(context.state, step)
    context.call("POST", *filter_request(step), 200 if subscription.filters else 404)
    if subscription.filters:
        subscription.filters.append((context.state.next_sequence(), step["where"]))


def generate_concurrent(random, context):
    if "pauses" not in context.features:
        return None
    return generate_filter(random, context) | {"paused": random.random() < 0.5}


@step_kind("filters", 2, generate_concurrent)
def pause_and_change_filter(context, step):
    """Two concurrent changes commute, so both take effect in whichever order they arrive."""
    queue, subscription = target(context.state, step)
    if not subscription.filters:
        raise Skip
    other = context.node.connect()
    try:
        other.send("GET", "/health")
        other.receive()
        other.send("POST", f"/api/v1{path_of(step)}/pause", {"paused": step["paused"]})
        context.call("POST", *filter_request(step))
        expect("pause", [200, {"success": True}], list(other.receive()))
    finally:
        other.close()
    apply_pause(queue, subscription, step)
    subscription.filters.append((context.state.next_sequence(), step["where"]))


@step_kind("deletion", 1, generate_target)
def delete_group(context, step):
    state, group = context.state, step["group"]
    queue = existing(state, step["queue"])
    expect("group deletion", {"success": True}, context.call("DELETE", path_of(step)))
    queue.subscriptions.pop(group, None)
    queue.paused.discard(group)
    queue.flows.pop(group, None)
    queue.has_default_subscription &= group != QUEUE_MODE
    queue.was_read_in_queue_mode &= group != QUEUE_MODE
    for partition in queue.partitions.values():
        partition.cursors.pop(group, None)
