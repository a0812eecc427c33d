"""The simulated application in Python. application.mjs is the same in TypeScript.

It speaks the line protocol of the conformance drivers, and reports observations as events.
"""

import asyncio
import contextlib
import json
import logging
import math
import os
import ssl
import sys
from datetime import datetime, timezone

import queen_sdk as sdk

PADDING = " " * 40_000


def write(line):
    print(json.dumps(line), flush=True)


class Deployment(logging.Handler):
    """The workers of one simulation, and the provider that their functions call."""

    def __init__(self, client, settings):
        super().__init__()
        self.settings, self.hanging = settings, 0
        self._released, self._reported = asyncio.Event(), set()
        self.update(settings)
        options = {"version": settings["version"], "retention": "3d"}
        self.definitions = {
            role: sdk.workflow(name, **options)(self._code)
            for role, name in settings["workflows"].items()
        }
        self.runs = {role: client.workflow(each) for role, each in self.definitions.items()}
        self._workers, self._tasks = [], []

    async def _code(self, ctx, data):
        return await Program(self, ctx).execute(data)

    def work(self):
        logging.root.handlers = [self]
        self._workers = [runs.worker(lease="1h") for runs in self.runs.values()]
        self._tasks = [asyncio.ensure_future(worker.run()) for worker in self._workers]

    async def stop(self):
        await asyncio.gather(*(worker.stop() for worker in self._workers), *self._tasks)

    def update(self, settings):
        self.settings |= settings
        if self.settings["released"]:
            self._released.set()

    def emit(self, record):
        self.report("log", text=record.getMessage())

    def report(self, event, **fields):
        write({"event": event, "worker": self.settings["workflows"]["parent"], **fields})

    def observe(self, event, **fields):
        """A replay repeats its observations."""
        if (key := (event, *fields.values())) not in self._reported:
            self._reported.add(key)
            self.report(event, **fields)

    async def pay(self, step, node, op, payment):
        settings, provider = self.settings, node.get("provider")
        key = step.key if settings["keyed"] else None
        fails = provider == "down" and not settings["repaired"]
        self.report("call", op=op, payment=payment, key=key, fails=fails)
        if fails:
            raise OSError("the provider is down")
        if provider == "declines":
            raise sdk.NonRetryable("declined")
        if provider == "crashes" and not settings["crashed"]:
            os._exit(9)
        if provider == "slow":
            self.hanging += 1
            try:
                await self._released.wait()
            finally:
                self.hanging -= 1
        step.push(settings["effects"], payment, partition="p")
        return payment + PADDING * settings["large"]


def policy(node):
    attempts = node.get("attempts", 1) or math.inf
    cancellable = not node.get("shielded")
    return {"attempts": attempts, "backoff": "30s", "timeout": "1h", "cancellable": cancellable}


