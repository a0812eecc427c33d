"""Many callers that wait for results do not answer an outage with a connection each."""

import asyncio
import json
from types import SimpleNamespace

from queen_sdk.errors import NetworkError
from queen_sdk.runtime.aio import AsyncioRuntime
from queen_sdk.workflows.result import ResultWaiter
from queen_sdk.workflows.shared_polls import SharedPolls

CALLERS = 40


class RuntimeWithoutPauses(AsyncioRuntime):
    async def sleep(self, seconds, signal=None):
        await asyncio.sleep(0)


def requests_of_callers(status_after):
    """`status_after` gets the kinds of the requests so far, and returns the status of all runs."""
    kinds = []

    async def respond(request, policy):
        body = json.loads(request.body)
        [operation] = body.get("operations", [{**body, "op": "watch"}])
        kinds.append(operation["op"])
        record = {"status": status_after(kinds), "error": None, "pending": {}}
        row = {"found": True, "version": 1, "value": record}
        rows = [{**row, "key": key} for key in operation.get("keys", [])]
        return {"results": [{**row, "rows": rows, "missing": []}], "rows": [row], "next": 1}

    async def wait_for_all():
        transport = SimpleNamespace(timeout_seconds=30, tokens=SimpleNamespace(shared=True))
        runtime = RuntimeWithoutPauses(None)
        session = SimpleNamespace(runtime=runtime, transport=transport, request=respond)
        polls = SharedPolls(session, "wf.test")
        polls.waiters.update(range(CALLERS))  # Otherwise the first few callers would read alone.
        waiters = [ResultWaiter(session, polls, str(number), 60_000) for number in range(CALLERS)]
        await asyncio.gather(*(waiter.wait() for waiter in waiters))

    asyncio.run(wait_for_all())
    return kinds


def test_a_shared_poll_that_fails_is_repeated_together():
    def status_after(kinds):
        if len(kinds) == 1:
            raise NetworkError("connection reset")
        return "completed"

    assert requests_of_callers(status_after) == ["getMany", "getMany"]


def test_the_callers_of_quiet_runs_begin_to_watch_a_few_at_a_time():
    kinds = requests_of_callers(lambda kinds: "completed" if "watch" in kinds else "running")
    assert kinds.count("watch") == 4


def test_a_caller_whose_watch_fails_returns_to_the_shared_polls():
    def status_after(kinds):
        if kinds[-1] == "watch" and kinds.count("watch") <= 4:
            raise NetworkError("connection reset")
        return "completed" if "watch" in kinds else "running"

    assert requests_of_callers(status_after).count("watch") == 4
