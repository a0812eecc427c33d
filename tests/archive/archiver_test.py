"""What a node writes to its archive, also after crashes and failures."""

import os
import re
import shutil
from pathlib import Path

import pytest
from payments import put
from queen_testing import MIB, SOURCE, Broker, Cluster, eventually, free_port
from queen_testing.archive import Archive


def finding(node):
    return str([each for each in node.api("needs")["needs"] if each["rule"] == "archive"] or "")


def first_segment(node):
    return min(Path(node.settings["QUEEN_RAFT_DIR"], "log").glob("segment-*"))


def fill_a_segment(node):
    """The deletion causes a checkpoint, after which the node itself needs no earlier entry."""
    for _ in range(17):
        node.push("filler", ["x" * 4 * MIB])
    assert node.request("DELETE", "resources/queues/filler")[0] == 200


@pytest.mark.parametrize("directory", ["data/archive", "backups/archive", "."])
def test_the_directory_must_be_apart_from_data_and_backups(processes, directory):
    paths = {"RAFT": "data", "BACKUP": "backups", "ARCHIVE": directory}
    settings = {f"QUEEN_{name}_DIR": str(processes.folder / path) for name, path in paths.items()}
    node = Broker(processes, wait=False, quiet=True, **settings)
    assert node.process.exit_code() == 1 and "QUEEN_ARCHIVE_DIR" in node.process.output.read_text()


def test_a_node_says_that_it_no_longer_archives(archive):
    node = archive.start_node(quiet=True)
    node.restart(clean=True, QUEEN_ARCHIVE_DIR="", LOG_LEVEL="warn")
    eventually(lambda: "QUEEN_ARCHIVE_DIR is not set" in node.process.output.read_text())


def test_a_backup_into_the_archive_directory_has_a_warning(archive):
    response = archive.start_node().api("admin/backups", {"to": str(archive.path / "monday")})
    assert "QUEEN_ARCHIVE_DIR" in response["warning"]


def test_a_restore_before_a_deletion_returns_messages_groups_and_timers(archive):
    node = archive.start_node(secure=True)
    node.push("orders", [1, 2, 3])
    node.pop("orders", consumerGroup="billing", subscriptionMode="all", batch=1, autoAck="true")
    timer = {"op": "schedule", "queue": "orders", "timerKey": "t", "delaySeconds": 3600, "data": 4}
    node.api("timers", {"operations": [timer]})
    records = node.records("orders", "orders")
    node.request("DELETE", "resources/queues/orders")
    node.stop()
    [line] = [line for line in archive.history() if "'deleted'" in str(line.get("events"))]
    restored = archive.restore("--before-entry", line["entry"])
    assert restored.records("orders", "orders") == records
    assert restored.api("timers/orders/t")["found"]
    popped = restored.pop("orders", consumerGroup="billing", batch=10)
    assert [message["data"] for message in popped] == [2, 3]


def test_the_log_keeps_unarchived_entries_over_a_checkpoint_and_a_crash(archive):
    node = archive.start_node(QUEEN_ARCHIVE_INTERVAL_S="3600")
    store = Path(node.settings["QUEEN_RAFT_DIR"], "group-0")
    tables = set(store.glob("*.sst"))
    fill_a_segment(node)
    eventually(lambda: set(store.glob("*.sst")) - tables, "the store is flushed")
    node.kill()
    [directory] = archive.path.glob("*/log/0")
    own, other = (directory / f"{1:016}-{2:016}-{id}.{0:016}.qlog.tmp" for id in (1, 2))
    own.touch()
    other.touch()
    node.start(QUEEN_ARCHIVE_INTERVAL_S="1")
    archive.wait_for(node.wait_until_healthy())
    assert node.metric("queen_archive_gaps_total") == 0 and archive.rows("gap") == []
    assert other.exists() and not own.exists()


def test_a_base_is_not_complete_before_the_log_files_that_lead_to_it(archive):
    node = archive.start_node(QUEEN_ARCHIVE_INTERVAL_S="3600", QUEEN_CLOCK="manual")
    put(node, "balance", 1)
    node.advance(25 * 3600_000)
    eventually(lambda: len(archive.bases()) > 1, "the nightly base appears")
    node.kill()
    assert archive.rows("gap") == [] and archive.queenctl("verify").returncode == 0
    assert len(archive.history("--entity", "balance")) == 1


def test_a_base_follows_the_loss_of_the_archive_volume(archive):
    node = archive.start_node()
    put(node, "unshipped", 1)
    node.stop()
    shutil.rmtree(archive.path)
    node.start()
    eventually(archive.bases, "there is a new base")
    node.kill()
    assert archive.restore().value("values", "unshipped") == 1


