"""An old log entry keeps its meaning, even where that was wrong."""

import subprocess

import pytest
import replay
from frozen import ROOT, unpack


@pytest.mark.parametrize("file", replay.FILES)
def test_a_frozen_log_replays_to_the_pinned_rows(processes, file):
    assert replay.replay(processes, file) == replay.pinned_digests(file) != {}


def test_the_digest_changes_if_one_row_differs(processes):
    file = "5fca9ba/stopped.tar.zst"
    store = unpack(processes, ROOT / file) / "group-0"
    rows = replay.stored_rows(store)
    assert {"group-0": replay.digest(rows)} == replay.pinned_digests(file)
    key, value = rows[len(rows) // 2].split(" : ")
    subprocess.run(["ldb", "--hex", f"--db={store}", "put", key, value + "00"], check=True)
    assert replay.digest(replay.stored_rows(store)) != replay.digest(rows)
