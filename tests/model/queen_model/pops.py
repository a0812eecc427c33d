"""Pops by queue, by partition and by labels. The broker picks partitions; the model checks that
the choice is legal and follows it."""

import json
from copy import deepcopy
from dataclasses import dataclass
from itertools import groupby
from urllib.parse import quote, urlencode

from queen_testing.credentials import TOKEN_SUBJECT

from . import dead_letters, filters, flow
from .core import SECOND, Exactly, Skip, expect, iso, require, sometimes, step_kind
from .cursors import any_group, ensure_cursor, readers_of, subscription_of
from .offers import distinct_prefix, legal_sizes, offer, original_of
from .queues import NAMES, any_queue, any_stored_partition, check_id, check_partition_id, existing
from .state import QUEUE_MODE, Lease, Subscription

# A pop by labels serves its queues in turn; this allows two full rounds.
PASSED_OVER_MAX = 2 * len(NAMES)
POLLING_US = 600 * SECOND


@dataclass
class Pop:
    group: str
    lease_id: str
    delivered: list  # (partition, message)


def generate_pop(random, context):
    features = context.features
    step = {"group": any_group(random), "batch": random.choice([1, 2, 3, 10])}
    step |= sometimes(random, 0.4, partitions=random.choice([2, 3]))
    step |= sometimes(random, 0.3, leaseSeconds=random.choice([1, 5, 30]))
    step |= sometimes(random, 0.1, autoAck=True)
    step |= sometimes(random, 0.2, perPartition=random.choice([1, 2]))
    step["start"] = random.choice(["all", "all", "new", 3])
    if "labels" in features and random.random() < 0.4:
        return step | {"namespace": random.choice("aab")}
    step["queue"] = any_queue(random)
    step |= sometimes(random, 0.3, start="default")
    if "autoAck" not in step:
        step |= sometimes(random, 0.3, statesSettings=True)
    partition = any_stored_partition(random, context.state, step["queue"])
    step |= sometimes(random, 0.2, partition=partition)
    if "unordered" in features and not step.keys() & {"partition", "partitions"}:
        step |= sometimes(random, 0.4, autopilot=True)
    if step["group"] != QUEUE_MODE:
        if "filters" in features:
            step |= sometimes(random, 0.6, where=random.choice(filters.EXAMPLES))
        if "conflation" in features and "autoAck" not in step:
            step |= sometimes(random, 0.5, conflation=True)
    return step


def must_state_start(state, step):
    """Whether the group would join other readers of a job queue."""
    queue = state.queues[step["queue"]]
    readers = readers_of(state, queue)
    return queue.options["unordered"] and readers and step["group"] not in readers


def subscribe(state, step, query):
    """Stores the subscription at a group's first pop, and adds its parameters to the query."""
    group, start = step["group"], step["start"]
    if "namespace" in step:
        known = state.label_subscriptions.get((step["namespace"], group))
    else:
        known = subscription_of(state, state.queues[step["queue"]], group)
    if group == QUEUE_MODE:
        if "namespace" in step or must_state_start(state, step):
            query["subscriptionMode"] = "all"
        return
    if known and not known.awaits_first_pop:
        if step.get("statesSettings"):
            query["conflation"] = json.dumps(known.conflation)
            query |= {} if known.filters else {"where": "none"}
        return
    subscription = Subscription(state.next_sequence())
    if known:
        query["subscriptionMode"] = "new"  # which must not move the start
    elif start == "default":
        query |= {"subscriptionMode": "all"} if must_state_start(state, step) else {}
    elif start in ("all", "new"):
        query["subscriptionMode"] = start
        subscription.after_sequence = state.sequence if start == "new" else 0
    else:
        subscription.from_time = state.now - start * SECOND
        query["subscriptionFrom"] = iso(subscription.from_time)
    if step.get("conflation"):
        subscription.conflation, query["conflation"] = True, "true"
    if "where" in step:
        subscription.filters = [(0, step["where"])]
        query["where"] = json.dumps(filters.to_json(step["where"]))
    if "namespace" in step:
        state.label_subscriptions[step["namespace"], group] = subscription
    else:
        state.queues[step["queue"]].subscriptions[group] = subscription


def scope_of(state, step):
    """Returns the pop's path and the partitions that it may serve."""
    if "namespace" in step:
        queues = [q for q in state.queues.values() if q.options["namespace"] == step["namespace"]]
        if not queues:
            raise Skip
        return "/pop", [each for queue in queues for each in queue.partitions.values()]
    partitions = list(existing(state, step["queue"]).partitions.values())
    path = f"/pop/queue/{step['queue']}"
    if "partition" not in step:
        return path, partitions
    named = [each for each in partitions if each.name == step["partition"]]
    return f"{path}/partition/{quote(step['partition'], safe='')}", named


