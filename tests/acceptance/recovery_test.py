"""The manual's procedures for lost members and a corrupt log."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest
from queen_testing import LEVEL_HEADER, Broker, eventually, free_port

PAYLOADS = [f"payload-{number}" for number in range(8)]


def data(broker):
    return Path(broker.settings["QUEEN_RAFT_DIR"])


def wait_until_applied(nodes):
    applied = max(node.health()["raft"]["applied"] for node in nodes)
    eventually(lambda: all(node.health()["raft"]["applied"] >= applied for node in nodes))


def recover_alone(node):
    own = node.settings["QUEEN_RAFT_PEERS"].split(",")[node.number - 1]
    node.restart(QUEEN_RAFT_PEERS=own, QUEEN_RAFT_RECOVER="true")
    return node.wait_until_healthy()


@pytest.fixture
def standby(processes):
    """A learner that has copied the payloads of a node that is now lost."""
    ports = [str(free_port(processes)) for _ in range(2)]
    raft = [f"127.0.0.1:{free_port(processes)}" for _ in range(2)]
    peers = [f"{i + 1}={raft[i]}/127.0.0.1:{ports[i]}" for i in range(2)]
    first = Broker(processes, PORT=ports[0], QUEEN_RAFT_NODE_ID="1", QUEEN_RAFT_PEERS=peers[0])
    joining = {"QUEEN_RAFT_PEERS": ",".join(peers), "QUEEN_RAFT_JOIN": "true"}
    joining |= {"PORT": ports[1], "QUEEN_RAFT_NODE_ID": "2"}
    learner = {"id": 2, "raft": raft[1], "http": f"127.0.0.1:{ports[1]}"}
    first.push("q", PAYLOADS[:-1])
    first.add_learner(learner)
    added = Broker(processes, quiet=True, **joining)
    first.push("q", PAYLOADS[-1:])
    wait_until_applied([first, added])
    first.kill()
    return added


def test_a_node_that_was_added_later_recovers_with_its_settings(standby):
    assert recover_alone(standby).payloads("q", "q") == PAYLOADS


def test_a_partly_copied_standby_does_not_take_over_but_can_be_salvaged(standby, processes):
    standby.kill()
    # Only the first record stays, as if the node had stopped just after it received its snapshot.
    with open(segment(data(standby)), "r+b") as log:
        log.seek(4096 + 96)
        log.write(bytes(1 << 16))
    peers = standby.settings["QUEEN_RAFT_PEERS"]
    lost, own = peers.split(",")
    standby.start(QUEEN_RAFT_PEERS=own, QUEEN_RAFT_RECOVER="true")
    assert standby.process.exit_code() == 1
    assert "never finished copying" in standby.process.output.read_text()
    standby.start(QUEEN_RAFT_RECOVER="true")
    empty = {"PORT": lost.split(":")[-1], "QUEEN_RAFT_NODE_ID": "1", "QUEEN_RAFT_PEERS": peers}
    assert Broker(processes, **empty).payloads("q", "q") == PAYLOADS[:-1]


@pytest.fixture
def survivors(deploy):
    """Three stopped nodes, of which only the last has the second half of the payloads."""
    cluster = deploy(3, secure=True, quiet=True)
    nodes = cluster.nodes
    nodes[2].push("q", PAYLOADS[:4])
    eventually(lambda: all("\ncluster " in (data(node) / "FORMAT").read_text() for node in nodes))
    wait_until_applied(nodes)
    for node in nodes[:2]:
        node.stop()
    shutil.copytree(data(nodes[1]), data(nodes[1]).with_name("earlier"))
    nodes[1].start()
    nodes[1].wait_until_healthy().push("q", PAYLOADS[4:])
    for node in nodes[1:]:
        node.kill()
    shutil.rmtree(data(nodes[1]))
    data(nodes[1]).with_name("earlier").rename(data(nodes[1]))
    return nodes


def test_survivors_that_start_together_continue_from_the_newest_log(survivors):
    for node in reversed(survivors):
        node.start(QUEEN_RAFT_RECOVER="true")
    for node in survivors:
        assert node.wait_until_healthy().payloads("q", "q") == PAYLOADS
    survivors[0].restart(QUEEN_RAFT_RECOVER="true")
    assert survivors[0].wait_until_healthy().payloads("q", "q") == PAYLOADS


def test_empty_members_are_recovered_only_with_a_survivor(survivors):
    last = survivors[2]
    kept = shutil.copytree(data(last), data(last).with_name("kept"))
    for node in survivors:
        shutil.rmtree(data(node))
        node.start(QUEEN_RAFT_RECOVER="true", LOG_LEVEL="info")
    eventually(lambda: "no other member has that data" in last.process.output.read_text())
    assert last.connection.request("/health")[0] == 503
    last.kill()
    shutil.rmtree(data(last))
    kept.rename(data(last))
    last.start(QUEEN_RAFT_RECOVER="true")
    for node in survivors:
        assert node.wait_until_healthy().payloads("q", "q") == PAYLOADS


def test_survivors_agree_although_one_had_not_recorded_the_cluster_id(survivors):
    for node in (survivors[0], survivors[2]):
        path = data(node) / "FORMAT"
        path.write_text(re.sub(r"(?m)^cluster .*\n", "", path.read_text()))
    for node in reversed(survivors):
        node.start(QUEEN_RAFT_RECOVER="true")
    for node in survivors:
        assert node.wait_until_healthy().payloads("q", "q") == PAYLOADS


@pytest.mark.parametrize("second", [1, 2], ids=["another survivor", "a copy"])
def test_a_node_of_an_abandoned_recovery_cannot_join_the_next_one(survivors, second):
    def recover(nodes, survivor, source, payload):
        for node in nodes:
            shutil.rmtree(data(node))
        shutil.copytree(source, data(survivor))
        for node in nodes:
            node.start(QUEEN_RAFT_RECOVER="true")
        survivor.wait_until_healthy().push("q", [payload])
        wait_until_applied([node.wait_until_healthy() for node in nodes])
        for node in nodes:
            eventually(lambda: "\nrecovery " in (data(node) / "FORMAT").read_text())
        for node in nodes:
            node.kill()

    leftover, *others = survivors
    copies = [shutil.copytree(data(node), f"{data(node)}-copy") for node in survivors]
    recover(survivors, survivors[2], copies[2], "abandoned")
    abandoned = shutil.copytree(data(leftover), f"{data(leftover)}-abandoned")
    recover(survivors, survivors[second], copies[second], "kept")
    shutil.rmtree(data(leftover))
    shutil.copytree(abandoned, data(leftover))
    for node in survivors:
        node.start(QUEEN_RAFT_RECOVER="false", LOG_LEVEL="warn")
    assert leftover.process.exit_code() == 1
    assert "continues another forced recovery" in leftover.process.output.read_text()
    for node in others:
        assert node.wait_until_healthy().payloads("q", "q")[-1] == "kept"


def test_a_late_survivor_stops_and_keeps_its_writes(survivors):
    *early, late = survivors
    for node in early:
        node.start(QUEEN_RAFT_RECOVER="true")
    early[0].wait_until_healthy().push("q", ["after the recovery"])
    for recover in ("true", "true", "false"):
        late.start(QUEEN_RAFT_RECOVER=recover)
        assert late.process.exit_code() == 1
        reason = "has started without this node" if recover == "true" else "different cluster"
        assert reason in late.process.output.read_text()
    assert recover_alone(late).payloads("q", "q") == PAYLOADS


@pytest.mark.parametrize("recover", ["true", "false"])
def test_a_survivor_that_met_no_peer_at_its_first_start_is_still_protected(survivors, recover):
    *early, late = survivors
    late.start(QUEEN_RAFT_RECOVER="true")
    eventually(late.health)
    late.kill()
    for node in early:
        node.start(QUEEN_RAFT_RECOVER="true")
    early[0].wait_until_healthy().push("q", ["after the recovery"])
    late.start(QUEEN_RAFT_RECOVER=recover)
    assert late.process.exit_code() == 1
    assert "has started without this node" in late.process.output.read_text()
    assert recover_alone(late).payloads("q", "q") == PAYLOADS


def flip_bit(path, text, distance=0):
    with open(path, "r+b") as file:
        content = file.read(1 << 20)
        position = file.seek(content.index(text.encode()) + distance)
        file.write(bytes([content[position] ^ 1]))


def segment(folder):
    return min(folder.glob("log/segment-*"))


def erase_log_from(broker, payload):
    with open(segment(data(broker)), "r+b") as log:
        log.seek(log.read(1 << 20).index(payload.encode()))
        log.write(bytes(1 << 16))


def rebuild(broker):
    environment = broker.processes.environment(broker.settings)
    command = [broker.program, "--rebuild"]
    return subprocess.run(command, env=environment, capture_output=True, text=True)


@pytest.fixture
def crashed(processes):
    """A killed node whose stores have the first half of the payloads."""
    broker = Broker(processes, quiet=True, QUEEN_RAFT_GROUPS="2")
    for payload in PAYLOADS:
        if payload == PAYLOADS[4]:
            broker.api("admin/backups", {"to": str(data(broker).with_name("backup"))})  # flushes
        broker.push("q", [payload])
    broker.kill()
    return broker


@pytest.mark.parametrize("files", [["log"], ["FORMAT"], ["FORMAT", "log"]])
def test_a_rebuild_keeps_every_write_and_the_old_files(crashed, files):
    folder = data(crashed)
    intact_format = (folder / "FORMAT").read_text()
    if "log" in files:
        flip_bit(segment(folder), PAYLOADS[1])
    if "FORMAT" in files:
        flip_bit(folder / "FORMAT", "queen")
    crashed.start()
    assert crashed.process.exit_code() == 1
    assert "queend --rebuild" in crashed.process.output.read_text()
    outcome = rebuild(crashed)
    assert outcome.returncode == 0, outcome.stderr
    assert sorted(path.name for path in folder.glob("corrupt-1/*")) == files
    assert (folder / "FORMAT").read_text().startswith(intact_format)
    crashed.start()
    crashed.wait_until_healthy().push("q", ["new"])
    crashed.restart()
    assert crashed.wait_until_healthy().payloads("q", "q") == PAYLOADS + ["new"]


def test_a_rebuild_continues_after_a_crash_between_its_renames(crashed):
    folder = data(crashed)
    flip_bit(segment(folder), PAYLOADS[3])
    assert rebuild(crashed).returncode == 0
    (folder / "rebuilding").mkdir()
    (folder / "log").rename(folder / "rebuilding/log")
    crashed.start()
    assert crashed.process.exit_code() == 1
    assert rebuild(crashed).returncode == 0
    crashed.start()
    assert crashed.wait_until_healthy().payloads("q", "q") == PAYLOADS


@pytest.mark.parametrize("staged", ["log.partial", "log"])
def test_a_rebuild_starts_over_after_a_crash_before_it_replaced_the_log(crashed, staged):
    folder = data(crashed)
    flip_bit(segment(folder), PAYLOADS[3])
    (folder / "rebuilding" / staged).mkdir(parents=True)
    (folder / "rebuilding" / staged / segment(folder).name).write_bytes(b"unfinished")
    outcome = rebuild(crashed)
    assert outcome.returncode == 0, outcome.stderr
    crashed.start()
    assert crashed.wait_until_healthy().payloads("q", "q") == PAYLOADS


@pytest.mark.parametrize("also_corrupt", [PAYLOADS[4], PAYLOADS[-1], "store"])
def test_a_rebuild_is_refused_if_a_write_could_be_lost(crashed, also_corrupt):
    folder = data(crashed)
    flip_bit(segment(folder), PAYLOADS[1])
    if also_corrupt == "store":
        flip_bit(max(folder.glob("group-0/*.sst")), "", 20)
    else:
        flip_bit(segment(folder), also_corrupt)
    log = segment(folder).read_bytes()
    outcome = rebuild(crashed)
    assert outcome.returncode == 1
    assert (".sst" if also_corrupt == "store" else "unreadable") in outcome.stderr
    assert segment(folder).read_bytes() == log and not list(folder.glob("corrupt-*"))


def test_a_rebuild_is_refused_for_a_running_node_and_for_a_member(deploy):
    member = deploy(2).leader()
    for payload in PAYLOADS:
        member.push("q", [payload])
    assert "another process" in rebuild(member).stderr
    member.stop()
    flip_bit(segment(data(member)), PAYLOADS[1])
    assert "not the only voter" in rebuild(member).stderr


@pytest.mark.parametrize("first_lost", [PAYLOADS[1], PAYLOADS[6]])
def test_a_rebuild_fails_if_the_end_of_the_log_reads_as_zeros(crashed, first_lost):
    erase_log_from(crashed, first_lost)
    outcome = rebuild(crashed)
    assert outcome.returncode == 1 and "unreadable" in outcome.stderr


def test_a_sole_voter_whose_log_ends_before_its_store_starts_only_if_forced(crashed):
    erase_log_from(crashed, PAYLOADS[1])
    for _ in range(2):
        crashed.start()
        assert crashed.process.exit_code() == 1
        assert "acknowledged writes may be lost" in crashed.process.output.read_text()
    crashed.start(QUEEN_RAFT_RECOVER="true")
    crashed.wait_until_healthy().push("q", ["new"])
    crashed.restart()
    assert crashed.wait_until_healthy().payloads("q", "q") == PAYLOADS[:4] + ["new"]


def test_a_sole_voter_cuts_a_torn_write_that_follows_its_store(crashed):
    erase_log_from(crashed, PAYLOADS[4])
    crashed.start()
    assert crashed.wait_until_healthy().payloads("q", "q") == PAYLOADS[:4]


@pytest.fixture
def ahead(processes):
    """A node whose stamps are a day ahead of the wall clock."""
    node = Broker(processes, secure=True, QUEEN_CLOCK="manual")
    node.advance(86_400_000)
    return node


def restore_and_write(node, backup):
    """Returns the log of the restore, and the first key version after it."""
    node.kill()
    shutil.rmtree(data(node))
    environment = node.processes.environment(node.settings | {"LOG_LEVEL": "info"})
    command = [node.program, "--restore", backup]
    log = subprocess.check_output(command, env=environment, stderr=subprocess.STDOUT, text=True)
    node.start()
    return log, node.wait_until_healthy().kv("put", "n", "k", value=1, forever=True)["version"]


def test_repeated_restores_issue_no_version_twice_if_stamps_are_ahead(ahead, tmp_path):
    ahead.push("wf.pay", PAYLOADS)
    ahead.api("admin/backups", {"to": (backup := str(tmp_path / "backup"))})
    first, second = (restore_and_write(ahead, backup) for _ in range(2))
    assert first[1] < second[1] and "ahead of this machine's clock" in second[0]


def test_a_restored_cluster_serves_although_its_nodes_wait_to_be_added(deploy, tmp_path):
    cluster = deploy(3)
    first, second, late = cluster.nodes
    first.push("q", PAYLOADS)
    first.api("admin/backups", {"to": (backup := str(tmp_path / "backup"))})
    for node in cluster.nodes:
        node.kill()
        shutil.rmtree(data(node))
        node.settings["QUEEN_RAFT_JOIN"] = "true"
    environment = first.processes.environment(first.settings)
    subprocess.run([first.program, "--restore", backup], env=environment, check=True)
    peers = first.settings["QUEEN_RAFT_PEERS"]
    first.start(QUEEN_RAFT_PEERS=peers.split(",")[0])
    assert first.process.exit_code() == 1
    for node in first, second, late:
        node.start(QUEEN_RAFT_PEERS=peers)
    cluster.wait_until_healthy()
    cluster.restart_all()
    assert late.payloads("q", "q") == PAYLOADS


def timeline(node, group):
    node.connection.headers |= {"Queen-Worker": "w", **LEVEL_HEADER}
    return node.pop("q", consumerGroup=group, subscriptionMode="all")[0]["timeline"]


def test_founders_keep_their_members_and_timeline_when_set_to_join(deploy):
    cluster = deploy(3)
    leader = cluster.leader()
    leader.push("q", PAYLOADS)
    before = timeline(leader, "before")
    wait_until_applied(cluster.nodes)
    for node in cluster.nodes:
        node.settings["QUEEN_RAFT_JOIN"] = "true"
    cluster.restart_all()
    assert timeline(cluster.leader(), "after") == before


def test_a_failover_after_a_forced_recovery_keeps_the_timeline(survivors):
    for node in survivors:
        node.start(QUEEN_RAFT_RECOVER="true")
    before = timeline(survivors[2].wait_until_healthy(), "before")
    wait_until_applied([node.wait_until_healthy() for node in survivors])
    survivors[2].kill()
    survivors[0].restart(QUEEN_RAFT_RECOVER="true")  # left over
    eventually(lambda: survivors[1].connection.attempt("pop/queue/q")[0] == 200)
    assert timeline(survivors[1], "after") == before


def test_an_empty_node_that_is_set_to_recover_starts_no_timeline(survivors):
    first, *others = survivors
    for node in others:
        node.start(QUEEN_RAFT_RECOVER="true")
    shutil.rmtree(data(first))
    before = timeline(survivors[2].wait_until_healthy(), "before")
    first.start(QUEEN_RAFT_RECOVER="true")
    eventually(lambda: first.wait_until_healthy().health()["raft"]["groups"][0]["leader"] == 1)
    assert timeline(first, "after") == before


def test_a_recovery_after_a_crash_skips_versions_while_a_listed_member_is_down(deploy):
    cluster = deploy(3, quiet=True)
    leader = cluster.leader()
    leader.kv("put", "locks", "before", value=1, forever=True)
    wait_until_applied(cluster.nodes)
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes[1:]:
        node.start(QUEEN_RAFT_RECOVER="true")
    survivor = cluster.nodes[1].wait_until_healthy()
    assert survivor.kv("put", "locks", "after", value=1, forever=True)["version"] > 10**9


def test_a_node_without_data_is_not_recovered(processes):
    node = Broker(processes, wait=False, quiet=True, QUEEN_RAFT_RECOVER="true")
    assert node.process.exit_code() == 1
    assert "nothing to continue from" in node.process.output.read_text()


def test_a_rebuild_searches_corrupt_ciphertext_in_linear_time(processes):
    node = Broker(processes, QUEEN_ENCRYPTION_KEY="a" * 64)
    node.configure("q", encryptionEnabled=True)
    node.push("q", ["x" * (6 << 20)])
    node.push("q", ["last"])
    node.stop()
    flip_bit(segment(data(node)), "", 1 << 14)
    command = ["prlimit", "--cpu=10", node.program, "--rebuild"]
    assert subprocess.run(command, env=processes.environment(node.settings)).returncode == 0
