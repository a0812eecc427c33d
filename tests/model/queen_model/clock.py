"""Moving the manual clock, and restarts."""

from datetime import datetime, timezone

from . import background, idle_partitions, retention, size_limit
from .core import MILLISECOND, microseconds, parse_time, require, step_kind

YEAR_MS = 365 * 86400 * 1000
# Background work that was due before an advance of this length must be done after it.
LONG_MS = 3_700_000
# An advance ends early after so many stops at timers.
STOPS_MAX = 20
# Shortly before Europe/Berlin repeats an hour, skips an hour, and on an ordinary Friday.
START_TIMES = {"autumn": (10, 24, 23, 50), "spring": (3, 28, 23, 50), "friday": (7, 3, 12, 0)}


def start(context, season):
    """Moves the clock far ahead of the machine's, so that a restart does not move it."""
    now = parse_time(context.call("POST", "/admin/clock", {"advanceMs": 0})["now"])
    # The calendar repeats every 28 years.
    year = next(each for each in range(2037, 2100, 28) if each > datetime.now().year)
    target = microseconds(datetime(year, *START_TIMES[season], tzinfo=timezone.utc))
    while now <= target:
        step_ms = min((target - now) // MILLISECOND + 1, 9 * YEAR_MS)
        now = parse_time(context.call("POST", "/admin/clock", {"advanceMs": step_ms})["now"])
    context.state.now = now


def generate_advance(random, context):
    choices = [1, 499, 500, 999, 1000, 1000, 2000, 5000, 5000, 10_000, 30_000, 60_000, 300_000]
    return {"ms": random.choice(choices) if random.random() < 0.95 else LONG_MS}


@step_kind("core", 9, generate_advance)
def advance(context, step):
    state = context.state
    end, is_long = state.now + step["ms"] * MILLISECOND, step["ms"] >= LONG_MS
    queues = [each for each in state.queues.values() if is_long and retention.is_due(state, each)]
    erasable = {queue: size_limit.overdue_bytes(state, queue) for queue in queues}
    idle = {p: len(p.messages) for queue in queues for p in idle_partitions.removable(state, queue)}
    for _ in range(STOPS_MAX):
        background.move_clock(context, end)
        if state.now == end:
            break
    else:
        return
    for queue, overdue in erasable.items():
        require(queue.erased_bytes >= overdue, "late erasure", f"{overdue} bytes of {queue.name}")
    kept = [p.name for p, length in idle.items() if state.has(p) and len(p.messages) == length]
    require(not kept, "late removal", kept)


@step_kind("restarts", 0.25, lambda random, context: {"kill": random.random() < 0.5})
def restart(context, step):
    # The clock resumes at the time of the last write.
    context.call("PUT", "/kv/model/clock", {"value": 0, "forever": True})
    status = context.node.stop(step["kill"])
    require(step["kill"] or status == 0, "exit status", f"{status}\n{context.node.log()}")
    context.node.start()
    context.state.passed_over.clear()
    for queue in context.state.queues.values():
        for flow in queue.flows.values():
            flow.empty_buckets(context.state.now)
    background.follow_parked_timers(context)
    advance(context, {"ms": 1})
