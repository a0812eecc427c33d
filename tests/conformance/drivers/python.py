"""The driver of the Python SDK. Usage: python.py blocking|asyncio [--uvloop]

Commands are coroutines for both clients. With the blocking client they never suspend.
"""

import asyncio
import contextlib
import dataclasses
import functools
import inspect
import itertools
import json
import multiprocessing
import os
import queue
import re
import ssl
import sys
import threading
import time
from datetime import timedelta
from pathlib import Path

import queen_sdk as sdk
from python_programs import Interpreter, to_date

BLOCKING = sys.argv[1] == "blocking"

objects = {}
definitions = {}
messages = {}
inboxes = {}
call_numbers = itertools.count(1)
output_lock = threading.Lock()
input_ended = threading.Event()


def write(**line):
    data = json.dumps(line).encode() + b"\n"
    with output_lock:
        while data:
            data = data[os.write(1, data) :]


def read_commands():
    # Unbuffered, because a daemon thread must not hold the lock of sys.stdin at exit.
    pending = b""
    while chunk := os.read(0, 1 << 16):
        *lines, pending = (pending + chunk).split(b"\n")
        yield from map(json.loads, lines)


async def done(result):
    return await result if inspect.isawaitable(result) else result


def run_to_end(coroutine):
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise RuntimeError("a command of the blocking client was suspended")


def for_sdk(function):
    return (lambda *arguments: run_to_end(function(*arguments))) if BLOCKING else function


def snake_case(fields):
    return {re.sub("([A-Z])", r"_\1", name).lower(): value for name, value in fields.items()}


def present(**options):
    return {name: value for name, value in options.items() if value is not None}


def duration(millis):
    return None if millis is None else timedelta(milliseconds=millis)


def require_object(payload):
    if not isinstance(payload, dict):
        raise ValueError("the schema expects an object")
    return payload


def to_queue(definition):
    schema = require_object if definition.get("schema") else None
    options = snake_case(definition.get("options", {}))
    return sdk.Queue(definition["name"], schema=schema, **options)


def to_item(item):
    fields = snake_case(item)
    delay = duration(fields.pop("delay_ms", None))
    return sdk.Item(**fields, **present(delay=delay))


def describe(message):
    return {
        "id": message.id,
        "data": message.data,
        "partition": message.partition,
        "deliveryAttempt": message.delivery_attempt,
    }


def keep(message):
    messages[message.id] = message
    return describe(message)


class Command(dict):
    """`command.name` is an argument, or None if it is absent."""

    __getattr__ = dict.get

    def object(self, kind):
        return objects[self[kind]]

    def builder(self):
        return self.object("client").queue(to_queue(self.queue))

    def selection(self):
        builder = self.builder()
        if self.group:
            builder.group(self.group)
        return builder.partition(self.partition) if self.partition else builder

    def reader(self):
        return self.builder().group(self.group).subscription_mode("all").batch(self.batch)


async def execute(command, step):
    command = Command(command)
    if command.op.startswith("step."):
        return await done(STEP_COMMANDS[command.op](command, step))
    with step.outside() if command.outside else contextlib.nullcontext():
        return await done(COMMANDS[command.op](command))


async def reply_to(command, step=None):
    try:
        write(id=command["id"], result=await execute(command, step))
    except (Exception, asyncio.CancelledError) as error:
        if isinstance(error, asyncio.CancelledError) and input_ended.is_set():
            raise  # At exit, asyncio cancels each task once and then waits for it.
        details = {name: getattr(error, name, None) for name in ("code", "status")}
        write(id=command["id"], error={"message": repr(error), **details})


async def despite_cancellation(wait):
    while True:
        try:
            return await done(wait())
        except asyncio.CancelledError:
            if input_ended.is_set():
                raise


async def call_back(name, arguments, step=None):
    number = next(call_numbers)
    inbox = inboxes[number] = queue.SimpleQueue() if BLOCKING else asyncio.Queue()
    write(call=number, callback=name, args=arguments)
    while (command := await despite_cancellation(inbox.get))["op"] not in ("return", "throw"):
        await reply_to(command, step)
    del inboxes[number]
    if command["op"] == "throw":
        throw(Command(command))
    return command.get("value")