def test_archiving_continues_while_a_base_cannot_start(archive):
    node = archive.start_node(QUEEN_CLOCK="manual")
    obstacle = archive.bases()[0].with_name("queen-20010101T000000Z-node1")
    obstacle.touch()
    node.advance(25 * 3600_000)
    eventually(lambda: "the base failed" in finding(node), "only the base is reported")
    put(node, "during", 1)
    archive.wait_for(node)
    obstacle.unlink()
    eventually(lambda: len(archive.bases()) > 1, "the base is retried")


def test_without_shipping_writes_succeed_and_a_base_follows_the_gap(archive, processes):
    node = archive.start_node(QUEEN_ARCHIVE_MAX_MB="1")
    segment = first_segment(node)
    for _ in range(2):
        node.push("noise", [os.urandom(600_000).hex()])
    eventually(lambda: "QUEEN_ARCHIVE_MAX_MB" in finding(node), "the limit is reported")
    put(node, "during", 1)
    inside = node.health()["raft"]["applied"]
    fill_a_segment(node)
    eventually(lambda: not segment.exists(), "the log is released")
    assert sum(file.stat().st_size for file in archive.files()) <= MIB
    eventually(lambda: node.metric("queen_archive_failing") == 1)

    bucket = Archive(processes, "bucket")
    shutil.copytree(archive.path, bucket.path, dirs_exist_ok=True)
    for file in archive.files():
        file.unlink()
    eventually(lambda: len(archive.bases()) == 2, "a new base appears")
    eventually(lambda: node.metric("queen_archive_gaps_total") == 1 and finding(node))
    node.stop()
    shutil.copytree(archive.path, bucket.path, dirs_exist_ok=True)
    assert "are missing" in bucket.refusal("--before-entry", inside + 1)
    assert bucket.restore().value("values", "during") == 1


def test_a_short_failure_leaves_no_gap(archive):
    node = archive.start_node()
    [directory] = archive.path.glob("*/log/0")
    node.stop()
    detached = directory.rename(archive.scratch / "detached")
    directory.touch()
    node.start()
    put(node.wait_until_healthy(), "during", 1)
    eventually(lambda: "is failing" in finding(node))
    directory.unlink()
    shutil.copytree(detached, directory, dirs_exist_ok=True)
    archive.wait_for(node)
    assert archive.queenctl("verify").returncode == 0


def test_a_base_that_is_not_shipped_is_reported_while_archiving_continues(archive):
    node = archive.start_node(QUEEN_CLOCK="manual")
    node.advance(7 * 3600_000)
    eventually(lambda: node.metric("queen_archive_failing") == 1, "the base is reported")
    put(node, "after", 1)
    archive.wait_for(node)


def test_a_missing_tail_of_one_group_fails_verify_and_restore(archive):
    node = archive.start_node(QUEEN_CLOCK="manual", QUEEN_RAFT_GROUPS="2")
    node.restart(clean=True)  # The election adds an entry to each group.
    node.wait_until_healthy()
    for value in range(3):
        node.advance(120_000)
        put(node, "balance", value)
        archive.wait_for(node)
    node.stop()
    for base in archive.bases()[1:]:
        shutil.rmtree(base)
    [busy] = {line["group"] for line in archive.history("--entity", "balance")}
    shutil.rmtree(archive.files(1 - busy)[0].parent)
    assert archive.queenctl("verify").returncode == 2
    assert "were committed, but are missing" in archive.refusal()


def test_a_standby_archives_and_takes_over_as_its_guide_says(archive, processes):
    site = Cluster(processes, 3)
    port = str(free_port(processes))
    guide = (SOURCE / "docs/standby.md").read_text().replace("d:6632", f"127.0.0.1:{port}")
    guide = guide.replace("d:6700", f"127.0.0.1:{free_port(processes)}")
    joining, recovering = (
        dict(line.split("=", 1) for line in block.split())
        for block in re.findall(r"```ini(.*?)```", guide, re.S)
    )
    put(site.leader(), "balance", 1)
    joining["QUEEN_RAFT_TOKEN"] = site.leader().settings["QUEEN_RAFT_TOKEN"]
    standby = Broker(processes, wait=False, PORT=port, **joining, **archive.settings)
    for command in re.findall(r"^queenctl (.*)", guide, re.M):
        assert processes.queenctl(site, *command.split()).returncode == 0
    put(site.leader(), "balance", 2)
    archive.wait_for(site.leader())
    [old] = archive.path.iterdir()

    for node in site.nodes:
        node.kill()
    standby.restart(clean=True, **recovering)
    assert standby.wait_until_healthy().value("values", "balance") == 2
    put(standby, "balance", 3)
    standby.restart(clean=True)
    assert standby.wait_until_healthy().value("values", "balance") == 3

    new = eventually(lambda: {base.parents[1] for base in archive.bases()} - {old}).pop()
    standby.stop()
    for cluster, expected in (old, 2), (new, 3):
        assert archive.restore("--cluster", cluster.name).value("values", "balance") == expected
