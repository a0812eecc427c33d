"""Runs the Python snippet of docs/guides/workflows.md."""

import ast
import asyncio
import re
from pathlib import Path
from types import SimpleNamespace

import pytest

from queen_sdk import NonRetryable, RunFailed, workflow

GUIDE = Path(__file__).parents[3] / "docs/guides/workflows.md"


@workflow("shipping")
async def shipping(ctx, hold):
    return f"parcel for {hold}"


def charge(cart, key):
    if cart == "yacht":
        raise NonRetryable("declined")
    return "receipt"


@pytest.mark.asyncio
async def test_the_order_ships_or_releases_its_stock(broker):
    [snippet] = re.findall(r"```python\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    code = compile(snippet, GUIDE, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    released = []
    async with broker.async_client() as queen:
        scope = {
            "workflow": workflow,
            "NonRetryable": NonRetryable,
            "queen": queen,
            "shipping": shipping,
            "receipts": "receipts",
            "cards": SimpleNamespace(charge=charge),
            "stock": SimpleNamespace(
                reserve=lambda cart, key: cart, release=lambda hold, key: released.append(hold)
            ),
        }
        worker = asyncio.create_task(eval(code, scope))
        await queen.workflow(shipping).worker().start()
        orders = queen.workflow(scope["order"])
        for cart in "book", "yacht":
            await orders.start(cart, cart)
            await orders.signal(cart, "approve")
        assert await orders.result("book") == "parcel for book"
        with pytest.raises(RunFailed, match="declined"):
            await orders.result("yacht")
    await worker
    assert released == ["yacht"]
