"""Timers: one-shot and recurring, `ensure`, cancellation and manual fires."""

from dataclasses import dataclass

from . import cron
from .core import MILLISECOND, SECOND, Skip, expect, iso, require, sometimes, step_kind
from .queues import any_queue, append, find_duplicate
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
    append(state, request["queue"], request["partition"], message)
    return True


def fire_until(context, end):
    """Moves the model's clock to `end`, firing each timer at its own time."""
    state = context.state
    while due := [(timer.due, key) for key, timer in state.timers.items() if timer.due <= end]:
        state.now, key = min(due)
        timer = state.timers[key]
        suffix = f"@{iso(timer.due)}" if timer.recurs else ""
        deliver(state, timer, timer.request["txn"] + suffix, timer.message_id)
        if timer.recurs and timer.run < timer.request.get("count", timer.run + 1):
            timer.due, timer.message_id = next_due(timer.request, timer.due), None
            timer.run += 1
        else:
            del state.timers[key]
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
    # No run is late on the manual clock, so every policy delivers every run.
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
    row = {"deliverAt": iso(timer.due), "run": timer.run} if timer else {}
    expect("timer row", {"found": timer is not None, **row}, response)


@step_kind("timers", 3, generate_target)
def fire_timer(context, step):
    """A manual fire answers `fired` only if its message is delivered."""
    state, key = context.state, (step["queue"], step["timerKey"])
    timer = state.timers.get(key)
    if not timer:
        raise Skip
    response = context.call("POST", f"/timers/{key[0]}/{key[1]}", {"fire": True})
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
