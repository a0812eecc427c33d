"""What the tests of upgrades share: format levels, a checked load, and a script of features."""

import contextlib
import itertools
import json
import re
import time
from collections.abc import Iterator
from pathlib import Path
from string import Template
from typing import Any

from queen_testing import LEVEL, LEVEL_HEADER, SOURCE, Broker, Cluster, Connection, eventually
from queen_testing.connection import NETWORK_ERRORS
from queen_testing.threads import repeating

SCRIPT = re.sub(r"(?m)^#.*\n", "", (SOURCE / "tests/compatibility/upgrade.txt").read_text())
SCRIPT_SETTINGS = dict(re.findall(r"(?m)^env (\w+)=(.*)", SCRIPT))
EXCHANGE = re.compile(r"(?m)^> ([A-Z]+) (\S+)\n((?:> .*\n)*)(.*\n)?< (\d+)\n(.*)")
TENANTS = [f"0a000000-0000-4000-8000-00000000000{number}" for number in range(3)]
THREE_GROUPS = {
    "QUEEN_RAFT_GROUPS": "3",
    "QUEEN_TENANT_GROUPS": ",".join(f"{tenant}={group}" for group, tenant in enumerate(TENANTS)),
    "QUEEN_TENANCY_HEADER": "true",
    "QUEEN_KV_TRUSTED_PROXY": "true",
}


def reported_level(node: Broker) -> int:
    return int(node.health()["raft"]["clusterVersion"])


def stored_level(node: Broker) -> int:
    return int(Path(node.settings["QUEEN_RAFT_DIR"], "FORMAT").read_text().split()[1])


def raise_level(nodes: list[Broker], level: int) -> None:
    """Retries until every member has announced that it supports the level."""
    eventually(lambda: nodes[-1].request("POST", "admin/format", {"level": level})[0] == 200)
    for node in nodes:
        eventually(lambda: reported_level(node) == level, f"node {node.number} is at {level}")
        assert stored_level(node) == level


def alerts(node: Broker) -> set[str]:
    return {finding["rule"] for finding in node.api("needs")["needs"]}


def file_states(node: Broker) -> dict[Path, tuple[int, int]]:
    """The size and modification time of everything in the data directory."""
    paths = Path(node.settings["QUEEN_RAFT_DIR"]).rglob("*")
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in paths}


class Writer:
    """Commits numbered transactions, through each node in turn, and never repeats one.

    They have no ids, so deduplication cannot hide one that the cluster applies twice.
    """

    def __init__(self, nodes: list[Broker], index: int) -> None:
        self.name = f"writer{index}"
        has_tenants = "QUEEN_TENANT_GROUPS" in nodes[0].settings
        self.headers = {"x-queen-tenant": TENANTS[index]} if has_tenants else {}
        self.nodes = itertools.islice(itertools.cycle(nodes), index, None)
        self.connection = self.connect(next(self.nodes))
        self.numbers = itertools.count(1)
        self.acknowledged: list[int] = []
        self.unknown: dict[int, str] = {}  # with the response or the error
        self.slowest_s = 0.0

    def connect(self, node: Broker) -> Connection:
        connection = node.connect()
        connection.headers |= self.headers
        return connection

    def write(self) -> None:
        number = next(self.numbers)
        if not self.commit(number) or number % 10 == 0:
            self.connection.close()
            self.connection = self.connect(next(self.nodes))
        time.sleep(0.01)  # the rate of the load

    def commit(self, number: int) -> bool:
        push = {"type": "push", "partition": self.name, "payload": number}
        count = {"op": "incr", "ns": "count", "key": self.name, "delta": 1, "forever": True}
        body = {"operations": [push | {"queue": queue} for queue in "ab"], "kv": [count]}
        start = time.monotonic()
        try:
            status, response = self.connection.request("transaction", body)
        except ConnectionRefusedError:
            return False
        except NETWORK_ERRORS as error:
            self.unknown[number] = repr(error)
            return False
        if status == 503:
            self.unknown[number] = str(response)
            return False
        assert status == 200 and response["success"], response
        self.slowest_s = max(self.slowest_s, time.monotonic() - start)
        self.acknowledged.append(number)
        return True

    def check(self, node: Broker) -> None:
        """Each transaction is stored whole and once, or not at all if it was not acknowledged."""
        node.connection.headers |= self.headers
        stored = node.payloads("a", self.name)
        assert node.payloads("b", self.name) == stored
        assert len(set(stored)) == len(stored) == node.value("count", self.name)
        assert [number for number in stored if number not in self.unknown] == self.acknowledged
        node.connection.headers = node.connect().headers


class Load:
    """Three writers. With several Raft groups, each has its own."""

    def __init__(self, nodes: list[Broker]) -> None:
        self.writers = [Writer(nodes, index) for index in range(3)]

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with repeating(len(self.writers), lambda index: self.writers[index].write()):
            self.wait_for_progress()
            yield
            self.wait_for_progress()
        for writer in self.writers:
            writer.connection.close()

    def wait_for_progress(self) -> None:
        """Until each writer has had time to use every node."""
        targets = [len(writer.acknowledged) + 30 for writer in self.writers]
        for writer, target in zip(self.writers, targets):
            eventually(lambda: len(writer.acknowledged) >= target, f"{writer.name} makes progress")

    def run_briefly(self) -> None:
        with self.running():
            pass

    def check(self, nodes: list[Broker]) -> None:
        for node, writer in itertools.product(nodes, self.writers):
            writer.check(node.wait_until_healthy())


def matches(expected: Any, actual: Any, captured: dict[str, str]) -> bool:
    """Compares by the rules of tests/support/script.hpp, as far as upgrade.txt uses them."""
    match expected, actual:
        case str(), str() if placeholder := re.fullmatch(r"<\w+:(\w+)>", expected):
            captured[placeholder[1]] = actual
            return True
        case list(), list():
            pairs = zip(expected, actual)
            return len(expected) == len(actual) and all(matches(*p, captured) for p in pairs)
        case dict(), dict():
            names = expected.keys() - {"..."}
            has_names = names <= actual.keys() if "..." in expected else names == actual.keys()
            return has_names and all(matches(expected[n], actual[n], captured) for n in names)
    return bool(expected == actual)


def use_features(cluster: Cluster, round_number: int) -> None:
    """Runs upgrade.txt. Successive requests go to different nodes."""
    captured = {"round": f"r{round_number}"}
    nodes = itertools.islice(itertools.cycle(cluster.nodes), round_number, None)
    level_header = LEVEL_HEADER if reported_level(cluster.nodes[0]) == LEVEL else {}
    exchanges = EXCHANGE.findall(SCRIPT)
    assert len(exchanges) == SCRIPT.count("\n< "), "the script has a form that is not supported"
    for node, parts in zip(nodes, exchanges):
        method, path, headers, body, status, expected = (
            Template(part).substitute(captured) for part in parts
        )
        with contextlib.closing(node.connect()) as connection:
            connection.headers |= level_header | dict(re.findall(r"> (.*): (.*)", headers))

            def send() -> tuple[int, Any] | None:
                response = connection.request(path, json.loads(body or "null"), method)
                return None if response[0] == 503 else response

            actual_status, actual = eventually(send, f"{method} {path} is served")
        context = f"round {round_number}, node {node.number}, {method} {path}: {actual}"
        assert actual_status == int(status), context
        assert matches(json.loads(expected), actual, captured), context
