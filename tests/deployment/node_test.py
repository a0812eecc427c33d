"""Nodes on loopback: certificates, `queenctl backup`, and the guide's nginx."""

import json
import os
import signal
import socket
import subprocess
import time

from deployment import code_blocks, http, passes_health_check
from queen_testing import Broker, eventually, free_port, write_certificate
from queen_testing.cluster import peer_tls

DAY_S = 86400


def days_left(node):
    _, text = http(node.url + "/metrics/prometheus", tls=node.tls)
    return {line.split('"')[1]: round((float(line.split()[1]) - time.time()) / DAY_S)
            for line in text.splitlines() if line.startswith("queen_certificate_expiry")}


def findings(node):
    return {finding["id"] for finding in node.api("needs")["needs"]}


def test_the_expiry_of_the_client_certificate_is_a_metric_and_a_finding(processes, tmp_path):
    certificate, key = write_certificate(tmp_path, 2)
    node = Broker(processes, QUEEN_TLS_CERT=certificate, QUEEN_TLS_KEY=key)
    eventually(lambda: passes_health_check(node), "the probe passes over TLS")
    assert days_left(node) == {"QUEEN_TLS_CERT": 2}
    assert findings(node) == {"certificate-expiring/1/QUEEN_TLS_CERT"}
    write_certificate(tmp_path, 90)
    eventually(lambda: days_left(node) == {"QUEEN_TLS_CERT": 90}, "it is reloaded")


def test_the_check_of_settings_accepts_only_a_usable_certificate_and_key(processes, tmp_path):
    certificate, key = write_certificate(tmp_path, 2)
    settings = {"QUEEN_RAFT_DIR": str(tmp_path / "data"), "QUEEN_TLS_CERT": certificate}
    for file, is_valid in (key, True), (certificate, False), (f"{key}.missing", False):
        check = processes.start(os.environ["QUEEND"], "--check", QUEEN_TLS_KEY=file, **settings)
        assert (check.exit_code() == 0) == is_valid, check.lines()


def test_running_nodes_use_a_new_peer_certificate(processes, tmp_path):
    certificate, key = write_certificate(tmp_path, 10)
    peers = ",".join(f"{id}=127.0.0.1:{free_port()}/127.0.0.1:1" for id in (1, 2))
    shared = {"QUEEN_RAFT_PEERS": peers, **peer_tls(certificate, key)}
    first, second = (Broker(processes, wait=False, QUEEN_RAFT_NODE_ID=id, **shared) for id in "12")
    first.wait_until_healthy()
    eventually(lambda: "certificate-soon/2/QUEEN_RAFT_TLS_CERT" in findings(first),
               "node 1 reports the certificate of node 2")
    write_certificate(tmp_path, 90)
    first.process.send_signal(signal.SIGHUP)
    eventually(lambda: days_left(first) == {"QUEEN_RAFT_TLS_CERT": 90, "QUEEN_RAFT_TLS_CA": 90},
               "it is reloaded")
    second.restart(clean=True)  # trusts only the new certificate
    eventually(lambda: passes_health_check(second), "the nodes are connected again")


def test_queenctl_lists_and_verifies_backups(processes, tmp_path):
    backups = tmp_path / "backups"
    node = Broker(processes, QUEEN_BACKUP_DIR=str(backups))

    def backup(*arguments):
        return processes.queenctl(node, "backup", *arguments)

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

    node.stop()
    current = backups / "monday/group-0/CURRENT"
    current.write_bytes(current.read_bytes().swapcase())
    corrupt = backup("verify", backups / "monday")
    assert corrupt.returncode == 2 and f"{current} is corrupt" in corrupt.stderr


def test_the_nginx_configuration_of_the_guide(processes, start_nginx, tmp_path):
    node = Broker(processes)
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


def test_a_half_closed_client_stops_waiting_for_messages_that_commit_on_delivery(processes):
    node = Broker(processes)
    with socket.create_connection(("127.0.0.1", node.port), timeout=50) as client:
        client.sendall(b"GET /api/v1/pop/queue/q?commitOnDelivery=true&wait=true&timeout=60000 "
                       b"HTTP/1.1\r\nHost: localhost\r\n\r\n")
        client.shutdown(socket.SHUT_WR)
        assert client.makefile("rb").read().startswith(b"HTTP/1.1 204 ")
    assert http(node.url + "/api/v1/push", {"items": [{"queue": "q", "payload": 1}]})[0] == 201
    assert http(node.url + "/api/v1/pop/queue/q?wait=true")[0] == 200
