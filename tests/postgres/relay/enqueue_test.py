"""Rows with a delay or with their queue's options."""

import json

import pytest
from outbox_fixture import FaultProxy, Outbox
from queen_testing import Broker, eventually, token
from queen_testing.postgres import GRANTS, SCHEMA, SCHEMA_0_9

UNORDERED = """queue_options => '{"unordered":true}'"""


def enqueue(outbox, arguments, queue=None, payload=1):
    sql = f"SELECT queen.enqueue(%s, %s, {arguments})"
    outbox.database.execute(sql, queue or outbox.name, json.dumps(payload))


def is_unordered(outbox, queue):
    return outbox.broker.api(f"resources/queues/{queue}")["options"]["unordered"]


def test_delayed_rows_arrive_once_and_not_early(database, processes):
    outbox = Outbox(processes, Broker(processes, QUEEN_CLOCK="manual"), database)
    lost = []

    def lose_first_response(pushes, forward):
        response = forward()
        return lost.append(response) if pushes and not lost else response

    outbox.broker.push("known", [1], "Default", transactionId="t")
    for payload in "text", "text":
        enqueue(
            outbox,
            """headers => '{"a":"é","b":""}', transaction_id => 't', delay => '1h'""",
            payload=payload,
        )
    outbox.push([1], queue="known", transaction_id="t")
    outbox.push(["now"])
    enqueue(outbox, "delay => '2h'", payload=None)
    enqueue(outbox, "delay => '100 days'")
    database.execute(
        "SELECT queen.enqueue('many', '1', delay => '0s') FROM generate_series(1, 300)"
    )
    outbox.start(server=FaultProxy(outbox, lose_first_response)).drain(database)
    outbox.broker.advance(50 * 60_000)
    eventually(lambda: len(outbox.published("many")) == 300)
    assert outbox.published() == ["now"]
    for expected in ["now", "text"], ["now", "text", None]:
        outbox.broker.advance(50 * 60_000)
        eventually(lambda: outbox.published() == expected)
    record = outbox.broker.records(outbox.name, "Default")[1]
    assert (record["transactionId"], record["headers"]) == ("t", {"a": "é", "b": ""})
    (row,) = json.loads(outbox.rejected("list").stdout)
    assert row["error"].startswith("timer_horizon_exceeded")


@pytest.mark.parametrize("delay", ["'1h'", "NULL"])
def test_a_row_that_reuses_an_identity_is_marked_as_named(outbox, database, delay):
    queue = f"{outbox.name}-jobs"
    marked = [
        "0f8fad5b-d9cb-469f-a165-70866f626f78",
        "01980000-12ec-88f6-b5e8-505a2b2d6957",
        "daily@2027-01-01T09:00:00.000000Z",
    ]
    for name in *marked, "order-7":
        enqueue(outbox, f"{UNORDERED}, transaction_id => '{name}', delay => {delay}", queue)
    outbox.start().drain(database)
    jobs = outbox.broker.api(f"jobs/{queue}")["jobs"]
    assert {job["transactionId"] for job in jobs if job["id"].endswith("6e616d65")} == set(marked)


def test_a_delayed_row_that_repeats_a_queued_job_is_reported(outbox, database):
    queue = f"{outbox.name}-jobs"
    enqueue(outbox, f"{UNORDERED}, transaction_id => 'queued'", queue)
    relay = outbox.start()
    relay.drain(database)
    for name in "scheduled", "scheduled", "queued":
        enqueue(outbox, f"transaction_id => '{name}', delay => '30min'", queue)
    relay.wait_for_log('dedup window of job "Default/queued"')
    assert relay.log().count("dropped delayed row") == 1


def insert_old_row(outbox, payload, created_s_ago, due_s_ago=None, transaction_id="t"):
    sql = """
        INSERT INTO queen.outbox
          (uid, queue, partition, payload, transaction_id, created_at, headers)
        SELECT gen_random_uuid(), %s, 'Default', %s, %s, now() - %s * interval '1s',
          CASE WHEN due IS NOT NULL THEN json_build_object('queen-deliver-at', due::text) END
        FROM (SELECT (extract(epoch FROM now()) - %s::int)::bigint * 1000 AS due) row"""
    arguments = outbox.name, json.dumps(payload), transaction_id, created_s_ago, due_s_ago
    outbox.database.execute(sql, *arguments)


