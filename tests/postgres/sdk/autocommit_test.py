"""A missing BEGIN or COMMIT is refused."""

import pytest
from application import outcome
from harness.driver import Throw
from harness.waiting import eventually


def test_a_push_outside_a_transaction_is_refused(app, database):
    for text in "BEGIN", "BEGIN; SAVEPOINT s", "BEGIN; SELECT pg_current_xact_id()":
        app.send("publish_after", text=text)
    assert outcome(app.send, "publish_after", text="SELECT 1").code == "outbox_no_transaction"
    assert database.value("SELECT count(*) FROM queen.outbox") == 3


@pytest.mark.parametrize("text", ["ROLLBACK", "ROLLBACK; BEGIN", "ROLLBACK TO s"])
def test_a_push_does_not_outlive_its_transaction(app, database, text):
    for position in 1, 2, 3:
        result = outcome(app.send, "publish_interrupted", text=text, position=position)
        assert position > 1 or result.code == "outbox_no_transaction"
        assert database.value("SELECT count(*) FROM queen.outbox") == 0


@pytest.mark.parametrize("text, expected", [("ROLLBACK TO s", ["2"]), ("SELECT 1", ["1", "2"])])
def test_a_push_is_independent_of_one_that_overlaps_it(app, database, text, expected):
    outcome(app.send, "publish_interrupted", text=text, position=1, overlap=True)
    payloads = database.execute("SELECT payload::text FROM queen.outbox ORDER BY 1")
    assert [payload for payload, in payloads] == expected


def test_each_attempt_fails_if_its_open_transaction_returns_to_the_pool(app, broker, queue, out):
    def handler(step):
        step.send("abandon", options={})
        step.push(out, "receipt")

    broker.configure(queue, retryLimit=1)
    broker.push(queue, [1])
    app.worker(queue, handler)
    eventually(lambda: broker.dead_letters(queue) or broker.payloads(out))
    assert broker.payloads(out) == []
    assert "commit it first" in broker.dead_letters(queue)[0]["errorMessage"]


def test_a_hook_is_retried_until_its_undo_has_committed(app, broker, database, queue):
    results = []

    def handler(step):
        if not results:
            step.inbox(lambda sql: "debit")
        raise Throw("refused")

    def hook(step):
        if len(results) < 2:
            results.append(step.send("abandon", options={"undo": True}))
        else:
            step.transaction(lambda sql: sql.once(lambda _: 1, undo=True))

    def dead_letters():
        broker.advance(1000)
        return broker.dead_letters(queue)

    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1])
    app.worker(queue, handler, hook)
    eventually(dead_letters)
    rows = database.execute(
        "SELECT left(key, 5), result ->> 1 FROM queen.inbox WHERE key !~ '^keep#' ORDER BY 1"
    )
    assert rows == [("epoch", None), ("undo#", "1")]


def once_and_roll_back(step, **options):
    """Ignores an SQL error, which turns the COMMIT into a rollback."""
    if step.application.sdk == "typescript":
        options["pool"] = True

    def transaction(sql):
        sql.once(lambda _: "rolled back", **options)
        outcome(sql.query, "SELECT 1 / 0")

    outcome(step.transaction, transaction)


def test_a_skip_that_rolls_back_fails_while_the_owner_can_undo(app, broker, queue, out):
    def handler(step):
        if step.data == "owner":
            step.inbox(lambda sql: "debit", key="k")
        else:
            once_and_roll_back(step, key="k")
            step.push(out, "receipt")

    broker.configure(queue, retryLimit=0)
    broker.push(queue, ["owner", "second"])
    app.worker(queue, handler, lambda step: None)
    eventually(lambda: broker.dead_letters(queue) or broker.payloads(out))
    assert broker.payloads(out) == []
    assert "commit it first" in broker.dead_letters(queue)[0]["errorMessage"]


def test_the_row_of_another_message_does_not_hide_a_rollback(app, broker, database, queue, out):
    def handler(step):
        if step.data == "other":
            step.inbox(lambda sql: "debit", key="k")
        else:
            once_and_roll_back(step, key="k")
            broker.push(queue, ["other"], partition="other")
            eventually(lambda: database.value("SELECT count(*) FROM queen.inbox"))
            step.push(out, "receipt")

    broker.configure(queue, retryLimit=0)
    broker.push(queue, ["first"])
    app.worker(queue, handler)
    eventually(lambda: broker.dead_letters(queue) or broker.payloads(out))
    assert broker.payloads(out) == []
    assert "commit it first" in broker.dead_letters(queue)[0]["errorMessage"]


def test_a_skip_that_has_written_nothing_may_roll_back(app, broker, queue, out):
    def skip(sql):
        sql.push(out, sql.once(lambda _: "second", key="k"))
        sql.query("ROLLBACK")

    def handler(step):
        if step.data == "first":
            step.inbox(lambda sql: "first", key="k")
        else:
            outcome(step.transaction, skip)

    broker.configure(queue, retryLimit=0)
    broker.push(queue, ["first", "second"])
    app.worker(queue, handler)
    eventually(lambda: broker.dead_letters(queue) or broker.payloads(out))
    assert broker.payloads(out) == ["first"]


def test_the_skip_of_a_repeat_may_roll_back(app, broker, queue, out):
    emitted, endings = queue + ".emitted", iter(["SELECT 1", "ROLLBACK"])

    def work(sql):
        ending = next(endings)
        sql.push(out, sql.once(lambda _: ending))
        sql.query(ending)

    def handler(step):
        outcome(step.transaction, work)

    broker.configure(emitted, retryLimit=0)
    broker.push(queue, [1])
    app.worker(queue, lambda step: step.push(emitted, 1))
    app.worker(emitted, handler)
    eventually(lambda: broker.payloads(out))
    broker.api(f"consumer-groups/g/queues/{queue}/partitions/p/seek", {"offset": 0})
    eventually(lambda: broker.dead_letters(emitted) or len(broker.payloads(out)) == 2)
    assert broker.payloads(out) == ["SELECT 1"] * 2


def test_a_retry_verifies_each_commit_of_a_held_pool(open_app, broker, cleanup, queue, out):
    endings = enumerate(["SELECT 1"] + ["ROLLBACK", "COMMIT", "COMMIT"] * 3)

    def handler(step):
        attempt, ending = next(endings)
        step.push(out, step.send("once_on_held", text=ending, value=attempt))

    def has_finished():
        broker.advance(1000)
        return len(broker.payloads(out)) == 3

    app = open_app(connectTimeout="50ms")
    app.send("hold")
    cleanup.callback(app.send, "release")
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1, 2, 3])
    app.worker(queue, handler)
    eventually(has_finished)
    assert broker.payloads(out) == [2, 5, 8]


def test_the_wait_for_a_held_pool_spends_no_retry(open_app, broker, cleanup, queue, out):
    def handler(step):
        step.push(out, step.send("once_on_held", text="COMMIT", value=1))

    def has_finished():
        broker.advance(1000)
        return broker.dead_letters(queue) or broker.payloads(out)

    app = open_app(connectTimeout="3s")
    app.send("hold")
    cleanup.callback(app.send, "release")
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1])
    app.worker(queue, handler, timeout="2s")
    eventually(has_finished)
    assert broker.payloads(out) == [1]
