"""Membership and health while a member is stalled, dead, emptied or badly connected."""

import os
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

import pytest
from queen_testing import eventually, free_port
from queen_testing.cluster import Cluster, peer_tls
from queen_testing.faulty_broker import FaultyBroker

MEMBERSHIP = "system/raft/membership"
PUSH = {"items": [{"queue": "q", "partition": "q", "payload": 1}]}
JOIN = {"QUEEN_RAFT_JOIN": "true"}


class Site:
    """Nodes with peer lists of their own. Nothing listens at the Raft address 0."""

    def __init__(self, processes):
        self.processes = processes
        self.raft = [f"127.0.0.1:{free_port(processes)}" for _ in range(6)]
        self.http = [f"127.0.0.1:{free_port(processes)}" for _ in range(6)]

    def peers(self, *ids, wrong=None):
        return ",".join(f"{n}={self.raft[0 if n == wrong else n]}/{self.http[n]}" for n in ids)

    def start(self, number, peers, secure=True, **settings):
        settings |= peer_tls(*self.processes.certificate)
        settings |= {"QUEEN_RAFT_NODE_ID": str(number), "QUEEN_RAFT_PEERS": peers}
        settings["PORT"] = self.http[number].split(":")[1]
        return FaultyBroker(self.processes, wait=False, secure=secure, quiet=True, **settings)

    def add(self, via, number):
        member = {"id": number, "raft": self.raft[number], "http": self.http[number]}
        via.wait_until_healthy().add_learner(member)


@pytest.fixture
def site(processes):
    return Site(processes)


def alerts(node):
    return [finding["id"] for finding in node.api("needs")["needs"]]


def reason(node):
    return eventually(node.health).get("reason", "")


def wait_for_leaders(node, *leaders):
    node.wait_until_healthy()
    eventually(lambda: tuple(g["leader"] for g in node.health()["raft"]["groups"]) == leaders)


def wait_for_payloads(node):
    return eventually(lambda: node.wait_until_healthy().payloads("q", "q"))


def promote(via, number):
    """The error code, or None."""
    return via.request("POST", f"{MEMBERSHIP}/promote", {"ids": [number]})[1].get("code")


def wipe(node):
    node.kill()
    shutil.rmtree(node.settings["QUEEN_RAFT_DIR"])


@pytest.mark.parametrize("others", [[2], [2, 3]], ids=["standby", "voters"])
def test_a_first_node_that_lost_its_disk_serves_no_second_cluster(site, others):
    def warnings():
        return first.process.output.read_text().count("would start a second, empty cluster")

    first = site.start(1, site.peers(1), LOG_LEVEL="warn").wait_until_healthy()
    first.push("q", ["old"])
    for number in others:
        added = site.start(number, site.peers(number), **JOIN)
        site.add(first, number)
        added.wait_until_healthy()
        if len(others) > 1:
            eventually(lambda: promote(first, added.number) is None)
    eventually(lambda: warnings() == len(others))
    first.restart()
    eventually(lambda: warnings() == 2 * len(others))
    first.restart(**JOIN)  # as the warning advises
    first.wait_until_healthy()
    assert warnings() == 2 * len(others)
    wipe(first)
    for _ in range(2):
        first.start()
        eventually(lambda: "founded a new cluster" in reason(first))
        assert first.request("POST", "push", PUSH)[0] == 503
        first.kill()
    if len(others) > 1:
        wipe(first)
        first.start(**JOIN)
        assert wait_for_payloads(first) == ["old"]
    else:  # The operator keeps the new cluster.
        added.kill()
        first.start()
        first.wait_until_healthy().push("q", ["new"])


def grow(site, via, number, *peers, voter=True):
    added = site.start(number, site.peers(*peers), **JOIN)
    site.add(via, number)
    added.wait_until_healthy()
    if voter:
        eventually(lambda: promote(via, number) is None)
    return added


