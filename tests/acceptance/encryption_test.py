"""The switch that encrypts all data: what is on disk, rotation, and a key that is missing."""

import asyncio
import collections
import concurrent.futures
import os
import pathlib
import re
import secrets
import subprocess
import threading

import pytest
from queen_testing import FULL_SIZE, JWT_SECRET, LEVEL_HEADER, Broker, eventually, free_port, token
from queen_testing.archive import Archive
from queen_testing.credentials import hs256_token
from queen_testing.faulty_broker import FaultyBroker
from queen_testing.releases import broker_at_level_10

from queen_sdk import AsyncQueen, Queue, State, workflow

OLD_KEY, NEW_KEY = "0a" * 32, "0b" * 32
KINDS = ("messages", "deadLetters", "timers", "values", "replies", "traces")
ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"
BLANK_BLOCK = bytes(1 << 16)


def enable(node):
    return node.request("POST", "admin/encryption", {"all": True})


def scan(node):
    return node.api("admin/encryption/scan", {})


def usage(node, role):
    return next(key for key in scan(node)["keys"] if key["role"] == role)


def wait_for_rewrite(node):
    def is_rewritten():
        is_active = all(key["role"] == "own" for key in scan(node)["keys"] if key["activeGroups"])
        return is_active and node.api("admin/encryption")["rewrite"]["done"]

    eventually(is_rewritten, "all values are rewritten", pause_max_s=0.5)


def restart(node, own, accepted="", **overrides):
    node.settings.update(QUEEN_ENCRYPTION_KEY=own, QUEEN_ENCRYPTION_KEY_ACCEPTED=accepted)
    node.restart(**overrides)
    node.wait_until_healthy()


def put(node, ns, key, value):
    return node.kv("put", ns, key, value=value, forever=True)


def keyed_read(node, ns, key):
    """Its stored reply contains the value."""
    connection = node.connect()
    connection.headers["Idempotency-Key"] = "read"
    write = {"op": "incr", "ns": "reads", "key": "count", "delta": 1, "forever": True}
    return connection.request("transaction", {"kv": [write, {"op": "get", "ns": ns, "key": key}]})


def queenctl(node, *arguments, **options):
    command = [os.environ["QUEENCTL"], "--server", node.url, *arguments]
    return subprocess.run(command, capture_output=True, text=True, **options)


def decoded(path):
    """The entries of an archive file, or the rows of the store whose CURRENT file this is."""
    if path.suffix == ".qlog":
        content = path.read_bytes()
        start = content.index(ZSTD_MAGIC)
        return subprocess.check_output(["zstd", "-d"], input=content[start:-64])
    if path.name == "CURRENT":
        command = ["ldb", f"--db={path.parent}", "--try_load_options=false", "--hex", "scan"]
        rows = subprocess.check_output(command, text=True)
        assert rows or path.parent.name == "history", path  # The history of metrics starts empty.
        return bytes.fromhex("".join(re.findall("0x([0-9A-F]*)", rows)))
    with path.open("rb") as file:  # Most of a log segment is blank.
        return b"".join(filter(BLANK_BLOCK.__ne__, iter(lambda: file.read(len(BLANK_BLOCK)), b"")))


def found_in(folder, markers):
    """Obsolete rows are not decoded, and compression may split a marker, so a quarter counts."""
    content = b"".join(decoded(path) for path in pathlib.Path(folder).rglob("*") if path.is_file())
    return {
        kind
        for kind, marker in markers.items()
        if any(marker[start:][:12].encode() in content for start in range(0, 48, 12))
    }


def new_markers(kinds):
    return {kind: secrets.token_urlsafe(36) for kind in kinds.split()}


async def run_workflow(node, argument, result):
    @workflow("echo")
    async def echo(ctx, received):
        return [received, await ctx.run("compute", lambda step: result)]

    async with AsyncQueen(node.url, handle_signals=False) as queen:
        runs = queen.workflow(echo)
        await runs.worker().start()
        return await runs.execute("run", argument)


