"""An invoice collects the money for one order. A payout transfers a day's revenue."""

from typing import Any

import psycopg

from queen_sdk import WorkflowContext, workflow

from .queues import Order, payments
from .services import DATABASE_URL, call_provider


@workflow("invoice", version=1)
async def invoice(ctx: WorkflowContext, order: Order) -> None:
    await ctx.run("charge", lambda _: call_provider("/charges", order["id"], order), attempts=5)
    await ctx.sleep("settlement", "2s")
    await ctx.run("publish", lambda step: step.push(payments, order, partition=order["customer"]))


def collect(payout_id: str) -> list[dict[str, Any]]:
    with psycopg.connect(DATABASE_URL) as sql:
        return [row[0] for row in sql.execute("SELECT collect_payouts(%s)", [payout_id])]


def transfer(unpaid: list[dict[str, Any]]) -> None:
    with psycopg.connect(DATABASE_URL, autocommit=True) as sql:
        for each in unpaid:
            call_provider("/transfers", each["id"], each)
            sql.execute("UPDATE payouts SET paid = true WHERE id = %(id)s", each)


@workflow("payout")
async def payout(ctx: WorkflowContext, _: None) -> None:
    unpaid = await ctx.run("collect", lambda _: collect(ctx.id))
    await ctx.run("transfer", lambda _: transfer(unpaid))
