"""Replays frozen logs with this build's applier, and digests the stores that result.

With $REPLAY_LOG, this adds the digests of new data to digests.txt:

    tests/support/python tests/compatibility/replay.py
"""

import hashlib
import os
import subprocess
import tempfile
from pathlib import Path

from frozen import FIRST, RESTORED, ROOT, unpack
from queen_testing import Processes

DIGESTS = ROOT / "digests.txt"
# Backups and archives have no log segments.
WITHOUT_LOG = [f"{kind}.tar.zst" for kind in [*RESTORED, "archive"]]
FILES = sorted(
    os.path.relpath(path, ROOT)
    for path in [*ROOT.glob("**/*.tar.zst"), *FIRST.glob("*.tar.zst")]
    if path.name not in WITHOUT_LOG
)


def output_lines(*command: str | Path) -> list[str]:
    return subprocess.run(
        command, check=True, stdout=subprocess.PIPE, text=True
    ).stdout.splitlines()


def stored_rows(store: Path) -> list[str]:
    return output_lines("ldb", "--try_load_options=false", "--hex", "scan", f"--db={store}")


def replayed_rows(processes: Processes, store: Path) -> list[str]:
    scratch = tempfile.mkdtemp(dir=processes.data_folder)
    group = store.name.removeprefix("group-")
    return output_lines(os.environ["REPLAY_LOG"], store.parent, group, scratch)


def digest(rows: list[str]) -> str:
    return hashlib.sha256("\n".join(rows).encode()).hexdigest()[:32]


def replay(processes: Processes, file: str) -> dict[str, str]:
    """The digest of each store. Fails if the release's own store has other rows.

    A killed node has not written its store, and a forced recovery has added rows to it.
    """
    data, digests = unpack(processes, ROOT / file), {}
    for store in sorted(data.glob("**/group-*")):
        released, rows = stored_rows(store), replayed_rows(processes, store)
        if released and Path(file).name != "recovery.tar.zst":
            assert rows == released, "\n".join([file, *sorted(set(rows) ^ set(released))])
        digests[str(store.relative_to(data))] = digest(rows)
    return digests


def pinned_digests(file: str) -> dict[str, str]:
    rows = [line.split() for line in DIGESTS.read_text().splitlines() if not line.startswith("#")]
    return {store: pinned for name, store, pinned in rows if name == file}


if __name__ == "__main__":
    for each in FILES:
        if not pinned_digests(each):
            with Processes(in_memory=True) as started, DIGESTS.open("a") as output:
                output.writelines(f"{each} {k} {v}\n" for k, v in replay(started, each).items())
