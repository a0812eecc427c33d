"""Workflow code that evaluates a scenario's program. README.md defines the language."""

import asyncio
import dataclasses
import uuid
from datetime import datetime, timedelta, timezone

import queen_sdk as sdk


def to_value(value):
    if value != "<not JSON>":
        return value
    cycle = []
    cycle.append(cycle)
    return cycle


def to_date(millis):
    return datetime.fromtimestamp(0, timezone.utc) + timedelta(milliseconds=millis)


def plain(value):
    return dataclasses.asdict(value) if isinstance(value, (sdk.Signal, sdk.RaceResult)) else value


class Declined(sdk.NonRetryable):
    """An application's error, with a field that a group has too."""

    exceptions = None


class Interpreter:
    """One replay. Every method returns an awaitable, and those of operations return the SDK's."""

    def __init__(self, ctx, data, call_back):
        self._ctx, self._input, self._call_back = ctx, data, call_back
        self._seen = []

    def evaluate(self, program):
        return getattr(self, program[0])(*program[1:])

    def run(self, name, callback, options):
        seen = list(self._seen)

        async def function(step):
            if not callback:
                return name
            arguments = {"id": self._ctx.id, "key": step.key, "seen": seen}
            return to_value(await self._call_back(callback, arguments, step))

        return self._ctx.run(name, function, **options)

    def items(self, count, callback, options):
        async def function(item, step):
            arguments = {"id": self._ctx.id, "key": step.key, "seen": [], "item": item}
            return await self._call_back(callback, arguments, step) if callback else item

        return self._ctx.map("item", range(count), function, **options)

    async def every(self, *arguments):
        for each in (results := await self.items(*arguments)):
            if isinstance(each, sdk.StepFailed):
                raise each
        return results

    async def map(self, *arguments):
        results = await self.items(*arguments)
        return [each.reason if isinstance(each, sdk.StepFailed) else each for each in results]

    def until(self, name, millis):
        return self._ctx.sleep_until(name, to_date(millis))

    async def patched(self, name, program):
        return await self.evaluate(program) if self._ctx.patched(name) else None

    async def moved(self, name, program, meanwhile, asks="twice"):
        async def helper():
            return self._ctx.patched(name)

        def ask():
            return asyncio.create_task(helper()) if asks == "task" else helper()

        if not (is_moved := await ask()):
            await self.evaluate(program)
        await self.evaluate(meanwhile)
        if is_moved if asks == "once" else await ask():
            await self.evaluate(program)

    async def answer(self, name, program):
        (await self._ctx.receive(name)).reply(await self.evaluate(program))

    async def progress(self, value):
        self._ctx.set_progress(value)

    async def cancelled(self):
        return self._ctx.cancelled

    async def refuse(self, name):
        (await self._ctx.receive(name)).reject("refused")

    async def serve(self, limit):
        count = self._input
        while count < limit and not self._ctx.should_restart:
            request = await self._ctx.receive("ask")
            request.reply([request.value, count := count + 1])
        return self._ctx.restart(count) if count < limit else count

    async def branch(self, program, meanwhile):
        task = asyncio.ensure_future(self.evaluate(program))
        await self.evaluate(meanwhile)
        return await task

    def sleep(self, name, duration, options=()):
        return self._ctx.sleep(name, duration, **dict(options))

    def receive(self, names, options):
        return self._ctx.receive(names, **options)

    def call(self, name, workflow, data=None, options=()):
        child = sdk.declare_workflow(workflow)
        return self._ctx.call(name, child, data or self._input, **dict(options))

    def race(self, *operations):
        return self._ctx.race([self.evaluate(each) for each in operations])

    async def first(self, *operations):
        rivals = [self.evaluate(each) for each in operations]
        done, _ = await asyncio.wait(rivals, return_when=asyncio.FIRST_COMPLETED)
        return min(map(rivals.index, done))

    async def either(self, *operations):
        rivals = [asyncio.ensure_future(self.evaluate(each)) for each in operations]
        done, _ = await asyncio.wait(rivals, return_when=asyncio.FIRST_COMPLETED)
        return done.pop().result()

    async def keep(self, operation, rival, meanwhile):
        future = asyncio.ensure_future(self.evaluate(operation))
        await asyncio.wait([future, self.evaluate(rival)], return_when=asyncio.FIRST_COMPLETED)
        await self.evaluate(meanwhile)
        return await future

    async def again(self, operation, rival, meanwhile):
        future = asyncio.ensure_future(self.evaluate(operation))
        for _ in range(2):
            await asyncio.wait([future, self.evaluate(rival)], return_when=asyncio.FIRST_COMPLETED)
            await self.evaluate(meanwhile)

    async def detach(self, operation):
        self.evaluate(operation)

    async def then(self, operation):
        return await self.evaluate(operation)

    async def poll(self, operation, rival, meanwhile):
        future = self.evaluate(operation)
        await asyncio.wait([future, self.evaluate(rival)], return_when=asyncio.FIRST_COMPLETED)
        await self.evaluate(meanwhile)
        return future.result() if future.done() else "open"

    async def seq(self, *programs):
        values = []
        for program in programs:
            values.append(plain(await self.evaluate(program)))
            self._seen.append(values[-1])
        return values

    async def last(self, *programs):
        return (await self.seq(*programs))[-1]

    async def all(self, *programs):
        return list(map(plain, await asyncio.gather(*map(self.evaluate, programs))))

    async def catch(self, program):
        try:
            return await self.evaluate(program)
        except Exception as error:
            return {"caught": type(error).__name__}

    async def compensate(self, program, undo):
        try:
            return await self.evaluate(program)
        except Exception:
            await self.evaluate(undo)
            raise

    async def guard(self, program, undo):
        try:
            return await self.evaluate(program)
        except (sdk.StepFailed, sdk.NonRetryable, sdk.Cancelled) as error:
            await self.evaluate(undo)
            self._ctx.set_progress(getattr(error, "op", None))
            raise

    async def group(self, *programs):
        async with asyncio.TaskGroup() as group:
            for program in programs:
                group.create_task(self.then(program))

    async def since(self, version, program):
        return await self.evaluate(program) if self._ctx.version >= version else None

    async def input(self):
        return self._input

    async def now(self):
        return round(self._ctx.now().timestamp() * 1000)

    async def value(self, value):
        return to_value(value)

    async def throw(self, kind):
        raise {"non_retryable": sdk.NonRetryable, "subclass": Declined}.get(kind, OSError)("thrown")

    def hang(self):
        return asyncio.Future()

    def random(self):
        return self._ctx.sleep(str(uuid.uuid4()), "1d")

    async def restart(self, program):
        value = await self.evaluate(program)
        if isinstance(self._input, list):
            return [*self._input, value]
        return self._ctx.restart([value])

    async def count(self, program):
        count = self._input
        while not self._ctx.should_restart:
            signal = await self._ctx.receive(["next", "stop"])
            if signal.name == "stop":
                return count
            if signal.value != count:
                raise sdk.NonRetryable(f"expected {count}, but received {signal.value}")
            count += 1
            await self.evaluate(program)
        return self._ctx.restart(count)
