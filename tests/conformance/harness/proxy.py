"""An HTTP proxy on loopback that drops, delays, repeats and replaces what passes through it.

`proxy.rule(request)` runs in the connection's thread, so it delays by blocking. It returns None to
let the request pass, `DROP` to reset the connection, or the `Response` to send. It may call
`request.forward()` any number of times, or keep the request and call that later.

A client reads the format level from `/health` before its first call. After `hide_level_check`, that
request passes without meeting a rule and without being recorded.
"""

import collections
import contextlib
import dataclasses
import json
import re
import select
import socket
import struct
import threading

from . import waiting

DROP = object()


@dataclasses.dataclass(frozen=True)
class Response:
    raw: bytes

    @property
    def status(self):
        return int(self.raw.split(b" ", 2)[1])

    @property
    def json(self):
        return json.loads(self.raw.partition(b"\r\n\r\n")[2] or "null")

    def with_headers(self, headers):
        status_line, _, rest = self.raw.partition(b"\r\n")
        lines = [f"{name}: {value}".encode() for name, value in headers.items()]
        return Response(b"\r\n".join([status_line, *lines, rest]))


def foreign(status, body=b"<html>upstream unavailable</html>"):
    """A response of a load balancer, not of the broker."""
    head = f"HTTP/1.1 {status} Proxy\r\nContent-Type: text/html\r\nContent-Length: {len(body)}"
    return Response(head.encode() + b"\r\n\r\n" + body)


def rejection(status, code):
    """An error of the broker."""
    return foreign(status, json.dumps({"error": code, "code": code}).encode())


def lose_response(request):
    request.forward()
    return DROP


def on_first(matches, action, count=1):
    """A rule that applies `action` to the first `count` matching requests."""
    remaining = threading.Semaphore(count)

    def rule(request):
        if matches(request) and remaining.acquire(blocking=False):
            return action(request)

    return rule


def is_commit(request):
    is_dry_run = request.raw.startswith(b"POST /api/v1/transaction?explain=true")
    return request.route in ("steps", "transaction") and not is_dry_run


def is_push(request):
    return request.route == "push"


def is_pop(request):
    return request.route == "pop"


def hide_level_check(proxies):
    """Applies to the next `/health` that reaches any of the proxies of a new client."""
    permit = threading.Semaphore(1)
    for proxy in proxies:
        proxy.hidden_level_checks.append(permit)


class Request:
    def __init__(self, proxy, raw):
        self._proxy = proxy
        self.raw = raw
        self.head, _, self.body = raw.partition(b"\r\n\r\n")
        self.target = self.head.split(b" ", 2)[1].decode()
        # `pop`, `steps`, `health` and so on.
        self.route = re.split("[/?]", self.target.removeprefix("/api/v1"))[1]
        # Of the broker's response to a request that passed.
        self.status = None
        self.finished = False
        # A rule may set this function, whose headers are added to the broker's response.
        self.response_headers = dict

    def header(self, name):
        found = re.search(rb"\r\n%b: *([^\r]*)" % name.encode(), self.head, re.IGNORECASE)
        return found and found[1].decode()

    @property
    def json(self):
        return json.loads(self.body)

    def forward(self):
        """Sends the request to the broker, and returns the response."""
        with self._proxy.connect_upstream() as upstream:
            upstream.sendall(self.raw)
            return Response(_receive(upstream))