@pytest.mark.parametrize("voter", [True, False], ids=["voter", "standby"])
def test_founders_that_lost_their_disks_serve_no_second_cluster(site, voter):
    founders = [site.start(n, site.peers(1, 2)) for n in (1, 2)]
    wait_for_leaders(founders[0], 1)
    added = grow(site, founders[0], 3, 1, 2, 3, voter=voter)
    founders[0].push("q", ["old"])
    wait_for_payloads(added)
    for node in founders:
        wipe(node)
    for _ in range(2):
        for node in founders:
            node.start()
        # Each node finds out by itself, and a follower forwards its pushes.
        eventually(lambda: all("founded a new cluster" in reason(node) for node in founders))
        for node in founders:
            assert node.request("POST", "push", PUSH)[0] == 503
        for node in founders:
            node.kill()
    assert added.health()  # it still runs
    added.restart(QUEEN_RAFT_PEERS=site.peers(3), QUEEN_RAFT_RECOVER="true")
    assert wait_for_payloads(added) == ["old"]


def test_a_node_of_an_earlier_cluster_does_not_stop_an_established_one(site):
    founders = [site.start(n, site.peers(1, 2)) for n in (1, 2)]
    wait_for_leaders(founders[0], 1)
    standby = grow(site, founders[0], 3, 3, voter=False)
    standby.stop()
    for node in founders:
        wipe(node)
    for node in founders:
        node.start()
    founders[0].wait_until_healthy().push("q", ["new"])
    for node in founders:
        wait_for_payloads(node)
    for node in founders:
        node.set("clock_ahead_s", 2 * 3600)
    standby.start()
    eventually(lambda: "earlier-cluster/3" in alerts(founders[0]))
    founders[0].push("q", ["newer"])
    standby.kill()
    eventually(lambda: "earlier-cluster/3" not in alerts(founders[0]))


def test_a_former_standby_does_not_stop_a_recovered_cluster(site):
    survivor, emptied = (site.start(n, site.peers(1, 2)) for n in (1, 2))
    wait_for_leaders(survivor, 1)
    standby = grow(site, survivor, 3, 3, voter=False)
    survivor.push("q", ["old"])
    wait_for_payloads(standby)
    survivor.kill()
    wipe(emptied)
    survivor.start(QUEEN_RAFT_RECOVER="true")
    emptied.start(LOG_LEVEL="warn")
    emptied.wait_for_log("node 3 belongs to another cluster")
    emptied.wait_until_healthy()
    eventually(lambda: "earlier-cluster/3" not in alerts(emptied))
    emptied.push("q", ["new"])
    eventually(lambda: wait_for_payloads(emptied) == ["old", "new"])


def test_a_recovery_whose_first_start_failed_can_be_repeated(site):
    first = site.start(1, site.peers(1)).wait_until_healthy()
    first.push("q", ["old"])
    standby = grow(site, first, 2, 2, voter=False)
    wait_for_payloads(standby)
    first.kill()
    standby.stop()
    with socket.create_server(("127.0.0.1", int(site.raft[2].split(":")[1]))):
        standby.start(QUEEN_RAFT_RECOVER="true")
        assert standby.process.exit_code() == 1
    assert "recovered" in Path(standby.settings["QUEEN_RAFT_DIR"], "FORMAT").read_text()
    standby.start(QUEEN_RAFT_RECOVER="true")
    assert wait_for_payloads(standby) == ["old"]


@pytest.mark.parametrize("voter", [True, False], ids=["voter", "standby"])
def test_a_leftover_recovery_setting_does_not_undo_later_members(site, voter):
    recover = {"QUEEN_RAFT_RECOVER": "true"}
    survivor = site.start(1, site.peers(1))
    survivor.wait_until_healthy().push("q", ["old"])
    for _ in range(2):  # harmless while the members are unchanged
        survivor.restart(**recover)
        survivor.wait_until_healthy()
    added = grow(site, survivor, 2, 2, voter=voter)
    survivor.kill()
    for peers in (site.peers(1), site.peers(1, 2)):
        survivor.start(QUEEN_RAFT_PEERS=peers, **recover)
        assert survivor.process.exit_code() == 1
        assert "QUEEN_RAFT_RECOVER is still set" in survivor.process.output.read_text()
    survivor.start()
    survivor.wait_until_healthy().push("q", ["new"])
    eventually(lambda: wait_for_payloads(added) == ["old", "new"])
    added.kill()
    survivor.restart(**recover)  # a new recovery
    assert survivor.wait_until_healthy().api(MEMBERSHIP)["membership"]["voters"] == [1]


