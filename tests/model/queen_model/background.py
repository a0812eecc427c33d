"""What the broker does while its clock moves: timers, retention, erasure and partition removal.

Whether a timer finds a queue full, or its partition removed, depends on work that may be late. The
clock therefore stops at such a timer, and the model asks what happened.
"""

from . import idle_partitions, retention, size_limit, timers
from .core import MILLISECOND, expect, iso, parse_time, require
from .cursors import expire_leases


def is_watched(queue):
    return queue.options["idlePartitionSeconds"] or queue.options["maxStoredBytes"]


def fire_predictable_timers(state, end):
    def is_refused(key):
        queue = state.queues.get(key[0])
        if not queue or not is_watched(queue):
            return False
        return None if size_limit.may_have_room(state, queue) else True

    timers.fire_until(state, end, is_refused)


def follow_release_times(context, began, parked):
    """A parked timer fires when space is freed, which is at any time since the last stop."""
    state = context.state
    for partition in state.partitions() if parked else ():
        new = [each for each in partition.messages[partition.start :] if each.created_at > began]
        if partition.queue.name not in parked or not new:
            continue
        entry = {"queue": partition.queue.name, "partition": partition.name}
        response = context.call("POST", "/fetch", {"entries": [entry | {"offset": new[0].offset}]})
        for message, record in zip(new, response["entries"][0]["records"]):
            message.created_at = parse_time(record["ts"])
            require(began <= message.created_at <= state.now, "parked timer", record)


def follow_timers(context, counted):
    """Fires the timers at which the clock has stopped. `counted` names the queues with a count."""
    state, refusing = context.state, set()
    full = {q.name for q in state.queues.values() if not size_limit.may_have_room(state, q)}

    def is_refused(key):
        timer, row = state.timers[key], context.call("GET", f"/timers/{key[0]}/{key[1]}")
        if row["found"] and row["deliverAt"] == iso(timer.due):
            refusing.add(key[0])
            return True
        fits = key[0] not in full or not timers.needs_room(state, timer)
        require(fits, "full", f"timer {key} fired")
        return False

    timers.wake_parked(state)
    timers.fire_until(state, state.now, is_refused)
    for name in counted:
        state.queues[name].is_counted = True
    for name in refusing:
        require(size_limit.is_full(state, name), "full", f"{name} has room, but refused a timer")


def follow_partitions(context):
    """Reads the queues that remove partitions or count bytes, and returns the responses."""
    watched = filter(is_watched, context.state.queues.values())
    details = {queue: context.call("GET", f"/resources/queues/{queue.name}") for queue in watched}
    for queue, detail in details.items():
        retention.follow_dead_letters(context, queue)  # they keep a partition
        idle_partitions.follow(context.state, queue, detail["partitions"])
    return details


def follow_parked_timers(context):
    """Call after anything but time that may have made the broker try them again."""
    if timers.wake_parked(context.state):
        move_clock(context, context.state.now)


def move_clock(context, end):
    """Moves both clocks to `end`, or to the first timer whose outcome the model cannot predict."""
    state, began = context.state, context.state.now
    if state.timers and end > began:
        follow_partitions(context)  # Only its id shows that a timer has created a partition again.
    fire_predictable_timers(state, end)
    ms = -((began - state.now) // MILLISECOND)  # rounded up
    state.now = began + ms * MILLISECOND
    expect(
        "clock", {"now": iso(state.now)}, context.call("POST", "/admin/clock", {"advanceMs": ms})
    )
    expire_leases(state)
    details = follow_partitions(context)
    retention.follow(context)
    counted = [queue.name for queue, each in details.items() if each["storedBytes"] is not None]
    parked = {key[0] for key, timer in state.timers.items() if timer.attempts}
    follow_timers(context, counted)
    follow_release_times(context, began, parked)
    for queue, detail in details.items():
        size_limit.follow(state, queue, detail["storedBytes"])
        if queue.name in parked and len(detail["partitions"]) < len(queue.partitions):
            # The janitor runs in real time too, and may have made room since the first read.
            detail = context.call("GET", f"/resources/queues/{queue.name}")
        names = sorted(row["name"] for row in detail["partitions"])
        expect("partitions", sorted(queue.partitions), names)
