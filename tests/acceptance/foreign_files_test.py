"""Queen deletes and overwrites only what it created."""

import shutil
import subprocess
from pathlib import Path

import pytest
from queen_testing import DEADLINE_S, Broker, eventually

TEXT = "the project's\n"
# Each is at or near a name that a node removes.
BESIDE_A_NODE = [
    "history/prices.csv",
    "history/20250101.log",
    "history.2025/prices.csv",
    "history-empty/prices.csv",
    "group-0.trial/notes.txt",
    "group-photos/a.jpg",
    "log/spare-parts.log",
    "snapshots/monday/a.csv",
    "rebuilding/plan.txt",
]
IN_THE_WAY = ["group-0/20250101.log", "group-0.2025/a.csv", "snapshots/group-1/a.csv"]


def create(directory, names):
    for name in names:
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(TEXT)


def damaged(directory, names):
    return [
        n for n in names if not (directory / n).is_file() or (directory / n).read_text() != TEXT
    ]


def run_once(node, *arguments, **settings):
    result = subprocess.run(
        [node.program, *arguments],
        env=node.settings | settings,
        capture_output=True,
        text=True,
        timeout=DEADLINE_S,
    )
    return result.stdout + result.stderr


def test_a_node_serves_beside_the_files_of_a_project_or_names_those_in_its_way(processes):
    data = processes.data_folder / "project"
    create(data, BESIDE_A_NODE)
    node = Broker(processes, secure=True, QUEEN_RAFT_DIR=str(data))
    node.push("orders", [1])
    node.stop()
    assert "rebuilding was not created by Queen" in run_once(node, "--rebuild")
    assert damaged(data, BESIDE_A_NODE) == []

    for number, name in enumerate(IN_THE_WAY):
        data = processes.data_folder / f"project{number}"
        create(data, [name])
        output = run_once(node, QUEEN_RAFT_DIR=str(data))
        assert f"{(data / name).parent} was not created by Queen" in output
        assert damaged(data, [name]) == []


def test_the_reset_of_a_corrupt_history_keeps_other_files_in_its_directory(processes):
    node = Broker(processes, secure=True)
    node.stop()
    history = Path(node.settings["QUEEN_RAFT_DIR"]) / "history"
    create(history, ["prices.csv"])
    (history / "CURRENT").write_text("corrupt")
    node.start()
    node.wait_until_healthy()
    assert [file.name for file in history.iterdir()] == ["prices.csv"]


def test_a_copy_of_a_store_does_not_replace_the_original(processes):
    node = Broker(processes, secure=True)
    node.push("orders", [1])
    node.stop()
    store = Path(node.settings["QUEEN_RAFT_DIR"]) / "group-0"
    identity = (store / "IDENTITY").read_bytes()
    if any(identity in manifest.read_bytes() for manifest in store.glob("MANIFEST-*")):
        pytest.skip("this RocksDB gives snapshots the id of their store")
    copy = shutil.copytree(store, store.with_suffix(".20250101"))
    assert f"{store} and {copy} are copies of one store" in run_once(node)
    (copy / "IDENTITY").unlink()  # Now it is like a snapshot that a crash left beside the store.
    node.start()
    node.wait_until_healthy()
    assert node.payloads("orders", "orders") == [1] and not store.exists()


@pytest.mark.parametrize("names", [[], ["notes/a.txt"], ["group-0/a.txt", "group-photos/a.jpg"]])
def test_pruning_keeps_other_files_in_a_backup(processes, names):
    backups = processes.data_folder / "backups"
    schedule = {"QUEEN_BACKUP_CRON": "@daily", "QUEEN_BACKUP_KEEP": "1", "QUEEN_CLOCK": "manual"}
    node = Broker(processes, secure=True, QUEEN_BACKUP_DIR=str(backups), **schedule)

    def take_backup():
        now = node.api("admin/clock", {"advanceMs": 86_400_000})["now"]
        eventually(lambda: (node.api("admin/backups/schedule")["dueAt"] or "") > now)
        return max(backups.iterdir())

    first = take_backup()
    create(first, names)
    take_backup()
    newest = take_backup()
    assert sorted(backups.iterdir()) == ([first, newest] if names else [newest])
    assert sorted(str(f.relative_to(first)) for f in first.rglob("*") if f.is_file()) == names


@pytest.mark.parametrize("name", ["shared.token", "config.yaml.new"])
def test_queenctl_keeps_files_beside_its_configuration(processes, broker, tmp_path, name):
    create(tmp_path, [name])
    for command in (
        ["config", "set-context", "shop", f"--token-ref=file://{tmp_path}/shared.token"],
        ["logout", "--context=shop"],
    ):
        result = processes.queenctl(broker, *command, QUEEN_CONFIG=str(tmp_path / "config.yaml"))
        assert result.returncode == 0, result.stderr
    assert damaged(tmp_path, [name]) == []
