"""Grows the drill's single node into three, and shrinks them again.

The manual clock needs a single node, so the cluster runs in real time.
"""

import shutil

from queen_testing import Broker, eventually, free_port
from queen_testing.cluster import peer_tls
from system import System

MEMBERSHIP = "system/raft/membership"


class TemporaryCluster:
    """The single node must be stopped before, and is stopped again after `shrink`."""

    def __init__(self, system: System) -> None:
        first, processes = system.broker, system.processes
        self.single_settings = first.settings
        peers = ",".join(
            f"{number}=127.0.0.1:{free_port(processes)}/127.0.0.1:{port}"
            for number, port in enumerate([first.port, *system.spare_ports], 1)
        )
        shared = {
            "QUEEN_RAFT_PEERS": peers,
            "LOG_LEVEL": "info",
            **peer_tls(*processes.certificate),
        }
        shared |= {name: first.settings[name] for name in ("JWT_SECRET", "QUEEN_CORES")}
        first.settings = first.settings | shared | {"QUEEN_RAFT_NODE_ID": "1"}
        del first.settings["QUEEN_CLOCK"]
        first.start()
        self.nodes: list[Broker] = [first]
        for number, port in enumerate(system.spare_ports, 2):
            own = {"PORT": str(port), "QUEEN_RAFT_NODE_ID": str(number)}
            node = Broker(processes, secure=True, wait=False, quiet=True, **shared, **own)
            node.token = first.token
            self.nodes.append(node)
        self.wait_until_complete()

    def wait_until_complete(self) -> None:
        for node in self.nodes:
            node.wait_until_healthy()
        self._change("PUT", "voters", {"voters": [1, 2, 3]})

    def leader(self) -> Broker:
        def leaders() -> list[Broker]:
            return [n for n in self.nodes if n.health().get("raft", {}).get("role") == "leader"]

        return eventually(leaders, "a node leads")[0]

    def shrink(self) -> None:
        first, *others = self.nodes
        self.wait_until_complete()
        self._change("PUT", "voters", {"voters": [1]})
        for node in others:
            self._change("DELETE", f"members/{node.number}")
            node.kill()
            shutil.rmtree(node.settings["QUEEN_RAFT_DIR"])
        first.stop()
        first.settings = self.single_settings

    def _change(self, method: str, path: str, body: object = None) -> None:
        def is_done() -> bool:
            status, response = self.nodes[0].request(method, f"{MEMBERSHIP}/{path}", body)
            assert status in (200, 409, 503), response
            return status == 200

        eventually(is_done, f"{method} {path} {body} succeeds")
