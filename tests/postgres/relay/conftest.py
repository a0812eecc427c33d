"""An outbox on the shared broker and database server."""

import pytest
from outbox_fixture import Outbox
from queen_testing.postgres import PASSWORD


@pytest.fixture
def outbox(database, broker, processes):
    created = Outbox(processes, broker, database)
    yield created
    for relay in created.relays:
        print(relay.log())
        assert PASSWORD not in relay.log()
