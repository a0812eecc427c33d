"""The store's use of disk space and open files, and the counts that come from its file sizes."""

import os
import shlex
from functools import partial

import pytest
from queen_testing import MIB, Broker, eventually
from queen_testing.jobs import ack, noise

NAMES = [str(number) for number in range(100)]


def operate(broker, route, operations):
    broker.api(route, {"operations": list(operations)})


def put(key, value):
    return {"op": "put", "ns": "n", "key": key, "value": value, "ttlSeconds": 3600}


def schedule(key, payload):
    timer = {"queue": "q", "timerKey": key, "delaySeconds": 3600}
    return {"op": "schedule", **timer, "payload": payload}


def restart(broker):
    """Also flushes the store."""
    broker.restart(clean=True)
    broker.wait_until_healthy()


def put_keys(broker):
    operate(broker, "kv", (put(name, noise(40_000)) for name in NAMES))


def delete_keys(broker):
    operate(broker, "kv", ({"op": "delete", "ns": "n", "key": name} for name in NAMES))


def delete_keys_and_restart(broker):
    delete_keys(broker)
    restart(broker)


def expire_keys(broker):
    broker.advance(7_200_000)


def schedule_timers(broker):
    operate(broker, "timers", (schedule(name, noise(40_000)) for name in NAMES))


def cancel_timers(broker):
    operate(broker, "timers", ({"op": "cancel", "queue": "q", "timerKey": name} for name in NAMES))


def file_dead_letters(broker):
    broker.push("q", (noise(40_000) for _ in NAMES))
    operate(broker, "transaction", (ack(message, "dlq") for message in broker.pop("q", batch=100)))


def purge_dead_letters(broker):
    assert broker.request("DELETE", "dlq?queue=q")[0] == 200


def test_an_idle_node_returns_the_space_of_erased_records(processes):
    def has_shrunk(broker, size):
        return broker.store_bytes() < size - 3 * MIB

    started = []  # side by side, because each node first waits until it counts as idle
    for write, erase in (
        (put_keys, delete_keys),
        (put_keys, delete_keys_and_restart),
        (put_keys, expire_keys),
        (schedule_timers, cancel_timers),
        (file_dead_letters, purge_dead_letters),
    ):
        broker, kept = Broker(processes, secure=True, QUEEN_CLOCK="manual"), noise(1000)
        broker.kv("put", "n", "kept", value=kept, forever=True)
        write(broker)
        restart(broker)
        started.append((erase.__name__, broker, broker.store_bytes(), kept))
        erase(broker)
    for name, broker, size, kept in started:
        eventually(partial(has_shrunk, broker, size), f"{name} has freed space")
        assert broker.value("n", "kept") == kept


def test_many_raft_groups_share_the_limit_of_open_files(processes):
    program = processes.folder / "limited"
    program.write_text(f"#!/bin/sh\nulimit -n 256 && exec {shlex.quote(os.environ['QUEEND'])}\n")
    program.chmod(0o700)
    tenants = [f"00000000-0000-4000-8000-{number + 9:012}" for number in range(8)]
    broker = Broker(
        processes,
        program=str(program),
        quiet=True,
        LOG_LEVEL="warn",
        QUEEN_RAFT_GROUPS=str(len(tenants)),
        QUEEN_TENANCY_HEADER="true",
        QUEEN_KV_TRUSTED_PROXY="true",
        QUEEN_TENANT_GROUPS=",".join(f"{name}={group}" for group, name in enumerate(tenants)),
    )
    payloads = []
    for _ in range(18):  # each round adds two files per group, until level 0 is merged
        payloads.append(noise(900))
        for tenant in tenants:
            broker.connection.headers["x-queen-tenant"] = tenant
            broker.push("q", payloads[-1:])
            assert broker.payloads("q", "q") == payloads
        restart(broker)
    assert "raise the hard limit to at least 1280" in broker.process.output.read_text()


@pytest.mark.parametrize("stored", ["queue", "key"])
def test_a_node_names_a_tenant_whose_data_is_in_another_raft_group(processes, stored):
    tenant = "00000000-0000-0000-0000-000000000001"
    settings = {"QUEEN_RAFT_GROUPS": "2", "QUEEN_TENANT_GROUPS": f"{tenant}=0"}
    broker = Broker(processes, quiet=True, LOG_LEVEL="warn", **settings)
    if stored == "queue":
        broker.configure("q")  # Its audit event is stored under an internal tenant.
        broker.push("q", ["a"])
    else:
        operate(broker, "kv", [put("k", 1)])
    restart(broker)
    assert "QUEEN_TENANT_GROUPS" not in broker.process.output.read_text()
    broker.settings["QUEEN_TENANT_GROUPS"] = f"{tenant}=1"
    restart(broker)
    assert f"{tenant}=0 in QUEEN_TENANT_GROUPS" in broker.process.output.read_text()
    assert broker.request("POST", "push", {"items": [{"queue": "q", "payload": 1}]})[0] == 503


@pytest.mark.parametrize("flushed", [15_000, 40_000])
def test_estimated_counts_allow_for_compression(processes, flushed):
    broker, count = Broker(processes), 40_000
    broker.configure("q", unordered=True)
    value = {"status": "awaiting_payment", "currency": "EUR"}
    for first in range(0, count, 200):
        names = [f"order-{number:05}" for number in range(first, first + 200)]
        operate(broker, "kv", (put(name, value) for name in names))
        operate(broker, "timers", (schedule(name, value) for name in names))
        if first + 200 == flushed:
            restart(broker)
    totals, jobs = broker.api("resources/queues"), broker.api("jobs/q", limit=1)
    estimates = totals["kvRows"], totals["timerRows"], jobs["counts"]["scheduled"]
    assert estimates == pytest.approx((count,) * 3, rel=0.3)
