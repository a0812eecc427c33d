"""Starts programs that use the Python SDK. Importing it costs more than most scenarios."""

import contextlib
import itertools
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

import queen_testing

from .driver import Driver

FORK_SERVER = Path(__file__).with_name("fork_server.py")


class ForkServer(contextlib.AbstractContextManager):
    """The harness's side of fork_server.py."""

    def __init__(self, command, environment):
        self._socket, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._socket.settimeout(queen_testing.DEADLINE_S)
        with theirs:
            self._process = subprocess.Popen(command, stdin=theirs, env=os.environ | environment)
        self.lock = threading.RLock()

    def __exit__(self, *_):
        self._socket.close()
        self._process.kill()
        self._process.wait()

    def request(self, message, descriptors=()):
        with self.lock:
            socket.send_fds(self._socket, [message], descriptors)
            reply = self._socket.recv(100)
        assert reply, "the fork server has exited; see its standard error"
        return reply


class ForkedProcess:
    """The part of `subprocess.Popen` that scenarios use, for a child of a fork server."""

    def __init__(self, server):
        (their_input, own_input), (own_output, their_output) = os.pipe(), os.pipe()
        self.stdin, self.stdout = open(own_input, "wb"), open(own_output, "rb")
        self._server, self.returncode = server, None
        try:
            self.pid = int(server.request(b"start", [their_input, their_output, 2]))
        finally:
            os.close(their_input)
            os.close(their_output)

    def poll(self):
        with self._server.lock:
            if self.returncode is None:
                reply = self._server.request(b"%d" % self.pid)
                self.returncode = None if reply == b"running" else int(reply)
        return self.returncode

    def wait(self, timeout=queen_testing.DEADLINE_S):
        queen_testing.eventually(lambda: self.poll() is not None, "the driver exits", timeout)
        return self.returncode

    def send_signal(self, number):
        if self.poll() is None:
            os.kill(self.pid, number)

    def terminate(self):
        self.send_signal(signal.SIGTERM)

    def kill(self):
        self.send_signal(signal.SIGKILL)


def python_launcher(
    processes, checkout, program, *arguments, uses_asyncio=True, interpreter=sys.executable
):
    """Returns a function that starts `program` as a driver, with the SDK of `checkout`."""

    def launch():
        # Children share their server's hash seed, and a replay must also work with another one.
        if (turn := next(turns)) == len(servers):
            servers.append(processes.enter_context(ForkServer(command, environment)))
        return Driver(process=ForkedProcess(servers[turn]))

    # A copy can keep its bytecode, so only the first server compiles it.
    folder = Path(tempfile.mkdtemp(dir=processes.folder), program.parent.name)
    shutil.copytree(checkout / "net/sdk/python/queen_sdk", folder / "queen_sdk")
    for module in program.parent.glob("*.py"):
        shutil.copy(module, folder)
    modules = "queen_sdk,aiohttp" if uses_asyncio else "queen_sdk"
    command = [interpreter, FORK_SERVER, modules, folder / program.name, *arguments]
    # aiohttp would parse the system's certificates.
    environment = {"PYTHONDONTWRITEBYTECODE": "", "SSL_CERT_FILE": os.devnull}
    servers, turns = [], itertools.cycle(range(2))
    return launch