def check_message(context, cursor, message, actual):
    check_id(message, actual["id"])
    expected = {
        "transactionId": message.transaction_id or message.id,
        "data": Exactly(message.payload),
        "headers": Exactly(message.headers),
        "createdAt": iso(message.created_at),
    }
    expect("delivered message", expected, actual)
    expect("trace id", message.trace_id, actual["traceId"])
    if not context.node.setup.tokens:
        expect("producer", None, actual["producerSub"])
    elif message.transaction_id[0] in "md" and not message.replay_of:
        expect("producer", TOKEN_SUBJECT, actual["producerSub"])
    original = original_of(message)
    replay_of = {"messageId": original.id, "transactionId": original.transaction_id}
    expect("replayOf", replay_of if message.replay_of else None, actual.get("replayOf"))
    attempt, before = actual["deliveryAttempt"], cursor.attempts.get(message.offset, 0)
    first = message.offset >= cursor.delivered_until
    # The broker counts deliveries per batch, so the tail of a split batch may be counted high.
    legal = attempt == 1 if first else attempt > before
    require(legal, "delivery attempt", f"{attempt} after {before} at offset {message.offset}")
    cursor.attempts[message.offset] = attempt
    expect("retry count", cursor.retries.get(message.offset, 0), actual["retryCount"])


def follow_batch(context, step, partition, offered, batch, budget):
    """Checks the messages that one partition delivered, and leases or completes them."""
    state, group, queue = context.state, step["group"], partition.queue
    cursor = ensure_cursor(partition, group)
    if not step.get("autoAck"):
        offered.messages = distinct_prefix(partition, offered.messages)
    allowed = flow.allowance(state, partition, group, takes_slot=not step.get("autoAck"))
    detail = f"{queue.name}/{partition.name} delivered {len(batch)}, and its limits allow {allowed}"
    require(len(batch) <= allowed, "flow limit", detail)
    flow.count_delivery(state, partition, group, len(batch))
    budget = 1 if queue.options["unordered"] else min(budget, allowed)
    offsets = [each["offset"] for each in batch]
    legal = [each.offset for each in offered.messages]
    detail = f"{queue.name}/{partition.name} delivered {offsets} of {legal}"
    require(offsets == legal[: len(batch)], "delivered offsets", detail)
    rule = "poison isolation" if offered.isolated else "batch size"
    require(len(batch) in legal_sizes(offered, cursor, budget), rule, detail)
    messages = offered.messages[: len(batch)]
    for message, actual in zip(messages, batch):
        check_partition_id(state, partition, actual["partitionId"])
        check_message(context, cursor, message, actual)
    if group != QUEUE_MODE and group not in queue.subscriptions:
        queue.subscriptions[group] = deepcopy(subscription_of(state, queue, group))
    cursor.delivered_until = max(cursor.delivered_until, offsets[-1] + 1)
    cursor.delay = cursor.expired_lease_id = None
    if step.get("autoAck"):
        cursor.offset, cursor.end = offsets[-1] + 1, "completed"
    else:
        seconds = step.get("leaseSeconds", queue.options["leaseTime"])
        cursor.offset = offsets[0]
        cursor.lease = Lease(batch[0]["leaseId"], messages, state.now + seconds * SECOND)
    return messages


def check_turns(state, step, ready, served):
    key = step["namespace"], step["group"]
    # The turns are kept in memory, and a group that has been idle for long is unloaded.
    polling = state.now - state.label_popped_at.get(key, 0) < POLLING_US
    before = state.passed_over.get(key, {}) if polling else {}
    state.label_popped_at[key] = state.now
    waiting = {each.queue.name for each in ready} - {each.queue.name for each in served}
    state.passed_over[key] = counts = {name: before.get(name, 0) + 1 for name in waiting}
    require(max(counts.values(), default=0) <= PASSED_OVER_MAX, "queues in turn", counts)


def within_limits(state, step, partitions):
    """The partitions that flow limits must let through. A pop by labels may wait for a free slot
    even if it takes none."""
    takes_slot = not step.get("autoAck") or "namespace" in step
    return [each for each in partitions if flow.allowance(state, each, step["group"], takes_slot)]


def check_completeness(offers, ready, served, count):
    """A pop is empty only if nothing is ready, and a suspect message comes alone."""
    left = [p for p in ready if p not in served and not offers[p].exhausted]
    if any(offers[each].isolated for each in served):
        require(count == 1, "poison isolation", f"a suspect message is one of {count}")
    elif not served:
        names = [(p.queue.name, p.name, offers[p].messages[0].offset) for p in left]
        require(not left, "missing delivery", f"the pop is empty, but {names} are ready")


