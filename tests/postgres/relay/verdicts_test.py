"""What the relay does with each response of the broker."""

import itertools
import json

import pytest
from outbox_fixture import FaultProxy, Outbox
from queen_testing import Broker, Processes, eventually, token
from queen_testing.postgres import GRANTS, SCHEMA, Database

NAMESPACES = ["queen-outbox", "queen-locks"]


@pytest.fixture(scope="module")
def secure_broker():
    with Processes(in_memory=True) as processes:
        yield Broker(processes, secure=True)


def test_a_changed_checkpoint_makes_the_relay_recover(outbox):
    relay = outbox.start()
    outbox.push([1])
    outbox.drained()
    checkpoint = outbox.broker.value("queen-outbox", outbox.name)
    outbox.broker.kv("put", "queen-outbox", outbox.name, value=checkpoint, forever=True)
    outbox.push([2])
    assert outbox.drained() == [1, 2]
    assert "changed the checkpoint" in relay.log()


def test_duplicates_are_omitted_and_shrink_the_batch(outbox):
    sizes = []

    def record(pushes, forward):
        sizes.append(len(pushes))
        return forward()

    outbox.broker.configure(outbox.name, dedupWindowSeconds=3600)
    for number, transaction_id in enumerate("abc"):
        outbox.broker.push(outbox.name, [transaction_id], "Default", transactionId=transaction_id)
        outbox.push([number])
        outbox.push(["again"], transaction_id=transaction_id)
    outbox.push(range(3, 125))
    outbox.start("--batch=64", server=FaultProxy(outbox, record))
    assert outbox.drained() == [*"abc", *range(125)]
    assert outbox.count("outbox_rejected") == 0
    assert sizes == [0, 64, 32 - 1, 16 - 2, 16 - 3, 16, 32, 64]


@pytest.mark.parametrize("window, expected", [(0, [1, 2, 3]), (3600, [1])])
def test_only_the_dedup_window_drops_a_repeated_transaction_id(outbox, window, expected):
    outbox.broker.configure(outbox.name, dedupWindowSeconds=window)
    outbox.push([1, 2, 3], transaction_id="same")
    outbox.start()
    assert outbox.drained() == expected


def test_a_full_queue_does_not_delay_another(outbox):
    full = f"{outbox.name}-full"
    outbox.broker.fill(full)
    outbox.push(range(30), queue=full)
    outbox.push(["free"])
    outbox.start("--batch=10")
    assert eventually(outbox.published) == ["free"]
    assert outbox.status()["heldQueues"] == [{"queue": full, "reason": "queue_full"}]
    status = outbox.queenctl("outbox", "status", outbox.name, "--max-age=1ms")
    assert status.returncode == 1 and "the oldest row has waited" in status.stderr
    outbox.broker.configure(full, maxStoredBytes=0)
    assert outbox.drained() == ["free"]
    assert outbox.published(full) == [*range(30)]


def test_a_queue_outside_the_scope_waits_for_a_wider_token(database, processes, secure_broker):
    outbox = Outbox(processes, secure_broker, database)
    denied = 'NULL, "pay\\roll}'
    token_file = processes.folder / "token"
    token_file.write_text(token("read-write", queen={"queues": [outbox.name], "kv": NAMESPACES}))
    for number in range(3):
        outbox.push([number])
        outbox.push([number], queue=denied)
    relay = outbox.start("--token-file", token_file)
    eventually(lambda: outbox.published() == [0, 1, 2])
    relay.wait_for_log("scope_denied")
    relay.stop()
    assert relay.log().count("scope_denied") == 1
    assert (outbox.count(), outbox.count("outbox_rejected")) == (3, 0)
    outbox.start("--token", token("read-write")).drain(database)
    assert outbox.published(denied) == [0, 1, 2]


def test_an_insufficient_token_ends_the_relay(database, processes, secure_broker):
    outbox = Outbox(processes, secure_broker, database)
    outbox.push([1])
    scoped = [token("read-write", queen={"queues": ["*"], "kv": [name]}) for name in NAMESPACES]
    for insufficient in ["invalid", token("read-only"), *scoped]:
        relay = outbox.start("--token", insufficient)
        assert relay.exit_code() == 3
        assert "needs a read-write token" in relay.log()
    assert outbox.count() == 1


