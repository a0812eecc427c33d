"""An undo commits before its dead letter, so the message can be delivered again in between."""

import itertools
from functools import partial

import pytest
from application import SDKS, Application, outcome
from harness.brokers import ManualBroker
from harness.driver import Throw
from harness.proxy import Proxy, foreign
from harness.waiting import eventually
from restore_test import restore

# The fields of a push, and the options of the inbox.
SOURCES = {
    "producer": ({}, {}),
    "step": ({"transactionId": "01980000-12ec-88f6-b5e8-505a2b2d6957"}, {}),
    "business key": ({}, {"key": "order-7"}),
}
FAILURE = 'card "é", refused'


class Payment:
    """The handler debits and fails once. The hook refunds, and its first run calls `interrupt`."""

    def __init__(self, broker, database, queue, source):
        self.broker, self.database, self.queue, self.out = broker, database, queue, queue + ".out"
        self.attempts, self.hook_runs = itertools.count(), itertools.count()
        self.interrupt, self.ignores_errors = lambda: None, False
        fields, self.options = SOURCES[source]
        database.execute("CREATE TABLE ledger (line text); GRANT ALL ON ledger TO app")
        broker.configure(queue, retryLimit=0)
        broker.push(queue, [1], **fields)

    def start(self, app):
        app.worker(self.queue, self.handle, self.hook)

    def book(self, step, line, **options):
        insert = f"INSERT INTO ledger VALUES ('{line}') RETURNING line"
        return step.inbox(lambda sql: sql.query(insert), **self.options, **options)

    def handle(self, step):
        if not self.ignores_errors:
            self.book(step, "debit")
        elif (result := outcome(self.book, step, "debit")) != "debit":
            assert result.code == "inbox_undone"
        if next(self.attempts) == 0:
            raise Throw(FAILURE)
        step.push(self.out, "paid")

    def hook(self, step):
        step.push(self.out, self.book(step, "refund", undo=True))
        if next(self.hook_runs) == 0:
            self.interrupt()

    def seek(self):
        self.broker.api(f"consumer-groups/g/queues/{self.queue}/partitions/p/seek", {"offset": 0})

    def expect(self, outputs, debits):
        assert wait_for_outputs(self.broker, self.out, len(outputs)) == outputs
        lines = self.database.execute("SELECT line FROM ledger ORDER BY line")
        assert lines == [("debit",)] * debits + [("refund",)]

    def expect_dead_letter_and_replay(self):
        self.expect(["refund"], debits=1)
        (letter,) = self.broker.dead_letters(self.queue)
        assert letter["errorMessage"].removeprefix("Exception: ") == FAILURE
        self.broker.api("dlq/replay", {"queue": self.queue})
        self.expect(["refund", "paid"], debits=2)


def wait_for_outputs(broker, queue, count):
    def have_arrived():
        broker.advance(1000)
        return len(broker.payloads(queue)) >= count

    eventually(have_arrived)
    return broker.payloads(queue)


def fail():
    raise Throw("interrupted")


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("fault", ["hook error", "ignored error", "lost lease"])
def test_the_retry_after_an_undo_repeats_no_sql(app, broker, database, queue, source, fault):
    payment = Payment(broker, database, queue, source)
    payment.interrupt = (lambda: broker.advance(3_600_001)) if fault == "lost lease" else fail
    payment.ignores_errors = fault == "ignored error"
    payment.start(app)
    payment.expect_dead_letter_and_replay()
    assert next(payment.hook_runs) == 2


@pytest.mark.parametrize("sdk", SDKS)
def test_another_sdk_finds_the_undo_of_a_crashed_worker(
    sdk, open_application, broker, database, cleanup, gate, queue
):
    payment, crashing = Payment(broker, database, queue, "producer"), Application("blocking")
    cleanup.callback(crashing.kill)
    payment.interrupt = gate.hold
    payment.start(crashing.open(broker, database.as_app()))
    gate.wait_for_arrivals()
    crashing.kill()
    broker.advance(3_600_001)
    payment.start(open_application(sdk))
    payment.expect_dead_letter_and_replay()


def test_a_seek_repeats_the_failure_until_a_replay_has_applied_the_sql(
    app, broker, database, queue
):
    payment = Payment(broker, database, queue, "producer")
    payment.start(app)
    payment.expect(["refund"], debits=1)
    payment.seek()
    payment.expect(["refund"] * 2, debits=1)
    broker.api("dlq/replay", {"queue": queue, "limit": 1})
    payment.expect(["refund"] * 2 + ["paid"], debits=2)
    payment.seek()
    payment.expect(["refund"] * 2 + ["paid"] * 3, debits=2)


@pytest.mark.parametrize("rerun", ["hook error", "seek"])
def test_a_rerun_applies_its_sql_after_an_undo_that_reversed_nothing(
    app, broker, database, queue, rerun
):
    payment, runs, results = Payment(broker, database, queue, "business key"), itertools.count(), []

    def hook(step):
        if results:
            payment.hook(step)
            return
        results.append(payment.book(step, "refund", undo=True))
        if rerun == "hook error":
            fail()

    app.worker(queue, lambda step: payment.handle(step) if next(runs) else fail(), hook)
    if rerun == "seek":
        eventually(lambda: broker.dead_letters(queue))
        payment.seek()
    payment.expect(["refund"], debits=1)
    assert results == [None]


