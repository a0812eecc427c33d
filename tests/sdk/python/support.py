"""Lets one test body exercise both `Queen` and `AsyncQueen`."""

import asyncio
import inspect
import threading
from pathlib import Path

from queen_testing import eventually

from queen_sdk import AsyncQueen, Backoff, Queen
from queen_sdk.runtime.blocking import run_to_end

ROOT = Path(__file__).resolve().parents[3]


def wait_until(condition, seconds=60):
    return eventually(condition, deadline_s=seconds, pause_max_s=0.02)


def payloads(rows):
    return [row["data"] for row in rows]


async def done(result):
    """Awaits what `AsyncQueen` returns, and passes on what `Queen` returns."""
    return await result if inspect.isawaitable(result) else result


class App:
    """A client of either kind. Calling the app with a call's result waits for that result."""

    def __init__(self, kind, urls, **options):
        self.blocking = kind == "blocking"
        self.events = []
        options.setdefault("handle_signals", False)
        self.queen = (Queen if self.blocking else AsyncQueen)(urls, **options)
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def __call__(self, result):
        if inspect.iscoroutine(result):
            return asyncio.run_coroutine_threadsafe(result, self._loop).result(120)
        return result

    def close(self):
        self(self.queen.close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def adapt(self, function):
        """Makes an `async def` that awaits only `done` and `until` usable by this client."""
        return (lambda *args: run_to_end(function(*args))) if self.blocking else function

    async def until(self, condition):
        if self.blocking:
            wait_until(condition)
        for _ in range(6000):
            if condition():
                return
            await asyncio.sleep(0.01)
        raise AssertionError("the condition did not become true")

    def start(self, handler, queue="in", **options):
        defaults = {"group": "g", "backoff": Backoff(jitter=False), "on_event": self.events.append}
        worker = self.queen.worker(queue, **{**defaults, **options})(self.adapt(handler))
        self(worker.start())
        return worker

    def push(self, items, queue="in", partition="p"):
        return self(self.queen.queue(queue).partition(partition).push(items))

    def reported(self, kind):
        return [event for event in self.events if event.kind == kind]
