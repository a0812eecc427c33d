"""The three rounds of docs/rotation.md, on three nodes behind the guide's nginx."""

import json
import subprocess
import time

from deployment import QUEENCTL, http
from queen_testing import Cluster, eventually
from queen_testing.cluster import peer_tls
from queen_testing.threads import repeating

OLD = {"JWT_SECRET": "j" * 32, "QUEEN_RAFT_TOKEN": "r" * 32, "QUEEN_ENCRYPTION_KEY": "a" * 64}
NEW = {"JWT_SECRET": "k" * 32, "QUEEN_RAFT_TOKEN": "s" * 32, "QUEEN_ENCRYPTION_KEY": "b" * 64}


def authorization(secrets):
    token = subprocess.check_output(
        [QUEENCTL, "token", "create", "--sub", "test", "--role", "admin", "--expires", "1h"],
        env={"JWT_SECRET": secrets["JWT_SECRET"]}, text=True)
    return {"Authorization": f"Bearer {token.strip()}"}


class Traffic:
    """Clients that push a message and read it back, and never retry."""

    def __init__(self, url, tls):
        self.url, self.tls = url, tls
        self.headers, self.queue = authorization(OLD), "before"
        self.rounds, self.failures = [0] * 4, []

    def post(self, path, body):
        return http(f"{self.url}/api/v1/{path}", body, self.headers, self.tls)

    def run_round(self, client):
        name = f"{client}-{self.rounds[client]}"
        address = {"queue": self.queue, "partition": name}
        pushed = self.post("push", {"items": [{**address, "payload": f"<{name}>"}]})
        fetched = self.post("fetch", {"entries": [{**address, "offset": 0}]})
        if pushed[0] != 201 or f"<{name}>" not in fetched[1]:
            self.failures.append((pushed, fetched))
        self.rounds[client] += 1
        time.sleep(0.01)

    def wait_for_rounds(self):
        targets = [count + 3 for count in self.rounds]
        eventually(lambda: all(map(int.__ge__, self.rounds, targets)), "the clients advance")


def test_all_secrets_rotate_behind_nginx_with_no_failed_request(processes, start_nginx, tmp_path):
    def secret_files(own, accepted):
        secrets = own | {f"{name}_ACCEPTED": value for name, value in accepted.items()}
        return {f"{name}_FILE": str(tmp_path / value) for name, value in secrets.items()}

    def roll(own, accepted):
        for node in nodes:
            eventually(lambda: all(map(is_connected, nodes)), "any two nodes can elect a leader")
            node.stop()
            traffic.wait_for_rounds()
            node.start(**secret_files(own, accepted))
            node.wait_until_healthy()
            # nginx avoids a node for a while after it has refused a connection.
            eventually(lambda: responding_node() == node.number, "nginx uses the node again")

    def is_connected(node):
        """/health covers only the link to the leader, not the one between the followers."""
        status, body = http(node.url + "/api/v1/raft/members", None, traffic.headers)
        return (
            status == 200
            and all(member["reachable"] for member in json.loads(body)["members"])
            and http(node.url + "/health")[0] == 200
        )

    def responding_node():
        return json.loads(traffic.post("admin/encryption/scan", {})[1])["node"]

    def old_key_in_use(node):
        scan = http(node.url + "/api/v1/admin/encryption/scan", {}, traffic.headers)[1]
        return any(key["inUse"] for key in json.loads(scan)["keys"] if key["role"] == "accepted")

    for secret in *OLD.values(), *NEW.values():
        (tmp_path / secret).write_text(secret + "\n")
    settings = peer_tls(*processes.certificate) | secret_files(OLD, {})
    # While one node is down, a busy machine must not make another one look failed too.
    settings["QUEEN_RAFT_ELECTION_MS"] = "3000"
    nodes = Cluster(processes, **settings).nodes
    traffic = Traffic(*start_nginx([node.port for node in nodes]))
    for queue in "before", "after":
        options = {"encryptionEnabled": True}
        assert traffic.post("configure", {"queue": queue, "options": options})[0] == 200
    with repeating(4, traffic.run_round):
        roll(OLD, NEW)
        traffic.headers = authorization(NEW)
        roll(NEW, OLD)
        oldest = {"entries": [{"queue": "before", "partition": "0-0", "offset": 0}]}
        assert "<0-0>" in traffic.post("fetch", oldest)[1]
        traffic.queue = "after"
        traffic.wait_for_rounds()
        deleted = http(traffic.url + "/api/v1/resources/queues/before", None, traffic.headers,
                       traffic.tls, "DELETE")
        assert deleted[0] == 200
        eventually(lambda: not any(map(old_key_in_use, nodes)), "the old key is unused")
        roll(NEW, {})
    assert traffic.failures == []
    queues = traffic.url + "/api/v1/resources/queues"
    assert http(queues, None, authorization(OLD), traffic.tls)[0] == 401
