"""The three nodes of the soak test: leader kills, and a client that outlasts them."""

import http.client
import random
import threading
import time
from typing import Any

from queen_testing import Cluster, Processes
from queen_testing.jobs import JobClient

from .ledger import Json, log

# JobClient reports an unexpected status or an exceeded deadline as an AssertionError.
REQUEST_ERRORS = (AssertionError, OSError, http.client.HTTPException)


class SoakCluster:
    """The first node is never killed and leads between kills, so that a leak accumulates in it."""

    def __init__(self, processes: Processes, settings: Json) -> None:
        self.deployment = Cluster(processes, 3, **settings)
        self.nodes = self.deployment.nodes
        self.step_sent = threading.Event()
        self.lock = threading.Lock()  # held while a node's process is replaced
        self.ended_cpu_seconds = [0.0] * len(self.nodes)
        self.leader_index = 0
        self.kills = 0
        self.crashes = 0
        self.transfer_leadership(0)

    def transfer_leadership(self, index: int) -> None:
        while (leader := self.deployment.leader()) is not self.nodes[index]:
            status, _ = leader.request("POST", "/api/v1/admin/groups/0/transfer", {"to": index + 1})
            if status != 200:
                time.sleep(0.1)
        self.leader_index = index

    def kill_leader(self) -> None:
        """Makes the second or third node the leader, and kills it while a step is in flight."""
        index = 1 + self.kills % 2
        self.transfer_leadership(index)
        self.step_sent.clear()
        self.step_sent.wait(1.5)  # no longer, or the leadership returns to the first node
        time.sleep(random.uniform(0, 0.02))
        with self.lock:
            self.ended_cpu_seconds[index] += self.nodes[index].process.cpu_seconds()
            self.nodes[index].restart()
        self.kills += 1
        log(f"killed and restarted node {index + 1}")
        self.transfer_leadership(0)

    def restart_crashed(self) -> None:
        with self.lock:
            for number, node in enumerate(self.nodes, 1):
                if (status := node.process.poll()) is not None:
                    log(f"CRASH: node {number} exited with status {status}; restarting it")
                    self.crashes += 1
                    node.start()

    def cpu_seconds(self) -> list[float]:
        """For each node, including its killed processes."""
        with self.lock:
            running = [node.process.cpu_seconds() for node in self.nodes]
            return [sum(pair) for pair in zip(self.ended_cpu_seconds, running)]


class Client:
    """One thread's connection to the leader. It resends a request, unchanged, until it succeeds."""

    def __init__(self, cluster: SoakCluster) -> None:
        self.cluster = cluster
        self.leader_index = cluster.leader_index
        self.api = JobClient(cluster.deployment, self.leader_index)

    def call(self, path: str, body: Json | None = None, **query: Any) -> Any:
        while True:
            if self.leader_index != self.cluster.leader_index:
                self.api.connection.close()
                self.leader_index = self.cluster.leader_index
                self.api = JobClient(self.cluster.deployment, self.leader_index)
            try:
                return self.api.call(path, body, **query)
            except REQUEST_ERRORS as error:
                log(f"resending after an error: {error}")
                self.api.connection.close()
                time.sleep(1)
