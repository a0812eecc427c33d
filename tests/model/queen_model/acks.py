"""Acks, retries and lease extensions."""

from dataclasses import dataclass

from . import backoff, filters
from .core import SECOND, Skip, expect, iso, recent, sometimes, step_kind
from .cursors import lease_of, subscription_of
from .state import DeadLetter

SEVERITY = ["completed", "retry", "failed", "dlq"]
RECOGNIZED_US = 900 * SECOND


@dataclass(eq=False)
class Ack:
    partition: object
    group: str
    message: object
    request: dict
    result: dict = None  # set by `judge`
    effective: bool = False
    vague: bool = False  # it moves nothing, but may count as a repeat or be rejected


def live_partitions(state, pop):
    leases = ((each, lease_of(each, pop.group)) for each in state.partitions())
    return [each for each, lease in leases if lease and lease.id == pop.lease_id]


def any_pop(random, state):
    """The step id of a recent pop, usually one whose lease is live."""
    latest = list(state.pops)[-8:]
    live = [each for each in latest if live_partitions(state, state.pops[each])]
    return recent(random, live if live and random.random() < 0.85 else latest)


def generate_acks(random, context):
    pop = any_pop(random, context.state)
    if pop is None:
        return []
    weights = [5, 1, 3, 3 if "replay" in context.features else 0.5]
    acks = []
    for _ in range(random.choice([1, 1, 1, 2, 3])):
        ack = {"pop": pop, "index": random.choice([-1, -1, 0, 0, 1, 2])}
        ack["status"] = random.choices(SEVERITY, weights)[0]
        ack |= sometimes(random, 0.15, withoutLease=True) | sometimes(random, 0.6, through=True)
        if {"delays", "backoff"} & context.features and ack["status"] in ("retry", "failed"):
            ack |= sometimes(random, 0.3, delayMs=random.choice([0, 700, 4000]))
        acks.append(ack)
    return acks


def occurrences(partition, message):
    return [each for each in partition.messages if each.transaction_id == message.transaction_id]


def check_reused_id(partition, pop, message, without_lease):
    """An ack with a reused id must still mean the message that its worker received. Skips the
    acks that the broker cannot tell from another worker's, and returns whether the result is vague.
    """
    cursor = partition.cursors.get(pop.group)
    if not cursor:
        return False
    lease, done = cursor.lease, message.offset < cursor.offset
    if not without_lease:
        own = lease and lease.id == pop.lease_id
        return not own and not (done and cursor.released_lease_id == pop.lease_id)
    if lease and message in lease.messages:
        return False
    for other in occurrences(partition, message):
        expired = cursor.expired_lease_id and other.offset < cursor.delivered_until
        in_batch = lease.covers(other.offset) if lease else expired
        if other is not message and (in_batch or (not done and other.offset < message.offset)):
            raise Skip
    return False


def resolve(state, fields):
    pop = state.pops.get(fields["pop"])
    if not pop:
        raise Skip
    partition, message = pop.delivered[fields["index"] % len(pop.delivered)]
    lease, vague = lease_of(partition, pop.group), False
    if state.has(partition):
        if message.offset < partition.cancelled_end and len(partition.messages) > 1:
            raise Skip  # Only the last end of a name is recorded.
        if len(occurrences(partition, message)) > 1:
            vague = check_reused_id(partition, pop, message, fields.get("withoutLease"))
        if not (lease and message in lease.messages):
            subscription = subscription_of(state, partition.queue, pop.group)
            if message.offset < partition.start or state.now - message.created_at >= RECOGNIZED_US:
                raise Skip
            # When the cursor passes a message that the group skips is the broker's choice.
            if subscription and not filters.accepts(subscription, pop.group, partition, message):
                raise Skip
            if subscription and (subscription.conflation or subscription.filters):
                if pop.group not in partition.cursors or message.replay_of:
                    raise Skip
    request = {
        "transactionId": message.transaction_id,
        "partitionId": partition.id,
        "consumerGroup": pop.group,
        "status": fields["status"],
        "error": f"error of pop {fields['pop']}",
    }
    if not fields.get("withoutLease"):
        request["leaseId"] = pop.lease_id
    request |= {name: fields[name] for name in ("delayMs", "through") if name in fields}
    return Ack(partition, pop.group, message, request, vague=vague)


