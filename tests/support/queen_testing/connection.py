"""JSON over HTTP, without an SDK and without retries."""

import json
import re
import select
import ssl
from http.client import BadStatusLine, HTTPConnection, HTTPException, HTTPSConnection
from http.client import IncompleteRead, RemoteDisconnected
from io import BufferedReader
from typing import Any
from urllib.parse import urlencode

from .waiting import DEADLINE_S

Json = dict[str, Any]
NETWORK_ERRORS = (OSError, HTTPException)
_STATUS_LINE = re.compile(rb"HTTP/1\.([01]) (\d{3})\b")


class StatusError(AssertionError):
    def __init__(self, path: str, status: int, body: object) -> None:
        super().__init__(f"{path}: {status} {body}")
        self.status = status


def _read_exactly(stream: BufferedReader, length: int) -> bytes:
    if len(data := stream.read(length)) < length:
        raise IncompleteRead(data, length - len(data))
    return data


def _read_line(stream: BufferedReader) -> bytes:
    if not (line := stream.readline()).endswith(b"\n"):
        raise RemoteDisconnected("the connection ended before the response was complete")
    return line.rstrip()


def _read_head(stream: BufferedReader) -> tuple[int, dict[bytes, bytes]]:
    """Returns the status and the headers, with names and values in lower case."""
    if not (match := _STATUS_LINE.match(line := _read_line(stream))):
        raise BadStatusLine(repr(line))
    headers = {b"connection": b"close"} if match[1] == b"0" else {}
    while line := _read_line(stream):
        name, _, value = line.lower().partition(b":")
        headers[name] = value.strip()
    return _read_head(stream) if match[2] == b"100" else (int(match[2]), headers)


def _read_body(stream: BufferedReader, headers: dict[bytes, bytes]) -> bytes:
    if headers.get(b"transfer-encoding") == b"chunked":
        chunks = []
        while length := int(_read_line(stream).partition(b";")[0], 16):
            chunks.append(_read_exactly(stream, length + 2)[:-2])
        while _read_line(stream):  # Trailers.
            pass
        return b"".join(chunks)
    if b"content-length" in headers:
        return _read_exactly(stream, int(headers[b"content-length"]))
    return stream.read()


class Connection:
    """For one thread. It connects on demand. A path without a leading slash is below /api/v1."""

    def __init__(self, port: int, token: str = "", tls: ssl.SSLContext | None = None) -> None:
        address: Json = {"host": "127.0.0.1", "port": port, "timeout": DEADLINE_S}
        self.http = HTTPSConnection(**address, context=tls) if tls else HTTPConnection(**address)
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}

    def close(self) -> None:
        self.http.close()

    def is_readable(self) -> bool:
        events = select.poll()
        events.register(self.http.sock, select.POLLIN)
        return bool(events.poll(0))

    def _prepare(self, path: str, body: object, method: str) -> tuple[str, str, bytes | None]:
        """Connects if necessary, and returns the request's method, target and content."""
        # An idle connection is readable only if the server has closed it.
        if self.http.sock and self.is_readable():
            self.close()
        if not self.http.sock:
            self.http.connect()
        target = path if path.startswith("/") else f"/api/v1/{path}"
        content = None if body is None else json.dumps(body).encode()
        return method or ("POST" if content else "GET"), target, content

    def send(self, path: str, body: object = None, method: str = "") -> None:
        """Does not wait for the response, which `http.getresponse` returns."""
        self.http.request(*self._prepare(path, body, method), self.headers)

    def _exchange(self, method: str, target: str, content: bytes | None) -> tuple[int, bool, bytes]:
        """Returns the status, whether the body is JSON, and the body.

        It bypasses `http`, which spends more CPU time on a request than the broker does.
        """
        lines = [f"{method} {target} HTTP/1.1"]
        if "host" not in map(str.lower, self.headers):
            lines.append(f"Host: {self.http.host}:{self.http.port}")
        if content or method in ("POST", "PUT", "PATCH"):
            lines.append(f"Content-Length: {len(content or b'')}")
        lines += [f"{name}: {value}" for name, value in self.headers.items()]
        self.http.sock.sendall("\r\n".join([*lines, "", ""]).encode("latin-1") + (content or b""))
        with self.http.sock.makefile("rb") as stream:
            status, headers = _read_head(stream)
            is_empty = method == "HEAD" or status in (204, 304)
            response = b"" if is_empty else _read_body(stream, headers)
        if headers.get(b"connection") == b"close":
            self.close()
        return status, b"json" in headers.get(b"content-type", b""), response

    def request(self, path: str, body: object = None, method: str = "") -> tuple[int, Any]:
        """Returns the status and the body: parsed if it is JSON, and {} if it is empty."""
        try:
            status, is_json, content = self._exchange(*self._prepare(path, body, method))
        except BaseException:
            self.close()
            raise
        return status, json.loads(content) if content and is_json else content or {}

    def attempt(self, path: str, body: object = None) -> tuple[int, Any]:
        """Like `request`, with the status 0 if there is no response."""
        try:
            return self.request(path, body)
        except NETWORK_ERRORS:
            return 0, {}

    def call(self, path: str, body: object = None, method: str = "", **query: Any) -> Any:
        """Returns the body of a request that must succeed."""
        target = f"{path}?{urlencode(query)}" if query else path
        status, response = self.request(target, body, method)
        if status >= 300:
            raise StatusError(target, status, response)
        return response
