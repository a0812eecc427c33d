"""Workers in their own processes, under signals, crashes and failover."""

import os
import random
import signal
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
from support import is_healthy, payloads, wait_until

from queen_sdk import Item, Queen
from queen_sdk.testing import Broker
from queen_sdk.testing.process import BrokerProcess, free_port
from queen_sdk.testing.proxy import FaultProxy

FULL_SIZE = bool(os.environ.get("QUEEN_SDK_FULL_SIZE"))


@pytest.fixture
def spawn(kind, tmp_path):
    processes = []

    def start(lease, *urls, **environment):
        command = [sys.executable, Path(__file__).with_name("worker_process.py"), kind, lease]
        log = tmp_path / f"worker-{len(processes)}"
        with log.open("w") as output:
            process = subprocess.Popen(
                [*command, *urls], stdout=output, env={**os.environ, **environment}
            )
        process.events = lambda: log.read_text().split()
        processes.append(process)
        return process

    yield start
    for process in processes:
        process.kill()
        process.wait()


def fill(queen, partitions, each):
    for partition in range(partitions):
        queen.queue("in").push([Item(number, partition) for number in range(each)])


def depth(queen):
    return queen.admin.get_queue_depth("in", "g")


def test_totals_stay_exact_while_workers_answers_and_the_leader_are_lost(spawn):
    partitions, each = (1000, 100) if FULL_SIZE else (50, 40)
    total, chance = partitions * each, random.Random(1)
    ports = {node: (free_port(), free_port()) for node in (1, 2, 3)}
    peers = ",".join(f"{n}=127.0.0.1:{raft}/127.0.0.1:{http}" for n, (raft, http) in ports.items())
    with ExitStack() as stack:
        nodes, proxies = {}, []
        for node, (_, http) in ports.items():
            settings = {"QUEEN_RAFT_PEERS": peers, "QUEEN_RAFT_NODE_ID": str(node)}
            nodes[node] = BrokerProcess({**settings, "PORT": str(http)})
            stack.callback(nodes[node].remove)
            proxies.append(FaultProxy(http, lambda body: chance.random() < 0.05))
            stack.callback(proxies[-1].close)
        direct = [f"http://127.0.0.1:{http}" for _, http in ports.values()]
        queen = stack.enter_context(Queen(direct, retry_attempts=6, retry_delay_millis=100))
        wait_until(lambda: is_healthy(queen))
        fill(queen, partitions, each)

        urls = [proxy.url for proxy in proxies]
        workers = [spawn("3s", *urls), spawn("3s", *urls)]
        for fifth in (1, 2, 3):
            wait_until(lambda: depth(queen)["pending"] <= total * (5 - fifth) / 5, 600)
            workers.pop(0).kill()
            if fifth == 2:
                leader = nodes[wait_until(lambda: is_healthy(queen))["raft"]["leaderId"]]
                leader.kill()
                leader.start()
            workers.append(spawn("3s", *urls))
        wait_until(lambda: depth(queen)["pending"] == 0, 600)

        expected = [[number, number + 1] for number in range(each)]
        for entry in queen.queue("out").fetch(range(partitions)).values():
            assert [record["payload"] for record in entry["records"]] == expected
        assert [row["value"] for row in queen.kv.list_all("counts")] == [each] * partitions


def test_a_frozen_worker_commits_nothing_after_losing_its_lease(spawn):
    with Broker({"QUEEN_CLOCK": "system"}) as broker:
        fill(broker.client(), 1, 1)
        frozen = spawn("2s", broker.url, FREEZE="1")
        wait_until(lambda: os.waitpid(frozen.pid, os.WUNTRACED | os.WNOHANG)[0])
        assert not broker.messages("out")
        spawn("30s", broker.url)
        wait_until(lambda: broker.messages("out"))
        frozen.send_signal(signal.SIGCONT)
        assert wait_until(frozen.events) == ["lease_lost"]
        assert payloads(broker.messages("out")) == [[0, 1]]


def test_sigterm_under_load_leaves_no_lease_and_spends_no_retry(broker, spawn):
    queen = broker.client()
    fill(queen, 20, 500)
    worker = spawn("30s", broker.url)
    wait_until(worker.events)
    worker.terminate()
    assert worker.wait(120) == 0
    remaining = depth(queen)
    assert remaining["processing"] == 0 < remaining["pending"] and not broker.dead_letters("in")
    assert sum(row["value"] for row in queen.kv.list_all("counts")) == 10_000 - remaining["pending"]


def test_sigterm_flushes_the_buffer_of_a_producer_and_then_ends_it(broker):
    program = (
        "import os, queen_sdk, time\n"
        f"queen_sdk.Queen({broker.url!r}).queue('in').buffer(time_millis=600000).push(1)\n"
        "os.kill(os.getpid(), 15); time.sleep(60)"
    )
    assert subprocess.run([sys.executable, "-c", program]).returncode == -signal.SIGTERM
    assert payloads(broker.messages("in")) == [1]
