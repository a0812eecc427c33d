"""Nodes on loopback: free ports, certificates, `queenctl backup`, and the guide's nginx."""

import json
import os
import signal
import socket
import ssl
import subprocess
import time

from deployment import (QUEENCTL, code_blocks, eventually, free_port, http, is_healthy,
                        write_certificate)

DAY_S = 86400


def days_left(node, scheme="http", tls=None):
    _, text = http(f"{scheme}://127.0.0.1:{node.port}/metrics/prometheus", tls=tls)
    return {line.split('"')[1]: round((float(line.split()[1]) - time.time()) / DAY_S)
            for line in text.splitlines() if line.startswith("queen_certificate_expiry")}


def findings(url, tls=None):
    report = json.loads(http(url + "/api/v1/needs", tls=tls)[1])
    return {finding["id"] for finding in report["needs"]}


def test_the_expiry_of_the_client_certificate_is_a_metric_and_a_finding(start_node, tmp_path):
    certificate, key = write_certificate(tmp_path, 2)
    node = start_node(QUEEN_TLS_CERT=certificate, QUEEN_TLS_KEY=key)
    eventually(lambda: is_healthy(node), "the probe passes over TLS")
    tls = ssl.create_default_context(cafile=certificate)
    assert days_left(node, "https", tls) == {"QUEEN_TLS_CERT": 2}
    assert findings(f"https://127.0.0.1:{node.port}", tls) == {
        "certificate-expiring/1/QUEEN_TLS_CERT"}
    write_certificate(tmp_path, 90)
    tls = ssl.create_default_context(cafile=certificate)
    eventually(lambda: days_left(node, "https", tls) == {"QUEEN_TLS_CERT": 90}, "it is reloaded")


def test_running_nodes_use_a_new_peer_certificate(start_node, tmp_path):
    certificate, key = write_certificate(tmp_path, 10)
    peers = ",".join(f"{id}=127.0.0.1:{free_port()}/127.0.0.1:1" for id in (1, 2))

    def start(id):
        return start_node(f"data-{id}", QUEEN_RAFT_NODE_ID=str(id), QUEEN_RAFT_PEERS=peers,
                          QUEEN_RAFT_TLS_CERT=certificate, QUEEN_RAFT_TLS_KEY=key,
                          QUEEN_RAFT_TLS_CA=certificate)

    first, second = start(1), start(2)
    eventually(lambda: "certificate-soon/2/QUEEN_RAFT_TLS_CERT" in findings(first.url),
               "node 1 reports the certificate of node 2")
    write_certificate(tmp_path, 90)
    first.send_signal(signal.SIGHUP)
    eventually(lambda: days_left(first) == {"QUEEN_RAFT_TLS_CERT": 90, "QUEEN_RAFT_TLS_CA": 90},
               "it is reloaded")
    second.terminate()
    assert second.wait(60) == 0
    second = start(2)  # trusts only the new certificate
    eventually(lambda: is_healthy(second), "the nodes are connected again")


def test_queenctl_lists_and_verifies_backups(start_node, tmp_path):
    backups = tmp_path / "backups"
    node = start_node(QUEEN_BACKUP_DIR=str(backups))
    eventually(lambda: is_healthy(node), "the node is healthy")

    def backup(*arguments):
        return subprocess.run([QUEENCTL, "--server", node.url, "backup", *arguments], text=True,
                              capture_output=True, env={"HOME": str(tmp_path)})

    assert backup("verify").returncode == 4
    assert backup(backups / "monday").returncode == 0
    (backups / "unfinished/group-0").mkdir(parents=True)
    (backups / "notes.txt").touch()
    listed = json.loads(backup("list").stdout)
    assert [(row["name"], row["complete"]) for row in listed] == [
        ("monday", True), ("unfinished", False)]
    # Only a node can tell whose a backup is.
    assert [row.pop("foreign") for row in listed][0] is False
    assert json.loads(backup("list", backups).stdout) == listed
    for arguments in ([], ["monday"], [backups / "monday"]):
        assert backup("verify", *arguments).returncode == 0
    assert backup("verify", "unfinished").returncode == 2

    node.terminate()
    node.wait(60)
    current = backups / "monday/group-0/CURRENT"
    current.write_bytes(current.read_bytes().swapcase())
    corrupt = backup("verify", backups / "monday")
    assert corrupt.returncode == 2 and f"{current} is corrupt" in corrupt.stderr


def test_the_nginx_configuration_of_the_guide(start_node, start_nginx, tmp_path):
    node = start_node()
    eventually(lambda: is_healthy(node), "the node is healthy")
    certificate, _ = write_certificate(tmp_path, 2)
    url, tls = start_nginx([free_port(), node.port, free_port()])  # two nodes are down
    for block in code_blocks("reverse-proxy.md", "bash"):
        subprocess.run(["bash", "-euo", "pipefail", "-c", block], check=True,
                       env={"URL": url, "CURL_CA_BUNDLE": certificate, "PATH": os.environ["PATH"]})
    large = {"items": [{"queue": "large", "payload": "x" * 2_000_000}]}
    assert http(url + "/api/v1/push", large, {"Origin": url}, tls)[0] == 201
    assert http(url + "/api/v1/push", large | {"items": []},
                {"Origin": "https://other.example"}, tls)[0] == 403
    assert http(url + "/api/v1/admin/backups", {"to": f"{tmp_path}/backup"}, tls=tls)[0] == 403


def test_a_half_closed_client_stops_waiting_for_messages_that_commit_on_delivery(start_node):
    node = start_node()
    eventually(lambda: is_healthy(node), "the node is healthy")
    with socket.create_connection(("127.0.0.1", node.port), timeout=50) as client:
        client.sendall(b"GET /api/v1/pop/queue/q?commitOnDelivery=true&wait=true&timeout=60000 "
                       b"HTTP/1.1\r\nHost: localhost\r\n\r\n")
        client.shutdown(socket.SHUT_WR)
        assert client.makefile("rb").read().startswith(b"HTTP/1.1 204 ")
    assert http(node.url + "/api/v1/push", {"items": [{"queue": "q", "payload": 1}]})[0] == 201
    assert http(node.url + "/api/v1/pop/queue/q?wait=true")[0] == 200
