"""What a node or queenctl reports as safe stays safe after a crash, a rollback or a shutdown."""

import hashlib
import os
import re
import shutil
import time
from datetime import datetime, timedelta, timezone

import pytest
from object_store import PATH, Shipper, service_script, sidecar_script
from payments import put
from queen_testing import Broker, eventually, released_program
from queen_testing.archive import Archive
from queen_testing.faulty_broker import FaultyBroker
from queen_testing.releases import held_at, upgrade

OLD_KEY, NEW_KEY = "a" * 64, "b" * 64
SCHEDULE = "admin/backups/schedule"
needs_rclone = pytest.mark.skipif(not shutil.which("rclone", path=PATH), reason="needs rclone")


@pytest.fixture
def bucket(processes):
    return Archive(processes, "bucket")


@pytest.fixture
def backups(processes):
    return processes.data_folder / "backups"


def take_backup(node, backups):
    put(node.wait_until_healthy(), "backup", 1)
    earlier = set(backups.glob("*"))
    now = node.advance(86_400_000)["now"]
    eventually(lambda: node.api(SCHEDULE)["dueAt"] > now, "the scheduled backup ends")
    return max(set(backups.iterdir()) - earlier)


def start_shipper(script, archive, bucket):
    processes = archive.processes
    settings = {"PATH": PATH, "RCLONE_CONFIG": "/dev/null", "ARCHIVE_REMOTE": str(bucket.path)}
    command = ["sh", "-uc", script.replace("/var/lib/queen/archive", str(archive.path))]
    log = processes.folder / "rclone.log"
    shipper = Shipper(command, log, env=processes.environment(settings), process_group=0)
    processes.callback(shipper.close)
    return shipper


@needs_rclone
@pytest.mark.parametrize("script", [service_script, sidecar_script])
def test_an_emptied_bucket_gets_one_new_base_in_each_interval(archive, bucket, script):
    def empty_bucket():
        shutil.rmtree(bucket.path)
        shipper = start_shipper(script(), archive, bucket)
        eventually(lambda: node.metric("queen_archive_failing"), "the loss is reported")
        shipper.close()
        assert node.metric("queen_archive_unprotected_seconds") > 1e9

    node = archive.start_node(QUEEN_CLOCK="manual")
    put(node, "balance", 1)
    archive.ship_all(node, bucket)
    empty_bucket()
    archive.ship_all(node, bucket)
    assert bucket.restore().value("values", "balance") == 1
    empty_bucket()
    for value in 2, 3:
        files = archive.files()
        put(node, "balance", value)
        eventually(lambda: archive.files() != files, "the archiver has run")
    assert not archive.bases() and not bucket.bases()
    node.advance(86_400_000)
    archive.ship_all(node, bucket)
    assert bucket.restore().value("values", "balance") == 3


def report_missing_base(archive):
    [marker] = archive.path.glob("*/node1.tmp")
    base = re.search("^base (.*)", marker.read_text(), re.MULTILINE)[1]
    marker.with_name(f"node1.{base}.missing.tmp").touch()


def ship_write_without_base(archive, bucket, node, value):
    put(node, "balance", value)
    applied = node.health()["raft"]["groups"][0]["applied"]
    eventually(lambda: any(int(file.name.split("-")[1]) >= applied for file in archive.files()))
    for file in archive.files():
        target = bucket.path / file.relative_to(archive.path)
        target.parent.mkdir(parents=True, exist_ok=True)
        file.rename(target)


@pytest.mark.parametrize("situation", ["stopped", "torn", "replacement used"])
def test_a_base_that_began_before_a_report_does_not_end_the_alert(archive, bucket, situation):
    node = archive.start_node(QUEEN_CLOCK="manual")
    archive.ship_all(node, bucket)
    if situation == "replacement used":
        report_missing_base(archive)
        eventually(archive.bases, "the replacement is written")
        archive.ship_all(node, bucket)
    node.api("admin/archive/base", {})
    eventually(archive.bases, "the next base waits")
    ship_write_without_base(archive, bucket, node, 1)
    if situation != "replacement used":
        node.stop()
    shutil.rmtree(bucket.path)
    report_missing_base(archive)
    if situation == "replacement used":
        eventually(lambda: node.metric("queen_archive_failing"), "the loss is reported")
    else:
        archive.ship_to(bucket)
        if situation == "torn":
            record_report_only_in_marker(archive)
        node.start()
    archive.ship_all(node.wait_until_healthy(), bucket)
    assert bucket.restore().value("values", "balance") == 1


