"""Brokers, clusters and programs under test."""

import base64
import hashlib
import hmac
import http.client
import json
import os
import socket
import subprocess
import time
import urllib.parse

DEADLINE_S = 120
JWT_SECRET = "s" * 32


def eventually(probe):
    """Returns the first true result of `probe`."""
    deadline = time.monotonic() + DEADLINE_S
    while not (result := probe()):
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.02)
    return result


def free_port():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


def token(role):
    """For a broker that was started with JWT_SECRET."""

    def encode(raw):
        return base64.urlsafe_b64encode(raw).rstrip(b"=")

    parts = [{"alg": "HS256"}, {"sub": "test", "role": role}]
    signed = b".".join(encode(json.dumps(part).encode()) for part in parts)
    signature = hmac.digest(JWT_SECRET.encode(), signed, hashlib.sha256)
    return (signed + b"." + encode(signature)).decode()


class Program(subprocess.Popen):
    """A background process whose standard output goes to a file."""

    def __init__(self, arguments, output, env):
        self.output = output
        with open(output, "wb") as file:
            super().__init__(arguments, stdin=subprocess.DEVNULL, stdout=file, env=env)

    def lines(self):
        return self.output.read_text().split("\n")[:-1]

    def exit_code(self):
        return self.wait(DEADLINE_S)


class Processes:
    def __init__(self, folder):
        self.folder = folder
        self.started = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for program in self.started:
            program.kill()
            program.wait()

    def environment(self, variables):
        sanitizers = {name: value for name, value in os.environ.items() if "SAN_OPTIONS" in name}
        return {"HOME": str(self.folder), "PATH": os.environ["PATH"], **sanitizers, **variables}

    def start(self, *arguments, **variables):
        output = self.folder / f"output{len(self.started)}"
        self.started.append(Program(arguments, output, self.environment(variables)))
        return self.started[-1]

    def queenctl(self, broker, *arguments, stdin=b"", **variables):
        result = subprocess.run(
            [os.environ["QUEENCTL"], *arguments],
            input=stdin.encode() if isinstance(stdin, str) else stdin,
            env=self.environment({"QUEEN_SERVER": broker.url, **variables}),
            capture_output=True,
            timeout=DEADLINE_S,
        )
        result.stdout, result.stderr = result.stdout.decode(), result.stderr.decode()
        return result


class Broker:
    def __init__(self, processes, port=None, **settings):
        self.processes = processes
        self.port = port or free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.settings = {
            "PORT": str(self.port),
            "QUEEN_BIND_ADDR": "127.0.0.1",
            "QUEEN_RAFT_DIR": str(processes.folder / f"data{self.port}"),
            "QUEEN_RAFT_DISK_HIGH_PCT": "99",
            "LOG_LEVEL": "error",
            **settings,
        }
        self.start()

    def start(self):
        self.process = self.processes.start(os.environ["QUEEND"], **self.settings)

    def restart(self):
        self.process.kill()
        self.process.wait()
        self.start()

    def health(self):
        try:
            return self.request("GET", "/health")[1]
        except (OSError, http.client.HTTPException):
            return {}

    def wait_until_healthy(self):
        eventually(lambda: self.health().get("status") == "healthy")
        return self

    def request(self, method, path, body=None):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=DEADLINE_S)
        headers = {"Authorization": f"Bearer {token('admin')}"}
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, json.loads(response.read() or "{}")
        finally:
            connection.close()

    def api(self, path, body=None, **query):
        target = f"/api/v1/{path}" + ("?" + urllib.parse.urlencode(query) if query else "")
        status, answer = self.request("GET" if body is None else "POST", target, body)
        assert status < 300, answer
        return answer

    def configure(self, queue, **options):
        self.api("configure", {"queue": queue, "options": options})

    def push(self, queue, payloads, partition=None, **fields):
        """Into a partition that is named after the queue, unless one is given."""
        item = {"queue": queue, "partition": partition or queue, **fields}
        return self.api("push", {"items": [{**item, "payload": each} for each in payloads]})

    def fill(self, queue):
        """Brings a queue to its size limit. Setting `maxStoredBytes` to 0 makes room again."""
        self.configure(queue, maxStoredBytes=2**20)
        self.push(queue, ["x" * 2**20], "filler")
        eventually(lambda: self.api(f"resources/queues/{queue}")["storedBytes"])

    def pop(self, queue, **query):
        return self.api(f"pop/queue/{queue}", partitions=64, **query).get("messages", [])

    def records(self, queue, partition):
        entry = {"queue": queue, "partition": partition, "offset": 0}
        return self.api("fetch", {"entries": [entry]})["entries"][0]["records"]

    def payloads(self, queue, partition):
        return [record["payload"] for record in self.records(queue, partition)]

    def value(self, ns, key):
        operation = {"op": "get", "ns": ns, "key": key}
        return self.api("kv", {"operations": [operation]})["results"][0].get("value")

    def dead_letters(self, queue):
        return self.api("dlq", queue=queue)["messages"]

    def groups(self, queue):
        return [row["name"] for row in self.api("consumer-groups") if row["queueName"] == queue]

    def waiting(self, queue, group):
        """The partitions that have messages for the group, and what holds each back."""
        return self.api(f"pop/queue/{queue}", consumerGroup=group, explain="true")["partitions"]


class Cluster:
    def __init__(self, processes):
        ports = [free_port() for _ in range(3)]
        peers = ",".join(
            f"{number}=127.0.0.1:{free_port()}/127.0.0.1:{port}"
            for number, port in enumerate(ports, 1)
        )
        shared = {"QUEEN_RAFT_PEERS": peers, "QUEEN_RAFT_TOKEN": "t" * 32}
        self.nodes = [
            Broker(processes, port, QUEEN_RAFT_NODE_ID=str(number), **shared)
            for number, port in enumerate(ports, 1)
        ]
        self.url = ",".join(node.url for node in self.nodes)

    def leader(self):
        for node in self.nodes:
            node.wait_until_healthy()

        def leaders():
            return [n for n in self.nodes if n.health().get("raft", {}).get("role") == "leader"]

        return eventually(leaders)[0]
