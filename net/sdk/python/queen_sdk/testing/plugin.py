"""The pytest plugin, which the package registers when it is installed."""

from collections.abc import Iterator

import pytest

from .broker import Broker


@pytest.fixture
def queen_broker() -> Iterator[Broker]:
    """An empty broker whose clock moves only through `advance`."""
    with Broker() as broker:
        yield broker
