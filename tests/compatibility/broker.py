"""A queend process on a free loopback port, and requests that are sent byte for byte."""

import gzip
import http.client
import os
import socket
import subprocess
import time
from dataclasses import dataclass

DEADLINE_S = 120


@dataclass
class Response:
    status: int
    headers: dict  # names in lower case
    body: str


class Broker:
    """Runs on `directory`/data while it is used as a context manager, and is then killed."""

    def __init__(self, program, directory, settings):
        self.program, self.directory, self.settings = program, directory, settings
        self.process = self.port = None

    def __enter__(self):
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            self.port = probe.getsockname()[1]
        environment = {name: value for name, value in os.environ.items() if "SAN_OPTIONS" in name}
        environment |= {"PORT": str(self.port), "QUEEN_BIND_ADDR": "127.0.0.1", "LOG_LEVEL": "warn"}
        environment |= {"QUEEN_RAFT_DIR": str(self.directory / "data"), **self.settings}
        with open(self.directory / "log", "ab") as log:
            self.process = subprocess.Popen([self.program], env=environment, stdout=log, stderr=log)
        deadline = time.monotonic() + DEADLINE_S
        while self.process.poll() is None and time.monotonic() < deadline:
            try:
                if self.call("GET", "/health").status == 200:
                    return self
            except ConnectionError:
                pass
            time.sleep(0.02)
        self.__exit__()
        raise RuntimeError(f"queend did not become healthy: {(self.directory / 'log').read_text()}")

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait(DEADLINE_S)

    def stop(self):
        self.process.terminate()
        if status := self.process.wait(DEADLINE_S):
            raise RuntimeError(f"queend stopped with status {status}")

    def call(self, method, path, body="", headers=""):
        """Text is sent as UTF-8; surrogate escapes stand for other bytes."""
        data = body.encode(errors="surrogateescape")
        head = f"{method} {path} HTTP/1.1\r\nHost: test\r\n{headers}"
        head += f"Content-Length: {len(data)}\r\n\r\n"
        with socket.create_connection(("127.0.0.1", self.port), DEADLINE_S) as connection:
            connection.sendall(head.encode(errors="surrogateescape") + data)
            with http.client.HTTPResponse(connection, method=method) as response:
                response.begin()
                content = response.read()
        received = {name.lower(): value for name, value in response.getheaders()}
        if content and received.get("content-encoding") == "gzip":
            content = gzip.decompress(content)
        return Response(response.status, received, content.decode(errors="surrogateescape"))
