"""The SDK inside servers that fork and handle signals themselves."""

import os
import socket
import subprocess
import sys
from urllib.request import urlopen

import pytest
from queen_testing import eventually
from support import payloads

APPLICATION = """
import os
from queen_sdk import Queen

queen = Queen(os.environ["URL"])
events = queen.queue("events").buffer(time_millis=600_000)
lock = queen.lock("leader", ttl="1h")
events.push("loaded")
lock.acquire()

def application(environment, start_response):
    events.push(environment["QUERY_STRING"])
    start_response("200 OK", [])
    return [str(lock.held or lock.acquire()).encode()]
"""

DRAINING_SERVER = """
import os, signal, time
from queen_sdk import Queen

received = []
signal.signal(signal.SIGTERM, lambda *_: received.append(1))
queen = Queen(os.environ["URL"])
queen.queue("events").buffer(time_millis=600_000).push("buffered")
earlier = signal.signal(signal.SIGTERM, lambda *arguments: earlier(*arguments))
os.kill(os.getpid(), signal.SIGTERM)
while not received:
    time.sleep(0.01)
queen.queue("events").push("while draining")
"""

POOL = """
import multiprocessing, os
from queen_sdk import Queen

events = Queen(os.environ["URL"]).queue("events").buffer(time_millis=600_000)
child = multiprocessing.get_context("fork").Process(target=events.push, args=("child",))
child.start()
child.join()
"""

# A fork in C, as under uWSGI, runs none of the SDK's hooks. The child does one thing.
FORK_IN_C = """
import asyncio, logging, os, signal, sys, time
os.register_at_fork = lambda **hooks: None
from queen_sdk import Queen

queen = Queen(os.environ["URL"])
events = queen.queue("events").buffer(time_millis=600_000)
lock, worker = queen.lock("leader", ttl="1h"), queen.worker("in", group="g")(print)
events.push("parent")
lock.acquire()
worker.start()
def sockets():
    return [each.sock for idle in queen._runtime._idle.values() for each in idle]
queen.kv.get("ns", "key")
inherited = sockets()
if (child := os.fork()) == 0:
    signal.alarm(60)
    {}
    sys.exit()
assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == {}
assert queen.locks.get("leader")["held"]
"""


def run(broker, program):
    environment = {**os.environ, "URL": broker.url}
    subprocess.run([sys.executable, "-c", program], env=environment, check=True, timeout=120)
    return payloads(broker.messages("events"))


def test_gunicorn_with_preload_stores_every_push_once_and_shares_no_lock(broker, tmp_path):
    pytest.importorskip("gunicorn")
    (tmp_path / "server.py").write_text(APPLICATION)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        # Each worker exits after three requests, so the master forks while its buffer waits.
        options = f"--preload --workers 2 --max-requests 3 --bind fd://{listener.fileno()}"
        server = subprocess.Popen(
            [sys.executable, "-m", "gunicorn", *options.split(), "server"],
            cwd=tmp_path,
            env={**os.environ, "URL": broker.url},
            pass_fds=[listener.fileno()],
        )
        try:
            url = f"http://127.0.0.1:{listener.getsockname()[1]}"
            answers = {urlopen(f"{url}/?{number}", timeout=60).read() for number in range(10)}
            assert answers == {b"False"} and broker.client().locks.get("leader")["held"]
        finally:
            server.terminate()
            status = server.wait(120)
    assert status == 0 and not broker.client().locks.get("leader")["held"]
    assert sorted(payloads(broker.messages("events"))) == [*"0123456789", "loaded"]


def test_a_signal_reaches_the_applications_handler_and_leaves_the_client_usable(broker):
    assert sorted(run(broker, DRAINING_SERVER)) == ["buffered", "while draining"]


def test_a_process_that_the_signal_cannot_kill_exits_after_releasing_its_lock(broker):
    program = """
import os, signal, time
from queen_sdk import Queen

signal.raise_signal = lambda number: None  # As for PID 1.
Queen(os.environ["URL"]).lock("leader", ttl="1h").acquire()
os.kill(os.getpid(), signal.SIGTERM)
time.sleep(60)
"""
    ended = pytest.raises(subprocess.CalledProcessError, run, broker, program).value
    assert ended.returncode == 143 and not broker.client().locks.get("leader")["held"]


def test_a_child_of_multiprocessing_flushes_its_buffer_when_it_ends(broker):
    assert run(broker, POOL) == ["child"]


@pytest.mark.parametrize(
    "action, status, pushed",
    [
        ("pass", 0, []),
        ("queen.kv.get('ns', 'key'); assert not set(inherited) & set(sockets())", 0, []),
        ("assert not lock.held", 0, []),
        ("assert worker.health().state == 'stopped'", 0, []),
        ("queen.queue('own').buffer().push(1); os.kill(os.getpid(), 15); time.sleep(60)", -15, [1]),
    ],
)
def test_a_child_that_is_forked_in_c_shares_nothing_with_its_parent(broker, action, status, pushed):
    assert run(broker, FORK_IN_C.format(action, status)) == ["parent"]
    assert not pushed or payloads(broker.messages("own")) == pushed


def test_a_killed_test_leaves_no_broker_and_no_data(tmp_path):
    script = """
import os
from queen_sdk.testing.process import BrokerProcess
node = BrokerProcess({})
print(node.port, len(os.listdir(os.environ["TMPDIR"])), flush=True)
os.kill(os.getpid(), 9)
"""
    environment = os.environ | {"TMPDIR": str(tmp_path)}
    killed = subprocess.run([sys.executable, "-c", script], env=environment, capture_output=True)
    port, directories = map(int, killed.stdout.split())
    assert directories == 1
    eventually(lambda: not any(tmp_path.iterdir()))
    with pytest.raises(OSError):
        urlopen(f"http://127.0.0.1:{port}/health")
