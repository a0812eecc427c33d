"""The history of an archive, and forks of it."""

import json
import os
import subprocess

import pytest
from payments import TENANT, balance, items, put, start_ledger
from queen_testing import JWT_SECRET, Broker, Connection, eventually, free_port
from queen_testing.credentials import hs256_token

from queen_sdk import Queen, declare_workflow, testing


def ack(node, message, status, **fields):
    names = "transactionId", "partitionId", "leaseId", "consumerGroup"
    node.api("ack", {name: message[name] for name in names} | {"status": status} | fields)


def test_every_kind_of_change_is_printed(archive, processes):
    node = archive.start_node(QUEEN_CLOCK="manual")
    node.configure("work", retryDelay=0)
    node.push("work", [{"n": n} for n in range(1, 7)], "ada", headers={"h": "secret"})
    group = {"consumerGroup": "g", "subscriptionMode": "all", "batch": 1}
    for status in "failed", "retry", "completed", "dlq":
        ack(node, node.pop("work", **group)[0], status, error=f"secret {status}")
    node.pop("work", **group, autoAck="true")
    node.pop("work", **group)
    node.advance(3600_000)  # The lease expires.
    ack(node, node.pop("work", **group)[0], "completed")
    node.api("consumer-groups/g/queues/work/seek", {"toEnd": True})
    where = json.dumps([{"field": "data.n", "op": "in", "value": [2, 5]}])
    filtered = node.pop("work", consumerGroup="f", subscriptionMode="all", batch=9, where=where)
    ack(node, filtered[-1], "completed", through=True)
    timer = {"op": "schedule", "queue": "later", "delaySeconds": 1, "data": "secret"}
    node.api("timers", {"operations": [timer | {"timerKey": key} for key in ("a", "ada:b")]})
    node.request("DELETE", "timers/later/a")
    node.kv("put", "values", "adam", value="secret", ttlSeconds=1)
    node.advance(2000)
    eventually(lambda: not node.api("timers/later/ada:b")["found"])
    put(node, "adam", 9007199254740993)
    node.kv("delete", "values", "adam")
    lock = {"name": "lock", "owner": "o", "ttlSeconds": 60}
    for _ in range(2):
        held = node.api("locks", {"operations": [lock | {"op": "acquire"}]})["results"][0]
    node.api("locks", {"operations": [lock | {"op": "renew", "token": held["token"]}]})
    http = node.connection.http
    http.request("POST", "/api/v1/push", '{"items":[{"queue":"text","payload":[1.50,\n2]}]}')
    http.getresponse().read()
    node.stop()

    text, lines = archive.run("--history").stdout, archive.history()
    assert '"data":[1.50, 2]' in text
    acked = [f"{each['consumerGroup']}{each['data']['n']}" for each in items(lines, "acked")]
    assert acked == ["g1", "g3", "g4", "f2", "f5"]
    assert [
        (each["offset"], each["outcome"], each["error"]) for each in items(lines, "failed")
    ] == [
        (0, "retry", "secret failed"),
        (0, "retry", "secret retry"),
        (1, "dead_letter", "secret dlq"),
    ]
    assert {"moved", "cursor"} <= {event["kind"] for event in items(lines, "events")}
    actions = [each["action"] for each in items(lines, "timers")]
    assert actions == ["scheduled", "scheduled", "cancelled", "fired"]
    assert [(key.get("before"), key.get("after")) for key in items(lines, "keys")] == [
        (None, "secret"),
        (None, 9007199254740993),
        (9007199254740993, None),
        (None, {"owner": "o"}),
    ]
    of_ada = archive.history("--entity", "ada")
    assert items(of_ada, "keys") == [] and len(items(of_ada, "timers")) == 3
    bare = archive.history("--no-values")
    assert len(bare) == len(lines) and "secret" not in str(bare)
    shown = processes.queenctl(archive, "archive", "history", stdin=text)
    assert shown.returncode == 0 and "values/adam 9007199254740993 -> (absent)" in shown.stdout
    cut = processes.queenctl(archive, "archive", "history", stdin=text.splitlines()[0])
    assert cut.returncode == 2 and "incomplete" in cut.stderr


def test_an_operator_is_named_for_keys_jobs_and_workflow_runs(archive):
    node = archive.start_node(JWT_SECRET=JWT_SECRET)
    node.configure("jobs", unordered=True)
    node.api("push", {"items": [{"queue": "jobs", "transactionId": "job", "payload": 1}]})
    [job] = node.api("jobs/jobs")["jobs"]
    operator = hs256_token(JWT_SECRET, sub="olga", role="admin")
    order = declare_workflow("order")
    with Queen(node.url, handle_signals=False, bearer_token=node.token) as queen:
        queen.workflow(order).start("7", {})
    with Queen(node.url, handle_signals=False, bearer_token=operator) as queen:
        queen.workflow(order).terminate("7")
    node.connection.headers["Authorization"] = f"Bearer {operator}"
    node.kv("put", "values", "ada", value=1, forever=True)
    assert node.request("DELETE", f"jobs/jobs/{job['name']}")[0] == 200
    node.stop()
    *terminated, written, cancelled = [line for line in archive.history() if line["who"] == "olga"]
    assert "terminate" in str(terminated) and written["keys"][0]["key"] == "ada"
    assert "cancelled" in [event["kind"] for event in cancelled["events"]]


