"""The steps route: several transactions that are decided in order, and a pop after them."""

from . import acks, pops
from .core import Skip, expect, step_kind
from .transactions import Transaction, generate_transaction


def generate_steps(random, context):
    bodies = [generate_transaction(random, context) for _ in range(random.choice([1, 2, 3, 4]))]
    for position, body in enumerate(bodies):
        # Ids are derived from the step's id, so most need a suffix to differ between bodies.
        for item in body["items"]:
            if item["transactionId"].startswith("m") and random.random() < 0.9:
                item["transactionId"] += f"-{position}"
    step = {"bodies": bodies}
    if random.random() < 0.7:
        pop = pops.generate_pop(random, context)
        if "queue" in pop:
            step["next"] = pop
    return step


def check_later_acks(state, transactions):
    """Skips acks whose result is specified only under a lease that an earlier body may end, or
    only while their transaction id is unique."""
    touched, pushed = set(), set()
    for each in transactions:
        for fields, ack in zip(each.step["acks"], each.acks):
            if ack.message.transaction_id in pushed:
                raise Skip
            cursor = ack.partition.cursors.get(ack.group)
            if cursor and (ack.partition, ack.group) in touched:
                if len(acks.occurrences(ack.partition, ack.message)) > 1:
                    raise Skip
                lease, cursor.lease = cursor.lease, None
                try:
                    acks.resolve(state, fields)
                finally:
                    cursor.lease = lease
        touched |= {(ack.partition, ack.group) for ack in each.acks}
        pushed |= {item["transactionId"] for item in each.step["items"]}
    return touched


@step_kind("transactions", 8, generate_steps)
def steps(context, step):
    state, pop = context.state, step.get("next")
    transactions = [Transaction(state, each) for each in step["bodies"]]
    touched = check_later_acks(state, transactions)
    body = {"steps": [each.body() for each in transactions]}
    # Whether the pop sees what its own request pushes is not specified.
    queues = {item["queue"] for each in step["bodies"] for item in each["items"]}
    if pop and pop["queue"] in queues:
        pop = None
    if pop:
        _, partitions = pops.scope_of(state, pop)
        body["next"] = pops.parameters_of(state, pop)
        body["next"] |= {name: pop[name] for name in ("queue", "partition") if name in pop}
    refused = [each for each in transactions if each.full_queues(state)]
    response = context.call("POST", "/steps", body)
    state.version_before_steps = state.last_version
    for each, result in zip(transactions, response["results"], strict=True):
        each.follow(context, result, short=True, must_refuse=each in refused)
    context.state.version_before_steps = None
    if not pop:
        expect("next without a pop", None, response["next"])
        return
    offers = pops.offers_of(state, partitions, pop["group"])
    released = {each.queue for each, group in touched if group == pop["group"]}
    for partition, offered in offers.items():
        # The pop may use a partition or a slot that the request has released, but need not.
        offered.optional |= (partition, pop["group"]) in touched
        offered.optional |= partition.queue in released and pop["group"] in partition.queue.flows
    pops.follow_pop(context, {**pop, "id": step["id"]}, offers, response["next"])
