"""The SDK's statements work with psycopg's cursor classes, encodings and transactions."""

import dataclasses
import re

import psycopg
import pytest
from psycopg_pool import ConnectionPool
from queen_sdk.abort import AbortSignal
from queen_sdk.postgres import Inbox, outbox


class RawCursor(psycopg.Cursor):
    """Stands in for the class of psycopg 3.2, which accepts only numbered placeholders."""

    def execute(self, text, values, **options):
        text = re.sub(r"\$(\d+)", r"%(\1)s", text.replace("%", "%%"))
        named = {str(number): value for number, value in enumerate(values, 1)}
        return super().execute(text, named, **options)


@pytest.mark.parametrize("cursor", [psycopg.ClientCursor, getattr(psycopg, "RawCursor", RawCursor)])
def test_a_push_uses_the_placeholders_of_the_cursor(database, cursor):
    with psycopg.connect(database.url, cursor_factory=cursor) as connection:
        outbox(connection).push("orders", "%s $1")
    assert database.value("SELECT payload FROM queen.outbox") == "%s $1"


def test_a_push_works_where_text_arrives_as_bytes(database):
    with psycopg.connect(database.url, client_encoding="SQL_ASCII") as connection:
        uid = outbox(connection).push("orders", 1)
    assert database.value("SELECT uid::text FROM queen.outbox") == uid


class Step:
    key, signal = "k", AbortSignal()


@dataclasses.dataclass(frozen=True)
class Declined(Exception):
    pass


def test_a_frozen_exception_rolls_the_inbox_back_and_reaches_the_handler(database):
    def decline(connection):
        raise Declined()

    with ConnectionPool(database.url, min_size=1) as pool:
        with pytest.raises(Declined):
            Inbox(pool).transaction(Step(), decline)
        assert Inbox(pool).transaction(Step(), lambda _: 1) == 1
