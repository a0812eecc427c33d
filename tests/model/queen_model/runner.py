"""Generates, replays and shrinks scripts."""

from collections import Counter
from dataclasses import dataclass, field
from random import Random
from typing import Optional

# Importing a feature's module registers its steps.
from . import acks, dead_letters, groups, kv, locks, pops, queues, transactions  # noqa: F401
from . import configuration, explain, flow_policies, long_names, scenarios  # noqa: F401
from . import step_batches  # noqa: F401
from . import background, clock, views
from .core import STEP_KINDS, Context, Difference, Skip
from .node import running

# These have no steps of their own; they change what other steps generate.
MODIFIERS = ["conflation", "dedup", "delays", "payloads", "poison", "retention", "schedules"]
FEATURES = sorted({kind.feature for kind in STEP_KINDS.values()} - {"core"} | set(MODIFIERS))
# Lists show at most 1,000 partitions, and the cost of a step grows with their number.
PARTITIONS_MAX = 250


@dataclass
class Outcome:
    season: str
    steps: list = field(default_factory=list)  # those that ran, including a failed last one
    difference: Optional[Difference] = None
    requests: list = field(default_factory=list)

    def counts(self):
        return Counter(step["op"] for step in self.steps)


def run_step(context, step):
    context.step_id = step["id"]
    STEP_KINDS[step["op"]].run(context, step)
    background.follow_parked_timers(context)
    if step["op"] == "configure":
        # New options make retention run in the background; a clock step waits for it.
        clock.advance(context, {"ms": 1})
    views.check(context, step)


def execute(setup, season, steps_for, features=()):
    """Runs the steps that `steps_for(context, outcome)` yields on a new node."""
    outcome = Outcome(season)
    with running(setup) as node:
        context = Context(node, features)
        clock.start(context, season)
        outcome.requests = context.requests
        for step in steps_for(context, outcome):
            outcome.steps.append(step)
            try:
                run_step(context, step)
            except Skip:
                outcome.steps.pop()
            except Difference as difference:
                outcome.difference = difference
                break
            except OSError as error:
                outcome.difference = Difference("no response", f"{error!r}\n{node.log()}")
                break
    return outcome


def replay(setup, season, steps):
    return execute(setup, season, lambda context, outcome: steps)


def partition_count(queue):
    return len(queue.partitions)


def explore(setup, seed, length, features=None, without=()):
    """Runs `length` random steps. By default each seed enables a random half of the features,
    because a run with few features gets deeper into their combinations."""
    random = Random(seed)
    season = random.choice(sorted(clock.START_TIMES))
    chosen = [each for each in FEATURES if random.random() < 0.5]
    features = {"core", *(chosen if features is None else features)} - set(without)
    features |= {"unordered"} if "jobs" in features else set()
    names = sorted(name for name, kind in STEP_KINDS.items() if kind.feature in features)
    weights = [STEP_KINDS[name].weight * random.choice([0.5, 1, 2]) for name in names]

    def steps_for(context, outcome):
        for step_id in range(1, 20 * length):
            if len(outcome.steps) == length:
                return
            context.step_id = step_id
            largest = max(context.state.queues.values(), key=partition_count, default=None)
            if largest and partition_count(largest) > PARTITIONS_MAX:
                yield {"id": step_id, "op": "delete_queue", "queue": largest.name}
                continue
            # Otherwise a push would create nearly every queue, with the default options.
            deleted = outcome.steps and outcome.steps[-1]["op"] == "delete_queue"
            creates = step_id <= 2 or (deleted and random.random() < 0.7)
            name = "configure" if creates else random.choices(names, weights)[0]
            fields = STEP_KINDS[name].generate(random, context)
            if fields is not None:
                yield {"id": step_id, "op": name, **fields}

    return execute(setup, season, steps_for, features)


def simplifications(step):
    """Copies of the step with one list element or one option removed."""
    for name, value in step.items():
        if name in ("items", "acks", "kv", "timers", "required", "bodies"):
            if len(value) > 1 or step["op"] == "transaction":
                for index in range(len(value)):
                    yield {**step, name: value[:index] + value[index + 1 :]}
        elif name in ("options", "policy"):
            for option in value:
                yield {**step, name: {key: v for key, v in value.items() if key != option}}


def shrink(outcome, run, runs_max=300):
    """Removes steps, and then parts of steps, while `run(steps)` still breaks the same rule."""
    runs = 0

    def still_fails(steps):
        nonlocal outcome, runs
        if runs == runs_max:
            return False
        runs += 1
        result = run(steps)
        if result.difference and result.difference.rule == outcome.difference.rule:
            outcome = result
            return True
        return False

    size = len(outcome.steps)
    while size > 1:
        size = (size + 1) // 2
        end = len(outcome.steps) - 1
        while end > 0:
            begin = max(0, end - size)
            still_fails(outcome.steps[:begin] + outcome.steps[end:])
            end = min(begin, len(outcome.steps) - 1)
    index = 0
    while index < len(outcome.steps):
        steps = outcome.steps
        simpler = simplifications(steps[index])
        if not any(still_fails([*steps[:index], each, *steps[index + 1 :]]) for each in simpler):
            index += 1
    return outcome
