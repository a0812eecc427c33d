"""The SDK's statements work with each cursor class of psycopg."""

import re

import psycopg
import pytest
from queen_sdk.postgres import outbox


class RawCursor(psycopg.Cursor):
    """Stands in for the class of psycopg 3.2, which accepts only numbered placeholders."""

    def execute(self, text, values, **options):
        text = re.sub(r"\$(\d+)", r"%(\1)s", text.replace("%", "%%"))
        named = {str(number): value for number, value in enumerate(values, 1)}
        return super().execute(text, named, **options)


@pytest.mark.parametrize("cursor", [psycopg.ClientCursor, getattr(psycopg, "RawCursor", RawCursor)])
def test_a_push_uses_the_placeholders_of_the_cursor(database, cursor):
    with psycopg.connect(database.url, cursor_factory=cursor) as connection:
        outbox(connection, strict=True).push("orders", "%s $1")
    assert database.value("SELECT payload FROM queen.outbox") == "%s $1"
