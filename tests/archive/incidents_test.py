"""The archive after changes outside the broker, and the runbook. The simulator combines them."""

import os
import re
import shutil
import subprocess
from datetime import datetime, timedelta, timezone

import pytest
from payments import ACCOUNTS, balance, items, put, start_ledger
from queen_testing import SOURCE, Cluster, eventually, token
from queen_testing.archive import Archive
from queen_testing.faulty_broker import FaultyBroker
from queen_testing.releases import held_at

from queen_sdk import Queen


@pytest.fixture
def bucket(processes):
    return Archive(processes, "bucket")


def alert(node):
    return str([each for each in node.api("needs")["needs"] if each["rule"] == "archive"] or "")


@pytest.mark.parametrize("is_old", [True, False], ids=["level 9", "current"])
def test_each_timeline_of_a_rolled_back_volume_is_restored_by_name(archive, bucket, is_old):
    node = archive.start_node(secure=True, **(held_at(9) if is_old else {}))
    data, snapshot = node.settings["QUEEN_RAFT_DIR"], archive.scratch / "snapshot"
    node.stop()
    shutil.copytree(data, snapshot)
    for history, writes in ("abandoned", 9), ("current", 2):
        earlier = set(bucket.path.rglob("*"))
        shutil.rmtree(data)
        shutil.copytree(snapshot, data)
        node.start()
        for _ in range(writes):
            put(node.wait_until_healthy(), "history", history)
        archive.ship_all(node, bucket)
        assert node.metric("queen_archive_recent_gap") == (history == "current")
        node.stop()
    names = re.findall(r"--cluster (\S+)", bucket.refusal())
    restored = [bucket.restore("--cluster", name).value("values", "history") for name in names]
    assert restored == ["current", "abandoned"]
    assert bucket.queenctl("verify").returncode == 2
    assert bucket.queenctl("verify", "--cluster", names[0]).returncode == 0
    for file in set(bucket.path.rglob("*")) - earlier:
        if file.is_file():
            file.write_bytes(b"")
    assert "may hold a newer timeline" in bucket.refusal()
    for file in set(bucket.files()) - earlier:
        file.unlink()
    bucket.run("--restore")


def test_a_rollback_shows_in_the_bucket_without_a_write_before_the_alert_ends(archive, bucket):
    node = archive.start_node(secure=True)
    put(node, "history", "current")
    archive.ship_all(node, bucket)
    node.stop()
    volumes = {"data": node.settings["QUEEN_RAFT_DIR"], "archive": archive.path}
    for name, volume in volumes.items():
        shutil.copytree(volume, archive.scratch / name)
    node.start()
    put(node.wait_until_healthy(), "history", "abandoned")
    archive.ship_all(node, bucket)
    node.stop()
    for name, volume in volumes.items():
        shutil.rmtree(volume)
        (archive.scratch / name).rename(volume)
    node.start()
    assert alert(node.wait_until_healthy())
    archive.ship_all(node, bucket)
    newest, _ = re.findall(r"--cluster (\S+)", bucket.refusal())
    assert bucket.restore("--cluster", newest).value("values", "history") == "current"


def test_an_alert_says_that_a_restore_may_have_removed_schedules(archive, bucket):
    def is_reported(node):
        return any(each["rule"] == "restored" for each in node.api("needs")["needs"])

    node = archive.start_node(secure=True)
    node.configure("reports")
    archive.ship_all(node, bucket)
    timer = {"op": "ensure", "queue": "reports", "timerKey": "k", "cron": "@yearly", "payload": 1}
    node.api("timers", {"operations": [timer]})
    assert not is_reported(node)
    restored = bucket.restore(secure=True, QUEEN_CLOCK="manual")
    assert not restored.api("timers/reports/k")["found"] and is_reported(restored)
    restored.advance(25 * 3_600_000)
    eventually(lambda: not is_reported(restored), "the alert ends")