@pytest.mark.parametrize(
    "repeated_s_ago, due_s_ago, expected",
    [(200, 50, ["old"]), (200, -7200, ["old"]), (60, 50, ["old", "new"])],
    ids=["overdue repeat", "repeat with a long delay", "next run"],
)
def test_an_overdue_row_absorbs_the_repeats_from_before_its_due_time(
    outbox, database, repeated_s_ago, due_s_ago, expected
):
    outbox.broker.configure(outbox.name, dedupWindowSeconds=0)
    insert_old_row(outbox, "old", 300, 100)
    insert_old_row(outbox, "new", repeated_s_ago, due_s_ago)
    timers = []

    def wait_for_timers(_, forward):
        response = forward()
        eventually(lambda: not outbox.broker.api(f"timers/{outbox.name}")["rows"])
        timers.extend(each for each in response[1]["results"] if "deliverAt" in each)
        return response

    outbox.start(server=FaultProxy(outbox, wait_for_timers)).drain(database)
    assert (len(timers), outbox.published()) == (len(expected), expected)


def test_the_relay_reports_rows_whose_wait_may_have_changed_their_effect(outbox, database):
    outbox.broker.configure(outbox.name, dedupWindowSeconds=3600)
    insert_old_row(outbox, 1, 9000)
    insert_old_row(outbox, 2, 1)
    insert_old_row(outbox, 3, 1, -3600, "recent")
    relay = outbox.start()
    relay.drain(database)
    assert relay.log().count("dropped row") == relay.log().count("published late rows") == 1
    insert_old_row(outbox, 4, 60, -3600, "edit")
    relay.wait_for_log('first "Default/edit"')


def test_the_relay_limits_routine_warnings_but_names_every_late_duplicate(outbox, database):
    outbox.broker.configure(outbox.name, dedupWindowSeconds=3600)
    for _ in range(13):
        insert_old_row(outbox, 1, 9000)
        insert_old_row(outbox, 2, -9000, transaction_id="on time")
    outbox.broker.configure("plain", dedupWindowSeconds=0)
    sql = """
        INSERT INTO queen.outbox (uid, queue, partition, payload, transaction_id, created_at)
        SELECT gen_random_uuid(), 'plain', 'p', '1', 't', now() - interval '1h'
        FROM generate_series(1, 12)"""
    database.execute(sql)
    relay = outbox.start()
    relay.drain(database)
    dropped = [line for line in relay.log().splitlines() if "dropped row" in line]
    assert [sum(name in line for line in dropped) for name in ('/t"', '/on time"')] == [12, 10]
    assert relay.log().count("published late rows") == 10
    assert relay.log().count("similar warnings are suppressed") == 2


def test_the_repeats_that_are_dropped_with_an_overdue_duplicate_are_reported(outbox, database):
    outbox.broker.configure(outbox.name, unordered=True, dedupWindowSeconds=3600)
    insert_old_row(outbox, "queued", 400)
    insert_old_row(outbox, "old", 300, 100)
    insert_old_row(outbox, "new", 200, -7200)
    relay = outbox.start()
    relay.drain(database)
    assert "dropped delayed row 2 as a duplicate, with its repeats up to row 3" in relay.log()


def test_a_repeated_delayed_row_keeps_the_first_payload(database, processes):
    outbox = Outbox(processes, Broker(processes, secure=True, QUEEN_CLOCK="manual"), database)
    scope = {"queues": [outbox.name], "kv": ["queen-outbox", "queen-locks"]}
    partition = "../é ?%+"
    repeated = "'../é ?%%+', transaction_id => 't', delay => '1h'"
    enqueue(outbox, repeated + """, headers => '{"n":"1"}'""", payload="first")
    enqueue(outbox, repeated, payload="same batch")
    enqueue(outbox, "transaction_id => repeat('t', 60000), delay => '1h'")
    relay = outbox.start("--token", token("read-write", queen=scope))
    relay.drain(database)
    enqueue(outbox, repeated, payload="later batch")
    relay.drain(database)
    outbox.broker.advance(61 * 60_000)
    (record,) = outbox.broker.records(outbox.name, partition)
    assert (record["payload"], record.get("headers")) == ("first", {"n": "1"})
    assert outbox.count("outbox_rejected") == 1
    enqueue(outbox, repeated, "denied")
    relay.wait_for_log('queue "denied": scope_denied')


