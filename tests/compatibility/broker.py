"""A broker of any release, and requests that are sent byte for byte."""

import contextlib
import gzip
import http.client
import socket
from dataclasses import dataclass

from queen_testing import DEADLINE_S, Broker, Processes


@dataclass
class Response:
    status: int
    headers: dict  # names in lower case
    body: str


@contextlib.contextmanager
def running(program, directory, settings):
    """A broker on `directory`/data, which is killed when the block ends."""
    with Processes(directory) as processes:
        yield Broker(processes, program=program, QUEEN_RAFT_DIR=f"{directory}/data", **settings)


def call(broker, method, path, body="", headers=""):
    """Text is sent as UTF-8; surrogate escapes stand for other bytes."""
    data = body.encode(errors="surrogateescape")
    head = f"{method} {path} HTTP/1.1\r\nHost: test\r\n{headers}"
    head += f"Content-Length: {len(data)}\r\n\r\n"
    with socket.create_connection(("127.0.0.1", broker.port), DEADLINE_S) as connection:
        connection.sendall(head.encode(errors="surrogateescape") + data)
        with http.client.HTTPResponse(connection, method=method) as response:
            response.begin()
            content = response.read()
    received = {name.lower(): value for name, value in response.getheaders()}
    if content and received.get("content-encoding") == "gzip":
        content = gzip.decompress(content)
    return Response(response.status, received, content.decode(errors="surrogateescape"))
