"""A node whose disk and clock a test controls, through $WORSE_MACHINE_LIBRARY."""

import os
import struct

from .broker import Broker
from .waiting import eventually

# The members of `machine` in tests/support/machine.hpp.
FIELDS = [
    "clock_ahead_s",
    "sync_takes_ms",
    "disk_full",
    "syncs",
    "disk_used_percent",
    "inodes_used_percent",
    "syncs_stalled",
    "statvfs_stalled",
]


class FaultyBroker(Broker):
    def start(self, **overrides: str) -> None:
        machine = str(self.directory / "machine")
        library = os.environ["WORSE_MACHINE_LIBRARY"]
        super().start(LD_PRELOAD=library, WORSE_MACHINE=machine, **overrides)

    def get(self, field: str) -> int:
        machine = (self.directory / "machine").read_bytes()
        return int(struct.unpack_from("=q", machine, 8 * FIELDS.index(field))[0])

    def set(self, field: str, value: int) -> None:
        with open(self.directory / "machine", "r+b") as machine:
            os.pwrite(machine.fileno(), struct.pack("=q", value), 8 * FIELDS.index(field))

    def wait_for_ticks(self) -> None:
        """Until the work that the node does once a second has run."""
        uptime = self.metric("queen_uptime_seconds")
        eventually(lambda: self.metric("queen_uptime_seconds") > uptime + 1.5)
