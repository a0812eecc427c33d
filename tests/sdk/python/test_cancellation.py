"""A program that cancels all asyncio tasks, those of the SDK included, can go on using it."""

import asyncio

import pytest
from support import payloads

from queen_sdk import AsyncQueen, Queue
from queen_sdk.runtime.aio import AsyncioRuntime
from queen_sdk.runtime.batcher import Batcher, Pacing
from queen_sdk.transport.transport import Transport

# Iterations of the event loop before the cancellation. With 0, the newest task has not started.
TICKS = pytest.mark.parametrize("ticks", [0, 1, 3])


def run(coroutine):
    return asyncio.run(asyncio.wait_for(coroutine, 60))


async def cancel_new_tasks(earlier, ticks):
    for _ in range(ticks):
        await asyncio.sleep(0)
    for task in asyncio.all_tasks() - earlier:
        task.cancel()


async def until(condition):
    while not condition():
        await asyncio.sleep(0.01)


@pytest.mark.parametrize("ticks", range(1, 6))
def test_a_batcher_serves_the_calls_that_follow_a_cancellation(ticks):
    async def send(items):
        if "first" in items:
            await asyncio.Event().wait()
        return items

    async def main():
        batcher = Batcher(AsyncioRuntime(None), Pacing(1, patience_seconds=120), len, send)
        earlier, results = asyncio.all_tasks(), []

        async def produce():
            try:
                await batcher.submit("first")
            finally:
                results.append(await batcher.submit("last"))

        producers = [asyncio.create_task(produce()) for _ in range(4)]
        await cancel_new_tasks(earlier, ticks)
        await asyncio.wait(producers)
        return [*results, await batcher.submit("later")]

    assert run(main()) == ["last"] * 4 + ["later"]


@TICKS
def test_a_buffer_keeps_its_items(broker, ticks):
    async def main():
        queen, earlier = AsyncQueen(broker.url, handle_signals=False), asyncio.all_tasks()
        await queen.queue("in").buffer(time_millis=600_000).push([1, 2])
        await cancel_new_tasks(earlier, ticks)
        await queen.close()

    run(main())
    assert payloads(broker.messages("in")) == [1, 2]


def test_a_buffer_resends_an_interrupted_batch_under_its_key(broker, monkeypatch):
    send, keys = Transport.send, []

    async def hold_first_response(transport, request, *arguments):
        response = await send(transport, request, *arguments)
        if request.target.endswith("/push"):
            keys.append(request.headers["Idempotency-Key"])
            if len(keys) == 1:
                await asyncio.Event().wait()
        return response

    async def main():
        queen, earlier = AsyncQueen(broker.url, handle_signals=False), asyncio.all_tasks()
        buffered = queen.queue(Queue("in", dedup_window_seconds=0)).buffer(time_millis=1)
        await buffered.push(1)
        await until(lambda: keys)
        await cancel_new_tasks(earlier, 0)
        await buffered.push(2)
        await queen.close()

    monkeypatch.setattr(Transport, "send", hold_first_response)
    run(main())
    assert keys[0] == keys[1] != keys[2]
    assert payloads(broker.messages("in")) == [1, 2]


@TICKS
def test_a_held_lock_is_still_renewed(broker, ticks):
    async def main():
        queen, earlier = AsyncQueen(broker.url, handle_signals=False), asyncio.all_tasks()
        lock = queen.lock("l", ttl="120s", renew_every="100ms")
        assert await lock.acquire()
        await cancel_new_tasks(earlier, ticks)
        token = lock.token
        await until(lambda: lock.token != token)
        assert await lock.release()
        await queen.close()

    run(main())


@pytest.mark.parametrize("ticks", [1, 2, 4])
@pytest.mark.parametrize("activity", ["worker", "consumer"])
def test_a_worker_or_consumer_ends_and_the_client_closes(broker, activity, ticks):
    async def main():
        queen, earlier = AsyncQueen(broker.url, handle_signals=False), asyncio.all_tasks()
        worker, consumer = queen.worker("in", group="g")(print), queen.queue("in").group("g")
        task = asyncio.create_task(
            worker.run() if activity == "worker" else consumer.consume(print)
        )
        await cancel_new_tasks(earlier, ticks)
        await asyncio.wait([task])
        await queen.close()
        return task.cancelled()

    assert run(main())