def test_an_alert_names_what_was_deleted_with_a_queue(archive):
    def reported():
        node.advance(3000)  # the response is cached
        alerts = [each for each in node.api("needs")["needs"] if each["rule"] == "queue-deleted"]
        return {each["queue"]: each["count"] or 0 for each in alerts}

    def set_timers(queue, keys, **fields):
        timers = [{"queue": queue, "timerKey": str(key), "payload": 1, **fields} for key in keys]
        node.api("timers", {"operations": timers})

    def declare():
        set_timers("reports", ["eu/yearly"], op="ensure", cron="@yearly")
        path = "consumer-groups/g/queues/reports/flow"
        assert node.request("PUT", path, {"concurrency": 1})[0] == 200

    node = archive.start_node(secure=True, QUEEN_CLOCK="manual")
    one_time_timers = {"reports": 100, "few": 100, "many": 1100}
    for queue, count in one_time_timers.items():
        node.configure(queue)
        for first in range(0, count, 100):
            set_timers(queue, range(first, first + 100), op="schedule", delayMs=3_600_000)
    declare()
    for queue in one_time_timers:
        assert node.request("DELETE", f"resources/queues/{queue}")[0] == 200
    assert reported() == {"reports": 1, "many": 0}
    assert '"eu/yearly"' in str(node.api("needs"))
    node.configure("reports")
    eventually(lambda: reported() == {"reports": 2, "many": 0}, "the flow policy is missed")
    declare()
    eventually(lambda: reported() == {"many": 0}, "both are declared again")
    node.advance(25 * 3_600_000)
    eventually(lambda: not reported(), "the alert ends")


def test_the_alert_lasts_until_a_base_is_shipped_and_returns_with_a_lost_volume(archive, bucket):
    node = archive.start_node(secure=True)
    assert alert(node)
    archive.ship_all(node, bucket)
    eventually(lambda: not alert(node), "the alert ends")
    put(node, "unshipped", 1)
    eventually(archive.files, "a file waits")
    archive.path.rename(archive.scratch / "unmounted")
    eventually(lambda: alert(node), "the loss is reported")
    archive.ship_all(node, bucket)
    assert bucket.restore().value("values", "unshipped") == 1


def test_a_requested_base_waits_while_earlier_ones_fill_the_directory(archive, bucket, processes):
    node = archive.start_node(QUEEN_ARCHIVE_MAX_MB="1")
    node.push("noise", [os.urandom(600_000).hex()])
    archive.ship_all(node, bucket)
    assert processes.queenctl(node, "archive", "base").returncode == 0
    waiting = eventually(archive.bases, "the requested base appears")
    node.api("admin/archive/base", {})
    eventually(lambda: "no space for another base" in alert(node), "the next one waits")
    assert archive.bases() == waiting
    eventually(lambda: archive.ship_to(bucket) or len(bucket.bases()) == 3, "it follows")


def test_a_restore_names_keys_and_retention_which_can_be_held(archive):
    settings = {"QUEEN_ENCRYPTION_KEY": "a" * 64, "QUEEN_CLOCK": "manual"}
    node = archive.start_node(**settings)
    node.configure("orders", encryptionEnabled=True, retentionEnabled=True, retentionSeconds=3600)
    node.push("orders", [1])
    [key] = node.api("admin/encryption/scan", {})["keys"]
    node.stop()
    log = archive.run("--restore").stderr
    assert key["id"] in log and "with retention: 1." in log and "all data is off" in log
    restored = archive.restore(QUEEN_RETENTION_HOLD="true", **settings)
    restored.advance(7_200_000)
    assert restored.payloads("orders", "orders") == [1]
    restored.restart(QUEEN_RETENTION_HOLD="false")
    restored.wait_until_healthy().advance(7_200_000)
    assert restored.payloads("orders", "orders") == []


def test_the_history_names_an_auto_ack_and_can_omit_a_replayed_error(archive):
    node = archive.start_node(secure=True)
    node.push("cards", [1])
    node.api("ack", {**node.pop("cards")[0], "status": "dlq", "error": "ada is broke"})
    node.api("dlq/replay", {"queue": "cards", "signature": "ada is broke"})
    assert node.pop("cards", autoAck="true")
    node.stop()
    lines = archive.history("--no-values")
    assert [line["who"] for line in lines if "acked" in line] == ["test"]
    assert items(lines, "events")[-1]["text"] == "1 dead letter replayed"
    assert "is broke" not in str(lines)
    assert items(archive.history(), "events")[-1]["text"].endswith("replayed: ada is broke")


def runbook_of(archive, node, **settings):
    """Returns a function that runs the runbook's code blocks by number, and returns the status."""
    blocks = re.findall(r"```bash\n(.*?)```", (SOURCE / "docs/restore.md").read_text(), re.S)
    programs = [os.path.dirname(os.environ[name]) for name in ("QUEEND", "QUEENCTL")]
    settings |= {"PATH": os.pathsep.join([*programs, os.environ["PATH"]]), **node.settings}
    settings |= {"TMPDIR": str(archive.scratch), "QUEEN_TOKEN": token("admin")}
    settings |= {"SSL_CERT_FILE": archive.processes.certificate[0]}

    def follow(*numbers):
        script = "".join(blocks[number] for number in numbers)
        script = re.sub(r"rclone .*", f"cp -r {archive.path} archive", script)
        options = {"cwd": archive.scratch, "env": archive.processes.environment(settings)}
        return subprocess.run(["bash", "-ec", script], **options).returncode

    return follow


