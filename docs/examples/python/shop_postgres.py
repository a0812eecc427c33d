"""The shop takes its orders from PostgreSQL and keeps a read model there; see ../shop.sql."""

from typing import Any

from psycopg import Connection
from shop import order, order_events
from shop_services import Cart

from queen_sdk import Blocking, Message, Queen, Step, Worker
from queen_sdk.postgres import Inbox, outbox


# Call this inside a transaction. The workflow starts if and only if that commits.
def place_order(sql: Connection[Any], order_id: str, cart: Cart) -> None:
    sql.execute("INSERT INTO orders VALUES (%s, %s, %s)", [order_id, cart.item, cart.cents])
    order.within(outbox(sql)).start(order_id, cart)


def read_model(queen: Queen, inbox: Inbox) -> Worker[Blocking]:
    @queen.worker(order_events, group="history", retry="forever")
    def record(event: Message[dict[str, str]], step: Step[Any]) -> None:
        insert = "INSERT INTO order_history VALUES (%s, %s)"
        values = event.partition, event.data["status"]
        inbox.transaction(step, lambda sql: sql.execute(insert, values).rowcount)

    return record
