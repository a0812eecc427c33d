"""Python connections that the guide's recipes do not show."""

import asyncio

import asyncpg
import pytest
from queen_sdk import QueenError, RetryAfter
from queen_sdk.abort import AbortSignal
from queen_sdk.postgres import TransactionInbox, outbox
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session
from sqlalchemy.pool import NullPool


class Step:
    key, signal = "k", AbortSignal()


def test_sqlalchemy_commits_and_rolls_back_on_asyncpg(database):
    async def run():
        engine = create_async_engine(database.url.replace(":", "+asyncpg:", 1), poolclass=NullPool)
        for number in range(3):
            async with AsyncSession(engine) as session:
                await TransactionInbox().once(
                    Step(), session, lambda: outbox(session).push("q", number)
                )
                await (session.commit() if number else session.rollback())
        async with engine.begin() as connection:
            await outbox(connection).push("q", 3)

    asyncio.run(run())
    assert database.execute("SELECT payload FROM queen.outbox ORDER BY id") == [(1,), (3,)]


def test_the_outbox_takes_each_level_of_a_sqlalchemy_session(database):
    with Session(create_engine(database.url, poolclass=NullPool)) as session, session.begin():
        for each in session, session.connection(), session.connection().connection:
            outbox(each).push("q", ":p0 %s")
    assert database.execute("SELECT payload FROM queen.outbox") == [(":p0 %s",)] * 3


def test_the_inbox_refuses_a_pool_autocommit_and_a_missing_schema(database):
    async def run():
        async with asyncpg.create_pool(database.url, min_size=1) as pool, pool.acquire() as sql:
            with pytest.raises(TypeError, match="not a Pool"):
                TransactionInbox().once(Step(), pool, pytest.fail)
            with pytest.raises(QueenError, match="needs an open transaction"):
                await TransactionInbox().once(Step(), sql, pytest.fail)
            with pytest.raises(RetryAfter, match="queenctl postgres schema"):
                await TransactionInbox(schema="absent").once(Step(), sql, pytest.fail)

    asyncio.run(run())
    assert database.execute("TABLE queen.inbox") == []
