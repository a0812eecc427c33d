"""Transactions: acks, pushes, KV operations and timers commit together or not at all."""

from . import acks, kv, queues, size_limit, timers
from .core import Skip, expect, require, sometimes, step_kind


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
    return step | sometimes(random, 0.3, short=True)


def is_duplicate(state, item):
    return queues.find_duplicate(state, item["queue"], item["partition"], item["transactionId"])


def rollback_reason(state, step, judged, required, kv_operations):
    """The checks have one order: leases and acks, pushes, KV, and then acks without effect."""
    codes = {each.result.get("code") for each in judged if not each.result["success"]}
    if codes - {"behind_failure", "no_effect"}:
        return "rejected_ack"
    if not all(acks.live_partitions(state, pop) for pop in required):
        return "rejected_ack"
    if any(is_duplicate(state, item) for item in step["items"]):
        return "duplicate"
    if kv.lost_gate(state, kv_operations, in_transaction=True):
        return "kv_precondition"
    return "rejected_ack" if codes else None


class Transaction:
    """A generated transaction, resolved against the model's current state."""

    def __init__(self, state, step):
        self.step = step
        self.required = [state.pops.get(each) for each in step["required"]]
        is_empty = not any(step[part] for part in ("acks", "items", "kv", "timers"))
        if None in self.required or is_empty:
            raise Skip
        self.acks = [acks.resolve(state, each) for each in step["acks"]]
        self.kv = [kv.resolve(state, each) for each in step["kv"]]
        self.lease_ids = [pop.lease_id for pop in self.required]

    def body(self):
        operations = [{"type": "ack", **each.request} for each in self.acks]
        operations += [{"type": "push", **each} for each in self.step["items"]]
        body = {"operations": operations, "requiredLeases": self.lease_ids}
        return body | {"kv": self.kv, "timers": self.step["timers"]}

    def culprits(self, state):
        """The positions of the operations that could cause a rollback."""
        failed = [not each.result["success"] for each in self.acks]
        failed += [is_duplicate(state, item) for item in self.step["items"]]
        failed += [kv.lost_gate(state, [operation], in_transaction=True) for operation in self.kv]
        return [index for index, fails in enumerate(failed) if fails]

    def full_queues(self, state):
        """The full queues that it pushes to without completing one of their messages."""
        completed = [each for each in self.acks if each.request["status"] == "completed"]
        exempt = {each.partition.queue.name for each in completed if state.has(each.partition)}
        pushed = {item["queue"] for item in self.step["items"]}
        return {name for name in pushed - exempt if size_limit.is_full(state, name)}

    def check_full(self, state, response):
        duplicates = [item for item in self.step["items"] if is_duplicate(state, item)]
        require(not duplicates, "full", f"{duplicates} must be reported as duplicates")
        index = response["failedIndex"] - len(self.acks)
        queue_at = dict(enumerate(item["queue"] for item in self.step["items"]))
        require(response["queue"] in self.full_queues(state), "full", response)
        require(queue_at.get(index) == response["queue"], "failed index", response)
        expect("full", {"success": False, "code": "queue_full"}, response)

    def follow(self, context, response, short, must_refuse):
        """`must_refuse`: a queue was already full when the request arrived. If there is another
        reason for a rollback too, the broker may give either."""
        state, step = context.state, self.step
        if response.get("reason") == "queue_full":
            self.check_full(state, response)
            return
        require(not (must_refuse and response["success"]), "full", "the transaction committed")
        for each in self.acks:
            acks.judge(state, each, self.lease_ids)
        acks.judge_order(state, self.acks)
        if step["items"] or step["timers"] or any(map(kv.is_write, self.kv)):
            acks.reject_without_effect(self.acks)
        reason = rollback_reason(state, step, self.acks, self.required, self.kv)
        expect("transaction verdict", {"success": reason is None, "reason": reason}, response)
        if reason:
            if "requiredLeases" not in response["error"]:
                require(response["failedIndex"] in self.culprits(state), "failed index", response)
            return
        acks.apply(state, self.acks)
        pushed = queues.push_items(state, step["items"])
        results = iter(response["results"])
        if short:
            duplicates = sum(duplicate for _, duplicate in pushed)
            counts = {"acked": len(self.acks), "pushed": len(pushed) - duplicates}
            counts["duplicate"] = duplicates
            counts["deadLettered"] = sum(each.result["dlq"] for each in self.acks)
            expect("transaction counts", counts, response)
        else:
            for each in self.acks:
                expect("ack result", {"success": True, "dlq": each.result["dlq"]}, next(results))
            for message, _ in pushed:
                result = next(results)
                expect("push result", {"offset": message.offset}, result)
                queues.check_id(message, result["messageId"])
        kv.follow(context, self.kv, [next(results) for _ in self.kv], short)
        for operation in step["timers"]:
            timers.follow(state, operation, next(results))


@step_kind("transactions", 10, generate_transaction)
def transaction(context, step):
    resolved, short = Transaction(context.state, step), step.get("short", False)
    body = resolved.body() | ({"answer": "short"} if short else {})
    must_refuse = bool(resolved.full_queues(context.state))
    response = context.call("POST", "/transaction", body, (200, 429))
    status = context.requests[-1][3]
    require((status == 429) == (response.get("reason") == "queue_full"), "status", status)
    resolved.follow(context, response, short, must_refuse)
