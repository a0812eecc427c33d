"""Clusters of earlier releases are upgraded to this build, or refuse the upgrade without harm."""

import itertools
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any
from unittest import SkipTest

import pytest
from queen_testing import FULL_SIZE, LEVEL, Broker, Cluster, Processes, eventually
from queen_testing.faulty_broker import FaultyBroker
from queen_testing.releases import COMMITS, held_at, released_program, upgrade
from upgrades import (
    SCRIPT_SETTINGS,
    THREE_GROUPS,
    Load,
    alerts,
    file_states,
    raise_level,
    reported_level,
    stored_level,
    use_features,
)

PREVIOUS = "0.11.0"
OLDER_LEVELS = {"0.1.0": 1, "0.7.3": 6, "0.8.0": 7, "0.9.0": 8, "0.10.0": 9}
LOGGED: dict[str, Any] = {"quiet": True, "LOG_LEVEL": "warn"}
ORIGINS = ["level 10", "level 9 of 0.10.0", "level 9 of a hold"]
ROLLING = list(itertools.product(ORIGINS, ["leader first", "leader last"], [1, 3]))
if not FULL_SIZE:
    ROLLING = [
        ("level 10", "leader first", 1),
        ("level 10", "leader last", 3),
        ("level 9 of 0.10.0", "leader first", 3),
        ("level 9 of a hold", "leader last", 1),
    ]
# With the number of the member that is dead, if any. Node 1 is the preferred leader.
FULL_STOPS = list(itertools.product(OLDER_LEVELS, [None, 1, 3]))
if not FULL_SIZE:
    FULL_STOPS = list(zip(OLDER_LEVELS, [3, None, 1, None, 3]))


@pytest.fixture(scope="module", autouse=True)
def releases() -> None:
    """Without the released programs, ctest reports the whole suite as skipped."""
    try:
        for version in COMMITS:
            released_program(version)
    except SkipTest as reason:
        pytest.exit(f"\nskipped: {reason}\n", 77)


def run_release(node: Broker, version: str) -> Broker:
    """Starts a stopped node with a release's program, and does not wait."""
    node.program = released_program(version)
    node.start()
    return node


def older_cluster(processes: Processes, version: str, **settings: Any) -> Cluster:
    cluster = Cluster(processes, program=released_program(version), **LOGGED, **settings)
    if OLDER_LEVELS[version] > 1:
        raise_level(cluster.nodes, OLDER_LEVELS[version])
    return cluster


def previous_cluster(processes: Processes, origin: str, **settings: Any) -> Cluster:
    """Three nodes of the previous release, without a hold."""
    if origin == "level 10":
        cluster = Cluster(processes, program=released_program(PREVIOUS), **LOGGED, **settings)
        raise_level(cluster.nodes, 10)
        return cluster
    if origin == "level 9 of a hold":
        cluster = Cluster(processes, **held_at(9), **LOGGED, **settings)
        raise_level(cluster.nodes, 9)
    else:
        cluster = older_cluster(processes, "0.10.0", **settings)
    for node in cluster.nodes:
        node.program = released_program(PREVIOUS)
        node.settings.pop("QUEEN_FORMAT_HOLD", None)
    cluster.restart_all()
    return cluster


def refusal_of_raise(node: Broker) -> str:
    """The code of the error."""
    status, response = node.request("POST", "admin/format", {"level": LEVEL})
    assert status in (409, 503), response
    return str(response["code"])


def wait_for_reason(node: Broker, advice: str) -> None:
    """Until the node is unhealthy for that reason, which it must also log."""
    eventually(lambda: advice in node.health().get("reason", ""), f"/health says {advice!r}")
    assert node.connection.request("/health")[0] == 503
    node.wait_for_log(advice)


