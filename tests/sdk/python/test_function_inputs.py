"""What a workflow function sees of its arguments, on a worker that caches replays."""

import asyncio
from collections import Counter

import pytest
import pytest_asyncio
from queen_sdk import RetryAfter, workflow
from queen_sdk.testing import Broker
from queen_sdk.workflows import function_batch
from queen_sdk.workflows.progression import Progression
from queen_sdk.workflows.replay_cache import uncached_urls

pytestmark = pytest.mark.asyncio

COUNT = 40
BATCHES = [[index, -1] for index in range(COUNT)]


@pytest_asyncio.fixture
async def execute():
    """Returns the result of the code, and how often it was called."""

    async def execute(code):
        async def counted(ctx, _):
            calls.append(None)
            await ctx.run("fill a page", lambda step: "x" * 5000)
            return await code(ctx)

        calls, runs = [], queen.workflow(workflow("w")(counted))
        await runs.worker().start()
        return await runs.execute("r", None, timeout="2m"), len(calls)

    with Broker({"QUEEN_CLOCK": "system"}) as broker:
        uncached_urls.discard(broker.url)
        async with broker.async_client() as queen:
            yield execute


@pytest.mark.parametrize("shape", ["loop", "map"])
@pytest.mark.parametrize("place", ["turn", "task"])
async def test_retries_get_unconsumed_arguments_from_few_replays(
    execute, monkeypatch, shape, place
):
    attempts, detached = Counter(), {}
    detach = function_batch.FunctionBatch._detach

    def note_task(batch, attempt):
        detach(batch, attempt)
        if event := detached.pop(attempt._step.key, None):  # The first function has none.
            event.set()

    async def consume(step, batch):
        seen = list(batch)
        attempts[step.key] += 1
        if place == "task":
            await detached.setdefault(step.key, asyncio.Event()).wait()
        if attempts[step.key] < 3:
            raise ConnectionError() if attempts[step.key] == 1 else RetryAfter("1ms")
        return seen

    async def consume_item(batch, step):
        return await consume(step, batch)

    async def code(ctx):
        if shape == "map":
            return await ctx.map("f", map(iter, BATCHES), consume_item, backoff="1ms")
        return [await ctx.run("f", consume, iter(each), backoff="1ms") for each in BATCHES]

    if place == "task":
        monkeypatch.setattr(function_batch, "_PATIENCE_SECONDS", 0)
        monkeypatch.setattr(function_batch.FunctionBatch, "_detach", note_task)
    result, replays = await execute(code)
    assert result == BATCHES
    assert replays < 10


async def test_functions_that_share_a_key_get_unconsumed_arguments_from_few_replays(execute):
    async def consume(batch, step):
        step.kv.put("n", "count", (await step.kv.get("n", "count") or 0) + 1, forever=True)
        return list(batch)

    result, replays = await execute(
        lambda ctx: ctx.map("f", map(iter, BATCHES), consume, concurrency=32)
    )
    assert result == BATCHES
    assert replays < 10


@pytest.mark.parametrize(
    "argument, warnings",
    [
        (lambda transfer: transfer, 2),
        (lambda transfer: ([transfer],), 2),
        (dict, 0),
        (lambda transfer: list(range(1000)), 0),
    ],
    ids=["reused", "nested", "copied", "large"],
)
async def test_a_changed_argument_is_logged(execute, caplog, argument, warnings):
    async def code(ctx):
        transfer, payments = {}, []
        for person in "anna", "ben", "cleo":
            transfer["to"] = person
            payments.append(ctx.run("pay", lambda step, _: None, argument(transfer)))
        await asyncio.gather(*payments)

    await execute(code)
    assert caplog.text.count("has changed since ctx.run()") == warnings


async def test_a_function_can_write_to_a_container_from_outside_the_run(execute):
    audit = []
    await execute(lambda ctx: ctx.run("f", lambda step, log: log.append(1), audit))
    assert audit == [1]


async def test_a_restart_unwinds_the_spare_replays(execute):
    attempts, suspended = [], set()

    async def poll(step):
        attempts.append(None)
        if len(attempts) < 3:
            raise RetryAfter("1ms")
        return len(attempts)

    async def code(ctx):
        suspended.add(token := object())
        try:
            return ctx.restart(None) if await ctx.run("poll", poll) == 3 else None
        finally:
            suspended.remove(token)

    await execute(code)
    assert len(attempts) == 4 and not suspended


async def test_a_function_that_polls_shares_its_turns(execute, monkeypatch):
    attempts, exclusive, advance = [], set(), Progression.advance

    def note_turn(progression, *arguments):
        exclusive.add(progression._exclusive_op)
        return advance(progression, *arguments)

    async def poll(step):
        attempts.append(None)
        if len(attempts) < 8:
            raise RetryAfter("1ms")

    monkeypatch.setattr(Progression, "advance", note_turn)
    await execute(lambda ctx: ctx.run("poll", poll))
    assert exclusive == {None}
