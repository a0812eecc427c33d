"""The queues, and the payload that they all carry."""

from typing import TypedDict

from queen_sdk import Queue


class Order(TypedDict):
    id: str
    customer: str
    cents: int


orders: Queue[Order] = Queue("orders", delivery_limit=5)
payments: Queue[Order] = Queue("payments", delivery_limit=5)
receipts: Queue[Order] = Queue("receipts", delivery_limit=5, unordered=True)
