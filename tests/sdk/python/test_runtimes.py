"""What the blocking and the asyncio runtime do with connections, tasks and waiting callers."""

import asyncio
import contextvars
import select
import socket
import sys
import threading
import time
from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock, Mock

import pytest

from queen_sdk import Aborted, AbortSignal, NetworkError
from queen_sdk.errors import NotSent
from queen_sdk.keeper import Keeper, Lease
from queen_sdk.runtime import blocking
from queen_sdk.runtime.aio import AsyncioRuntime
from queen_sdk.runtime.base import HttpRequest
from queen_sdk.runtime.batcher import Batcher, Pacing
from queen_sdk.runtime.blocking import BlockingRuntime, run_to_end
from queen_sdk.runtime.turns import Turns

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nQueen-Node: 1\r\nSet-Cookie: a=b\r\n\r\n{}"
RUNTIMES = pytest.mark.parametrize("create", [BlockingRuntime, AsyncioRuntime])


def exchange(create, responses, scenario):
    """Runs `scenario(send, runtime)`, and returns the request heads of each connection."""
    connections = []

    def serve(connection, heads):
        with connection, connection.makefile("rb") as stream:
            while responses and (head := b"".join(iter(lambda: stream.readline().strip(), b""))):
                heads.append(head)
                if (response := responses.pop(0)) is None:
                    return
                connection.sendall(response)

    def accept():
        while True:
            try:
                connection, _ = listener.accept()
            except OSError:
                return
            connections.append([])
            threading.Thread(target=serve, args=(connection, connections[-1]), daemon=True).start()

    async def main():
        runtime, url = create(None), f"http://127.0.0.1:{listener.getsockname()[1]}/base"
        await scenario(
            lambda: runtime.send(HttpRequest(url, "GET", "/%2E%2E", {}, None, 120), None), runtime
        )
        await runtime.close()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        asyncio.run(main())
        listener.shutdown(socket.SHUT_RDWR)
    return connections


@RUNTIMES
def test_a_connection_is_reused_and_neither_a_redirect_nor_a_lost_request_is_followed(create):
    async def scenario(send, runtime):
        response = await send()
        assert (response.status, response.headers["queen-node"], response.body) == (200, "1", b"{}")
        assert (await send()).status == 307
        runtime.close_idle()
        assert (await send()).status == 200
        with pytest.raises(NetworkError) as raised:
            await send()
        assert not isinstance(raised.value, NotSent)

    redirect = b"HTTP/1.1 307 Moved\r\nLocation: /other\r\nContent-Length: 0\r\n\r\n"
    first, second = exchange(create, [OK, redirect, OK, None, OK], scenario)
    assert (len(first), len(second)) == (2, 2)
    assert first[1].startswith(b"GET /base/%2E%2E HTTP") and b"Cookie" not in first[1]


def test_a_blocking_request_reads_past_every_interim_response():
    async def scenario(send, runtime):
        assert (await send()).body == b"{}"

    exchange(BlockingRuntime, [b"HTTP/1.1 103 Early Hints\r\n\r\n" * 2 + OK], scenario)


@RUNTIMES
def test_a_refused_connection_has_sent_nothing(create):
    with socket.socket() as unused, pytest.raises(NotSent):
        unused.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{unused.getsockname()[1]}"
        asyncio.run(create(None).send(HttpRequest(url, "GET", "/", {}, None, 120), None))


def test_every_idle_connection_that_its_peer_has_closed_is_discarded(monkeypatch):
    monkeypatch.setattr(blocking, "_closed_by_peer", lambda connection: connection.is_stale)
    runtime, idle = BlockingRuntime(None), [Mock(is_stale=index > 3) for index in range(6)]
    runtime._idle = {"a": idle[:1], "b": idle[1:]}
    assert runtime._connection("b") is idle[3]
    run_to_end(runtime.close())
    assert [connection.close.call_count for connection in idle] == [1, 1, 1, 0, 1, 1]


@pytest.mark.parametrize("has_poll", [True, False])
def test_a_closed_connection_is_recognized_also_without_poll(has_poll, monkeypatch):
    if not has_poll:
        monkeypatch.delattr(select, "poll")  # As under eventlet.
    own, peer = socket.socketpair()
    with own:
        with peer:
            assert not blocking._closed_by_peer(Fake(sock=own))
        assert blocking._closed_by_peer(Fake(sock=own))


