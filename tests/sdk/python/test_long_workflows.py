"""docs/examples/python/agent.py and fan_out.py."""

import pytest
from agent import agent
from fan_out import billing

pytestmark = pytest.mark.asyncio


async def test_the_agent_reports_its_progress_and_continues_after_an_approval(broker):
    async with broker.async_client() as queen:
        await queen.workflow(agent).worker().start()
        agents = queen.workflow(agent)
        await agents.start("a", {"calls": 4, "approveEvery": 3})
        await broker.settle_async()
        assert (await agents.status("a")).progress == {"calls": 3}
        assert await agents.request("a", "approve") == {"next": "page 3"}
        assert await agents.result("a") == {"characters": 400_000}


async def test_the_fan_out_bills_each_valid_customer_once(broker):
    async with broker.async_client() as queen:
        runs = queen.workflow(billing)
        await runs.worker().start()
        customers = [{"id": f"c{cents}", "cents": cents} for cents in range(60)]
        assert await runs.execute("may", customers, timeout="2m") == {
            "billed": 59,
            "failed": ["c0"],
        }
    assert len(broker.messages("invoices")) == 59
