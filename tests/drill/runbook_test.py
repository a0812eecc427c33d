"""docs/restore.md as printed, on three nodes, after a queue of the billing application is deleted.

Each step runs the page's own commands, and does what its text asks of the operator.
"""

import json
import os
import re
import shutil
from datetime import datetime, timedelta
from pathlib import Path
from random import Random

import pytest
from archive.object_store import IS_INSTALLED, ObjectStore, service_script
from books import GROUPS, LEDGER, OUTBOX, PAYOUT, money_errors, stuck_stages
from queen_testing import Broker, Cluster, StatusError, eventually
from queen_testing.postgres import Installation, Postgres, list_lost_work
from queen_testing.threads import repeating
from releases import Releases
from runbook import Runbook
from system import System

ARCHIVING_NODES = "1", "2"
ORDERS_PER_PHASE = 20
CLOCK_MARGIN = timedelta(seconds=1)
# A busy machine must not cause elections.
SETTINGS = {"QUEEN_CORES": "1", "LOG_LEVEL": "info", "QUEEN_RAFT_ELECTION_MS": "3000"}


@pytest.fixture(scope="module")
def postgres():
    if not IS_INSTALLED or not os.path.exists(os.environ.get("QUEEN_GO_STATISTICS", "")):
        pytest.exit("\nskipped: this needs rclone, SeaweedFS and what sdk_go_build makes\n", 77)
    with Installation() as installation:
        yield Postgres(installation)


class Site:
    """Three nodes, two of which ship their archive with the packaged service's command."""

    def __init__(self, processes, postgres, language):
        store, self.archives = ObjectStore(processes), {}

        def create_node(processes, **options):
            if (number := options["QUEEN_RAFT_NODE_ID"]) not in ARCHIVING_NODES:
                return Broker(processes, **options)
            archive = processes.data_folder / f"archive{number}"
            archive.mkdir()
            store.ship(service_script(), archive)
            node = Broker(processes, QUEEN_ARCHIVE_DIR=str(archive), **options)
            self.archives[node] = archive
            return node

        self.cluster = Cluster(processes, 3, create_node, secure=True, quiet=True, **SETTINGS)
        first, *others = self.cluster.nodes
        self.system = System(processes, postgres, Releases(processes.folder), Random(0), first)
        self.system.spare_ports = [node.port for node in others]
        self.system.languages = {"api": language, "workers": language}
        self.runbook = Runbook(self.system, first.settings | store.environment)

    def wait_until(self, condition, description):
        def holds():
            self.system.check_running()
            try:
                return condition()
            except StatusError as error:
                assert error.status == 503, error  # A leader is handing over.

        return eventually(holds, description, pause_min_s=0.1, pause_max_s=0.5)

    def wait_until_protected(self):
        def is_protected(node):
            return all(alert["rule"] != "archive" for alert in node.api("needs")["needs"])

        self.wait_until(lambda: all(map(is_protected, self.archives)), "the bases are shipped")

    def wait_until_caught_up(self):
        def has_caught_up():
            self.runbook.run("queenctl lag -o json > lag.json")
            groups = json.loads((self.runbook.folder / "lag.json").read_text())
            return len(groups) == len(GROUPS) and not any(group["totalLag"] for group in groups)

        self.wait_until(has_caught_up, "the workers have caught up")

    def wait_until_finished(self, *except_stages):
        """Unlike the lag, the books also show the runs that sleep or wait for consent."""
        self.wait_until(
            lambda: stuck_stages(self.read_books()) <= set(except_stages),
            "the stages have passed on their orders",
        )
        self.wait_until_caught_up()

    def restart_nodes(self, **overrides):
        for node in self.cluster.nodes:
            node.restart(clean=True, **overrides)
            self.cluster.wait_until_healthy()

    def read_books(self):
        return self.wait_until(self.system.read_books, "the books can be read")

    def booked(self):
        return self.system.column("SELECT order_id FROM ledger")

    def traffic(self):
        """Orders arrive as fast as the relay publishes them."""

        def place_order(_):
            self.system.place_orders(1)
            self.wait_until(lambda: not self.system.column("TABLE queen.outbox"), "it is published")

        return repeating(1, place_order)

    def wait_for_new_orders(self):
        """Until enough of the orders that arrive from now on are booked."""
        earlier = {order.id for order in self.system.orders}
        self.wait_until(
            lambda: len(set(self.booked()) - earlier) >= ORDERS_PER_PHASE, "new orders are booked"
        )

    def pay_out(self, name):
        self.runbook.run(f"queenctl workflow start payout {name} --wait --timeout 100s")


def make_mistake(site, queue):
    for program in "relay", "statistics", "workers", "api":
        site.system.start(program)
    site.wait_until_protected()
    with site.traffic():
        site.wait_for_new_orders()
        site.pay_out("before")
        site.runbook.run(f"queenctl queue delete {queue} --yes")
        site.wait_for_new_orders()
        site.pay_out("lost")


