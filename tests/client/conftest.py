"""Runs queenctl against a server that sends prepared responses."""

import shlex
from urllib.parse import parse_qsl, urlsplit

import pytest
from queen_testing import Processes
from queen_testing.endpoints import Endpoint


@pytest.fixture(scope="session")
def scripted(tmp_path_factory):
    """Runs a command that must send one request for each response, and exit with `code`.

    A response is a body, or a tuple of status, body and headers. The result lists the requests
    as `calls` (method and path), `queries`, `headers` and `bodies`. The server's address is the
    fixture's `url`.
    """
    pending = []

    def respond(request):
        response = pending.pop(0) if pending else (400, {"error": "unexpected request"}, {})
        return response if isinstance(response, tuple) else (200, response, {})

    def run(command, *responses, code=0, **options):
        pending[:] = responses
        server.requests.clear()
        result = processes.queenctl(server, *shlex.split(command), **options)
        urls = [(request.command, urlsplit(request.path)) for request in server.requests]
        result.calls = [f"{method} {url.path.removeprefix('/api/v1/')}" for method, url in urls]
        result.queries = [dict(parse_qsl(url.query)) for _, url in urls]
        result.headers = [request.headers for request in server.requests]
        result.bodies = [request.json for request in server.requests]
        assert (result.returncode, len(urls)) == (code, len(responses)), (result, result.calls)
        return result

    with Processes(tmp_path_factory.mktemp("scripted")) as processes, Endpoint(respond) as server:
        run.url = server.url
        yield run
