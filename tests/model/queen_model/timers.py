"""Timers: one-shot and recurring, `ensure`, cancellation and manual fires."""

from dataclasses import dataclass

from . import cron, size_limit
from .core import MILLISECOND, SECOND, Skip, expect, iso, require, sometimes, step_kind
from .queues import any_queue, find_duplicate, produce
from .state import Message

# Each key has a partition of its own, because timers that are due together fire in any order.
PARTITION_OF = {"t0": "p0", "t1": "p1"}
RULE = "every", "cron", "timeZone"


@dataclass
class Timer:
    request: dict
    due: int
    message_id: str
    run: int = 1
    attempts: int = 0  # 1 while it waits for room in a full queue
    not_before: int = 0  # when the model next considers it

    @property
    def fires_at(self):
        return max(self.due, self.not_before)

    @property
    def recurs(self):
        return "every" in self.request or "cron" in self.request


def next_due(request, after):
    if "every" in request:
        return after + request["every"] * MILLISECOND
    return cron.next_run(request["cron"], request.get("timeZone", "UTC"), after // (60 * SECOND))


def deliver(state, timer, transaction_id, message_id):
    """Returns whether the message was delivered, rather than dropped as a duplicate."""
    request = timer.request
    if find_duplicate(state, request["queue"], request["partition"], transaction_id):
        return False
    payload = request["data"] if "data" in request else request["payload"]
    message = Message(message_id, transaction_id, payload, request.get("headers"))
    produce(state, request["queue"], request["partition"], message)
    return True


def is_skipped(timer, now):
    lateness_max = min(timer.request.get("every", 60_000), 60_000) * MILLISECOND
    return timer.request.get("catchUp") == "none" and now - timer.due > lateness_max


def id_of_run(timer):
    return timer.request["txn"] + (f"@{iso(timer.due)}" if timer.recurs else "")


def is_duplicate(state, timer):
    request = timer.request
    return find_duplicate(state, request["queue"], request["partition"], id_of_run(timer))


def refuse(state, timer):
    timer.not_before, timer.attempts = state.now + 10 * SECOND, 1


def wake_parked(state):
    """Their queues may have room now. Returns whether there are any."""
    parked = [each for each in state.timers.values() if each.attempts]
    for each in parked:
        each.not_before = state.now
    return bool(parked)


def needs_room(state, timer):
    return not is_skipped(timer, state.now) and not is_duplicate(state, timer)


def fire(state, key):
    """Delivers the run that is due, and schedules the next."""
    timer = state.timers[key]
    request, skipped = timer.request, is_skipped(timer, state.now)
    if not skipped:
        deliver(state, timer, id_of_run(timer), timer.message_id)
    run = timer.run + (not skipped)
    if not timer.recurs or run > request.get("count", run):
        del state.timers[key]
        return
    following = Timer(request, next_due(request, timer.due), None, run, not_before=state.now)
    while request.get("catchUp", "one") == "one" and following.due <= state.now:
        following.due = next_due(request, following.due)
    state.timers[key] = following


def fire_until(state, end, is_refused):
    """Moves the model's clock to `end`, firing each timer at its own time. It stops early at a
    timer for whose key `is_refused` returns None."""
    while due := [(t.fires_at, key) for key, t in state.timers.items() if t.fires_at <= end]:
        state.now, key = min(due)
        timer = state.timers[key]
        refused = (timer.attempts or needs_room(state, timer)) and is_refused(key)
        if refused is None:
            return
        if refused:
            refuse(state, state.timers[key])
        else:
            fire(state, key)
    state.now = end


def generate_target(random, context):
    return {"queue": any_queue(random), "timerKey": random.choice(list(PARTITION_OF))}


def generate_operation(random, context):
    operation = generate_target(random, context)
    if random.random() < 0.15:
        return operation | {"op": "cancel"}
    operation |= {"op": "schedule", "partition": PARTITION_OF[operation["timerKey"]]}
    operation["txn"] = random.choice(["t", f"t{context.step_id}"])
    operation |= sometimes(random, 0.3, headers={"type": "a2"})
    operation["payload"] = {"v": random.randrange(3)}
    if "schedules" not in context.features or random.random() < 0.3:
        return operation | {"delayMs": random.choice([1, 1000, 5000, 90_000])}
    if random.random() < 0.15:
        operation["data"] = random.choice(["text", operation.pop("payload")])
    operation |= sometimes(random, 0.3, op="ensure")
    # On the manual clock, only a full queue makes a run late.
    operation |= sometimes(random, 0.3, catchUp=random.choice(["one", "all", "none"]))
    if random.random() < 0.5:
        zone = random.choice(["UTC", "Europe/Berlin", "Europe/Berlin"])
        return operation | {"cron": random.choice(cron.EXAMPLES), "timeZone": zone}
    if operation["op"] == "ensure" or random.random() < 0.5:
        return operation | {"every": 600_000}
    return operation | {"every": random.choice([1000, 7000]), "count": random.choice([1, 3, 5])}


def follow(state, operation, result):
    key = operation["queue"], operation["timerKey"]
    timer = state.timers.get(key)
    if operation["op"] == "cancel":
        expect("timer result", {"status": "cancelled" if timer else "absent"}, result)
        state.timers.pop(key, None)
    elif (
        operation["op"] == "ensure"
        and timer
        and all(timer.request.get(name) == operation.get(name) for name in RULE)
    ):
        expect("timer result", {"status": "kept", "deliverAt": iso(timer.due)}, result)
        timer.request = operation
    else:
        if "delayMs" in operation:
            due = state.now + operation["delayMs"] * MILLISECOND
        else:
            due = next_due(operation, state.now)
        status = "rescheduled" if timer else "scheduled"
        expect("timer result", {"status": status, "deliverAt": iso(due)}, result)
        state.timers[key] = Timer(operation, due, result["messageId"])


@step_kind("timers", 5, lambda random, context: {"timer": generate_operation(random, context)})
def timer(context, step):
    response = context.call("POST", "/timers", {"operations": [step["timer"]]})
    follow(context.state, step["timer"], response["results"][0])


@step_kind("timers", 2, generate_target)
def read_timer(context, step):
    timer = context.state.timers.get((step["queue"], step["timerKey"]))
    response = context.call("GET", f"/timers/{step['queue']}/{step['timerKey']}")
    expect("timer row", {"found": timer is not None}, response)
    if timer:
        row = {"deliverAt": iso(timer.due), "run": timer.run, "attempts": timer.attempts}
        expect("timer row", row, response)
        require(bool(response["lastError"]) == bool(timer.attempts), "timer row", response)


@step_kind("timers", 3, generate_target)
def fire_timer(context, step):
    """A manual fire answers `fired` only if its message is delivered."""
    state, key = context.state, (step["queue"], step["timerKey"])
    timer = state.timers.get(key)
    if not timer:
        raise Skip
    path, full = f"/timers/{key[0]}/{key[1]}", size_limit.is_full(state, key[0])
    full = full and (timer.recurs or not is_duplicate(state, timer))
    response = context.call("POST", path, {"fire": True}, 429 if full else 200)
    if full:
        expect("full", {"code": "queue_full"}, response)
        return
    fired = response["status"] == "fired"
    transaction_id = timer.request["txn"]
    if timer.recurs:
        # The broker may make the id of an extra run unique.
        transaction_id += f"@{iso(state.now)}"
        if fired:
            require(response["txn"].startswith(timer.request["txn"] + "@"), "manual fire", response)
            transaction_id = response["txn"]
    else:
        del state.timers[key]
    delivered = deliver(state, timer, transaction_id, response.get("messageId"))
    require(fired == delivered, "manual fire", f"delivered: {delivered}, but {response}")
