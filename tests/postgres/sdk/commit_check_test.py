"""Python verifies the commit of an application's transaction with each library."""

import asyncio
import contextlib
from unittest.mock import Mock

import asyncpg
import psycopg
import pytest
from psycopg_pool import AsyncConnectionPool, ConnectionPool
from queen_sdk import QueenError, RetryAfter
from queen_sdk.postgres.commit_check import CommitCheck
from queen_sdk.postgres.driver import enter, execute, is_asynchronous, resolve
from queen_sdk.postgres.inbox import table_of
from queen_sdk.postgres.inbox_claim import Claim
from queen_sdk.postgres.inbox_upkeep import InboxUpkeep
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session
from sqlalchemy.pool import NullPool


def async_engine(url):
    return create_async_engine(url.replace(":", "+asyncpg:", 1), poolclass=NullPool)


LIBRARIES = {
    "session": lambda url: Session(create_engine(url, poolclass=NullPool)),
    "connection": lambda url: create_engine(url, poolclass=NullPool).begin(),
    "async session": lambda url: AsyncSession(async_engine(url)),
    "async connection": lambda url: async_engine(url).begin(),
}


def start_check(sql, connect=None, xid=0):
    table = table_of("queen", "7d", "30s")
    check = CommitCheck(table, InboxUpkeep(None), xid, Claim("k"), "new", True)
    return check.start(sql, connect, is_asynchronous(sql, "the test"))


async def fails_until_commit(sql, connect=None):
    await execute(sql, "INSERT INTO queen.inbox VALUES ('k', '1')")
    [xid] = await execute(sql, "SELECT pg_current_xact_id()::text", fetch=True)
    check = start_check(sql, connect, int(xid))
    with pytest.raises(QueenError, match="commit it first"):
        await check()
    await execute(sql, "COMMIT")
    return check


@pytest.mark.parametrize("library", LIBRARIES)
def test_the_check_needs_a_commit_and_outlives_the_connection(database, library):
    async def run():
        async with contextlib.AsyncExitStack() as stack:
            opened = LIBRARIES[library](database.url)
            sql = await enter(stack, await opened if asyncio.iscoroutine(opened) else opened)
            check = await fails_until_commit(sql)
        await check()

    asyncio.run(run())


def test_asyncpg_needs_the_option_and_an_unknown_outcome_waits(database, caplog):
    async def run():
        async with asyncpg.create_pool(database.url, min_size=1) as pool, pool.acquire() as sql:
            await start_check(sql)()
            assert "pass the option connect" in caplog.text
            await sql.execute("BEGIN")
            check = await fails_until_commit(sql, pool.acquire)
            await check()
        with pytest.raises(RetryAfter):
            await check()

    asyncio.run(run())


@pytest.mark.parametrize("connect", [psycopg.connect, psycopg.AsyncConnection.connect])
def test_a_plain_connection_is_checked_on_itself_while_it_is_open(database, connect):
    async def run():
        async with contextlib.AsyncExitStack() as stack:
            sql = await enter(stack, await resolve(connect(database.url)))
            check = await fails_until_commit(sql)
            await check()
            assert sql.info.transaction_status == psycopg.pq.TransactionStatus.IDLE
            # Another user of the connection keeps its transaction.
            await execute(sql, "INSERT INTO queen.inbox VALUES ('other', '1')")
            await check()
            assert database.value("SELECT count(*) FROM queen.inbox") == 1
        assert database.value("SELECT count(*) FROM queen.inbox") == 2
        with pytest.raises(QueenError, match="option connect"):
            await check()

    asyncio.run(run())


def test_without_a_free_connection_only_a_later_transaction_may_rely_on_the_row(database):
    def exhausted_pool():
        raise TimeoutError("no free connection")

    async def attempt(sql):
        table = table_of("queen", "7d", "30s")
        xid = await table.prepare(sql)
        _, verdict = await table.once(sql, xid, Claim("k"), lambda: resolve(b"1"))
        has_written = await table.has_written(sql)
        check = CommitCheck(table, InboxUpkeep(None), xid, Claim("k"), verdict, has_written)
        await check.start(sql, exhausted_pool, False)()

    with psycopg.connect(database.url) as sql:
        for _ in range(2):
            with pytest.raises(Exception, match="no free connection"):
                asyncio.run(attempt(sql))
        sql.commit()
        asyncio.run(attempt(sql))


