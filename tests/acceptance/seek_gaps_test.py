"""A seek says when retention or a cancellation has removed messages from its range."""

import pytest
from queen_testing import Broker, eventually
from queen_testing.releases import held_at, upgrade

BEGINNING = "1970-01-01T00:00:00Z"
HOUR_MS = 3_600_000


def warnings(node, queue, partition=None, **position):
    """Returns those of a seek, which its dry run must share."""
    scope = f"/partitions/{partition}" if partition else ""
    path = f"consumer-groups/g/queues/{queue}{scope}/seek"
    previewed = node.api(path, position | {"dryRun": True}).get("warnings", [])
    assert node.api(path, position).get("warnings", []) == previewed
    return "\n".join(previewed)


def expire_first_message(node, queue, **options):
    """Returns a time between the deleted message and one that stays."""
    retention = {"retentionEnabled": True, "retentionSeconds": 7200, "dedupWindowSeconds": 0}
    node.configure(queue, **retention, **options)
    node.push(queue, ["deleted"], "p")
    between = node.advance(HOUR_MS)["now"]
    node.advance(HOUR_MS // 2)
    node.push(queue, ["kept"], "p")
    node.advance(HOUR_MS)

    def is_deleted():
        node.advance(10_000)
        path = f"consumer-groups/new/queues/{queue}/seek"
        return node.api(path, {"toEnd": True, "dryRun": True})["skipped"] == 1

    node.api(f"consumer-groups/new/queues/{queue}/seek", {"timestamp": BEGINNING})
    eventually(is_deleted, "retention deletes the first message")
    node.configure(queue, retentionEnabled=False)
    return between


@pytest.mark.parametrize("unordered", [False, True])
def test_a_seek_warns_only_if_retention_has_deleted_from_its_range(manual, unordered):
    queue = f"expired-{unordered}"
    between = expire_first_message(manual, queue, unordered=unordered, idlePartitionSeconds=60)
    assert "is incomplete: retention has deleted" in warnings(manual, queue, timestamp=BEGINNING)
    assert warnings(manual, queue, timestamp=between) == warnings(manual, queue, toEnd=True) == ""
    assert manual.request("DELETE", f"resources/queues/{queue}")[0] == 200
    manual.push(queue, [1])
    assert warnings(manual, queue, timestamp=BEGINNING) == ""


def test_a_seek_in_a_partition_warns_of_that_partition(manual):
    between = expire_first_message(manual, "partition")
    assert "before offset 1" in warnings(manual, "partition", "p", offset=0)
    assert "retention has deleted" in warnings(manual, "partition", "p", timestamp=BEGINNING)
    assert warnings(manual, "partition", "p", offset=1) == ""
    assert warnings(manual, "partition", "p", timestamp=between) == ""


def test_a_replay_names_cancelled_jobs_once(manual, processes):
    manual.configure("jobs", unordered=True)
    before = manual.advance(1000)["now"]
    manual.push("jobs", [1], "p", transactionId="j")
    assert warnings(manual, "jobs", timestamp=before) == ""
    assert manual.request("DELETE", "jobs/jobs/p/j")[1]["status"] == "cancelled"
    for flags in [], ["--dry-run"], ["--quiet"]:
        replayed = processes.queenctl(manual, "replay", "jobs", "--cg=g", "--to", before, *flags)
        assert (replayed.returncode, replayed.stderr.count("is incomplete: cancelled")) == (0, 1)
    assert warnings(manual, "jobs", timestamp=manual.advance(1000)["now"]) == ""


def test_removals_below_format_level_10_are_reported_as_unknown(processes):
    node = Broker(processes, QUEEN_CLOCK="manual", **held_at(9))
    expire_first_message(node, "q")
    upgrade(node).wait_until_healthy()
    assert "may be incomplete: the broker has no record" in warnings(node, "q", timestamp=BEGINNING)
    assert warnings(node, "q", timestamp=node.advance(24 * HOUR_MS)["now"]) == ""
