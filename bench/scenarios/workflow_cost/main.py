"""The CPU time that the TypeScript and Python SDKs spend on workflows.

releases old=CHECKOUT [new=CHECKOUT] [languages=typescript,python] [runs=128] [rounds=30]
    Runs of ten fast functions, 64 at a time, with the client and the worker in one process.
journal [new=CHECKOUT] [languages=typescript,python] [entries=10000] [rounds=3]
    A turn of a single run after `entries` journal entries, and after 100.

The two sides take turns. A checkout's TypeScript SDK must be built: `npm ci && npm run build`.
"""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import mean, median

from queen_testing import SOURCE, Broker, Processes

HERE = Path(__file__).parent
BOTH = "typescript,python"


@contextmanager
def worker(language: str, checkout: str, broker: Broker) -> Iterator[Callable[[str], float]]:
    """Yields a function that sends a command, and returns its microseconds of CPU time."""
    sdk = Path(checkout).resolve() / "net/sdk" / language
    program = {"typescript": ["node", "worker.mjs"], "python": [sys.executable, "worker.py"]}
    with subprocess.Popen(
        [*program[language], broker.url, sdk],
        cwd=HERE,
        env={**os.environ, "PYTHONPATH": str(sdk)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:

        def measure(command: str) -> float:
            assert process.stdout
            print(command, file=process.stdin, flush=True)
            return float(process.stdout.readline())

        yield measure


def compare(title: str, rounds: int, base: Callable[[], float], other: Callable[[], float]) -> None:
    warm_up = (rounds + 1) // 2
    pairs = [(base(), other()) for _ in range(warm_up + rounds)][warm_up:]
    base_us, other_us = (mean(side) for side in zip(*pairs))
    ratios = f"{other_us / base_us:.2f} times, median {median(b / a for a, b in pairs):.2f}"
    print(f"{title}: {other_us:.0f} us against {base_us:.0f} us ({ratios})")


def releases(
    old: str = str(SOURCE),
    new: str = str(SOURCE),
    languages: str = BOTH,
    runs: int = 128,
    rounds: int = 30,
) -> None:
    with Processes(in_memory=True) as processes:
        broker, command = Broker(processes), f"runs {runs}"
        for language in languages.split(","):
            with worker(language, old, broker) as before, worker(language, new, broker) as after:
                compare(
                    f"{language}, a run", rounds, lambda: before(command), lambda: after(command)
                )


def journal(
    new: str = str(SOURCE), languages: str = BOTH, entries: int = 10_000, rounds: int = 3
) -> None:
    with Processes(in_memory=True) as processes:
        broker = Broker(processes)
        for language in languages.split(","):
            with worker(language, new, broker) as measure:
                title, command = f"{language}, a turn", f"turns {entries}"
                compare(title, rounds, lambda: measure("turns 100"), lambda: measure(command))


SCENARIOS = [releases, journal]
SMOKE = ["releases languages=python runs=2 rounds=1"]
