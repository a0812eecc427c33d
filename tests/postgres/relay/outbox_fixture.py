"""An outbox under test, and a proxy that injects faults between its relay and the broker."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from queen_testing import eventually
from queen_testing.outbox import Relay


class Outbox:
    """Has a queue of the same name, without deduplication, which would hide a repeated push."""

    def __init__(self, processes, broker, database):
        self.processes, self.broker, self.database = processes, broker, database
        self.name = database.name
        self.relays = []
        broker.configure(self.name, dedupWindowSeconds=0)

    def start(self, *flags, server=None, url=None, name=None):
        arguments = [name or self.name, "--server", (server or self.broker).url, *flags]
        if self.broker.certificate:
            arguments += ["--ca-cert", self.broker.certificate]
        url = self.database.as_app().url if url is None else url
        self.relays.append(Relay(self.processes, url, *arguments))
        return self.relays[-1]

    def push(self, payloads, queue=None, partition="Default", transaction_id=None):
        sql = "SELECT queen.push(%s, value, %s, NULL, %s) FROM json_array_elements(%s)"
        values = json.dumps([*payloads])
        self.database.execute(sql, queue or self.name, partition, transaction_id, values)

    def published(self, queue=None):
        return self.broker.payloads(queue or self.name, "Default")

    def drained(self):
        """The published payloads, once the latest relay has emptied the table."""
        self.relays[-1].drain(self.database)
        return self.published()

    def count(self, table="outbox"):
        return self.database.value(f"SELECT count(*) FROM queen.{table}")

    def status(self):
        return eventually(lambda: self.broker.value("queen-outbox", f"{self.name}/status"))

    def queenctl(self, *arguments, **variables):
        return self.processes.queenctl(self.broker, *arguments, **variables)

    def rejected(self, *arguments):
        url = self.database.as_app().url
        return self.queenctl("outbox", "rejected", *arguments, "--database-file=-", stdin=url)


class FaultProxy(ThreadingHTTPServer):
    """Passes each transaction to `intercept(pushes, forward)`.

    That returns a status and a body, as `forward()` does, or None to close the connection.
    """

    def __init__(self, outbox, intercept):
        super().__init__(("127.0.0.1", 0), FaultHandler)
        self.broker, self.intercept = outbox.broker, intercept
        self.may_configure = True
        self.kv_faults = iter(())  # responses to KV and lock requests; None forwards one
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=[0.02]).start()
        outbox.processes.callback(self.server_close)
        outbox.processes.callback(self.shutdown)


class FaultHandler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.reply(self.server.broker.request("GET", self.path))

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))

        def forward():
            connection, name = self.server.broker.connection, "Queen-Require-Queues"
            connection.headers.pop(name, None)
            if name in self.headers:
                connection.headers[name] = self.headers[name]
            return connection.request(self.path, request)

        if self.path.endswith("/transaction"):
            response = self.server.intercept(request["operations"], forward)
        elif self.path.endswith("/configure") and not self.server.may_configure:
            response = 403, {"code": "forbidden", "error": "forbidden"}
        else:
            response = next(self.server.kv_faults, None) or forward()
        self.reply(response)

    def reply(self, response):
        if response:
            status, body = response
            content = body if isinstance(body, bytes) else json.dumps(body).encode()
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(content)))
            self.end_headers()
            self.wfile.write(content)
