"""Unusual exceptions, wrappers and context variables in the application's code."""

import asyncio
import contextvars
import dataclasses
import decimal
import sys

import pytest
from support import done, wait_until

from queen_sdk import Item, NonRetryable, Queue, StepFailed, workflow
from queen_sdk.inbox_scope import without_staging


class ApiError(Exception):
    def __getattr__(self, name):
        raise KeyError(name)


@dataclasses.dataclass(frozen=True)
class Declined(NonRetryable):
    reason: str = "stolen card"


class Empty(Exception):
    def __len__(self):
        return 0


@pytest.mark.parametrize("error", [ApiError, Declined, Empty, GeneratorExit])
def test_the_dead_letter_hook_gets_what_the_handler_has_raised(app, error):
    def handle(message, step):
        with step.outside():
            raise error()

    seen, queue = [], Queue("in", retry_limit=0)
    app.push(1, queue)
    worker = app.queen.worker(
        queue, group="g", on_dead_letter=lambda _, raised, step: seen.append(type(raised))
    )(handle)
    app(worker.start())
    wait_until(lambda: seen or worker.health().state != "running")
    assert seen == [error]


@pytest.mark.parametrize("error", [ApiError, Declined, Empty, GeneratorExit])
@pytest.mark.parametrize("kind", ["asyncio"])
def test_any_exception_spends_an_attempt_of_a_function(app, error):
    calls = []

    async def charge(step):
        calls.append(None)
        if len(calls) == 1:
            raise error()

    @workflow("order")
    async def order(ctx, _):
        try:
            await ctx.run("charge", charge, attempts=1)
        except StepFailed as failed:
            return failed.failure["name"]

    orders = app.queen.workflow(order)
    app(orders.start("o", None))
    app(orders.worker().start())
    assert app(orders.result("o", timeout="60s")) == error.__name__


@pytest.mark.parametrize("error", [Declined(), StopIteration()])
def test_an_exception_leaves_a_scope_unchanged(error):
    with pytest.raises(type(error)) as raised, without_staging(None):
        raise error
    assert raised.value is error


def test_a_handler_that_returns_a_coroutine_fails(app, broker):
    async def wrapper(message, step):
        return done(None)

    app.push(1, Queue("in", retry_limit=0))
    if app.blocking:
        app.start(wrapper)
    else:
        app(app.queen.worker("in", group="g")(wrapper).start())
    broker.settle()
    assert "TypeError" in broker.dead_letters("in")[0]["errorMessage"]


@pytest.mark.parametrize("consumes", [False, True])
def test_a_handler_does_not_inherit_the_context_of_the_previous_one(app, consumes):
    user, seen = contextvars.ContextVar("user", default=None), []

    async def handle(message, *_):
        before = user.get(), decimal.getcontext().rounding
        user.set(message.data)
        decimal.getcontext().rounding = decimal.ROUND_DOWN
        await done(app.queen.admin.list_messages(queue="in"))
        seen.append((*before, user.get()))

    app.push([1, 2])
    if consumes:
        app(app.queen.queue("in").consume(app.adapt(handle), each=True, limit=2))
    else:
        app.start(handle)
    wait_until(lambda: len(seen) == 2)
    assert seen == [(None, decimal.ROUND_HALF_EVEN, number) for number in (1, 2)]


@pytest.mark.parametrize("kind", ["asyncio"])
def test_a_failed_task_group_does_not_make_a_cancelled_future_end_consume(app):
    seen = []

    async def fail():
        raise ValueError("a lookup failed")

    async def handle(message):
        seen.append(message.data)
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(fail())
        except ExceptionGroup:
            if len(seen) == 1:
                raise asyncio.CancelledError from None

    app(app.queen.queue("in").config(retry_delay=0).create())
    app.push(1)
    app(app.queen.queue("in").consume(handle, each=True, limit=2))
    assert seen == [1, 1]


def test_the_callbacks_of_consume_continue_the_call_of_the_handler(app):
    """`logging.exception` needs the active exception, and a scoped session the same task."""
    error, tasks, active = ValueError("declined"), [], []

    def record(*_):
        tasks.append(None if app.blocking else asyncio.current_task())
        active.append(sys.exception())

    def handle(message):
        record()
        if message.data == "bad":
            raise error

    app.push(["good", "bad"])
    source = app.queen.queue("in").batch(2)
    app(source.consume(handle, each=True, limit=2, on_success=record, on_error=record))
    assert active == [None, None, None, error]
    assert tasks[0] is tasks[1] and tasks[2] is tasks[3]


def test_items_inside_a_payload_are_refused(app):
    batch = Item(1), Item(2)
    for items in batch, [batch], [list(batch)]:
        with pytest.raises(TypeError, match="flat list"):
            app.push(items)
