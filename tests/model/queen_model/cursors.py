"""Where a group stands in a partition, and what waits for it there."""

from . import filters
from .state import QUEUE_MODE, Cursor, Subscription

GROUPS = ["g0", "g1", QUEUE_MODE]
FROM_OLDEST = Subscription(created_at=0)


def any_group(random):
    return random.choices(GROUPS, [5, 2, 2])[0]


def subscription_of(state, queue, group):
    """None when the group does not read the queue."""
    if group == QUEUE_MODE:
        return FROM_OLDEST
    by_labels = state.label_subscriptions.get((queue.options["namespace"], group))
    return queue.subscriptions.get(group, by_labels)


def readers_of(state, queue):
    """The subscriptions, by group, of those that subscribe to the queue or have a cursor in it."""
    groups = {group for each in queue.partitions.values() for group in each.cursors}
    groups |= queue.paused
    groups |= {g for g in GROUPS if g != QUEUE_MODE and subscription_of(state, queue, g)}
    if queue.has_default_subscription or queue.was_read_in_queue_mode:
        groups.add(QUEUE_MODE)
    return {group: subscription_of(state, queue, group) or FROM_OLDEST for group in groups}


def position(partition, group, subscription):
    return max(own_position(partition, group, subscription), partition.cancelled_end)


def own_position(partition, group, subscription):
    if group in partition.cursors:
        return max(partition.cursors[group].offset, partition.start)
    for message in partition.messages[partition.start :]:
        if message.sequence > subscription.after_sequence:
            if message.created_at >= subscription.from_time:
                return message.offset
    return len(partition.messages)


def pending(partition, group, subscription):
    """The messages that the group has not passed, including leased ones."""
    rest = partition.messages[position(partition, group, subscription) :]
    return [each for each in rest if filters.accepts(subscription, group, partition, each)]


def has_foreign_copy(partition, group, subscription):
    """Until the group passes a copy for another group, the broker counts it as waiting."""
    rest = partition.messages[position(partition, group, subscription) :]
    return any(each.only_for not in (None, group) for each in rest)


def is_vague(queue, readers):
    """When a group drops a copy that is outdated, or for another group, is the broker's choice."""
    for partition in queue.partitions.values():
        for copy in (each for each in partition.messages[partition.start :] if each.replay_of):
            for group, subscription in readers.items() or [(QUEUE_MODE, FROM_OLDEST)]:
                may_drop = subscription.conflation or copy.only_for not in (None, group)
                if may_drop and copy.offset >= position(partition, group, subscription):
                    return True
    return False


def ensure_cursor(partition, group):
    return partition.cursors.setdefault(group, Cursor(partition.start))


def lease_of(partition, group):
    cursor = partition.cursors.get(group)
    return cursor and cursor.lease


def expire_leases(state):
    for partition in state.partitions():
        for cursor in partition.cursors.values():
            lease = cursor.lease
            if not lease or lease.expires_at > state.now:
                continue
            cursor.lease, cursor.expired_lease_id = None, lease.id
            cursor.counted_expiry = None
            cursor.before_expiry = dict(cursor.expiries), cursor.isolated_until
            if partition.queue.options["deliveryLimit"] and not lease.acked:
                first = lease.messages[0].offset
                if partition.queue.options["deliveryLimit"] > 1 or len(lease.messages) == 1:
                    cursor.expiries[first] = cursor.expiries.get(first, 0) + 1
                    cursor.counted_expiry = lease.expires_at, cursor.expiries[first]
                cursor.isolated_until = max(cursor.isolated_until, lease.messages[-1].offset + 1)