def record_report_only_in_marker(archive):
    """As if the node had crashed between writing the marker and the file ARCHIVE."""
    [marker] = archive.path.glob("*/node1.tmp")
    progress, *lines, _ = marker.read_text().splitlines()
    text = "\n".join([f"progress {'0' * 64} {progress.split()[1]}", *lines, "missing\n"])
    marker.write_text(f"{text}sha256 {hashlib.sha256(text.encode()).hexdigest()}\n")


def test_a_restart_does_not_repeat_a_waiting_replacement(archive, bucket):
    node = archive.start_node()
    archive.ship_all(node, bucket)
    report_missing_base(archive)
    eventually(archive.bases, "the replacement is written")
    ship_write_without_base(archive, bucket, node, 1)
    node.restart(clean=True)
    ship_write_without_base(archive, bucket, node.wait_until_healthy(), 2)
    archive.ship_all(node, bucket)
    assert len(bucket.bases()) == 2


def test_a_report_that_the_node_cannot_open_causes_a_new_base(archive, bucket):
    node = archive.start_node()
    archive.ship_all(node, bucket)
    [marker] = archive.path.glob("*/node1.tmp")
    [base] = bucket.path.glob("*/base/*")
    # Root may open any file, but not a directory.
    marker.with_name(f"node1.{base.name}.missing.tmp").mkdir()
    eventually(archive.bases, "another base is taken")


@needs_rclone
@pytest.mark.parametrize("script", [service_script, sidecar_script])
def test_only_a_successful_listing_shows_that_a_base_is_missing(archive, bucket, script):
    for cluster in "denied", "intact", "lost":  # in the order of their checks
        (archive.path / cluster).mkdir()
        (archive.path / cluster / "node1.tmp").write_text("base queen-1\n")
        (bucket.path / cluster / "base/queen-1").mkdir(parents=True)
    (bucket.path / "intact/base/queen-1/MANIFEST.json").touch()
    denial = 'rclone() { case $2 in */denied/*) return 1;; esac; command rclone "$@"; }; '
    start_shipper(denial + script(), archive, bucket)
    reports = eventually(lambda: list(archive.path.glob("*/*.missing.tmp")), "one is reported")
    assert reports == [archive.path / "lost/node1.queen-1.missing.tmp"]


@needs_rclone
@pytest.mark.parametrize("script", [service_script, sidecar_script])
def test_shipping_uploads_the_last_files_before_it_stops(archive, bucket, script):
    def write(name):
        files = [archive.path / "cluster" / kind / name for kind in ("log", "base")]
        for file in files:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(name)
        return files

    first = write("first")
    shipper = start_shipper(script(), archive, bucket)
    eventually(lambda: not any(file.exists() for file in first), "both loops run")
    write("last")
    shipper.terminate()
    assert shipper.exit_code() == 0 and len(list(bucket.path.rglob("last"))) == 2


@pytest.mark.parametrize("crashes", [False, True])
def test_nothing_is_protected_until_a_requested_base_is_shipped(archive, bucket, crashes):
    node = archive.start_node(secure=True)
    put(node, "balance", 1)
    archive.ship_all(node, bucket)
    shutil.rmtree(bucket.path)
    node.api("admin/archive/base", {})
    if crashes:
        node.restart()
    eventually(archive.bases, "the base is written")
    eventually(lambda: node.wait_until_healthy().metric("queen_archive_unprotected_seconds") > 1e9)
    archive.ship_all(node, bucket)
    assert bucket.restore().value("values", "balance") == 1


