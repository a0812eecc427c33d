"""Transactions: acks, pushes, KV operations and timers commit together or not at all."""

from . import acks, kv, queues, timers
from .core import Skip, expect, step_kind


def generate_transaction(random, context):
    step = {"acks": [], "items": [], "required": [], "kv": [], "timers": []}
    if random.random() < 0.7:
        step["acks"] = acks.generate_acks(random, context)
    if random.random() < 0.6:
        step["items"] = queues.generate_items(random, context)
    if context.state.pops and random.random() < 0.4:
        step["required"] = [each["pop"] for each in step["acks"][:1]]
        step["required"] += [acks.any_pop(random, context.state)] * random.randrange(2)
    if "kv" in context.features and random.random() < 0.5:
        step["kv"] = kv.generate_operations(random, context)
    if "timers" in context.features and random.random() < 0.3:
        step["timers"] = [timers.generate_operation(random, context)]
    return step


def rollback_reason(state, step, judged, required, kv_operations):
    """The checks have one order: leases and acks, then pushes, then KV."""
    if not all(each.result["success"] for each in judged):
        return "rejected_ack"
    if not all(acks.live_partitions(state, pop) for pop in required):
        return "rejected_ack"
    for item in step["items"]:
        if queues.find_duplicate(state, item["queue"], item["partition"], item["transactionId"]):
            return "duplicate"
    return "kv_precondition" if kv.lost_gate(state, kv_operations) else None


@step_kind("transactions", 10, generate_transaction)
def transaction(context, step):
    state = context.state
    required = [state.pops.get(each) for each in step["required"]]
    if None in required or not any(step[part] for part in ("acks", "items", "kv", "timers")):
        raise Skip
    judged = [acks.resolve(state, each) for each in step["acks"]]
    kv_operations = [kv.resolve(state, each) for each in step["kv"]]
    operations = [{"type": "ack", **each.request} for each in judged]
    operations += [{"type": "push", **each} for each in step["items"]]
    lease_ids = [pop.lease_id for pop in required]
    body = {"operations": operations, "requiredLeases": lease_ids}
    body |= {"kv": kv_operations, "timers": step["timers"]}
    response = context.call("POST", "/transaction", body)
    for each in judged:
        acks.judge(state, each, lease_ids)
    reason = rollback_reason(state, step, judged, required, kv_operations)
    expect("transaction verdict", {"success": reason is None, "reason": reason}, response)
    if reason:
        return
    acks.apply(state, judged)
    results = iter(response["results"])
    for each in judged:
        expect("ack result", {"success": True, "dlq": each.result["dlq"]}, next(results))
    for message, _ in queues.push_items(state, step["items"]):
        result = next(results)
        expect("push result", {"offset": message.offset}, result)
        queues.check_id(message, result["messageId"])
    kv.follow(context, kv_operations, [next(results) for _ in kv_operations])
    for operation in step["timers"]:
        timers.follow(state, operation, next(results))
