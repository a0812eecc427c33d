"""The processes of the simulator. Seeds share them, because starting one costs more than a seed."""

import contextlib
import itertools
import math
import os
import shutil
import struct
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from harness.brokers import ManualBroker
from harness.driver import Driver, DriverExited
from harness.python_sdk import python_launcher
from queen_testing import Processes

HERE = Path(__file__).parent
SIMULATIONS_PER_BROKER = 25
Sdk = Callable[[], Driver]  # Starts the application.


def python_sdk(processes: Processes, checkout: Path, interpreter: str = sys.executable) -> Sdk:
    return python_launcher(processes, checkout, HERE / "application.py", interpreter=interpreter)


def typescript_sdk(package: Path) -> Sdk:
    return lambda: Driver(["node", HERE / "application.mjs", package])


class Lab:
    """`sdks` has "current", and optionally the targets of a switch: other, python."""

    def __init__(self, processes: Processes, sdks: dict[str, Sdk]) -> None:
        self.sdks, self._processes = sdks, processes
        self._applications: dict[str, Driver] = {}
        self._numbers = itertools.count(1)
        self._backup = processes.data_folder / "backup"
        self.broker = self._new_broker()

    def _new_broker(self) -> ManualBroker:
        return ManualBroker(self._processes, secure=True)

    def begin_simulation(self) -> str:
        """Returns a name that no earlier simulation has used."""
        if (number := next(self._numbers)) % SIMULATIONS_PER_BROKER == 0:
            for application in self._applications.values():
                with contextlib.suppress(DriverExited):
                    application.send("disconnect")
            self._destroy_broker()
            self.broker = self._new_broker()
        return f"sim{number:06}"

    def application(self, name: str, sdk: str) -> Driver:
        if name not in self._applications or self._applications[name].process.poll() is not None:
            self._applications[name] = self.sdks[sdk]()
            self._processes.callback(self._applications[name].kill)
        return self._applications[name]

    def kill_applications(self) -> None:
        for application in self._applications.values():
            application.kill()

    def _destroy_broker(self) -> None:
        self.broker.kill()
        shutil.rmtree(self.broker.settings["QUEEN_RAFT_DIR"])

    def back_up(self) -> None:
        shutil.rmtree(self._backup, ignore_errors=True)
        self.broker.api("admin/backups", {"to": str(self._backup)})

    def restore(self) -> None:
        """A restore reads the wall clock, so that is set to the simulated time."""
        ahead_s = math.ceil(self.broker.now_ms() / 1000 - time.time()) + 1
        self._destroy_broker()
        machine = self._processes.folder / "machine"
        machine.write_bytes(struct.pack("=q", ahead_s))  # See tests/support/machine.hpp.
        clock = {"LD_PRELOAD": os.environ["WORSE_MACHINE_LIBRARY"], "WORSE_MACHINE": str(machine)}
        settings = {"QUEEN_RAFT_DIR": self.broker.settings["QUEEN_RAFT_DIR"], "LOG_LEVEL": "error"}
        command = [self.broker.program, "--restore", str(self._backup)]
        subprocess.run(command, env=settings | clock, check=True, stdout=subprocess.DEVNULL)
        self.broker.start(**clock)
        self.broker.wait_until_healthy()
