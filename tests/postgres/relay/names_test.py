"""A table is published under one name, which its claim holds."""

import os
import re
import subprocess
import threading
from pathlib import Path

import pytest
from outbox_fixture import FaultProxy
from queen_testing import DEADLINE_S, eventually

MANUAL = Path(__file__).parents[3] / "docs/api/postgres.md"


def source_id(outbox):
    return outbox.database.value("SELECT id::text FROM queen.meta")


def claim_key(outbox):
    return f"source:{source_id(outbox)}"


def assert_refused(outbox, relay, name, owner):
    assert relay.exit_code() == 1
    assert f'belongs to outbox "{owner}" (key {claim_key(outbox)}' in relay.log()
    for key in name, f"{name}/status":
        assert not outbox.broker.kv("get", "queen-outbox", key)["found"]


def rename_as_documented(outbox, name):
    [script] = re.findall(r"To rename .*?```bash\n(.*?)```", MANUAL.read_text(), re.DOTALL)
    script = script.replace("shop", outbox.name).replace("store", name)
    variables = {"id": source_id(outbox), "QUEEN_SERVER": outbox.broker.url}
    subprocess.run(
        ["sh", "-c", script.replace("queenctl", '"$0"'), os.environ["QUEENCTL"]],
        env=outbox.processes.environment(variables),
        timeout=DEADLINE_S,
        check=True,
    )


def test_a_second_name_is_refused_even_with_adopt(outbox):
    other = f"{outbox.name}-other"
    first = outbox.start()
    first.wait_for_log("publishing")
    assert_refused(outbox, outbox.start(name=other), other, outbox.name)
    first.stop()
    outbox.push([1])
    assert_refused(outbox, outbox.start("--adopt", name=other), other, outbox.name)
    assert outbox.published() == []
    outbox.start()
    assert outbox.drained() == [1]


def test_only_one_of_two_names_that_start_together_publishes(outbox):
    both_claim = threading.Barrier(2, timeout=DEADLINE_S)

    def race(pushes, forward):
        if not pushes:
            both_claim.wait()
        return forward()

    outbox.push(range(20))
    proxy = FaultProxy(outbox, race)
    names = [outbox.name, f"{outbox.name}-other"]
    relays = {name: outbox.start("--batch=2", name=name, server=proxy) for name in names}
    owner = eventually(lambda: outbox.broker.value("queen-outbox", claim_key(outbox)))["name"]
    relays.pop(owner).drain(outbox.database)
    [(name, loser)] = relays.items()
    assert_refused(outbox, loser, name, owner)
    assert outbox.published() == [*range(20)]


def test_a_copy_of_the_database_needs_its_own_id(outbox, postgres):
    staging, original_id = f"{outbox.name}-staging", source_id(outbox)
    outbox.start().wait_for_log("publishing")
    outbox.database = postgres.create_database()
    outbox.database.execute("UPDATE queen.meta SET id = %s", original_id)
    relay = outbox.start(name=staging)
    assert_refused(outbox, relay, staging, outbox.name)
    assert "give it a new id" in relay.log()
    outbox.database.execute("UPDATE queen.meta SET id = gen_random_uuid()")
    outbox.push([1])
    outbox.start(name=staging)
    assert outbox.drained() == [1]


@pytest.mark.parametrize("has_committed", [False, True])
def test_the_documented_rename_repeats_nothing_after_a_crash(outbox, has_committed):
    renamed, delayed = f"{outbox.name}-renamed", []

    def crash(pushes, forward):
        if not pushes:
            return forward()
        if has_committed:
            forward()
        delayed.append(forward)
        old.kill()
        return None

    old = outbox.start(server=FaultProxy(outbox, crash))
    outbox.status()
    outbox.push([1, 2])
    old.exit_code()
    rename_as_documented(outbox, renamed)
    assert delayed[0]()[1]["reason"] == "kv_precondition"
    assert_refused(outbox, outbox.start(), outbox.name, renamed)
    outbox.push([3])
    outbox.start(name=renamed)
    assert outbox.drained() == [1, 2, 3]


def test_a_running_relay_is_fenced_when_the_claim_changes(outbox):
    relay = outbox.start()
    relay.wait_for_log("publishing")
    claim = {"format": 1, "name": "other"}
    outbox.broker.kv("put", "queen-outbox", claim_key(outbox), value=claim, forever=True)
    outbox.push([1])
    assert relay.exit_code() == 1 and 'belongs to outbox "other"' in relay.log()
    assert (outbox.published(), outbox.count()) == ([], 1)


def test_a_deleted_claim_is_restored(outbox):
    outbox.push([1])
    outbox.start().drain(outbox.database)
    outbox.broker.kv("delete", "queen-outbox", claim_key(outbox))
    outbox.push([2])
    assert outbox.drained() == [1, 2]
    claim = outbox.broker.value("queen-outbox", claim_key(outbox))
    assert claim == {"format": 1, "name": outbox.name}


def test_an_unknown_claim_is_not_overwritten(outbox):
    for claim in {"format": 2, "name": outbox.name}, {"format": 1}, outbox.name:
        outbox.broker.kv("put", "queen-outbox", claim_key(outbox), value=claim, forever=True)
        relay = outbox.start("--adopt")
        assert relay.exit_code() == 1 and "not a claim of format 1" in relay.log()
        assert outbox.broker.value("queen-outbox", claim_key(outbox)) == claim
