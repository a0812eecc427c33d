"""Changes to a consumer group (seek, pause, filter, deletion), and its lag."""

from copy import deepcopy
from urllib.parse import quote

from . import filters
from .core import SECOND, Skip, expect, iso, require, sometimes, step_kind
from .cursors import (
    any_group,
    ensure_cursor,
    has_foreign_copy,
    pending,
    readers_of,
    subscription_of,
)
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
        before, cursor = ensure_cursor(partition, group), Cursor(max(offset, partition.start))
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
    queue.was_read_in_queue_mode &= group != QUEUE_MODE
    if (queue.name, group) in state.interrupted:
        state.interrupted[queue.name, group] = 0
    for partition in queue.partitions.values():
        partition.cursors.pop(group, None)


@step_kind("lag", 2, generate_target)
def counts(context, step):
    """A queue's description counts what its slowest reader has not consumed."""
    queue = existing(context.state, step["queue"])
    readers, partitions = readers_of(context.state, queue), queue.partitions.values()
    has_copies = any(message.replay_of for each in partitions for message in each.messages)
    if has_copies or any(each.filters for each in readers.values()):
        raise Skip  # When a group passes the messages that it rejects is the broker's choice.
    unconsumed = sum(
        max(
            (len(pending(partition, *reader)) for reader in readers.items()),
            default=len(partition.messages) - partition.start,
        )
        for partition in partitions
    )
    actual = context.call("GET", f"/resources/queues/{queue.name}")["messages"]
    expect("queue counts", unconsumed, actual["pending"] + actual["processing"])


@step_kind("lag", 4, generate_target)
def lag(context, step):
    """Lag is one number everywhere: all messages that wait, in read and unread partitions."""
    state, group = context.state, step["group"]
    queue, subscription = target(state, step)
    waiting = {p.name: pending(p, group, subscription) for p in queue.partitions.values()}
    messages = [message for each in waiting.values() for message in each]
    if subscription.conflation and any(each.replay_of for each in messages):
        raise Skip  # When a conflating group drops an outdated copy is the broker's choice.
    if any(has_foreign_copy(each, group, subscription) for each in queue.partitions.values()):
        raise Skip
    depth = context.call("GET", f"/resources/queues/{queue.name}/depth?group={group}")
    actual = {each["partition"]: each["pending"] for each in depth["partitions"]}
    expect("depth", {name: len(each) for name, each in waiting.items()}, actual)
    expect("depth", {"pending": len(messages)}, depth)
    rows = context.call("GET", "/consumer-groups")
    rows = [row for row in rows if (row["name"], row["queueName"]) == (group, queue.name)]
    require(rows or group not in queue.subscriptions, "lag", "the group is not listed")
    oldest = min((each.created_at for each in messages), default=state.now)
    for row in rows:
        expect("lag", {"totalLag": len(messages)}, row)
        expect("time lag", {"maxTimeLag": (state.now - oldest) // SECOND}, row)
