"""An outbox row commits with the caller's writes, however SQLAlchemy ends the transaction."""

import asyncio
import dataclasses

import pytest
from queen_sdk import QueenError
from queen_sdk.abort import AbortSignal
from queen_sdk.postgres import TransactionInbox, outbox
from sqlalchemy import Column, Integer, create_engine, event, insert
from sqlalchemy.exc import ProgrammingError
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session, declarative_base, scoped_session
from sqlalchemy.pool import NullPool

COUNTS = "SELECT (SELECT count(*) FROM orders), count(*) FROM queen.outbox"


class Order(declarative_base()):
    __tablename__ = "orders"
    id = Column(Integer, primary_key=True)


@pytest.fixture
def push():
    return lambda connection, *_: outbox(connection).push("orders", 1)


@pytest.fixture
def engine(database):
    database.execute("CREATE TABLE orders (id integer PRIMARY KEY)")
    return create_engine(database.url, poolclass=NullPool)


@pytest.mark.parametrize("ending, rows", [("commit", 1), ("rollback", 0)])
def test_a_connection_stores_both_rows_or_neither(engine, push, database, ending, rows):
    with engine.connect() as connection:
        transaction = connection.begin()
        connection.execute(insert(Order).values(id=7))
        push(connection)
        getattr(transaction, ending)()
    assert database.execute(COUNTS) == [(rows, rows)]


def test_a_connection_in_autocommit_mode_is_refused(engine, push, database):
    with engine.execution_options(isolation_level="AUTOCOMMIT").connect() as connection:
        with pytest.raises(QueenError, match="needs an open transaction"):
            push(connection)
    assert database.execute(COUNTS) == [(0, 0)]


@pytest.mark.parametrize("hook", ["before_flush", "after_flush", "before_commit"])
def test_a_hook_can_publish_with_its_session(engine, push, database, hook):
    with Session(engine) as session, session.begin():
        event.listen(session, hook, push)
        session.add(Order(id=7))
    assert database.execute(COUNTS) == [(1, 1)]


@dataclasses.dataclass(init=False)
class Invoice(declarative_base()):
    __tablename__ = "invoices"
    __mapper_args__ = {"eager_defaults": False}
    __allow_unmapped__ = True
    id: int = Column(Integer, primary_key=True)
    cents: int = Column(Integer, server_default="50")


@pytest.mark.parametrize("is_async", [False, True])
def test_a_new_model_is_published_with_what_the_database_gives_it(engine, database, is_async):
    async def publish():
        url = engine.url.set(drivername="postgresql+asyncpg")
        async with AsyncSession(create_async_engine(url, poolclass=NullPool)) as session:
            session.add(invoice := Invoice())
            await outbox(session).push("invoices", invoice)
            await session.commit()

    Invoice.__table__.create(engine)
    if is_async:
        asyncio.run(publish())
    else:
        with Session(engine) as session, session.begin():
            session.add(invoice := Invoice())
            outbox(session).push("invoices", invoice)
    assert database.execute("SELECT payload::text FROM queen.outbox") == [('{"id":1,"cents":50}',)]


@pytest.mark.parametrize("has_model", [False, True])
def test_a_payload_may_change_before_its_push_is_awaited(engine, database, has_model):
    async def publish():
        url = engine.url.set(drivername="postgresql+asyncpg")
        async with AsyncSession(create_async_engine(url, poolclass=NullPool)) as session:
            payload, pushes = {"numbers": []}, []
            for number in range(2):
                session.add(invoice := Invoice())
                payload["numbers"].append(number)
                payload["invoices"] = [invoice if has_model else {"id": number + 1}]
                pushes.append(outbox(session).push("invoices", payload))
            for push in pushes:
                await push
            await session.commit()

    Invoice.__table__.create(engine)
    asyncio.run(publish())
    columns = "payload ->> 'numbers', payload #>> '{invoices,0,id}'"
    rows = database.execute(f"SELECT {columns} FROM queen.outbox ORDER BY 2")
    assert rows == [("[0]", "1"), ("[0,1]", "2")]


class Step:
    key, signal = "k", AbortSignal()


def bound_session(default, shop):
    return Session(default, binds={Order: shop})


def scoped_bound_session(default, shop):
    return scoped_session(lambda: bound_session(default, shop))


def routing_session(default, shop):
    class RoutingSession(Session):
        def get_bind(self, mapper=None, **_):
            return shop if mapper else default

    return RoutingSession()


@pytest.mark.parametrize("open_session", [bound_session, scoped_bound_session, routing_session])
@pytest.mark.parametrize("is_split", [False, True])
def test_several_engines_are_refused(engine, database, caplog, open_session, is_split):
    session = open_session(engine, engine.execution_options() if is_split else engine)
    with session.begin():
        session.add(Order(id=7))
        connection = session
        if is_split:
            with pytest.raises(QueenError, match="several engines"):
                outbox(session).push("orders", 1)
            connection = session.connection(bind_arguments={"mapper": Order})
        uid = outbox(connection).push("orders", 1)
        assert not caplog.text
        TransactionInbox().once(Step(), session, lambda: 1)
    assert caplog.text.count("the inbox got a SQLAlchemy session") == is_split
    assert database.execute(COUNTS) == [(1, 1)]
    with_order = "SELECT uid::text FROM queen.outbox JOIN orders ON orders.xmin = outbox.xmin"
    assert (uid,) in database.execute(with_order)


def test_an_async_session_is_refused_before_it_uses_its_second_engine(database):
    async def run():
        engine = create_async_engine(database.url.replace(":", "+asyncpg:", 1), poolclass=NullPool)
        async with AsyncSession(engine, binds={Order: engine.execution_options()}) as session:
            await outbox(session).push("orders", 1)

    with pytest.raises(QueenError, match="several engines"):
        asyncio.run(run())


def test_the_inbox_stores_a_new_model_with_what_the_database_gives_it(engine):
    def bill():
        session.add(invoice := Invoice())
        return invoice

    Invoice.__table__.create(engine)
    with Session(engine) as session, session.begin():
        assert TransactionInbox().once(Step(), session, bill) == {"id": 1, "cents": 50}


@pytest.mark.parametrize("uses_inbox", [False, True])
def test_a_missing_table_of_the_application_is_not_blamed_on_the_schema(engine, push, uses_inbox):
    with pytest.raises(ProgrammingError, match="invoices"), Session(engine) as session:
        if uses_inbox:
            TransactionInbox().once(Step(), session, lambda: session.add(Invoice()))
        else:
            session.add(Invoice())
            push(session)
