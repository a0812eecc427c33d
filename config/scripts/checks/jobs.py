"""Jobs, their results, and every decision about them. Nothing here has a side effect."""

import hashlib
import json
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, StrEnum, auto
from itertools import zip_longest

HOUR_S = 3600


class Lane(Enum):
    """Limits how many jobs of a kind run at the same time."""

    BUILD = auto()  # uses all cores and much memory
    NODES = auto()  # starts real nodes, so it often waits, and fails if it is starved
    COMPUTE = auto()  # uses one core, and does not depend on timing
    ALONE = auto()  # starts only while no other job runs, and none starts beside it


@dataclass(frozen=True)
class Job:
    """A shell command that runs in the root of the checkout, with a number in $SEED.

    `inputs` are the files and folders that its result depends on, including those of the programs
    that it runs. One that starts with "!" is left out, and the longest match decides. `builds` must
    succeed first. They are incremental, so they run whenever a job needs them.

    A job that exceeds `limit_s` of wall time has failed. The default is twice what a build needs on
    a slow, busy machine, and what a job with a low priority may have to wait beside it.
    """

    name: str
    lane: Lane
    command: str
    inputs: tuple[str, ...] = ()
    builds: tuple["Job", ...] = ()
    limit_s: float = 2 * HOUR_S


class State(StrEnum):
    PASSED = "passed"
    FAILED = "failed"
    BLOCKED = "blocked"  # one of its builds failed
    UNFINISHED = "unfinished"  # ended by the deadline or by a signal
    OUTDATED = "outdated"  # its inputs changed while it ran


@dataclass(frozen=True)
class Result:
    state: State
    seed: int = 0
    wall_s: float = 0
    cpu_s: float = 0
    ended_at: float = 0
    log: str = ""


def has_state(result: Result | None, state: State) -> bool:
    return result is not None and result.state == state


def is_input(path: str, inputs: Iterable[str]) -> bool:
    """The pattern "" matches every path."""
    matches = [
        (len(prefix), prefix == pattern)
        for pattern in inputs
        if (prefix := pattern.removeprefix("!")) in ("", path) or path.startswith(prefix + "/")
    ]
    return max(matches, default=(0, False))[1]


def key_of(job: Job, blobs: Mapping[str, str], toolchain: str) -> str:
    """Identifies everything that the job's result depends on. `blobs` has Git's id of each file."""
    commands = [(each.name, each.command) for each in with_builds([job])]
    inputs = sorted(item for item in blobs.items() if is_input(item[0], job.inputs))
    return hashlib.sha256(json.dumps([commands, inputs, toolchain]).encode()).hexdigest()


def seed_of(key: str) -> int:
    return int(key[:10], 16)


def next_seed(latest: Result | None, key: str) -> int:
    """A job repeats a failed seed until that passes. Otherwise `key` chooses its seed."""
    return latest.seed if latest and latest.state == State.FAILED else seed_of(key)


def standing_result(current: Result | None, latest: Result | None) -> Result | None:
    """A part's result for the `current` sources. A pass does not outweigh a later failure."""
    if has_state(latest, State.FAILED) and (not current or current.state == State.PASSED):
        return latest
    return current


def with_builds(jobs: Iterable[Job]) -> list[Job]:
    """Puts each build before the first job that needs it."""
    return list(dict.fromkeys(each for job in jobs for each in (*with_builds(job.builds), job)))


def select(jobs: Sequence[Job], prefixes: Sequence[str]) -> list[Job]:
    """Without a prefix, it selects all jobs. Raises ValueError for one that matches no name."""
    for prefix in prefixes:
        if not any(job.name.startswith(prefix) for job in jobs):
            raise ValueError(f'no name starts with "{prefix}"; --status lists the names')
    return [job for job in jobs if job.name.startswith(tuple(prefixes) or "")]


def is_blocked(job: Job, states: Mapping[str, State]) -> bool:
    return any(states.get(build.name) not in (None, State.PASSED) for build in job.builds)


def next_job(
    waiting: Iterable[Job], running: Collection[Job], states: Mapping[str, State], cores: int
) -> Job | None:
    """The first waiting job whose builds have passed, and whose lane has a free slot."""
    if any(job.lane == Lane.ALONE for job in running):
        return None
    slots = {Lane.BUILD: 1, Lane.NODES: cores, Lane.COMPUTE: cores, Lane.ALONE: 0 if running else 1}
    for job in waiting:
        is_ready = all(states.get(build.name) == State.PASSED for build in job.builds)
        if is_ready and sum(other.lane == job.lane for other in running) < slots[job.lane]:
            return job
    return None


def take_turns(*groups: Sequence[Job]) -> list[Job]:
    """The first job of each group, then the second of each, and so on."""
    return [job for turn in zip_longest(*groups) for job in turn if job]


def soak_order(jobs: Iterable[Job], latest: Mapping[str, Result]) -> list[Job]:
    """Failed jobs come first, and then those that have waited longest."""

    def rank(job: Job) -> tuple[bool, float]:
        result = latest.get(job.name)
        return not has_state(result, State.FAILED), result.ended_at if result else 0

    return sorted(jobs, key=rank)


def uses_up_turn(result: Result, previous: Result | None, budget_s: float) -> bool:
    """Whether a soak records this result, which moves its job to the end of the order.

    An unfinished job goes first in the next soak, unless it is too long for this budget and would
    hold up the others forever. Only a finished run replaces a failure.
    """
    if result.state == State.UNFINISHED:
        return result.wall_s > budget_s / 2 and not has_state(previous, State.FAILED)
    return result.state != State.BLOCKED


def parse_duration_s(text: str) -> float:
    match = re.fullmatch(r"(\d+(?:\.\d+)?)([smh])", text)
    if not match or float(match[1]) == 0:
        raise ValueError(f'"{text}" is not a duration such as 90s, 20m or 1.5h')
    return float(match[1]) * {"s": 1, "m": 60, "h": HOUR_S}[match[2]]


def format_table(rows: Sequence[tuple[str, Result | None]]) -> str:
    """The total has no wall time, because the jobs overlap."""
    width = max(len(name) for name, _ in [*rows, ("total", None)]) + 2
    lines = [f"{'':{width}}{'state':12}{'wall s':>8}{'CPU s':>8}"]
    for name, result in rows:
        if result:
            lines.append(f"{name:{width}}{result.state:12}{result.wall_s:8.0f}{result.cpu_s:8.0f}")
        else:
            lines.append(f"{name:{width}}not run")
    cpu_s = sum(result.cpu_s for _, result in rows if result)
    return "\n".join([*lines, f"{'total':{width + 20}}{cpu_s:8.0f}"])


def format_failure(job: Job, result: Result) -> str:
    seed = f"SEED={result.seed}; " if "$SEED" in job.command else ""
    return f"{job.name} failed; see {result.log}. To reproduce it:\n  {seed}{job.command}"
