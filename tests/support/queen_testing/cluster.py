"""Nodes that form one cluster."""

from collections.abc import Callable
from typing import Any

from .broker import Broker
from .processes import Processes, free_port
from .waiting import eventually


def peer_tls(certificate: str, key: str) -> dict[str, str]:
    """The settings for TLS between nodes that share a self-signed certificate."""
    files = {"CERT": certificate, "KEY": key, "CA": certificate}
    return {f"QUEEN_RAFT_TLS_{name}": path for name, path in files.items()}


class Cluster:
    """Waits for a leader. `options` are a Broker's; `secure` also turns on TLS between nodes."""

    def __init__(
        self,
        processes: Processes,
        size: int = 3,
        create: Callable[..., Broker] = Broker,
        **options: Any,
    ) -> None:
        ports = {str(number + 1): str(free_port(processes)) for number in range(size)}
        if size > 1:
            if "QUEEN_RAFT_TOKEN_FILE" not in options:
                options.setdefault("QUEEN_RAFT_TOKEN", "t" * 32)
            options["QUEEN_RAFT_PEERS"] = ",".join(
                f"{number}=127.0.0.1:{free_port(processes)}/127.0.0.1:{port}"
                for number, port in ports.items()
            )
            if options.get("secure"):
                options |= peer_tls(*processes.certificate)
        self.nodes = [
            create(processes, wait=False, PORT=port, QUEEN_RAFT_NODE_ID=number, **options)
            for number, port in ports.items()
        ]
        self.url = ",".join(node.url for node in self.nodes)
        self.leader()

    def wait_until_healthy(self) -> None:
        for node in self.nodes:
            node.wait_until_healthy()

    def current_leader(self) -> Broker | None:
        for node in self.nodes:
            status, health = node.connection.attempt("/health")
            if status == 200 and health["raft"]["role"] == "leader":
                return node
        return None

    def leader(self) -> Broker:
        """Waits until every node is healthy and one leads."""
        self.wait_until_healthy()
        return eventually(self.current_leader, "a node leads")

    def settle_leadership(self) -> Broker:
        """Transfers Raft group 0 to its preferred leader, and returns it once all nodes name it.

        Any other leader would hand over to that node during the test.
        """
        preferred = self.nodes[0]

        def names_preferred(node: Broker) -> bool:
            status, health = node.connection.attempt("/health")
            return status == 200 and health["raft"]["groups"][0]["leader"] == preferred.number

        def is_settled() -> bool:
            if (leader := self.leader()) is not preferred:
                leader.connection.attempt("admin/groups/0/transfer", {"to": preferred.number})
            return all(map(names_preferred, self.nodes))

        eventually(is_settled, "the preferred node leads")
        return preferred

    def kill_leader(self) -> None:
        """Returns when the killed node is back and the cluster has a leader."""
        self.leader().restart()
        self.leader()

    def restart_all(self) -> None:
        for node in self.nodes:
            node.process.kill()
        for node in self.nodes:
            node.restart()
        self.leader()
