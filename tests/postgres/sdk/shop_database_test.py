"""The shop example takes its orders from PostgreSQL and keeps a read model there."""

import sys

import pytest
from application import DRIVERS, PYTHON_SDK, TYPESCRIPT_TREE
from queen_testing import SOURCE, Broker, eventually

EXAMPLES = SOURCE / "docs/examples"
COMMANDS = {
    "typescript": ["node", DRIVERS / "run-shop.mjs", TYPESCRIPT_TREE],
    "python": [sys.executable, "-B", DRIVERS / "run_shop.py"],
}


@pytest.mark.parametrize("language", COMMANDS)
def test_each_committed_order_gets_its_history_once(processes, database, start_relay, language):
    def history():
        assert shop.poll() is None
        query = "SELECT order_id, array_agg(status ORDER BY position) FROM order_history GROUP BY 1"
        return dict(database.execute(query))

    def is_caught_up():
        return not any(group["totalLag"] for group in broker.api("consumer-groups"))

    database.execute((EXAMPLES / "shop.sql").read_text())
    broker = Broker(processes)
    start_relay(broker, database)
    path = f"{PYTHON_SDK}:{EXAMPLES / 'python'}"
    shop = processes.start(*COMMANDS[language], broker.url, database.url, PYTHONPATH=path)
    expected = {"valid": ["reserved", "paid", "shipped"], "declined": ["reserved", "cancelled"]}
    eventually(lambda: history() == expected and is_caught_up())

    broker.api("consumer-groups/history/queues/shop.events/partitions/valid/seek", {"offset": 0})
    eventually(is_caught_up)
    assert history() == expected
    assert database.execute("SELECT id FROM orders ORDER BY id") == [("declined",), ("valid",)]
    assert broker.value("wf.order", "abandoned") is None
