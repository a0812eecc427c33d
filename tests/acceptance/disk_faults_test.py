"""A node whose disk stalls, or runs out of bytes or inodes."""

import json
import os
import signal
from pathlib import Path

import pytest
from queen_testing import eventually, faulty_broker, free_port
from queen_testing.archive import Archive
from queen_testing.jobs import noise

PUSH = {"items": [{"queue": "q", "partition": "q", "payload": 1}]}


class FaultyBroker(faulty_broker.FaultyBroker):
    def __init__(self, processes, **options):
        super().__init__(processes, quiet=True, LOG_LEVEL="info", **options)


def push_status(broker):
    return broker.request("POST", "push", PUSH)[0]


@pytest.mark.parametrize("cores,secure", [("2", True), ("8", False)])
def test_a_stalled_sync_stops_neither_probes_nor_timeouts(processes, cores, secure):
    broker = FaultyBroker(processes, secure=secure, QUEEN_CORES=cores, QUEEN_STMT_TIMEOUT_MS="500")
    for _ in range(3):  # Which thread syncs depends on the requests before.
        eventually(lambda: push_status(broker) == 201)
        broker.set("syncs_stalled", 1)
        assert push_status(broker) == 503
        assert broker.request("GET", "/livez")[0] == 200
        assert broker.health()
        eventually(lambda: broker.metric("queen_raft_disk_slow"))
        broker.wait_for_log("the disk is slow or stalled")
        broker.set("syncs_stalled", 0)
    broker.stop()


def test_a_stalled_write_of_the_metrics_history_does_not_block_the_next_minute(processes):
    broker = FaultyBroker(processes)
    broker.set("syncs_stalled", 1)
    for minute in (1, 2):
        broker.set("clock_ahead_s", 60 * minute)
        broker.wait_for_ticks()
    assert broker.request("GET", "/livez")[0] == 200


def test_a_stalled_measurement_of_the_disk_does_not_block_requests(processes):
    broker = FaultyBroker(processes)
    broker.set("statvfs_stalled", 1)
    broker.wait_for_ticks()
    assert broker.metric("queen_disk_limit_bytes") > 0


