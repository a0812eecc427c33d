"""Runs the Python snippets of the workflow guides."""

import ast
import asyncio
import re
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest

from queen_sdk import Cancelled, NonRetryable, RunFailed, StepFailed, WorkflowContext, workflow

GUIDES = Path(__file__).parents[3] / "docs/guides"


def snippet_of(guide):
    path = GUIDES / guide
    [snippet] = re.findall(r"```python\n(.*?)```", path.read_text(), re.DOTALL)
    return compile(snippet, path, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)


@workflow("shipping")
async def shipping(ctx, cart):
    if cart == "piano":
        raise NonRetryable("too heavy")
    if cart == "globe":
        await ctx.receive("never")
    return f"parcel for {cart}"


class Cards:
    def __init__(self):
        self.charges = set()

    def charge(self, cart, key):
        if cart == "yacht":
            raise NonRetryable("declined")
        self.charges.add(key)
        return "receipt"

    def refund(self, key):
        self.charges.discard(key)


@asynccontextmanager
async def running_orders(broker, cards, released):
    async with broker.async_client() as queen:
        scope = {
            "workflow": workflow,
            "NonRetryable": NonRetryable,
            "Cancelled": Cancelled,
            "StepFailed": StepFailed,
            "queen": queen,
            "shipping": shipping,
            "receipts": "receipts",
            "cards": cards,
            "stock": SimpleNamespace(reserve=lambda cart, key: cart, release=released.append),
        }
        worker = asyncio.create_task(eval(snippet_of("workflows.md"), scope))
        await queen.workflow(shipping).worker().start()
        yield queen.workflow(scope["order"])
    await worker


@pytest.mark.asyncio
async def test_the_order_ships_or_releases_its_stock(broker):
    released = []
    async with running_orders(broker, Cards(), released) as orders:
        for cart in "book", "yacht":
            await orders.start(cart, cart)
            await orders.signal(cart, "approve")
        assert await orders.result("book") == "parcel for book"
        with pytest.raises(RunFailed, match="declined"):
            await orders.result("yacht")
    assert released == ["yacht"]


@pytest.mark.asyncio
@pytest.mark.parametrize("cart, error", [("globe", Cancelled), ("piano", RunFailed)])
async def test_an_order_that_ends_after_its_charge_is_refunded(broker, cart, error):
    cards, released = Cards(), []
    async with running_orders(broker, cards, released) as orders:
        await orders.start(cart, cart)
        await orders.signal(cart, "approve")
        if cart == "globe":
            await broker.settle_async()
            assert cards.charges == {cart}
            await orders.cancel(cart)
        with pytest.raises(error):
            await orders.result(cart)
    assert (cards.charges, released) == (set(), [cart])


@pytest.mark.asyncio
async def test_no_crash_charges_a_card_twice(broker):
    cards = Cards()
    async with running_orders(broker, cards, []) as orders:
        scope = {"broker": broker, "orders": orders, "cards": cards, "cart": "book"}
        await eval(snippet_of("workflow-testing.md"), scope)
    assert len(cards.charges) > 1  # one per repeat of the scenario


@pytest.mark.asyncio
@pytest.mark.parametrize("version, expected", [(1, []), (2, ["book"])])
async def test_only_the_new_version_screens_a_cart(broker, version, expected):
    snippet = snippet_of("workflow-versions.md")
    screened = []
    fraud = SimpleNamespace(screen=screened.append)

    @workflow("screening", version=version)
    async def screening(ctx, cart):
        await eval(snippet, {"ctx": ctx, "cart": cart, "fraud": fraud})

    async with broker.async_client() as queen:
        await queen.workflow(screening).worker().start()
        await queen.workflow(screening).execute("order-7", "book")
    assert screened == expected


@pytest.mark.asyncio
async def test_a_bug_releases_no_stock_and_its_correction_ships_the_order(broker, monkeypatch):
    released = []
    async with running_orders(broker, Cards(), released) as orders:
        with monkeypatch.context() as bug:
            bug.delattr(WorkflowContext, "receive")
            await orders.start("book", "book")
            await broker.settle_async()
            assert (await orders.status("book")).status == "blocked"
        await orders.signal("book", "approve")
        assert (await orders.result("book"), released) == ("parcel for book", [])
