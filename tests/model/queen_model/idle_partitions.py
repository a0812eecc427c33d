"""Removal of idle partitions, which may be late but never early."""

from . import retention
from .core import SECOND, require
from .queues import check_partition_id
from .state import QUEUE_MODE


def is_removable(state, partition):
    queue = partition.queue
    seconds = queue.options["idlePartitionSeconds"]
    return (
        seconds > 0
        and partition.messages[-1].created_at + seconds * SECOND <= state.now
        and retention.erasable_until(state, partition) == len(partition.messages)
        and not any(cursor.lease for cursor in partition.cursors.values())
        and not any(letter.partition is partition for letter in queue.dead_letters)
    )


def removable(state, queue):
    return [each for each in queue.partitions.values() if is_removable(state, each)]


def follow(state, queue, rows):
    """Removes the partitions that the broker's list `rows` lacks, or that were created again."""
    rows = {row["name"]: row for row in rows}
    for name, partition in list(queue.partitions.items()):
        row = rows.get(name)
        if row and partition.id in (None, row["partitionId"]):
            check_partition_id(state, partition, row["partitionId"])
            continue
        partition.start = retention.start_range(state, partition)[1]
        require(is_removable(state, partition), "early removal", f"{queue.name}/{name}")
        del queue.partitions[name]
        state.removed_ids.add(partition.id)
        queue.was_read_in_queue_mode |= QUEUE_MODE in partition.cursors