def store_from_snapshot(node):
    """Starts the stopped node, and returns the store that a new learner receives from it."""
    own, raft, http = (f"127.0.0.1:{free_port(node.processes)}" for _ in range(3))
    node.settings |= {
        "QUEEN_RAFT_NODE_ID": "1",
        "QUEEN_RAFT_PEERS": f"1={own}/127.0.0.1:{node.port}",
    }
    # After a forced recovery, the log cannot serve a new member.
    node.start(QUEEN_RAFT_RECOVER="true", QUEEN_ARCHIVE_DIR="")
    settings = {"QUEEN_RAFT_NODE_ID": "2", "QUEEN_RAFT_PEERS": f"2={raft}/{http}"}
    settings |= {"QUEEN_RAFT_JOIN": "true", "PORT": http.split(":")[1]}
    learner = Broker(node.processes, wait=False, QUEEN_ENCRYPTION_KEY=OLD_KEY, **settings)
    eventually(learner.health)
    member = {"id": 2, "raft": raft, "http": http}
    node.wait_until_healthy().add_learner(member)
    node.wait_for_log("has a copy of this node")
    learner.wait_until_healthy().stop()
    return max(pathlib.Path(learner.settings["QUEEN_RAFT_DIR"]).glob("group-0.*"))


@pytest.mark.parametrize("enabled", [True, False])
def test_markers_reach_the_disk_only_without_the_switch(processes, tmp_path, enabled):
    archive = Archive(processes)
    node = archive.start_node(quiet=True, QUEEN_ENCRYPTION_KEY=OLD_KEY, LOG_LEVEL="debug")
    if enabled:
        assert enable(node) == (200, {"all": True})
    markers = new_markers("value message dead timer trace input result")
    value = markers["value"]
    put(node, "accounts", "ada", value)
    node.push("payments", [markers["message"], markers["dead"]], "ada")
    timer = {"op": "schedule", "queue": "later", "timerKey": "ada", "txn": "t", "delayMs": 10**7}
    node.api("timers", {"operations": [{**timer, "payload": [markers["timer"]]}]})
    batch = node.api("pop/queue/payments", batch=2, state="accounts")
    ids = {name: batch["messages"][1][name] for name in ("transactionId", "partitionId")}
    node.api("traces", {**ids, "data": {"text": markers["trace"]}})
    node.api("ack", {**ids, "leaseId": batch["leaseId"], "status": "dlq", "through": True})
    arguments = [markers["input"], markers["result"]]
    assert asyncio.run(run_workflow(node, *arguments)) == arguments

    reads = [
        batch,
        node.value("accounts", "ada"),
        node.api("kv", {"operations": [{"op": "getPrefix", "ns": "accounts", "prefix": "a"}]}),
        node.kv("put", "accounts", "ada", value=0, expect=0, forever=True),
        node.api("kv/watch", {"ns": "accounts", "prefix": ""}),
        node.api("resources/kv/list", {"namespace": "accounts"}),
        keyed_read(node, "accounts", "ada"),
        keyed_read(node, "accounts", "ada"),
    ]
    assert [read for read in reads if value not in str(read)] == []
    assert node.value("reads", "count") == 1
    entity = str(node.api("entities/ada"))
    assert all(markers[kind] in entity for kind in ("value", "message", "dead", "timer"))
    assert markers["trace"] in str(node.api("traces/{partitionId}/{transactionId}".format(**ids)))
    own, plaintext = usage(node, "own"), scan(node)["plaintext"]
    for kind in KINDS:
        assert (own[kind] > 0, plaintext[kind] > 0) == (enabled, not enabled), kind

    node.api("admin/backups", {"to": str(tmp_path / "backup")})
    node.stop()
    data = pathlib.Path(node.settings["QUEEN_RAFT_DIR"])
    expected = set() if enabled else set(markers)
    for folder in (data / "log", data / "group-0", tmp_path / "backup", archive.path):
        assert found_in(folder, markers) == expected, folder
    assert not any(marker in node.process.output.read_text() for marker in markers.values())
    assert found_in(store_from_snapshot(node), markers) == expected