def test_repairs_of_a_workflow_queue_are_printed_without_internal_rows(archive):
    node = archive.start_node()
    timer = {"op": "schedule", "queue": "wf.order", "timerKey": "t", "delaySeconds": 3600}
    node.api("timers", {"operations": [timer | {"data": 1}]})
    node.request("DELETE", "timers/wf.order/t")
    node.push("wf.order", [2])
    ack(node, message := node.pop("wf.order")[0], "dlq")
    path = "messages/{partitionId}/{transactionId}".format(**message)
    assert node.request("DELETE", path)[0] == 200
    node.stop()
    lines = archive.history()
    assert [each["action"] for each in items(lines, "timers")] == ["scheduled", "cancelled"]
    assert "dead letter" in str(items(lines, "events"))
    assert items(lines, "keys") == []


def test_resumed_exports_concatenate_to_the_whole(frozen):
    whole = frozen.history()
    *first, end = frozen.run("--history", "--until", whole[-4]["at"]).stdout.splitlines()
    flags = [f"--after-entry={each['group']}:{each['entry']}" for each in json.loads(end)["end"]]
    assert [*map(json.loads, first), *frozen.history(*flags)] == whole
    assert frozen.history("--after-entry", "{group}:{entry}".format(**whole[2])) == whole[3:]
    assert frozen.history("--from", whole[3]["at"]) == whole[3:]
    assert frozen.history("--tenant", TENANT) == [line for line in whole if line["group"] == 1]


def test_a_closed_output_ends_the_history_quietly(frozen):
    reader, writer = os.pipe()
    os.close(reader)
    command = frozen.command("--history", LOG_LEVEL="warn")
    result = subprocess.run(**command, stdout=writer, stderr=subprocess.PIPE)
    os.close(writer)
    assert (result.returncode, result.stderr, list(frozen.scratch.iterdir())) == (1, b"", [])


def test_a_fork_repeats_a_bug_a_week_later(archive):
    def buggy(cents):
        return abs(cents)

    node = archive.start_node(QUEEN_CLOCK="manual")
    with Queen(node.url, handle_signals=False) as queen:
        start_ledger(queen, buggy, batch=1)
        node.push("payments", [500, -200], "ada")
        eventually(lambda: balance(node, "ada") == 700)
    node.advance(7 * 86400_000)
    put(node, "later", 1)
    assert balance(node, "ada") == 0  # It has expired.
    node.stop()
    lines = archive.history("--entity", "ada")
    [wrong] = [
        line for line in lines if [each["data"] for each in items([line], "acked")] == [-200]
    ]
    fork = testing.Fork(archive.path, before_entry=wrong["entry"])
    for cents_of, expected in (buggy, 700), (int, 300):
        with testing.Broker(fork=fork, settle_timeout="60s") as broker:
            start_ledger(broker.client(), cents_of)
            broker.settle()
            assert broker.state("accounts", "ada") == {"balance": expected}
            assert wrong["pushed"][0]["data"]["key"] in str(broker.messages("receipts"))
    popped = start_fork(archive, "--before-entry", wrong["entry"]).call(
        "pop/queue/payments", consumerGroup="ledger"
    )
    assert [(each["data"], each["deliveryAttempt"]) for each in popped["messages"]] == [(-200, 1)]


def start_fork(archive, *flags):
    command = archive.command("--fork", *flags)
    process = archive.processes.start(*command["args"], **command["env"])
    connection = Connection(int(eventually(process.lines)[0].removeprefix("PORT=")))
    eventually(lambda: connection.attempt("/health")[0] == 200)
    return connection


def test_a_fork_shows_its_source_has_its_time_and_does_not_boot_as_a_node(frozen, processes, capfd):
    previous, line = [each for each in frozen.history() if each["group"] == 0][-2:]
    fork = start_fork(frozen, "--before-entry", f"0:{line['entry']}")
    assert "listens on 127.0.0.1:" in capfd.readouterr().err
    source = {name: line[name] for name in ("cluster", "group", "entry")}
    assert fork.call("/health")["fork"] == source
    assert previous["at"] <= fork.call("admin/clock", {"advanceMs": 0})["now"] <= line["at"]
    node = Broker(processes, wait=False, quiet=True, QUEEN_RAFT_DIR=str(frozen.restored))
    assert node.process.exit_code() == 1 and "belongs to a fork" in node.process.output.read_text()


@pytest.mark.parametrize(
    "name, value",
    [
        ("QUEEN_RAFT_PEERS", "1=127.0.0.1:{port}/127.0.0.1:{port}"),
        ("QUEEN_RAFT_JOIN", "true"),
        ("QUEEN_ARCHIVE_DIR", "{folder}/other"),
        ("QUEEN_BIND_ADDR", "0.0.0.0"),
        ("JWT_JWKS_URL", "http://127.0.0.1:{port}/keys"),
    ],
)
def test_a_fork_refuses_settings_that_connect_it(archive, processes, name, value):
    # The archive is empty, so no node could start even without the guard.
    value = value.format(port=free_port(processes), folder=processes.folder)
    valid = {"JWT_SECRET": JWT_SECRET, "JWT_AUDIENCE": "queen"}
    assert name in archive.run("--fork", status=1, **valid, **{name: value}).stderr.splitlines()[-1]