def test_a_late_hook_does_not_undo_the_sql_of_a_replay(open_app, broker, database, gate, queue):
    payment, results = Payment(broker, database, queue, "business key"), []

    def late_hook(step):
        gate.hold()
        step.transaction(lambda sql: results.append(sql.once(lambda _: "again", **options)))

    options = {"undo": True, **payment.options}
    open_app().worker(queue, payment.handle, late_hook, concurrency=1)
    gate.wait_for_arrivals()
    payment.attempts = itertools.count()
    broker.advance(3_600_001)
    payment.start(open_app())
    payment.expect_dead_letter_and_replay()
    gate.open()
    assert eventually(lambda: results) == ["refund"]


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize(
    "slow, output, lines", [("hook", "paid", [("debit",)]), ("handler", [None], [])]
)
def test_a_slow_worker_does_not_contradict_its_successor(
    open_app, broker, database, gate, queue, source, slow, output, lines
):
    payment, results = Payment(broker, database, queue, source), []

    def book_late(step, line, **options):
        gate.hold()
        results.append(outcome(payment.book, step, line, **options))

    def refund(step):
        step.push(payment.out, [payment.book(step, "refund", undo=True)])

    first, successor = {
        "hook": ((payment.handle, partial(book_late, line="refund", undo=True)), payment.handle),
        "handler": ((partial(book_late, line="debit"), lambda _: None), lambda _: fail()),
    }[slow]
    open_app().worker(queue, *first, concurrency=1)
    gate.wait_for_arrivals()
    broker.advance(3_600_001)
    open_app().worker(queue, successor, refund)
    assert wait_for_outputs(broker, payment.out, 1) == [output]
    gate.open()
    eventually(lambda: results)
    assert database.execute("SELECT line FROM ledger") == lines
    assert "confirm its lease" in str(results[0])


@pytest.mark.parametrize("sdk", SDKS)
def test_an_undo_fails_during_an_outage(sdk, processes, database, cleanup, queue):
    broker, app, errors = ManualBroker(processes), Application(sdk), []
    payment, proxy = Payment(broker, database, queue, "producer"), Proxy(broker.port)
    cleanup.callback(proxy.close)
    cleanup.callback(app.kill)
    responses = [foreign(502), None]
    proxy.rule = lambda request: responses[len(errors)] if request.route == "lease" else None

    def hook(step):
        if (result := outcome(payment.book, step, "refund", undo=True)) != "refund":
            errors.append(str(result))
            payment.attempts = itertools.count()
            fail()
        step.push(payment.out, result)

    app.open(proxy, database.as_app()).worker(queue, payment.handle, hook)
    payment.expect(["refund"], debits=1)
    assert "confirm its lease" in errors[0]


def test_a_delivery_waits_for_an_undo_that_has_confirmed_its_lease(
    open_app, broker, database, gate, queue
):
    payment = Payment(broker, database, queue, "producer")

    def refund(sql):
        gate.hold()
        return sql.query("INSERT INTO ledger VALUES ('refund') RETURNING line")

    def slow_hook(step):
        step.inbox(refund, undo=True)

    open_app().worker(queue, payment.handle, slow_hook, concurrency=1)
    gate.wait_for_arrivals()
    broker.advance(3_600_001)
    payment.start(open_app())
    eventually(lambda: database.value("SELECT count(*) FROM pg_locks WHERE NOT granted"))
    gate.open()
    payment.expect_dead_letter_and_replay()


@pytest.mark.parametrize("sdk", SDKS)
def test_a_hook_that_ignores_the_repeated_failure_leaves_a_warning(
    sdk, broker, database, cleanup, capfd, queue
):
    payment, app = Payment(broker, database, queue, "producer"), Application(sdk)
    cleanup.callback(app.kill)

    def hook(step):
        if next(payment.hook_runs) == 0:
            payment.book(step, "refund", undo=True)
            fail()
        step.push(payment.out, "ignored")

    app.open(broker, database.as_app()).worker(queue, payment.handle, hook)
    payment.expect(["ignored"], debits=1)
    assert capfd.readouterr().err.count("repeats a failure after its undo") == 1


