"""Queues: pushes with deduplication, reads by offset, and deletion."""

from . import filters, size_limit
from .core import SECOND, Exactly, Skip, expect, iso, require, sometimes, step_kind
from .options import MIB, defaults_of
from .state import Message, Partition, Queue

NAMES = ["a.x", "a.y", "b.x"]
PARTITIONS = ["p0", "p1", "p2"]


def any_queue(random):
    return random.choices(NAMES, [6, 2, 1])[0]


def any_partition(random):
    return random.choices(PARTITIONS, [4, 2, 1])[0]


def any_stored_partition(random, state, queue_name):
    """A name for a pop or a seek. In an unordered queue it is that of a recent message."""
    queue = state.queues.get(queue_name)
    if queue and queue.options["unordered"] and queue.partitions:
        return random.choice(list(queue.partitions)[-6:])
    return any_partition(random)


def existing(state, name):
    if name not in state.queues:
        raise Skip
    return state.queues[name]


def ensure_queue(state, name, **options):
    if name not in state.queues:
        queue = state.queues[name] = Queue(name, defaults_of(name) | options)
        if deleted := state.deleted.pop(name, None):
            queue.subscriptions, queue.paused = deleted.subscriptions, deleted.paused
            queue.has_default_subscription = deleted.has_default_subscription
    return state.queues[name]


def stored_name(state, queue_name, partition_name, transaction_id):
    """An unordered queue gives every message its own partition."""
    queue = state.queues.get(queue_name)
    unordered = queue and queue.options["unordered"]
    return f"{partition_name}/{transaction_id}" if unordered else partition_name


def find_duplicate(state, queue_name, partition_name, transaction_id):
    queue = state.queues.get(queue_name)
    name = stored_name(state, queue_name, partition_name, transaction_id)
    partition = queue and queue.partitions.get(name)
    if not partition:
        return None
    since = state.now - queue.options["dedupWindowSeconds"] * SECOND
    for message in partition.messages:
        if message.created_at > since and message.transaction_id == transaction_id:
            return message
    return None


def lacks_room(state, item):
    """A duplicate needs no room."""
    key = item["queue"], item.get("partition"), item.get("transactionId")
    return size_limit.is_full(state, item["queue"]) and not find_duplicate(state, *key)


def append(state, queue_name, partition_name, message):
    queue = ensure_queue(state, queue_name, leaseTime=60)
    partition = queue.partitions.setdefault(partition_name, Partition(queue, partition_name))
    message.offset = len(partition.messages)
    message.created_at = state.now
    message.sequence = state.next_sequence()
    message.size = size_limit.size_of(state, queue, message)
    queue.had_private_copies |= message.only_for is not None
    queue.pushed_bytes += message.size
    partition.messages.append(message)
    return message


def produce(state, queue_name, partition_name, message):
    """Appends a message for the partition that its producer named."""
    name = stored_name(state, queue_name, partition_name, message.transaction_id)
    return append(state, queue_name, name, message)


def push_items(state, items):
    """Applies the items of one call. Returns (message, is_duplicate) for each."""
    results, in_call = [], {}
    for item in items:
        key = item["queue"], item["partition"], item["transactionId"]
        original = in_call.get(key) or find_duplicate(state, *key)
        message = Message(None, key[2], item["payload"], item.get("headers"), item.get("traceId"))
        in_call[key] = original or produce(state, key[0], key[1], message)
        results.append((in_call[key], original is not None))
    return results


def check_id(entity, actual):
    """The broker chooses an id, which then never changes."""
    entity.id = entity.id or actual
    expect("stable id", entity.id, actual)


def check_partition_id(state, partition, actual):
    """A partition that is created again has a new id."""
    require(actual not in state.removed_ids, "partition id", f"{actual} was used before")
    check_id(partition, actual)


def generate_items(random, context):
    queue, partition, items = any_queue(random), any_partition(random), []
    for index in range(random.choice([1, 1, 2, 3, 6])):
        if random.random() < 0.3:
            queue, partition = any_queue(random), any_partition(random)
        name = f"m{context.step_id}-{index}"
        if "dedup" in context.features and random.random() < 0.2:
            name = f"d{random.randrange(3)}"
        payload = {"v": random.randrange(3)}
        if "payloads" in context.features:
            payload |= sometimes(random, 0.4, large=filters.LARGE + random.randrange(3))
            payload |= sometimes(random, 0.2, text=random.choice(["\ud83d", "é\0", "😀"]))
        item = {"queue": queue, "partition": partition, "transactionId": name, "payload": payload}
        item |= sometimes(random, 0.3, headers={"type": random.choice(["a1", "b1"])})
        item |= sometimes(random, 0.2, traceId=f"00000000-0000-7000-8000-{context.step_id:012}")
        items.append(item)
    return items


def generate_push(random, context):
    items = generate_items(random, context)
    if "unordered" in context.features and random.random() < 0.1:
        items.append({"queue": any_queue(random), "payload": {"v": 0}})
    return {"items": items}


@step_kind("core", 18, generate_push)
def push(context, step):
    state, items = context.state, step["items"]
    full = [item["queue"] for item in items if lacks_room(state, item)]
    response = context.call("POST", "/push", {"items": items}, 429 if full else 201)
    if full:
        require(response["code"] == "queue_full" and response["queue"] in full, "full", response)
        return
    items = [
        {"partition": "Default", "transactionId": result["message_id"]} | item
        for item, result in zip(items, response, strict=True)
    ]
    results = push_items(state, items)
    expected = [
        {"status": "duplicate" if duplicate else "queued", "offset": message.offset}
        for message, duplicate in results
    ]
    expect("push result", expected, response)
    for (message, _), result in zip(results, response):
        check_id(message, result["message_id"])


@step_kind("deletion", 0.7, lambda random, context: {"queue": any_queue(random)})
def delete_queue(context, step):
    state, name = context.state, step["queue"]
    existing(state, name)
    response = context.call("DELETE", f"/resources/queues/{name}")
    expect("queue deletion", {"deleted": True, "existed": True}, response)
    for counts in state.passed_over.values():
        counts.pop(name, None)
    state.deleted[name] = state.queues.pop(name)
    state.timers = {key: timer for key, timer in state.timers.items() if key[0] != name}


@step_kind("core", 1, lambda random, context: {})
def fetch(context, step):
    partitions = context.state.partitions()
    if not partitions:
        raise Skip
    entries = [{"queue": p.queue.name, "partition": p.name, "offset": p.start} for p in partitions]
    entries = [entry | {"maxBytes": 8 * MIB} for entry in entries]
    response = context.call("POST", "/fetch", {"entries": entries})
    for partition, entry in zip(partitions, response["entries"], strict=True):
        records = [
            {
                "offset": message.offset,
                "transactionId": message.transaction_id,
                "payload": Exactly(message.payload),
                "headers": Exactly(message.headers),
                "ts": iso(message.created_at),
            }
            for message in partition.messages[partition.start :]
        ]
        expected = {"logStartOffset": partition.start, "highWatermark": len(partition.messages)}
        expect("stored messages", {**expected, "records": records}, entry)
