"""Runs the C++ load generator, and compares variants that run in turn."""

import json
import os
import re
import statistics
import struct
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

from queen_testing import SOURCE, Json, Processes

BUILD = Path(os.environ.get("BUILD", SOURCE / "build/release")).resolve()
FIGURES = "rate_per_s", "p50_us", "server_cpu_us", "generator_cpu_us", "resident_mib"


def as_flags(arguments: Sequence[str]) -> list[str]:
    """Turns each `option=value` into `--option value`."""
    flags = []
    for argument in arguments:
        option = re.fullmatch(r"(\w[\w-]*)=(.*)", argument)
        flags += ["--" + option[1].replace("_", "-"), option[2]] if option else [argument]
    return flags


def command_line(arguments: Sequence[str]) -> list[str]:
    broker = ["--broker", os.environ["QUEEND"]]
    return [os.environ["BENCH"], *arguments[:1], *broker, *as_flags(arguments[1:])]


def slow_syncs(folder: Path, sync_ms: int) -> dict[str, str]:
    """The environment in which each sync takes longer; see tests/support/machine.hpp."""
    if not sync_ms:
        return {}
    (folder / "machine").write_bytes(struct.pack("=qq", 0, sync_ms))
    library = (BUILD / "tests/support/libworse_machine.so").resolve(strict=True)
    return {"LD_PRELOAD": str(library), "WORSE_MACHINE": str(folder / "machine")}


def command_in(folder: Path, scenario: str, *options: str) -> list[str]:
    """A run that keeps its data and figures in `folder`. `scenario` may include options."""
    name, *own = scenario.split()
    return command_line([name, f"dir={folder}", f"json={folder}/figures", *own, *options])


def figures_in(folder: Path) -> Json:
    return dict(json.loads((folder / "figures").read_text()))


def measure(scenario: str, *options: str, sync_ms: int = 0) -> Json:
    """The figures of one run. `scenario` may include options, separated by spaces."""
    with Processes() as processes:
        command = command_in(processes.folder, scenario, *options)
        environment = os.environ | slow_syncs(processes.folder, sync_ms)
        subprocess.run(command, env=environment, check=True, stdout=subprocess.DEVNULL)
        return figures_in(processes.folder)


def in_turn(title: str, runs: int, variants: dict[str, Callable[[], Json]]) -> None:
    print_medians(title, [{name: run() for name, run in variants.items()} for _ in range(runs)])


def print_medians(title: str, rounds: Sequence[dict[str, Json]]) -> None:
    """Prints each figure's median and range, and its ratio to that of the previous variant."""
    print(title)
    for figure in FIGURES:
        previous = 0.0
        for name in rounds[0]:
            if values := sorted(each[name][figure] for each in rounds if figure in each[name]):
                median = statistics.median(values)
                row = f"  {figure:18}{name:14}{median:10.1f} ({values[0]:.1f} to {values[-1]:.1f})"
                print(row + (f"  ratio {median / previous:.3f}" if previous else ""))
                previous = median