class Proxy:
    # Of all proxies: the listeners, and the clients' connections that no rule is holding.
    _listeners, _relaying = set(), set()
    _accepting = threading.Lock()
    # A client still retries while it closes, so no later server may get its proxy's port.
    _reserved_ports = collections.deque()

    @classmethod
    def has_relayed_disconnects(cls):
        """Until then, the pop of a stopped worker can still reach the broker and take a lease."""
        poller = select.poll()
        with cls._accepting:
            for sockets, event in (cls._listeners, select.POLLIN), (
                cls._relaying,
                select.POLLRDHUP,
            ):
                for each in sockets.copy():
                    with contextlib.suppress(ValueError):  # It has just been closed.
                        poller.register(each, event)
            return not poller.poll(0)

    @classmethod
    def _reserve_address(cls):
        if len(cls._reserved_ports) == 200:
            cls._reserved_ports.popleft().close()
        holder = socket.socket()
        holder.bind(("127.0.0.1", 0))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        cls._reserved_ports.append(holder)
        return holder.getsockname()

    def __init__(self, port):
        self.rule = None
        self.requests = []
        self.hidden_level_checks = []
        self.upstream_port = port
        self._sockets = set()
        self._listener = socket.create_server(self._reserve_address(), backlog=256)
        self._listeners.add(self._listener)
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def count(self, route, status=None):
        return sum(r.route == route and status in (None, r.status) for r in self.requests)

    def commits(self):
        return [request for request in self.requests if is_commit(request)]

    def open_pops(self):
        return [request for request in self.requests if is_pop(request) and not request.finished]

    def close(self):
        self._listeners.discard(self._listener)
        for connection in [self._listener, *self._sockets]:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def connect_upstream(self):
        return self._owned(socket.create_connection(("127.0.0.1", self.upstream_port)))

    @contextlib.contextmanager
    def _owned(self, connection):
        """Lets `close` wake the connection's thread, and ends the connection with a reset."""
        self._sockets.add(connection)
        try:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            yield connection
        finally:
            self._sockets.discard(connection)
            connection.close()

    def _accept(self):
        with self._listener, contextlib.suppress(OSError):
            poller = select.poll()
            poller.register(self._listener, select.POLLIN)
            while poller.poll():
                with self._accepting:
                    client, _ = self._listener.accept()
                    self._relaying.add(client)
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _is_hidden(self, request):
        permits = self.hidden_level_checks if request.route == "health" else ()
        return any(permit.acquire(blocking=False) for permit in permits)

    def _serve(self, client):
        request = None
        try:
            with self._owned(client), self.connect_upstream() as upstream:
                while True:
                    request = Request(self, _receive(client))
                    rule = None
                    if not self._is_hidden(request):
                        self.requests.append(request)
                        rule = self.rule
                    if rule:
                        self._relaying.discard(client)
                    response = rule and rule(request)
                    self._relaying.add(client)
                    if response is DROP:
                        return
                    if response is None:
                        # A watch takes no lease, and stays half-closed until its timeout.
                        if request.target.endswith("/kv/watch"):
                            self._relaying.discard(client)
                        _relay(request, client, upstream)
                        self._relaying.add(client)
                    else:
                        client.sendall(response.raw)
                    request.finished = True
        except OSError:
            pass  # Either side may go away at any time.
        except BaseException as error:
            waiting.background_failures.append(error)
        finally:
            self._relaying.discard(client)
            if request:
                request.finished = True


def _is_complete(data):
    if (head_length := data.find(b"\r\n\r\n")) < 0:
        return False
    head = data[:head_length]
    assert b"\r\ntransfer-encoding:" not in head.lower(), "the proxy needs a Content-Length"
    length = re.search(rb"\r\ncontent-length: *(\d+)", head, re.IGNORECASE)
    return len(data) - head_length - 4 >= (int(length[1]) if length else 0)


def _receive_some(connection):
    if chunk := connection.recv(1 << 16):
        return chunk
    raise ConnectionResetError


def _receive(connection):
    data = b""
    while not _is_complete(data):
        data += _receive_some(connection)
    return data


def _relay(request, client, upstream):
    """Passes on a half-close and a reset too, because the broker ends a waiting pop by them."""
    upstream.sendall(request.raw)
    poller = select.poll()
    poller.register(client, select.POLLRDHUP)
    poller.register(upstream, select.POLLIN)
    response = b""
    while request.status is None:
        for descriptor, events in poller.poll():
            if descriptor == upstream.fileno():
                response += _receive_some(upstream)
                if _is_complete(response):
                    request.status = Response(response).status
                    client.sendall(Response(response).with_headers(request.response_headers()).raw)
            elif events & (select.POLLERR | select.POLLHUP):
                raise ConnectionResetError
            else:
                upstream.shutdown(socket.SHUT_WR)
                poller.modify(client, 0)
