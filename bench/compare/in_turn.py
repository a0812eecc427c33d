"""Two builds, or two scenarios of the load generator, in turn on fresh brokers.

builds     old=QUEEND scenarios=txn,push,pop-ack,longpoll,kv seconds=3 runs=5
           another queend, then the one under test
slices     old=QUEEND scenarios=push seconds=5 runs=5
           CPU time only, for differences of a few percent: both builds stay up and alternate
           every 100 ms. It needs scenarios that run for `seconds`. Without `old`, it compares
           the build with itself, which shows the noise
scenarios  first=txn second=steps options= sync_ms=0 runs=3
           both get `options`, such as 'workers=1 seconds=3'; `sync_ms` is added to each sync
"""

import os
import sys
from functools import partial

from bench.support.load import in_turn, measure, print_medians
from bench.support.slices import cpu_in_slices


def builds(
    old: str = "",
    scenarios: str = "txn,push,pop-ack,longpoll,kv",
    seconds: float = 3.0,
    runs: int = 5,
) -> None:
    if not old:
        sys.exit("old=QUEEND is required")
    for scenario in scenarios.split(","):
        run = partial(measure, scenario, f"seconds={seconds}")
        in_turn(scenario, runs, {"old": partial(run, f"broker={old}"), "new": run})


def slices(old: str = "", scenarios: str = "push", seconds: float = 5.0, runs: int = 5) -> None:
    brokers = {"old": old or os.environ["QUEEND"], "new": os.environ["QUEEND"]}
    for scenario in scenarios.split(","):
        rounds = []
        for run in range(runs):
            order = ["new", "old"] if run % 2 else ["old", "new"]
            figures = cpu_in_slices(scenario, [brokers[name] for name in order], seconds)
            rounds.append(dict(zip(order, figures, strict=True)))
        print_medians(scenario, rounds)


def scenarios(
    first: str = "txn", second: str = "steps", options: str = "", sync_ms: int = 0, runs: int = 3
) -> None:
    run = partial(measure, sync_ms=sync_ms)
    in_turn(options, runs, {name: partial(run, f"{name} {options}") for name in (first, second)})


SCENARIOS = [builds, slices, scenarios]
SMOKE = ["slices seconds=0.2 runs=1"]
