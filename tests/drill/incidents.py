"""What goes wrong. Each incident begins before its `yield`, and its cause ends after it.

An incident never repairs what its cause has left behind; the alerts must lead to that.
"""

import contextlib
import json
import shutil
import signal
import ssl
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import releases
from books import GROUPS
from clock import LEASE_S, MINUTE, Clock
from on_call import OnCall
from queen_testing import DEADLINE_S, MIB, Broker, eventually
from queen_testing.credentials import hs256_token
from queen_testing.endpoints import Endpoint
from queen_testing.postgres import Postgres
from system import System
from temporary_cluster import TemporaryCluster

Incident = Iterator[None]
INCIDENTS: dict[str, Callable[[System], Incident]] = {}


def incident(function: Callable[[System], Incident]) -> Callable[[System], Incident]:
    INCIDENTS[function.__name__.replace("_", "-")] = function
    return function


def restart(system: System, program: str) -> None:
    system.restart(program)
    Clock(system).jump(LEASE_S + 1)


def deploy(system: System, edit: releases.Edit, program: str = "workers") -> Incident:
    system.edits.append(edit)
    restart(system, program)
    yield
    system.edits.remove(edit)
    restart(system, program)


@incident
def one_customer_fails(system: System) -> Incident:
    yield from deploy(system, releases.ONE_CUSTOMER_FAILS)


@incident
def new_state_field(system: System) -> Incident:
    yield from deploy(system, releases.NEW_STATE_FIELD)


@incident
def ledger_bug(system: System) -> Incident:
    yield from deploy(system, releases.FAILS_AFTER_SQL)


@incident
def workflow_bug(system: System) -> Incident:
    yield from deploy(system, releases.WORKFLOW_THROWS)


@incident
def invalid_rows(system: System) -> Incident:
    yield from deploy(system, releases.PARTITION_TOO_LONG, "api")
    Clock(system).drain_outbox()
    for table in "outbox", "outbox_rejected":
        system.sql.execute(f"UPDATE queen.{table} SET partition = payload->>'customer'")


@incident
def rollback(system: System) -> Incident:
    for _ in deploy(system, releases.NEXT_VERSION):
        system.place_orders()
        Clock(system).settle()
    yield
    system.edits.append(releases.NEXT_VERSION)
    restart(system, "workers")


@incident
def rolling_rewrite(system: System) -> Incident:
    """Workers in the other language join, and then the first ones shut down."""
    (system.languages["workers"],) = set(releases.LANGUAGES) - {system.languages["workers"]}
    if previous := system.running.get("workers"):
        system.start("workers")
        system.place_orders()
        Clock(system).settle()
        system.place_orders()
        previous.terminate()
        assert previous.exit_code() == 0, f"SIGTERM ended the workers with {previous.returncode}"
    yield


@incident
def payments_down(system: System) -> Incident:
    system.provider.unavailable_paths |= {"/charges", "/transfers"}
    yield
    system.provider.unavailable_paths -= {"/charges", "/transfers"}


@incident
def mail_down(system: System) -> Incident:
    system.provider.unavailable_paths.add("/mails")
    yield
    system.provider.unavailable_paths.remove("/mails")


@incident
def lost_responses(system: System) -> Incident:
    system.provider.loses_responses = True
    yield
    system.provider.loses_responses = False


@incident
def workers_down(system: System) -> Incident:
    system.kill("workers")
    system.kill("statistics")
    yield
    system.start("statistics")
    system.start("workers")
    Clock(system).jump(LEASE_S + 1)


@incident
def relay_down(system: System) -> Incident:
    system.kill("relay")
    yield
    system.start("relay")


@incident
def application_crash(system: System) -> Incident:
    for program in "workers", "statistics", "relay":
        restart(system, program)
        system.place_orders(1)
    yield


@incident
def database_down(system: System) -> Incident:
    """Only for the application, because the checks read the tables."""
    name = system.database.name
    system.sql.execute(f"ALTER DATABASE {name} CONNECTION LIMIT 0")
    system.column("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'")
    system.is_database_usable = False
    yield
    system.sql.execute(f"ALTER DATABASE {name} CONNECTION LIMIT -1")
    system.is_database_usable = True


@incident
def database_failover(system: System) -> Incident:
    """A standby that has every commit takes over the primary's address."""
    primary = system.postgres
    standby = Postgres(primary.installation, primary)
    eventually(lambda: "streaming" in system.column("SELECT state FROM pg_stat_replication"))
    system.place_orders()
    primary.stop()
    standby.promote()
    standby.crash()
    shutil.rmtree(primary.data)
    primary.data = standby.data
    primary.start()
    system.sql.close()
    system.sql = system.database.connect(autocommit=True)
    yield


@incident
def forgotten_pause(system: System) -> Incident:
    stage = system.random.choice(GROUPS[:-1])
    OnCall(system).run(f"queenctl cg pause {stage.group} {stage.queue}")
    system.paused.add(stage)
    yield


