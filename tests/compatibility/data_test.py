"""This build opens all frozen data, and responds as the release did, at levels 10 and 11."""

import re
from dataclasses import replace

import frozen
import pytest
from frozen import CLUSTERS, FIRST, ITEMS, NEWEST_LEVEL, ROOT, SERVING_LEVEL
from queen_testing import Broker, eventually
from scripts import MISSING, changes, read_exchanges

MEMBERS, OPTIONS = "|".join(frozen.REMOVED_MEMBERS), "|".join(frozen.REMOVED_OPTIONS)
REMOVED = re.compile(rf".*\.({MEMBERS})|.*\.(options|queueConfig)\.({OPTIONS})")
CORRECTIONS = re.findall(r"(?m)^(\w+) (\S+) (\S+)$", (ROOT / "corrections.txt").read_text())
FIRST_CLUSTER = FIRST / "3afc830-cluster.tar.zst"
TENANTS = [f"0a000000-0000-4000-8000-00000000000{number}" for number in range(3)]
ONE_GROUP_PER_TENANT = {
    "QUEEN_TENANCY_HEADER": "true",
    "QUEEN_KV_TRUSTED_PROXY": "true",
    "QUEEN_RAFT_GROUPS": str(len(TENANTS)),
    "QUEEN_TENANT_GROUPS": ",".join(f"{tenant}={group}" for group, tenant in enumerate(TENANTS)),
}
# Data that was held below the given level lacks the group or the queue of one of these questions.
# The question then creates it, so at level 11 it must state the default that the release had.
CREATES_GROUP_BELOW = {"ae4b688:73": 3, "81fff62:48": 3, "81fff62:50": 7, "9f6035b:39": 8}
CREATES_QUEUE_BELOW = {"ae4b688:56": 3}
each_level = pytest.mark.parametrize("level", [SERVING_LEVEL, NEWEST_LEVEL])


def each_file(kind, *others):
    paths = [*others, *(item.data for item in ITEMS if item.kind == kind)]
    return pytest.mark.parametrize("packed", paths, ids=lambda path: "/".join(path.parts[-2:]))


def with_default_backoff(value):
    """The raise to level 11 gives the default backoff to every queue without a retry delay."""
    if isinstance(value, list | tuple):
        return [with_default_backoff(each) for each in value]
    if not isinstance(value, dict):
        return value
    if value.get("retryDelay") == 0:
        return value | {"retryDelay": 1000, "retryBackoff": 2, "retryDelayMax": 300_000}
    return {name: with_default_backoff(each) for name, each in value.items()}


def with_released_defaults(question, item):
    if item.level < CREATES_GROUP_BELOW.get(question.name, 0):
        return replace(question, request=question.request + "&subscriptionMode=new")
    if item.level < CREATES_QUEUE_BELOW.get(question.name, 0):
        return replace(question, body=question.body[:-1] + ',"options":{"retryLimit":3}}')
    return question


def unexpected_changes(expected, actual, values, level):
    if level == NEWEST_LEVEL:
        expected = with_default_backoff(expected)
    found = changes(expected, actual, values)
    return [(at, text) for at, text in found if not (text == MISSING and REMOVED.fullmatch(at))]


def restart_at(nodes, level):
    """Checks that the start has raised the level to 10. The next start reads what it stored."""
    assert [frozen.level_of(node) for node in nodes] == [SERVING_LEVEL] * len(nodes)
    if level != SERVING_LEVEL:
        frozen.raise_level(nodes, level)
    for node in nodes:
        node.kill()
    for node in nodes:
        node.start()
    assert [frozen.level_of(node.wait_until_healthy()) for node in nodes] == [level] * len(nodes)


def check_first_answers(node, values, skipped_case="", **headers):
    """For data of the first script alone, whose responses are the same in every release."""
    level = frozen.level_of(node)
    for step in read_exchanges(FIRST / "answers.txt"):
        if step.case != skipped_case:
            response = step.send(node, values, frozen.client_headers(node) | headers)
            found = unexpected_changes(step.expectation(values), response, values, level)
            assert found == [], step.name


def check_accepts_writes(writer, reader, level):
    writer.push("written", [1])
    assert [message["data"] for message in reader.pop("written")] == [1]
    assert frozen.level_of(writer) == level


def settle(nodes):
    """Waits until the preferred node leads, so that no handover interrupts the questions."""
    for node in nodes:
        node.wait_until_healthy()

    def names_first(node):
        return node.health()["raft"]["groups"][0]["leader"] == 1

    def is_settled():
        nodes[0].connection.attempt("admin/groups/0/transfer", {"to": 1})
        return all(map(names_first, nodes)) and nodes[0].connection.attempt("/health")[0] == 200

    eventually(is_settled, "node 1 leads")


