"""Runs load generators in alternating slices of time, so that all meet the same machine speed."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Sequence

from queen_testing import Json, Processes

from .load import command_in, figures_in

SLICE_S = 0.1
OVERTIME_S = 600  # for a scenario's preload and the broker's start and stop


def _signal(generator: subprocess.Popen[bytes], number: int) -> None:
    """The generator's process group includes its broker."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(generator.pid, number)


def _kill(generator: subprocess.Popen[bytes]) -> None:
    if generator.returncode is None:
        _signal(generator, signal.SIGKILL)
        generator.wait()


def _run_slice(generator: subprocess.Popen[bytes]) -> None:
    _signal(generator, signal.SIGCONT)
    try:
        if status := generator.wait(SLICE_S):
            raise subprocess.CalledProcessError(status, generator.args)
    except subprocess.TimeoutExpired:
        _signal(generator, signal.SIGSTOP)


def cpu_in_slices(scenario: str, brokers: Sequence[str], seconds: float) -> list[Json]:
    """The CPU figures of each broker, which runs for about `seconds` in total.

    Rates and latencies are left out, because they include the pauses.
    """
    duration = seconds * len(brokers)
    with Processes() as processes:
        folders = [processes.folder / str(index) for index in range(len(brokers))]
        generators = []
        for broker, folder in zip(brokers, folders, strict=True):
            folder.mkdir()
            command = command_in(folder, scenario, f"broker={broker}", f"seconds={duration}")
            generator = subprocess.Popen(command, stdout=subprocess.DEVNULL, process_group=0)
            processes.callback(_kill, generator)
            _signal(generator, signal.SIGSTOP)
            generators.append(generator)
        for _ in range(round((duration + OVERTIME_S) / SLICE_S)):
            running = [each for each in generators if each.returncode is None]
            if not running:
                break
            for generator in running:
                _run_slice(generator)
        else:
            raise TimeoutError(f"{scenario} did not finish")
        results = [figures_in(folder) for folder in folders]
    return [{key: each[key] for key in each if key.endswith("_cpu_us")} for each in results]
