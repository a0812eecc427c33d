"""How a node reads the responses of JWT_JWKS_URL, over HTTP and HTTPS."""

import contextlib
import json
import socketserver
import ssl
import threading

import pytest
from queen_testing import Broker, eventually
from queen_testing.credentials import base64url, write_certificate

KEY = {"kty": "RSA", "alg": "RS256", "kid": "1", "e": "AQAB", "n": base64url(b"\xc1" * 256)}
# Longer than one read.
BODY = json.dumps({"padding": "x" * 40_000, "keys": [KEY]}).encode()
OK = b"HTTP/1.1 200 OK\r\n"
WHOLE = OK + b"Content-Length: %d\r\n\r\n" % len(BODY) + BODY
CHUNKS = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (BODY[:9], BODY[9:], b""))
RESPONSES = {
    "whole": WHOLE,
    "chunked": OK + b"Transfer-Encoding: chunked\r\n\r\n" + CHUNKS,
    "until-closed": OK + b"\r\n" + BODY,
    "redirect": b"HTTP/1.1 302 Found\r\nLocation: /whole\r\nContent-Length: 0\r\n\r\n",
    "interim": b"HTTP/1.1 102 Processing\r\n\r\nHTTP/1.1 103 Early Hints\r\n\r\n" + WHOLE,
    "truncated": WHOLE[:-5],
    "oversized": OK + b"\r\n" + BODY * 30,
    "silent": b"",
}


class KeySet(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.suppress(OSError):  # the node may close first
            response = RESPONSES[self.rfile.readline().split()[1].decode().lstrip("/")]
            while self.rfile.readline().strip():
                pass
            for byte in response[:80]:
                self.wfile.write(bytes([byte]))
            self.wfile.write(response[80:])
            if not response:
                self.rfile.read()
            elif isinstance(self.request, ssl.SSLSocket):
                self.request.unwrap()


@pytest.fixture(params=["http", "https"])
def start_node(request, processes, tmp_path):
    certificate, key = write_certificate(tmp_path)
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), KeySet) as server:
        server.daemon_threads = True
        if request.param == "https":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate, key)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        url = f"{request.param}://127.0.0.1:{server.server_address[1]}/"
        common = {"JWT_AUDIENCE": "queen", "SSL_CERT_FILE": certificate, "LOG_LEVEL": "warn"}
        yield lambda path, **own: Broker(processes, JWT_JWKS_URL=url + path, **common, **own)
        server.shutdown()


@pytest.mark.parametrize("path", ["chunked", "until-closed", "redirect", "interim"])
def test_a_complete_response_makes_the_node_ready(start_node, path):
    assert start_node(path).health()["status"] == "healthy"


@pytest.mark.parametrize(
    "path, reason",
    [("truncated", "partial message"), ("oversized", "body limit"), ("silent", "timeout")],
)
def test_a_bad_response_is_logged_and_leaves_the_node_unready(start_node, path, reason):
    timeout_ms = "300" if path == "silent" else "30000"
    node = start_node(path, wait=False, quiet=True, JWT_JWKS_TIMEOUT_MS=timeout_ms)
    eventually(lambda: reason in node.process.output.read_text(), f"the log has {reason!r}")
    eventually(lambda: "JWT_JWKS_URL" in node.health().get("reason", ""), "the node is unready")
