"""The commands of docs/kubernetes.md, on pods with the manifest's commands, environment, user,
mounts and probes."""

import json

import pytest
from deployment import code_blocks
from queen_testing import eventually
from queen_testing.credentials import hs256_token
from stateful_set import Cluster

INSTALL, LIST_BACKUPS, ROLL_OUT, ROTATE, REPLACE_VOLUME, RESTORE, START_RESTORED = code_blocks(
    "kubernetes.md", "bash")


@pytest.fixture
def cluster(host):
    return Cluster(host)


def token(cluster):
    return hs256_token((cluster.secret / "jwt-secret").read_text(), sub="test", role="admin")


def call(cluster, pod, path, body=None):
    """Repeats a request while the cluster elects a leader."""
    def attempt():
        status, text = cluster.pods[pod].http(
            f"/api/v1/{path}", body, {"Authorization": f"Bearer {token(cluster)}"})
        return status != 503 and (status, text)

    status, text = eventually(attempt, f"{pod} serves")
    assert status in (200, 201), text
    return json.loads(text)


def push(cluster, name):
    call(cluster, "queen-1", "push",
         {"items": [{"queue": "orders", "transactionId": name, "payload": name}]})


def stored(cluster, pod):
    """The payloads in the pod's own store."""
    return sorted(each["data"] for each in call(cluster, pod, "messages")["messages"])


def check_stored(cluster, payloads):
    for pod in cluster.pods:
        eventually(lambda: stored(cluster, pod) == payloads, f"{pod} has {payloads}")


def test_a_pod_without_a_quorum_is_alive_but_not_ready(cluster):
    assert cluster.shell(INSTALL.split("kubectl apply")[0]) == 0
    cluster.start("queen-0")
    eventually(lambda: cluster.passes("queen-0", "startupProbe"), "the pod has started")
    assert cluster.passes("queen-0", "livenessProbe")
    assert not cluster.passes("queen-0", "readinessProbe")
    assert cluster.pods["queen-0"].http("/api/v1/resources/queues")[0] == 401


def test_a_rollout_deletes_a_pod_only_while_the_others_are_ready(cluster):
    assert cluster.shell(INSTALL) == 0
    cluster.environment["QUEEN_RAFT_ELECTION_MS"] = "invalid"
    cluster.stop("queen-0")
    cluster.start("queen-0")
    assert cluster.shell("export WAIT_S=1\n" + ROLL_OUT) == 1
    assert set(cluster.deleted_pods) <= {"queen-0"}
    push(cluster, "one")

    cluster.deleted_pods.clear()
    cluster.environment["QUEEN_RAFT_ELECTION_MS"] = "1000"
    assert cluster.shell(ROLL_OUT) == 0
    assert cluster.deleted_pods[0] == "queen-0"
    assert sorted(cluster.deleted_pods) == list(cluster.pods)
    check_stored(cluster, ["one"])


def test_a_secret_is_rotated(cluster):
    assert cluster.shell(INSTALL) == 0
    push(cluster, "before")
    old = (cluster.secret / "raft-token").read_text()
    # Each pod must rejoin the others, which still run with the previous round's values.
    assert cluster.shell(ROTATE) == 0
    assert len(cluster.deleted_pods) == 9
    assert (cluster.secret / "raft-token").read_text() not in (old, "")
    assert (cluster.secret / "raft-token-accepted").read_text() == ""
    push(cluster, "after")
    check_stored(cluster, ["after", "before"])


def test_a_volume_is_replaced_and_a_backup_is_restored(cluster):
    assert cluster.shell(INSTALL) == 0
    call(cluster, "queen-0", "configure", {"queue": "orders", "encryptionEnabled": True})
    push(cluster, "saved")
    cluster.backup_name = "now"
    for pod in ("queen-0", "queen-1"):
        assert cluster.pods[pod].succeeds(
            ["queenctl", "backup", "/var/lib/queen/backups/now", "--token", token(cluster)])
    assert cluster.shell(LIST_BACKUPS) == 0
    push(cluster, "unsaved")

    marker = cluster.volume("data-queen-2") / "lost+found" / "old"
    marker.touch()
    assert cluster.shell(REPLACE_VOLUME) == 0
    assert not marker.exists()
    check_stored(cluster, ["saved", "unsaved"])

    assert cluster.shell(RESTORE + START_RESTORED) == 0
    check_stored(cluster, ["saved"])
