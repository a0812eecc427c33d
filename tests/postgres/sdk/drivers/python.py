"""python.py blocking|asyncio: an application that the tests control; see ../application.py."""

import asyncio
import contextlib
import contextvars
import gc
import itertools
import json
import operator
import os
import queue
import re
import ssl
import sys
import threading
from types import SimpleNamespace
from unittest import mock

import psycopg_pool
import queen_sdk
from psycopg.rows import dict_row
from queen_sdk.durations import to_millis
from queen_sdk.postgres import AsyncInbox, Inbox, outbox, schema
from queen_sdk.postgres.driver import resolve
from queen_sdk.runtime.blocking import run_to_end

AWAITS = sys.argv[1] == "asyncio"
CALLS = itertools.count(1)
OUTPUT_MUTEX = threading.Lock()
TRACE = contextvars.ContextVar("trace", default={})
mailboxes, tasks = {}, set()


class Stub:
    """Accepts any attribute and call. Unlike a Mock, it records nothing, which is much cheaper."""

    def __init__(self, **attributes):
        vars(self).update(attributes)

    def __getattr__(self, name):
        if name.startswith("__"):
            raise AttributeError(name)
        return self

    def __call__(self, *arguments, **options):
        return self


def install_telemetry():
    """A stand-in that propagates context, because Debian 12 does not package OpenTelemetry."""
    modules = {
        "context": Stub(attach=TRACE.set, detach=TRACE.reset, get_current=TRACE.get),
        "propagate": Stub(inject=lambda headers: headers.update(TRACE.get()), extract=dict),
        "trace": Stub(set_span_in_context=lambda span, parent: parent),
    }
    sys.modules["opentelemetry"] = SimpleNamespace(**modules)
    sys.modules.update({f"opentelemetry.{name}": module for name, module in modules.items()})


def write(**line):
    with OUTPUT_MUTEX:
        print(json.dumps(line), flush=True)


def snake_case(options):
    return {re.sub("([A-Z])", r"_\1", name).lower(): value for name, value in options.items()}


def finish(coroutine):
    return coroutine if AWAITS else run_to_end(coroutine)


def spawn(function):
    if AWAITS:
        tasks.add(task := asyncio.ensure_future(function()))
        task.add_done_callback(tasks.discard)
    else:
        threading.Thread(target=function, daemon=True).start()


async def call_back(callback, step=None, sql=None, **args):
    """Executes the commands of a test's callback, and ends as that callback does."""
    call, scope = next(CALLS), Scope(step, sql)
    mailbox = mailboxes[call] = asyncio.Queue() if AWAITS else queue.SimpleQueue()
    write(call=call, callback=callback, args=args)
    try:
        while (command := await resolve(mailbox.get()))["op"] != "return":
            if command["op"] == "throw":
                raise scope.error or Exception(command["message"])
            await execute(scope, **command)
        return scope.value
    finally:
        del mailboxes[call]


class Application:
    def open(self, database, urls, options, ca_file=None, token_file=None):
        pool_type = psycopg_pool.AsyncConnectionPool if AWAITS else psycopg_pool.ConnectionPool
        settings = {"kwargs": {"row_factory": dict_row}, "reconnect_timeout": 2, "open": False}
        pool = pool_type(database, min_size=1, max_size=4, **settings)
        self.inbox = (AsyncInbox if AWAITS else Inbox)(pool, **snake_case(options))
        self.pool, self.schema = pool, options.get("schema", "queen")
        client = queen_sdk.AsyncQueen if AWAITS else queen_sdk.Queen
        tls = ca_file and ssl.create_default_context(cafile=ca_file)
        self.queen = client(
            urls, ssl_context=tls, bearer_token_file=token_file, handle_signals=False
        )
        self.abandoned, self.options = [], snake_case(options)
        return self.pool.open()

    def borrow(self):
        return resolve(self.abandoned.pop() if self.abandoned else self.pool.getconn())

    def close(self):
        """Closing can take seconds, and does not disturb the next test."""

        async def close_both(queen=self.queen, pool=self.pool, abandoned=self.abandoned):
            for sql in abandoned:
                await resolve(sql.close())
            await resolve(queen.close())
            await resolve(pool.close())

        spawn(lambda: finish(close_both()))

    async def hold(self):
        self.held = [await resolve(self.pool.getconn()) for _ in range(self.pool.max_size)]

    async def release(self):
        for sql in self.held:
            await resolve(self.pool.putconn(sql))

    def skipped(self):
        return self.inbox.skipped

    def check(self):
        return self.inbox.check()

    def worker(self, queue, callback, hook, stateless, options):
        def handle(message, step):
            return finish(call_back(callback, step, data=message.data, partition=message.partition))

        if hook:
            options["on_dead_letter"] = lambda message, error, step: finish(call_back(hook, step))
        state = None if stateless else queen_sdk.State(queue, initial=[], forever=True)
        backoff = queen_sdk.Backoff(options.pop("backoff"))
        define = self.queen.worker(
            queue, state=state, backoff=backoff, on_event=lambda event: None, **options
        )
        spawn(define(handle).run)

    def workflow(self, name, callback, **options):
        spawn(self.queen.workflow(define_workflow(name, callback, **options)).worker().run)

    async def publish_after(self, text):
        sql = await resolve(self.pool.connection_class.connect(self.pool.conninfo, autocommit=True))
        try:
            await resolve(sql.execute(text))
            return await resolve(outbox(sql).push("q", 1))
        finally:
            await resolve(sql.execute("COMMIT"))
            await resolve(sql.close())

    async def publish_interrupted(self, text, position, overlap=False):
        """Runs `text`, and with `overlap` another push, after `position` statements of a push."""
        sql = await resolve(self.pool.connection_class.connect(self.pool.conninfo, autocommit=True))
        statements, execute = itertools.count(), schema.execute

        async def interrupt(*arguments, **options):
            if next(statements) == position:
                await resolve(sql.execute(text))
                if overlap:
                    await resolve(outbox(sql).push("q", 2))
            return await execute(*arguments, **options)

        try:
            await resolve(sql.execute("BEGIN; SAVEPOINT s"))
            with mock.patch.object(schema, "execute", interrupt):
                return await resolve(outbox(sql).push("q", 1))
        finally:
            await resolve(sql.execute("COMMIT" if next(statements) > position else "ROLLBACK"))
            await resolve(sql.close())

    async def transaction(self, callback, trace, step=None):
        TRACE.set(trace)
        sql = await self.borrow()
        try:
            await call_back(callback, step, sql)
            await resolve(sql.commit())
        finally:
            with contextlib.suppress(Exception):
                await resolve(sql.rollback())
            await resolve(self.pool.putconn(sql))