def test_the_runbook_ends_with_a_reconciled_ledger(archive, processes):
    site = Cluster(processes, 3, secure=True, QUEEN_RAFT_ELECTION_MS="3000", **archive.settings)
    first = site.nodes[0]
    eventually(archive.bases, "there is a base")
    follow = runbook_of(archive, first, QUEEN_SERVER=site.url, QUEUE="receipts", SKIPPED="")

    def connect():
        client = {"ssl_context": first.tls, "bearer_token": token("admin"), "retry_attempts": 30}
        return Queen(site.url.split(","), handle_signals=False, **client)

    with connect() as queen:
        start_ledger(queen, lease="3s")
        for cents in range(1, 7):
            for account in ACCOUNTS:
                queen.queue("payments").partition(account).push([{"data": cents}])
            if cents == 3:
                eventually(lambda: balance(first, "ada"), "there is a receipt")
                assert first.request("DELETE", "resources/queues/receipts")[0] == 200
    archive.wait_for(site.leader())
    for node in site.nodes:
        node.stop()
        shutil.rmtree(node.settings["QUEEN_RAFT_DIR"])
    assert follow(0, 1, 2) == 0
    for node in site.nodes:
        node.start(QUEEN_TIMER_HOLD="true")
    site.leader()
    status = follow(3, 4, 5)
    review = (archive.scratch / "review.jsonl").read_text().splitlines()
    # The balances have a TTL, which is reported if the lost history changed a restored one.
    assert status == (2 if review else 0) and all("begin to expire" in line for line in review)
    with connect() as queen:
        start_ledger(queen, lease="3s")
        eventually(lambda: [balance(first, account) for account in ACCOUNTS] == [21] * 3)
    assert follow(4, 6) == 0
    for account in ACCOUNTS:
        assert [each["cents"] for each in first.payloads("receipts", account)] == [1, 2, 3, 4, 5, 6]


def test_the_runbook_finds_the_deletion_after_a_gap_and_refuses_to_choose_among_several(archive):
    node = archive.start_node(secure=True)

    def delete(queue, payload):
        node.push(queue, [payload])
        assert node.request("DELETE", f"resources/queues/{queue}")[0] == 200

    delete("orders", "routine")
    archive.wait_for(node)
    put(node, "in the gap", 1)
    archive.wait_for(node)
    missing = archive.files()[-1]
    node.api("admin/archive/base", {})
    eventually(lambda: len(archive.bases()) == 2, "a base closes the gap")
    for queue in "orders", "scratch", "scratch":
        delete(queue, "precious")
    node.push("orders", ["later"])
    node.pop("orders", consumerGroup="debug")
    assert node.request("DELETE", "consumer-groups/debug/queues/orders")[0] == 200
    node.stop()
    missing.unlink()
    shutil.rmtree(node.settings["QUEEN_RAFT_DIR"])
    assert runbook_of(archive, node)(0) == 2
    assert runbook_of(archive, node, QUEUE="scratch")(1, 2) == 1
    assert runbook_of(archive, node, QUEUE="orders")(1, 2) == 0
    node.start()
    assert node.wait_until_healthy().payloads("orders", "orders") == ["precious"]


def test_the_time_of_a_restore_follows_stamps_that_are_ahead_of_the_wall_clock(archive):
    node = archive.start_node(QUEEN_CLOCK="manual")
    now = datetime.fromisoformat(node.advance(3_600_000)["now"])
    put(node, "last", 1)
    node.stop()
    watch = archive.restore().api("kv/watch", {"ns": "values", "key": "last"})
    assert datetime.fromisoformat(watch["restoredAt"]) > now
    assert watch["rows"][0]["version"] < watch["restoredVersion"] < now.timestamp() * 1e6


def test_an_unshipped_file_that_cannot_be_read_raises_the_alert(archive, bucket):
    node = archive.start_node(secure=True)
    archive.ship_all(node, bucket)
    put(node, "unshipped", 1)
    node.stop()
    for file in archive.files():
        file.write_bytes(b"")
    count = len(archive.files())
    node.start()
    put(node.wait_until_healthy(), "later", 1)
    eventually(lambda: len(archive.files()) > count, "the node archives again")
    assert alert(node) and node.metric("queen_archive_unprotected_seconds") > 86_400


