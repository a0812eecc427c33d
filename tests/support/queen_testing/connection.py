"""JSON over HTTP, without an SDK and without retries."""

import json
import select
import ssl
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import Any
from urllib.parse import urlencode

from .waiting import DEADLINE_S

Json = dict[str, Any]
NETWORK_ERRORS = (OSError, HTTPException)
LEVEL = 11  # the format level of a new cluster
# A pop that has Queen-Worker or Queen-Pop-Id needs this too, or it counts as an older SDK's.
LEVEL_HEADER = {"Queen-Level": str(LEVEL)}


def naming_header(path: str, name: str) -> dict[str, str]:
    """The header by which the route recognizes the attempts of one request."""
    return {"Queen-Pop-Id" if path.startswith(("pop", "steps")) else "Idempotency-Key": name}


class StatusError(AssertionError):
    def __init__(self, path: str, status: int, body: object) -> None:
        super().__init__(f"{path}: {status} {body}")
        self.status = status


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

    def send(self, path: str, body: object = None, method: str = "") -> None:
        """Does not wait for the response."""
        # An idle connection is readable only if the server has closed it.
        if self.http.sock and self.is_readable():
            self.close()
        target = path if path.startswith("/") else f"/api/v1/{path}"
        content = None if body is None else json.dumps(body).encode()
        self.http.request(method or ("POST" if content else "GET"), target, content, self.headers)

    def request(self, path: str, body: object = None, method: str = "") -> tuple[int, Any]:
        """Returns the status and the body: parsed if it is JSON, and {} if it is empty."""
        try:
            self.send(path, body, method)
            response = self.http.getresponse()
            content = response.read()
        except BaseException:
            self.close()
            raise
        is_json = content and "json" in response.getheader("Content-Type", "")
        return response.status, json.loads(content) if is_json else content or {}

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