def test_the_switch_needs_a_valid_body_and_a_key(processes):
    node = Broker(processes)
    for body in ({"all": False}, {}, [], {"all": "true"}, {"all": True, "tenant": "a"}):
        assert node.request("POST", "admin/encryption", body)[0] == 400
    status, body = enable(node)
    assert (status, body["error"]) == (409, "node 1 has no QUEEN_ENCRYPTION_KEY")
    assert not node.api("admin/encryption")["all"]
    restart(node, OLD_KEY)
    assert enable(node) == enable(node) == (200, {"all": True})
    eventually(lambda: len(node.api("events", kind="encryption")["events"]) == 1)


def test_no_group_encrypts_while_a_member_does_not_accept_a_key(deploy):
    cluster = deploy(3, QUEEN_ENCRYPTION_KEY=OLD_KEY, QUEEN_RAFT_GROUPS="3")
    first, _, third = cluster.nodes
    for own, accepted, reason in [("", "", "node 3 has no"), (NEW_KEY, OLD_KEY, "of node 3")]:
        restart(third, own, accepted)
        eventually(lambda: reason in enable(first)[1]["error"], reason)
    assert usage(first, "own")["activeGroups"] == 0


@pytest.mark.parametrize("key", ["", NEW_KEY])
def test_no_queue_is_encrypted_while_a_member_lacks_the_key(deploy, key):
    cluster = deploy(3, QUEEN_ENCRYPTION_KEY=OLD_KEY)
    first, _, third = cluster.nodes
    body = {"queue": "cards", "options": {"encryptionEnabled": True}}
    restart(third, key)
    eventually(lambda: "node 3" in enable(first)[1]["error"])
    status, response = first.request("POST", "configure", body)
    assert status == 400 and "QUEEN_ENCRYPTION_KEY" in response["error"]
    restart(third, OLD_KEY)
    eventually(lambda: first.request("POST", "configure", body)[0] == 200)
    cluster.wait_until_healthy()


def test_queues_report_the_switch_and_limits_count_plaintext(processes):
    node = Broker(processes, QUEEN_ENCRYPTION_KEY=OLD_KEY)
    node.configure("orders")
    enable(node)
    assert node.api("resources/queues/orders")["options"]["encryptionEnabled"]
    configured = node.api("configure", {"queue": "orders", "options": {"encryptionEnabled": False}})
    assert configured["options"]["encryptionEnabled"] and "no effect" in configured["warnings"][0]
    document = "kind: Queue\nname: orders\nconfig: {encryptionEnabled: false}\n"
    assert "unchanged" in queenctl(node, "apply", "--dry-run", "-f", "-", input=document).stdout
    assert put(node, "large", "key", "x" * (65536 - 2))["applied"]
    results = [node.kv("incr", "stock", "key", delta=2, max=5, forever=True) for _ in range(3)]
    assert [(each["applied"], each["value"]) for each in results] == [
        (True, 2),
        (True, 4),
        (False, 4),
    ]


def test_status_fails_until_plaintext_and_the_old_key_are_gone(processes):
    node = Broker(processes, QUEEN_ENCRYPTION_KEY=OLD_KEY, QUEEN_CLOCK="manual")

    def problems():
        status = queenctl(node, "encryption", "status")
        assert status.returncode == (1 if status.stderr else 0)
        return status.stderr

    assert "encryption enable" in problems()
    keyed_read(node, "accounts", "ada")
    enabled = queenctl(node, "encryption", "enable")
    assert enabled.returncode == 0 and "filters of consumer groups" in enabled.stderr
    wait_for_rewrite(node)
    assert "plaintext data remains" in problems()
    node.advance(3_600_000)
    eventually(lambda: not problems(), "the stored reply has expired")
    node.push("orders", [1])
    restart(node, NEW_KEY, OLD_KEY)
    wait_for_rewrite(node)
    assert f"accepted key {usage(node, 'accepted')['id']}" in problems()
    node.request("DELETE", "resources/queues/orders")
    eventually(lambda: not problems(), "the old key is unused")


