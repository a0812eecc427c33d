"""Runs seeds of the workflow simulator, and prints each broken rule with its plan."""

import argparse
import dataclasses
import json
import sys
from collections import Counter
from pathlib import Path

from queen_testing import SOURCE, Processes

from .lab import Lab, Sdk, python_sdk, typescript_sdk
from .plans import Plan, draw_plan
from .simulation import shrink, simulate

PACKAGE = "net/sdk/typescript"


def parse_arguments() -> argparse.Namespace:
    def folder(text: str) -> Path:
        return Path(text).resolve()

    parser = argparse.ArgumentParser(prog="run BUILD", description=__doc__)
    parser.add_argument("language", choices=["python", "typescript"])
    parser.add_argument("seeds", nargs="+", help="7, a range as 1-100, or a plan as JSON")
    parser.add_argument("--checkout", type=folder, default=SOURCE, help="has the SDKs to test")
    parser.add_argument("--typescript-sdk", type=folder, help="default: that of the checkout")
    parser.add_argument("--python", help="another interpreter for workers, with aiohttp")
    parser.add_argument("--shrink", action="store_true", help="the first failure of each rule")
    parser.add_argument("--trace", action="store_true", help="print events and observations")
    return parser.parse_args()


def sdks_of(arguments: argparse.Namespace, processes: Processes) -> dict[str, Sdk]:
    package = arguments.typescript_sdk or arguments.checkout / PACKAGE
    pair = [python_sdk(processes, arguments.checkout), typescript_sdk(package)]
    sdks = dict(zip(["current", "other"], pair if arguments.language == "python" else pair[::-1]))
    if arguments.python and arguments.language == "python":
        sdks["python"] = python_sdk(processes, arguments.checkout, arguments.python)
    return sdks


def plans_of(text: str) -> list[tuple[str, Plan]]:
    if text.startswith("{"):
        return [("plan", Plan(**json.loads(text)))]
    first, _, last = text.partition("-")
    return [(f"seed {seed}", draw_plan(seed)) for seed in range(int(first), int(last or first) + 1)]


def shrunk(lab: Lab, plan: Plan, rule: str) -> Plan:
    return shrink(plan, lambda simpler: getattr(simulate(lab, simpler), "rule", "") == rule)


def main() -> int:
    arguments = parse_arguments()
    plans = [plan for text in arguments.seeds for plan in plans_of(text)]
    failures: Counter[str] = Counter()
    with Processes(in_memory=True) as processes:
        lab = Lab(processes, sdks_of(arguments, processes))
        for label, plan in plans:
            if broken := simulate(lab, plan, print) if arguments.trace else simulate(lab, plan):
                print(f"{label}: {broken}", flush=True)
                failures[broken.rule] += 1
                if arguments.shrink and failures[broken.rule] == 1:
                    plan = shrunk(lab, plan, broken.rule)
                print(f"  {json.dumps(dataclasses.asdict(plan))}", flush=True)
    print(f"{failures.total()} of {len(plans)} failed", dict(failures) or "")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
