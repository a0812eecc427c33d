"""A real node on the manual clock, and a minimal HTTP/1.1 client for it.

The client is written on sockets because http.client costs more CPU per request than the broker.
"""

import base64
import hashlib
import hmac
import json
import os
import shutil
import socket
import ssl
import subprocess
import tempfile
import time
from dataclasses import dataclass

DEADLINE_S = 120
TOKEN_SECRET = "the-secret-of-the-reference-model"
TOKEN_SUBJECT = "model"


@dataclass(frozen=True)
class Setup:
    """The program to run and the production features to turn on."""

    program: str
    tls: bool = False
    tokens: bool = False
    encryption: bool = False
    cores: int = 1


def to_json(value):
    """Without white space, which would count as stored in a payload but not in headers."""
    return json.dumps(value, separators=(",", ":"))


def admin_token():
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    claims = json.dumps({"sub": TOKEN_SUBJECT, "role": "admin"}).encode()
    signed = encode(b'{"alg":"HS256","typ":"JWT"}') + b"." + encode(claims)
    signature = hmac.digest(TOKEN_SECRET.encode(), signed, hashlib.sha256)
    return (signed + b"." + encode(signature)).decode()


class Connection:
    def __init__(self, port, certificate, token):
        self.socket = socket.create_connection(("127.0.0.1", port), DEADLINE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if certificate:
            context = ssl.create_default_context(cafile=certificate)
            self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.reader = self.socket.makefile("rb")
        self.headers = "Host: 127.0.0.1\r\n"
        if token:
            self.headers += f"Authorization: Bearer {token}\r\n"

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


class Node:
    """Owns one queend process and its data directory. Use it as a context manager."""

    def __init__(self, setup):
        self.setup = setup
        # The node is killed but the machine stays up, so a directory in memory loses nothing.
        memory = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
        if memory and shutil.disk_usage(memory).free < 1 << 30:
            memory = None
        self.directory = tempfile.mkdtemp(prefix="queen-model-", dir=memory)
        self.certificate = f"{self.directory}/cert.pem" if setup.tls else None
        self.process = self.connection = self.port = None

    def __enter__(self):
        try:
            if self.setup.tls:
                self._create_certificate()
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.stop(kill=True)
        shutil.rmtree(self.directory)

    def _create_certificate(self):
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
        command += " -subj /CN=model -addext subjectAltName=IP:127.0.0.1"
        command += " -keyout key.pem -out cert.pem"
        subprocess.run(command.split(), cwd=self.directory, check=True, capture_output=True)

    def _environment(self):
        environment = {name: value for name, value in os.environ.items() if "SAN_OPTIONS" in name}
        environment.update(
            PORT=str(self.port),
            QUEEN_BIND_ADDR="127.0.0.1",
            QUEEN_RAFT_DIR=f"{self.directory}/data",
            QUEEN_RAFT_DISK_HIGH_PCT="100",
            QUEEN_CLOCK="manual",
            QUEEN_CORES=str(self.setup.cores),
            LOG_LEVEL="warn",
        )
        if self.setup.tls:
            environment["QUEEN_TLS_CERT"] = self.certificate
            environment["QUEEN_TLS_KEY"] = f"{self.directory}/key.pem"
        if self.setup.tokens:
            environment.update(JWT_ENABLED="true", JWT_SECRET=TOKEN_SECRET)
        if self.setup.encryption:
            environment["QUEEN_ENCRYPTION_KEY"] = "5a" * 32
        return environment

    def connect(self):
        return Connection(self.port, self.certificate, self.setup.tokens and admin_token())

    def start(self):
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            self.port = probe.getsockname()[1]
        with open(f"{self.directory}/log", "ab") as log:
            self.process = subprocess.Popen(
                [self.setup.program], env=self._environment(), stdout=log, stderr=log
            )
        deadline = time.monotonic() + DEADLINE_S
        while self.process.poll() is None and time.monotonic() < deadline:
            try:
                self.connection = self.connection or self.connect()
                self.connection.send("GET", "/health")
                if self.connection.receive()[0] == 200:
                    return
            except ConnectionError:
                self.connection = None
            time.sleep(0.01)
        raise ConnectionError(f"the node did not become healthy:\n{self.log()}")

    def stop(self, kill):
        """Returns the exit status, or None when no process was started."""
        if self.connection:
            self.connection.close()
            self.connection = None
        if not self.process:
            return None
        if kill:
            self.process.kill()
        else:
            self.process.terminate()
        return self.process.wait(DEADLINE_S)

    def log(self):
        with open(f"{self.directory}/log", errors="replace") as log:
            return log.read()[-4000:]