def throw(command):
    if command.kind == "retry_after":
        error = sdk.RetryAfter(duration(command.delayMs), command.message)
    else:
        error = (sdk.NonRetryable if command.kind == "non_retryable" else OSError)(command.message)
    raise error from (OSError(command.cause) if command.cause else None)


@functools.cache
def tls_context(ca_file):
    return ssl.create_default_context(cafile=ca_file)


def create_client(command):
    objects[command.name] = (sdk.Queen if BLOCKING else sdk.AsyncQueen)(
        command.urls,
        **present(
            timeout_millis=command.timeoutMs,
            retry_delay_millis=command.retryDelayMs,
            ssl_context=command.caFile and tls_context(command.caFile),
            bearer_token=command.tokenFile and Path(command.tokenFile).read_text,
            retry_attempts=1 if command.impatient else None,
            retry_429=sdk.Retry429(max_attempts=1) if command.impatient else None,
            handle_signals=command.handleSignals,
        ),
    )


async def push(command):
    results = await done(command.builder().push([to_item(item) for item in command["items"]]))
    return [
        {"duplicate": result.status == "duplicate", "jobName": result.job_name}
        for result in results
    ]


async def pop(command):
    return [keep(message) for message in await done(command.reader().wait(False).pop())]


def create_transaction(command):
    transaction = objects[command.name] = command.object("client").transaction()
    if command.acks:
        acked = [messages[message_id] for message_id in command.acks]
        transaction.ack(acked, through=bool(command.through))
    if command.once:
        transaction.once(command.once["ns"], command.once["key"], forever=True)
    for output in command.pushes or []:
        transaction.queue(to_queue(output.pop("queue"))).push(to_item(output))
    if command.incr:
        transaction.kv.incr(command.incr["ns"], command.incr["key"], 1, forever=True)
    if command.guard:
        transaction.guard(command.object("guard"))
    if command.strict:
        transaction.strict()


def create_buffer(command):
    def report(error, items):
        for item in items:
            write(event="dropped", buffer=command.name, data=item["payload"], error=str(error))

    objects[command.name] = command.builder().buffer(
        message_count=command.messageCount,
        time_millis=command.timeMs,
        on_buffer_error=report,
        **present(retry_delay_millis=command.retryDelayMs),
    )


def consume(command):
    async def handle(message):
        await call_back(command.handler, {"message": keep(message)})

    async def on_error(message, error):
        await call_back(command.onError, {"message": describe(message), "error": str(error)})

    signal = objects[command.name] = sdk.AbortSignal()
    reader = command.reader().commit_on_delivery(bool(command.commitOnDelivery))
    options = present(
        on_error=command.onError and for_sdk(on_error),
        limit=command.limit,
        auto_ack=command.autoAck,
        timeout=duration(command.timeoutMs),
    )
    return reader.consume(for_sdk(handle), each=True, signal=signal, **options)


def create_lock(command):
    objects[command.name] = command.object("client").lock(command.key, ttl=duration(command.ttlMs))


async def run_with_lock(command):
    body = for_sdk(lambda: call_back(command.body, {}))
    return (await done(command.object("lock").run(body, wait=command.wait))).acquired