@incident
def seek_back(system: System) -> Incident:
    OnCall(system).run("queenctl cg seek ledger payments --to beginning")
    yield


@incident
def full_queue(system: System) -> Incident:
    """The filler is in a partition of its own, which the groups skip."""
    clock, groups = Clock(system), [stage for stage in GROUPS if stage.queue == "orders"]
    for stage in groups:
        clock.set_paused(stage, True)
    system.broker.push("orders", [system.random.randbytes(MIB).hex()], "filler")
    system.broker.configure("orders", maxStoredBytes=MIB)
    for stage in groups:
        path = f"consumer-groups/{stage.group}/queues/orders/partitions/filler/seek"
        system.broker.api(path, {"toEnd": True})
        clock.set_paused(stage, stage in system.paused)
    yield
    system.broker.configure("orders", maxStoredBytes=0)


@contextlib.contextmanager
def broker_down(system: System, clean: bool = False) -> Iterator[None]:
    clock, broker = Clock(system), system.broker
    now = clock.now()
    (broker.stop if clean else broker.kill)()
    yield
    system.place_orders()
    broker.start()
    broker.wait_until_healthy()
    clock.jump(max(0, now - clock.now()) + LEASE_S + 1)


@incident
def broker_restart(system: System) -> Incident:
    with broker_down(system, clean=system.random.random() < 0.5):
        system.place_orders()
    yield


@incident
def proxy_errors(system: System) -> Incident:
    """While the broker is down, a proxy at its address responds with its own error page."""
    page = system.random.choice([400, 401, 404, 502]), b"<html>", {"Content-Type": "text/html"}
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*system.processes.certificate)
    with broker_down(system):
        proxy = Endpoint(lambda _: page, system.broker.port)
        proxy.socket = tls.wrap_socket(proxy.socket, True, do_handshake_on_connect=False)
        with proxy:
            system.place_orders()
            eventually(lambda: len(proxy.requests) >= 3 * (len(system.running) - 1))
    yield


@incident
def secret_rotation(system: System) -> Incident:
    """The clients find their new token only after the broker has rejected the old one."""
    broker, secret = system.broker, system.random.randbytes(16).hex()
    with broker_down(system):
        broker.settings["JWT_SECRET"] = secret
        broker.token = hs256_token(secret, sub="drill", role="admin")
        broker.connection.headers = broker.connect().headers
        system.token_file.with_suffix(".new").write_text(broker.token)
        system.token_file.with_suffix(".new").replace(system.token_file)
    yield


@contextlib.contextmanager
def frozen(system: System) -> Iterator[None]:
    programs = [system.running[name] for name in {"workers", "statistics"} & set(system.running)]
    for program in programs:
        program.send_signal(signal.SIGSTOP)
    system.place_orders()
    Clock(system).drain_outbox()
    yield
    for program in programs:
        program.send_signal(signal.SIGCONT)


@incident
def frozen_workers(system: System) -> Incident:
    """They wake up with messages whose leases have expired."""
    with frozen(system):
        Clock(system).jump(10 * MINUTE)
    yield


def restore_broker(system: System, safe_orders: set[str], *arguments: str) -> None:
    """The clients keep running, with whatever they have cached."""
    broker = system.broker
    with broker_down(system):
        shutil.rmtree(broker.settings["QUEEN_RAFT_DIR"])
        command = [broker.program, "--restore", *arguments]
        result = subprocess.run(
            command, env=broker.settings, capture_output=True, timeout=DEADLINE_S
        )
        assert result.returncode == 0, result
        system.may_be_lost |= system.published_orders() - safe_orders


@incident
def restore(system: System) -> Incident:
    """The backup has a backlog, which the ledger and the provider see before it is restored."""
    backup = str(system.processes.folder / "backup")
    with frozen(system):
        safe_orders = system.published_orders()
        system.broker.api("admin/backups", {"to": backup})
    system.place_orders()
    Clock(system).pass_time(20, jumps=system.random.randint(1, 3))
    restore_broker(system, safe_orders, backup)
    yield


def start_archiving(system: System) -> Path:
    directory = Path(tempfile.mkdtemp(dir=system.processes.data_folder))
    with broker_down(system, clean=True):
        system.broker.settings["QUEEN_ARCHIVE_DIR"] = str(directory)
        system.broker.settings["QUEEN_ARCHIVE_INTERVAL_S"] = "1"
    del system.broker.settings["QUEEN_ARCHIVE_DIR"]
    eventually(lambda: list(directory.glob("*/base/*/MANIFEST.json")), "the archive has a base")
    return directory


def ship_archive(system: System, directory: Path) -> str:
    """Returns a copy that has all writes so far."""
    applied = system.broker.health()["raft"]["applied"]

    def is_archived() -> bool:
        return any(int(file.name.split("-")[1]) >= applied for file in directory.rglob("*.qlog"))

    eventually(is_archived, f"entry {applied} is archived")

    def unfinished(folder: str, names: list[str]) -> list[str]:
        return [
            n for n in names if n.endswith(".tmp") or Path(folder, n, "INCOMPLETE.json").exists()
        ]

    copy = f"{directory}-copy"
    shutil.copytree(directory, copy, ignore=unfinished)
    OnCall(system).run(f"queenctl archive verify {copy}")
    return copy


