"""An order reserves stock, charges a card, waits for approval if it is large, and ships."""

from serve import serve_workflow
from shop_services import Cart, cards, courier, stock

from queen_sdk import AsyncWorkflowStep, Cancelled, NonRetryable, Queue, StepFailed
from queen_sdk import WorkflowContext, workflow

# The partition is the order. Each event commits with the function that caused it.
order_events: Queue[dict[str, str]] = Queue("shop.events", delivery_limit=5)


@workflow("order", version=1, input=Cart, signals={"approve": None, "reject": None})
async def order(ctx: WorkflowContext, cart: Cart) -> dict[str, str]:
    async def reserve(step: AsyncWorkflowStep) -> None:
        await stock.reserve(ctx.id, cart)
        step.push(order_events, {"status": "reserved"})

    async def charge(step: AsyncWorkflowStep) -> None:
        await cards.charge(ctx.id, cart)
        step.push(order_events, {"status": "paid"})

    async def ship(step: AsyncWorkflowStep) -> dict[str, str]:
        step.push(order_events, {"status": "shipped"})
        return {"parcel": await courier.ship(ctx.id, cart)}

    try:
        await ctx.run("reserve", reserve)
        await ctx.run("charge", charge, attempts=3, timeout=cards.timeout)
        if cart.cents >= 100_000:
            decision = await ctx.receive(["approve", "reject"], timeout="2d")
            if decision is None or decision.name != "approve":
                raise NonRetryable("not approved")
        return await ctx.run("ship", ship)
    except (StepFailed, NonRetryable, Cancelled):
        # A call that timed out may have succeeded, so everything is undone.
        await ctx.run("recall", lambda _: courier.recall(ctx.id), attempts=1000, cancellable=False)
        await ctx.run("refund", lambda _: cards.refund(ctx.id), attempts=1000, cancellable=False)
        await ctx.run("release", lambda _: stock.release(ctx.id), attempts=1000, cancellable=False)
        await ctx.run(
            "notify",
            lambda step: step.push(order_events, {"status": "cancelled"}),
            cancellable=False,
        )
        raise


if __name__ == "__main__":
    serve_workflow(order)
