"""A worker in a process of its own. Arguments: kind, lease, then the broker's URLs."""

import asyncio
import os
import signal
import sys
import threading

from queen_sdk import AsyncQueen, Queen, Queue, State

kind, lease, *urls = sys.argv[1:]


def handler(message, step):
    if os.environ.get("FREEZE"):
        # A signal to the process could reach another thread after this one has committed.
        signal.pthread_kill(threading.get_ident(), signal.SIGSTOP)
    step.state += 1
    step.push("out", [message.data, step.state])


def report(event):
    if event.kind != "committed" or event.message.offset == 0:
        print(event.kind, flush=True)


def worker(queen):
    state = State("counts", 0, forever=True)
    options = {"group": "g", "state": state, "lease": lease, "batch": 10, "on_event": report}
    return queen.worker(Queue("in", retry_limit=0), **options)(handler)


async def main():
    async with AsyncQueen(urls) as queen:
        await worker(queen).run()


if kind == "blocking":
    worker(Queen(urls)).run()
else:
    asyncio.run(main())