def create_worker(command):
    async def handle(message, step):
        if command.handler:
            await call_back(command.handler, {"message": describe(message), "key": step.key}, step)
        else:
            for operation in message.data["ops"]:
                await execute(operation, step)

    async def on_dead_letter(message, error, step):
        arguments = {"message": describe(message), "key": step.key, "error": str(error)}
        await call_back(command.onDeadLetter, arguments, step)

    def report(event):
        data = event.message and event.message.raw["data"]  # `data` raises if it fails the schema.
        write(event=event.kind, worker=command.name, data=data, error=event.error)

    limits = present(initial=duration(command.backoffMs), max=duration(command.backoffMaxMs))
    options = present(
        state=command.state and sdk.State(**command.state, forever=True),
        where=command.where,
        once_field=command.onceField,
        concurrency=command.concurrency,
        batch=command.batch,
        lease=duration(command.leaseMs),
        timeout=duration(command.timeoutMs),
        grace=duration(command.graceMs),
        backoff=sdk.Backoff(**limits) if limits else None,
        retry="forever" if command.retryForever else None,
        on_dead_letter=command.onDeadLetter and for_sdk(on_dead_letter),
    )
    decorate = command.object("client").worker(
        to_queue(command.queue), group=command.group, on_event=report, **options
    )
    objects[command.name] = decorate(for_sdk(handle))


def create_workflow(command):
    options = snake_case(command.options)
    if "input" in options:
        options["input"] = require_object
    if "signals" in options:
        options["signals"] = dict.fromkeys(options["signals"], require_object)

    @sdk.workflow(command.workflowName, **options)
    async def definition(ctx, data):
        return await Interpreter(ctx, data, call_back).evaluate(command.program)

    definitions[command.name] = definition
    objects[command.name] = command.object("client").workflow(definition)


def create_workflow_worker(command):
    if command.withoutCache:
        sdk.workflows.replay_cache.ReplayCache.keep = lambda _, uid, run: run.replay.close()
    if command.withoutResultLease:
        sdk.workflows.turn.Turn._follows_results = False
    objects[command.name] = command.object("workflow").worker(**command.options)


async def call_workflow(command):
    [name], options = snake_case({command.method: None}), snake_case(command.options or {})
    if "at" in options:
        options["at"] = to_date(options["at"])
    result = await done(getattr(command.object("workflow"), name)(*command.args, **options))
    if not dataclasses.is_dataclass(result):
        return result
    fields = dataclasses.asdict(result)
    return {sdk.queues.camel_case(name): value for name, value in fields.items()}


def stage_workflow_call(command, step):
    getattr(definitions[command.workflow].within(step), command.method)(*command.args)


def health(command):
    snapshot = command.object("worker").health()
    names = ["healthy", "state", "connected", "slots", "running", "stuck", "committed"]
    fields = {name: getattr(snapshot, name) for name in names}
    return {**fields, "oldestHandlerMillis": snapshot.oldest_handler_millis}


def block(command):
    while not os.path.exists(command.until):
        time.sleep(0.02)


def fork(command):
    if command.terminate:
        return terminate_child()
    if child := os.fork():
        return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    for operation in command.ops:
        run_to_end(execute(operation, None))
    sys.exit(0)


def terminate_child():
    def idle():
        started.set()
        while True:
            time.sleep(0.02)

    context = multiprocessing.get_context("fork")
    started = context.Event()
    child = context.Process(target=idle)
    child.start()
    started.wait()
    child.terminate()
    child.join()
    return child.exitcode


async def wait_until_aborted(command, step):
    if BLOCKING:
        step.cancelled.wait()
    while not step.signal.aborted:
        await despite_cancellation(lambda: asyncio.sleep(0.02))
    return step.signal.reason


def once(command, step):
    result = step.once(command.key, forever=True)
    return bool(result) if command.unawaited else result


async def discard(result):
    await done(result)


async def truth(result):
    return bool(await done(result))