def define_workflow(name, callback=None, **options):
    @queen_sdk.workflow(name, **options)
    async def workflow(ctx, data):
        async def function(step):
            return await call_back(callback, step, data=data, partition=ctx.id)

        if isinstance(data, list):
            return await ctx.call("child", define_workflow(data[0]), data[1])
        if data == "signalled":
            data = (await ctx.receive("amount")).value
        if data == "twice":
            await ctx.run("only", function)
        result = await ctx.run("only", function)
        return ctx.restart("restarted") if data == "restart" else result

    return workflow


class Scope:
    def __init__(self, step, sql):
        self.step, self.sql, self.value, self.error = step, sql, None, None

    async def query(self, text):
        cursor = await resolve(self.sql.execute(text, prepare=False))
        row = await resolve(cursor.fetchone()) if cursor.description else None
        return row and next(iter(row.values()))

    def publish(self, queue, data, typed, definition, options):
        target = queen_sdk.Queue(queue, schema=operator.index if typed else None, **definition)
        return outbox(self.sql, schema=app.schema).push(target, data, **snake_case(options))

    def start(self, name, run, data):
        return define_workflow(name).within(self.step or outbox(self.sql)).start(run, data)

    def inbox(self, callback, options):
        def apply(sql):
            self.last_inbox_sql = sql
            return finish(call_back(callback, self.step, sql))

        return app.inbox.transaction(self.step, apply, **options)

    def start_inbox(self, callback: str, options: dict[str, object], hook: str = "") -> None:
        async def call() -> None:
            if hook:
                await call_back(hook, self.step, None)
            with contextlib.suppress(Exception):
                await resolve(self.inbox(callback, options))

        spawn(lambda: finish(call()))

    def once(self, callback, options, same_inbox=False):
        def apply():
            return finish(call_back(callback, self.step, self.sql))

        if not same_inbox:
            app.last_inbox = queen_sdk.postgres.TransactionInbox()
        return app.last_inbox.once(self.step, self.sql, apply, **options)

    def transaction(self, callback, trace):
        return app.transaction(callback, trace, self.step)

    async def abandon(self, options):
        """Simulates a pool that lends a connection without ending its transaction."""
        sql = await app.borrow()
        app.abandoned.append(sql)
        inbox = queen_sdk.postgres.TransactionInbox(connect=lambda: contextlib.nullcontext(sql))
        await resolve(inbox.once(self.step, sql, lambda: finish(resolve(1)), **options))

    async def once_on_held(self, text, value, options=None):
        """A blocking `connect` needs its own timeout."""
        sql, timeout = app.held[0], 3600
        if not AWAITS:
            timeout = to_millis(app.options.get("connect_timeout", "10s"), "timeout") / 1000
        inbox = queen_sdk.postgres.TransactionInbox(
            connect=lambda: app.pool.connection(timeout), **app.options
        )
        result = await resolve(
            inbox.once(self.step, sql, lambda: finish(resolve(value)), **options or {})
        )
        await resolve(sql.execute(text))
        return result

    async def straggle(self, text):
        await resolve(self.last_inbox_sql.execute(text))

    def delay(self, queue, data):
        self.step.push(queue, data, delay="1s")

    def push(self, queue, data, partition=None):
        self.step.push(queue, data, partition=partition)

    def give_up(self) -> None:
        raise queen_sdk.NonRetryable("given up")

    def mutate(self):
        self.step.state.append(1)

    def key(self):
        return self.step.key

    def result(self, value):
        self.value = value


async def execute(target, id, op, **arguments):
    try:
        write(id=id, result=await resolve(getattr(target, op)(**snake_case(arguments))))
    except BaseException as error:
        target.error = error
        code = getattr(error, "code", None) or getattr(error, "sqlstate", None)
        if isinstance(error, queen_sdk.RetryAfter):
            code = "retry_after"
        write(id=id, error={"message": str(error), "code": code and code.lower()})
        if isinstance(error, asyncio.CancelledError):
            raise


def dispatch(command):
    if (call := command.pop("in", None)) is None:
        spawn(lambda: finish(execute(app, **command)))
    elif mailbox := mailboxes.get(call):
        mailbox.put_nowait(command)
    elif "id" in command:
        write(id=command["id"], error={"message": "the callback was cancelled"})


app, loop = Application(), asyncio.new_event_loop()
install_telemetry()
gc.freeze()  # Collections then skip the imported modules.
threading.Thread(target=loop.run_forever, daemon=True).start()
for line in sys.stdin:
    loop.call_soon_threadsafe(dispatch, json.loads(line))
os._exit(0)
