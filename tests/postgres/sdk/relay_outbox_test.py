"""The test broker of the Python SDK relays an application's outbox."""

import psycopg
import pytest
from queen_sdk.postgres import DatabaseError, outbox
from queen_sdk.testing import Broker, relay


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "asyncpg"])
def test_settle_waits_for_the_committed_rows_of_the_outbox(database, driver, monkeypatch):
    def publish(queue, data, commits=True, **options):
        with psycopg.connect(database.url) as sql:
            outbox(sql).push(queue, data, **options)
            sql.commit() if commits else sql.rollback()

    def receipts():
        return [row["data"] for row in broker.messages("receipts")]

    monkeypatch.setattr(relay, "_DRIVERS", [driver])
    with Broker(settle_timeout="60s") as broker:
        broker.relay_outbox(database.url)
        define = broker.client().worker("orders", group="g")
        define(lambda message, step: publish("receipts", message.data)).start()
        publish("orders", "paid")
        publish("orders", "rolled back", commits=False)
        publish("orders", "later", delay="1h")
        broker.settle()
        assert receipts() == ["paid"]
        broker.advance("2h")
        assert receipts() == ["paid", "later"]


def test_a_missing_schema_is_reported_at_once(database):
    with Broker() as broker, pytest.raises(DatabaseError, match="queenctl postgres schema"):
        broker.relay_outbox(database.url, schema="absent")
