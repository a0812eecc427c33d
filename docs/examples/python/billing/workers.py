"""Runs all workers until SIGTERM or SIGINT. Any number of these processes can run together."""

import asyncio
import os
from typing import Any

from psycopg import AsyncConnection
from psycopg_pool import AsyncConnectionPool

from queen_sdk import AsyncQueen, AsyncStep, FlowPolicy, Message, Rate, State
from queen_sdk.postgres import AsyncInbox

from .queues import Order, orders, payments, receipts
from .services import DATABASE_URL, call_provider
from .workflows import invoice, payout

INSERT_ENTRY = "INSERT INTO ledger (order_id, cents) VALUES (%(id)s, %(cents)s)"


async def run_workers(queen: AsyncQueen, inbox: AsyncInbox) -> None:
    @queen.worker(orders, group="accounts", state=State("accounts", {"cents": 0}, forever=True))
    async def accounts(message: Message[Order], step: AsyncStep[dict[str, int]]) -> None:
        step.state["cents"] += message.data["cents"]
        invoice.within(step).start(message.data["id"], message.data)

    @queen.worker(payments, group="ledger")
    async def ledger(message: Message[Order], step: AsyncStep[Any]) -> None:
        async def book(sql: AsyncConnection[Any]) -> None:
            await sql.execute(INSERT_ENTRY, message.data)

        await inbox.transaction(step, book)
        step.push(receipts, message.data)

    @queen.worker(receipts, group="mailer")
    async def mailer(message: Message[Order], step: AsyncStep[Any]) -> None:
        await asyncio.to_thread(call_provider, "/mails", message.data["id"], message.data)

    await queen.queue(receipts).create()
    # An existing policy stays, because an operator may have changed it.
    if not (await queen.admin.get_flow("mailer", "receipts"))["flow"]:
        await queen.admin.set_flow("mailer", "receipts", FlowPolicy(rate=Rate(10, "1s", burst=5)))

    await queen.workflow(payout).schedule("nightly", None, cron="@daily")

    workflows = queen.workflow(invoice).worker(), queen.workflow(payout).worker()
    await asyncio.gather(*(worker.run() for worker in (accounts, ledger, mailer, *workflows)))


async def main() -> None:
    urls = os.environ.get("QUEEN_URL", "http://127.0.0.1:6632").split(",")
    pool = AsyncConnectionPool(
        DATABASE_URL, min_size=1, max_size=8, reconnect_timeout=10, open=False
    )
    async with pool, AsyncQueen(
        urls, bearer_token_file=os.environ.get("QUEEN_TOKEN_FILE")
    ) as queen:
        await run_workers(queen, AsyncInbox(pool, connect_timeout="1s"))


if __name__ == "__main__":
    asyncio.run(main())
