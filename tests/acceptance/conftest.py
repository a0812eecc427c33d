"""Fixtures that start real nodes on loopback, and end them after the test."""

import contextlib

import pytest
from queen_testing import Broker, Cluster, Processes, token

from queen_sdk import Queen


@pytest.fixture(scope="module")
def manual():
    """One node with the manual clock for the tests of a file."""
    with Processes(in_memory=True) as processes:
        yield Broker(processes, QUEEN_CLOCK="manual")


@pytest.fixture
def unused(processes):
    """A node with the manual clock that no other test has used."""
    return Broker(processes, QUEEN_CLOCK="manual")


@pytest.fixture
def deploy(processes):
    return lambda size=1, **options: Cluster(processes, size, **options)


@pytest.fixture
def connect(deploy):
    """Creates SDK clients, which are closed before the nodes end."""
    with contextlib.ExitStack() as clients:

        def create(deployment, **options):
            if tls := deployment.nodes[0].tls:
                options |= {"ssl_context": tls, "bearer_token": token("read-write")}
            options |= {"retry_delay_millis": 50, "load_balancing_strategy": "round-robin"}
            urls = [node.url for node in deployment.nodes]
            return clients.enter_context(Queen(urls, handle_signals=False, **options))

        yield create