def test_a_restarted_node_claims_no_age_for_its_unshipped_writes(archive, bucket):
    node = archive.start_node(secure=True)
    archive.ship_all(node, bucket)
    put(node, "unshipped", 1)
    node.restart(clean=True)
    for value in range(2):
        count = len(archive.files())
        put(node.wait_until_healthy(), "later", value)
        eventually(lambda: len(archive.files()) > count, "the node archives again")
    assert alert(node) and node.metric("queen_archive_unprotected_seconds") > 1e9
    archive.ship_all(node, bucket)
    assert len(bucket.bases()) == 1


@pytest.mark.parametrize("loses_volume", [False, True])
def test_a_clock_step_just_before_a_crash_refuses_a_time(archive, bucket, loses_volume):
    node = FaultyBroker(archive.processes, secure=True, **archive.settings)
    put(node, "first", 1)
    archive.ship_all(node, bucket)
    node.set("clock_ahead_s", 600)
    put(node, "mistake", 1)
    before_mistake = datetime.now(timezone.utc) + timedelta(seconds=300)
    node.kill()
    if loses_volume:
        node.start()
        node.wait_until_healthy().stop()
        shutil.rmtree(next(archive.path.iterdir()))
    node.start()
    archive.ship_all(node.wait_until_healthy(), bucket)
    put(node, "later", 1)
    archive.ship_all(node, bucket)
    log = bucket.refusal("--until", before_mistake.isoformat())
    # The new base may or may not include the first entry after the restart.
    assert re.search("precedes the base|are missing" if loses_volume else "is ambiguous", log)


def test_a_time_is_refused_if_the_oldest_base_has_a_later_write(archive, bucket):
    node = FaultyBroker(archive.processes, secure=True, **archive.settings)
    archive.ship_all(node, bucket)
    bases = bucket.bases()
    node.set("clock_ahead_s", 600)
    put(node, "mistake", 1)
    archive.ship_all(node, bucket)
    files = bucket.files()
    node.api("admin/archive/base", {})
    eventually(lambda: archive.ship_to(bucket) or bucket.bases() != bases, "a base follows")
    before_mistake = datetime.now(timezone.utc) + timedelta(seconds=300)
    node.restart(clean=True, QUEEN_RAFT_CLOCK_RESET="true")  # so the next file passes that time
    put(node.wait_until_healthy(), "later", 1)
    archive.ship_all(node, bucket)
    for file in files:
        file.unlink()
    for base in bases:
        shutil.rmtree(base)
    assert "which has a write from" in bucket.refusal("--until", before_mistake.isoformat())


def test_a_time_is_refused_if_only_a_later_base_has_its_last_entry(archive, bucket):
    refusal = r"\[error\].* precedes the base"
    node = FaultyBroker(archive.processes, secure=True, **archive.settings)
    archive.ship_all(node, bucket)
    put(node, "first", 1)
    archive.ship_all(node, bucket)
    files, bases = set(bucket.files()), bucket.bases()
    node.set("clock_ahead_s", 600)
    put(node, "mistake", 1)
    before_mistake = datetime.now(timezone.utc) + timedelta(seconds=300)
    node.api("admin/archive/base", {})
    eventually(lambda: archive.ship_to(bucket) or bucket.bases() != bases, "a base follows")
    archive.ship_all(node, bucket)
    for file in set(bucket.files()) - files:
        file.unlink()
    assert re.search(refusal, bucket.refusal("--until", before_mistake.isoformat()))
    node.restart(clean=True)  # the cluster clock catches up, so the next file passes that time
    put(node.wait_until_healthy(), "later", 1)
    archive.ship_all(node, bucket)
    assert re.search(refusal, bucket.refusal("--until", before_mistake.isoformat()))
    assert bucket.restore().value("values", "mistake") == 1


def test_a_restore_continues_above_the_versions_and_stamps_of_a_lost_history(archive):
    def write(node):
        return node.kv("put", "values", "k", value=1, forever=True)["version"]

    archive.start_node(secure=True).stop()
    [original] = archive.path.iterdir()
    ahead = 4 * 10**15
    assert "must be a key version" in archive.refusal("--versions-above", 2**53)
    lost = archive.restore("--versions-above", ahead, QUEEN_CLOCK="manual", **archive.settings)
    eventually(lambda: len(archive.bases()) > 1, "the restored cluster has a base")
    end = datetime.fromisoformat(lost.advance(3_600_000)["now"])
    issued = write(lost)
    lost.stop()
    restored = archive.restore("--cluster", original.name)
    assert ahead < issued < write(restored)
    watch = restored.api("kv/watch", {"ns": "values", "key": "k"})
    assert datetime.fromisoformat(watch["restoredAt"]) > end
