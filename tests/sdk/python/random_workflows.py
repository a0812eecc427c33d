"""Generates workflows from asyncio's helpers, and plays them without a broker.

As a program, it reads runs, replays each, ends one more operation and prints the result.
"""

import asyncio
import json
import random
import sys
from contextlib import closing

from queen_sdk import StepFailed, workflow
from queen_sdk.workflows.formats import new_record
from queen_sdk.workflows.replay import Replay


async def in_sequence(branches):
    return [await branch() for branch in branches]


async def gathered(branches):
    return await asyncio.gather(*(branch() for branch in branches))


async def as_completed(branches):
    return [await each for each in asyncio.as_completed([branch() for branch in branches])]


async def waited(branches):
    done, _ = await asyncio.wait({asyncio.create_task(branch()) for branch in branches})
    return [task.result() for task in done]


async def first_of(branches):
    tasks = [asyncio.create_task(branch()) for branch in branches]
    done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for task in pending:
        task.cancel()
    return done.pop().result()


async def grouped(branches):
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(branch()) for branch in branches]
    return [task.result() for task in tasks]


async def limited(branches):
    async def one(branch):
        async with semaphore:
            return await branch()

    semaphore = asyncio.Semaphore(2)
    return await asyncio.gather(*map(one, branches))


HELPERS = in_sequence, gathered, as_completed, waited, first_of, grouped, limited


async def evaluate(ctx, path):
    """Every function has the same name, and returns its place in the program."""
    choices = random.Random(path)
    if path.count(".") < 2:
        places = [f"{path}.{index}" for index in range(choices.randint(2, 3))]
        return await choices.choice(HELPERS)([lambda p=p: evaluate(ctx, p) for p in places])
    try:
        match choices.randrange(6):
            case 0:
                return (await ctx.race([ctx.sleep("s", "1d"), ctx.run("f", lambda _: path)])).value
            case 1:
                return (await ctx.receive("go")).value
            case 2:
                return str(await ctx.map("f", [path], lambda item, _: item))
        assert await ctx.run("f", lambda _: path) == path
        return path
    except StepFailed:
        return "failed"


def play(journal, patches, operations):
    """Ends up to that many operations. Returns what a turn stores, and the outcome if any."""
    journal, seed = list(journal), journal[0]["value"]
    with closing(Replay(workflow("w")(evaluate), seed, 1)) as replay:
        replay.restore(journal, {**new_record("running"), "patches": patches})
        while not replay.outcome and (operations := operations - 1) >= 0:
            choices = random.Random(f"{seed}/{len(journal)}")
            op, request = choices.choice(list(replay.operations.open.items()))
            entry = {"at": len(journal), "op": op}
            if request.kind == "receive":
                entry = {"at": len(journal), "signal": "go", "value": len(journal)}
            elif request.kind == "run":
                entry["value"] = request.function(*request.before, None)
                if choices.randrange(5) == 0:
                    entry["error"] = {"code": "error", "message": entry.pop("value")}
            journal.append(entry)
            replay.deliver([entry])
        return [journal, replay.patches.adopted, replay.outcome and repr(replay.outcome)]


if __name__ == "__main__":
    json.dump([play(*stored, 1) for stored in json.load(sys.stdin)], sys.stdout)
