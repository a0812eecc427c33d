"""What only Go's inbox and test broker do. tests/sdk/go/run names this file."""

from application import outcome
from harness.waiting import eventually


def test_a_native_transaction_applies_once_and_must_commit(app, broker, database, queue, out):
    def handler(step):
        step.push(out, step.send("native", database=database.url, queue=out, value=step.data))

    broker.configure(queue, retryLimit=0)
    broker.push(queue, [False, True])
    app.worker(queue, handler)
    (uid,) = eventually(lambda: broker.payloads(out))
    assert "commit it first" in broker.dead_letters(queue)[0]["errorMessage"]
    broker.api(f"consumer-groups/g/queues/{queue}/partitions/p/seek", {"offset": 1})
    eventually(lambda: broker.payloads(out) == [uid, uid])
    assert database.execute("SELECT uid::text FROM queen.outbox") == [(uid,)]


def test_an_undecodable_result_of_committed_sql_fails_the_step(app, broker, queue, out):
    def handler(step):
        if step.data == "text":
            step.inbox(lambda sql: "text", key="payment")
        else:
            step.push(out, str(outcome(step.send, "integer_inbox", options={"key": "payment"})))

    broker.configure(queue, retryLimit=0)
    broker.push(queue, ["text", "integer"])
    app.worker(queue, handler)
    eventually(lambda: broker.dead_letters(queue) or broker.payloads(out))
    assert broker.payloads(out) == []


def test_each_attempt_fails_in_a_transaction_that_stays_open(app, broker, cleanup, queue, out):
    app.send("begin_enclosing")
    cleanup.callback(app.send, "roll_back_enclosing")
    broker.configure(queue, retryLimit=1)
    broker.push(queue, [1])
    app.worker(queue, lambda step: step.push(out, step.send("once_in_enclosing")))
    eventually(lambda: broker.dead_letters(queue) or broker.payloads(out))
    assert broker.payloads(out) == []
    assert "commit it first" in broker.dead_letters(queue)[0]["errorMessage"]


def test_the_commit_check_opens_no_session_of_its_own(app, broker, database, cleanup, queue, out):
    def handler(step):
        step.transaction(lambda sql: sql.once(lambda _: step.data))
        step.push(out, step.data)

    broker.push(queue, [1])
    app.worker(queue, handler, concurrency=1)
    eventually(lambda: broker.payloads(out))
    database.execute("ALTER ROLE app NOLOGIN")  # As after a rotation, open sessions stay.
    cleanup.callback(database.execute, "ALTER ROLE app LOGIN")
    broker.push(queue, [2, 3])
    eventually(lambda: broker.payloads(out) == [1, 2, 3])


def test_the_test_broker_settles_after_the_outbox_and_reports_a_rejected_row(app, database):
    def relay(text):
        return outcome(app.send, "relay_to_test_broker", database=database.url, text=text)

    assert relay("SELECT queen.push('q', '1') FROM generate_series(1, 3)") == [3, 6]
    invalid = """SELECT queen.enqueue('new', '1', queue_options => '{"retryBackoff":99}')"""
    assert "rejected a row" in str(relay(invalid))
