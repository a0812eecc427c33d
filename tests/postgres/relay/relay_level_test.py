"""The relay on a cluster that was upgraded from 0.11.0."""

import json

from queen_testing import broker_at_level_10
from queen_testing.outbox import Relay

COMMAND = "queenctl cluster format 11"


def test_the_relay_waits_for_the_raise_and_rejects_no_row(processes, database):
    """An SDK of 0.11.0 may have stored an option that the broker refuses after the raise."""
    broker = broker_at_level_10(processes)
    insert = "INSERT INTO queen.outbox (queue, payload, queue_options) VALUES ('q', '1', %s)"
    database.execute(insert, json.dumps({"priority": 3, "leaseTime": 7}))
    relay = Relay(processes, database.as_app().url, "o", "--server", broker.url)
    relay.wait_for_log(COMMAND)
    assert broker.api("resources/queues")["queues"] == []
    broker.api("admin/format", {"level": 11})
    relay.drain(database)
    assert broker.payloads("q", "Default") == [1]
    assert broker.api("resources/queues/q")["options"]["leaseTime"] == 7
    assert relay.log().count(COMMAND) == 1
