"""Scenarios for full and slow disks; see remedies_test.py."""

from node_scenarios import push
from queen_testing import MIB, eventually
from queen_testing.jobs import noise

SEGMENT = 64 * MIB


def wait_until_accepted(node, queue="orders"):
    eventually(lambda: push(node, queue) == 201, "pushes are accepted")


def wait_for_leader(lab, holds, what):
    eventually(lambda: (leader := lab.cluster.current_leader()) and holds(leader.number), what)


def node_with_logs(lab, **settings):
    """The queue `logs` takes 8% of the disk, and the spare segment 21%. Without the spare,
    a disk that was completely full is still above the limit."""
    disk = lab.disk(300)
    node = lab.node(QUEEN_RAFT_DISK_HIGH_PCT="75", **settings)
    for _ in range(48):
        assert push(node, "logs", noise(MIB // 2)) == 201
    assert push(node) == 201
    node.restart(clean=True)  # which flushes the store
    wait_until_accepted(node)
    eventually(lambda: disk.spare_bytes() == SEGMENT, "the spare segment is complete")
    return node, disk


def delete_logs(node):
    node.connect().call("/api/v1/resources/queues/logs", method="DELETE")
    wait_until_accepted(node, "later")
    orders = node.connect().call("/api/v1/fetch", {"entries": [{"queue": "orders", "offset": 0}]})
    assert len(orders["entries"][0]["records"]) == 2


def delete_a_queue_on_a_completely_full_disk(lab):
    node, disk = node_with_logs(lab)
    disk.fill_to(100)
    yield node
    delete_logs(node)


def boot_on_a_completely_full_disk(lab):
    node, disk = node_with_logs(lab)
    node.kill()
    disk.fill_to(100)
    node.start()
    lab.cluster.wait_until_healthy()
    yield node
    delete_logs(node)


def enable_retention_on_a_full_disk(lab):
    node, disk = node_with_logs(lab, QUEEN_CLOCK="manual")
    disk.fill_to(100)
    yield node
    client = node.connect()
    assert client.attempt("/api/v1/configure", {"queue": "new", "options": {}})[0] == 507
    client.call(
        "/api/v1/configure",
        {"queue": "logs", "options": {"retentionEnabled": True, "retentionSeconds": 60}},
    )
    client.call("/api/v1/admin/clock", {"advanceMs": 3 * 3600 * 1000})
    wait_until_accepted(node)


def delete_a_queue_beside_a_quiet_raft_group(lab):
    """The messages compress well, so it is the log that fills the disk."""
    lab.disk(240)
    node = lab.node(QUEEN_RAFT_GROUPS="2", QUEEN_RAFT_DISK_HIGH_PCT="10")
    for _ in range(24):
        assert push(node, "logs", "x" * MIB) in (201, 507)
    yield node
    node.connect().call("/api/v1/resources/queues/logs", method="DELETE")
    wait_until_accepted(node)


def enlarge_the_disk(lab):
    disk = lab.disk(48)
    node = lab.node()
    disk.fill_to(80)
    yield node
    disk.enlarge(96)


def free_the_disk_of_the_leader(lab):
    disk = lab.disk(48)
    full, other, _ = lab.nodes(3)
    wait_for_leader(lab, lambda leader: leader == 1, "the preferred node leads")
    disk.fill_to(88)
    yield full
    wait_for_leader(lab, lambda leader: leader != 1, "the full node hands over")
    wait_until_accepted(other)
    assert push(full) == 507
    disk.remove_other_data()
    wait_for_leader(lab, lambda leader: leader == 1, "the leadership returns")


def delete_a_queue_while_the_full_member_is_down(lab):
    disk = lab.disk(120, node=3)
    for node in (1, 2):
        lab.disk(400, node)
    first, second, full = lab.nodes(3)
    wait_until_accepted(first)
    for _ in range(24):
        eventually(lambda: push(first, "logs", noise(MIB // 2)) == 201, "a push")
    applied = first.connect().call("/health")["raft"]["applied"]
    eventually(
        lambda: full.connect().attempt("/health")[1]["raft"]["applied"] >= applied,
        "the member has the messages",
    )
    full.restart(clean=True)  # which flushes the store
    lab.cluster.wait_until_healthy()
    disk.fill_to(88)
    yield full
    full.stop()
    # More than the leader keeps in memory, so the full member gets a snapshot.
    for _ in range(10):
        eventually(lambda: push(first, "logs", "x" * 7 * MIB) == 201, "a push")
    first.connect().call("/api/v1/resources/queues/logs", method="DELETE")
    for node in (first, second):
        eventually(lambda node=node: node.store_bytes() < MIB, "the store shrinks")
    for node in (first, second):
        node.stop()  # a running leader keeps even more entries for a while
    for node in (first, second, full):
        node.start()
    lab.cluster.wait_until_healthy()


def enlarge_the_disk_of_a_lagging_voter(lab):
    """The disk is below its limit, and the voter lacks only a few entries, which are large."""
    disk = lab.disk(48, node=3)
    for node in (1, 2):
        lab.disk(400, node)
    first, _, small = lab.nodes(3)
    wait_for_leader(lab, lambda leader: leader == 1, "the preferred node leads")
    small.stop()
    for _ in range(8):
        eventually(lambda: push(first, "logs", noise(6 * MIB)) == 201, "a push")
    small.start()
    yield first
    client = first.connect()
    status, refusal = client.request("/api/v1/system/raft/membership/members/2", None, "DELETE")
    assert (status, refusal["code"]) == (409, "no_quorum") and "node 3" in refusal["error"]
    disk.enlarge(400)
    lab.cluster.wait_until_healthy()


def replace_the_slow_disk_of_the_leader(lab):
    slow, other, _ = lab.nodes(3)
    wait_for_leader(lab, lambda leader: leader == 1, "the preferred node leads")

    def wait_under_load(holds, what):
        eventually(
            lambda: push(other) == 201
            and (leader := lab.cluster.current_leader())
            and holds(leader.number),
            what,
        )

    slow.slow_syncs(200)
    wait_under_load(lambda leader: leader != 1, "the slow node hands over")
    yield other
    slow.slow_syncs(0)
    wait_under_load(lambda leader: leader == 1, "the leadership returns")
