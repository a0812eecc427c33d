"""Background work must not use up what is left of a nearly full disk."""

import shutil

import pytest
from lab import Lab
from node_scenarios import push
from queen_testing import MIB, eventually
from queen_testing.jobs import noise


def push_mebibytes(node, **queues):
    for queue, count in queues.items():
        for _ in range(count):
            node.push(queue, (noise(MIB // 16) for _ in range(16)))


def store_in_one_blob_file(node, **queues):
    push_mebibytes(node, **queues)
    node.restart(clean=True)  # which flushes
    node.wait_until_healthy()


def fill_without_spares(disk):
    eventually(lambda: disk.spare_bytes() == 64 * MIB, "the spare log segment is complete")
    disk.fill_to(87)
    free = shutil.disk_usage(disk.path).total * 13 // 100 + 63 * MIB
    eventually(lambda: shutil.disk_usage(disk.path).free > free, "its space is released")
    disk.fill_to(99)


def delete(node, queue):
    assert node.request("DELETE", f"resources/queues/{queue}")[0] == 200


def delete_and_compact(node, store, queue):
    tables = set(store.glob("*.sst"))
    delete(node, queue)
    eventually(lambda: tables - set(store.glob("*.sst")), "the store is compacted")


def test_a_blob_file_that_does_not_fit_is_not_copied(tmp_path):
    with Lab(tmp_path) as lab:
        disk = lab.disk(400)
        node, store = lab.node(), disk.path / "group-0"
        store_in_one_blob_file(node, first=15, second=10)
        fill_without_spares(disk)

        delete_and_compact(node, store, "first")
        delete(node, "second")
        eventually(lambda: node.store_bytes() < MIB, "the blob file is removed")
        assert "No space left" not in (store / "LOG").read_text()


def test_a_blob_file_that_no_longer_fits_is_not_copied(tmp_path):
    with Lab(tmp_path) as lab:
        disk = lab.disk(800)
        node, store = lab.node(), disk.path / "group-0"
        store_in_one_blob_file(node, first=15, second=2, kept=20)
        delete_and_compact(node, store, "first")  # marks the file for the next compaction
        fill_without_spares(disk)
        delete_and_compact(node, store, "second")
        assert "No space left" not in (store / "LOG").read_text()


def test_every_deleted_queue_is_freed_from_the_files_that_it_shares(tmp_path):
    """The compaction that follows each boot can free only one of them."""
    with Lab(tmp_path) as lab:
        lab.disk(300)
        node = lab.node()
        store_in_one_blob_file(node, first=16, second=6, kept=1)
        delete(node, "first")
        eventually(lambda: node.store_bytes() < 9 * MIB, "the first queue's space is freed")
        delete(node, "second")
        eventually(lambda: node.store_bytes() < 3 * MIB, "the second queue's space is freed")


def test_a_checkpoint_waits_until_it_fits(tmp_path):
    with Lab(tmp_path) as lab:
        disk = lab.disk(400)
        node = lab.node()
        push_mebibytes(node, first=15)
        node.stop()
        node.quiet = True
        node.start(LOG_LEVEL="info")
        node.wait_until_healthy()
        push_mebibytes(node, second=10)
        fill_without_spares(disk)

        delete(node, "first")
        log = node.process.output
        eventually(lambda: "more free disk space" in log.read_text(), "the log gives the reason")
        assert node.pop("second", autoAck="true")
        disk.remove_other_data()
        eventually(lambda: node.store_bytes() < 12 * MIB, "the deleted queue's space is freed")


@pytest.mark.parametrize("stops", [False, True])
def test_a_flush_that_loses_its_space_waits_for_it(tmp_path, stops):
    with Lab(tmp_path) as lab:
        disk = lab.disk(200)
        node = lab.node()
        node.quiet = True
        store_in_one_blob_file(node, first=8)
        payloads = [noise(MIB // 4) for _ in range(20)]
        node.push("kept", payloads)
        eventually(lambda: disk.spare_bytes() == 64 * MIB, "the spare log segment is complete")
        node.report_disk_used(10)  # so that the check before the flush passes
        disk.fill_to(99)

        delete(node, "first")
        log = node.process.output
        eventually(lambda: "during a flush" in log.read_text(), "the flush is suspended")
        assert node.pop("kept", batch=1, autoAck="true")
        if stops:
            node.stop()
        disk.remove_other_data()
        if not stops:
            eventually(lambda: node.store_bytes() < 7 * MIB, "the deleted queue's space is freed")
            node.stop()
        node.start()
        node.wait_until_healthy()
        for payload in payloads[1:]:
            assert node.pop("kept", batch=1, autoAck="true")[0]["data"] == payload


def test_the_unflushed_rows_of_a_deleted_queue_need_no_space(tmp_path):
    with Lab(tmp_path) as lab:
        disk = lab.disk(400)
        node = lab.node()
        store_in_one_blob_file(node, logs=15)
        push_mebibytes(node, logs=10)
        fill_without_spares(disk)
        delete(node, "logs")
        eventually(lambda: node.store_bytes() < MIB, "the deleted queue's space is freed")


def test_a_small_disk_is_flushed_before_it_reaches_its_limit(tmp_path):
    with Lab(tmp_path) as lab:
        disk = lab.disk(128)
        node = lab.node()
        for pushed in range(512):
            if disk.used_percent() >= 85:
                break
            assert push(node, "logs", noise(MIB // 4)) in (201, 507)
        assert "No space left" not in (disk.path / "group-0/LOG").read_text()
        assert pushed * MIB // 4 - node.store_bytes() < shutil.disk_usage(disk.path).free
        delete(node, "logs")
        eventually(lambda: node.store_bytes() < MIB, "the deleted queue's space is freed")
        eventually(lambda: push(node) == 201, "pushes are accepted")