def test_only_the_rows_at_fault_are_rejected(database, processes):
    limits = {"QUEEN_MAX_BODY_BYTES": "200000", "QUEEN_RAFT_ENTRY_MAX_BYTES": "65536"}
    outbox = Outbox(processes, Broker(processes, QUEEN_MAX_HEADERS="0", **limits), database)
    outbox.push(range(20))
    database.execute("""SELECT queen.push(%s, '0', headers => '{"a":"b"}')""", outbox.name)
    outbox.push([0], partition="p" * 5000)
    outbox.push([20, "x" * 1_000_000, 21, "x" * 100_000, 22])
    fitting_alone = ["y" * 40_000] * 2
    outbox.push(fitting_alone)
    outbox.start()
    assert outbox.drained() == [*range(23), *fitting_alone]
    rows = json.loads(outbox.rejected("list").stdout)
    assert [(row["id"], row["error"].split(":")[0]) for row in rows] == [
        (21, "bad_request"),
        (22, "name_too_long"),
        (24, "payload_too_large"),
        (26, "too_large"),
    ]


@pytest.mark.parametrize(
    "encoding, expected",
    [("LATIN1", [0, "\x81", 1]), ("SQL_ASCII", [0, 1]), ("WIN1252", [0, 1])],
)
def test_text_is_converted_to_utf8_or_rejected(postgres, broker, processes, encoding, expected):
    name = encoding.lower()
    postgres.admin.execute(f"CREATE DATABASE {name} TEMPLATE template0 ENCODING {encoding}")
    outbox = Outbox(processes, broker, Database(postgres.port, name))
    outbox.database.execute(SCHEMA + GRANTS)
    outbox.push([0])
    outbox.database.execute("SELECT queen.push(%s, to_json(chr(129)))", name)
    outbox.push([1])
    outbox.start()
    assert outbox.drained() == expected
    assert len(json.loads(outbox.rejected("list").stdout)) == 3 - len(expected)


def test_a_proxys_refusal_rejects_a_row_only_if_it_keeps_recurring(outbox):
    page = b"<h1>No</h1>"
    faults = [(400, page), (413, page), (400, {"error": "Bad Request"}), (401, page), (403, page)]

    def refuse(pushes, forward):
        payloads = [push["payload"] for push in pushes]
        if "paid" in payloads and faults:
            return faults.pop()
        return (413, page) if "too large" in payloads else forward()

    outbox.push(["created", "paid", "too large", "shipped"])
    outbox.start("--batch=1", server=FaultProxy(outbox, refuse))
    assert outbox.drained() == ["created", "paid", "shipped"]
    assert outbox.database.execute("SELECT payload FROM queen.outbox_rejected") == [("too large",)]


def test_no_row_is_rejected_while_every_transaction_is_refused(outbox):
    proxy = FaultProxy(outbox, lambda _, forward: forward())
    relay = outbox.start(server=proxy)
    relay.wait_for_log("publishing")
    working, proxy.intercept = proxy.intercept, lambda *_: (400, b"<h1>Bad Request</h1>")
    outbox.push(range(5))
    relay.wait_for_log("HTTP 400")
    proxy.intercept = working
    assert outbox.drained() == [*range(5)]


@pytest.mark.parametrize("has_committed", [False, True])
def test_errors_and_unknown_outcomes_lose_and_repeat_nothing(outbox, has_committed):
    responses = [None, (429, {}), (503, {}), (507, {}), (200, b"<html>"), (200, {"success": True})]
    faults = {2 * number: response for number, response in enumerate(responses)}

    def fail(pushes, forward):
        if not pushes or pushes[0]["payload"] not in faults:
            return forward()
        if has_committed:
            forward()
        return faults.pop(pushes[0]["payload"])

    outbox.push(range(12))
    outbox.start("--batch=1", server=FaultProxy(outbox, fail))
    assert outbox.drained() == [*range(12)]
    assert not faults


