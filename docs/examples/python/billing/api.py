"""Accepts orders at POST /orders. It needs only PostgreSQL, so it works without the broker."""

import json
import logging
import os
import re
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg

from queen_sdk.postgres import outbox

from .queues import Order, orders
from .services import DATABASE_URL

INSERT_ORDER = "INSERT INTO orders VALUES (%(id)s, %(customer)s, %(cents)s) ON CONFLICT DO NOTHING"
NAME = re.compile(r"[\w-]{1,64}", re.ASCII)


def parse_order(body: bytes) -> Order:
    match json.loads(body):
        case {"id": str(order_id), "customer": str(customer), "cents": cents} if type(cents) is int:
            if NAME.fullmatch(order_id) and NAME.fullmatch(customer) and 0 < cents < 10**9:
                return Order(id=order_id, customer=customer, cents=cents)
    raise ValueError("invalid order")


def place_order(order: Order) -> None:
    with psycopg.connect(DATABASE_URL) as sql:
        if sql.execute(INSERT_ORDER, order).rowcount:
            outbox(sql).push(orders, order, partition=order["customer"])


class Api(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        if self.path != "/orders":
            return self.reply(404, "use POST /orders")
        try:
            length = int(self.headers.get("Content-Length", 0))
            order = parse_order(self.rfile.read(length) if 0 < length <= 512 else b"")
        except ValueError:
            return self.reply(400, "expected JSON with id, customer and positive cents")
        try:
            place_order(order)
        except Exception:
            logging.exception("cannot store the order")
            return self.reply(503, "send the order again")
        self.reply(202, "accepted")

    def reply(self, status: int, text: str) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(f"{text}\n".encode())


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("API_PORT", 8080))), Api).serve_forever()
