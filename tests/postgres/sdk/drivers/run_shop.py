"""run_shop.py BROKER DATABASE: places three orders, of which one rolls back, and runs the shop."""

import asyncio
import sys

from psycopg_pool import ConnectionPool
from queen_sdk import AsyncQueen, Queen
from queen_sdk.postgres import Inbox
from shop import order
from shop_postgres import place_order, read_model
from shop_services import Cart

broker, database = sys.argv[1:]
pool = ConnectionPool(database, min_size=2, open=True)
for card in "abandoned", "valid", "declined":
    with pool.connection() as sql, sql.transaction(force_rollback=card == "abandoned"):
        place_order(sql, card, Cart("book", 1250, card))
read_model(Queen(broker), Inbox(pool)).start()
asyncio.run(AsyncQueen(broker).workflow(order).worker().run())
