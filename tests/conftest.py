"""Fixtures that start real processes on loopback, and end them after the test."""

import itertools

import pytest
from queen_testing import Broker, Processes

QUEUE_NUMBERS = itertools.count()


@pytest.fixture
def processes(tmp_path):
    with Processes(tmp_path, in_memory=True) as started:
        yield started


@pytest.fixture(scope="session")
def broker(tmp_path_factory):
    """One node for all tests, which keep apart by the names of their queues."""
    with Processes(tmp_path_factory.mktemp("broker"), in_memory=True) as started:
        yield Broker(started)


@pytest.fixture
def queue():
    return f"queue{next(QUEUE_NUMBERS)}"
