"""One PostgreSQL server for the session, and a new database for each test."""

from collections.abc import Iterator

import pytest
from queen_testing.postgres import Database, Installation, PgBouncer, Postgres


@pytest.fixture(scope="session")
def postgres() -> Iterator[Postgres]:
    with Installation() as installation:
        server = Postgres(installation)
        server.reuse_connections()
        yield server


@pytest.fixture(scope="session")
def pgbouncer(postgres: Postgres) -> PgBouncer:
    return PgBouncer(postgres)


@pytest.fixture
def database(postgres: Postgres) -> Iterator[Database]:
    """Has the schema `queen`. The test may leave the server stopped."""
    created = postgres.create_database()
    yield created
    if postgres.process.poll() is not None:
        postgres.start()
    postgres.drop_database(created)
