"""docs/examples/python/shop.py, tested as an application would test its workflows."""

import asyncio
import inspect

import pytest
import pytest_asyncio
import shop
from shop_services import Cart, cards, courier, stock

from queen_sdk import Cancelled, RunFailed

pytestmark = pytest.mark.asyncio
PIANO = Cart("piano", 500_000, "good")


@pytest_asyncio.fixture
async def orders(broker):
    async with broker.async_client() as queen:
        await queen.workflow(shop.order).worker().start()
        yield queen.workflow(shop.order)


def events(broker, order_id):
    messages = broker.messages(shop.order_events)
    return [each["data"]["status"] for each in messages if each["partition"] == order_id]


def external_effects(order_id):
    return [api.get(order_id) for api in (stock.reserved, cards.charged, courier.parcels)]


async def test_the_order_process_has_at_most_50_lines():
    assert len(inspect.getsource(shop).splitlines()) <= 50


async def test_an_approved_order_ships_once_wherever_the_worker_crashes(broker, orders):
    async def scenario(order_id):
        await orders.start(order_id, PIANO)
        await broker.advance_async("30m")
        await orders.signal(order_id, "approve")
        assert await orders.result(order_id) == {"parcel": f"parcel-{order_id}"}
        return events(broker, order_id), external_effects(order_id)

    expected = ["reserved", "paid", "shipped"], ["piano", 500_000, "piano"]
    assert await broker.crash_at_every_operation(scenario) == expected


async def test_an_order_without_approval_is_undone_after_two_days(broker, orders):
    await orders.start("forgotten", PIANO)
    await broker.advance_async("47h")
    assert list((await orders.status("forgotten")).pending) == ["receive:approve|reject#1"]
    await broker.advance_async("1h")
    with pytest.raises(RunFailed, match="not approved"):
        await orders.result("forgotten")
    assert events(broker, "forgotten") == ["reserved", "paid", "cancelled"]
    assert external_effects("forgotten") == [None] * 3


async def test_a_hanging_payment_api_ends_in_a_compensated_order(broker, orders, monkeypatch):
    monkeypatch.setattr(cards, "timeout", "20ms")
    await orders.start("hanging", Cart("book", 900, "hanging"))
    await broker.advance_async("1m")
    with pytest.raises(RunFailed, match="run:charge#1 failed: the function timed out"):
        await orders.result("hanging")
    assert events(broker, "hanging") == ["reserved", "cancelled"]
    assert external_effects("hanging") == [None] * 3


async def test_cancelling_during_the_payment_refunds_it(broker, orders):
    await orders.start("regretted", Cart("book", 900, "hanging"))
    async with asyncio.timeout(60):
        while "regretted" not in cards.charged:
            await asyncio.sleep(0.01)
    await orders.cancel("regretted")
    with pytest.raises(Cancelled):
        await orders.result("regretted")
    assert external_effects("regretted") == [None] * 3