def judge(state, ack, required_leases=None):
    """Sets the ack's result. `required_leases` is None outside a transaction."""
    ack.result = {"success": False}
    cursor = ack.partition.cursors.get(ack.group)
    if not cursor or not state.has(ack.partition):
        return
    fences = [ack.request["leaseId"]] if "leaseId" in ack.request else required_leases
    lease, offset = cursor.lease, ack.message.offset
    permitted = not fences or (lease and lease.id in fences and lease.covers(offset))
    completes, alone = ack.request["status"] == "completed", required_leases is None
    repeats = completes and alone and cursor.released_by == (fences and fences[0], ack.message)
    if offset < cursor.offset or repeats:
        if repeats or (completes and (permitted or alone) and cursor.end != "cancelled"):
            ack.result = {"success": True, "noop": True, "dlq": False}
    elif permitted:
        ack.result, ack.effective = {"success": True, "noop": False, "dlq": False}, True


def returns(cursor, ack):
    """Whether the ack asks for a redelivery that the retry limit allows."""
    status, limit = ack.request["status"], ack.partition.queue.options["retryLimit"]
    return status == "retry" or (
        status == "failed" and cursor.retries.get(ack.message.offset, 0) < limit
    )


def gravest_acks(acks):
    """The ack that counts for each message, in the order of the partition."""
    gravest = {}
    for ack in sorted(acks, key=lambda each: -SEVERITY.index(each.request["status"])):
        gravest.setdefault(ack.message.offset, ack)
    return [gravest[offset] for offset in sorted(gravest)]


def by_cursor(acks):
    groups = {}
    for ack in acks:
        if ack.effective:
            groups.setdefault((ack.partition, ack.group), []).append(ack)
    return groups


def first_unfinished(state, partition, group, acks, begin, end):
    """The offset of the first message in the range that the group must handle, and no ack names."""
    cursor, subscription = partition.cursors[group], subscription_of(state, partition.queue, group)
    named = {each.message.offset for each in acks}
    for message in partition.messages:
        if not max(begin, cursor.offset) <= message.offset < end or message.offset in named:
            continue
        if cursor.lease and cursor.lease.covers(message.offset):
            is_wanted = message in cursor.lease.messages
        else:
            is_wanted = filters.accepts(subscription, group, partition, message)
        if is_wanted:
            return message.offset
    return None


def judge_order(state, acks):
    """Rejects the acks that would pass an unfinished message, or finish one that returns."""
    for (partition, group), together in by_cursor(acks).items():
        cursor, gravest = partition.cursors[group], gravest_acks(together)
        returning = (each.message.offset for each in gravest if returns(cursor, each))
        stop = next(returning, gravest[-1].message.offset + 1)
        behind = [each for each in together if each.message.offset >= stop and finishes(each)]
        covering = (each for each in together if each.request.get("through"))
        covered = max((each.message.offset for each in covering if each not in behind), default=0)
        gap = first_unfinished(state, partition, group, together, covered, stop)
        for each in together:
            if gap is not None and each.message.offset > gap:
                reject(each, "earlier_unfinished")
            elif each in behind:
                reject(each, "behind_failure")


def finishes(ack):
    return ack.request["status"] in ("completed", "dlq")


def reject(ack, code):
    ack.result, ack.effective = {"success": False, "code": code}, False


def reject_without_effect(acks):
    """For a transaction that writes something else."""
    for each in acks:
        if each.result.get("noop"):
            reject(each, "no_effect")
    for (partition, group), together in by_cursor(acks).items():
        cursor, first = partition.cursors[group], gravest_acks(together)[0]
        if not cursor.lease and returns(cursor, first) and first.message.offset == cursor.offset:
            for each in together:
                reject(each, "no_effect")


def hold(state, cursor, options, acks):
    """Starts the longest delay that the acks of the returning messages call for."""
    failures = requested_ms = 0
    for ack in acks:
        offset, status = ack.message.offset, ack.request["status"]
        if offset >= cursor.offset and status in ("retry", "failed"):
            requested_ms = max(requested_ms, ack.request.get("delayMs", 0))
            if status == "failed" and "delayMs" not in ack.request:
                failures = max(failures, cursor.retries.get(offset, 0), 1)
    cursor.delay = backoff.Delay(state.now, options, failures, requested_ms)