@pytest.mark.parametrize("origin, order, groups", ROLLING)
def test_a_serving_cluster_is_upgraded_node_by_node(
    processes: Processes, origin: str, order: str, groups: int
) -> None:
    settings = SCRIPT_SETTINGS | (THREE_GROUPS if groups == 3 else {})
    cluster = previous_cluster(processes, origin, **settings)
    leader = cluster.settle_leadership()
    followers = [node for node in cluster.nodes if node is not leader]
    first, *others = [leader, *followers] if order == "leader first" else [*followers, leader]
    load, rounds = Load(cluster.nodes), itertools.count()

    def serve_at(level: int) -> None:
        cluster.wait_until_healthy()
        use_features(cluster, next(rounds))
        load.wait_for_progress()
        for node in cluster.nodes:
            eventually(lambda: reported_level(node) == level)
            assert stored_level(node) == level

    with load.running():
        serve_at(10 if origin == "level 10" else 9)
        for node in first, *others:
            upgrade(node, clean=True)
            serve_at(10)
        eventually(lambda: all("format-level" in alerts(node) for node in cluster.nodes))
        leader.stop()
        run_release(leader, PREVIOUS)
        serve_at(10)
        upgrade(leader, clean=True).wait_until_healthy()
        raise_level(cluster.nodes, LEVEL)
        serve_at(LEVEL)
    load.check(cluster.nodes)

    if origin == "level 10":  # Below it, the first new node responds 503 until the raise.
        assert [writer.unknown for writer in load.writers] == [{}, {}, {}]
    # The bound holds only on an idle machine.
    if bound_ms := os.environ.get("QUEEN_TEST_SLOWEST_MS"):
        assert max(writer.slowest_s for writer in load.writers) * 1000 < int(bound_ms)


def test_a_cluster_can_be_downgraded_until_the_raise_which_needs_every_member(
    processes: Processes,
) -> None:
    cluster = previous_cluster(processes, "level 10")
    nodes, load = cluster.nodes, Load(cluster.nodes)
    first, second, third = nodes
    for node in first, second:
        upgrade(node, clean=True).wait_until_healthy()
    for node in first, second:
        eventually(lambda: refusal_of_raise(node) == "cluster_version")
    upgrade(third, clean=True).wait_until_healthy()
    load.run_briefly()
    third.kill()
    eventually(lambda: "one-fault" in alerts(first))
    refusal_of_raise(first)
    assert [stored_level(node) for node in nodes] == [10, 10, 10]

    for node in nodes:
        node.program = released_program(PREVIOUS)
    cluster.restart_all()
    load.run_briefly()
    load.check(nodes)

    for node in nodes:
        upgrade(node, clean=True).wait_until_healthy()
    raise_level(nodes, LEVEL)
    third.stop()
    before = file_states(third)
    assert run_release(third, PREVIOUS).process.exit_code() == 1
    assert "Start queend 0.12.0" in third.process.output.read_text()
    assert file_states(third) == before
    upgrade(third)
    load.check(nodes)


@pytest.mark.parametrize("version", OLDER_LEVELS)
def test_an_older_cluster_refuses_a_rolling_upgrade_without_harm(
    processes: Processes, version: str
) -> None:
    cluster = older_cluster(processes, version)
    preferred, _, third = cluster.nodes
    load = Load(cluster.nodes)
    with load.running():
        for node in (third, preferred) if FULL_SIZE or version == "0.10.0" else (preferred,):
            upgrade(node, clean=True)
            wait_for_reason(node, "stop all nodes")
            assert PREVIOUS in node.health()["reason"]
            load.wait_for_progress()
            # A leader also does this by itself, for the preferred node.
            leader = eventually(cluster.current_leader, "an old node leads")
            leader.connection.attempt("admin/groups/0/transfer", {"to": node.number})
            load.wait_for_progress()
            assert node.health()["raft"]["role"] == "follower"
            assert {stored_level(each) for each in cluster.nodes} == {OLDER_LEVELS[version]}
            node.stop()
            run_release(node, version).wait_until_healthy()
    load.check(cluster.nodes)


