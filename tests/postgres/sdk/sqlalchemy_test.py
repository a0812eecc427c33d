"""An outbox row commits with the caller's writes, however SQLAlchemy ends the transaction."""

import pytest
from application import PYTHON_SDK
from sqlalchemy import Column, Integer, create_engine, event, insert
from sqlalchemy.orm import Session, declarative_base
from sqlalchemy.pool import NullPool

COUNTS = "SELECT (SELECT count(*) FROM orders), count(*) FROM queen.outbox"


class Order(declarative_base()):
    __tablename__ = "orders"
    id = Column(Integer, primary_key=True)


@pytest.fixture
def push(monkeypatch):
    monkeypatch.syspath_prepend(PYTHON_SDK)
    from queen_sdk.postgres import outbox

    return lambda connection, *_: outbox(connection).push("orders", 1)


@pytest.fixture
def engine(database):
    database.execute("CREATE TABLE orders (id integer PRIMARY KEY)")
    return create_engine(database.url, poolclass=NullPool)


@pytest.mark.filterwarnings("ignore:Deprecated API features")
@pytest.mark.parametrize("ending", [None, "commit", "rollback"])
def test_a_connection_stores_both_rows_or_neither(engine, push, database, ending):
    with engine.connect() as connection:
        transaction = ending and connection.begin()
        connection.execute(insert(Order).values(id=7))
        push(connection)
        if ending:
            getattr(transaction, ending)()
    ((orders, messages),) = database.execute(COUNTS)
    assert orders == messages


@pytest.mark.parametrize("hook", ["before_flush", "after_flush", "before_commit"])
def test_a_hook_can_publish_with_its_session(engine, push, database, hook):
    with Session(engine) as session, session.begin():
        event.listen(session, hook, push)
        session.add(Order(id=7))
    assert database.execute(COUNTS) == [(1, 1)]