def test_options_create_a_missing_queue_and_change_no_other(database, processes):
    outbox = Outbox(processes, Broker(processes, secure=True), database)
    scope = {"queues": ["jobs", "bad", outbox.name], "kv": ["queen-outbox", "queen-locks"]}
    relay = outbox.start("--token", token("read-write", queen=scope))
    for queue in "bad", outbox.name:
        enqueue(outbox, """queue_options => '{"retryBackoff":99}'""", queue)
    for _ in range(2):
        enqueue(outbox, UNORDERED)
        enqueue(outbox, UNORDERED, "jobs")
        relay.drain(database)
        assert is_unordered(outbox, "jobs") and not is_unordered(outbox, outbox.name)
        outbox.broker.request("DELETE", "/api/v1/resources/queues/jobs")
    assert outbox.published() == [1] * 3
    rejected = "SELECT queue, queue_options, split_part(error, ':', 1) FROM queen.outbox_rejected"
    assert database.execute(rejected) == [("bad", {"retryBackoff": 99}, "bad_option")]
    database.execute("""UPDATE queen.outbox_rejected SET queue_options = '{"unordered":true}'""")
    assert "cancel it again" in outbox.rejected("retry", "--all").stderr
    relay.drain(database)
    assert is_unordered(outbox, "bad")
    enqueue(outbox, """queue_options => '{"unorderd":true}'""", "jobs")
    relay.drain(database)
    assert "unorderd" in database.value("SELECT error FROM queen.outbox_rejected")
    enqueue(outbox, f"{UNORDERED}, delay => '1h'", "denied")
    relay.wait_for_log('queue "denied": scope_denied')


def test_a_relay_works_before_the_schema_is_upgraded_and_notices_the_upgrade(outbox, database):
    database.execute(f"DROP SCHEMA queen CASCADE; {SCHEMA_0_9} {GRANTS}")
    outbox.push([0], partition="p" * 5000)
    outbox.push([1])
    relay = outbox.start()
    assert outbox.drained() == [1]
    assert outbox.rejected("retry", "--all").returncode == 0
    database.execute(SCHEMA)
    enqueue(outbox, UNORDERED, f"{outbox.name}-jobs")
    relay.drain(database)
    assert is_unordered(outbox, f"{outbox.name}-jobs") and outbox.count("outbox_rejected") == 1


def test_a_relay_that_cannot_create_a_queue_as_defined_holds_back_its_rows(outbox, database):
    proxy, jobs = FaultProxy(outbox, lambda _, forward: forward()), f"{outbox.name},jobs"
    proxy.may_configure = False
    enqueue(outbox, UNORDERED, jobs)
    enqueue(outbox, UNORDERED)
    relay = outbox.start(server=proxy)
    relay.wait_for_log(f'queue "{jobs}": queue_missing')
    eventually(lambda: outbox.published() == [1])
    outbox.broker.configure(jobs, unordered=True)
    relay.drain(database)
    assert len(outbox.broker.pop(jobs)) == 1


def test_a_batch_ends_when_its_header_of_required_queues_is_full(outbox, database):
    sizes = []

    def record(pushes, forward):
        sizes.append(len(pushes))
        return forward()

    # Each name takes 601 bytes of the header with its comma, so the seventh passes the limit.
    prefix = outbox.name + "é" * 50
    names = [prefix.ljust(349, "x") + str(number) for number in range(8)]
    for name in [*names[:7], names[0], names[7]]:
        enqueue(outbox, UNORDERED, name)
    outbox.start(server=FaultProxy(outbox, record)).drain(database)
    assert sizes == [0, 8, 1]
