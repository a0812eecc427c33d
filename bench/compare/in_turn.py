"""Two builds, or two scenarios of the load generator, in turn on fresh brokers.

builds     old=QUEEND scenarios=txn,push,pop-ack,longpoll,kv seconds=3 runs=5
           another queend, then the one under test
scenarios  first=txn second=steps options= sync_ms=0 runs=3
           both get `options`, such as 'workers=1 seconds=3'; `sync_ms` is added to each sync
"""

import sys
from functools import partial

from bench.support.load import in_turn, measure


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


def scenarios(
    first: str = "txn", second: str = "steps", options: str = "", sync_ms: int = 0, runs: int = 3
) -> None:
    run = partial(measure, sync_ms=sync_ms)
    in_turn(options, runs, {name: partial(run, f"{name} {options}") for name in (first, second)})


SCENARIOS = [builds, scenarios]