def test_the_first_skip_by_a_second_message_needs_a_verified_commit(database):
    table = table_of("queen", "7d", "30s")

    async def apply():
        return b"1"

    async def needs_verification(owner):
        with psycopg.connect(database.url) as sql:
            claim = Claim("k", owner_key="k owner", owner=f'"{owner}"')
            await table.once(sql, await table.prepare(sql), claim, apply)
            return await table.has_written(sql)

    assert [asyncio.run(needs_verification(each)) for each in "aabb"] == [True, False, True, False]


@pytest.mark.parametrize("library", ["psycopg", "sqlalchemy"])
def test_a_full_pool_passes_only_work_that_has_committed_before(database, cleanup, library):
    table, upkeep = table_of("queen", "7d", "30s"), InboxUpkeep(None)
    if library == "psycopg":
        pool = cleanup.enter_context(ConnectionPool(database.url, min_size=1, timeout=0.05))
        held = pool.connection(timeout=60)
    else:
        engine = create_engine(database.url, pool_size=1, max_overflow=0, pool_timeout=0.05)
        cleanup.callback(engine.dispose)
        held = engine.connect()

    def start(verdict):
        check = CommitCheck(table, upkeep, 0, Claim("k"), verdict, verdict == "new")
        return check.start(sql, None, False, extensions.append)

    extensions = []
    with held as sql:
        check = start("new")
        for _ in range(2):
            with pytest.raises(RetryAfter, match="needs a free connection"):
                asyncio.run(check())
            asyncio.run(start("redelivery")())
        assert extensions == [0.05, 0.05]
    with pytest.raises(QueenError, match="commit it first"):
        asyncio.run(check())


@pytest.mark.parametrize("has_written", [False, True])
def test_django_may_roll_back_only_if_nothing_was_written(has_written):
    connection = Mock(in_atomic_block=True)  # After a rollback, Django calls no `on_commit` hook.
    table = table_of("queen", "7d", "30s")
    check = CommitCheck(table, InboxUpkeep(None), 0, Claim("k"), "redelivery", has_written)
    failure = pytest.raises(QueenError, match="commit it first")
    with failure if has_written else contextlib.nullcontext():
        asyncio.run(check.start(connection, None, False)())


@pytest.mark.parametrize("library", ["asyncpg", "psycopg"])
def test_the_wait_for_connect_ends_and_leaks_no_connection(database, caplog, library):
    async def run():
        if library == "asyncpg":
            pool = asyncpg.create_pool(database.url, min_size=1, max_size=1)
            connect = pool.acquire
        else:
            pool = AsyncConnectionPool(database.url, min_size=1, open=False)
            connect = pool.connection
        async with pool:
            async with connect() as sql:
                await sql.execute("INSERT INTO queen.inbox VALUES ('k', '1')")
                with pytest.raises(RetryAfter, match="no answer within 0.05 s"):
                    await check.start(sql, connect, True, timeout_seconds=0.05)()
            await check.start(None, connect, True)()

    table = table_of("queen", "7d", "30s")
    check = CommitCheck(table, InboxUpkeep(None), 0, Claim("k"), "new", True)
    asyncio.run(run())
    assert "enlarge the pool" in caplog.text


def test_only_an_answered_check_resets_the_backoff():
    upkeep = InboxUpkeep(None)
    first = vars(upkeep.retry_check_later("failed"))
    upkeep._check_failure_start -= 60
    asyncio.run(upkeep.after_success(lambda limit: asyncio.sleep(0)))
    assert vars(upkeep.retry_check_later("failed")) != first
    upkeep.after_check()
    assert vars(upkeep.retry_check_later("failed")) == first
