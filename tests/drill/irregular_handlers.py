"""Handlers that do not repeat themselves exactly, for irregular.py."""

import os
import random
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from psycopg_pool import ConnectionPool
from queen_sdk import Queen
from queen_sdk.postgres import Inbox

token = Path(os.environ["QUEEN_TOKEN_FILE"]).read_text()
queen = Queen(os.environ["QUEEN_URL"].split(",")[0], bearer_token=token)
inbox = Inbox(ConnectionPool(os.environ["DATABASE_URL"], open=True))


def record(step, effect):
    insert = "INSERT INTO effects VALUES (%s)"
    inbox.transaction(step, lambda sql: sql.execute(insert, [effect]).rowcount)


@queen.worker("carts", group="g")
def split(message, step):
    """Emits a cart's lines in any order. Line n is due after n rounds."""
    stamp = {"at": time.time_ns()} if message.partition == "stamped" else {}
    for number in random.sample(range(1, message.data + 1), message.data):
        step.push("lines", {"id": f"{message.partition}-{number}", **stamp}, delay=f"{number}0s")


@queen.worker("lines", group="g", on_dead_letter=lambda message, _, step: record(step, "refund"))
def book(message, step):
    """Changes its payload first, which must not make the lines look alike."""
    record(step, message.data.pop("id"))


@queen.worker("polls", group="g")
def poll(message, step):
    record(step, message.data)
    step.push("polls", message.data, delay="10s")


@queen.worker("waits-first", group="g")
def wait_first(message, step):
    record(step, message.data)
    step.push("detour", message.data, delay="10s")


@queen.worker("waits-last", group="g")
def wait_last(message, step):
    record(step, message.data)
    step.push("detour", message.data)


@queen.worker("detour", group="g")
def send_back(message, step):
    step.push(message.data, message.data, delay="10s" if message.data == "waits-last" else None)


@queen.worker("halves", group="join")
def join(message, step):
    if step.kv.get("joins", "halves"):
        step.push("totals", "total")
    step.kv.put("joins", "halves", True, forever=True)


@queen.worker("totals", group="join")
def book_total(message, step):
    record(step, message.data)


workers = [split, book, poll, wait_first, wait_last, send_back, join, book_total]
with ThreadPoolExecutor(len(workers)) as pool:
    list(pool.map(lambda worker: worker.run(), workers))
