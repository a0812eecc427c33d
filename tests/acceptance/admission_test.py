"""A node whose memory budget is used up, and a node that shuts down."""

import json

from queen_testing import MIB, Broker, eventually


def test_a_finished_request_returns_its_memory_to_the_budget(processes):
    node = Broker(processes, QUEEN_RAFT_ADMIT_MAX_MB="1")
    for _ in range(4):
        node.push("orders", ["x" * (MIB // 2)])
    assert node.api("resources/queues/orders/depth")["pending"] == 4


def test_a_shutdown_ends_every_waiting_pop(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.configure("orders")
    connections = {group: node.connect() for group in "ab"}
    for group, connection in connections.items():
        connection.send(f"pop/queue/orders?consumerGroup={group}&wait=true&timeout=60000")
    eventually(lambda: len(node.groups("orders")) == 2)
    node.connection.close()
    node.process.terminate()
    for connection in connections.values():
        response = connection.http.getresponse()
        assert (response.status, json.load(response)["code"]) == (503, "shutting_down")
        connection.close()
    assert node.process.exit_code() == 0
