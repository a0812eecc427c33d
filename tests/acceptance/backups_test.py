"""Taking, verifying, pruning and restoring backups, as docs/backups.md describes them."""

import hashlib
import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from queen_testing import DEADLINE_S, Broker, Processes, eventually
from queen_testing.faulty_broker import FaultyBroker

DAY_MS = 86_400_000


def take_backup(node, target):
    return node.request("POST", "admin/backups", {"to": str(target)})


def restore(backup, target, *options):
    return subprocess.run(
        [os.environ["QUEEND"], "--restore", backup, *options],
        env={"QUEEN_RAFT_DIR": str(target), "QUEEN_RAFT_DISK_HIGH_PCT": "99"},
        capture_output=True,
        text=True,
        timeout=DEADLINE_S,
    )


def read_manifest(backup):
    return json.loads((backup / "MANIFEST.json").read_text())


def table_file(backup):
    return max(backup.glob("group-0/*.sst"))


def flip_bit(file):
    content = bytearray(file.read_bytes())
    content[len(content) // 4] ^= 1
    file.write_bytes(content)


def edit_manifest(backup, old, new):
    """Keeps the manifest's own checksum valid."""
    file, separator = backup / "MANIFEST.json", ',\n    "sha256": "'
    body = file.read_text().rpartition(separator)[0].replace(old, new, 1)
    file.write_text(f'{body}{separator}{hashlib.sha256(body.encode()).hexdigest()}"\n}}\n')


@pytest.fixture(scope="module")
def source():
    """A node, its backup, and the response. The node has a write that the backup lacks."""
    with Processes(in_memory=True) as processes:
        node = Broker(processes, QUEEN_RAFT_GROUPS="2")
        node.configure("orders", leaseTime=77)
        node.push("orders", [1, 2])
        node.kv("put", "stock", "bolts", value=5, forever=True)
        backup = processes.data_folder / "backups" / "monday"
        report = node.api("admin/backups", {"to": str(backup)})
        node.push("orders", [3])
        yield node, backup, report


def test_the_response_and_the_manifest_describe_the_private_files_of_a_backup(source):
    node, backup, report = source
    groups = read_manifest(backup)["groups"]
    assert (report["success"], report["to"], report["node"]) == (True, str(backup), 1)
    assert report["groups"] == [
        {"group": number, "index": groups[number]["index"], "files": len(groups[number]["files"])}
        for number in range(2)
    ]
    assert report["bytes"] == sum(file.stat().st_size for file in backup.glob("group-*/*"))
    for listed in groups[0]["files"]:
        file = backup / "group-0" / listed["name"]
        assert hashlib.sha256(file.read_bytes()).hexdigest() == listed["sha256"]
        assert file.stat().st_mode & 0o077 == 0
    if backup.is_relative_to("/dev/shm"):
        assert "memory file system" in report["warning"]
    schedule = node.api("admin/backups/schedule")
    assert (schedule["directory"], schedule["cron"], schedule["backups"]) == (None, None, [])
    assert schedule["lastSuccessAt"]


def test_a_backup_needs_an_empty_directory_outside_the_data(source, tmp_path):
    node, backup, _ = source
    data = Path(node.settings["QUEEN_RAFT_DIR"])
    (tmp_path / "link").symlink_to(data)
    for target, expected in [
        (data / "backup", (400, "bad_request")),
        (tmp_path / "link" / "backup", (400, "bad_request")),
        (f"{tmp_path}/a\0b", (400, "bad_request")),
        (backup, (409, "backup_exists")),
    ]:
        status, response = take_backup(node, target)
        assert (status, response.get("code")) == expected, target
    assert not (data / "backup").exists()


def test_a_backup_fails_if_the_inodes_of_its_disk_have_reached_the_limit(processes):
    node = FaultyBroker(processes, QUEEN_RAFT_DISK_HIGH_PCT="99")
    node.set("disk_used_percent", 10)
    node.set("inodes_used_percent", 99)
    status, response = take_backup(node, processes.data_folder / "backup")
    assert (status, response.get("code")) == (507, "storage_full")
    assert "has reached QUEEN_RAFT_DISK_HIGH_PCT" in response["error"]


def test_an_intact_backup_is_listed_and_verified(source):
    node, backup, _ = source
    assert node.processes.queenctl(node, "backup", "verify", backup).returncode == 0
    assert "monday" in node.processes.queenctl(node, "backup", "list", backup.parent).stdout


DEFECTS = {
    "SHA-256 does not match": lambda backup: flip_bit(table_file(backup)),
    "but the manifest lists": lambda backup: os.truncate(table_file(backup), 10),
    "missing: group-1/CURRENT": lambda backup: (backup / "group-1/CURRENT").unlink(),
    "not in its manifest: group-1/extra": lambda backup: (backup / "group-1/extra").touch(),
    "checksum mismatch": lambda backup: flip_bit(backup / "MANIFEST.json"),
    "checksum at its end is missing": lambda backup: os.truncate(backup / "MANIFEST.json", 10),
    "has no MANIFEST.json": lambda backup: (backup / "MANIFEST.json").unlink(),
    "has format level": lambda backup: edit_manifest(backup, '"level": ', '"level": 20'),
    "missing or invalid": lambda backup: edit_manifest(backup, '"CURRENT"', '"../CURRENT"'),
}


@pytest.mark.parametrize("message", DEFECTS)
def test_a_defective_backup_fails_verification_and_is_not_restored(source, tmp_path, message):
    node, backup, _ = source
    copy = shutil.copytree(backup, tmp_path / "copy")
    DEFECTS[message](copy)
    verified = node.processes.queenctl(node, "backup", "verify", copy)
    assert verified.returncode == 2 and message in verified.stdout + verified.stderr, verified
    restored = restore(copy, tmp_path / "data")
    assert restored.returncode == 1 and message in restored.stdout + restored.stderr, restored
    assert not (tmp_path / "data").exists()


def test_a_restore_leaves_a_directory_with_files_unchanged(source, tmp_path):
    (tmp_path / "notes").touch()
    restored = restore(source[1], tmp_path)
    assert restored.returncode == 1 and "absent or empty" in restored.stdout + restored.stderr
    assert "move this one aside" in restored.stdout + restored.stderr
    assert os.listdir(tmp_path) == ["notes"]


def test_a_restore_has_the_data_of_the_backup_in_a_new_cluster(source, processes):
    _, backup, _ = source
    data, token = processes.data_folder / "restored", 2**52
    assert restore(backup, data, "--versions-above", str(token)).returncode == 0
    node = Broker(processes, QUEEN_RAFT_DIR=str(data), QUEEN_RAFT_GROUPS="2")
    assert node.payloads("orders", "orders") == [1, 2]
    assert node.api("resources/queues/orders")["options"]["leaseTime"] == 77
    assert node.value("stock", "bolts") == 5
    assert node.kv("put", "stock", "nuts", value=1, forever=True)["version"] > token
    assert node.api("raft/status")["clusterId"] not in (None, read_manifest(backup).get("cluster"))
    eventually(lambda: any("restored" in alert["id"] for alert in node.api("needs")["needs"]))


def test_a_schedule_prunes_only_its_own_backups_and_counts_only_intact_ones(source, processes):
    directory = processes.data_folder / "backups"
    foreign = shutil.copytree(source[1], directory / "queen-20200101T000000Z-node1").name
    settings = {"QUEEN_BACKUP_CRON": "@daily", "QUEEN_BACKUP_KEEP": "2", "QUEEN_CLOCK": "manual"}
    node = Broker(processes, QUEEN_BACKUP_DIR=str(directory), **settings)
    node.push("orders", [1])

    def schedule():
        return node.api("admin/backups/schedule")

    def run_schedule():
        eventually(lambda: schedule()["dueAt"])
        now = node.advance(DAY_MS)["now"]
        eventually(lambda: (schedule()["dueAt"] or "") > now)
        return max(os.listdir(directory))

    (directory / run_schedule()).rename(directory / "kept")
    _, second, third = [run_schedule() for _ in range(3)]
    report = schedule()
    assert (report["directory"], report["cron"], report["keep"]) == (str(directory), "@daily", 2)
    assert report["lastSuccessAt"] and report["lastError"] is None
    listed = {backup["name"]: backup for backup in report["backups"]}
    assert set(listed) == set(os.listdir(directory)) == {foreign, "kept", second, third}
    assert [listed[name]["foreign"] for name in (foreign, second, third)] == [True, False, False]
    assert listed[third]["complete"] and listed[third]["node"] == 1
    assert processes.queenctl(node, "backup", "verify").returncode == 0

    flip_bit(table_file(directory / third))
    assert processes.queenctl(node, "backup", "verify").returncode == 2
    assert {second, run_schedule()} <= set(os.listdir(directory))


def test_a_node_refuses_a_backup_directory_inside_its_data(processes):
    data = processes.data_folder / "data"
    settings = {"QUEEN_RAFT_DIR": str(data), "QUEEN_BACKUP_DIR": str(data / "backups")}
    node = Broker(processes, wait=False, quiet=True, **settings)
    assert node.process.exit_code() != 0
    assert "QUEEN_BACKUP_DIR" in node.process.output.read_text()