def count_unnamed(lease, begin, end, acks):
    """Each ack reports the completed messages between the previous named one and its own."""
    for ack in sorted(acks, key=lambda each: each.message.offset):
        until = min(ack.message.offset, end)
        ack.result["alsoCompleted"] = sum(begin <= each.offset < until for each in lease.messages)
        begin = ack.message.offset + 1


def release(cursor, lease_id, acks):
    """A repeat of the ack that released a lease is always a no-op."""
    last = max(acks, key=lambda each: each.message.offset)
    done = last.request["status"] == "completed" or last.message.offset < cursor.offset
    cursor.released_by = (lease_id, last.message) if done else None
    cursor.released_lease_id = lease_id
    cursor.lease = cursor.expired_lease_id = None


def settle(state, partition, group, acks):
    """The cursor passes what is settled and stops at the lowest message that is to return."""
    cursor, options = partition.cursors[group], partition.queue.options
    begin = cursor.offset
    for ack in gravest_acks(acks):
        offset, status = ack.message.offset, ack.request["status"]
        if returns(cursor, ack):
            cursor.offset = offset
            cursor.retries[offset] = cursor.retries.get(offset, 0) + (status == "failed")
            cursor.errors[offset] = ack.request["error"]
            hold(state, cursor, options, acks)
            break
        cursor.offset, cursor.end = offset + 1, "completed" if status == "completed" else "dead"
        if cursor.delay:
            backoff.settle(cursor.delay)
        keeps = options["deadLetterQueue"] or options["dlqAfterMaxRetries"]
        if status == "dlq" or (status == "failed" and keeps):
            error, retries = ack.request["error"], cursor.retries.get(offset, 0)
            letter = DeadLetter(partition, group, ack.message, error, retries, state.now)
            partition.queue.dead_letters.append(letter)
            for each in acks:
                each.result["dlq"] |= each.message.offset == offset
    if lease := cursor.lease:
        lease.acked = True
        if all(each.message in lease.messages for each in acks):
            count_unnamed(lease, begin, cursor.offset, acks)
        all_completed = all(each.request["status"] == "completed" for each in acks)
        if not all_completed or cursor.offset > lease.messages[-1].offset:
            release(cursor, lease.id, acks)
        for each in acks:
            each.result["leaseReleased"] = cursor.lease is None
    elif cursor.expired_lease_id:
        # A late ack shows that the worker survived the batch, so the expiry does not count.
        cursor.expiries, cursor.isolated_until = cursor.before_expiry
        release(cursor, cursor.expired_lease_id, acks)


def apply(state, acks):
    for (partition, group), together in by_cursor(acks).items():
        settle(state, partition, group, together)


def generate_ack(random, context):
    acks = generate_acks(random, context)
    return {"acks": acks} if acks else None


@step_kind("core", 16, generate_ack)
def ack(context, step):
    state = context.state
    acks = [resolve(state, each) for each in step["acks"]]
    body = {"acknowledgments": [each.request for each in acks]}
    response = context.call("POST", "/ack/batch", body)
    for each in acks:
        judge(state, each)
    judge_order(state, acks)
    apply(state, acks)
    expect("ack result", [{} if each.vague else each.result for each in acks], response)


def generate_extend(random, context):
    pop = any_pop(random, context.state)
    return pop and {"pop": pop, "seconds": random.choice([1, 10, 100])}


@step_kind("core", 2, generate_extend)
def extend(context, step):
    state = context.state
    pop = state.pops.get(step["pop"])
    if not pop:
        raise Skip
    response = context.call("POST", f"/lease/{pop.lease_id}/extend", {"seconds": step["seconds"]})
    partitions = live_partitions(state, pop)
    expires_at = state.now + step["seconds"] * SECOND if partitions else None
    for partition in partitions:
        lease_of(partition, pop.group).expires_at = expires_at
    expected = {"success": bool(partitions), "renewed": len(partitions)}
    renewed = sorted(response["partitionIds"])
    expect("renewed partitions", sorted(each.id for each in partitions), renewed)
    expect("lease extension", {**expected, "expiresAt": iso(expires_at)}, response)
