"""Background work must not use up what is left of a nearly full disk."""

from lab import Lab
from queen_testing import MIB, eventually
from queen_testing.jobs import noise


def test_a_blob_file_that_does_not_fit_is_not_copied(tmp_path):
    with Lab(tmp_path) as lab:
        disk = lab.disk(160)
        node, store = lab.node(), disk.path / "group-0"
        for queue, count in ("first", 15), ("second", 10):
            for _ in range(count):
                node.push(queue, (noise(MIB // 16) for _ in range(16)))
        node.restart(clean=True)  # flushes both queues into one blob file
        node.wait_until_healthy()
        disk.fill_to(90)
        eventually(lambda: disk.spare_bytes() == 0, "the spare log segments are released")
        disk.fill_to(97)

        tables = set(store.glob("*.sst"))
        assert node.request("DELETE", "resources/queues/first")[0] == 200
        eventually(lambda: tables - set(store.glob("*.sst")), "the store is compacted")
        assert node.request("DELETE", "resources/queues/second")[0] == 200
        eventually(lambda: node.store_bytes() < MIB, "the blob file is removed")
        assert "No space left" not in (store / "LOG").read_text()