def test_another_database_needs_adopt(outbox, postgres):
    first = outbox.start()
    first.wait_for_log("publishing")
    outbox.database = postgres.create_database()
    outbox.push([1])
    second = outbox.start()
    assert second.exit_code() == 1
    assert "belongs to another database" in second.log() and "--adopt" in second.log()
    first.stop()
    adopter = outbox.start("--adopt")
    assert outbox.drained() == [1]

    outbox.database.execute("UPDATE queen.meta SET id = gen_random_uuid()")
    assert adopter.exit_code() == 1, "--adopt applies once"


def test_an_unknown_checkpoint_is_not_overwritten(outbox):
    valid = {"format": 1, "source": "s", "ids": [], "uids": []}
    for change in {"format": 2}, {"source": ""}, {"ids": None}, {"uids": None}, {"ids": [1]}:
        outbox.broker.kv("put", "queen-outbox", outbox.name, value=valid | change, forever=True)
        relay = outbox.start("--adopt")
        assert relay.exit_code() == 1 and "not a checkpoint of format 1" in relay.log()
        assert outbox.broker.value("queen-outbox", outbox.name) == valid | change


def test_a_transaction_id_ends_a_batch_only_if_it_repeats_in_its_partition(outbox):
    batches, other = [], f"{outbox.name}-other"

    def record(pushes, forward):
        batches.append([push["payload"] for push in pushes])
        return forward()

    outbox.push([1], transaction_id="t")
    outbox.push([2], transaction_id="t", partition="p")
    outbox.push([3], transaction_id="t", queue=other)
    outbox.push([4], transaction_id="t")
    outbox.push([5])
    # After an incomplete batch, the relay must not wait for the next poll.
    outbox.start("--poll=1h", server=FaultProxy(outbox, record))
    assert outbox.drained() == [1, 4, 5]
    assert batches == [[], [1, 2, 3], [4, 5]]


@pytest.mark.parametrize("delay", [None, "1h"])
def test_rows_with_one_transaction_id_do_not_delay_another_queue(outbox, database, delay):
    batches = []

    def record(pushes, forward):
        batches.append([push["payload"] for push in pushes])
        return forward()

    sql = "SELECT queen.enqueue(%s, '0', transaction_id => 't', delay => %s::interval)"
    for queue in "ab":
        database.execute(sql + " FROM generate_series(1, 12)", outbox.name + queue, delay)
    outbox.push(["paid"])
    outbox.start("--batch=4", "--poll=1h", server=FaultProxy(outbox, record))
    assert outbox.drained() == ["paid"]
    assert batches.index(["paid"]) == 3


def test_a_proxy_that_fails_every_other_request_does_not_stop_the_relay(outbox):
    proxy = FaultProxy(outbox, lambda _, forward: forward())
    proxy.kv_faults = itertools.cycle([(502, b"<h1>Bad Gateway</h1>"), None])
    outbox.push(range(3))
    outbox.start(server=proxy)
    assert outbox.drained() == [0, 1, 2]


def test_the_status_names_20_held_queues_and_the_last_error(outbox):
    names = [f"{outbox.name}-{number:02}" for number in range(21)]
    faults = [(500, {"code": "internal", "error": "failed", "detail": "x" * 600})]

    def refuse(pushes, forward):
        if not pushes:
            return forward()
        full = {"code": "queue_full", "error": "full", "queue": pushes[0]["queue"]}
        return faults.pop() if faults else (429, full)

    for name in names:
        outbox.push([1], queue=name)
    relay = outbox.start("--lock-ttl=1s", server=FaultProxy(outbox, refuse))
    relay.wait_for_log(f'queue "{names[-1]}": queue_full')
    # A relay that takes the lock again stores its status at once.
    outbox.broker.kv("delete", "queen-locks", f"outbox/{outbox.name}#0")
    eventually(lambda: outbox.status()["heldQueueCount"] == 21)
    status = outbox.status()
    assert [held["queue"] for held in status["heldQueues"]] == names[:20]
    assert status["lastError"]["message"] == "internal: ".ljust(500, "x")
