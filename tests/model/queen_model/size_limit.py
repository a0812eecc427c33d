"""The size limit. A queue stores what was pushed, less what the broker has erased."""

from . import retention
from .core import SECOND, require
from .node import to_json

COUNTING_US = 5 * SECOND
ENCRYPTION_BYTES = 45  # format, key id, nonce and tag


def size_of(state, queue, message):
    documents = [message.payload] + ([message.headers] if message.headers else [])
    texts = [message.transaction_id] + [to_json(each) for each in documents]
    size = sum(len(each.encode()) for each in texts)
    if state.encrypts_all:
        return size + ENCRYPTION_BYTES * len(documents)
    return size + (ENCRYPTION_BYTES if queue.options.get("encryptionEnabled") else 0)


def is_full(state, queue_name):
    queue = state.queues.get(queue_name)
    limit = queue and queue.is_counted and queue.options["maxStoredBytes"]
    return bool(limit) and queue.pushed_bytes - queue.erased_bytes >= limit


def bytes_before(queue, offset_of):
    """The size of the messages before an offset in each partition, and of removed partitions."""
    kept = [each.messages[offset_of(each) :] for each in queue.partitions.values()]
    return queue.pushed_bytes - sum(message.size for each in kept for message in each)


def may_have_room(state, queue):
    """Whether the queue is below its limit if retention and erasure are as early as allowed."""

    def erasable_until(partition):
        _, start = retention.start_range(state, partition)
        return min(start, retention.past_dedup_window(state, partition))

    if not is_full(state, queue.name):
        return True
    stored = queue.pushed_bytes - bytes_before(queue, erasable_until)
    return stored < queue.options["maxStoredBytes"]


def overdue_bytes(state, queue):
    """What storedBytes must show as erased, given time. A lease keeps the rows of its batch, and
    messages that were pushed together may share a row, which is erased only as a whole."""

    def erasable_until(partition):
        if any(cursor.lease for cursor in partition.cursors.values()):
            return 0
        end = retention.erasable_until(state, partition)
        kept_times = {each.created_at for each in partition.messages[end:]}
        return sum(each.created_at not in kept_times for each in partition.messages[:end])

    return bytes_before(queue, erasable_until) if queue.options["maxStoredBytes"] else 0


def follow(state, queue, stored):
    """Checks `storedBytes`. It is exact unless erasure has a choice, which the model follows."""
    if not queue.options["maxStoredBytes"]:
        require(stored is None, "stored bytes", f"{queue.name} has no limit, but {stored}")
    elif stored is None:
        counting = not queue.is_counted and state.now - queue.configured_at < COUNTING_US
        require(counting, "stored bytes", f"{queue.name} has no count")
    else:
        erasable = bytes_before(queue, lambda each: retention.erasable_until(state, each))
        erased = max(queue.erased_bytes, bytes_before(queue, lambda each: 0))
        lowest, highest = queue.pushed_bytes - erasable, queue.pushed_bytes - erased
        detail = f"{queue.name} stores {stored}, not {lowest}..{highest}"
        require(lowest <= stored <= highest, "stored bytes", detail)
        queue.erased_bytes = queue.pushed_bytes - stored
