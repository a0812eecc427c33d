"""`AsyncQueen` on loops that end. `run-newest` runs this file with a current aiohttp as well."""

import asyncio
import gc
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import payloads

from queen_sdk import AsyncQueen, NetworkError, session


@pytest.mark.parametrize(
    "call",
    [lambda queue: queue.commit_on_delivery().pop(), lambda queue: queue.delete()],
    ids=["GET", "DELETE"],
)
def test_aiohttp_repeats_no_request_after_a_disconnect(call):
    requests = []

    async def disconnect(reader, writer):
        requests.append(await reader.readuntil(b"\r\n\r\n"))
        if requests[-1].startswith(b"GET /health"):
            body = b'{"raft":{"clusterVersion":11}}'
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))
            return await disconnect(reader, writer)
        writer.close()

    async def main():
        async with await asyncio.start_server(disconnect, "127.0.0.1", 0) as server:
            queen = AsyncQueen(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")
            with pytest.raises(NetworkError) as raised:
                await call(queen.queue("q"))
            assert raised.value.code == "outcome_unknown"

    asyncio.run(main())
    assert len([each for each in requests if b"/api/" in each]) == 1


@pytest.mark.parametrize("buffered", [False, True])
@pytest.mark.parametrize("threads", [1, 6])
def test_one_client_serves_a_loop_per_push(broker, monkeypatch, buffered, threads):
    monkeypatch.setattr(session, "_BRIEF_FLUSH_SECONDS", 60)
    queue = AsyncQueen(broker.url, handle_signals=False).queue("q")
    queue = queue.buffer(time_millis=600_000) if buffered else queue
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(lambda number: asyncio.run(queue.push(number)), range(24)))
    assert sorted(payloads(broker.messages("q"))) == list(range(24))


@pytest.mark.parametrize("has_next_loop", [True, False])
def test_pushes_that_outlast_their_loop_are_sent_by_the_next_or_reported(
    broker, monkeypatch, caplog, has_next_loop
):
    async def hang(*arguments):
        await asyncio.Event().wait()

    queen = AsyncQueen(broker.url, handle_signals=False)
    with monkeypatch.context() as patch:
        patch.setattr(session, "_BRIEF_FLUSH_SECONDS", 0.05)
        patch.setattr("queen_sdk.client.buffer.send_push", hang)
        asyncio.run(queen.queue("q").buffer().push([1, 2]))
    assert "ends with 2 buffered pushes" in caplog.text
    if has_next_loop:
        asyncio.run(queen.close())
    del queen
    gc.collect()
    assert ("dropped 2 buffered pushes" in caplog.text) != has_next_loop
    if has_next_loop:
        assert payloads(broker.messages("q")) == [1, 2]
