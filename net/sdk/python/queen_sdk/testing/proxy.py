"""A loopback proxy that injects faults into transactions."""

import re
import socket
import threading
from collections.abc import Callable
from contextlib import suppress

_CONTENT_LENGTH = re.compile(rb"(?im)^content-length: *(\d+)")
# The space excludes a dry run, which has a query.
_COMMITS = (b"POST /api/v1/transaction ", b"POST /api/v1/steps")
_STEPS = b'{"steps":'


def _without_next(body: bytes) -> bytes:
    """The manual clock would never expire the lease of a batch in a dropped response."""
    is_steps = body.startswith(_STEPS) and b'],"next":{"queue":' in body
    return body[: body.rindex(b'],"next":{"queue":')] + b"]}" if is_steps else body


def _shut_down(*sockets: socket.socket) -> None:
    for each in sockets:
        with suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)


class FaultProxy:
    """Forwards plain HTTP to a local port.

    `on_transaction` gets each transaction's body before the broker does. If it returns True, the
    connection is closed in place of the response.
    """

    def __init__(self, upstream_port: int, on_transaction: Callable[[bytes], bool]) -> None:
        self._upstream_port = upstream_port
        self._on_transaction = on_transaction
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        """Stops accepting connections."""
        _shut_down(self._listener)
        self._listener.close()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        address = ("127.0.0.1", self._upstream_port)
        with suppress(OSError), client, socket.create_connection(address) as broker:
            for each in (client, broker):
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            lose = threading.Event()
            responses = threading.Thread(
                target=self._forward_responses, args=(broker, client, lose), daemon=True
            )
            responses.start()
            try:
                self._forward_requests(client, broker, lose)
            finally:
                _shut_down(client, broker)
                responses.join()

    def _forward_requests(
        self, client: socket.socket, broker: socket.socket, lose: threading.Event
    ) -> None:
        with client.makefile("rb") as stream:
            while head := stream.readline():
                while not head.endswith(b"\r\n\r\n"):
                    if not (line := stream.readline()):
                        return
                    head += line
                length = _CONTENT_LENGTH.search(head)
                body = stream.read(int(length[1])) if length else b""
                if length and len(body) < int(length[1]):
                    return
                if head.startswith(_COMMITS) and self._on_transaction(body):
                    lose.set()
                    body = _without_next(body)
                    head = _CONTENT_LENGTH.sub(b"Content-Length: %d" % len(body), head)
                broker.sendall(head + body)

    def _forward_responses(
        self, broker: socket.socket, client: socket.socket, lose: threading.Event
    ) -> None:
        with suppress(OSError):
            while (chunk := broker.recv(65536)) and not lose.is_set():
                client.sendall(chunk)
        _shut_down(client, broker)
