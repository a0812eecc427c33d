"""Brokers on the manual clock, and what scenarios read from them without an SDK."""

import datetime
import http.client
import json
import math
import select
import ssl
import subprocess
import threading

import processes

from .waiting import eventually

# The slash checks that every SDK escapes the name.
GROUP = "g/1"


class ManualBroker(processes.Broker):
    """With `secured`, it requires TLS and tokens. `client_options` lets a client connect."""

    def __init__(self, started, secured=False, **settings):
        self._connections = threading.local()
        self._tls, self.client_options = None, {}
        if secured:
            settings.update(self._secure(started.folder))
        # Scenarios move the clock by hours between two attempts of a request.
        settings.update(QUEEN_CLOCK="manual", QUEEN_IDEMPOTENCY_WINDOW_S="2592000")
        super().__init__(started, **settings)
        if secured:
            self.url = self.url.replace("http:", "https:")
        self.wait_until_healthy()

    def _secure(self, folder):
        certificate, key, token = (str(folder / name) for name in ("cert", "key", "token"))
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
        names = ["-subj", "/CN=queen", "-addext", "subjectAltName=IP:127.0.0.1"]
        files = ["-keyout", key, "-out", certificate]
        subprocess.run([*command.split(), *names, *files], check=True, capture_output=True)
        (folder / "token").write_text(processes.token("admin"))
        self._tls = ssl.create_default_context(cafile=certificate)
        self.client_options = {"caFile": certificate, "tokenFile": token}
        return {
            "QUEEN_TLS_CERT": certificate,
            "QUEEN_TLS_KEY": key,
            "QUEEN_ENCRYPTION_KEY": "ab" * 32,
            "JWT_ENABLED": "true",
            "JWT_SECRET": processes.JWT_SECRET,
        }

    def request(self, method, path, body=None):
        """Keeps one connection per thread, because scenarios poll and handshakes are expensive."""
        headers = {"Authorization": f"Bearer {processes.token('admin')}"}
        connection = vars(self._connections).pop("idle", None)
        # An idle connection is readable only if the broker has closed it.
        if connection is None or connection.sock is None or _is_readable(connection.sock):
            connection = self._connect()
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        response = connection.getresponse()
        result = response.status, json.loads(response.read() or "{}")
        self._connections.idle = connection
        return result

    def _connect(self):
        address = {"host": "127.0.0.1", "port": self.port, "timeout": processes.DEADLINE_S}
        if self._tls:
            return http.client.HTTPSConnection(**address, context=self._tls)
        return http.client.HTTPConnection(**address)

    def push(self, queue, payloads, partition="p", **fields):
        return super().push(queue, list(payloads), partition, **fields)

    def push_spread(self, queue, payloads, partitions):
        """Pushes in turn to the partitions `p0`, `p1` and so on, in one request."""
        items = [
            {"queue": queue, "partition": f"p{index % partitions}", "payload": payload}
            for index, payload in enumerate(payloads)
        ]
        return self.api("push", {"items": items})

    def records(self, queue, partition="p"):
        records = []
        while True:
            entry = {"queue": queue, "partition": partition, "offset": len(records)}
            page = self.api("fetch", {"entries": [entry]})["entries"][0].get("records")
            if not page:
                return records
            records += page

    def payloads(self, queue, partition="p"):
        return super().payloads(queue, partition)

    def options(self, queue):
        return self.api(f"resources/queues/{queue}")["options"]

    def kv(self, op, ns, key, **fields):
        operation = {"op": op, "ns": ns, "key": key, **fields}
        return self.api("kv", {"operations": [operation]})["results"][0]

    def put(self, ns, key, value):
        self.kv("put", ns, key, value=value, forever=True)

    def lock(self, op, name, **fields):
        return self.api("locks", {"operations": [{"op": op, "name": name, **fields}]})["results"][0]

    def dead_letters(self, queue):
        """By partition and offset."""
        letters = self.api("dlq", queue=queue, limit=1000)["messages"]
        return sorted(letters, key=lambda letter: (letter["partition"], letter["offset"]))

    def dead_payloads(self, queue):
        return [letter["data"] for letter in self.dead_letters(queue)]

    def take(self, queue):
        """Leases what is ready for the scenarios' group."""
        return self.pop(queue, consumerGroup=GROUP, subscriptionMode="all", batch=1000)

    def waiting(self, queue, group=GROUP):
        query = {"consumerGroup": group, "subscriptionMode": "all", "explain": "true"}
        return self.api(f"pop/queue/{queue}", **query)["partitions"]

    def states(self, queue):
        return sorted(row["state"] for row in self.waiting(queue))

    def make_room(self, queue):
        self.configure(queue, maxStoredBytes=0)

    def advance(self, millis):
        return self.api("admin/clock", {"advanceMs": millis})

    def remaining_ms(self, queue, state):
        """How long the first partition in a state stays in it. Waits until there is one."""
        rows = eventually(lambda: [row for row in self.waiting(queue) if row["state"] == state])
        parse = datetime.datetime.fromisoformat
        remaining = min(parse(row["until"]) for row in rows) - parse(self.advance(0)["now"])
        return math.ceil(remaining / datetime.timedelta(milliseconds=1))

    def skip_retry_delay(self, queue):
        """Advances the clock to the end of the next retry delay, and returns its length."""
        delay_ms = self.remaining_ms(queue, "retry delay")
        # Going further would race with the worker's next ack, and use up part of the next delay.
        self.advance(delay_ms)
        return delay_ms

    def expire_leases(self, queue):
        """Ends the queue's leases and every shorter one."""
        self.advance(self.remaining_ms(queue, "leased") + 1)


def _is_readable(connection):
    return bool(select.select([connection], [], [], 0)[0])