def test_a_standby_follows_a_leader_that_has_moved(site):
    first = site.start(1, site.peers(1)).wait_until_healthy()
    standby = grow(site, first, 2, 2, voter=False)
    first.restart(QUEEN_RAFT_PEERS=site.peers(1, wrong=1))
    first.wait_until_healthy().push("q", ["new"])
    assert wait_for_payloads(standby) == ["new"]


def test_a_standby_follows_a_move_after_an_earlier_one_was_logged(site):
    first = site.start(1, site.peers(1)).wait_until_healthy()
    standby = grow(site, first, 2, 2, voter=False)
    first.restart(QUEEN_RAFT_PEERS=site.peers(1, wrong=1))
    site.add(first, 3)  # This entry has the new address.
    first.push("q", ["first"])
    wait_for_payloads(standby)
    site.raft[1] = site.raft[4]
    first.restart(QUEEN_RAFT_PEERS=site.peers(1))
    first.wait_until_healthy().push("q", ["second"])
    eventually(lambda: wait_for_payloads(standby) == ["first", "second"])


def test_the_old_machine_of_a_moved_node_is_refused(site):
    first, old = (site.start(n, site.peers(1, 2)) for n in (1, 2))
    wait_for_leaders(old, 1)
    old.stop()
    site.raft[2], site.http[2] = site.raft[3], site.http[3]
    moved = site.start(2, site.peers(1, 2))
    moved.kill()
    shutil.rmtree(moved.settings["QUEEN_RAFT_DIR"], ignore_errors=True)
    shutil.copytree(old.settings["QUEEN_RAFT_DIR"], moved.settings["QUEEN_RAFT_DIR"])
    moved.start()
    first.restart(QUEEN_RAFT_PEERS=site.peers(1, 2), LOG_LEVEL="warn")
    moved.wait_until_healthy()
    old.start()
    first.wait_for_log("another running node has this id")
    first.push("q", ["new"])
    assert wait_for_payloads(moved) == ["new"] and reason(old)


def test_a_standby_keeps_the_moved_node_when_its_old_machine_returns(site):
    old = site.start(1, site.peers(1)).wait_until_healthy()
    standby = grow(site, old, 2, 2, voter=False)
    old.stop()
    standby.restart(LOG_LEVEL="warn", **JOIN)
    site.raft[1], site.http[1] = site.raft[3], site.http[3]
    moved = site.start(1, site.peers(1), **JOIN)
    moved.kill()
    shutil.rmtree(moved.settings["QUEEN_RAFT_DIR"], ignore_errors=True)
    shutil.copytree(old.settings["QUEEN_RAFT_DIR"], moved.settings["QUEEN_RAFT_DIR"])
    moved.start()
    moved.wait_until_healthy().push("q", ["first"])
    wait_for_payloads(standby)
    old.start()
    standby.wait_for_log(f"another running node has this id, at {site.raft[1]}")
    moved.push("q", ["second"])
    eventually(lambda: wait_for_payloads(standby) == ["first", "second"])


def test_a_removed_node_that_still_runs_does_not_block_its_replacement(site):
    first = site.start(1, site.peers(1)).wait_until_healthy()
    grow(site, first, 2, 2, voter=False)
    eventually(lambda: first.request("DELETE", f"{MEMBERSHIP}/members/2")[0] == 200)
    site.raft[2], site.http[2] = site.raft[3], site.http[3]
    site.add(first, 2)  # The first attempts to reach it fail.
    first.push("q", ["first"])
    assert wait_for_payloads(site.start(2, site.peers(2), **JOIN)) == ["first"]


