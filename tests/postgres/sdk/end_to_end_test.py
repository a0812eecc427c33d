"""From an SQL transaction through the relay to a handler's SQL."""

import pytest
from application import outcome
from harness.driver import Throw, non_retryable
from harness.waiting import eventually

LARGE = 9007199254740993
TRACE_ID = "0af7651916cd43dd8448eb211c80319c"


@pytest.fixture(autouse=True)
def relay(start_relay, broker, database):
    database.execute("CREATE TABLE received (n bigint); GRANT INSERT ON received TO app")
    return start_relay(broker, database.as_app())


def test_a_large_integer_and_the_trace_survive_both_directions(app, broker, database, queue, out):
    def handler(step):
        def apply(sql):
            sql.query(f"INSERT INTO received VALUES ({step.data['n']})")
            sql.publish(out, step.data, partition="outbox")
            return step.data

        step.push(out, step.inbox(apply))

    app.worker(queue, handler)
    app.transaction(
        lambda sql: sql.publish(queue, {"n": LARGE}, partition="step"),
        traceparent=f"00-{TRACE_ID}-b7ad6b7169203331-01",
    )
    for partition in "step", "outbox":
        (record,) = eventually(lambda: broker.records(out, partition))
        assert record["payload"] == {"n": LARGE}
        assert record["headers"]["traceparent"].split("-")[1] == TRACE_ID
    assert database.execute("TABLE received") == [(LARGE,)]


def test_only_a_committed_start_creates_a_run(app, open_application, broker, database, queue):
    executions = []

    def start(run, data):
        return lambda sql: sql.send("start", name=queue, run=run, data=data)

    def roll_back(sql):
        start("lost", 1)(sql)
        raise Throw("rolled back")

    def fail_once_after_the_sql(step):
        insert = f"INSERT INTO received VALUES ({step.data})"
        executions.append(step.inbox(lambda sql: sql.query(insert) or step.data))
        if len(executions) == 1:
            raise Throw("after the SQL")
        return executions[-1]

    def completed():
        broker.advance(200)
        record = broker.value(f"wf.{queue}", "kept")
        return record and record["status"] == "completed" and record

    assert "rolled back" in str(outcome(app.transaction, roll_back))
    app.transaction(start("kept", 2))
    app.transaction(start("kept", 3))
    # The relay creates the queue, before the workflow has ever had a worker.
    eventually(lambda: not database.execute("TABLE queen.outbox"))
    worker = app if app.sdk in ("typescript", "asyncio") else open_application("asyncio")
    worker.send("workflow", name=queue, callback=worker.register(fail_once_after_the_sql))

    assert eventually(completed)["value"] == 2
    assert set(executions) == {2} and database.execute("TABLE received") == [(2,)]
    assert broker.records(f"wf.{queue}", "lost") == []
    assert broker.value(f"wf.{queue}", "lost") is None
    assert broker.options(f"wf.{queue}")["deliveryLimit"] == 5


def test_a_function_that_retries_an_inbox_call_fails_with_the_first_error(
    app, open_application, broker, database, queue
):
    def function(step):
        if not errors:
            errors.extend(outcome(step.inbox, lambda sql: 1) for _ in range(2))
            database.execute("GRANT UPDATE ON queen.inbox TO app")
            raise non_retryable("no attempt succeeded")
        return step.inbox(lambda sql: 1)

    def ended():
        broker.advance(1000)
        record = broker.value(f"wf.{queue}", "r")
        return record and record["status"] in ("completed", "failed") and record

    errors = []
    database.execute("REVOKE UPDATE ON queen.inbox FROM app")
    app.transaction(lambda sql: sql.send("start", name=queue, run="r", data=1))
    worker = app if app.sdk in ("typescript", "asyncio") else open_application("asyncio")
    worker.send("workflow", name=queue, callback=worker.register(function))
    assert eventually(ended).get("value") == 1
    assert errors[1].code == "inbox_name_reused"


def test_a_first_push_creates_a_job_queue_and_can_schedule_a_job(
    app, broker, database, relay, queue, out
):
    def publish(sql):
        jobs = {"unordered": True}
        sql.publish(queue, "later", definition=jobs, delay="1h", transactionId="t")
        sql.publish(out, "now", definition=jobs)
        sql.query(f"SELECT queen.push('{out}.plain', '1')::text")

    app.transaction(publish)
    relay.drain(database)
    unordered = [broker.options(name)["unordered"] for name in (queue, out, f"{out}.plain")]
    assert unordered == [True, True, False]
    broker.advance(3_000_000)
    assert broker.api(f"timers/{queue}/Default/t")["found"]
    broker.advance(601_000)
    assert eventually(lambda: broker.payloads(queue, "Default/t")) == ["later"]


def test_a_row_that_reappears_after_the_dedup_window_applies_once(
    app, broker, database, queue, out
):
    def apply(sql):
        sql.query("INSERT INTO received VALUES (1)")

    broker.configure(queue, dedupWindowSeconds=0)
    uid = database.value("SELECT queen.push(%s, '1', 'p')", queue)
    restore = "INSERT INTO queen.outbox (uid, queue, partition, payload) VALUES (%s, %s, 'p', '1')"
    database.execute(restore, uid, queue)
    # An application has forwarded the id with another message.
    broker.push(queue, [2], "other", transactionId=str(uid))
    app.worker(queue, lambda step: step.push(out, step.inbox(apply)))
    eventually(lambda: len(broker.payloads(out) + broker.payloads(out, "other")) == 3)
    assert database.value("SELECT count(*) FROM received") == 2
