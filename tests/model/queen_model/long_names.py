"""In an unordered queue, the transaction id counts towards the length of the partition's name."""

from . import configuration, queues
from .core import expect, step_kind

QUEUE = "long"
NAME_BYTES_MAX = 1024
RUN_SUFFIX = "@2037-01-01T00:00:00.000000Z"


def generate_long_name(random, context):
    return {"route": random.choice(["longest", "push", "transaction", "timer", "recurring timer"])}


@step_kind("unordered", 1.5, generate_long_name)
def long_name(context, step):
    """The longest name is accepted, and every route refuses one more byte."""
    route = step["route"]
    if QUEUE not in context.state.queues:
        configuration.configure(context, {"queue": QUEUE, "options": {"unordered": True}})
    longest = f"m{step['id']}".ljust(NAME_BYTES_MAX - len("p0/"), "x")
    target = {"queue": QUEUE, "partition": "p0", "payload": {"v": 0}}
    item = target | {"transactionId": longest + "x"}
    if route == "longest":
        queues.push(context, {"items": [target | {"transactionId": longest}]})
    elif route == "push":
        response = context.call("POST", "/push", {"items": [item]}, 400)
        expect("long name", {"code": "bad_request"}, response)
    elif route == "transaction":
        body = {"operations": [{"type": "push", **item}]}
        response = context.call("POST", "/transaction", body, (200, 400))
        expect("long name", {"success": False, "reason": "name_too_long"}, response)
    else:
        timer = {"txn": longest + "x", "delayMs": 1000}
        if route == "recurring timer":
            timer = {"txn": timer["txn"][: -len(RUN_SUFFIX)], "every": 1000}
        timer |= target | {"op": "schedule", "timerKey": "long"}
        response = context.call("POST", "/timers", {"operations": [timer]}, 400)
        expect("long name", {"reason": "name_too_long"}, response)
