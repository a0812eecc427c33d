"""An empty archive, and a copy of the frozen one."""

import pytest
from queen_testing.archive import Archive


@pytest.fixture
def archive(processes):
    return Archive(processes)


@pytest.fixture
def frozen(processes):
    return Archive.frozen(processes)