def test_no_file_has_earlier_plaintext_once_the_status_succeeds(processes, tmp_path):
    node = Broker(processes, QUEEN_ENCRYPTION_KEY=OLD_KEY, QUEEN_CLOCK="manual")
    markers = new_markers("value large deleted message")
    put(node, "accounts", "value", markers["value"])
    put(node, "accounts", "large", markers["large"] + secrets.token_urlsafe(40_000))
    put(node, "accounts", "deleted", markers["deleted"])
    node.push("orders", [markers["message"] + secrets.token_urlsafe(100_000)])
    node.configure("kept", encryptionEnabled=True)
    node.push("kept", ["x" * 100_000])  # It shares a blob file with the plaintext.
    node.api("admin/backups", {"to": str(tmp_path / "before")})
    assert found_in(tmp_path / "before", markers) == set(markers)
    node.kv("delete", "accounts", "deleted")
    node.request("DELETE", "resources/queues/orders")
    enable(node)
    node.advance(3_600_000)
    eventually(lambda: queenctl(node, "encryption", "status").returncode == 0, "all is purged")
    node.api("admin/backups", {"to": str(tmp_path / "after")})
    node.kill()
    data = pathlib.Path(node.settings["QUEEN_RAFT_DIR"])
    for folder in data / "log", data / "group-0", tmp_path / "after":
        assert found_in(folder, markers) == set(), folder
    node.start()
    assert node.wait_until_healthy().value("accounts", "value") == markers["value"]
    assert node.payloads("kept", "kept") == ["x" * 100_000]


def test_no_member_or_new_backup_has_earlier_plaintext(deploy, tmp_path):
    cluster = deploy(3, create=FaultyBroker, QUEEN_ENCRYPTION_KEY=OLD_KEY, QUEEN_RAFT_GROUPS="2")
    markers = new_markers("value large deleted")
    first = cluster.nodes[0]

    def write(operation, key, **fields):
        """A busy machine can cause an election at any time."""
        body = {"operations": [{"op": operation, "ns": "accounts", "key": key, **fields}]}
        eventually(lambda: first.connection.attempt("kv", body)[0] == 200)

    for key, marker in markers.items():
        padding = secrets.token_urlsafe(40_000) if key == "large" else ""
        write("put", key, value=marker + padding, forever=True)
    write("delete", "deleted")
    folders = [pathlib.Path(node.settings["QUEEN_RAFT_DIR"]) for node in cluster.nodes]
    for folder in folders:
        eventually(lambda: found_in(folder / "log", markers) == set(markers))
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.set("clock_ahead_s", 7200)  # The stored replies expire.
        node.start()
    cluster.wait_until_healthy()
    eventually(lambda: enable(first)[0] == 200)
    for node in cluster.nodes:
        eventually(lambda: queenctl(node, "encryption", "status").returncode == 0, "all is purged")
        folders.append(tmp_path / f"backup-{node.number}")
        eventually(lambda: node.request("POST", "admin/backups", {"to": str(folders[-1])})[0] < 300)
    for node in cluster.nodes:
        node.kill()
    for folder in folders:
        assert found_in(folder, markers) == set(), folder


def test_the_rewrite_pauses_at_the_disk_limit(processes):
    node = FaultyBroker(processes, QUEEN_ENCRYPTION_KEY=OLD_KEY, QUEEN_CLOCK="manual")
    put(node, "accounts", "ada", 100)
    node.kv("put", "sessions", "ada", value=1, ttlSeconds=3600)
    restart(node, OLD_KEY, QUEEN_RAFT_DISK_HIGH_PCT="85")
    node.set("disk_used_percent", 95)
    eventually(lambda: node.request("POST", "configure", {"queue": secrets.token_hex()})[0] == 507)
    assert enable(node)[0] == 200
    node.advance(7_200_000)
    eventually(lambda: scan(node)["plaintext"]["values"] == 1, "the janitor has swept the session")
    assert usage(node, "own")["values"] == 0
    node.set("disk_used_percent", 10)
    restart(node, OLD_KEY)
    wait_for_rewrite(node)
    assert usage(node, "own")["values"] == 1


