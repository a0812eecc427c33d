"""Setting, removing and reading flow policies."""

from .core import Exactly, expect, require, sometimes, step_kind
from .cursors import lease_of, subscription_of
from .flow import GROUP, Flow
from .groups import generate_target, path_of
from .offers import offer
from .queues import PARTITIONS

RATES = [
    {"messages": 1},
    {"messages": 25},
    {"messages": 2, "burst": 3},
    {"messages": 3, "perMs": 7000, "burst": 2},
    {"messages": 1, "perMs": 10_000, "burst": 5},
    {"messages": 2, "perMs": 3_600_000, "burst": 12},
]
# With "1", the partitions p0 and p2 of an ordered queue are their own keys, and p1 has the key p.
SEPARATORS = ["/", "/", "/", "/m", "1"]
INVALID = [
    {"concurrency": 0},
    {"concurrency": 100_001},
    {"concurency": 1},
    {"rate": {"perMs": 1000}},
    {"rate": {"messages": 1, "perMs": 3_600_001}},
    {"rate": {"messages": 1, "burst": 0}},
    {"keySeparator": ""},
    {"keySeparator": "123456789"},
    {"perKey": {"weight": 2}},
    {"keys": {"p0": {"priority": 10}}},
    {"keys": {"p0": {"weight": 0}}},
]


def generate_limits(random, probability):
    limits = sometimes(random, probability, concurrency=random.choice([1, 2, 2, 4]))
    return limits | sometimes(random, probability, rate=random.choice(RATES))


def generate_policy(random, context):
    policy = generate_limits(random, 0.35)
    policy |= sometimes(random, 0.7, keySeparator=random.choice(SEPARATORS))
    policy |= sometimes(random, 0.5, perKey=generate_limits(random, 0.5))
    for key in random.sample([*PARTITIONS, "p"], random.randrange(4)):
        named = generate_limits(random, 0.25) | sometimes(random, 0.3, weight=3)
        named |= sometimes(random, 0.7, priority=random.choice([-9, 1, 9]))
        policy.setdefault("keys", {})[key] = named
    policy |= sometimes(random, 0.05, **random.choice(INVALID))
    return generate_target(random, context) | {"policy": policy}


def is_valid(policy):
    """No partition can have a key that contains the separator."""
    separator = policy.get("keySeparator")
    if separator and any(separator in key for key in policy.get("keys", {})):
        return False
    return not any(fields.items() <= policy.items() for fields in INVALID)


def limits_with_defaults(limits):
    rate = limits.get("rate") and {"perMs": 1000} | limits["rate"]
    rate = rate and {"burst": max(1, rate["messages"] * 100 // rate["perMs"])} | rate
    return {"concurrency": limits.get("concurrency"), "rate": rate}


def with_defaults(policy):
    per_key = limits_with_defaults(policy["perKey"]) if policy.get("perKey") else None
    keys = {
        key: {"weight": 1, "priority": 0} | named | limits_with_defaults(named)
        for key, named in policy.get("keys", {}).items()
    }
    rest = {"keySeparator": policy.get("keySeparator"), "perKey": per_key, "keys": keys}
    return limits_with_defaults(policy) | rest


def call(context, step, method, body=None):
    """Returns the queue and the response. The queue is None if it does not exist."""
    queue = context.state.queues.get(step["queue"])
    response = context.call(method, path_of(step) + "/flow", body, 200 if queue else 404)
    names = {"success": True, "consumerGroup": step["group"], "queueName": step["queue"]}
    expect("flow response", names if queue else {"code": "not_found"}, response)
    return queue, response


@step_kind("flow", 3, generate_policy)
def put_flow(context, step):
    policy, group = step["policy"], step["group"]
    if not is_valid(policy):
        response = context.call("PUT", path_of(step) + "/flow", policy, 400)
        expect("flow response", {"code": "bad_flow"}, response)
        return
    queue, response = call(context, step, "PUT", policy)
    if queue:
        flow = queue.flows.setdefault(group, Flow(queue, group))
        flow.replace(with_defaults(policy), context.state.now)
        expect("flow policy", Exactly(flow.policy), response["flow"])


@step_kind("flow", 0.5, generate_target)
def delete_flow(context, step):
    queue, response = call(context, step, "DELETE")
    if queue:
        queue.flows.pop(step["group"], None)
        expect("flow policy", None, response["flow"])


def waiting_by_key(state, flow):
    """The fewest and the most partitions that each key can have waiting. The broker may count one
    without a lease until a pop has found that it has nothing to deliver."""
    subscription, ranges = subscription_of(state, flow.queue, flow.group), {}
    for partition in flow.queue.partitions.values():
        fewest, most = ranges.get(flow.key_of(partition), (0, 0))
        offered = subscription and offer(state, partition, flow.group, subscription)
        certain = bool(offered and offered.messages and not offered.is_vague)
        possible = not lease_of(partition, flow.group)
        ranges[flow.key_of(partition)] = fewest + certain, most + possible
    return ranges


@step_kind("flow", 3, generate_target)
def read_flow(context, step):
    state = context.state
    queue, response = call(context, step, "GET")
    if not queue:
        return
    flow = queue.flows.get(step["group"])
    if not flow:
        expect("flow view", dict.fromkeys(["flow", "leased", "heldBy"]) | {"keys": []}, response)
        return
    expect("flow policy", Exactly(flow.policy), response["flow"])
    rows = {row["key"]: row for row in response["keys"]}
    for scope, row in {GROUP: response, **rows}.items():
        require(row["leased"] == flow.leased(scope), "leased", f"{flow.leased(scope)}, not {row}")
        flow.check_hold([scope], state.now, row["heldBy"], row["until"])
    for key, (fewest, most) in waiting_by_key(state, flow).items():
        row = rows.get(key, {"waiting": 0, "approximate": len(rows) == 100})
        legal = row.get("approximate") or fewest <= row["waiting"] <= most
        require(legal, "waiting", f"key {key!r} has {fewest}..{most}, not {row}")
