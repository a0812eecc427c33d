"""The programs in docs/examples/python."""

import fan_in
import payments
import pipeline
import saga
import window
from support import payloads


def start(broker, example):
    queen = broker.client()
    for worker in example.workers(queen):
        worker.start()
    return queen


def test_a_payment_has_one_receipt_and_one_reminder_after_a_day(broker):
    queen = start(broker, payments)
    broker.lose_next_answer()
    payment = payments.Payment("pay-1", "order-7", 1200)
    queen.queue(payments.payments).partition("ada").push([payment, payment])
    broker.advance("23h")
    assert len(broker.messages(payments.receipts)) == 1 and not broker.messages(payments.reminders)
    broker.advance("1h")
    assert payloads(broker.messages(payments.reminders)) == [{"order_id": "order-7"}]
    assert broker.state("customers", "ada") == {"paid_cents": 1200}


def test_the_pipeline_keeps_each_partition_in_order(broker):
    queen = start(broker, pipeline)
    broker.lose_next_lease()
    for author in ("ada", "bob"):
        queen.queue(pipeline.raw).partition(author).push([" One ", "TWO words", "", "a b c"])
    broker.settle()
    for author in ("ada", "bob"):
        rows = [row for row in broker.messages(pipeline.published) if row["partition"] == author]
        assert payloads(rows) == ["1 words so far", "3 words so far", "6 words so far"]


def test_fan_in_emits_one_total_when_every_part_has_arrived(broker):
    queen = start(broker, fan_in)
    queen.queue(fan_in.jobs).partition("job-1").push([fan_in.Job([1, 2, 3, 4])])
    broker.settle()
    assert payloads(broker.messages(fan_in.totals)) == [30]
    assert broker.state("fan-in", "job-1") is None


def test_the_saga_completes_or_compensates(broker):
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


def test_each_window_is_emitted_once(broker):
    queen = start(broker, window)
    for values in ([1, 2, 3], [10]):
        queen.queue(window.samples).partition("sensor").push(values)
        broker.advance("1m")
    summaries = payloads(broker.messages(window.summaries))
    assert [(each["count"], each["sum"]) for each in summaries] == [(3, 6), (1, 10)]