def stop_everything(site):
    """Step 1. The last orders wait in the outbox."""
    for name in "relay", "api", "workers", "statistics":
        program = site.system.running.pop(name)
        program.terminate()
        program.exit_code()
        if name == "relay":
            site.system.place_orders()
    for node in site.cluster.nodes:
        node.stop()

    def is_shipped(archive):
        return all(name.endswith(".tmp") for _, _, names in os.walk(archive) for name in names)

    site.wait_until(lambda: all(map(is_shipped, site.archives.values())), "all files are shipped")
    for node in site.cluster.nodes:
        data = Path(node.settings["QUEEN_RAFT_DIR"])
        data.rename(data.with_name("old"))


def restore_cluster(site, queue):
    """Steps 2 to 5. Returns the restored moment."""
    runbook = site.runbook
    runbook.follow(2)

    runbook.run(f"QUEUE={queue}")
    runbook.follow(3)
    (deletion,) = runbook.json_lines("deletions.jsonl")

    log = runbook.follow(4)
    ((entry, moment),) = re.findall(r"ends with entry (\d+) at (\S+)", log)
    assert int(entry) == deletion["entry"] - 1
    assert "queues with retention" in log

    for node in site.cluster.nodes:
        node.start(QUEEN_RETENTION_HOLD="true", QUEEN_TIMER_HOLD="true")
    site.cluster.wait_until_healthy()
    assert queue in runbook.follow(5)
    return datetime.fromisoformat(moment)


def start_application(site, moment):
    """Step 6. Returns the number of conflicts."""
    runbook, system = site.runbook, site.system
    runbook.follow(6)
    runbook.run("SKIPPED=")  # Every worker pushes within its step.
    runbook.run("CANCELLATIONS=--cancellations=repeat")
    assert "finished" in runbook.follow(6, status=2)
    # The record of a started run needs no action, because no payout reuses an id.
    review = runbook.json_lines("review.jsonl")
    # On a busy machine, one commit acks part of a batch, which the history cannot tell from an ack
    # out of order. The advice is only for workers without `strict`, and the books show the result.
    advice = [line for line in review if "out of order without strict" in line["reason"]]
    # Only steps write to these queues, so no write there may count as a producer's.
    assert not {line["change"]["queue"] for line in advice} & {"payments", "receipts"}, advice
    review = [line for line in review if line not in advice]
    reported = [(line["change"].get("ns"), line["change"].get("key")) for line in review]
    assert reported == [("wf.payout", "lost")], json.dumps(review)

    # The ledger passes the inbox no business key.
    system.sql.execute(list_lost_work((moment - CLOCK_MARGIN).isoformat()))
    assert system.column("TABLE queen.inbox_lost")
    system.start("workers")
    system.start("statistics")
    site.wait_until_caught_up()

    runbook.follow(6)
    site.restart_nodes(QUEEN_RETENTION_HOLD="true")
    # No function reads step.key, so the runs must finish without `accept-keys`.
    site.wait_until_finished(OUTBOX, LEDGER, PAYOUT)

    # Only work from around the restored moment may lack a repeat.
    unrepeated = "SELECT key FROM queen.inbox_lost WHERE applied_at > %s"
    assert system.database.execute(unrepeated, moment + CLOCK_MARGIN) == []
    conflicts = system.broker.dead_letters(LEDGER.queue)
    for letter in conflicts:
        assert "inbox conflict" in str(letter), letter
        assert letter["data"]["id"] not in site.booked(), f"a repeat was not recognized: {letter}"
        runbook.run(f"queenctl dlq retry {letter['id']}")
    system.sql.execute("DROP TABLE queen.inbox_lost")
    system.start("relay")
    system.start("api")
    return len(conflicts)


def check_application(site):
    """Step 7."""
    runbook = site.runbook
    with site.traffic():
        site.wait_for_new_orders()
    site.wait_until_finished(PAYOUT)
    site.pay_out("after")

    list_dead_letters, list_alerts = runbook.next_block(7).splitlines()
    runbook.run(list_dead_letters, status=4)
    assert "after a restore" in runbook.run(list_alerts)
    assert money_errors(site.read_books()) == []

    site.restart_nodes()
    site.wait_until_protected()
    for node in site.cluster.nodes:
        shutil.rmtree(Path(node.settings["QUEEN_RAFT_DIR"]).with_name("old"))


@pytest.mark.parametrize("queue, language", [("orders", "python"), ("payments", "typescript")])
def test_the_runbook_loses_and_repeats_no_order(queue, language, processes, postgres):
    site = Site(processes, postgres, language)
    make_mistake(site, queue)
    stop_everything(site)
    booked_before = set(site.booked())
    moment = restore_cluster(site, queue)

    changes = site.runbook.json_lines("lost.jsonl")
    pushes = [push for change in changes for push in change.get("pushed", [])]
    lost = {push["data"]["id"] for push in pushes if push["queue"] == "orders"}
    assert len(lost & booked_before) >= ORDERS_PER_PHASE
    assert not lost & set(site.read_books().published)

    conflicts = start_application(site, moment)
    check_application(site)
    assert not any(site.runbook.remaining_blocks.values()), "the test skips commands of the page"
    books = site.read_books()
    assert money_errors(books) == []
    print(
        f"\n{queue} deleted, {language}: reconciled {len(books.orders)} orders and"
        f" {books.transferred_cents} cents; the lost history had {len(lost)} orders,"
        f" {len(lost & booked_before)} of them booked; {conflicts} conflicts were replayed"
    )