def test_a_removed_member_that_still_dials_does_not_stop_the_last_node(site):
    first, _, third = (site.start(n, site.peers(1, 2, 3)) for n in (1, 2, 3))
    wait_for_leaders(third, 1)
    third.kill()  # so it never learns of its removal
    for number in (3, 2):
        eventually(lambda: first.request("DELETE", f"{MEMBERSHIP}/members/{number}")[0] == 200)
    third.start()
    first.restart(QUEEN_RAFT_PEERS=site.peers(1))
    first.wait_until_healthy().push("q", ["new"])


@pytest.mark.parametrize("third_runs", [True, False])
def test_removed_nodes_do_not_refill_the_last_voter(site, third_runs):
    first, second, third = (site.start(n, site.peers(1, 2, 3)) for n in (1, 2, 3))
    for node in (second, third):
        wait_for_leaders(node, 1)
    first.push("q", ["old"])
    wait_for_payloads(third)
    if not third_runs:
        third.stop()
    for number in (3, 2):
        eventually(lambda: first.request("DELETE", f"{MEMBERSHIP}/members/{number}")[0] == 200)
    for node in (second, third):
        node.kill()
    first.push("q", ["new"])
    wipe(first)
    for node in (second, third, first):
        node.start(LOG_LEVEL="warn")
    first.wait_for_log("a majority of the voters have lost their data")
    assert first.request("POST", "push", PUSH)[0] == 503


@pytest.fixture
def recovered(site):
    """Three nodes, of which the first has refilled the others in a forced recovery."""
    nodes = [site.start(n, site.peers(1, 2, 3)) for n in (1, 2, 3)]
    nodes[0].wait_until_healthy().push("q", ["old"])
    wait_for_payloads(nodes[0])
    nodes[0].kill()
    for node in nodes[1:]:
        wipe(node)
    nodes[0].start(QUEEN_RAFT_RECOVER="true")
    for node in nodes[1:]:
        node.start()
    for node in nodes:
        wait_for_payloads(node)
    return nodes


def test_a_member_that_forces_a_recovery_beside_its_cluster_can_return(recovered):
    first, _, third = recovered
    record = Path(third.settings["QUEEN_RAFT_DIR"], "FORMAT")
    eventually(lambda: "\ncluster " in record.read_text())
    third.kill()
    for _ in range(2):
        third.start(QUEEN_RAFT_RECOVER="true")
        assert third.process.exit_code() == 1
        assert "recovery was withdrawn" in third.process.output.read_text()
    first.wait_until_healthy().push("q", ["new"])
    third.start()
    eventually(lambda: wait_for_payloads(third) == ["old", "new"])


def test_a_second_recovery_never_keeps_the_cluster_id(recovered):
    survivor, *others = recovered
    former = survivor.api("raft/status")["clusterId"]
    survivor.kill()
    for node in others:
        wipe(node)
    for node in others:
        node.start()
    survivor.start(QUEEN_RAFT_RECOVER="true")
    assert survivor.process.exit_code() == 1
    assert "To force a new recovery" in survivor.process.output.read_text()
    survivor.start()
    eventually(survivor.health)
    survivor.restart(QUEEN_RAFT_RECOVER="true")
    assert wait_for_payloads(others[0]) == ["old"]
    assert survivor.api("raft/status")["clusterId"] != former


def voters(node):
    return node.api(MEMBERSHIP)["membership"]["voters"]


def test_founders_that_were_refilled_as_joining_nodes_elect_a_leader(site):
    first, *others = (site.start(n, site.peers(1, 2, 3)) for n in (1, 2, 3))
    first.wait_until_healthy().push("q", ["old"])
    for node in others:
        eventually(lambda: all(wait_for_payloads(each) for each in others))
        wipe(node)
        node.start(**JOIN)
    for node in others:
        wait_for_payloads(node)
    first.kill()
    eventually(lambda: others[0].request("POST", "push", PUSH)[0] == 201)


