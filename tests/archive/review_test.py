"""What a restore and a resubmission report when the log does not show what a client meant."""

import json

import pytest
from queen_testing import eventually
from queen_testing.archive import Archive
from resubmit_test import HOUR_MS, Subject, mark_moment, restore, resubmit


@pytest.fixture
def queue(archive):
    return Subject(archive.start_node(secure=True, QUEEN_CLOCK="manual"), "orders")


def delete(queue):
    mark_moment(queue.node)
    assert queue.node.request("DELETE", f"resources/queues/{queue.name}")[0] == 200
    queue.node.advance(1000)


def review(archive, queue):
    """Restores the queue an hour later, and returns the reasons that the resubmission prints."""
    settings = {"QUEEN_CLOCK": "manual", "QUEEN_TIMER_HOLD": "true", "QUEEN_RETENTION_HOLD": "true"}
    queue.node, lost = restore(archive, queue.node, **settings)
    queue.node.advance(HOUR_MS)
    run = resubmit(archive.processes, queue.node, lost, "--push-rest")
    assert "finished" in run.stderr, run.stderr
    return "\n".join(json.loads(line)["reason"] for line in run.stdout.splitlines())


@pytest.mark.parametrize("series", [{}, {"every": HOUR_MS, "count": 3}])
def test_a_restored_timer_that_ensure_would_have_kept_is_kept(archive, queue, series):
    queue.configure()
    queue.schedule(op="ensure", **series)
    original = queue.timer()
    delete(queue)
    queue.schedule(op="ensure", **series)
    assert "this restored timer is kept" in review(archive, queue)
    assert queue.timer()["deliverAt"] == original["deliverAt"]


@pytest.mark.parametrize("was_unordered", [False, True])
def test_a_retry_is_reported_if_the_recreated_queue_is_of_another_kind(
    archive, queue, was_unordered
):
    queue.configure(unordered=was_unordered, dedupWindowSeconds=5)
    queue.push(1, transactionId="j")
    delete(queue)
    queue.configure(unordered=not was_unordered)
    queue.push(1, transactionId="j")
    assert "a retry of it" in review(archive, queue)


def test_a_group_receives_the_messages_of_a_relabelled_queue(archive, queue):
    def work():
        path = "pop?namespace=mail&consumerGroup=g&autoAck=true&batch=9"
        return [
            each["data"] for each in (queue.node.request("GET", path)[1] or {}).get("messages", [])
        ]

    queue.configure()
    assert work() == []
    mark_moment(queue.node)
    queue.configure(namespace="mail")
    queue.push(1)
    assert eventually(work) == [1]
    assert "set the labels again" in review(archive, queue)
    queue.configure(namespace="mail")
    assert eventually(work) == [1]


@pytest.mark.parametrize("is_recreated", [False, True])
def test_the_first_group_of_a_recreated_job_queue_is_reported(archive, queue, is_recreated):
    queue.configure(unordered=True)
    queue.push(1)
    if is_recreated:
        delete(queue)
        queue.configure(unordered=True)
    else:
        mark_moment(queue.node)
    queue.pop(consumerGroup="g")
    assert ("also receives the restored jobs" in review(archive, queue)) == is_recreated


def test_a_restore_lists_the_dedup_windows_that_can_be_raised(archive, queue):
    idle = Subject(queue.node, "idle")
    idle.push(1)
    queue.node.advance(2 * HOUR_MS)
    queue.configure(dedupWindowSeconds=5)
    queue.push(1, transactionId="j")
    mark_moment(queue.node)
    review(archive, queue)
    log = archive.run("--restore", LOG_LEVEL="info").stderr
    assert "dedup window of queue orders: 5 s" in log and "queue idle" not in log
    queue.configure(dedupWindowSeconds=86_400)
    assert queue.push(1, transactionId="j") == "duplicate"


def test_a_restore_of_encrypted_data_asks_for_another_purge(archive):
    key = {"QUEEN_ENCRYPTION_KEY": "a" * 64}
    node = archive.start_node(**key)
    node.api("admin/encryption", {"all": True})
    node.stop()
    assert "encryption status" in archive.run("--restore", LOG_LEVEL="info", **key).stderr


def test_the_history_lists_a_catch_up_run_as_fired(archive, processes):
    queue = Subject(archive.start_node(QUEEN_TIMER_HOLD="true"), "orders")
    queue.schedule(delayMs=1, every=1000, count=1)
    queue.schedule(timerKey="series", txn="s", delayMs=1, every=1000)
    queue.node.stop()
    later = Archive(processes, "later")
    settings = {"QUEEN_ARCHIVE_DIR": str(later.path), "QUEEN_CLOCK": "manual"}
    node = archive.restore(QUEEN_TIMER_HOLD="true", **settings)
    eventually(lambda: list(later.path.rglob("MANIFEST.json")), "the base is complete")
    node.advance(HOUR_MS)
    node.restart(QUEEN_TIMER_HOLD="false")
    node.wait_until_healthy()
    eventually(lambda: len(node.records("orders", "p")) >= 2, "the timers fire")
    node.stop()
    lines = [line for line in later.history() if "pushed" in line]
    assert lines
    for line in lines:
        [message], timer = line["pushed"], line["timers"][0]
        assert (timer["action"], timer["id"]) == ("fired", message["id"])
