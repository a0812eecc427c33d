"""A missing BEGIN or COMMIT is reported or refused."""

import pytest
from application import SDKS, Application, outcome
from harness.driver import Throw
from harness.waiting import eventually


@pytest.mark.parametrize("sdk", SDKS)
def test_a_push_outside_a_transaction_warns_or_is_refused(sdk, broker, database, cleanup, capfd):
    app = Application(sdk)  # A process warns only once.
    cleanup.callback(app.kill)
    app.open(broker, database.as_app())
    for strict in False, True:
        for text in "BEGIN", "BEGIN; SAVEPOINT s", "BEGIN; SELECT pg_current_xact_id()":
            app.send("publish_after", text=text, strict=strict)
    error = outcome(app.send, "publish_after", text="SELECT 1", strict=True)
    assert error.code == "outbox_no_transaction"
    assert database.value("SELECT count(*) FROM queen.outbox") == 6
    assert "commits on its own" not in capfd.readouterr().err
    for _ in range(2):
        app.send("publish_after", text="SELECT 1", strict=False)
    assert database.value("SELECT count(*) FROM queen.outbox") == 8
    assert capfd.readouterr().err.count("commits on its own") == 1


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
    assert database.value("SELECT count(*) FROM queen.inbox") == 0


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