@pytest.mark.parametrize("listed", [(1, 2, 3), (1, 2, 3, 4, 5)], ids=["shorter", "longer"])
def test_a_changed_list_of_peers_does_not_change_the_founding_voters(site, listed):
    first, *_ = (site.start(n, site.peers(1, 2, 3, 4)) for n in (1, 2, 3, 4))
    wait_for_leaders(first, 1)
    first.push("q", ["old"])
    first.restart(QUEEN_RAFT_PEERS=site.peers(*listed), LOG_LEVEL="warn")
    wait_for_leaders(first, 1)
    assert voters(first) == [1, 2, 3, 4]
    if 5 in listed:
        first.wait_for_log("node 5, which is not a member")


def test_voters_are_not_recorded_while_the_lists_differ(site):
    first = site.start(1, site.peers(1))
    first.wait_until_healthy().push("q", ["old"])
    first.restart(QUEEN_RAFT_PEERS=site.peers(1, 2), LOG_LEVEL="warn")
    second = site.start(2, site.peers(1, 2, 3))
    site.start(3, site.peers(1, 2, 3))
    first.wait_for_log("but 1, 2, 3 on node 2")
    first.restart(QUEEN_RAFT_PEERS=site.peers(1, 2, 3))
    assert wait_for_payloads(second) == ["old"]
    assert voters(first.wait_until_healthy()) == [1, 2, 3]


def test_a_single_node_that_is_set_to_join_leads_only_with_listed_peers(site):
    first = site.start(1, site.peers(1))
    first.wait_until_healthy().push("q", ["old"])
    first.restart(LOG_LEVEL="warn", **JOIN)
    first.wait_for_log("serves nothing until a cluster adds it")
    eventually(first.health)
    assert first.request("POST", "push", PUSH)[0] == 503
    first.restart(QUEEN_RAFT_PEERS=site.peers(1, 2), **JOIN)
    assert wait_for_payloads(site.start(2, site.peers(1, 2))) == ["old"]


def test_a_standby_that_takes_over_beside_its_cluster_warns(site):
    first = site.start(1, site.peers(1))
    standby = site.start(2, site.peers(2), **JOIN)
    site.add(first, 2)
    first.push("q", ["old"])
    wait_for_payloads(standby)
    standby.restart(QUEEN_RAFT_RECOVER="true", LOG_LEVEL="warn")
    standby.wait_for_log("former cluster is still running")


def test_the_list_of_members_warns_of_an_uncommitted_change(site):
    first, second = (site.start(n, site.peers(1, 2), secure=False) for n in (1, 2))
    wait_for_leaders(second, 1)
    command = [os.environ["QUEENCTL"], "--server", first.url, "cluster", "members"]

    def warns():
        return "not committed" in subprocess.run(command, capture_output=True, text=True).stderr

    first.push("q", ["old"])
    second.set("syncs_stalled", 1)
    member = {"id": 3, "raft": site.raft[3], "http": site.http[3]}
    assert first.request("POST", f"{MEMBERSHIP}/learners?timeoutMs=1000", member)[0] == 503
    eventually(warns)
    second.set("syncs_stalled", 0)
    eventually(lambda: not warns())


def test_a_half_finished_promotion_is_reported(site):
    groups = {"QUEEN_RAFT_GROUPS": "2"}
    first, _ = (site.start(n, site.peers(1, 2), **groups) for n in (1, 2))
    wait_for_leaders(first, 1, 2)
    added = site.start(3, site.peers(1, 2, 3, wrong=2), **JOIN, **groups)
    site.add(first, 3)
    eventually(lambda: promote(first, 3) and "voters-differ" in alerts(first))
    added.restart(QUEEN_RAFT_PEERS=site.peers(1, 2, 3))
    added.wait_until_healthy()
    assert first.api(MEMBERSHIP)["membership"]["learners"] == [3]
    assert first.api("raft/members")["members"][2]["role"] == "learner"
    eventually(lambda: promote(first, 3) is None)
    eventually(lambda: not alerts(first))


def test_the_leader_reports_a_failed_link_between_followers(site):
    first, _, third = (site.start(n, site.peers(1, 2, 3)) for n in (1, 2, 3))
    wait_for_leaders(third, 1)
    third.restart(QUEEN_RAFT_PEERS=site.peers(1, 2, 3, wrong=2))
    eventually(lambda: "link-down/3/2" in alerts(first))
    third.restart()
    eventually(lambda: not alerts(first))


