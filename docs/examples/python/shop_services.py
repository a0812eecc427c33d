"""In-memory stand-ins for the shop's external APIs. The order id is their idempotency key."""

import asyncio
from dataclasses import dataclass

from queen_sdk import NonRetryable


@dataclass
class Cart:
    item: str
    cents: int
    # The test cards `declined` and `hanging` fail.
    card: str


class Stock:
    def __init__(self) -> None:
        self.reserved: dict[str, str] = {}

    async def reserve(self, order_id: str, cart: Cart) -> None:
        self.reserved[order_id] = cart.item

    async def release(self, order_id: str) -> None:
        self.reserved.pop(order_id, None)


class Cards:
    def __init__(self) -> None:
        self.timeout = "30s"
        self.charged: dict[str, int] = {}

    async def charge(self, order_id: str, cart: Cart) -> None:
        if cart.card == "declined":
            raise NonRetryable("card declined")
        self.charged[order_id] = cart.cents
        if cart.card == "hanging":  # The money is taken, and the response never arrives.
            await asyncio.Event().wait()

    async def refund(self, order_id: str) -> None:
        self.charged.pop(order_id, None)


class Courier:
    def __init__(self) -> None:
        self.parcels: dict[str, str] = {}

    async def ship(self, order_id: str, cart: Cart) -> str:
        self.parcels[order_id] = cart.item
        return f"parcel-{order_id}"

    async def recall(self, order_id: str) -> None:
        self.parcels.pop(order_id, None)


stock, cards, courier = Stock(), Cards(), Courier()
