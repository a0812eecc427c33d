"""Wrote the frozen archive, which every later version must read. Do not record it again.

It has two Raft groups. In six rounds, each with its own log files, the default tenant (group 0)
and TENANT (group 1) set the key `round` in `values`. A second base follows round 3.
"""

import subprocess

from payments import TENANCY, TENANT, put
from queen_testing import Processes
from queen_testing.archive import FROZEN, Archive
from queen_testing.releases import held_at

DEFAULT_TENANT = "00000000-0000-0000-0000-000000000001"
SETTINGS = {"QUEEN_RAFT_GROUPS": "2", "QUEEN_TENANT_GROUPS": f"{DEFAULT_TENANT}=0,{TENANT}=1"}


def record(archive):
    node = archive.start_node(**held_at(8), **SETTINGS, **TENANCY)
    for number in range(1, 7):
        put(node, "round", number, TENANT)
        put(node, "round", number)
        archive.wait_for(node)
        if number == 3:
            node.api("admin/backups", {"to": f"{archive.bases()[0]}0"})
    node.stop()
    subprocess.run(["tar", "-caf", FROZEN, "-C", archive.path, "."], check=True)


if __name__ == "__main__":
    with Processes() as processes:
        record(Archive(processes))