def test_stalled_disks_count_towards_no_majority(processes):
    cluster = Cluster(
        processes, create=FaultyBroker, secure=True, quiet=True, QUEEN_STMT_TIMEOUT_MS="3000"
    )
    first, second, third = cluster.nodes
    wait_for_leaders(first, 1)
    second.set("syncs_stalled", 1)
    first.request("POST", "push", PUSH)
    eventually(lambda: "disk-stalled/2" in alerts(first))
    first.wait_until_healthy()
    # The short statement timeout can come first. A success has no code, and fails the test.
    eventually(lambda: first.request("DELETE", f"{MEMBERSHIP}/members/3")[1]["code"] == "no_quorum")
    third.set("syncs_stalled", 1)
    assert first.request("POST", "push", PUSH)[0] == 503
    eventually(lambda: "has stalled" in reason(first) and reason(second) and reason(third))
    for node in (second, third):
        node.set("syncs_stalled", 0)
    cluster.wait_until_healthy()
    eventually(lambda: not any(alert.startswith("disk-stalled") for alert in alerts(first)))


def test_a_forced_recovery_includes_members_that_wait_to_be_added(site):
    first, *others = (site.start(n, site.peers(1, 2, 3)) for n in (1, 2, 3))
    first.wait_until_healthy().push("q", ["old"])
    eventually(lambda: first.payloads("q", "q"))
    first.kill()
    for node in others:
        wipe(node)
    for node in others:
        node.start(**JOIN)
    first.start(QUEEN_RAFT_RECOVER="true")
    for node in others:
        assert wait_for_payloads(node) == ["old"]
    # They have stored the members, so they restart and elect a leader without the survivor.
    first.wait_until_healthy().push("q", ["new"])
    eventually(lambda: all(node.payloads("q", "q") == ["old", "new"] for node in others))
    for node in others:
        node.restart(clean=True, **JOIN)
        node.wait_until_healthy()
    first.kill()
    eventually(lambda: others[0].request("POST", "push", PUSH)[0] == 201)


def test_several_survivors_continue_from_the_newest_log_whatever_they_have_applied(site):
    lost, behind, newest = (site.start(n, site.peers(1, 2, 3)) for n in (1, 2, 3))
    lost.wait_until_healthy().push("q", ["old"])
    wait_for_payloads(behind)
    behind.stop()
    lost.push("q", ["new"])
    for node in (lost, newest):
        node.kill()
    for node in (behind, newest):
        node.start(QUEEN_RAFT_PEERS=site.peers(2, 3), QUEEN_RAFT_RECOVER="true")
    assert wait_for_payloads(behind) == ["old", "new"]


def test_adding_a_node_at_an_overridden_address_warns(site):
    first, second = (
        site.start(n, site.peers(1, 2), secure=False, LOG_LEVEL="warn") for n in (1, 2)
    )
    wait_for_leaders(second, 1)
    eventually(lambda: first.request("DELETE", f"{MEMBERSHIP}/members/2")[0] == 200)
    command = [os.environ["QUEENCTL"], "--server", first.url, "cluster", "add", "2"]
    added = subprocess.run([*command, site.raft[0], site.http[2]], capture_output=True, text=True)
    assert added.returncode == 0 and f"at {site.raft[2]}, which overrides" in added.stderr
    first.wait_for_log("which overrides")


@pytest.mark.parametrize("seconds", [1, 4])
def test_a_lease_that_ends_in_an_outage_does_not_count_as_a_crash(processes, seconds):
    node = FaultyBroker(processes, secure=True)
    node.configure("q", deliveryLimit=1)
    node.push("q", ["good"])
    assert node.pop("q", leaseSeconds=seconds)
    node.restart()
    node.wait_until_healthy()
    eventually(lambda: node.pop("q", leaseSeconds=1))
    assert not node.dead_letters("q")
    eventually(lambda: not node.pop("q", leaseSeconds=1) and node.dead_letters("q"))


