"""The programs and the data of earlier releases."""

import atexit
import functools
import os
import subprocess
import tempfile
from pathlib import Path
from typing import Any
from unittest import SkipTest

from .broker import Broker
from .processes import SOURCE, Processes

COMMITS = {
    "0.1.0": "3afc830",
    "0.7.3": "ae4b688",
    "0.8.0": "81fff62",
    "0.9.0": "9f6035b",
    "0.10.0": "764002c",
    "0.11.0": "5fca9ba",
}
# The directory of a single node that 0.11.0 started and stopped, without any request.
EMPTY_DATA = Path(__file__).with_name("empty-0.11.0.tar.zst")


def broker_at_level_10(processes: Processes, **options: Any) -> Broker:
    """Starts this build as an empty node that was upgraded from 0.11.0. `options` are a Broker's.

    It needs no released program. `broker.api("admin/format", {"level": 11})` raises the level.
    """
    return Broker(processes, frozen_data=EMPTY_DATA, **options)


@functools.cache
def released_program(version: str) -> str:
    """The path of a release's queend. Skips the test if this machine lacks it or cannot run it."""
    packed = SOURCE / "../shared/released" / COMMITS[version] / "queend.zst"
    if not packed.exists():
        raise SkipTest(f"there is no released binary at {packed}")
    folder = tempfile.TemporaryDirectory(prefix="queen-released-")
    atexit.register(folder.cleanup)
    program = Path(folder.name, "queend")
    subprocess.run(["zstd", "-qd", packed, "-o", program], check=True)
    program.chmod(0o700)
    if b"not found" in subprocess.run(["ldd", program], capture_output=True).stdout:
        raise SkipTest(f"the binary of {version} needs the libraries of Debian 12")
    return str(program)


def held_at(level: int) -> dict[str, Any]:
    """The options with which 0.11.0 runs a new Broker or Cluster at an older format level."""
    return {"program": released_program("0.11.0"), "QUEEN_FORMAT_HOLD": str(level)}


def upgrade(node: Broker, clean: bool = False) -> Broker:
    """Restarts a node of an earlier release with this build, without a hold. It does not wait."""
    node.program = os.environ["QUEEND"]
    node.settings.pop("QUEEN_FORMAT_HOLD", None)
    node.restart(clean)
    return node
