"""Real nodes on free ports of 127.0.0.1, and a real Prometheus beside them."""

import http.client
import json
import os
import re
import shutil
import socket
import ssl
import struct
import subprocess
import time
import urllib.parse
from contextlib import suppress
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
RULES = SOURCE / "docs/monitoring/alerts.yml"
BOARD = SOURCE / "docs/monitoring/queen.json"
KEPT = []


def free_port():
    """Bound and not listening: a node may listen there, and nobody else gets it."""
    kept = socket.socket()
    kept.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    kept.bind(("127.0.0.1", 0))
    KEPT.append(kept)
    return kept.getsockname()[1]


def eventually(holds, what, seconds=60):
    """Waits for a condition, not for a time; returns what it gave."""
    end = time.monotonic() + seconds
    while not (got := holds()):
        assert time.monotonic() < end, f"after {seconds} seconds still not: {what}"
        time.sleep(0.1)
    return got


class Client:
    """One connection to a node. An answer that does not come is status 0."""

    def __init__(self, port, patience=60, tls=None):
        self.connection = (
            http.client.HTTPSConnection("127.0.0.1", port, timeout=patience, context=tls) if tls
            else http.client.HTTPConnection("127.0.0.1", port, timeout=patience))

    def call(self, path, body=None, method=None):
        data = None if body is None else json.dumps(body).encode()
        try:
            self.connection.request(method or ("GET" if data is None else "POST"), path, data)
            answer = self.connection.getresponse()
            text = answer.read()
        except (OSError, http.client.HTTPException):
            self.connection.close()
            return 0, None
        is_json = text and "json" in answer.getheader("Content-Type", "")
        return answer.status, json.loads(text) if is_json else text

    def do(self, path, body=None, method=None):
        """A call that is expected to succeed."""
        status, answer = self.call(path, body, method)
        assert status in (200, 201, 204), (path, status, answer)
        return answer


class Node:
    def __init__(self, number, directory, environment):
        self.number = number
        self.directory = directory
        self.environment = environment
        self.port = int(environment["PORT"])
        self.process = None
        directory.mkdir(exist_ok=True)

    def client(self):
        if "QUEEN_TLS_CERT" not in self.environment:
            return Client(self.port)
        return Client(self.port, tls=ssl.create_default_context(
            cafile=self.environment["QUEEN_TLS_CERT"]))

    def start(self, **more):
        with open(self.directory / "output", "ab") as output:
            self.process = subprocess.Popen(
                [os.environ["QUEEND"]],
                env={**self.environment, **more, "PATH": os.environ["PATH"]},
                stdout=output, stderr=output)

    def is_healthy(self):
        assert self.process.poll() is None, (self.directory / "output").read_text()
        return self.client().call("/health")[0] == 200

    def terminate(self):
        self.process.terminate()
        assert self.process.wait(60) == 0

    def restart(self, **more):
        self.terminate()
        self.start(**more)

    def slow_syncs(self, milliseconds):
        self.set_machine(1, milliseconds)

    def set_clock_ahead(self, seconds):
        self.set_machine(0, seconds)

    def set_machine(self, field, value):
        """`field` counts the members of tests/support/machine.hpp."""
        with open(self.directory / "machine", "r+b") as machine:
            machine.seek(8 * field)
            machine.write(struct.pack("=q", value))

    def store_bytes(self):
        total = 0
        for path in self.directory.glob("data/group-*/*"):
            with suppress(FileNotFoundError):  # a compaction has removed it
                total += path.stat().st_size
        return total


class Cluster:
    def __init__(self, directory, size=3, **more):
        ports = {number: (free_port(), free_port()) for number in range(1, size + 1)}
        peers = ",".join(f"{number}=127.0.0.1:{raft}/127.0.0.1:{http}"
                         for number, (raft, http) in ports.items())
        membership = {"QUEEN_RAFT_PEERS": peers,
                      "QUEEN_RAFT_TOKEN": "known to the nodes of this test"} if size > 1 else {}
        self.nodes = [
            Node(number, directory / str(number), {
                "PORT": str(http), "QUEEN_BIND_ADDR": "127.0.0.1",
                "QUEEN_RAFT_DIR": str(directory / str(number) / "data"),
                "QUEEN_RAFT_NODE_ID": str(number), **membership,
                "LOG_LEVEL": "warn", "LD_PRELOAD": os.environ["WORSE_MACHINE_LIBRARY"],
                "WORSE_MACHINE": str(directory / str(number) / "machine"), **more,
            }) for number, (_, http) in ports.items()]
        for node in self.nodes:
            node.start()
        try:
            self.wait_until_healthy()
        except AssertionError:
            self.stop()
            raise

    def wait_until_healthy(self):
        for node in self.nodes:
            eventually(node.is_healthy, f"node {node.number} is healthy")

    def leader(self):
        """The node that leads and knows it; None while there is none."""
        for node in self.nodes:
            status, health = Client(node.port).call("/health")
            if status == 200 and health["raft"]["role"] == "leader":
                return node
        return None

    def stop(self):
        for node in self.nodes:
            if node.process.poll() is None:
                node.process.kill()
            node.process.wait()


def sixty_times_faster(rules):
    """The same rules where a minute is a second: their times, and limits in minutes."""
    rules = re.sub(r"\b(\d+)s\b", lambda s: f"{int(s[1]) * 1000 // 60}ms", rules)
    rules = re.sub(r"\b(\d+)m\b", r"\1s", rules)
    return re.sub(r"(\d+) \* 60\b", r"\1", rules)


class Prometheus:
    def __init__(self, directory, nodes):
        directory.mkdir()
        self.port = free_port()
        self.directory = directory
        (directory / "alerts.yml").write_text(sixty_times_faster(RULES.read_text()))
        targets = [f"127.0.0.1:{node.port}" for node in nodes]
        (directory / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["alerts.yml"],
            "scrape_configs": [{"job_name": "queen", "metrics_path": "/metrics/prometheus",
                                "static_configs": [{"targets": targets}]}]}))
        with open(directory / "output", "wb") as output:
            self.process = subprocess.Popen(
                [tool("prometheus"), f"--config.file={directory}/prometheus.yml",
                 f"--storage.tsdb.path={directory}/data",
                 f"--web.listen-address=127.0.0.1:{self.port}"],
                stdout=output, stderr=output)
        eventually(self.is_ready, "Prometheus is ready")

    def is_ready(self):
        assert self.process.poll() is None, (self.directory / "output").read_text()
        return Client(self.port).call("/-/ready")[0] == 200

    def ask(self, path, **parameters):
        status, answer = Client(self.port).call(
            f"/api/v1/{path}?{urllib.parse.urlencode(parameters)}")
        assert status == 200, answer
        return answer["data"]

    def query(self, expression):
        return self.ask("query", query=expression)["result"]

    def firing(self):
        return {alert["labels"]["alertname"] for alert in self.ask("alerts")["alerts"]
                if alert["state"] == "firing"}

    def wait_for(self, *alerts):
        """Until each of them has fired, not all at once."""
        fired = set()

        def all_fired():
            fired.update(self.firing())
            return fired >= set(alerts)

        eventually(all_fired, f"{alerts} fire")

    def wait_for_end_of(self, *alerts):
        eventually(lambda: not self.firing() & set(alerts), f"{alerts} end")

    def stop(self):
        self.process.terminate()
        self.process.wait()


def tool(name):
    """Debian's, installed or as config/scripts/install-packages left it."""
    cache = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"))
    return shutil.which(name) or str(cache / "queen-tools/usr/bin" / name)
