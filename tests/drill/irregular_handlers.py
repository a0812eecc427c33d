"""Handlers that do not repeat themselves exactly, for irregular_restore_test.py."""

import os
import random
import time
from concurrent.futures import ThreadPoolExecutor

from psycopg_pool import ConnectionPool
from queen_sdk import Queen
from queen_sdk.postgres import Inbox

queen = Queen(os.environ["QUEEN_URL"], bearer_token=os.environ["QUEEN_TOKEN"])
inbox = Inbox(ConnectionPool(os.environ["DATABASE_URL"], open=True))


def record(step, effect):
    insert = "INSERT INTO effects VALUES (%s)"
    inbox.transaction(step, lambda sql: sql.execute(insert, [effect]).rowcount)


@queen.worker("orders", group="g")
def split(message, step):
    """Emits an order's lines in any order. Line n is due after n minutes."""
    stamp = {"at": time.time_ns()} if message.partition == "stamped" else {}
    for number in random.sample(range(1, message.data + 1), message.data):
        step.push("lines", {"id": f"{message.partition}-{number}", **stamp}, delay=f"{number}m")


@queen.worker("lines", group="g")
def book(message, step):
    """Changes its payload first, which must not make the lines look alike."""
    record(step, message.data.pop("id"))


@queen.worker("polls", group="g")
def poll(message, step):
    record(step, "reading")
    step.push("polls", message.data, delay="1m")


with ThreadPoolExecutor() as pool:
    list(pool.map(lambda worker: worker.run(), [split, book, poll]))