@pytest.mark.parametrize("sdk", SDKS)
@pytest.mark.parametrize("rewind", ["seek", "deletion", "restore"])
def test_an_undo_keeps_the_sql_of_a_message_that_has_completed(
    sdk, rewind, processes, database, cleanup, capfd, queue, tmp_path
):
    """The first redelivery fails before its inbox call, so the second looks like a mere retry."""
    broker, app, backup = ManualBroker(processes), Application(sdk), str(tmp_path / "backup")
    payment = Payment(broker, database, queue, "producer")
    cleanup.callback(app.kill)

    def handle(step):
        attempt = next(payment.attempts)
        if attempt == 0:  # The backup has the cursor's epoch.
            broker.api("admin/backups", {"to": backup})
        if attempt != 1:
            payment.book(step, "debit")
        if attempt > 0:
            fail()
        step.push(payment.out, "paid")

    broker.configure(queue, retryLimit=1)
    app.open(broker, database.as_app())
    app.worker(queue, handle, lambda step: payment.book(step, "refund", undo=True))
    wait_for_outputs(broker, payment.out, 1)
    if rewind == "seek":
        payment.seek()
    elif rewind == "deletion":
        assert broker.request("DELETE", "consumer-groups/g")[0] == 200
    else:
        restore(broker, backup)
    eventually(lambda: broker.advance(3_600_001) and broker.dead_letters(queue))
    assert database.execute("TABLE ledger") == [("debit",)]
    assert "the message may have completed earlier" in capfd.readouterr().err


def test_an_undo_leaves_the_sql_of_a_completed_message_with_the_same_id(
    app, broker, database, queue
):
    payment = Payment(broker, database, queue + ".unused", "producer")

    def handle(step):
        payment.book(step, "debit")
        if next(payment.attempts) > 0:
            fail()
        step.push(payment.out, "paid")

    row = {"transactionId": "order-7", "messageUuid": "01a2d3f4-7046-70b2-8519-c2e232e281cb"}
    broker.configure(queue, retryLimit=0, dedupWindowSeconds=0)
    app.worker(queue, handle, lambda step: payment.book(step, "refund", undo=True))
    broker.push(queue, [1], **row)
    wait_for_outputs(broker, payment.out, 1)
    broker.push(queue, [1], **row)
    eventually(lambda: broker.dead_letters(queue))
    assert database.execute("TABLE ledger") == [("debit",)]


def test_an_undo_reverses_the_sql_of_an_earlier_attempt_that_followed_a_seek(
    app, broker, database, queue
):
    payment = Payment(broker, database, queue, "producer")

    def handle(step):
        attempt = next(payment.attempts)
        if attempt == 1:
            payment.book(step, "debit")
        if attempt > 0:
            fail()
        step.push(payment.out, "ignored")

    broker.configure(queue, retryLimit=1)
    app.worker(queue, handle, payment.hook)
    wait_for_outputs(broker, payment.out, 1)
    payment.seek()
    payment.expect(["ignored", "refund"], debits=1)


def test_an_undo_reverses_sql_that_was_retried_for_longer_than_keep(app, broker, database, queue):
    payment = Payment(broker, database, queue, "producer")

    def handle(step):
        payment.book(step, "debit")
        if next(payment.attempts) == 0:
            database.execute("UPDATE queen.inbox SET created_at = now() - interval '167h'")
        else:  # What the retry has not renewed expires.
            database.execute("DELETE FROM queen.inbox WHERE created_at < now() - interval '1h'")
        fail()

    broker.configure(queue, retryLimit=1)
    app.worker(queue, handle, payment.hook)
    payment.expect(["refund"], debits=1)


def test_an_undo_that_reverses_nothing_must_commit_too(open_app, broker, cleanup, queue, out):
    endings = enumerate(["SELECT 1", "ROLLBACK", "COMMIT", "COMMIT"])

    def hook(step):
        run, ending = next(endings)
        step.send("once_on_held", text=ending, value=run, options={"undo": True})
        step.push(out, run)

    app = open_app(connectTimeout="50ms")
    app.send("hold")
    cleanup.callback(app.send, "release")
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1])
    app.worker(queue, lambda _: fail(), hook)
    assert wait_for_outputs(broker, out, 1) == [3]


@pytest.mark.parametrize("source", SOURCES)
def test_a_held_pool_makes_a_dead_letter_once_the_undo_has_committed(
    open_app, broker, cleanup, queue, out, source
):
    fields, options = SOURCES[source]
    attempts, applied = itertools.count(), set()
    # Each undo stays open, rolls back silently, commits, and is then found by a retry.
    endings = enumerate(itertools.cycle(["SELECT 1", "ROLLBACK", "COMMIT", "COMMIT"]))

    def handler(step):
        attempt = next(attempts)
        ending = "SELECT 1" if attempt % 4 == 1 else "COMMIT"
        applied.add(step.send("once_on_held", text=ending, value=attempt, options=options))
        raise Throw(FAILURE)

    def hook(step):
        run, ending = next(endings)
        assert run < 8, "the undo is repeated without end"
        undo = {"undo": True, **options}
        step.push(out, step.send("once_on_held", text=ending, value=run, options=undo))

    app = open_app(connectTimeout="50ms")
    app.send("hold")
    cleanup.callback(app.send, "release")
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1], **fields)
    app.worker(queue, handler, hook)
    assert wait_for_outputs(broker, out, 1) == [2]
    broker.api("dlq/replay", {"queue": queue})
    assert wait_for_outputs(broker, out, 2) == [2, 6]
    assert applied == {0, 4}
    assert broker.dead_letters(queue)[0]["errorMessage"].endswith(FAILURE)