@pytest.mark.parametrize("event", ["request", "gap"])
def test_another_base_follows_an_event_during_a_base(archive, bucket, event):
    def is_restorable_after_shipping():
        archive.ship_to(bucket)
        return node.metric("queen_archive_unprotected_seconds") < 1e9

    def notices_lost_marker():
        for marker in archive.path.glob("*/node1.tmp"):
            marker.unlink()
        return node.metric("queen_archive_gaps_total")

    node = archive.start_node(QUEEN_ARCHIVE_INTERVAL_S="3600", QUEEN_ARCHIVE_MAX_MB="1")
    eventually(is_restorable_after_shipping, "the first base is shipped", pause_max_s=0.5)
    # The second base waits for these entries, which do not fit until log files are shipped.
    for _ in range(3):
        node.push("noise", [os.urandom(600_000).hex()])
    node.api("admin/archive/base", {})
    eventually(lambda: node.metric("queen_archive_failing"), "the base waits", pause_max_s=0.5)
    if event == "request":
        node.api("admin/archive/base", {})
    else:
        eventually(notices_lost_marker, "there is a gap")
    eventually(is_restorable_after_shipping, "the last base is shipped", pause_max_s=0.5)
    assert len(bucket.bases()) >= 3


def test_a_lost_history_is_kept_although_the_new_one_has_passed_it(processes, backups):
    settings = {"QUEEN_BACKUP_DIR": str(backups), "QUEEN_BACKUP_KEEP": "1"}
    node = Broker(processes, secure=True, QUEEN_CLOCK="manual", **settings)
    take_backup(node, backups)
    node.stop()
    data = node.settings["QUEEN_RAFT_DIR"]
    snapshot = shutil.copytree(data, processes.data_folder / "snapshot")
    node.start()
    put(node.wait_until_healthy(), "lost", 1)
    lost = take_backup(node, backups)
    node.stop()
    shutil.rmtree(data)
    snapshot.rename(data)
    unmounted = lost.rename(processes.data_folder / "unmounted")
    node.start()
    for value in range(20):
        put(node.wait_until_healthy(), "new", value)
    unmounted.rename(lost)
    node.restart()
    take_backup(node, backups)
    newest = take_backup(node, backups)
    assert set(backups.iterdir()) == {lost, newest}


def test_the_backups_from_before_an_upgrade_are_pruned(processes, backups):
    settings = {"QUEEN_BACKUP_DIR": str(backups), "QUEEN_BACKUP_KEEP": "1"}
    node = Broker(processes, program=released_program("0.9.0"), QUEEN_CLOCK="manual", **settings)
    put(node, "balance", 1)
    take_backup(node, backups)
    take_backup(upgrade(node), backups)
    assert len(list(backups.iterdir())) == 1


@pytest.mark.parametrize("is_replaced", [False, True], ids=["same disk", "new disk"])
def test_a_backup_without_a_cluster_id_is_pruned_only_by_the_node_that_recorded_it(
    processes, backups, is_replaced
):
    settings = {"QUEEN_BACKUP_DIR": str(backups), "QUEEN_BACKUP_KEEP": "1"}
    node = Broker(processes, QUEEN_CLOCK="manual", **settings, **held_at(1))
    earlier = take_backup(node, backups)
    node.kill()
    if is_replaced:
        shutil.rmtree(node.settings["QUEEN_RAFT_DIR"])
    upgrade(node).wait_until_healthy()
    for value in range(10):
        put(node, "balance", value)
    newest = take_backup(node, backups)
    assert set(backups.iterdir()) == ({earlier, newest} if is_replaced else {newest})


def test_a_missed_first_backup_is_made_up(processes, backups):
    node = FaultyBroker(processes, secure=True, QUEEN_BACKUP_DIR=str(backups))
    node.kill()
    node.set("clock_ahead_s", 86_400)
    node.start()
    eventually(lambda: list(backups.glob("*/MANIFEST.json")), "the backup is taken")


def test_verify_skips_the_newest_backup_only_if_it_is_unfinished(processes, backups):
    node = Broker(processes, secure=True, QUEEN_CLOCK="manual", QUEEN_BACKUP_DIR=str(backups))
    take_backup(node, backups)
    manifest = take_backup(node, backups) / "MANIFEST.json"
    mark = manifest.with_name("INCOMPLETE.json")
    for change, status in [
        (lambda: manifest.rename(mark), 0),
        (lambda: os.truncate(mark.rename(manifest), 50), 2),
        (manifest.unlink, 2),
        (lambda: take_backup(node, backups), 0),
    ]:
        change()
        verified = processes.queenctl(node, "backup", "verify", QUEEN_BACKUP_DIR=str(backups))
        assert verified.returncode == status, verified.stderr