def test_the_table_lists_all_frozen_data():
    others = {"archive.tar.zst", "inbox.tar.zst", "runs.tar.zst"}
    files = {path for path in ROOT.glob("**/*.tar.zst") if path.name not in others}
    assert files == {item.data for item in ITEMS}


@each_level
@pytest.mark.parametrize("item", [item for item in ITEMS if item.kind not in CLUSTERS], ids=str)
def test_a_directory_or_its_restore_gives_the_responses_of_the_release(processes, item, level):
    directory = frozen.data_directory(processes, item, item.data)
    node = Broker(processes, QUEEN_RAFT_DIR=str(directory), **item.settings)
    restart_at([node], level)
    values, answers = item.read_recording()
    questions = item.questions(values)
    if level == NEWEST_LEVEL:
        questions = [with_released_defaults(question, item) for question in questions]
    corrections = {(name, at) for release, name, at in CORRECTIONS if release == item.release}
    responses = frozen.ask(node, questions, values)
    used, uncorrected = set(), []
    for question, (line, *answer), response in zip(questions, answers, responses, strict=True):
        assert question.name.endswith(f":{line}")
        for location, text in unexpected_changes(answer, response, {}, level):
            rows = {
                (n, at) for n, at in corrections if n == question.name and location.startswith(at)
            }
            used |= rows
            if not rows:
                uncorrected.append(f"{question.name} {location} {text}")
    assert not uncorrected, "\n".join(uncorrected)
    if item.kind == "stopped" and not item.hold:
        assert used == corrections, "a correction matches no difference"
    check_accepts_writes(node, node, level)


@each_level
@pytest.mark.parametrize("kind", ["stopped", "killed", "groups"])
def test_a_directory_of_the_first_release_gives_its_responses(processes, kind, level):
    data = frozen.unpack(processes, FIRST / f"3afc830-{kind}.tar.zst")
    values = frozen.read_values(data)
    settings = ONE_GROUP_PER_TENANT if kind == "groups" else {}
    node = Broker(processes, QUEEN_RAFT_DIR=str(data), **settings)
    restart_at([node], level)
    for number, captured in values.items():
        tenant = {"x-queen-tenant": TENANTS[number]} if settings else {}
        check_first_answers(node, captured, **tenant)
        node.connection.headers |= tenant
        check_accepts_writes(node, node, level)


@each_file("cluster", FIRST_CLUSTER)
def test_a_majority_of_a_cluster_serves_and_the_third_node_follows(processes, packed):
    data = frozen.unpack(processes, packed)
    (values,) = frozen.read_values(data).values()
    *majority, third = frozen.member_settings(processes, data)
    nodes = [Broker(processes, wait=False, **member) for member in majority]
    settle(nodes)
    check_first_answers(nodes[1], values)
    late = Broker(processes, **third)
    check_accepts_writes(late, nodes[0], SERVING_LEVEL)


@each_file("cluster", FIRST_CLUSTER)
def test_a_whole_cluster_gives_its_responses_after_the_raise(processes, packed):
    data = frozen.unpack(processes, packed)
    (values,) = frozen.read_values(data).values()
    nodes = [
        Broker(processes, wait=False, **each) for each in frozen.member_settings(processes, data)
    ]
    settle(nodes)
    restart_at(nodes, NEWEST_LEVEL)
    settle(nodes)
    check_first_answers(nodes[2], values)
    check_accepts_writes(nodes[1], nodes[2], NEWEST_LEVEL)


@each_level
@each_file("recovery")
def test_an_unfinished_forced_recovery_can_be_finished(processes, packed, level):
    data = frozen.unpack(processes, packed)
    (values,) = frozen.read_values(data).values()
    members = frozen.member_settings(processes, data)
    nodes = [Broker(processes, wait=False, QUEEN_RAFT_RECOVER="true", **each) for each in members]
    settle(nodes)
    for node in nodes:
        del node.settings["QUEEN_RAFT_RECOVER"]
    restart_at(nodes, level)
    settle(nodes)
    check_first_answers(nodes[2], values, skipped_case="keys and their versions")
    kept = nodes[2].kv("get", "n", "count")
    assert (kept["value"], str(kept["version"])) == (5, values["v3"])
    # The lost nodes may have issued further versions as lock tokens.
    assert nodes[2].kv("put", "n", "fresh", value=1, forever=True)["version"] > 10**9
    check_accepts_writes(nodes[1], nodes[2], level)
