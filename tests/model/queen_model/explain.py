"""The states that a pop with `explain=true` gives to partitions."""

from . import backoff
from .core import Skip, iso, parse_time, require, step_kind
from .cursors import subscription_of
from .groups import generate_target
from .offers import offer
from .queues import existing

DELIVERABLE = "ready", "rate limit", "concurrency limit"


def follow_delay(partition, group, until):
    """The end of a retry delay is within its range, and stays the same under the same options."""
    options, cursor = partition.queue.options, partition.cursors.get(group)
    after_ack = backoff.end_of(cursor and cursor.delay, options)
    earliest, latest = max(after_ack, backoff.end_after_expiry(cursor, options))
    detail = f"{partition.name} waits until {until}, not {iso(earliest)}..{iso(latest)}"
    require(earliest <= parse_time(until) <= latest, "retry delay", detail)
    if cursor.delay:
        cursor.delay.shown = options, parse_time(until)


@step_kind("core", 3, generate_target)
def explain(context, step):
    """A partition is ready, or held by a flow limit, exactly when it has messages to offer."""
    state, group = context.state, step["group"]
    queue = existing(state, step["queue"])
    subscription = subscription_of(state, queue, group)
    if not subscription:
        raise Skip
    response = context.call("GET", f"/pop/queue/{queue.name}?consumerGroup={group}&explain=true")
    rows, flow = {row["partition"]: row for row in response["partitions"]}, queue.flows.get(group)
    for name, partition in queue.partitions.items():
        row = rows.get(name, {"state": None})
        if row["state"] == "retry delay":
            follow_delay(partition, group, row["until"])
        offered = offer(state, partition, group, subscription)
        is_deliverable = row["state"] in (DELIVERABLE if flow else ["ready"])
        detail = f"{name} is {row['state']}, with {len(offered.messages)} to deliver"
        require(offered.is_vague or is_deliverable == bool(offered.messages), "explain", detail)
        if flow and is_deliverable:
            held_by = None if row["state"] == "ready" else row["state"]
            flow.check_hold(flow.scopes_of(partition), state.now, held_by, row["until"])
