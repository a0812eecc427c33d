"""An agent that calls tools until its model is done.

It reports its progress, asks for approval now and then, and gives up on a model that is too slow.
"""

from serve import serve_workflow

from queen_sdk import AsyncWorkflowStep, NonRetryable, WorkflowContext, workflow


async def ask_model(step: AsyncWorkflowStep, history: list[str], calls: int) -> str | None:
    """Stands in for a language model, and returns its next query."""
    return f"page {len(history)}" if len(history) < calls else None


async def search(step: AsyncWorkflowStep, query: str) -> str:
    return query.ljust(100_000, ".")


@workflow("agent")
async def agent(ctx: WorkflowContext, assignment: dict[str, int]) -> dict[str, int]:
    history: list[str] = []
    while True:
        answer = ctx.run("model", ask_model, history, assignment["calls"])
        first = await ctx.race([answer, ctx.sleep("deadline", "10m")])
        if first.index == 1:
            raise NonRetryable("the model did not answer")
        if first.value is None:
            return {"characters": sum(map(len, history))}
        if history and len(history) % assignment["approveEvery"] == 0:
            if not (approval := await ctx.receive("approve", timeout="1d")):
                raise NonRetryable("not approved")
            approval.reply({"next": first.value})
        history.append(await ctx.run("tool", search, first.value))
        ctx.set_progress({"calls": len(history)})


if __name__ == "__main__":
    serve_workflow(agent)
