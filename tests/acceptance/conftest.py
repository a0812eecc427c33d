"""Fixtures that start real nodes on loopback, and end them after the test."""

import contextlib
import functools

import pytest
from harness import Deployment
from processes import Processes, token

from queen_sdk import Queen


@pytest.fixture
def deploy(tmp_path):
    with Processes(tmp_path) as processes:
        yield functools.partial(Deployment, processes)


@pytest.fixture
def connect(deploy):
    """Creates SDK clients, which are closed before the nodes end."""
    with contextlib.ExitStack() as clients:

        def create(deployment, **options):
            if deployment.tls:
                options |= {"ssl_context": deployment.tls, "bearer_token": token("read-write")}
            options |= {"retry_delay_millis": 50, "load_balancing_strategy": "round-robin"}
            urls = [node.url for node in deployment.nodes]
            return clients.enter_context(Queen(urls, handle_signals=False, **options))

        yield create
