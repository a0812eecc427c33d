#!/usr/bin/python3
"""Lists the lines of actors/ and raft/ that no simulated run executes.

It builds queen_sim with coverage in build/coverage, and passes it the arguments:

    tests/sim/unreached.py --seeds 1..300
"""

import itertools
import json
import os
import subprocess
import sys
from collections import Counter, defaultdict
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / "build/coverage"
FOLDERS = ("actors/", "raft/")


def run(*command: str | Path) -> None:
    if subprocess.call(command, cwd=ROOT, stdout=sys.stderr) != 0:
        sys.exit(f"unreached.py: {command[0]} failed")


def read_counts() -> dict[str, Counter[int]]:
    """Executions by file and line. Several units may compile one header."""
    counts: dict[str, Counter[int]] = defaultdict(Counter)
    for notes in BUILD.rglob("*.gcno"):
        report = subprocess.check_output(["gcov", "--json-format", "--stdout", str(notes)])
        for source in json.loads(report)["files"]:
            name = os.path.relpath(BUILD / source["file"], ROOT)
            if name.startswith(FOLDERS):
                for line in source["lines"]:
                    counts[name][line["line_number"]] += line["count"]
    return counts


def unreached_ranges(counts: Counter[int]) -> list[str]:
    runs = itertools.groupby(sorted(counts), key=lambda line: counts[line] > 0)
    missed = [list(lines) for is_reached, lines in runs if not is_reached]
    return [f"{lines[0]}-{lines[-1]}" if lines[1:] else str(lines[0]) for lines in missed]


def main(arguments: list[str]) -> None:
    if not arguments or "--help" in arguments:
        sys.exit(__doc__)
    # Counters in library headers would only slow the build and the runs.
    flags = "-DCMAKE_CXX_FLAGS_COVERAGE=-Og --coverage -fprofile-exclude-files=^/usr/include"
    run("cmake", "-B", BUILD, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Coverage", flags)
    run("ninja", "-C", BUILD, "queen_sim")
    for earlier in BUILD.rglob("*.gcda"):
        earlier.unlink()
    run(BUILD / "tests/sim/queen_sim", *arguments)
    for name, counts in sorted(read_counts().items()):
        if ranges := unreached_ranges(counts):
            missed = list(counts.values()).count(0)
            print(f"{name}: {missed} of {len(counts)} lines: {' '.join(ranges)}")


if __name__ == "__main__":
    main(sys.argv[1:])
