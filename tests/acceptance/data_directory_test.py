"""What a start, a restore and `queend --rebuild` do with the directory of a single node."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from queen_testing import DEADLINE_S, Broker, Processes
from rows import column


def queend(data, *arguments, **settings):
    result = subprocess.run(
        [os.environ["QUEEND"], *arguments],
        env={"QUEEN_RAFT_DIR": str(data), "QUEEN_RAFT_DISK_HIGH_PCT": "99"} | settings,
        capture_output=True,
        text=True,
        timeout=DEADLINE_S,
    )
    return result.returncode, result.stdout + result.stderr


@pytest.fixture(scope="module")
def stopped():
    """A stopped node with a backup, and the position of a watch that is ahead of the backup."""
    with Processes(in_memory=True) as processes:
        node = Broker(processes, QUEEN_TIMER_HOLD="true")
        node.kv("put", "values", "a", value=1, forever=True)
        node.api("kv/watch", {"ns": "values", "prefix": ""})
        timer = {"op": "schedule", "queue": "later", "partition": "p", "payload": 1}
        delays = {"a": 0, "b": 0, "c": 86_400_000}
        timers = [timer | {"timerKey": key, "delayMs": delay} for key, delay in delays.items()]
        node.api("timers", {"operations": timers})
        node.backup = processes.data_folder / "backup"
        node.api("admin/backups", {"to": str(node.backup)})
        node.position = node.kv("put", "values", "lost", value=2, forever=True)["version"]
        node.stop()
        yield node


@pytest.fixture
def data(stopped):
    return Path(stopped.settings["QUEEN_RAFT_DIR"])


def test_a_restore_counts_overdue_timers_and_resets_watches(stopped, processes):
    target = processes.data_folder / "restored"
    (target / "lost+found").mkdir(parents=True)
    status, log = queend(target, "--restore", stopped.backup)
    assert status == 0 and "overdue timers: 2." in log and "with retention" not in log, log
    node = Broker(processes, QUEEN_RAFT_DIR=str(target), QUEEN_TIMER_HOLD="true")
    for ns, keys in ("values", ["a"]), ("unwatched", []):
        page = node.api("kv/watch", {"ns": ns, "prefix": "", "after": stopped.position})
        assert (page["reset"], column(page["rows"], "key")) == (True, keys)
        assert page["restoredAt"] and page["restoredVersion"] > stopped.position
    assert column(node.api("timers/later")["rows"], "timerKey") == ["a", "b", "c"]


def test_a_rebuild_changes_nothing_unless_it_is_needed_and_safe(data):
    before = set(os.listdir(data))
    status, log = queend(data, "--rebuild")
    assert status == 0 and "are intact" in log, log
    status, log = queend(data, "--rebuild", QUEEN_RAFT_GROUPS="2")
    assert status != 0 and "QUEEN_RAFT_GROUPS" in log, log
    assert set(os.listdir(data)) == before
    (data / "rebuilding" / "notes").mkdir(parents=True)
    status, log = queend(data, "--rebuild")
    assert status != 0 and "was not created by Queen" in log, log
    shutil.rmtree(data / "rebuilding")


@pytest.mark.parametrize(
    "name, succeeds",
    [
        ("rebuilding/FORMAT-notes.txt", False),
        ("rebuilding/log/notes.txt", False),
        ("rebuilding/log.partial/notes.txt", False),
        ("rebuilding/log.partial", False),
        ("rebuilding.1/notes.txt", True),
    ],
)
def test_a_rebuild_keeps_foreign_files_near_its_own_names(data, name, succeeds):
    (data / name).parent.mkdir(parents=True)
    (data / name).write_text("notes")
    status, log = queend(data, "--rebuild")
    assert (status == 0) == succeeds, log
    assert (data / name).read_text() == "notes"
    shutil.rmtree(data / Path(name).parts[0])


@pytest.mark.parametrize(
    "name",
    [
        "FORMAT.new",
        "FORMAT",
        "log.partial/segment-making",
        "log.partial/{segment}",
        "log/{segment}",
    ],
)
def test_a_rebuild_discards_what_an_interrupted_one_has_staged(data, name):
    staged = data / "rebuilding" / name.format(segment=min(data.glob("log/segment-*")).name)
    staged.parent.mkdir(parents=True)
    staged.write_text("unfinished")
    status, log = queend(data, "--rebuild")
    is_discarded = not (data / "rebuilding").exists()
    shutil.rmtree(data / "rebuilding", ignore_errors=True)
    assert status == 0 and "are intact" in log, log
    assert is_discarded


def test_a_rebuild_restores_a_lost_format_file(data):
    before = (data / "FORMAT").read_text()
    (data / "FORMAT").unlink()
    status, log = queend(data, "--rebuild")
    assert status == 0 and "no entry was lost" in log, log
    after = (data / "FORMAT").read_text()
    assert after.startswith(before) and "\ncluster " in after
