"""Records a release's encrypted archive. With its QUEEND and QUEENCTL: record_archive.py RELEASE

Each round has its own log file, and the node is killed after the second.
"""

import subprocess
import sys
from pathlib import Path

from queen_testing import Processes
from queen_testing.archive import Archive

KEY = {"QUEEN_ENCRYPTION_KEY": "5a" * 32}
ROUNDS = [1, 2, 3, 4]


def record(archive: Archive, release: str) -> None:
    node = archive.start_node(secure=True, **KEY)
    node.api("admin/encryption", {"all": True})
    for number in ROUNDS:
        node.push("payments", [number], "ada")
        node.kv("put", "values", "round", value=number, forever=True)
        archive.wait_for(node)
        if number == 2:
            node.restart()
            node.wait_until_healthy()
    node.stop()
    packed = Path(__file__).parent / release / "archive.tar.zst"
    subprocess.run(["tar", "-caf", packed, "-C", archive.path, "."], check=True)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with Processes(in_memory=True) as processes:
        record(Archive(processes), sys.argv[1])
