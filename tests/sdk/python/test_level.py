"""The check of the format level. tests/conformance/scenarios/format_level_test.py has the rest."""

import asyncio
from unittest.mock import AsyncMock

import pytest
from queen_testing import Processes, broker_at_level_10
from support import wait_until
from test_client_parts import response, scripted

from queen_sdk import Aborted, AbortSignal, HttpError, NetworkError, workflow
from queen_sdk.errors import NotSent
from queen_sdk.runtime.aio import AsyncioRuntime
from queen_sdk.runtime.blocking import run_to_end
from queen_sdk.transport.level import LevelCheck
from queen_sdk.transport.transport import Request


def health(level, status=200):
    return response({"raft": {"clusterVersion": level}}, status)


def sent(transport):
    return [call.args[0] for call in transport.runtime.send.call_args_list]


def test_a_failed_check_leaves_no_attempt_of_the_write_in_doubt():
    transport = scripted(NetworkError("reset"), health(11), response({}), knows_level=False)
    run_to_end(transport.send(write := Request("DELETE", "/x", unrepeatable=True)))
    assert [each.target for each in sent(transport)] == ["/health", "/health", "/x"]
    assert not write.attempts.in_doubt


@pytest.mark.parametrize("status", [400, 404, 413])
def test_a_rejection_of_the_health_route_is_not_the_result_of_the_call(status):
    rejection = response({"code": "not_found"}, status)
    transport = scripted(rejection, health(11), response({}), knows_level=False)
    run_to_end(transport.send(Request("GET", "/x")))
    assert [each.target for each in sent(transport)] == ["/health", "/health", "/x"]
    with pytest.raises(NotSent, match=f"reports no format level: HTTP {status}"):
        run_to_end(scripted(*[rejection] * 9, knows_level=False).send(Request("GET", "/x")))


@pytest.mark.parametrize("status", [200, 404, 502])
def test_a_proxys_own_response_to_the_health_route_is_named_as_that(status):
    transport = scripted(*[response("ok", status)] * 9, knows_level=False)
    with pytest.raises(HttpError, match="/health reports no format level"):
        run_to_end(transport.send(Request("GET", "/x")))


def test_the_health_call_needs_no_level():
    transport = scripted(health(10), knows_level=False)
    assert run_to_end(transport.send(Request("GET", "/health"))) == health(10)


def with_two_callers(scenario, shares_errors=True, wait_seconds=3600):
    """The first caller's read lasts until `scenario` settles it. Returns the count of reads."""

    async def main():
        check, runtime, first_read = LevelCheck(), AsyncioRuntime(None), asyncio.Future()
        later_reads, signal = AsyncMock(return_value=11), AbortSignal()
        callers = [
            asyncio.create_task(check.run(read, runtime, signal, wait_seconds, shares_errors))
            for read in (lambda: first_read, later_reads)
        ]
        await asyncio.sleep(0)
        await scenario(first_read, *callers, signal)
        first_read.cancel()
        await asyncio.gather(*callers, return_exceptions=True)
        return 1 + later_reads.call_count

    return asyncio.run(main())


def test_concurrent_callers_share_a_refusal():
    async def scenario(read, first, second, signal):
        read.set_result(10)
        for caller in first, second:
            with pytest.raises(HttpError, match="^the cluster is at format level 10") as raised:
                await caller
            assert (raised.value.status, raised.value.code) == (409, "cluster_version")

    assert with_two_callers(scenario) == 1


def test_a_caller_with_another_token_reads_the_level_itself_after_a_failure():
    async def scenario(read, first, second, signal):
        read.set_exception(HttpError(401, {"code": "invalid_token"}))
        await second

    assert with_two_callers(scenario, shares_errors=False) == 2


def test_the_cancellation_of_the_reading_caller_fails_no_other():
    async def scenario(read, first, second, signal):
        first.cancel()
        await second

    assert with_two_callers(scenario) == 2


def test_a_waiting_caller_keeps_its_own_signal_and_timeout():
    async def abort(read, first, second, signal):
        signal.abort()
        with pytest.raises(Aborted):
            await second

    async def time_out(read, first, second, signal):
        with pytest.raises(NotSent, match="could not read the format level"):
            await second

    assert with_two_callers(abort) == with_two_callers(time_out, wait_seconds=0.01) == 1


@pytest.mark.parametrize("kind", ["asyncio"])
def test_workflow_calls_fail_and_a_workflow_worker_waits_until_the_raise(connect, caplog):
    @workflow("greet")
    async def greet(ctx, name):
        return f"hello, {name}"

    with Processes(in_memory=True) as processes:
        broker = broker_at_level_10(processes)
        app = connect(broker.url)
        runs = app.queen.workflow(greet)
        for call in lambda: runs.execute("r", "Ada"), lambda: runs.result("r"):
            with pytest.raises(HttpError, match="queenctl cluster format 11"):
                app(call())
        app((worker := runs.worker()).start())
        wait_until(lambda: "queenctl cluster format 11" in caplog.text)
        broker.api("admin/format", {"level": 11})
        assert app(runs.execute("r", "Ada", timeout="100s")) == "hello, Ada"
        app(worker.stop())
