"""Short sequences of other steps that reach states which random steps rarely reach."""

from . import acks, backoff, clock, explain, flow_policies, groups, pops, queues, size_limit
from .core import MILLISECOND, Skip, step_kind
from .cursors import subscription_of
from .groups import generate_target
from .options import MIB
from .state import Message, Subscription


def generate_failures(random, context):
    return generate_target(random, context) | {"rounds": random.choice([2, 3, 6])}


@step_kind("backoff", 1.5, generate_failures)
def fail_repeatedly(context, step):
    """Fails one message several times, and pops just before and at the end of each delay."""
    state, group = context.state, step["group"]
    pop = {"id": step["id"], "queue": step["queue"], "group": group, "batch": 1, "start": "all"}
    pops.pop(context, pop)
    for _ in range(step["rounds"]):
        if step["id"] not in state.pops:
            return
        partition, _ = state.pops[step["id"]].delivered[0]
        if not acks.live_partitions(state, state.pops[step["id"]]):
            return
        acks.ack(context, {"acks": [{"pop": step["id"], "index": 0, "status": "failed"}]})
        explain.explain(context, step)
        _, end = backoff.end_of(partition.cursors[group].delay, partition.queue.options)
        remaining_ms = -((state.now - end) // MILLISECOND)
        if state.timers and remaining_ms > clock.LONG_MS:
            return  # The model considers a parked timer every ten seconds of the advance.
        for ms in (remaining_ms - 1, 1):
            clock.advance(context, {"ms": max(ms, 1)})
            pops.pop(context, pop | {"partition": partition.name})


def generate_declaration(random, context):
    items = queues.generate_items(random, context)
    step = generate_target(random, context) | {"items": items, "queue": items[0]["queue"]}
    return step | random.choice([{}, {"secondsAgo": 5000}])


@step_kind("seeks", 3, generate_declaration)
def create_group_by_seek(context, step):
    """As `queenctl apply` does. Messages arrive before the group's first pop."""
    state, group = context.state, step["group"]
    queue = queues.existing(state, step["queue"])
    if subscription_of(state, queue, group) or not queue.partitions:
        raise Skip
    queue.subscriptions[group] = Subscription(state.next_sequence(), awaits_first_pop=True)
    groups.seek(context, step)
    queues.push(context, step)
    pops.pop(context, step | {"batch": 10, "start": "new"})
    explain.explain(context, step)


@step_kind("unordered", 1, generate_target)
def share_a_name(context, step):
    """Pushes two jobs whose partitions and ids add up to the same name."""
    if not queues.existing(context.state, step["queue"]).options["unordered"]:
        raise Skip
    item, name = {"queue": step["queue"], "payload": {"v": 0}}, f"m{step['id']}"
    for partition, transaction_id in ("p0", f"m/{name}"), ("p0/m", name):
        job = item | {"partition": partition, "transactionId": transaction_id}
        queues.push(context, {"items": [job]})


def generate_drain(random, context):
    return generate_target(random, context) | {
        "ms": random.choice([899_000, 901_000, clock.LONG_MS])
    }


@step_kind("idle", 1.5, generate_drain)
def drain_and_wait(context, step):
    pop = {"queue": step["queue"], "group": step["group"], "start": "all", "autoAck": True}
    pops.pop(context, pop | {"batch": 200, "partitions": 64})
    clock.advance(context, step)


def generate_saturation(random, context):
    limited = [(q.name, group) for q in context.state.queues.values() for group in q.flows]
    if not limited:
        return None
    step = dict(zip(("queue", "group"), random.choice(limited)))
    step |= {"batch": random.choice([1, 2, 5]), "partitions": random.choice([1, 1, 3])}
    return step | {"start": "all", "leaseSeconds": random.choice([1, 5, 30])}


@step_kind("flow", 4, generate_saturation)
def saturate(context, step):
    """Pops without acks, which soon reaches the limits of a group, and then reads their state."""
    for _ in range(3):
        pops.pop(context, step)
    explain.explain(context, step)
    flow_policies.read_flow(context, step)


def generate_fill(random, context):
    step = {"queue": queues.any_queue(random), "partition": queues.any_partition(random)}
    return step | {"room": random.choice([0, 0, 1, 60, 400, 2000, MIB // 2])}


@step_kind("size_limits", 2, generate_fill)
def fill(context, step):
    """Pushes one large message that leaves `room` bytes below the queue's limit."""
    queue = queues.existing(context.state, step["queue"])
    message = Message(None, f"m{step['id']}", {"v": 0, "padding": ""})
    size = size_limit.size_of(context.state, queue, message)
    length = queue.options["maxStoredBytes"] - step["room"] - size
    length -= queue.pushed_bytes - queue.erased_bytes
    if length < 0:
        raise Skip
    item = {"queue": queue.name, "partition": step["partition"]}
    item |= {"transactionId": message.transaction_id, "payload": {"v": 0, "padding": "x" * length}}
    queues.push(context, {"items": [item]})