@pytest.mark.parametrize("stalled", ["process", "disk"])
def test_a_lease_that_ends_in_a_stall_does_not_count_as_a_crash(processes, stalled):
    node = FaultyBroker(processes, secure=True)
    node.configure("q", deliveryLimit=1)
    node.push("q", ["good"])
    eventually(lambda: node.metric("queen_uptime_seconds") > 1)  # past a new leader's exemption
    [message] = node.pop("q", leaseSeconds=2)
    worker = node.connect()
    if stalled == "disk":
        node.set("syncs_stalled", 1)
        worker.send(f"lease/{message['leaseId']}/extend", {"seconds": 2})
    else:
        node.process.send_signal(signal.SIGSTOP)
    time.sleep(3)  # the length of the stall
    node.set("syncs_stalled", 0)
    node.process.send_signal(signal.SIGCONT)
    eventually(lambda: node.pop("q", leaseSeconds=1) or node.dead_letters("q"))
    assert not node.dead_letters("q")
    eventually(lambda: not node.pop("q", leaseSeconds=1) and node.dead_letters("q"))


def test_a_restart_does_not_forget_that_a_renewal_waited_in_a_stall(processes):
    node = FaultyBroker(processes)
    node.configure("q", deliveryLimit=1)
    node.push("q", ["good"])
    [message] = node.pop("q", leaseSeconds=60)
    worker = node.connect()
    node.set("syncs_stalled", 1)
    worker.send(f"lease/{message['leaseId']}/extend", {"seconds": 12})
    time.sleep(1.5)  # the length of the stall
    node.set("syncs_stalled", 0)
    eventually(worker.is_readable)
    node.restart()
    node.wait_until_healthy()
    eventually(lambda: node.pop("q", leaseSeconds=1) or node.dead_letters("q"))
    assert not node.dead_letters("q")
    eventually(lambda: not node.pop("q", leaseSeconds=1) and node.dead_letters("q"))


def test_a_stall_exempts_only_the_leases_that_ended_in_it(processes):
    def freeze(seconds):
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(seconds)  # the length of the stall
        node.process.send_signal(signal.SIGCONT)

    def wait_for_uptime(seconds):
        until = node.metric("queen_uptime_seconds") + seconds
        eventually(lambda: node.metric("queen_uptime_seconds") > until)

    node = FaultyBroker(processes, secure=True)
    for queue in "earlier", "during":
        node.configure(queue, deliveryLimit=1)
        node.push(queue, [1])
    wait_for_uptime(1)  # past a new leader's exemption
    assert node.pop("earlier", leaseSeconds=1)
    wait_for_uptime(3)
    assert node.pop("during", leaseSeconds=1)
    freeze(1.5)
    wait_for_uptime(2)
    freeze(1.5)
    eventually(lambda: node.pop("during") or node.dead_letters("during"))
    assert not node.dead_letters("during")
    eventually(lambda: node.pop("earlier") or node.dead_letters("earlier"))
    assert node.dead_letters("earlier")


def test_a_node_that_is_catching_up_tells_every_tenant_that_the_leader_is_lost(processes):
    cluster = Cluster(
        processes, quiet=True, QUEEN_TENANCY_HEADER="true", QUEEN_KV_TRUSTED_PROXY="true"
    )
    leader = cluster.leader()
    emptied, other = (node for node in cluster.nodes if node is not leader)
    for _ in range(8):
        leader.push("q", [os.urandom(500_000).hex()])
    emptied.kill()
    shutil.rmtree(emptied.settings["QUEEN_RAFT_DIR"])
    emptied.start()

    def follows():
        return b'role="follower"' in (emptied.connection.attempt("/metrics/prometheus")[1] or b"")

    eventually(follows, pause_max_s=0.01)
    leader.kill()
    other.kill()
    eventually(lambda: not follows() and "no-leader/0" in alerts(emptied))
    emptied.connection.headers["x-queen-tenant"] = "11111111-1111-4111-8111-111111111111"
    assert alerts(emptied) == ["no-leader/0"]
    assert not emptied.api("needs")["complete"]
