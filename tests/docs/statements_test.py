"""The limits and runbooks of the manual, against a real node."""

import json
import os
import re
import subprocess
from pathlib import Path
from urllib.request import urlopen

import pytest
from monitoring_reference import METRICS_SOURCE, metrics_page
from pages import FENCE, read
from queen_testing import DEADLINE_S, Broker, Processes

LIMITS = {
    cells[0]: cells[1:]
    for row in re.findall(r"^\|(.*)\|$", read("docs/limits.md"), re.M)
    for cells in [[cell.strip() for cell in row.split("|")]]
}
UNITS = {"": 1, "bytes": 1, "KiB": 1 << 10, "MiB": 1 << 20, "days": 86400}


def quantity(text):
    number, _, unit = text.partition(" ")
    return int(number.replace(",", "")) * UNITS[unit]


def push(**fields):
    return "push", {"items": [{"queue": "q", "payload": 1, **fields}]}


def puts(count=1, **fields):
    put = {"op": "put", "ns": "n", "value": 1, "forever": True}
    return [{**put, "key": str(key), **fields} for key in range(count)]


def read_keys(count):
    return {"op": "getMany", "ns": "n", "keys": [str(key) for key in range(count)]}


def timers(count=1, **fields):
    timer = {"op": "schedule", "queue": "q", "payload": 1, "delaySeconds": 3600}
    return [{**timer, "timerKey": str(key), **fields} for key in range(count)]


REQUESTS_OF_SIZE = {
    # The body, its `items` and the item are the first three levels.
    "nesting depth of a JSON body": (
        lambda n: push(payload=json.loads("[" * (n - 3) + "]" * (n - 3)))
    ),
    "queue, partition or consumer group name": lambda n: push(partition="p" * n),
    "`transactionId`": lambda n: push(transactionId="t" * n),
    "headers of a message": lambda n: push(headers={f"h{i}": "" for i in range(n)}),
    "header names and values together": lambda n: push(headers={"h": "v" * (n - 1)}),
    "KV key": lambda n: ("kv", {"operations": puts(key="k" * n)}),
    "KV value or worker state, as compact JSON": (
        lambda n: ("kv", {"operations": puts(value="v" * (n - 2))})
    ),
    "operations in a KV request": lambda n: ("kv", {"operations": puts(n)}),
    "keys in a KV request": lambda n: ("kv", {"operations": [read_keys(n)]}),
    "delay of a timer or job": lambda n: ("timers", {"operations": timers(delaySeconds=n)}),
    "payload of a timer or delayed job": (
        lambda n: ("timers", {"operations": timers(payload=["v" * (n - 4)])})
    ),
    "KV operations in a transaction": lambda n: ("transaction", {"kv": puts(n)}),
    "KV keys in a transaction": lambda n: ("transaction", {"kv": [read_keys(n)]}),
    "timer operations in a transaction": lambda n: ("transaction", {"timers": timers(n)}),
    "steps in a request": lambda n: ("steps", {"steps": [{"kv": [put]} for put in puts(n)]}),
    "KV keys in all steps of a request": lambda n: (
        "steps",
        {"steps": [{"kv": [read_keys(min(left, 100))]} for left in range(n, 0, -100)]},
    ),
    "`partitions` of a pop": lambda n: (f"pop/queue/q?partitions={n}", None),
    "`entries` of a fetch": (
        lambda n: ("fetch", {"entries": [{"queue": "q", "partition": "none", "offset": 0}] * n})
    ),
    "`limit` of dead letters or audit events": lambda n: (f"dlq?limit={n}", None),
}


@pytest.fixture(scope="module")
def node():
    with Processes(in_memory=True) as processes:
        yield Broker(processes)


@pytest.mark.parametrize("item", REQUESTS_OF_SIZE)
def test_a_limit_is_accepted_and_one_more_gets_the_stated_status(node, item):
    def status(size):
        path, body = REQUESTS_OF_SIZE[item](size)
        return node.request("POST" if body else "GET", path, body)[0]

    limit, rejection, *_ = LIMITS[item]
    assert status(quantity(limit)) < 300
    assert status(quantity(limit) + 1) == int(rejection)


def test_the_reference_describes_each_metric_as_the_node_does(node):
    with urlopen(f"{node.url}/metrics/prometheus", timeout=DEADLINE_S) as response:
        exported = re.findall(r"# HELP (\w+) (.+)\n# TYPE \w+ (\w+)", response.read().decode())
    rows = {f"| `{name}` | {kind} | {description} |" for name, description, kind in exported}
    assert rows and rows <= set(metrics_page(read(METRICS_SOURCE)).splitlines())


def test_the_commands_of_the_runbooks_work(node, tmp_path):
    path = f"{Path(os.environ['QUEENCTL']).parent}:{os.environ['PATH']}"
    environment = {"PATH": path, "HOME": str(tmp_path), "QUEEN_SERVER": node.url}

    def run(script):
        subprocess.run(["bash", "-exc", script], env=environment, check=True, timeout=DEADLINE_S)

    node.push("orders", [1])
    node.configure("wf.order")
    run("queenctl workflow start order order-7 --data 1")
    groups = {"orders": "billing", "wf.order": "workflow"}
    for queue, group in groups.items():
        (message,) = node.pop(queue, consumerGroup=group, subscriptionMode="all")
        node.api("ack", {**message, "status": "dlq", "error": "declined"})
    assert all(map(node.dead_letters, groups))
    for _, commands in FENCE.findall(read("docs/troubleshooting.md")):
        # It exits with 1 if it finds an urgent problem, such as this stalled run.
        run(commands.replace("queenctl needs", "queenctl needs || [ $? = 1 ]"))
    assert not any(map(node.dead_letters, groups))