class Program:
    """One replay. A node's `op` is its path from the root run, and the id of its payment."""

    def __init__(self, deployment, ctx):
        self._deployment, self._ctx = deployment, ctx
        self._cancelled = ""  # The first operation that has thrown `Cancelled` in this replay.

    async def execute(self, data):
        path, (phase, *rest) = data["path"] or self._ctx.id, data["phases"]
        self._deployment.observe("run", run=self._ctx.id, path=path, at=self._now())
        await self._evaluate(phase, path)
        if rest:
            return self._ctx.restart({"path": path, "phases": rest})
        return path + PADDING * self._deployment.settings["large"]

    def _now(self):
        return round(self._ctx.now().timestamp() * 1000)

    def _name(self, kind, op):
        return kind if self._deployment.settings["hasOneLanguage"] else op[-60:]

    def _evaluate(self, node, path):
        return getattr(self, node["kind"])(node, f"{path}/{node['id']}")

    async def _observed(self, kind, node, op, operation):
        observe = self._deployment.observe
        fields = {"shielded": node.get("shielded", False), "ms": node.get("ms"), "node": node["id"]}
        fields["cancelled"] = self._cancelled
        observe("open", op=op, kind=kind, run=self._ctx.id, at=self._now(), **fields)
        try:
            value = await operation
        except (sdk.Cancelled, sdk.StepFailed) as error:
            if isinstance(error, sdk.Cancelled):
                self._cancelled = self._cancelled or op
            observe("end", op=op, outcome=type(error).__name__)
            raise
        observe("end", op=op, outcome="ok")
        return value

    def _received(self, expected, value):
        self._deployment.observe(
            "result", run=self._ctx.id, expected=expected, value=value.rstrip()
        )

    def _function(self, node, op, payment):
        name = self._name("pay", op)
        return self._ctx.run(name, self._deployment.pay, node, op, payment, **policy(node))

    def _timer(self, node, op):
        sleep = self._ctx.sleep
        return sleep(
            self._name("sleep", op), f"{node['ms']}ms", cancellable=not node.get("shielded")
        )

    async def pay(self, node, op, payment=None):
        function = self._function(node, op, payment or op)
        self._received(payment or op, await self._observed("pay", node, op, function))

    async def sleep(self, node, op):
        await self._observed("sleep", node, op, self._timer(node, op))

    async def deadline(self, node, op):
        race = self._ctx.race([self._function(node, op, op), self._timer(node, op)])
        if (winner := await self._observed("deadline", node, op, race)).index == 0:
            self._received(op, winner.value)

    async def map(self, node, op):
        async def function(item, step):
            return await self._deployment.pay(step, node, op, item)

        items = [f"{op}.{index}" for index in range(node["count"])]
        results = self._ctx.map(self._name("map", op), items, function, **policy(node))
        for item, result in zip(items, await self._observed("map", node, op, results)):
            if isinstance(result, sdk.StepFailed):
                raise result
            self._received(item, result)

    async def _next_signal(self, node, op):
        name, style = f"signal-{node['id']}", node["style"]
        if style == "plain":
            return await self._ctx.receive(name)
        if style == "timeout":
            return await self._ctx.receive(name, timeout=f"{node['ms']}ms")
        rivals = [self._ctx.receive(name), self._timer(node, op)]
        if style == "race":
            return (await self._ctx.race(rivals)).value
        for first in asyncio.as_completed(rivals):
            return await first

    async def serve(self, node, op):
        for index in range(node["count"]):
            turn = f"{op}.{index}"
            if signal := await self._observed("receive", node, turn, self._next_signal(node, turn)):
                self._deployment.observe("signal", value=signal.value)
                await self.pay(node, f"{turn}.pay", signal.value)
                if signal.value.startswith("request"):
                    signal.reply(signal.value)

    async def child(self, node, op):
        call, definition = self._ctx.call, self._deployment.definitions["child"]
        data = {"path": op, "phases": [{"kind": "seq", "id": 0, "body": node["body"]}]}
        result = call(
            self._name("child", op), definition, data, cancellable=not node.get("shielded")
        )
        if not node.get("ms"):
            return self._received(op, await self._observed("child", node, op, result))
        race = self._ctx.race([result, self._timer(node, op)])
        if (winner := await self._observed("child", node, op, race)).index == 0:
            self._received(op, winner.value)

    async def seq(self, node, op):
        for each in node["body"]:
            await self._evaluate(each, op)

    async def all(self, node, op):
        await asyncio.gather(*(self._evaluate(each, op) for each in node["body"]))

    async def settled(self, node, op):
        branches = (self._evaluate(each, op) for each in node["body"])
        for outcome in await asyncio.gather(*branches, return_exceptions=True):
            if outcome:
                raise outcome

    async def joined(self, node, op):
        async def branch(count, each):
            await asyncio.gather(*[finished] * count)
            await self._evaluate(each, op)

        await self._observed("pay", node, op, finished := self._function(node, op, op))
        await asyncio.gather(*map(branch, [1, 0], node["body"]))

    async def fan(self, node, op):
        def branch(number):
            body = [{**each, "ms": each.get("ms", 0) * number} for each in node["body"]]
            return self.seq({"body": body}, f"{op}.{number}")

        await asyncio.gather(*map(branch, range(1, node["count"] + 1)))

    async def guard(self, node, op):
        work, undo = node["body"]
        try:
            async with asyncio.TaskGroup() if node["id"] % 2 else contextlib.nullcontext():
                await self._evaluate(work, op)
        except (sdk.Cancelled, sdk.StepFailed) as error:
            self._deployment.observe("undo", work=f"{op}/{work['id']}", isSkipped=False)
            await self._evaluate(undo, op)
            if node["rethrows"] or isinstance(error, sdk.Cancelled):
                raise
        except ExceptionGroup:
            self._deployment.observe("undo", work=f"{op}/{work['id']}", isSkipped=True)
            raise

    async def moved(self, node, op):
        async def ask():
            is_deployed = self._deployment.settings["version"] > 1
            return is_deployed and self._ctx.patched(f"move-{node['id']}")

        def is_moved():
            return asyncio.create_task(ask()) if node["id"] % 2 else ask()

        if not await is_moved():
            await self.pay(node, f"{op}.before", op)
        await self.seq(node, op)
        if await is_moved():
            await self.pay(node, f"{op}.after", op)


class Commands:
    def __init__(self):
        self._client = self._deployment = None

    async def deploy(self, url, certificate, token, settings):
        if not self._client:
            context = ssl.create_default_context(cafile=certificate)
            options = {"retry_delay_millis": 5, "handle_signals": False, "bearer_token": token}
            self._client = sdk.AsyncQueen(url, ssl_context=context, **options)
        self._deployment = Deployment(self._client, settings)

    async def disconnect(self):
        if self._client:
            await self._client.close()
        self._client = None

    async def work(self):
        self._deployment.work()

    async def stop(self):
        await self._deployment.stop()

    async def update(self, settings):
        self._deployment.update(settings)
        return self._deployment.hanging

    async def call(self, role, method, args, options):
        if "at" in options:
            options["at"] = datetime.fromtimestamp(options["at"] / 1000, timezone.utc)
        result = await getattr(self._deployment.runs[role], method)(*args, **options)
        return result.rstrip() if isinstance(result, str) else None

    async def execute(self, id, op, **arguments):
        try:
            write({"id": id, "result": await getattr(self, op)(**arguments)})
        except Exception as error:
            write({"id": id, "error": {"message": str(error), "code": type(error).__name__}})


async def main():
    commands, lines, tasks = Commands(), asyncio.StreamReader(), set()
    protocol = asyncio.StreamReaderProtocol(lines)
    await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)
    async for line in lines:
        tasks.add(task := asyncio.create_task(commands.execute(**json.loads(line))))
        task.add_done_callback(tasks.discard)
    os._exit(0)


if __name__ == "__main__":
    asyncio.run(main())
