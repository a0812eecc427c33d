"""Compares a queend with the reference model. The exit status is 1 if they differ."""

import argparse
import json
import os
import sys
import time
from pathlib import Path

from .core import DETAIL_MAX, IGNORED_RULES
from .node import Setup
from .runner import FEATURES, explore, replay, shrink


def feature_list(text):
    names = [name for name in text.split(",") if name]
    if unknown := set(names) - set(FEATURES):
        raise argparse.ArgumentTypeError(f"unknown features {sorted(unknown)}; use {FEATURES}")
    return names


def parse_arguments():
    parser = argparse.ArgumentParser(prog="queen_model", description=__doc__)
    parser.add_argument("queend", help="path of the broker")
    parser.add_argument("--seed", type=int, default=1, help="first seed")
    parser.add_argument("--runs", type=int, default=10, help="number of seeds")
    parser.add_argument("--steps", type=int, default=500, help="steps per seed")
    parser.add_argument("--features", type=feature_list, help=f"some of {','.join(FEATURES)}")
    parser.add_argument("--without", type=feature_list, default=[], help="features to leave out")
    parser.add_argument("--ignore", action="append", default=[], help="a rule not to check")
    parser.add_argument("--tls", action="store_true")
    parser.add_argument("--tokens", action="store_true")
    parser.add_argument("--encryption", action="store_true")
    parser.add_argument("--counters", action="store_true", help="every queue keeps counters")
    parser.add_argument("--views-every", type=int, default=1, help="steps between view checks")
    parser.add_argument("--cores", type=int, default=1, help="QUEEN_CORES of the node")
    parser.add_argument("--shrink", type=int, default=300, help="runs to spend on shrinking")
    parser.add_argument("--keep-going", action="store_true", help="continue after a difference")
    parser.add_argument("--output", type=Path, default=Path("."), help="directory for scripts")
    parser.add_argument("--replay", type=Path, help="run this script and print its requests")
    return parser.parse_args()


def write_script(path, outcome):
    """A script has one JSON object per line: a header, then the steps."""
    lines = [{"season": outcome.season, "rule": outcome.difference.rule}, *outcome.steps]
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))


def replay_script(setup, path):
    header, *steps = map(json.loads, path.read_text().splitlines())
    outcome = replay(setup, header["season"], steps)
    for method, target, body, status, response in outcome.requests:
        print(method, target, json.dumps(body)[:DETAIL_MAX])
        print("  ->", status, json.dumps(response)[:DETAIL_MAX])
    print(outcome.difference or "no difference")
    return int(outcome.difference is not None)


def main():
    arguments = parse_arguments()
    sys.stdout.reconfigure(errors="backslashreplace")  # Payloads hold lone surrogates.
    IGNORED_RULES.update(arguments.ignore)
    options = arguments.tls, arguments.tokens, arguments.encryption, arguments.cores
    options += arguments.counters, arguments.views_every
    setup = Setup(os.path.abspath(arguments.queend), *options)
    if arguments.replay:
        return replay_script(setup, arguments.replay)
    arguments.output.mkdir(parents=True, exist_ok=True)
    began, steps, differences = time.monotonic(), 0, 0
    for seed in range(arguments.seed, arguments.seed + arguments.runs):
        outcome = explore(setup, seed, arguments.steps, arguments.features, arguments.without)
        steps += len(outcome.steps)
        if not outcome.difference:
            continue
        differences += 1
        season = outcome.season
        outcome = shrink(outcome, lambda script: replay(setup, season, script), arguments.shrink)
        path = arguments.output / f"seed-{seed}.jsonl"
        write_script(path, outcome)
        print(f"{path} ({len(outcome.steps)} steps): {outcome.difference}", flush=True)
        if not arguments.keep_going:
            break
    print(f"{steps} steps in {time.monotonic() - began:.1f} s, {differences} differences")
    return int(differences > 0)


if __name__ == "__main__":
    sys.exit(main())
