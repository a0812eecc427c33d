"""The SDK's threads return the connections of Django's pool. Debian's Django predates the pool."""

import sys
import threading
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from harness.waiting import eventually
from queen_sdk.runtime.blocking import BlockingRuntime


class ThreadConnections(threading.local):
    opened = ()

    def all(self, initialized_only):
        return self.opened


@pytest.mark.parametrize("fails", [False, True])
def test_a_task_returns_only_its_pooled_connections(monkeypatch, fails):
    connections, persistent, pooled = ThreadConnections(), Mock(alias="other"), Mock(alias="shop")
    backend = SimpleNamespace(DatabaseWrapper=SimpleNamespace(_connection_pools={"shop": object()}))
    monkeypatch.setitem(sys.modules, "django.db", SimpleNamespace(connections=connections))
    monkeypatch.setitem(sys.modules, "django.db.backends.postgresql.base", backend)

    async def task():
        connections.opened = persistent, pooled
        if fails:
            raise ValueError("the task failed")

    BlockingRuntime(None).spawn(task())
    eventually(lambda: pooled.close.called)
    assert not persistent.close.called
