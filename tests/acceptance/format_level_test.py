"""The format level of a new cluster and of an upgraded node. No test needs a released program."""

from pathlib import Path
from typing import Any

import pytest
from queen_testing import LEVEL, LEVEL_HEADER, Broker, Cluster, Processes, eventually
from queen_testing.releases import broker_at_level_10
from upgrades import alerts, file_states, raise_level, reported_level, stored_level

POP = "pop/queue/q?consumerGroup=g&subscriptionMode=all"
PUSH = {"items": [{"queue": "q", "partition": "q", "payload": "new"}]}


def send(node: Broker, headers: dict[str, str], path: str, body: object = None) -> tuple[int, Any]:
    connection = node.connect()
    connection.headers |= headers
    return connection.request(path, body)


@pytest.mark.parametrize("size", [1, 3])
def test_a_new_cluster_is_at_the_newest_level_once_it_is_healthy(
    processes: Processes, size: int
) -> None:
    for node in Cluster(processes, size, QUEEN_RAFT_GROUPS="3").nodes:
        assert reported_level(node) == stored_level(node) == LEVEL
        assert "format-level" not in alerts(node)


@pytest.mark.parametrize("moment", ["alone", "elected"])
def test_a_founder_that_restarts_at_once_does_not_lower_the_level(
    processes: Processes, moment: str
) -> None:
    founders: list[Broker] = []

    def first_leader() -> Broker | None:
        return next((n for n in founders if n.health().get("raft", {}).get("leader")), None)

    def create(processes: Processes, **options: Any) -> Broker:
        founders.append(node := Broker(processes, **options))
        if moment == "alone" and len(founders) == 1:
            eventually(node.health, "the first founder listens")
            node.restart()
        if moment == "elected" and len(founders) == 3:
            eventually(first_leader, "a founder leads", pause_max_s=0.004).restart()
        return node

    for node in Cluster(processes, 3, create, QUEEN_RAFT_GROUPS="3").nodes:
        assert reported_level(node) == stored_level(node) == LEVEL


def test_an_upgraded_node_has_an_alert_until_its_level_is_raised(processes: Processes) -> None:
    node = broker_at_level_10(processes)
    eventually(lambda: "format-level" in alerts(node))
    status, refusal = send(node, LEVEL_HEADER, "push", PUSH)
    assert (status, refusal["code"]) == (409, "cluster_version")
    assert f"queenctl cluster format {LEVEL}" in refusal["error"]
    node.push("q", ["old"])
    node.restart()
    assert reported_level(node.wait_until_healthy()) == stored_level(node) == 10

    raise_level([node], LEVEL)
    eventually(lambda: "format-level" not in alerts(node))
    node.restart()
    assert reported_level(node.wait_until_healthy()) == LEVEL
    assert send(node, LEVEL_HEADER, "push", PUSH)[0] == 201
    assert node.payloads("q", "q") == ["old", "new"]


@pytest.mark.parametrize("header", ["Queen-Worker", "Queen-Pop-Id"])
def test_the_raise_stops_the_workers_of_an_older_sdk_but_not_its_producers(
    processes: Processes, header: str
) -> None:
    node = broker_at_level_10(processes, QUEEN_CLOCK="manual")
    node.push("q", ["old"])
    [leased] = send(node, {header: "before"}, POP)[1]["messages"]
    raise_level([node], LEVEL)
    assert node.api("ack", leased | {"status": "completed"})[0]["success"]
    assert send(node, {"Queen-Worker": "producer"}, "push", PUSH)[0] == 201

    write = {"op": "put", "ns": "n", "key": "k", "value": 1, "forever": True}
    steps = {"steps": [{"kv": [write]}], "next": {"queue": "q", "consumerGroup": "g"}}
    status, refusal = send(node, {header: "after"}, POP)
    assert (status, refusal["code"]) == (503, "upgrade_sdk")
    status, response = send(node, {header: "after"}, "steps", steps)
    assert (status, response["next"]["code"]) == (200, "upgrade_sdk")
    assert node.value("n", "k") == 1
    eventually(lambda: "upgrade-sdk" in alerts(node))

    [message] = send(node, {header: "after", **LEVEL_HEADER}, POP)[1]["messages"]
    assert (message["data"], message["deliveryAttempt"]) == ("new", 1)
    node.advance(3_600_000)
    eventually(lambda: "upgrade-sdk" not in alerts(node))


def test_options_without_effect_are_ignored_until_the_raise(processes: Processes) -> None:
    options = """priority ttl maxSize maxQueueSize minPopWaitTime retentionSinkHold
        retentionSinkHoldMaxSeconds""".split()
    values = {name: "x" if name == "retentionSinkHold" else 1 for name in options}
    node = broker_at_level_10(processes)
    assert not node.api("configure", {"queue": "q", "options": values})["options"].keys() & values
    raise_level([node], LEVEL)
    for name, value in values.items():
        status, refusal = node.request("POST", "configure", {"queue": "q", name: value})
        assert status == 400 and name in refusal["error"]


@pytest.mark.parametrize("hold", ["9", "10"])
def test_a_node_with_a_format_hold_exits_and_changes_nothing(
    processes: Processes, hold: str
) -> None:
    options: dict[str, Any] = {"wait": False, "quiet": True, "QUEEN_FORMAT_HOLD": hold}
    new = Broker(processes, **options)
    assert new.process.exit_code() == 1
    assert "QUEEN_FORMAT_HOLD" in new.process.output.read_text()
    assert not Path(new.settings["QUEEN_RAFT_DIR"]).exists()

    upgraded = broker_at_level_10(processes, quiet=True)
    upgraded.kill()
    before = file_states(upgraded)
    upgraded.start(QUEEN_FORMAT_HOLD=hold)
    assert upgraded.process.exit_code() == 1
    assert file_states(upgraded) == before


def test_the_default_settings_of_0_11_0_apply_until_the_raise(processes):
    settings = {"DEFAULT_RETRY_DELAY_MS": "1000", "DEFAULT_SUBSCRIPTION_MODE": "all"}
    node = broker_at_level_10(processes, **settings)
    for queue, backoff in ("before", 1), ("after", 2):
        node.push(queue, [1])
        assert len(node.pop(queue, consumerGroup="g")) == 1
        described = node.api(f"resources/queues/{queue}")
        assert described.get("defaults") == ({"retryDelay": 1000} if queue == "before" else None)
        options = node.api("configure", {"queue": queue, "options": {}, "mode": "merge"})["options"]
        assert (options["retryDelay"], options["retryBackoff"]) == (1000, backoff)
        node.api("admin/format", {"level": 11})


def test_a_required_deletion_of_an_expectedly_absent_key_commits_from_level_11(processes):
    node = broker_at_level_10(processes)
    delete = {"op": "delete", "ns": "n", "key": "k", "expect": 0, "required": True}
    assert node.request("POST", "transaction", {"kv": [delete]})[1]["success"] is False
    node.api("admin/format", {"level": 11})
    assert node.api("transaction", {"kv": [delete]})["success"]
