"""Dead letters: the list, the delivery limit, replay and removal."""

from . import clock, size_limit
from .core import Exactly, Skip, expect, iso, require, sometimes, step_kind
from .cursors import any_group, readers_of
from .options import MIB
from .queues import any_queue, append, check_id, existing, produce
from .state import DeadLetter, Message


def read(context, queue):
    return context.call("GET", f"/dlq?queue={queue.name}&limit=1000")["messages"]


def compare(queue, rows):
    """Checks the list against the model and learns the ids of new dead letters."""
    times = [row["failedAt"] for row in rows]
    require(times == sorted(times, reverse=True), "dead letter order", times)
    rows = list(rows)
    for letter in queue.dead_letters:
        message = letter.message
        identity = letter.group, message.id, iso(letter.failed_at), letter.error, letter.retries
        names = "consumerGroup", "messageId", "failedAt", "errorMessage", "retryCount"
        same = [row for row in rows if tuple(row[name] for name in names) == identity]
        row = next((each for each in same if letter.id in (None, each["id"])), None)
        require(row, "missing dead letter", f"{identity} is not in {rows}")
        rows.remove(row)
        check_id(letter, row["id"])
        expected = {
            "transactionId": message.transaction_id,
            "partition": letter.partition.name,
            "data": Exactly(message.payload),
            "headers": Exactly(message.headers),
        }
        expect("dead letter", expected, row)
        expect("dead letter offset", message.offset, row["offset"])
    require(not rows, "unexpected dead letter", rows)


def follow_give_ups(context, group, exhausted, visited):
    """Files the exhausted messages that a pop gave up. It must have, in `visited` partitions."""
    state = context.state
    # The pop may return before the dead letter is stored; a clock step waits for it.
    context.call("POST", "/admin/clock", {"advanceMs": 0})
    for queue in dict.fromkeys(partition.queue for partition in exhausted):
        rows = read(context, queue)
        known = {letter.id for letter in queue.dead_letters}
        filed = {
            row["messageId"]
            for row in rows
            if row["id"] not in known and row["errorMessage"] == "delivery limit"
        }
        for partition, message in exhausted.items():
            if partition.queue is queue and (message.id in filed or partition in visited):
                cursor = partition.cursors[group]
                cursor.offset = max(cursor.offset, message.offset + 1)
                cursor.expired_lease_id, cursor.end = None, "dead"
                retries = cursor.retries.get(message.offset, 0)
                letter = DeadLetter(partition, group, message, "delivery limit", retries, state.now)
                queue.dead_letters.append(letter)
        compare(queue, rows)
    # A partition that has given up a message rests for a millisecond of the broker's time.
    clock.advance(context, {"ms": 1})


@step_kind("core", 2, lambda random, context: {"queue": any_queue(random)})
def list_dead_letters(context, step):
    queue = existing(context.state, step["queue"])
    compare(queue, read(context, queue))


def is_cancelled(letter):
    """Whether a cancellation covers the message, or the one that it is a copy of."""
    while (earlier := letter.message.replay_of) and earlier.partition is letter.partition:
        letter = earlier
    return letter.message.offset < letter.partition.cancelled_end


def is_for_own_group(queue, step):
    stays = step.get("into", queue.name) == queue.name
    return step.get("deliverTo", "group" if stays else "all") == "group"


def lacks_receiver(state, queue, letter, step):
    """Whether the copy would be only for a group that no longer reads the queue."""
    stays = step.get("into", queue.name) == queue.name
    is_private = is_for_own_group(queue, step) or (stays and is_cancelled(letter))
    return is_private and letter.group not in readers_of(state, queue)


def move(state, queue, letter, step):
    original = letter.message
    copy = Message(None, f"dlq:{letter.id}", original.payload, original.headers, original.trace_id)
    copy.replay_of = letter
    copy.only_for = letter.group if is_for_own_group(queue, step) else None
    queue.dead_letters.remove(letter)
    if step.get("into", queue.name) != queue.name:
        name, target = letter.partition.name, state.queues.get(step["into"])
        if queue.options["unordered"] and target and target.options["unordered"]:
            # The job keeps only its producer's partition, also if it is a copy already.
            first = original
            while first.replay_of and not name.endswith(f"/{first.transaction_id}"):
                first = first.replay_of.message
            name = name.removesuffix(f"/{first.transaction_id}")
        return produce(state, step["into"], name, copy)
    if is_cancelled(letter):
        copy.only_for = letter.group
    return append(state, queue.name, letter.partition.name, copy)