def partitions_max(state, step, response):
    """The broker chooses for `autopilot`; in an unordered queue, one partition per message."""
    if not step.get("autopilot") or not (response and response["messages"]):
        return step.get("partitions", 1)
    if state.queues[step["queue"]].options["unordered"]:
        expect("autopilot", {"partitions": min(step["batch"], 64)}, response.get("autopilot"))
    return response["autopilot"]["partitions"]


def parameters_of(state, step):
    names = "batch", "partitions", "perPartition", "leaseSeconds", "autoAck", "autopilot"
    names += ("namespace",)
    query = {name: step[name] for name in names if name in step}
    if step["group"] != QUEUE_MODE:
        query["consumerGroup"] = step["group"]
    subscribe(state, step, query)
    return query


def offers_of(state, partitions, group):
    return {p: offer(state, p, group, subscription_of(state, p.queue, group)) for p in partitions}


@step_kind("core", 26, generate_pop)
def pop(context, step):
    state = context.state
    path, partitions = scope_of(state, step)
    is_unstated = step["start"] == "default" and step["group"] != QUEUE_MODE
    if is_unstated and must_state_start(state, step):
        refusal = context.call("GET", f"{path}?consumerGroup={step['group']}", status=400)
        expect("second group", {"code": "start_required"}, refusal)
    query = parameters_of(state, step)
    offers = offers_of(state, partitions, step["group"])
    response = context.call("GET", f"{path}?{urlencode(query)}", status=(200, 204))
    follow_pop(context, step, offers, response)


def subscribe_default_group(context, step):
    """A pop by labels subscribes only to the job queues that the broker chose to visit."""
    queues = [each for each in context.state.queues.values() if each.options["unordered"]]
    for queue in queues:
        if "namespace" not in step:
            queue.has_default_subscription |= queue.name == step["queue"]
        elif queue.options["namespace"] == step["namespace"] and QUEUE_MODE not in queue.paused:
            rows = context.call("GET", "/consumer-groups")
            listed = {(row["name"], row["queueName"]) for row in rows}
            queue.has_default_subscription |= (QUEUE_MODE, queue.name) in listed


def follow_pop(context, step, offers, response):
    state, group = context.state, step["group"]
    if group == QUEUE_MODE:
        subscribe_default_group(context, step)
    actual = response["messages"] if response else []

    by_name = {(each.queue.name, each.name): each for each in offers}
    served, delivered = [], []
    for name, batch in groupby(actual, lambda each: (each["queue"], each["partition"])):
        partition = by_name.pop(name, None)
        require(partition, "pop scope", f"{name} is outside the pop's scope, or appears twice")
        budget = min(step["batch"] - len(delivered), step.get("perPartition", step["batch"]))
        messages = follow_batch(context, step, partition, offers[partition], list(batch), budget)
        served.append(partition)
        delivered += [(partition, message) for message in messages]
    too_many = len(served) > partitions_max(state, step, response)
    require(not too_many, "pop scope", "too many partitions")
    lease_id = response["leaseId"] if actual else None
    expect("lease id", [lease_id] * len(actual), [each["leaseId"] for each in actual])
    require(bool(lease_id) == bool(actual and not step.get("autoAck")), "lease id", lease_id)
    if lease_id:
        state.pops[step["id"]] = Pop(group, lease_id, delivered)
    ready = [p for p, each in offers.items() if each.messages and not each.optional]
    ready = within_limits(state, step, ready)
    check_completeness(offers, ready, served, len(actual))
    waiting = [each for each in ready if each not in served and not offers[each].exhausted]
    flow.check_priority(group, served, waiting)
    if "namespace" in step:
        check_turns(state, step, ready, served)
    exhausted = {p: each.exhausted for p, each in offers.items() if each.exhausted}
    if exhausted:
        # A partition gives up a message when a pop visits it. An empty pop has visited all
        # that its limits allow.
        certain = [each for each in exhausted if not offers[each].optional]
        visited = served or within_limits(state, step, certain)
        dead_letters.follow_give_ups(context, group, exhausted, visited)


def generate_drain(random, context):
    return {"namespace": "a", "group": any_group(random), "start": "all"}


@step_kind("labels", 2, generate_drain)
def drain_by_labels(context, step):
    """Enough small pops in a row to show a queue that never gets its turn."""
    for _ in range(PASSED_OVER_MAX + 2):
        pop(context, {**step, "batch": 1, "autoAck": True})