def all_rows(node, ns):
    rows, after = {}, ""
    while after is not None:
        page = node.api("resources/kv/list", {"namespace": ns, "after": after, "limit": 1000})
        rows |= {row["key"]: row for row in page["rows"]}
        after = page["nextAfter"]
    return rows


def start_billing(queen, **options):
    @queen.worker(
        Queue("payments", **options),
        group="billing",
        state=State("accounts", 0, forever=True),
        lease="3s",
    )
    def bill(message, step):
        step.state += message.data

    bill.start()
    return bill


def test_the_switch_and_a_rotation_keep_balances_exact_through_leader_kills(deploy, connect):
    cluster = deploy(3, secure=True, QUEEN_ENCRYPTION_KEY=OLD_KEY, QUEEN_RAFT_GROUPS="3")
    node, queen = cluster.nodes[0], connect(cluster, retry_attempts=20)
    keys = 100_000 if FULL_SIZE else 1000

    def send(path, body):
        """A busy machine can cause an election at any time."""
        eventually(lambda: node.connection.attempt(path, body)[0] == 200, f"{path} succeeds")

    opening = {"op": "put", "ns": "accounts", "value": 100, "expect": 0, "forever": True}
    for first in range(0, keys, 50):
        send("kv", {"operations": [{**opening, "key": f"a{first + i}"} for i in range(50)]})
    eventually(lambda: len(all_rows(node, "accounts")) == keys)
    before = all_rows(node, "accounts")
    watch = {
        "ns": "accounts",
        "prefix": "",
        "after": max(row["version"] for row in before.values()),
    }
    send("kv/watch", {**watch, "timeoutMs": 1})
    writer = node.connect()
    writer.headers["Authorization"] = f"Bearer {token('read-write')}"
    assert writer.request("admin/encryption", {"all": True})[0] == 403

    paid, stopped = collections.Counter(), threading.Event()

    def pay():
        while not stopped.wait(0.002 if FULL_SIZE else 0.05):
            account = f"a{2 * secrets.randbelow(keys // 2)}"
            queen.queue("payments").partition(account).push([{"data": 1}])
            paid[account] += 1

    worker = start_billing(queen)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        payments = pool.submit(pay)
        try:
            eventually(lambda: enable(node)[0] == 200)
            cluster.kill_leader()
            for own, accepted in [(OLD_KEY, NEW_KEY), (NEW_KEY, OLD_KEY)]:
                for member in cluster.nodes:
                    restart(member, own, accepted)
            wait_for_rewrite(node)
        finally:
            stopped.set()
        payments.result()

    balances = {key: 100 + paid[key] for key in before}
    eventually(
        lambda: {key: row["value"] for key, row in all_rows(node, "accounts").items()} == balances,
        pause_max_s=1,
    )
    worker.stop()
    after, changed = all_rows(node, "accounts"), set()
    assert all(after[key] == before[key] for key in before if key not in paid)

    def watch_has_all_payments():
        page = node.connection.attempt("kv/watch", {**watch, "timeoutMs": 1000})[1]
        watch["after"] = page.get("next", watch["after"])
        changed.update(row["key"] for row in page.get("rows", []))
        return changed >= set(paid)

    eventually(watch_has_all_payments)
    assert changed == set(paid)
    for member in cluster.nodes:
        wait_for_rewrite(member)
        assert usage(member, "accepted")["values"] == scan(member)["plaintext"]["values"] == 0
    restart(node, NEW_KEY)
    assert all_rows(node, "accounts") == after


