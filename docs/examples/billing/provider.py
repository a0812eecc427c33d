"""A mock of the payment and mail provider. It prints each request that it has not seen before."""

import os
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import urlsplit

seen: set[tuple[str, str]] = set()


class Provider(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if (key := (self.path, self.headers["Idempotency-Key"])) not in seen:
            seen.add(key)
            print(self.path, body.decode(), flush=True)
        self.send_response_only(204)
        self.end_headers()


port = urlsplit(os.environ.get("PROVIDER_URL", "")).port or 8081
HTTPServer(("127.0.0.1", port), Provider).serve_forever()
