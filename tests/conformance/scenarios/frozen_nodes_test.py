"""Real clusters in which a node stops without closing a connection. No request may time out."""

import contextlib
import signal

from queen_testing import Cluster

PATIENT = {"timeoutMs": 3600_000, "retryDelayMs": 1000}


@contextlib.contextmanager
def frozen(node):
    node.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.process.send_signal(signal.SIGCONT)


def check_traffic(client, worker, queue, count):
    """Sends messages through the worker one by one."""
    done = len(worker.reported("committed"))
    for number in range(done, done + count):
        client.push(queue, [number])
        worker.wait_for("committed", number + 1)
    assert worker.reported("committed") == list(range(done + count))


def test_a_client_leaves_a_frozen_leader_over_tls_with_a_token(connect, processes, queue, tmp_path):
    cluster = Cluster(processes, secure=True)
    leader, token_file = cluster.leader(), tmp_path / "token"
    token_file.write_text(leader.token)
    client = connect(
        *cluster.nodes, caFile=leader.certificate, tokenFile=str(token_file), **PATIENT
    )
    worker = client.worker(queue, lambda message, step: None, concurrency=1)
    check_traffic(client, worker, queue, 10)
    with frozen(cluster.leader()):
        check_traffic(client, worker, queue, 2)
    check_traffic(client, worker, queue, 2)


def test_a_client_with_one_address_reconnects_past_a_frozen_node(
    connect, processes, new_proxy, queue
):
    cluster = Cluster(processes)
    leader = cluster.leader()
    follower = next(node for node in reversed(cluster.nodes) if node is not leader)
    service = new_proxy(follower)
    client = connect(service, **PATIENT)
    worker = client.worker(queue, lambda message, step: None, concurrency=1)
    check_traffic(client, worker, queue, 2)
    with frozen(follower):
        service.upstream_port = leader.port  # Established connections stay where they are.
        check_traffic(client, worker, queue, 2)