@pytest.fixture
def without_old_key(deploy):
    """The old key is removed after the rotation, but before the rewrite."""
    cluster = deploy(QUEEN_ENCRYPTION_KEY=OLD_KEY)
    node = cluster.nodes[0]
    enable(node)
    for key in ("ada", "bob", "cy"):
        put(node, "accounts", key, 100)
    keyed_read(node, "accounts", "ada")
    restart(node, NEW_KEY, OLD_KEY, QUEEN_RETENTION_INTERVAL_MS="600000")
    eventually(lambda: usage(node, "own")["activeGroups"])
    restart(node, NEW_KEY)
    eventually(lambda: node.api("admin/encryption")["rewrite"]["unreadable"] == 4)
    return cluster


def test_a_value_without_its_key_is_an_error_until_it_is_replaced(without_old_key):
    node = without_old_key.nodes[0]
    key_id = usage(node, "missing")["id"]
    node.push("payments", [1], "ada")
    incr = {"op": "incr", "ns": "accounts", "key": "ada", "delta": 1, "forever": True}
    other = {"op": "put", "ns": "other", "key": "key", "value": 1, "forever": True}
    for path, body in [
        ("kv/accounts/ada", None),
        ("kv", {"operations": [other, incr]}),
        ("kv", {"operations": [{"op": "getPrefix", "ns": "accounts", "prefix": "a"}]}),
        ("kv/watch", {"ns": "accounts", "prefix": ""}),
        ("transaction", {"kv": [other, incr]}),
        ("steps", {"steps": [{"kv": [other, incr]}]}),
        ("pop/queue/payments?state=accounts&autoAck=true", None),
        ("pop/queue/payments?state=accounts", None),
    ]:
        status, response = node.connection.request(path, body)
        assert status == 500 and key_id in str(response), path
    assert keyed_read(node, "accounts", "ada")[0] == 500
    assert node.value("other", "key") is None
    eventually(lambda: node.waiting("payments", "__QUEUE_MODE__")[0]["state"] == "ready")
    for auto_ack in True, False:
        following = {"queue": "payments", "state": "accounts", "autoAck": auto_ack}
        steps = node.api("steps", {"steps": [{"kv": [other]}], "next": following})
        assert steps["results"][0]["success"] and key_id in str(steps["next"])
    assert eventually(lambda: node.pop("payments"))[0]["deliveryAttempt"] == 1

    for row in (all_rows(node, "accounts")["ada"], *node.api("entities/ada")["encryptedKeys"]):
        assert row["encrypted"] and "value" not in row
    assert put(node, "accounts", "ada", 5)["applied"] and node.value("accounts", "ada") == 5
    assert node.kv("delete", "accounts", "bob")["applied"]


def test_pops_consume_nothing_that_they_cannot_decrypt(without_old_key):
    node = without_old_key.nodes[0]
    node.push("named", [1], "ada")
    named = node.connect()
    named.headers |= {"Queen-Pop-Id": "one", **LEVEL_HEADER}
    assert named.request("pop/queue/named?state=accounts&leaseSeconds=600")[0] == 500
    eventually(lambda: node.connection.call("pop/queue/named"), "the lease is released")

    node.push("unleased", [2], "ada")
    restart(node, OLD_KEY, NEW_KEY)
    wait_for_rewrite(node)
    restart(node, OLD_KEY)
    assert node.connection.request("pop/queue/unleased?autoAck=true")[0] == 500
    restart(node, OLD_KEY, NEW_KEY)
    assert node.connection.call("pop/queue/unleased")["messages"][0]["data"] == 2


