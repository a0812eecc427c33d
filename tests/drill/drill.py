"""Puts the manual's billing application through incidents; see docs/testing.md."""

import argparse
import itertools
import shutil
import signal
import sys
import traceback
from pathlib import Path
from random import Random

from books import ACCOUNTS, GROUPS, LEDGER, MAILER, stuck_stages
from checks import Checks
from clock import DAY, HOUR
from diagnoses import CAUSES, SINGLE_INCIDENTS
from incidents import INCIDENTS
from irregular import irregular_restore
from queen_testing import DEADLINE_S, Processes, eventually, free_port
from queen_testing.postgres import Installation, Postgres
from releases import Releases
from system import System

ALL_INCIDENTS = INCIDENTS | SINGLE_INCIDENTS | {"irregular-restore": irregular_restore}


def incidents_of(seed: int) -> list[str]:
    """The first seeds have one incident each, and the following ones every ordered pair."""
    pairs = [list(pair) for pair in itertools.permutations(INCIDENTS, 2)]
    Random(0).shuffle(pairs)
    plans = [[name] for name in ALL_INCIDENTS] + pairs
    return plans[(seed - 1) % len(plans)]


def play(system: System, checks: Checks, names: list[str], retry_limit: int | None) -> None:
    clock, random = checks.clock, system.random
    if any(name.startswith("cluster-") for name in names):
        system.spare_ports = [free_port(system.processes) for _ in range(2)]
    clock.jump(DAY - clock.now() % DAY + random.randrange(DAY))
    for program in "relay", "statistics", "workers", "api":
        system.start(program)
    for stage in GROUPS:
        path = f"consumer-groups/{stage.group}/queues/{stage.queue}/flow"
        eventually(lambda: system.broker.request("GET", path)[0] == 200, f"{stage} exists")
    if retry_limit is not None:
        for stage in ACCOUNTS, LEDGER, MAILER:
            system.broker.configure(stage.queue, retryLimit=retry_limit)
    system.place_orders()
    clock.pass_time(10)
    checks.is_healthy()

    incidents = [ALL_INCIDENTS[name](system) for name in names]
    for incident in incidents:
        # Each incident meets runs that sleep and orders that are in flight.
        system.place_orders(1)
        clock.settle()
        system.place_orders(1)
        next(incident)
        system.place_orders()
        clock.pass_time(HOUR)
        if stuck_stages(system.read_books()):
            clock.pass_time(HOUR, jumps=4)  # Up to five attempts run out.
        clock.pass_time(random.choice([HOUR, 8 * HOUR, 2 * DAY]))
        checks.stuck_work_has_alerts()
        if incident is incidents[0] and names[0] in CAUSES:
            checks.alerts_name(CAUSES[names[0]])
    random.shuffle(incidents)
    for incident in incidents:
        next(incident, None)
        system.place_orders(1)
        clock.pass_time(HOUR / 2)
    checks.suggestions_repair()
    system.paused.clear()
    checks.money_adds_up()
    if not checks.faults:
        checks.is_healthy()


def run_seed(
    seed: int, options: argparse.Namespace, postgres: Postgres, releases: Releases
) -> bool:
    names = options.incidents or incidents_of(seed)
    with Processes(in_memory=True) as processes:
        system = System(processes, postgres, releases, Random(seed))
        title = f"seed {seed}, {' + '.join(names)}, {system.languages['workers']}"
        checks = Checks(system, options.wait)
        try:
            play(system, checks, names, options.retry_limit)
        except Exception:
            checks.faults.append(traceback.format_exc())
        verdict = "FAILED" if checks.faults else "passed"
        summary = (
            f"{len(system.orders)} orders; alerts: {' '.join(sorted(checks.rules_seen)) or 'none'}"
        )
        print(f"{title}: {verdict} ({summary})", *checks.faults, sep="\n    ", flush=True)
        if options.logs:
            shutil.copytree(processes.folder, options.logs / str(seed), dirs_exist_ok=True)
        return not checks.faults


def seed_range(text: str) -> range:
    first, _, last = text.partition("..")
    if seeds := range(int(first), int(last or first) + 1):
        return seeds
    raise ValueError(text)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", nargs="+", type=seed_range, help="such as 7 or 1..100")
    parser.add_argument(
        "--incidents", nargs="+", choices=ALL_INCIDENTS, help="replaces the seed's own"
    )
    parser.add_argument(
        "--wait", type=float, default=DEADLINE_S, help="seconds until a check fails"
    )
    parser.add_argument(
        "--retry-limit", type=int, help="of the queues; up to 4 lets failures become dead letters"
    )
    parser.add_argument("--logs", type=Path, help="keeps each seed's logs in this directory")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with Installation() as installation, Processes() as processes:
        postgres, releases = Postgres(installation), Releases(processes.folder)
        seeds = itertools.chain(*options.seeds)
        results = [run_seed(seed, options, postgres, releases) for seed in seeds]
    print(f"{sum(results)} of {len(results)} seeds passed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
