"""A reminder after 24 hours, tested in milliseconds.

Run with `QUEEND=<path to queend> pytest test_reminder.py`.
"""

import json
import os
import socket
import subprocess
import time
import urllib.error
import urllib.request

import pytest


class Broker:
    def __init__(self, directory):
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            port = free.getsockname()[1]
        self.url = f"http://127.0.0.1:{port}"
        self.process = subprocess.Popen(
            [os.environ.get("QUEEND", "queend")],
            env={
                **os.environ,
                "PORT": str(port),
                "QUEEN_RAFT_DIR": str(directory),
                "QUEEN_CLOCK": "manual",
            },
        )
        self.wait_until_healthy()

    def wait_until_healthy(self):
        for _ in range(3000):
            assert self.process.poll() is None, "the broker has ended"
            try:
                return urllib.request.urlopen(f"{self.url}/health").close()
            except (urllib.error.URLError, ConnectionError):
                time.sleep(0.01)
        raise AssertionError("the broker is not healthy")

    def call(self, path, body=None):
        data = None if body is None else json.dumps(body).encode()
        with urllib.request.urlopen(f"{self.url}/api/v1{path}", data) as answer:
            text = answer.read()
        return json.loads(text) if text else None

    def pop(self, queue):
        got = self.call(f"/pop/queue/{queue}?autoAck=true")
        return [message["data"] for message in got["messages"]] if got else []

    def advance(self, hours):
        self.call("/admin/clock", {"advanceMs": hours * 3600 * 1000})

    def stop(self):
        self.process.terminate()
        self.process.wait()


@pytest.fixture
def broker(tmp_path):
    started = Broker(tmp_path / "data")
    yield started
    started.stop()


def test_reminder_comes_after_a_day(broker):
    broker.call("/timers", {"operations": [{
        "op": "schedule", "queue": "reminders", "timerKey": "order-7",
        "delaySeconds": 86400, "payload": {"order": 7}}]})
    broker.advance(hours=23)
    assert broker.pop("reminders") == []
    broker.advance(hours=1)
    assert broker.pop("reminders") == [{"order": 7}]
