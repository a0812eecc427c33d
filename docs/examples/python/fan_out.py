"""Bills thousands of customers, 50 at a time, and reports those that failed."""

from typing import Any, TypedDict

from serve import serve_workflow

from queen_sdk import AsyncWorkflowStep, NonRetryable, StepFailed, WorkflowContext, workflow


class Customer(TypedDict):
    id: str
    cents: int


async def bill(customer: Customer, step: AsyncWorkflowStep) -> None:
    if customer["cents"] <= 0:
        raise NonRetryable("the amount must be positive")
    step.push("invoices", {"cents": customer["cents"]}, partition=customer["id"])


@workflow("billing")
async def billing(ctx: WorkflowContext, customers: list[Customer]) -> dict[str, Any]:
    results = await ctx.map("bill", customers, bill, concurrency=50)
    failed = [c["id"] for c, result in zip(customers, results) if isinstance(result, StepFailed)]
    return {"billed": len(customers) - len(failed), "failed": failed}


if __name__ == "__main__":
    serve_workflow(billing)
