"""Runs queenctl against a server that sends prepared responses."""

import contextlib
import os
import pty
import shlex
import shutil
import subprocess
import termios
from urllib.parse import parse_qsl, urlsplit

import pytest
from queen_testing import DEADLINE_S, Processes
from queen_testing.endpoints import Endpoint, FakeBroker


def run_on_terminal(arguments, environment, columns):
    """The result's `stdout` is all that the terminal received, which must fit its buffer."""
    controller, terminal = pty.openpty()
    termios.tcsetwinsize(terminal, (24, columns))
    streams = {"stdin": subprocess.DEVNULL, "stdout": terminal, "stderr": terminal}
    command = [os.environ["QUEENCTL"], *arguments]
    result = subprocess.run(command, env=environment, timeout=DEADLINE_S, **streams)
    os.close(terminal)
    screen = b""
    with open(controller, "rb", buffering=0) as file, contextlib.suppress(OSError):
        while chunk := file.read(4096):  # Linux reports the end as EIO.
            screen += chunk
    result.stdout = screen.decode().replace("\r\n", "\n")
    return result


@pytest.fixture
def fake_queend(tmp_path, monkeypatch):
    """Installs a copy of queenctl, and returns a function that puts a script above it as queend."""
    (tmp_path / "bin").mkdir()
    monkeypatch.setenv("QUEENCTL", str(shutil.copy(os.environ["QUEENCTL"], tmp_path / "bin")))

    def install(script):
        (tmp_path / "queend").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "queend").chmod(0o700)

    return install


@pytest.fixture(scope="session")
def scripted(tmp_path_factory):
    """Runs a command that must send one request for each response, and exit with `code`.

    A response is a body, or a tuple of status, body and headers. The result lists the requests
    as `calls` (method and path), `queries`, `headers` and `bodies`. The server's address is the
    fixture's `url`. With `columns`, the command writes to a terminal of that width.
    """
    pending = []

    class ScriptedBroker(FakeBroker):
        def receive(self, request):
            # A command's own request for /health names its worker, unlike the level check.
            if pending and "Queen-Worker" in request.headers:
                return Endpoint.receive(self, request)
            return super().receive(request)

    def respond(request):
        response = pending.pop(0) if pending else (400, {"error": "unexpected request"}, {})
        return response if isinstance(response, tuple) else (200, response, {})

    def run(command, *responses, code=0, columns=None, **options):
        pending[:] = responses
        server.requests.clear()
        if columns:
            environment = processes.environment({"QUEEN_SERVER": server.url, **options})
            result = run_on_terminal(shlex.split(command), environment, columns)
        else:
            result = processes.queenctl(server, *shlex.split(command), **options)
        urls = [(request.command, urlsplit(request.path)) for request in server.requests]
        result.calls = [f"{method} {url.path.removeprefix('/api/v1/')}" for method, url in urls]
        result.queries = [dict(parse_qsl(url.query)) for _, url in urls]
        result.headers = [request.headers for request in server.requests]
        result.bodies = [request.json for request in server.requests]
        assert (result.returncode, len(urls)) == (code, len(responses)), (result, result.calls)
        return result

    folder = tmp_path_factory.mktemp("scripted")
    with Processes(folder) as processes, ScriptedBroker(respond) as server:
        run.url = server.url
        yield run
