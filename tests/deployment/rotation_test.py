"""The three rounds of docs/rotation.md, on three nodes behind the guide's nginx."""

import json
import subprocess
import threading

from deployment import QUEENCTL, eventually, free_port, http, is_healthy, write_certificate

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
        self.stopped = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(n,)) for n in range(4)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopped.set()
        for thread in self.threads:
            thread.join()

    def post(self, path, body):
        return http(f"{self.url}/api/v1/{path}", body, self.headers, self.tls)

    def run(self, client):
        while not self.stopped.wait(0.01):
            name = f"{client}-{self.rounds[client]}"
            address = {"queue": self.queue, "partition": name}
            pushed = self.post("push", {"items": [{**address, "payload": f"<{name}>"}]})
            fetched = self.post("fetch", {"entries": [{**address, "offset": 0}]})
            if pushed[0] != 201 or f"<{name}>" not in fetched[1]:
                self.failures.append((pushed, fetched))
            self.rounds[client] += 1

    def wait_for_rounds(self):
        targets = [count + 3 for count in self.rounds]
        eventually(lambda: all(map(int.__ge__, self.rounds, targets)), "the clients advance")


def test_all_secrets_rotate_behind_nginx_with_no_failed_request(start_node, start_nginx, tmp_path):
    certificate, key = write_certificate(tmp_path, 90)
    ports = [free_port() for _ in range(3)]
    peers = ",".join(f"{n + 1}=127.0.0.1:{free_port()}/127.0.0.1:{ports[n]}" for n in range(3))

    def start(index, own, accepted):
        secrets = own | {f"{name}_ACCEPTED": value for name, value in accepted.items()}
        for name, value in secrets.items():
            (tmp_path / f"{name}-{index}").write_text(value + "\n")
        return start_node(
            f"data-{index}", PORT=str(ports[index]), QUEEN_RAFT_NODE_ID=str(index + 1),
            QUEEN_RAFT_PEERS=peers, QUEEN_RAFT_TLS_CERT=certificate, QUEEN_RAFT_TLS_KEY=key,
            QUEEN_RAFT_TLS_CA=certificate, JWT_ENABLED="true",
            **{f"{name}_FILE": str(tmp_path / f"{name}-{index}") for name in secrets})

    def roll(own, accepted):
        for index in range(3):
            nodes[index].terminate()
            assert nodes[index].wait(60) == 0
            traffic.wait_for_rounds()
            nodes[index] = start(index, own, accepted)
            eventually(lambda: is_healthy(nodes[index]), "the restarted node is healthy")
            # nginx avoids a node for a while after it has refused a connection.
            eventually(lambda: responding_node() == index + 1, "nginx uses the node again")

    def responding_node():
        return json.loads(traffic.post("admin/encryption/scan", {})[1])["node"]

    def old_key_in_use(node):
        scan = http(node.url + "/api/v1/admin/encryption/scan", {}, traffic.headers)[1]
        return any(key["inUse"] for key in json.loads(scan)["keys"] if key["role"] == "accepted")

    nodes = [start(index, OLD, {}) for index in range(3)]
    eventually(lambda: all(map(is_healthy, nodes)), "the cluster is healthy")
    traffic = Traffic(*start_nginx(ports))
    for queue in "before", "after":
        options = {"encryptionEnabled": True}
        assert traffic.post("configure", {"queue": queue, "options": options})[0] == 200
    with traffic:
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
