"""Learns from responses which URL reaches the leader."""

from collections.abc import Sequence
from dataclasses import dataclass

_RECHECK_SECONDS = 60
_MAX_CALLERS = 1000


@dataclass(slots=True)
class _Node:
    id: str | None = None
    # A URL that has shown several ids counts as a load balancer until then.
    balanced_until: float = 0
    recheck_at: float = 0
    # It has passed a probe, so the next command may ask for its id.
    candidate: bool = False


class Leaders:
    """A caller is a token, because tenants can be in different Raft groups.

    It reads no clock. Any thread may use it: every node serves every request, so it needs no lock.
    """

    def __init__(self, urls: Sequence[str]) -> None:
        self._nodes = {url: _Node() for url in urls}
        self._leaders: dict[str, str] = {}
        self._latest: str | None = None
        # Whether any URL has shown several ids.
        self.has_load_balancer = False

    def record_node(self, url: str, node_id: str, now: float) -> None:
        """Records the id in a response."""
        node = self._nodes[url]
        node.candidate, node.recheck_at = False, now + _RECHECK_SECONDS
        if node.id not in (None, node_id):
            node.balanced_until = node.recheck_at
            self.has_load_balancer = True
        node.id = node_id

    def record_leader(self, caller: str, leader_id: str) -> bool:
        """Returns whether it replaces another leader."""
        previous = self._leaders.get(caller)
        if previous is None and len(self._leaders) >= _MAX_CALLERS:
            self._leaders.clear()
        self._leaders[caller] = self._latest = leader_id
        return previous not in (None, leader_id)

    def record_healthy(self, url: str) -> None:
        """Records a successful probe."""
        self._nodes[url].candidate = True

    def preferred(self, caller: str, now: float) -> list[str]:
        """The leader, or else the candidates for it."""
        if not (leader_id := self._leaders.get(caller, self._latest)):
            return []
        leader = self._find(leader_id, now)
        return [leader] if leader else [url for url, node in self._nodes.items() if node.candidate]

    def take_due_probes(self, now: float) -> list[str]:
        """The URLs to probe, if none is known to reach the latest leader."""
        if not self._latest or self._find(self._latest, now):
            return []
        due = [url for url, node in self._nodes.items() if node.recheck_at <= now]
        for url in due:
            self._nodes[url].recheck_at = now + _RECHECK_SECONDS
        return due

    def better_url(self, url: str, caller: str, now: float) -> str | None:
        """Where a named pop that waits at `url` should wait instead."""
        leader_id, node = self._leaders.get(caller), self._nodes[url]
        if leader_id is None or node.id == leader_id or now < node.balanced_until:
            return None
        return self._find(leader_id, now)

    def _find(self, node_id: str, now: float) -> str | None:
        for url, node in self._nodes.items():
            if node.id == node_id and now >= node.balanced_until:
                return url
        return None