@incident
def lost_site(system: System) -> Incident:
    """Of the broker, only the shipped part of its archive remains."""
    directory = start_archiving(system)
    system.place_orders()
    Clock(system).settle()
    safe_orders = system.published_orders()
    archive = ship_archive(system, directory)
    system.place_orders(1)
    Clock(system).pass_time(10)
    restore_broker(system, safe_orders, archive)
    yield


@incident
def wrong_queue_deleted(system: System) -> Incident:
    directory, on_call = start_archiving(system), OnCall(system)
    queue = system.random.choice(["orders", "wf.invoice", "payments"])
    Clock(system).settle()
    with frozen(system):
        safe_orders = system.published_orders()
        on_call.run(f"queenctl queue delete {queue} --yes")
    archive = ship_archive(system, directory)
    history = on_call.run(f"LOG_LEVEL=error {system.broker.program} --history {archive}")
    entries = [json.loads(line) for line in history.splitlines() if line.startswith("{")]
    (deletion,) = (each for each in entries if "'deleted'" in str(each.get("events")))
    restore_broker(system, safe_orders, archive, "--before-entry", str(deletion["entry"]))
    yield


# The following causes end before their `yield`, because no other incident could begin without
# writes or without the manual clock. They check their own alerts.


def wait_for_alert(node: Broker, rule: str) -> None:
    def is_raised() -> bool:
        alerts = node.connection.attempt("needs")[1].get("needs", [])
        return any(alert["rule"] == rule for alert in alerts)

    eventually(is_raised, f"node {node.number} reports {rule}", pause_max_s=0.5)


@incident
def full_disk(system: System) -> Incident:
    """The workers hold orders that they cannot commit, and then lose their leases."""
    broker, clock = system.broker, Clock(system)
    with frozen(system):
        broker.set("disk_used_percent", 100)
        wait_for_alert(broker, "disk-full")
    for _ in range(2):
        system.place_orders()
        broker.wait_for_ticks()
        clock.jump(10 * MINUTE)
    wait_for_alert(broker, "outbox-stopped")
    broker.set("disk_used_percent", 0)
    eventually(lambda: broker.metric("queen_raft_storage_full") == 0, "the disk has room")
    yield


@incident
def stalled_disk(system: System) -> Incident:
    """Half of the time, the node is killed with its writes in flight."""
    broker = system.broker
    with frozen(system):
        broker.set("syncs_stalled", 1)
    system.place_orders()
    broker.wait_for_ticks()
    if system.random.random() < 0.5:
        broker.kill()
    broker.set("syncs_stalled", 0)
    if broker.process.poll() is not None:
        broker.start()
        broker.wait_until_healthy()
        Clock(system).jump(LEASE_S + 1)
    yield


@contextlib.contextmanager
def three_nodes(system: System) -> Iterator[TemporaryCluster]:
    with broker_down(system, clean=True):
        cluster = TemporaryCluster(system)
        serve_orders(system, cluster.leader())
        yield cluster
        cluster.shrink()


def serve_orders(system: System, node: Broker) -> None:
    """Waits until new orders have reached the workers, unless another incident holds them back."""

    def is_served() -> bool:
        system.check_running()
        status, queue = node.connection.attempt("resources/queues/orders")
        if status != 200:
            return False
        is_relayed = "relay" in system.running and system.is_database_usable
        if is_relayed and not queue["options"]["maxStoredBytes"]:
            if system.column("SELECT id FROM queen.outbox"):
                return False
        path = "pop/queue/orders?consumerGroup=accounts&explain=true"
        status, waiting = node.connection.attempt(path)
        return "workers" not in system.running or (
            status == 200 and all(row["state"] != "ready" for row in waiting["partitions"])
        )

    system.place_orders()
    eventually(is_served, f"node {node.number} has served the orders")


@incident
def cluster_loses_nodes(system: System) -> Incident:
    """The leader crashes, and then its successor. The first one returns with an empty disk."""
    with three_nodes(system) as cluster:
        first = cluster.leader()
        first.kill()
        second = cluster.leader()
        wait_for_alert(second, "one-fault")
        serve_orders(system, second)
        second.kill()
        system.place_orders()
        (survivor,) = set(cluster.nodes) - {first, second}
        wait_for_alert(survivor, "no-leader")
        second.start()
        serve_orders(system, cluster.leader())
        shutil.rmtree(first.settings["QUEEN_RAFT_DIR"])
        first.start()
    yield


@incident
def cluster_restarts(system: System) -> Incident:
    with three_nodes(system) as cluster:
        for node in system.random.sample(cluster.nodes, 3):
            system.place_orders(1)
            node.stop()
            serve_orders(system, cluster.leader())
            node.start()
            cluster.wait_until_complete()
    yield