@pytest.mark.parametrize("version, dead", FULL_STOPS)
def test_an_older_cluster_is_upgraded_after_a_full_stop(
    processes: Processes, version: str, dead: int | None
) -> None:
    cluster = older_cluster(processes, version)
    load = Load(cluster.nodes)
    survivors = [node for node in cluster.nodes if node.number != dead]
    with load.running():
        if dead:
            cluster.nodes[dead - 1].kill()
            load.wait_for_progress()
        for node in survivors:
            node.stop()
        for node in survivors:
            upgrade(node)
        for node in survivors:
            assert reported_level(node.wait_until_healthy()) == stored_level(node) == 10
        if dead:
            late = cluster.nodes[dead - 1]
            refusal_of_raise(survivors[0])
            load.wait_for_progress()
            assert reported_level(upgrade(late).wait_until_healthy()) == 10
        raise_level(cluster.nodes, LEVEL)
    load.check(cluster.nodes)


def test_a_voter_that_a_full_stop_left_on_its_release_counts_for_no_majority(
    processes: Processes,
) -> None:
    cluster = older_cluster(processes, "0.10.0")
    first, second, forgotten = cluster.nodes
    for node in cluster.nodes:
        node.stop()
    for node in first, second:
        upgrade(node)
    first.wait_until_healthy()
    run_release(forgotten, "0.10.0")
    eventually(lambda: "voter-lagging" in alerts(first), "the forgotten voter raises an alert")
    second.wait_until_healthy().stop()
    eventually(lambda: first.health()["status"] == "unhealthy", "no majority is left")


def test_a_hold_on_a_previous_member_blocks_the_raise_until_it_is_removed(
    processes: Processes,
) -> None:
    cluster = previous_cluster(processes, "level 9 of a hold")
    new, held, _ = cluster.nodes
    held.restart(clean=True, QUEEN_FORMAT_HOLD="9")
    cluster.wait_until_healthy()
    load = Load(cluster.nodes)
    with load.running():
        upgrade(new, clean=True)
        wait_for_reason(new, "QUEEN_FORMAT_HOLD")
        load.wait_for_progress()
        assert [stored_level(node) for node in cluster.nodes] == [9, 9, 9]
        held.restart(clean=True)
        assert reported_level(new.wait_until_healthy()) == 10
    load.check(cluster.nodes)


def test_a_kill_during_the_first_start_on_old_data_is_harmless(processes: Processes) -> None:
    """At level 1 the first start does the most, because it also names the cluster."""
    node = FaultyBroker(processes, **held_at(1), **LOGGED, **THREE_GROUPS)
    load = Load([node])
    load.run_briefly()
    node.kill()
    data = Path(node.settings["QUEEN_RAFT_DIR"])
    original = data.with_name("original")
    subprocess.run(["cp", "-a", "--sparse=always", data, original], check=True)

    def start_on_old_data(sync_ms: int) -> None:
        node.kill()
        shutil.rmtree(data)
        subprocess.run(["cp", "-a", original, data], check=True)
        node.set("syncs", 0)
        node.set("sync_takes_ms", sync_ms)
        upgrade(node)

    def has_reached(sync: int) -> bool:
        return node.get("syncs") >= sync or node.connection.attempt("/health")[0] == 200

    start_on_old_data(0)
    total = node.wait_until_healthy().get("syncs")
    # The last syncs are those of the raise. Earlier ones open the stores.
    syncs = range(1, total + 1)
    for sync in syncs if FULL_SIZE else [*syncs[:-8:16], *syncs[-8:]]:
        start_on_old_data(10)
        eventually(lambda: has_reached(sync), pause_max_s=0.004)
        node.kill()
        node.set("sync_takes_ms", 0)
        node.start()
        assert reported_level(node.wait_until_healthy()) == stored_level(node) == 10, sync
        load.check([node])
