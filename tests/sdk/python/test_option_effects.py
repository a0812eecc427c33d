"""The options of steps, workers and workflows take effect on a broker."""

import asyncio
from datetime import datetime

import pytest
from support import payloads

from queen_sdk import Cancelled, NonRetryable, Queue, State, workflow
from queen_sdk.testing import Broker


@pytest.fixture(scope="module")
def broker():
    with Broker(settle_timeout="120s") as shared:
        yield shared


def handle(broker, queue, handler, items=(1,), **options):
    """Runs a worker until it has handled the items, and returns the client."""
    queen = broker.client()
    worker = queen.worker(queue, group="g", lease="1h", **options)(handler)
    worker.start()
    queen.queue(queue).partition("p").push(list(items))
    broker.settle()
    worker.stop()
    return queen


def test_a_step_commits_its_timers_and_keys_with_their_options(broker):
    def handler(message, step):
        step.push("out", 1, partition="other", headers={"tenant": "acme"})
        step.schedule("due", "cron", 1, cron="0 9 1 1 *", time_zone="Asia/Tokyo", partition="x")
        step.schedule("due", "every", 1, every="30d")
        step.cancel("due", "old")
        step.kv.put("keys", "put", step.kv.get("keys", "absent", "default"), ttl="2h")
        step.kv.incr("keys", "incr", 5, ttl="3h")
        step.kv.delete("keys", "old")
        with step.outside():
            setup.kv.put("keys", "outside", 1, ttl="4h")
        step.state = step.once("fact", ttl="5h")

    def hours_left(ns, key):
        expires_at = datetime.fromisoformat(queen.kv.get(ns, key).expires_at)
        return round((expires_at - pushed.created_at).total_seconds() / 3600)

    setup = broker.client()
    setup.timer("due").key("old").delay("30d").payload(1).schedule()
    setup.kv.put("keys", "old", 1, forever=True)
    queen = handle(broker, "staging", handler, state=State("states", False, ttl="1h"))
    [pushed] = queen.queue("out").partition("other").wait(False).pop()
    assert pushed.headers["tenant"] == "acme"
    cron, every, old = (queen.timer("due").key(key).peek() for key in ("cron", "every", "old"))
    assert (cron["cron"], cron["timeZone"], cron["partition"]) == ("0 9 1 1 *", "Asia/Tokyo", "x")
    assert (every["every"], every["partition"], old["found"]) == (30 * 86_400_000, "p", False)
    assert [broker.state("keys", key) for key in ("put", "incr", "old")] == ["default", 5, None]
    keys = [("states", "p"), *(("keys", key) for key in ("put", "incr", "outside"))]
    assert [hours_left(*key) for key in [*keys, ("queen-once", "g/fact")]] == [1, 2, 3, 4, 5]


def test_an_increment_beyond_either_bound_fails_its_step(broker):
    def handler(message, step):
        step.kv.incr("stock", "n", message.data, min=0, max=3, forever=True)

    handle(broker, Queue("bounded", retry_limit=0), handler, [-1, 4, 3])
    assert sorted(payloads(broker.dead_letters("bounded"))) == [-1, 4]
    assert broker.state("stock", "n") == 3


@pytest.mark.parametrize(
    "queue, options, expected",
    [
        ("new", {"from_": "new"}, [3, 4]),
        ("filtered", {"where": "data > 1"}, [2, 3, 4]),
    ],
)
def test_a_worker_gets_only_the_messages_of_its_subscription(broker, queue, options, expected):
    seen = []
    broker.client().queue(queue).partition("p").push([1, 2])
    broker.advance("1s")
    handle(broker, queue, lambda message, step: seen.append(message.data), [3, 4], **options)
    assert seen == expected


def test_on_error_gets_the_exception_and_the_message_fails(broker):
    queue, errors = broker.client().queue("consumed").wait(False), []
    queue.push(0)
    queue.consume(
        lambda message: 1 / message.data,
        each=True,
        limit=1,
        on_error=lambda message, error: errors.append(type(error)),
    )
    assert errors == [ZeroDivisionError]
    broker.advance("1m")
    assert [message.retry_count for message in queue.pop()] == [1]


def run_workflows(broker, scenario, *definitions):
    async def main():
        async with broker.async_client() as queen:
            clients = [queen.workflow(definition) for definition in definitions]
            for client in clients:
                await client.worker(lease="1h").start()
            await scenario(*clients)

    asyncio.run(main())


def test_a_cancellation_reaches_only_the_cancellable_children(broker):
    @workflow("child")
    async def child(ctx, name):
        try:
            await ctx.sleep("work", "1m")
        except Cancelled:
            await ctx.run("undo", lambda step: step.kv.put("undone", name, True, forever=True))
            raise
        return name

    @workflow("parent")
    async def parent(ctx, _):
        calls = ctx.call("a", child, "plain"), ctx.call("b", child, "exempt", cancellable=False)
        results = await asyncio.gather(*calls, return_exceptions=True)
        return [isinstance(results[0], Cancelled), str(results[1])]

    async def scenario(parents, _):
        await parents.start("r", None)
        await broker.settle_async()
        await parents.cancel("r")
        await broker.advance_async("2m")
        assert (await parents.status("r")).value == [True, "exempt"]

    run_workflows(broker, scenario, parent, child)
    assert [broker.state("undone", name) for name in ("plain", "exempt")] == [True, None]


def test_a_map_returns_its_failures_and_check_reports_the_runs_that_new_code_would_block(broker):
    def invert(number, step):
        if not number:
            raise NonRetryable("zero")
        return 1 / number

    @workflow("checked", version=2)
    async def current(ctx, _):
        first, second = await ctx.map("invert", [2, 0], invert)
        ctx.set_progress([first, second.reason, ctx.version, ctx.id])
        await ctx.receive("end")

    @workflow("checked", version=3, oldest_version=3)
    async def successor(ctx, _):
        pass

    async def scenario(runs):
        await runs.start("r", None)
        await broker.settle_async()
        assert (await runs.status("r")).progress == [0.5, "non_retryable", 2, "r"]
        report = await runs.check()
        assert (report.checked, report.by_version, report.incompatible) == (1, {2: 1}, [])

    run_workflows(broker, scenario, current)
    assert [run.id for run in broker.client().workflow(successor).check().incompatible] == ["r"]