GREEN_MODULES = {
    "gevent.monkey": Fake(is_module_patched=lambda name: name == "threading"),
    "eventlet.patcher": Fake(is_monkey_patched=lambda name: name == "thread"),
}


@pytest.mark.parametrize("module", GREEN_MODULES)
def test_a_pool_that_is_older_than_a_patch_never_yields_or_waits_natively(module, monkeypatch):
    def acquire(timeout=None):
        if timeout:
            waiting.set()
        return timeout is None

    runtime, waiting, task = BlockingRuntime(None), threading.Event(), AsyncMock()
    monkeypatch.setitem(sys.modules, module, GREEN_MODULES[module])
    monkeypatch.setattr(blocking, "threading", Fake(Lock=lambda: Fake(acquire=acquire)))
    monkeypatch.setattr(threading.Thread, "start", lambda _: pytest.fail("it yields"))
    runtime.spawn(task())
    assert waiting.wait(120) and task.await_count == 1


@pytest.mark.parametrize(
    "module, late_seconds, cause",
    [(None, 0, None), (None, 20, "GIL"), ("gevent.monkey", 20, "under gevent")],
)
def test_a_lease_whose_renewal_could_not_run_is_reported(module, late_seconds, cause, monkeypatch):
    if module:
        monkeypatch.setitem(sys.modules, module, GREEN_MODULES[module])
    lease, transport = Lease("id", 30, 10, now := time.monotonic()), Mock()
    lease.expires_at, lease.renew_at = now, now - late_seconds
    (keeper := Keeper(transport))._leases.add(lease)
    keeper.drop(lease)
    keeper.drop(lease)
    warnings = transport.logger.warning.call_args_list
    assert str(warnings).count(cause) == 1 if cause else not warnings


@pytest.mark.parametrize("oversleep_seconds, warnings", [(0, 0), (60, 4)])
def test_only_a_keeper_that_overslept_blames_the_process(oversleep_seconds, warnings, monkeypatch):
    def wait(seconds):
        clock.now += seconds + oversleep_seconds

    def time_out(*_):
        clock.now += 10
        raise NetworkError("the broker did not respond")

    clock, transport = Fake(now=1.0), Mock(runtime=AsyncMock(spawn=run_to_end))
    monkeypatch.setattr("queen_sdk.keeper.time", Fake(monotonic=lambda: clock.now))
    keeper = Keeper(transport)
    keeper.extend, keeper._changed.wait = time_out, wait
    keeper._leases.update(Lease(name, 30, 10, clock.now) for name in "abcd")
    keeper._run()
    assert str(transport.logger.warning.call_args_list).count("GIL") == warnings


@pytest.mark.parametrize("threads, in_flight", [(1000, 64), (3, 4)])
def test_a_keeper_at_its_limit_of_threads_renews_by_itself_and_warns_once(threads, in_flight):
    def spawn(renewal):
        renewal.close()  # It stays in flight.
        if transport.runtime.spawn.call_count > threads:
            raise RuntimeError("can't start new thread")

    keeper = Keeper(transport := Mock(runtime=Mock(spawn=Mock(side_effect=spawn))))
    keeper.extend = Mock(return_value={"success": True, "partitionIds": []})
    for number in range(100):
        keeper._start_renewal(Lease(str(number), 3600, 1200, time.monotonic()))
    assert keeper.extend.call_count == 100 - (in_flight - 1)
    assert [call.args[1] for call in transport.logger.warning.call_args_list] == [in_flight]


def test_a_failed_task_returns_only_djangos_pooled_connections(monkeypatch):
    connections = [Mock(alias=alias) for alias in "abc"]
    backend = Fake(DatabaseWrapper=Fake(_connection_pools={"a": 1, "c": 1}))
    monkeypatch.setitem(sys.modules, "django.db.backends.postgresql.base", backend)
    database = Fake(connections=Fake(all=lambda initialized_only: connections))
    monkeypatch.setitem(sys.modules, "django.db", database)
    with pytest.raises(OSError):
        blocking._run_task(AsyncMock(side_effect=OSError)())
    assert [connection.close.call_count for connection in connections] == [1, 0, 1]


