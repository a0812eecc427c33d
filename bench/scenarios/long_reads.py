"""What large reads cost, and what they cost other clients.

wide  partitions=1000000
      the duration and server CPU of each read on a queue with many partitions, beside the slowest
      push of a bystander. Then the server CPU of a search whose client disconnects.
"""

import time
from urllib.parse import quote

from queen_testing import Json

from bench.support.nodes import Client, Node, bystander, in_chunks, running

SEARCH = "messages?queue=large&where=" + quote("transactionId = 'absent'")
READS: dict[str, tuple[str, Json | None]] = {
    "list of queues": ("resources/queues", None),
    "depth of a group, beside one that filters": ("resources/queues/large/depth?group=plain", None),
    "depth of the group that filters": ("resources/queues/large/depth?group=filtered", None),
    "list of groups, with their lag": ("consumer-groups", None),
    "status": ("status", None),
    "first pop of a new group": ("pop/queue/large?consumerGroup=new&subscriptionMode=all", None),
    "search by id": (SEARCH, None),
    "search by id, scanLimit=10000": (SEARCH + "&scanLimit=10000", None),
    "search by id in a named partition": (SEARCH + "&partition=p7", None),
    "topology": ("topology", None),
    "seek of a group": ("consumer-groups/plain/queues/large/seek", {"toEnd": True}),
}


def measure_read(node: Node, name: str, path: str, body: Json | None) -> float:
    """Prints a row of the table, and returns the duration in seconds."""
    node.wait_until_idle()
    with bystander(node) as latencies_ms:
        before_us, started = node.cpu_us(), time.monotonic()
        Client(node.port).call(path, body)
        seconds, cpu_ms = time.monotonic() - started, (node.cpu_us() - before_us) / 1000
    print(f"| {name} | {seconds * 1000:,.0f} ms | {cpu_ms:,.0f} ms | {latencies_ms[-1]:,.0f} ms |")
    return seconds


def measure_abandoned_search(node: Node, seconds: float) -> None:
    node.wait_until_idle()
    client = Client(node.port)
    client.send(SEARCH)
    time.sleep(seconds)
    client.close()
    before_us = node.cpu_us()
    node.wait_until_idle()
    print(
        f"\nA search by id, abandoned after {seconds * 1000:,.0f} ms, used "
        f"{(node.cpu_us() - before_us) / 1000:,.0f} ms more CPU."
    )


def wide(partitions: int = 1_000_000) -> None:
    with running() as node:
        for names in in_chunks(partitions, 500):
            node.push("large", names, lambda: {"n": 1})
        node.pop("large/partition/p0", "plain", "autoAck=true")
        node.pop("large/partition/p0", "filtered", "autoAck=true&where=" + quote("data.n = 1"))
        print(f"| {partitions:,} partitions | duration | server CPU | slowest push |")
        print("| --- | --- | --- | --- |")
        seconds = {name: measure_read(node, name, *request) for name, request in READS.items()}
        measure_abandoned_search(node, seconds["search by id"] / 10)


SCENARIOS = [wide]
SMOKE = ["wide partitions=20"]
