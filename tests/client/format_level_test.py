"""queenctl on a cluster at format level 10, and the command that raises the level."""

import json
import os

import pytest
from queen_testing import Broker, broker_at_level_10, eventually, released_program
from queen_testing.endpoints import Endpoint
from queen_testing.processes import Program

COMMAND = "queenctl cluster format 11"
AT_LEVEL_10 = {"raft": {"clusterVersion": 10}}
DEFAULT_TENANT = "00000000-0000-0000-0000-000000000001"
ONE_TENANT = {"groups": [{"tenants": [DEFAULT_TENANT]}]}
UPGRADED = {"members": [{"nodeId": 1, "version": "0.12.0"}]}
MIXED = {"members": [*UPGRADED["members"], {"nodeId": 2, "version": "0.11.0"}]}
FORBIDDEN = 403, {"code": "forbidden"}, {}


@pytest.fixture(params=["0.11.0", "this build"])
def upgrading(request, processes):
    if request.param == "0.11.0":
        return Broker(processes, program=released_program("0.11.0"))
    return broker_at_level_10(processes)


def test_at_level_10_only_the_commands_of_an_operator_work(processes, upgrading, tmp_path):
    for command in "push q --data 1", "queue configure q", "queue list", "encryption enable":
        result = processes.queenctl(upgrading, *command.split())
        assert result.returncode == 2 and COMMAND in result.stderr, command
    assert upgrading.api("resources/queues")["queues"] == []
    commands = ["cluster members", "cluster format 11 --dry-run", "actors groups", "status"]
    commands += ["workers", "needs", "ping", "metrics", "whoami", f"backup {tmp_path}/backup"]
    for command in commands:
        result = processes.queenctl(upgrading, *command.split())
        assert result.returncode == 0, (command, result.stderr)
    assert COMMAND in processes.queenctl(upgrading, "cluster", "status").stderr
    assert COMMAND in processes.queenctl(upgrading, "server", "check").stdout


def test_a_raise_lists_the_workers_that_it_stops_and_needs_confirmation(processes):
    broker = broker_at_level_10(processes)
    broker.push("q", [1])
    connection = broker.connect().http
    connection.request("GET", "/api/v1/pop/queue/q", headers={"Queen-Worker": "outdated"})
    connection.getresponse().read()
    connection.close()

    def queenctl(command):
        return processes.queenctl(broker, *command.split())

    eventually(lambda: COMMAND in queenctl("needs -o table").stdout)
    refused = queenctl("cluster format 11")
    assert refused.returncode == 1 and "irreversible" in refused.stderr
    for preview in refused.stderr, queenctl("cluster format 11 --dry-run --yes").stdout:
        assert 'would stop worker "outdated"' in preview
        assert preview.count("incomplete") == 1 and "node 1 started less than" in preview
    assert queenctl("queue list").returncode == 2
    assert "the format level is 11" in queenctl("cluster format 11 --yes -o table").stdout
    assert queenctl("cluster format 11").returncode == 0
    assert queenctl("queue list").returncode == 0
    assert queenctl("cluster status").stderr == ""


@pytest.mark.parametrize(
    "responses, reason",
    [
        ({"workers": {"nodesMissing": [3]}}, "the nodes [3] did not respond"),
        ({"workers": {"truncated": True}}, "there are more workers"),
        ({"workers": {"workers": [{}], "total": 2}}, "there are more workers"),
        ({"workers": {"workers": [{"name": "w"}]}}, "the broker does not report which workers"),
        ({"members": MIXED}, "node 2 runs 0.11.0"),
        ({"members": FORBIDDEN}, "this token may not list nodes"),
        ({"workers": FORBIDDEN}, "this token may not list workers"),
        ({"groups": FORBIDDEN}, "this token may not list tenants"),
        ({"groups": {"groups": [{"tenants": [DEFAULT_TENANT, "t"]}]}}, "the cluster has other"),
    ],
)
def test_a_raise_says_why_its_list_of_workers_is_incomplete(scripted, responses, reason):
    lists = {"workers": {}, "members": UPGRADED, "groups": ONE_TENANT} | responses
    result = scripted("cluster format 11 --yes", AT_LEVEL_10, *lists.values(), {"level": 11})
    assert f"incomplete: {reason}" in result.stderr
    assert (result.calls[-1], result.bodies[-1]) == ("POST admin/format", {"level": 11})


def test_a_raise_lists_no_worker_with_a_current_sdk(scripted):
    workers = {"workers": [{"name": "current", "olderSdk": False}]}
    result = scripted("cluster format 11 --dry-run", AT_LEVEL_10, workers, UPGRADED, ONE_TENANT)
    assert "found no worker" in result.stdout and "current" not in result.stdout
    assert "incomplete" not in result.stdout


def test_work_waits_for_the_raise_and_spends_no_delivery(processes, tmp_path):
    broker, log = broker_at_level_10(processes), tmp_path / "stderr"
    broker.push("q", [1])
    with Endpoint(lambda request: (200, b"", {})) as endpoint, log.open("w") as errors:
        command = [os.environ["QUEENCTL"], "work", "q", "--url", endpoint.url]
        environment = processes.environment({"QUEEN_SERVER": broker.url})
        program = Program(command, tmp_path / "stdout", env=environment, stderr=errors)
        processes.callback(program.close)
        eventually(lambda: COMMAND in log.read_text())
        assert not endpoint.requests
        broker.api("admin/format", {"level": 11})
        [attempt] = map(json.loads, eventually(program.lines))
    assert (attempt["outcome"], attempt["deliveryAttempt"]) == ("completed", 1)
    assert log.read_text().count(COMMAND) == 1
