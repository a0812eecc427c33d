"""What a flow policy allows a group: concurrency, rate and priority."""

from math import floor, inf

from . import buckets
from .core import MILLISECOND, parse_time, require
from .cursors import lease_of

# Limits have a scope: a key, or one of these.
GROUP, OTHER_KEYS = ("the whole group",), ("keys without a bucket of their own",)


class Flow:
    """The policy of one group on one queue, with defaults filled in, and its buckets."""

    def __init__(self, queue, group):
        self.queue, self.group = queue, group
        self.policy = {"keys": {}}
        self.buckets = {GROUP: None, OTHER_KEYS: None}  # by scope; None without a rate limit

    def replace(self, policy, now):
        self.policy = policy
        self.buckets = {
            scope: buckets.change(self.bucket(scope), self.limit(scope, "rate"), now)
            for scope in (*self.buckets, *policy["keys"])
        }

    def empty_buckets(self, now):
        for scope, bucket in self.buckets.items():
            self.buckets[scope] = bucket and buckets.Bucket(bucket.rate, 0, now)

    def key_of(self, partition):
        separator = self.policy["keySeparator"]
        return partition.name.split(separator)[0] if separator else partition.name

    def scopes_of(self, partition):
        return GROUP, self.key_of(partition)

    def priority(self, partition):
        return self.policy["keys"].get(self.key_of(partition), {"priority": 0})["priority"]

    def limit(self, scope, name):
        if scope is GROUP:
            return self.policy[name]
        own, per_key = self.policy["keys"].get(scope, {}), self.policy["perKey"] or {}
        return own.get(name) or per_key.get(name)

    def bucket(self, scope):
        return self.buckets.get(scope, self.buckets[OTHER_KEYS])

    def leased(self, scope):
        leased = [each for each in self.queue.partitions.values() if lease_of(each, self.group)]
        return sum(scope in self.scopes_of(each) for each in leased)

    def has_slot(self, scopes):
        limits = {scope: self.limit(scope, "concurrency") for scope in scopes}
        return all(not limit or self.leased(scope) < limit for scope, limit in limits.items())

    def tokens(self, scopes, now):
        limited = filter(None, map(self.bucket, scopes))
        return min((floor(bucket.level(now)) for bucket in limited), default=inf)

    def take(self, scopes, count, now):
        for scope in scopes:
            if bucket := self.bucket(scope):
                self.buckets[scope] = bucket.take(count, now)

    def check_hold(self, scopes, now, held_by, until):
        """Checks what the broker shows as the limit that holds the scopes back, and its end."""
        expected, earliest = None, None
        if not self.has_slot(scopes):
            expected = "concurrency limit"
        elif not self.tokens(scopes, now):
            limited = filter(None, map(self.bucket, scopes))
            expected, earliest = "rate limit", max(each.next_token_at(now) for each in limited)
        require(held_by == expected, "held by", f"{scopes}: {held_by}, expected {expected}")
        on_time = until and earliest and 0 <= parse_time(until) - earliest < MILLISECOND
        detail = f"{scopes}: {until}, expected {earliest and float(earliest - now)} µs from now"
        require(on_time or not (until or earliest), "held until", detail)


def allowance(state, partition, group, takes_slot):
    """How many messages the group's limits allow from the partition now."""
    flow = partition.queue.flows.get(group)
    if not flow:
        return inf
    scopes = flow.scopes_of(partition)
    return 0 if takes_slot and not flow.has_slot(scopes) else flow.tokens(scopes, state.now)


def count_delivery(state, partition, group, count):
    if flow := partition.queue.flows.get(group):
        flow.take(flow.scopes_of(partition), count, state.now)


def check_priority(group, served, waiting):
    """`waiting` are the partitions that could still be delivered after the pop."""
    for partition in served:
        if flow := partition.queue.flows.get(group):
            rivals = [each for each in waiting if each.queue is partition.queue]
            higher = [p.name for p in rivals if flow.priority(p) > flow.priority(partition)]
            require(not higher, "priority", f"{partition.name} was served before {higher}")
