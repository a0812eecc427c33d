"""A real node on the manual clock, and a minimal HTTP/1.1 client for it.

The client is written on sockets because http.client costs more CPU per request than the broker.
"""

import contextlib
import json
import socket
from dataclasses import dataclass

from queen_testing import DEADLINE_S, JWT_SECRET, Broker, Processes


@dataclass(frozen=True)
class Setup:
    """The program to run and the production features to turn on."""

    program: str
    tls: bool = False
    tokens: bool = False
    encryption: bool = False
    cores: int = 1
    counters: bool = False  # also for small queues
    views_every: int = 1  # steps


def to_json(value):
    """Without white space, which would count as stored in a payload but not in headers."""
    return json.dumps(value, separators=(",", ":"))


class Connection:
    def __init__(self, broker):
        self.socket = socket.create_connection(("127.0.0.1", broker.port), DEADLINE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if context := broker.tls:
            self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.reader = self.socket.makefile("rb")
        self.headers = "Host: 127.0.0.1\r\n"
        if broker.token:
            self.headers += f"Authorization: Bearer {broker.token}\r\n"

    def send(self, method, path, body=None):
        data = b"" if body is None else to_json(body).encode()
        head = f"{method} {path} HTTP/1.1\r\n{self.headers}Content-Length: {len(data)}\r\n\r\n"
        self.socket.sendall(head.encode() + data)

    def receive(self):
        """Returns the status and the parsed body, which is None when there is none."""
        status_line = self.reader.readline()
        if not status_line:
            raise ConnectionError("the node closed the connection")
        length = 0
        while (line := self.reader.readline()) not in (b"\r\n", b""):
            if line[:15].lower() == b"content-length:":
                length = int(line[15:])
        return int(status_line[9:12]), json.loads(self.reader.read(length)) if length else None

    def close(self):
        self.reader.close()
        self.socket.close()


@contextlib.contextmanager
def running(setup):
    with Processes(in_memory=True) as processes:
        yield Node(processes, setup)


class Node:
    """A broker with the connection that the steps use."""

    def __init__(self, processes, setup):
        settings = {"QUEEN_CLOCK": "manual", "QUEEN_CORES": str(setup.cores), "LOG_LEVEL": "warn"}
        if setup.counters:
            settings["QUEEN_COUNTERS_MIN_PARTITIONS"] = "0"
        if setup.tls:
            settings["QUEEN_TLS_CERT"], settings["QUEEN_TLS_KEY"] = processes.certificate
        if setup.tokens:
            settings.update(JWT_SECRET=JWT_SECRET)
        if setup.encryption:
            settings["QUEEN_ENCRYPTION_KEY"] = "5a" * 32
        self.setup = setup
        self.broker = Broker(processes, program=setup.program, quiet=True, **settings)
        if setup.encryption:
            self.broker.api("admin/encryption", {"all": True})
            self.broker.connection.close()
        self.connection = self.connect()

    def connect(self):
        return Connection(self.broker)

    def start(self):
        self.broker.start()
        try:
            self.connection = Connection(self.broker.wait_until_healthy())
        except AssertionError as error:  # The runner shrinks a script that ends in an OSError.
            raise ConnectionError(error) from error

    def stop(self, kill):
        """Returns the exit status."""
        self.connection.close()
        process = self.broker.process
        (process.kill if kill else process.terminate)()
        return process.exit_code()

    def log(self):
        return self.broker.process.output.read_text(errors="replace")[-4000:]
