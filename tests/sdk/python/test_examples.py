"""The programs in docs/examples/python."""

import runpy
from collections import Counter
from types import SimpleNamespace

import pytest
from support import ROOT, payloads


def with_example(name):
    """Passes the example's module to a test, as the argument of that name."""
    module = SimpleNamespace(**runpy.run_path(str(ROOT / f"docs/examples/python/{name}.py")))
    return pytest.mark.parametrize(name, [module], ids=[name])


def start(broker, example):
    queen = broker.client()
    for worker in example.workers(queen):
        worker.start()
    return queen


@with_example("payments")
def test_a_payment_has_one_receipt_and_one_reminder_after_a_day(broker, payments):
    queen = start(broker, payments)
    broker.lose_next_answer()
    payment = payments.Payment("pay-1", "order-7", 1200)
    queen.queue(payments.payments).partition("ada").push([payment, payment])
    broker.advance("23h")
    assert len(broker.messages(payments.receipts)) == 1 and not broker.messages(payments.reminders)
    broker.advance("1h")
    assert payloads(broker.messages(payments.reminders)) == [{"order_id": "order-7"}]
    assert broker.state("customers", "ada") == {"paid_cents": 1200}


@with_example("pipeline")
def test_the_pipeline_keeps_each_partition_in_order(broker, pipeline):
    queen = start(broker, pipeline)
    broker.lose_next_lease()
    for author in ("ada", "bob"):
        queen.queue(pipeline.raw).partition(author).push([" One ", "TWO words", "", "a b c"])
    broker.settle()
    for author in ("ada", "bob"):
        rows = [row for row in broker.messages(pipeline.published) if row["partition"] == author]
        assert payloads(rows) == ["1 words so far", "3 words so far", "6 words so far"]


@with_example("fan_in")
def test_fan_in_emits_one_total_when_every_part_has_arrived(broker, fan_in):
    queen = start(broker, fan_in)
    queen.queue(fan_in.jobs).partition("job-1").push([fan_in.Job([1, 2, 3, 4])])
    broker.settle()
    assert payloads(broker.messages(fan_in.totals)) == [30]
    assert broker.state("fan-in", "job-1") is None


@with_example("saga")
def test_the_saga_completes_or_compensates(broker, saga):
    queen = start(broker, saga)
    histories = {
        "paid": ["placed", "reserved", "charged"],
        "declined": ["placed", "reserved", "declined"],
        "silent": ["placed", "reserved"],
    }
    for order, events in histories.items():
        queen.queue(saga.events).partition(order).push(events)
    broker.advance("15m")
    queen.queue(saga.events).partition("silent").push("charged")
    broker.settle()
    commands = {order: [] for order in histories}
    for row in broker.messages(saga.commands):
        commands[row["partition"]].append(row["data"])
    assert commands == {
        "paid": ["reserve", "charge", "ship"],
        "declined": ["reserve", "charge", "release"],
        "silent": ["reserve", "charge", "release", "refund"],
    }


@with_example("jobs")
def test_a_failing_job_backs_off_alone_and_a_repeated_job_runs_once(broker, jobs):
    queen = start(broker, jobs)
    for image in ("offline.png", "notes.txt", "cat.png", "cat.png"):
        jobs.submit(queen, image)
    broker.settle()
    assert broker.state("thumbnails", "cat.png") == "small/cat.png"
    assert payloads(broker.messages(jobs.finished)) == ["small/cat.png"]
    assert payloads(broker.dead_letters(jobs.thumbnails)) == ["notes.txt"]
    broker.advance("7s")
    assert payloads(broker.dead_letters(jobs.thumbnails)) == ["notes.txt", "offline.png"]


@with_example("fair_mail")
def test_a_large_customer_is_throttled_and_delays_no_other(broker, fair_mail):
    def sent_by_customer():
        return Counter(row["partition"] for row in broker.messages(fair_mail.sent))

    queen = start(broker, fair_mail)
    queen.queue(fair_mail.outgoing).partition("bulk").push([f"{n}@example.com" for n in range(6)])
    queen.queue(fair_mail.outgoing).partition("small").push("ada@example.com")
    queen.queue(fair_mail.outgoing).partition("login").push(["bob@example.com"] * 5)
    broker.settle()
    assert sent_by_customer() == {"bulk": 2, "small": 1, "login": 5}
    broker.advance("3s")
    assert sent_by_customer()["bulk"] == 5


@with_example("window")
def test_each_window_is_emitted_once(broker, window):
    queen = start(broker, window)
    for values in ([1, 2, 3], [10]):
        queen.queue(window.samples).partition("sensor").push(values)
        broker.advance("1m")
    summaries = payloads(broker.messages(window.summaries))
    assert [(each["count"], each["sum"]) for each in summaries] == [(3, 6), (1, 10)]
