"""Enums, exception groups, generators and thread limits, which the other SDKs do not have."""

import enum
import itertools
import sqlite3
import threading
from contextlib import suppress

import pytest
from support import done, payloads

from queen_sdk import Item, NonRetryable, Queen, Queue, RetryAfter
from queen_sdk.worker.outcomes import outcome_of


class Name(str, enum.Enum):
    IN = "in"
    ACME = "acme"


def test_an_enum_member_names_a_queue_and_is_refused_where_its_spelling_is_ambiguous(app, broker):
    queen = app.queen
    for call in [
        lambda: queen.queue("in").partition(Name.ACME),
        lambda: queen.queue("in").push(Item(1, Name.ACME)),
        lambda: queen.queue("in").push(Item(1, transaction_id=Name.ACME, delay="1h")),
        lambda: queen.queue("in").group(Name.ACME).pop(),
        lambda: queen.admin.list_messages(partition=Name.ACME),
        lambda: queen.worker("in", group=Name.ACME),
    ]:
        with pytest.raises(TypeError, match="could mean 'acme' or 'Name.ACME'"):
            app(call())
    app.push(1, Name.IN, enum.StrEnum("Tenant", "ACME").ACME)
    assert [row["partition"] for row in broker.messages("in")] == ["acme"]


@pytest.mark.parametrize(
    "errors, status, delay_ms",
    [
        ([RetryAfter("1s"), ExceptionGroup("", [RetryAfter("2s")])], "retry", 2000),
        ([RetryAfter("1s"), NonRetryable()], "dlq", None),
        ([RetryAfter("1s"), KeyError()], "failed", None),
        ([NonRetryable(), KeyError()], "failed", None),
    ],
)
def test_the_members_of_an_exception_group_decide_the_ack(errors, status, delay_ms):
    outcome = outcome_of(ExceptionGroup("", errors))
    assert (outcome.status, outcome.delay_ms) == (status, delay_ms)


@pytest.mark.parametrize("error", [ConnectionError(), sqlite3.OperationalError(), RetryAfter("1s")])
def test_a_message_is_retried_if_its_schema_cannot_check_it(app, broker, error):
    errors, seen = [error], []

    def schema(value):
        if errors:
            raise errors.pop()
        return value

    app.push(1)
    app.start(lambda message, step: done(seen.append(message.data)), Queue("in", schema=schema))
    broker.settle()
    broker.advance("5s")
    assert seen == [1]


@pytest.mark.parametrize("link", ["cause", "context", "suppressed", "unrelated"])
def test_an_outage_that_a_schema_wraps_is_not_a_rejection(link):
    def schema(value):
        try:
            raise KeyError() if link == "unrelated" else OSError()
        except Exception as error:
            if link == "context":
                raise RuntimeError()
            raise RuntimeError() from (None if link == "suppressed" else error)

    expected = "the schema of queue" if link in ("cause", "context") else "invalid payload"
    try:
        raise OSError("the caller's own")
    except OSError:
        with pytest.raises(Exception, match=expected):
            Queue("in", schema=schema).parse(1)


def test_a_schema_may_reject_a_payload_with_an_exception_of_its_own(app, broker):
    class Invalid(Exception):
        pass

    def schema(value):
        raise Invalid("no amount")

    app.push(1)
    app.start(lambda message, step: done(None), Queue("in", schema=schema))
    broker.settle()
    assert "no amount" in broker.dead_letters("in")[0]["errorMessage"]


def test_a_handler_that_returns_a_generator_fails(app, broker):
    app.push(1, Queue("in", retry_limit=0))
    app.start(lambda message, step: done(step.push("out", each) for each in [1]))
    broker.settle()
    assert "generator" in broker.dead_letters("in")[0]["errorMessage"]


def use_buffer(queen, name):
    queen.queue(name).buffer().push(2)
    queen.flush_all_buffers()


def use_consumer(queen, name):
    queen.queue(name).consume(lambda _: None, concurrency=2, idle_millis=1)


def use_lock(queen, name):
    queen.lock(name, ttl="1m").run(lambda: None)


def use_worker(queen, name):
    worker = queen.worker(name, group="g", grace="1s")(lambda message, step: worker.stop())
    worker.run()


@pytest.mark.parametrize("use", [use_buffer, use_consumer, use_lock, use_worker])
def test_a_client_survives_the_refusal_of_any_one_thread(broker, monkeypatch, use):
    start = threading.Thread.start

    def start_or_refuse(thread):
        if thread.name.startswith("queen") and next(starts) == refused:
            raise RuntimeError("can't start new thread")
        start(thread)

    for refused in range(20):
        queen, name = Queen(broker.url, handle_signals=False), f"q{refused}"
        queen.queue(name).push(1)
        starts = itertools.count()
        with monkeypatch.context() as patch, suppress(RuntimeError):
            patch.setattr(threading.Thread, "start", start_or_refuse)
            use(queen, name)
        queen.queue(name).buffer().push(3)
        queen.close()
        assert payloads(broker.messages(name))[-1] == 3
        if next(starts) <= refused:
            break
    assert refused > 0
