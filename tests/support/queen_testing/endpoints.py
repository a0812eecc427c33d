"""HTTP servers on loopback for the programs under test to call."""

import http.server
import json
import threading
from collections.abc import Callable
from typing import Any, Self

from .connection import LEVEL, Json
from .node import Node

Response = tuple[int, Any, Json]


class Endpoint(http.server.ThreadingHTTPServer):
    """`respond(request)` returns (status, body, headers), or None to drop the connection."""

    request_queue_size = 128

    def __init__(self, respond: Callable[[Any], Response | None], port: int = 0) -> None:
        self.requests: list[Any] = []
        self._respond = respond
        receive = self.receive

        class Request(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                self.json = json.loads(self.body or "null")
                if (response := receive(self)) is None:
                    return
                status, body, headers = response
                body = body if isinstance(body, bytes) else json.dumps(body).encode()
                self.send_response(status)
                for name, value in {"Content-Length": len(body), **headers}.items():
                    self.send_header(name, str(value))
                self.end_headers()
                self.wfile.write(body)

            do_GET = do_PUT = do_DELETE = do_POST

            def log_message(self, format: str, *_: Any) -> None:
                pass

        super().__init__(("127.0.0.1", port), Request)
        self.url = f"http://127.0.0.1:{self.server_port}"

    def receive(self, request: Any) -> Response | None:
        self.requests.append(request)
        return self._respond(request)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """The tests kill clients in the middle of requests."""

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_: Any) -> None:
        self.shutdown()
        self.server_close()


class FakeBroker(Endpoint):
    """Passes a client's check of the format level. `respond` and `requests` get the other calls."""

    def receive(self, request: Any) -> Response | None:
        if request.path == "/health":
            return 200, {"status": "healthy", "raft": {"clusterVersion": LEVEL}}, {}
        return super().receive(request)


def forward(broker: Node, request: Any) -> Response:
    """Passes a request on to a broker, for an endpoint that acts as a proxy."""
    connection = broker.connect().http
    try:
        connection.request(request.command, request.path, request.body, dict(request.headers))
        response = connection.getresponse()
        return response.status, response.read(), {}
    finally:
        connection.close()
