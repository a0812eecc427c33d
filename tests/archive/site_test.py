"""An encrypted cluster is upgraded, rotates its key, crashes and is lost. Its bucket remains."""

import os
import re
import shutil
from contextlib import suppress
from unittest import SkipTest

import pytest
from object_store import IS_INSTALLED, REMOTE, ObjectStore, service_script, sidecar_script
from payments import ACCOUNTS, balance, check_history, items, start_ledger
from queen_testing import FULL_SIZE, LEVEL, Cluster, eventually, released_program, token
from queen_testing.archive import Archive

from queen_sdk import Queen, testing

KILLS, PAYMENTS_PER_ROUND = (10, 1668) if FULL_SIZE else (2, 15)
OLD_KEY, NEW_KEY = "a" * 64, "b" * 64
KEYS = {"QUEEN_ENCRYPTION_KEY": NEW_KEY, "QUEEN_ENCRYPTION_KEY_ACCEPTED": OLD_KEY}


@pytest.fixture
def released():
    if IS_INSTALLED:
        with suppress(SkipTest):
            return released_program("0.11.0")
    pytest.exit("\nskipped: this needs rclone, SeaweedFS and the binary of 0.11.0\n", 77)


def test_a_lost_site_is_restored_read_and_forked(processes, released, archive):
    settings = {"QUEEN_ENCRYPTION_KEY": OLD_KEY, "QUEEN_ENCRYPTION_KEY_ACCEPTED": NEW_KEY}
    settings["QUEEN_RAFT_ELECTION_MS"] = "3000"
    site = Cluster(processes, 3, secure=True, program=released, QUEEN_RAFT_GROUPS="3", **settings)
    first = site.nodes[0]
    first.configure("payments", encryptionEnabled=True)
    spools = [Archive(processes, f"spool{number}") for number in range(2)]

    def restart(node, **changes):
        node.program = os.environ["QUEEND"]
        node.settings |= changes
        node.restart(clean=True)
        site.wait_until_healthy()

    restart(first, **spools[0].settings)
    eventually(spools[0].bases, "there is a base")
    client = {"ssl_context": first.tls, "bearer_token": token("read-write"), "retry_attempts": 30}
    queen = Queen(site.url.split(","), handle_signals=False, retry_delay_millis=50, **client)
    paid = {account: [1] for account in ACCOUNTS}
    for account, amounts in paid.items():
        first.push("payments", amounts, account)
    restart(site.nodes[1], **spools[1].settings)
    restart(site.nodes[2])
    eventually(lambda: first.connection.attempt("admin/format", {"level": LEVEL})[0] == 200)

    def pay():
        for account, amounts in paid.items():
            new = [len(amounts) + n + 1 for n in range(PAYMENTS_PER_ROUND // len(paid))]
            queen.queue("payments").partition(account).push([{"data": cents} for cents in new])
            amounts += new

    def balances():
        return [balance(first, account) for account in paid]

    store, shippers = ObjectStore(processes), []

    def stop_shippers():
        while shippers:
            shippers.pop().close()

    def restart_shippers():
        stop_shippers()
        for script, spool in zip([service_script(), sidecar_script()], spools):
            shippers.append(store.ship(script, spool.path))

    with queen:
        start_ledger(queen, batch=50 if FULL_SIZE else 5, lease="10s")
        pay()
        eventually(lambda: first.connection.attempt("admin/encryption", {"all": True})[0] == 200)
        pay()
        for node in site.nodes:
            restart(node, **KEYS)
        for kill in range(KILLS):
            site.nodes[kill % 3].restart()
            site.wait_until_healthy()
            pay()
            # On a busy machine, the shippers' start takes the CPU that elections need.
            if FULL_SIZE:
                restart_shippers()
        # The deadline applies to each advance, so that it does not measure speed.
        while (seen := balances()) != [sum(amounts) for amounts in paid.values()]:
            eventually(lambda: balances() != seen, f"the balances change from {seen}")
    stop_shippers()
    first.configure("unshipped")  # At full size, all earlier entries may be shipped already.
    targets = [group["applied"] for node in site.nodes for group in node.health()["raft"]["groups"]]

    def is_shipped(node, spool):
        applied = [group["applied"] for group in node.health()["raft"]["groups"]]
        is_current = all(applied[n % 3] >= target for n, target in enumerate(targets))
        is_empty = all(n.endswith(".tmp") for _, _, names in os.walk(spool.path) for n in names)
        return is_current and is_empty and node.metric("queen_archive_delay_seconds") == 0

    waiting = eventually(lambda: [file for group in range(3) for file in spools[0].files(group)])[0]
    restart_shippers()
    eventually(lambda: not waiting.exists(), "shipping has begun")
    restart_shippers()
    eventually(lambda: all(map(is_shipped, site.nodes, spools)), "all is shipped")
    for process in *shippers, *(node.process for node in site.nodes):
        process.close()
    for node in site.nodes:
        shutil.rmtree(node.settings["QUEEN_RAFT_DIR"])

    store.rclone("copy", REMOTE, archive.path)
    verified = archive.queenctl("verify")
    assert verified.returncode == 0, verified.stderr
    restored = archive.restore(QUEEN_RAFT_GROUPS="3", **KEYS)
    for account, amounts in paid.items():
        assert [receipt["cents"] for receipt in restored.payloads("receipts", account)] == amounts
        assert balance(restored, account) == sum(amounts)

    lines = archive.history(**KEYS)
    check_history(lines, restored)
    keyless = archive.run("--history", status=1, QUEEN_ENCRYPTION_KEY=NEW_KEY)
    assert re.search(r"\b[0-9a-f]{8}\b.*--no-values", keyless.stderr)
    assert '"pushed"' not in keyless.stdout
    assert len(items(archive.history("--no-values"), "keys")) == len(items(lines, "keys"))

    last = [line for line in lines if "acked" in line][-1]
    assert last["who"] == "test"
    fork = testing.Fork(archive.path, before_entry="{group}:{entry}".format(**last))
    with testing.Broker(KEYS, fork=fork) as broker:
        assert broker.state("accounts", last["keys"][0]["key"]) == last["keys"][0]["before"]