COMMANDS = {
    "client": create_client,
    "close": lambda c: c.object("client").close(),
    "create": lambda c: discard(c.builder().create()),
    "push": push,
    "pop": pop,
    "ack": lambda c: truth(
        c.object("client").ack(messages[c.message], c.status, through=bool(c.through))
    ),
    "job.status": lambda c: c.selection().job(c.job).status(),
    "job.cancel": lambda c: c.selection().job(c.job).cancel(),
    "job.retry": lambda c: c.selection().job(c.job).retry(),
    "job.replay": lambda c: c.selection().job(c.job).replay(),
    "jobs.cancel": lambda c: c.selection().cancel_jobs(**present(status=c.status)),
    "jobs.schedule": lambda c: (
        c.object("client").timer(c.queue["name"]).key(c.key).cron("@yearly").payload(1).ensure()
    ),
    "jobs.unschedule": lambda c: c.object("client").timer(c.queue["name"]).key(c.key).cancel(),
    "jobs.limit": lambda c: c.object("client").admin.ensure_flow(
        c.group, c.queue["name"], {"concurrency": c.limit}
    ),
    "jobs": lambda c: c.selection().jobs(status=c.status, limit=c.limit, after=c.after),
    "jobs.retry": lambda c: c.selection().retry_jobs(),
    "transaction": create_transaction,
    "commit": lambda c: truth(c.object("transaction").commit()),
    "buffer": create_buffer,
    "buffer.push": lambda c: discard(c.object("buffer").push(list(map(to_item, c["items"])))),
    "buffer.flush": lambda c: c.object("buffer").flush_buffer(),
    "consume": consume,
    "consume.stop": lambda c: c.object("consumer").abort(),
    "lock": create_lock,
    "lock.acquire": lambda c: c.object("lock").acquire(),
    "lock.renew": lambda c: c.object("lock").renew(),
    "lock.release": lambda c: c.object("lock").release(),
    "lock.run": run_with_lock,
    "worker": create_worker,
    "worker.run": lambda c: c.object("worker").run(),
    "worker.stop": lambda c: c.object("worker").stop(),
    "worker.health": health,
    "workflow": create_workflow,
    "workflow.worker": create_workflow_worker,
    "workflow.call": call_workflow,
    "block": block,
    "fork": fork,
}

STEP_COMMANDS = {
    "step.state": lambda c, step: step.state,
    "step.setState": lambda c, step: setattr(step, "state", c.value),
    "step.push": lambda c, step: step.push(
        to_queue(c.queue),
        c.data,
        partition=c.partition,
        headers=c.headers,
        delay=duration(c.delayMs),
    ),
    "step.schedule": lambda c, step: step.schedule(
        to_queue(c.queue), c.key, c.data, delay=duration(c.delayMs), every=duration(c.everyMs)
    ),
    "step.cancel": lambda c, step: step.cancel(to_queue(c.queue), c.key),
    "step.get": lambda c, step: step.kv.get(c.ns, c.key),
    "step.put": lambda c, step: step.kv.put(c.ns, c.key, c.value, forever=True),
    "step.delete": lambda c, step: step.kv.delete(c.ns, c.key),
    "step.incr": lambda c, step: step.kv.incr(c.ns, c.key, c.delta, max=c.max, forever=True),
    "step.once": once,
    "step.guard": lambda c, step: step.guard(c.object("lock")),
    "step.workflow": stage_workflow_call,
    "step.aborted": wait_until_aborted,
}


def main_blocking():
    for_main_thread = queue.SimpleQueue()

    def read():
        for command in read_commands():
            if "in" in command:
                inboxes[command["in"]].put(command)
            elif command.get("main"):
                for_main_thread.put(command)
            else:
                threading.Thread(target=run_to_end, args=[reply_to(command)], daemon=True).start()
        for_main_thread.put(None)

    threading.Thread(target=read, daemon=True).start()
    while command := for_main_thread.get():
        run_to_end(reply_to(command))


async def main_asyncio():
    loop, commands, tasks = asyncio.get_running_loop(), asyncio.Queue(), set()

    def read():
        for command in itertools.chain(read_commands(), [None]):
            loop.call_soon_threadsafe(commands.put_nowait, command)

    threading.Thread(target=read, daemon=True).start()
    while command := await commands.get():
        if "in" in command:
            inboxes[command["in"]].put_nowait(command)
        else:
            tasks.add(task := asyncio.create_task(reply_to(command)))
            task.add_done_callback(tasks.discard)
    input_ended.set()


if BLOCKING:
    main_blocking()
elif "--uvloop" in sys.argv:
    import uvloop

    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        runner.run(main_asyncio())
else:
    asyncio.run(main_asyncio())