def test_a_follower_without_the_key_delivers_what_its_pop_has_committed(deploy):
    cluster = deploy(3, QUEEN_ENCRYPTION_KEY=OLD_KEY, QUEEN_ENCRYPTION_KEY_ACCEPTED=NEW_KEY)
    eventually(lambda: enable(cluster.nodes[0])[0] == 200)
    cluster.leader().push("unleased", [1, 2])
    for node in cluster.nodes:
        restart(node, NEW_KEY, OLD_KEY, clean=True)
    follower = cluster.nodes[-1]
    eventually(lambda: usage(follower, "own")["activeGroups"])

    def restarts_as_follower():
        restart(follower, NEW_KEY, clean=True, QUEEN_RAFT_ELECTION_MS="30000")
        return cluster.leader() is not follower

    eventually(restarts_as_follower)
    cluster.settle_leadership()  # A transfer can lose the batch of an autoAck pop.
    assert follower.pop("unleased", batch=1, autoAck="true")[0]["data"] == 1
    step = {"kv": [{"op": "delete", "ns": "other", "key": "key"}]}
    steps = follower.api("steps", {"steps": [step], "next": {"queue": "unleased", "autoAck": True}})
    assert steps["next"]["messages"][0]["data"] == 2


def test_deleted_values_no_longer_count_as_unreadable(without_old_key):
    node = without_old_key.nodes[0]
    restart(node, NEW_KEY, QUEEN_CLOCK="manual")

    def unreadable():
        node.advance(300_000)
        return node.api("admin/encryption")["rewrite"]["unreadable"]

    for key, remaining in ("ada", 3), ("bob", 2):
        node.kv("delete", "accounts", key)
        eventually(lambda: unreadable() == remaining)


def test_workers_wait_for_a_missing_key_and_lose_nothing(without_old_key, connect):
    node, queen = without_old_key.nodes[0], connect(without_old_key)
    strict = {"retry_limit": 0, "delivery_limit": 3}

    @queen.worker(Queue("increments", **strict), group="billing", lease="3s")
    def increment(message, step):
        step.kv.incr("accounts", "bob", message.data, forever=True)

    @queen.worker(Queue("copies", **strict), group="billing", lease="3s")
    def copy(message, step):
        step.kv.put("accounts", "cy", step.kv.get("accounts", "cy") + message.data, forever=True)

    increment.start()
    copy.start()
    workers = {"payments": start_billing(queen, **strict), "increments": increment, "copies": copy}
    for queue, worker in workers.items():
        node.push(queue, [1], "ada")
        eventually(lambda: not worker.health().connected, f"{queue} has an outage")
    restart(node, NEW_KEY, OLD_KEY)
    eventually(lambda: [row["value"] for row in all_rows(node, "accounts").values()] == [101] * 3)
    assert not any(node.dead_letters(queue) for queue in workers)
    wait_for_rewrite(node)


def store_texts(node, markers):
    """Stores each marker as a header or an error text. Returns the reads that show them."""

    def fail(queue, status, error):
        [message] = node.pop(queue, consumerGroup="g", subscriptionMode="all", batch=1)
        ids = {name: message[name] for name in ("transactionId", "partitionId", "leaseId")}
        node.api("ack", ids | {"consumerGroup": "g", "status": status, "error": error})
        return message

    header, dead, retry, job, timer = markers.values()
    node.configure("jobs", unordered=True)
    node.configure("retried", retryDelay=600_000, retryDelayMax=600_000)
    for queue in "dead", "retried", "jobs":
        node.push(queue, [1], "ada", transactionId="1", headers={"secret": header})
    message = fail("dead", "dlq", dead)
    assert message["headers"] == {"secret": header}
    fail("retried", "failed", "\x02" + retry)  # starts like ciphertext
    fail("jobs", "dlq", job)
    schedule = {
        "op": "schedule",
        "queue": "later",
        "timerKey": "ada",
        "delayMs": 10**7,
        "data": 1,
    }
    node.api("timers", {"operations": [schedule | {"headers": {"secret": timer}}]})
    fetch = {"entries": [{"queue": "dead", "partition": "ada", "offset": 0}]}
    return [
        ("dlq?queue=dead", None, [header, dead]),
        ("messages/{partitionId}/{transactionId}".format(**message), None, [header, dead]),
        (f"messages?queue=dead&where=headers.secret%3D%27{header}%27", None, [header]),
        ("fetch", fetch, [header]),
        ("jobs/jobs/ada/1", None, [header, job]),
        ("jobs/jobs", None, [header, job]),
        ("consumer-groups/g", None, [retry]),
        ("entities/ada", None, [dead, retry]),
        *((path, None, [timer]) for path in ("timers", "timers/later", "timers/later/ada")),
    ]