def generate_replay(random, context):
    step = {"queue": any_queue(random), "index": random.randrange(8)}
    return step | sometimes(random, 0.7, deliverTo=random.choice(["all", "all", "group"]))


def delivery_option(step):
    return {"deliverTo": step["deliverTo"]} if "deliverTo" in step else {}


def generate_single_replay(random, context):
    step = generate_replay(random, context)
    return step if "deliverTo" in step else step | sometimes(random, 0.6, into=any_queue(random))


@step_kind("replay", 4, generate_single_replay)
def replay(context, step):
    queue = existing(context.state, step["queue"])
    if not queue.dead_letters:
        raise Skip
    compare(queue, read(context, queue))
    letter = queue.dead_letters[step["index"] % len(queue.dead_letters)]
    body = delivery_option(step) | ({"queue": step["into"]} if "into" in step else {})
    if lacks_receiver(context.state, queue, letter, step):
        context.call("POST", f"/dlq/{letter.id}/replay", body, 400)
        return
    full = size_limit.is_full(context.state, step.get("into", queue.name))
    response = context.call("POST", f"/dlq/{letter.id}/replay", body, 429 if full else 200)
    if full:
        expect("full", {"code": "queue_full"}, response)
        return
    copy = move(context.state, queue, letter, step)
    expected = {"offset": copy.offset, "transaction_id": copy.transaction_id}
    expect("replay", {"result": "moved", "replayedAs": expected}, response)
    check_id(copy, response["replayedAs"]["message_id"])


def generate_selection(random, context):
    return generate_replay(random, context) | sometimes(random, 0.5, group=any_group(random))


def selected(queue, step):
    return [each for each in queue.dead_letters if step.get("group", each.group) == each.group]


@step_kind("replay", 2, generate_selection)
def replay_all(context, step):
    queue = existing(context.state, step["queue"])
    compare(queue, read(context, queue))
    matches = selected(queue, step)
    kept = [each for each in matches if lacks_receiver(context.state, queue, each, step)]
    letters = {f"dlq:{each.id}": each for each in matches if each not in kept}
    body = {"queue": queue.name, **delivery_option(step)}
    if "group" in step:
        body["consumerGroup"] = step["group"]
    if kept and not letters:
        context.call("POST", "/dlq/replay", body, 400)
        return
    full = letters and size_limit.is_full(context.state, queue.name)
    response = context.call("POST", "/dlq/replay", body, 429 if full else 200)
    if full:
        expect("full", {"code": "queue_full"}, response)
        return
    # Dead letters of the same message may be replayed in either order, so read the result.
    for partition in dict.fromkeys(letter.partition for letter in letters.values()):
        entry = {"queue": queue.name, "partition": partition.name, "maxBytes": 8 * MIB}
        entry["offset"] = len(partition.messages)
        records = context.call("POST", "/fetch", {"entries": [entry]})["entries"][0]["records"]
        moved = [letters.pop(record["transactionId"], None) for record in records]
        require(all(each and each.partition is partition for each in moved), "replay", records)
        offsets = [each.message.offset for each in moved]
        require(offsets == sorted(offsets), "replay order", offsets)
        for letter in moved:
            move(context.state, queue, letter, step)
    # The call may stop once it has filled the queue.
    stopped = size_limit.is_full(context.state, queue.name)
    require(stopped or not letters, "replay", f"no copies of {list(letters)}")
    remaining = len(letters) + len(kept)
    counts = {"matched": len(matches), "moved": len(matches) - remaining, "remaining": remaining}
    expect("replay", counts, response)


@step_kind("replay", 0.3, generate_selection)
def purge_dead_letters(context, step):
    queue = existing(context.state, step["queue"])
    letters = selected(queue, step)
    path = f"/dlq?queue={queue.name}"
    if "group" in step:
        path += f"&consumerGroup={step['group']}"
    expect("purge", {"deleted": len(letters)}, context.call("DELETE", path))
    queue.dead_letters = [each for each in queue.dead_letters if each not in letters]