def test_a_key_that_was_reported_as_unused_is_not_needed_after_a_crash(processes):
    node = Broker(processes, secure=True, QUEEN_ENCRYPTION_KEY=OLD_KEY)
    node.api("admin/encryption", {"all": True})
    put(node, "balance", 1)
    node.restart(clean=True, QUEEN_ENCRYPTION_KEY=NEW_KEY, QUEEN_ENCRYPTION_KEY_ACCEPTED=OLD_KEY)

    def roles_in_use():
        keys = node.wait_until_healthy().api("admin/encryption/scan", {})["keys"]
        return [key["role"] for key in keys if key["inUse"]]

    eventually(lambda: roles_in_use() == ["own"], "the old key is unused")
    node.restart(QUEEN_ENCRYPTION_KEY=NEW_KEY)
    assert node.wait_until_healthy().value("values", "balance") == 1


def test_the_purge_waits_for_the_files_of_a_former_cluster_id(archive, bucket):
    archive.start_node().stop()
    [former] = archive.path.iterdir()
    unfinished = former / "log/0/unfinished.qlog.tmp"
    unfinished.write_text("plaintext")
    node = archive.restore(secure=True, QUEEN_ENCRYPTION_KEY=OLD_KEY, **archive.settings)
    node.api("admin/encryption", {"all": True})

    def remaining():
        archive.ship_to(bucket)
        return node.api("admin/encryption/purge", {})["remaining"]

    eventually(lambda: str(former) in str(remaining()), "the directory is named", pause_max_s=0.5)
    unfinished.unlink()
    eventually(lambda: not remaining(), "the purge is done")


@pytest.mark.parametrize("is_partial", [False, True])
def test_a_base_may_expire_after_the_log_files_that_follow_it(frozen, is_partial):
    rounds = [line for line in frozen.history("--entity", "round") if line["group"] == 0]
    for file in frozen.files():
        if int(file.name.split("-")[0]) <= rounds[1]["entry"]:
            file.unlink()
    if is_partial:
        next(frozen.bases()[0].rglob("*.sst")).unlink()
    verified = frozen.queenctl("verify")
    assert verified.returncode == 0 and "have expired" in verified.stderr
    assert frozen.history("--entity", "round")[-1] == rounds[-1]
    shutil.rmtree(frozen.bases()[1])
    assert frozen.queenctl("verify").returncode == 2


def test_a_later_base_shows_that_the_cluster_was_idle(archive):
    node = archive.start_node(secure=True)
    put(node, "balance", 1)
    idle = datetime.now(timezone.utc) + timedelta(seconds=0.5)
    eventually(lambda: time.time() > idle.timestamp() + 2, "a base's name would be later")
    node.api("admin/archive/base", {})
    eventually(lambda: len(archive.bases()) > 1, "the base is written")
    node.stop()
    assert archive.restore("--until", idle.isoformat()).value("values", "balance") == 1
    assert "end before" in archive.refusal("--until", int(time.time()) + 1)


def test_backups_continue_and_are_pruned_in_order_after_a_clock_step(processes, backups):
    node = FaultyBroker(processes, QUEEN_BACKUP_DIR=str(backups), QUEEN_BACKUP_KEEP="2")

    def back_up_on(day):
        put(node, "backup", day)
        earlier, due = set(backups.glob("*")), node.api(SCHEDULE)["dueAt"]
        node.set("clock_ahead_s", day * 86_400)
        eventually(lambda: node.api(SCHEDULE)["dueAt"] > due, "the scheduled backup ends")
        return max(set(backups.iterdir()) - earlier)

    back_up_on(30)
    tomorrow = (datetime.now(timezone.utc) + timedelta(days=1, minutes=5)).isoformat()
    node.set("clock_ahead_s", 0)
    eventually(lambda: node.api(SCHEDULE)["dueAt"] < tomorrow, "the schedule follows the clock")
    eventually(lambda: node.metric("queen_backup_age_seconds") > 0, "the backup ages")
    taken = {back_up_on(day) for day in (2, 3)}
    assert set(backups.iterdir()) == taken