def test_headers_and_error_texts_are_encrypted_and_readable(processes):
    archive = Archive(processes)
    node = archive.start_node(QUEEN_ENCRYPTION_KEY=OLD_KEY)
    enable(node)
    markers = new_markers("header dead retry job timer")
    reads = store_texts(node, markers)
    assert usage(node, "own")["texts"] > 0 and scan(node)["plaintext"]["texts"] == 0
    for rotates in False, True:
        if rotates:
            restart(node, NEW_KEY, OLD_KEY, clean=True)
        for path, body, texts in reads:
            response = str(node.api(path, body))
            assert [text for text in texts if text not in response] == [], path
    assert usage(node, "accepted")["texts"] > 0
    node.api("dlq/replay", {"queue": "dead", "consumerGroup": "g"})
    node.api("timers/later/ada", {"fire": True})
    for queue, kind in ("dead", "header"), ("later", "timer"):
        [copy] = node.pop(queue, consumerGroup="g", subscriptionMode="all")
        assert copy["headers"]["secret"] == markers[kind]
    node.stop()
    data = pathlib.Path(node.settings["QUEEN_RAFT_DIR"])
    for folder in data / "log", data / "group-0", archive.path:
        assert found_in(folder, markers) == set(), folder
    history = archive.run(
        "--history", QUEEN_ENCRYPTION_KEY=NEW_KEY, QUEEN_ENCRYPTION_KEY_ACCEPTED=OLD_KEY
    )
    assert [kind for kind, marker in markers.items() if marker not in history.stdout] == []


@pytest.mark.parametrize("enabled", [False, True])
def test_the_event_of_a_replay_has_its_signature_only_without_encryption(processes, enabled):
    node = Broker(processes, QUEEN_ENCRYPTION_KEY=OLD_KEY)
    if enabled:
        enable(node)
    node.push("q", [1])
    node.api("ack", node.pop("q")[0] | {"status": "dlq", "error": "confidential"})
    node.api("dlq/replay", {"queue": "q", "signature": "confidential"})
    events = str(node.api("events"))
    assert "1 dead letter replayed" in events
    assert ("confidential" in events) != enabled


def test_texts_of_level_10_stay_readable_and_count_as_plaintext_after_the_raise(processes):
    node = broker_at_level_10(processes, QUEEN_ENCRYPTION_KEY=OLD_KEY)
    enable(node)
    markers = new_markers("header dead retry job timer")
    reads = store_texts(node, markers)
    assert found_in(node.settings["QUEEN_RAFT_DIR"] + "/log", markers) == set(markers)
    assert scan(node)["plaintext"]["texts"] == 0
    node.api("admin/format", {"level": 11})
    assert scan(node)["plaintext"]["texts"] > 0
    for path, body, texts in reads:
        assert all(text in str(node.api(path, body)) for text in texts), path


def test_entries_record_the_subject_of_their_token(processes):
    node = Broker(processes, secure=True)
    node.configure("jobs", unordered=True)
    node.push("jobs", [1], "acme", transactionId="7")
    write = {"op": "put", "ns": "accounts", "key": "ada", "value": 1, "forever": True}
    subjects = new_markers("key step job")
    for kind, method, path, body in [
        ("key", "POST", "kv", {"operations": [write]}),
        ("step", "POST", "steps", {"steps": [{"kv": [write]}]}),
        ("job", "DELETE", "jobs/jobs/acme/7", None),
    ]:
        operator = node.connect()
        signed = hs256_token(JWT_SECRET, sub=subjects[kind], role="admin")
        operator.headers["Authorization"] = f"Bearer {signed}"
        operator.call(path, body, method)
    node.kill()
    logged = found_in(node.settings["QUEEN_RAFT_DIR"] + "/log", subjects)
    assert logged == set(subjects)
