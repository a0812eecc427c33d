"""Runs every scenario for a moment. Its results are checked, its speed is not."""

import contextlib
import tempfile

from queen_testing import Processes

from bench.support.command import BENCHMARKS, module_of, run_python
from bench.support.load import measure

LOAD = [
    "guide partitions=100 steps=4",
    "steps partitions=8",
    "steps partitions=16 steps=2 batch=2 ack-last=1",
    "push batch=3",
    "pop-ack partitions=8",
]


def main() -> None:
    with Processes(in_memory=True) as processes, contextlib.chdir(processes.data_folder):
        tempfile.tempdir = str(processes.data_folder)
        for scenario in LOAD:
            print(measure(f"{scenario} workers=4 seconds=0.2"))
        for name, path in sorted(BENCHMARKS.items()):
            for arguments in getattr(module_of(path), "SMOKE", []) if path.suffix == ".py" else []:
                print("bench/run", name, arguments)
                run_python(path, arguments.split())


SCENARIOS = [main]
