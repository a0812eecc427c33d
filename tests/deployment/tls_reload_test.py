"""A running node notices a change of any one of its TLS files."""

import shutil
import socket
import ssl
import subprocess
from pathlib import Path

import pytest
from queen_testing import Broker, eventually, free_port, write_certificate
from queen_testing.cluster import peer_tls
from queen_testing.waiting import DEADLINE_S


def new_identity(directory):
    directory.mkdir()
    return write_certificate(directory)


def replace(path, source):
    """The node must not read half of a file."""
    Path(shutil.copy(source, f"{path}.new")).replace(path)


def connect(port, identity):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(*identity)
    return context.wrap_socket(socket.create_connection(("127.0.0.1", port), DEADLINE_S))


@pytest.mark.parametrize("prefix", ["QUEEN_TLS", "QUEEN_RAFT_TLS"])
def test_a_change_of_only_the_certificate_or_only_the_key_is_noticed(processes, tmp_path, prefix):
    def serves(path):
        with connect(port, other) as connection:
            return connection.getpeercert(True) == ssl.PEM_cert_to_DER_cert(Path(path).read_text())

    certificate, key = new_identity(tmp_path / "own")
    other, port = new_identity(tmp_path / "other"), free_port(processes)
    settings = {f"{prefix}_CERT": certificate, f"{prefix}_KEY": key, "PORT": str(port)}
    if prefix == "QUEEN_RAFT_TLS":
        settings |= {"PORT": str(free_port(processes)), "QUEEN_RAFT_TLS_CA": other[0]}
        settings["QUEEN_RAFT_NODE_ID"] = "1"
        settings["QUEEN_RAFT_PEERS"] = f"1=127.0.0.1:{port}/127.0.0.1:{settings['PORT']}"
    node = Broker(processes, quiet=True, LOG_LEVEL="warn", **settings)
    assert serves(certificate)

    renewed = tmp_path / "renewed.crt"
    command = ["openssl", "req", "-x509", "-subj", "/CN=queen", "-key", key, "-out", renewed]
    subprocess.run(command, check=True)
    replace(certificate, renewed)
    eventually(lambda: serves(renewed), "the renewed certificate is served")

    replace(key, other[1])
    node.wait_for_log(f"{prefix}_KEY={key}")
    assert serves(renewed)
    replace(certificate, other[0])
    eventually(lambda: serves(other[0]), "the certificate of the new key is served")


def test_a_change_of_only_the_ca_file_changes_which_peers_are_trusted(processes, tmp_path):
    def refuses_old_ca():
        try:
            with connect(raft["1"], old) as connection:
                # With TLS 1.3, the alert follows the handshake. SSLSocket.shutdown would end TLS.
                socket.socket.shutdown(connection, socket.SHUT_WR)
                connection.recv(1)
        except OSError as error:
            return "ALERT_UNKNOWN_CA" in str(error)
        return False

    def start(number, identity, trusted):
        settings = peer_tls(*identity) | {"QUEEN_RAFT_TLS_CA": trusted, "QUEEN_RAFT_PEERS": peers}
        settings |= {"QUEEN_RAFT_NODE_ID": number, "PORT": str(http[number])}
        return Broker(processes, wait=False, **settings)

    old, new = new_identity(tmp_path / "old"), new_identity(tmp_path / "new")
    authority = shutil.copy(old[0], str(tmp_path / "ca.crt"))
    raft, http = ({number: free_port(processes) for number in "12"} for _ in range(2))
    peers = ",".join(f"{id}=127.0.0.1:{raft[id]}/127.0.0.1:{http[id]}" for id in "12")
    first = start("1", old, authority)
    eventually(first.health, "node 1 has loaded its files")
    assert not refuses_old_ca()
    replace(authority, new[0])
    eventually(refuses_old_ca, "the removed CA is no longer trusted")
    start("2", new, old[0]).wait_until_healthy()