def test_the_blocking_runtime_rejects_code_that_suspends():
    with pytest.raises(TypeError, match="AsyncQueen"):
        run_to_end(BlockingRuntime(None).call(AsyncMock()))
    with pytest.raises(RuntimeError, match="tried to suspend"):
        run_to_end(asyncio.sleep(0))


@RUNTIMES
def test_a_task_has_an_empty_context_and_an_event_can_be_cleared(create):
    variable, seen = contextvars.ContextVar("caller"), []

    async def main():
        async def task():
            seen.append(variable.get(None))
            event.set()

        variable.set("caller")
        event = (runtime := create(None)).event()
        runtime.spawn(task())
        assert await event.wait(120) and seen == [None]
        event.clear()
        assert not await event.wait(-1) and not event._waiters

    asyncio.run(main())


def test_turns_are_granted_in_order_to_every_waiter_that_has_all_of_its_names():
    async def main():
        turns, signal = Turns(AsyncioRuntime(None)), AbortSignal()
        held = await turns.take("ab")
        waits = [asyncio.create_task(turns.take(names, signal)) for names in ("a", "b", "ab", "b")]
        await asyncio.sleep(0)
        turns.release(held)
        first, second = await asyncio.gather(*waits[:2])
        assert not turns.taken_by_other("a", first) and turns.taken_by_other("a", second)
        turns.release(first)
        assert not turns._queues["a"][0].wake.is_set()
        signal.abort()
        assert await asyncio.gather(*waits[2:]) == [None, None] and list(turns._queues) == ["b"]

    asyncio.run(asyncio.wait_for(main(), 120))


def test_a_batcher_queues_calls_while_it_is_saturated_and_drops_an_aborted_one():
    async def main():
        async def send(items):
            requests.append(items)
            await released.wait()
            return [KeyError() if item == "e" else item.upper() for item in items]

        requests, released, signal = [], asyncio.Event(), AbortSignal()
        batcher = Batcher(AsyncioRuntime(None), Pacing(2, 3600), len, send)
        calls = [batcher.submit(item, signal if item == "d" else None) for item in "abcde"]
        calls = list(map(asyncio.create_task, calls))
        await asyncio.sleep(0)
        signal.abort()
        with pytest.raises(Aborted):
            await calls[3]
        released.set()
        assert await asyncio.gather(*calls[:3]) == list("ABC")
        with pytest.raises(KeyError):
            await calls[4]
        assert (requests, batcher._in_flight) == ([["a"], ["b"], ["c", "e"]], 0)

    asyncio.run(asyncio.wait_for(main(), 120))


@pytest.mark.parametrize("arrivals, expected, waits", [(0, 9, 1), (9, 3, 2), (99, 99, 10)])
def test_a_batcher_waits_for_expected_calls_while_they_keep_arriving(arrivals, expected, waits):
    batcher = Batcher(Mock(), Pacing(1, 0, 5), len, None, lambda: expected)
    remaining = iter(range(arrivals))
    wait = batcher._changed.wait = AsyncMock(
        side_effect=lambda _: [batcher.enqueue(n, None) for _, n in zip("1", remaining)]
    )
    batcher.enqueue(0, None)
    run_to_end(batcher._gather())
    assert [call.args for call in wait.call_args_list] == [(5,)] * waits
    assert batcher._changed.set.called == (len(batcher._queued) == expected)


def test_a_loop_that_ends_runs_the_hook_and_is_then_forgotten():
    async def use():
        assert runtime.current_loop() is asyncio.get_running_loop() and runtime.active
        assert runtime.interrupts(KeyboardInterrupt())
        assert not runtime.interrupts(asyncio.CancelledError())
        return runtime._state().open_session()

    runtime = AsyncioRuntime(None)
    runtime.before_loop_ends = AsyncMock()
    assert [asyncio.run(use()).closed for _ in range(2)] == [True, True]
    assert (runtime.before_loop_ends.call_count, len(runtime._states)) == (2, 1)
    assert not runtime.active