@pytest.mark.parametrize("setting", ["QUEEN_TLS_KEY", "QUEEN_RAFT_TLS_KEY", "JWT_JWKS_FILE"])
def test_a_stalled_read_of_credentials_does_not_block_requests(deploy, tmp_path, setting):
    key_set = tmp_path / "keys.json"
    key_set.write_text(json.dumps({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": "E" * 43}]}))
    settings = {"JWT_JWKS_FILE": str(key_set), "JWT_AUDIENCE": "any"}
    broker = deploy(2, create=FaultyBroker, secure=True, **settings).nodes[0]
    link = tmp_path / "link"
    link.symlink_to(broker.settings[setting])
    broker.restart(**{setting: str(link)})
    broker.wait_until_healthy()
    os.mkfifo(tmp_path / "pipe")  # Opening it blocks.
    (tmp_path / "pipe").replace(link)
    broker.process.send_signal(signal.SIGHUP)
    broker.wait_for_ticks()
    eventually(lambda: push_status(broker) == 201)


def test_a_node_with_a_full_disk_stops_cleanly_and_replays_its_log(processes):
    broker = FaultyBroker(processes)
    broker.push("q", range(10))
    broker.set("disk_full", 1)
    broker.stop()
    broker.wait_for_log("stopping without a flush")
    broker.set("disk_full", 0)
    broker.start()
    assert broker.wait_until_healthy().payloads("q", "q") == list(range(10))


def test_a_full_node_names_the_new_leader_when_it_rejects_a_push(deploy):
    cluster = deploy(3, create=FaultyBroker)
    full = cluster.leader()
    full.set("disk_used_percent", 99)

    def names_another_leader():
        connection = full.connect()
        connection.send("push", PUSH)
        response = connection.http.getresponse()
        leader = response.headers["Queen-Leader"]
        connection.http.close()
        return response.status == 507 and leader not in (None, str(full.number))

    eventually(names_another_leader)


def test_the_disk_limit_counts_inodes(processes):
    broker = FaultyBroker(processes)
    broker.push("q", [0])
    broker.set("inodes_used_percent", 99)
    eventually(lambda: push_status(broker) == 507)
    eventually(lambda: broker.metric("queen_disk_used_ratio") == 0.99)
    assert broker.pop("q", autoAck="true")
    broker.set("inodes_used_percent", 50)
    eventually(lambda: push_status(broker) == 201)


def test_a_snapshot_waits_for_the_space_to_flush(processes):
    addresses = {number: [free_port(processes), free_port(processes)] for number in (1, 2)}
    peers = [f"{n}=127.0.0.1:{raft}/127.0.0.1:{http}" for n, (raft, http) in addresses.items()]

    def member(number, **options):
        options |= {"PORT": str(addresses[number][1]), "QUEEN_RAFT_NODE_ID": str(number)}
        return FaultyBroker(processes, QUEEN_RAFT_PEERS=",".join(peers[:number]), **options)

    leader = member(1)
    leader.push("q", [0])
    leader.restart(clean=True, QUEEN_RAFT_RECOVER="true")  # New members need a snapshot now.
    leader.wait_until_healthy().push("q", [1])
    leader.set("disk_full", 1)
    learner = member(2, wait=False, QUEEN_RAFT_JOIN="true")
    eventually(learner.health)
    raft, http = (f"127.0.0.1:{port}" for port in addresses[2])
    leader.add_learner({"id": 2, "raft": raft, "http": http})
    leader.wait_for_log("for a flush")
    assert len(leader.pop("q", batch=2, autoAck="true")) == 2
    leader.set("disk_full", 0)
    leader.wait_for_log("has a copy of this node")


def test_an_unfinished_base_is_removed_from_a_full_archive_disk(processes):
    archive = Archive(processes)
    broker = FaultyBroker(processes, **archive.settings)
    base = eventually(archive.bases, "there is a base")[0]
    broker.set("disk_used_percent", 97)
    (base / "MANIFEST.json").rename(base / "INCOMPLETE.json")
    eventually(lambda: not base.exists(), "the base is removed")


def test_a_running_base_stops_before_clients_reach_the_disk_limit(processes):
    archive = Archive(processes)
    broker = FaultyBroker(processes, QUEEN_CLOCK="manual", **archive.settings)
    eventually(archive.bases, "there is a base")
    broker.set("sync_takes_ms", 30)

    def stops_a_base():
        """False if the copy was faster than this test."""
        earlier = set(archive.path.glob("*/base/*/group-0"))
        broker.set("disk_used_percent", 50)
        broker.advance(25 * 3600_000)
        copy = eventually(lambda: set(archive.path.glob("*/base/*/group-0")) - earlier).pop()
        broker.set("disk_used_percent", 97)
        eventually(lambda: copy.parent in archive.bases() or not copy.exists())
        return not copy.exists()

    eventually(stops_a_base)
    broker.wait_for_log("too close to QUEEN_RAFT_DISK_HIGH_PCT")
    assert push_status(broker) == 201


def test_a_full_memtable_waits_for_disk_space(deploy):
    cluster = deploy(3, create=FaultyBroker, QUEEN_MEMORY_MB="64")
    leader = cluster.settle_leadership()
    full, other = (node for node in cluster.nodes if node is not leader)
    other.stop()  # A member without space gets entries only if the majority needs it.
    eventually(lambda: push_status(full) == 201)
    leader.push("large", [noise(1_000_000)])
    applied = leader.health()["raft"]["applied"]
    eventually(lambda: full.health()["raft"]["applied"] >= applied)
    full.set("disk_full", 1)
    eventually(lambda: push_status(leader) == 507)
    for group in map(str, range(36)):  # Acks are still accepted, and each copies the payload.
        [message] = leader.pop("large", consumerGroup=group, subscriptionMode="all")
        ids = {name: message[name] for name in ("transactionId", "partitionId", "leaseId")}
        leader.api("ack", {**ids, "consumerGroup": group, "status": "dlq"})
    full.wait_for_log("group-0 needs")
    applied = leader.health()["raft"]["applied"]
    eventually(lambda: full.health()["raft"]["applied"] >= applied)
    full.set("disk_full", 0)
    eventually(lambda: full.store_bytes() > 10_000_000)
    full.stop()


@pytest.mark.parametrize("source", ["log", "snapshot"])
def test_a_leader_with_warm_caches_serves_the_new_state_after_catching_up(deploy, source):
    cluster = deploy(3, create=FaultyBroker, QUEEN_MEMORY_MB="64", QUEEN_RAFT_DISK_HIGH_PCT="85")
    paused, *others = cluster.nodes
    for node in cluster.nodes:
        node.set("disk_used_percent", 10)

    def leads(node):
        return (node.health() or {}).get("raft", {}).get("role") == "leader"

    def fill(node, megabytes):
        for _ in range(megabytes):
            node.push("filler", ["x" * 1_000_000])

    def values():
        return [paused.value("s", key) for key in ("changed", "deleted", "added")]

    eventually(lambda: leads(paused), "node 1 leads")
    for key in ("changed", "deleted"):
        paused.kv("put", "s", key, value="old", forever=True)
    paused.push("q", ["old"])
    assert paused.pop("q", autoAck="true")
    fill(paused, 8)  # Draining the write buffer builds the key filter.
    assert values() == ["old", "old", None]

    paused.process.send_signal(signal.SIGSTOP)
    leader = eventually(lambda: next(filter(leads, others), None), "another node leads")
    fill(leader, 64)  # more than a leader keeps in memory, and the rest of the first segment
    for key in ("changed", "added"):
        leader.kv("put", "s", key, value="new", forever=True)
    leader.kv("delete", "s", "deleted")
    for queue in ("q", "filler"):  # A checkpoint follows.
        assert leader.request("DELETE", f"resources/queues/{queue}")[0] == 200
    leader.push("q", ["new"])
    for node in others if source == "snapshot" else []:
        node.set("disk_used_percent", 90)  # A full disk holds no segments for members.
        log = Path(node.settings["QUEEN_RAFT_DIR"]) / "log"
        eventually(lambda: len(list(log.glob("segment-*"))) == 1, "the first segment is freed")
        node.set("disk_used_percent", 10)

    applied = leader.health()["raft"]["applied"]
    paused.process.send_signal(signal.SIGCONT)
    eventually(lambda: paused.health()["raft"]["applied"] >= applied, "node 1 has caught up")
    eventually(lambda: leads(paused), "node 1 leads again")
    assert values() == ["new", None, "new"]
    assert [message["data"] for message in paused.pop("q", batch=2)] == ["new"]
    if source == "snapshot":
        eventually(lambda: any("has a copy" in node.process.output.read_text() for node in others))


@pytest.mark.parametrize("corrupt,kept", [([], [2]), ([2], [1]), ([0, 1, 2], [0, 1, 2])])
def test_a_lower_keep_prunes_before_a_backup_that_fails(processes, tmp_path, corrupt, kept):
    folder = tmp_path / "backups"
    broker = FaultyBroker(processes, QUEEN_CLOCK="manual", QUEEN_BACKUP_DIR=str(folder))
    for _ in range(3):
        now = broker.advance(86_400_000)["now"]
        eventually(lambda: broker.api("admin/backups/schedule")["dueAt"] > now)
    backups = sorted(folder.iterdir())
    for number in corrupt:
        current = backups[number] / "group-0/CURRENT"
        current.write_text(current.read_text().lower())
    broker.restart(QUEEN_BACKUP_KEEP="1")
    broker.wait_until_healthy().set("disk_used_percent", 100)
    broker.advance(10 * 86_400_000)
    broker.wait_for_log("the scheduled backup failed")
    assert sorted(folder.iterdir()) == [backups[number] for number in kept]
