"""What a single node does with a corrupt store at boot."""

from pathlib import Path

from queen_testing import Broker, eventually


def test_a_corrupt_store_is_rebuilt_from_the_log_unless_repairs_are_disabled(processes):
    node = Broker(processes, quiet=True)
    data = Path(node.settings["QUEEN_RAFT_DIR"])
    node.push("orders", [1, 2])
    node.stop()
    table = max(data.glob("group-0/*.sst"), key=lambda file: file.stat().st_size)
    content = bytearray(table.read_bytes())
    content[20] ^= 1
    table.write_bytes(content)

    node.start(QUEEN_AUTO_REPAIR="false")
    assert node.process.exit_code() == 1
    assert table.name in node.process.output.read_text()
    assert not list(data.glob("corrupt-*"))

    node.start()
    eventually(lambda: (data / "corrupt-1").exists() and not (data / "REPAIR").exists())
    assert node.wait_until_healthy().payloads("orders", "orders") == [1, 2]
    assert [file.read_bytes() for file in data.glob(f"corrupt-1/*/{table.name}")] == [content]
    eventually(lambda: node.api("events", kind="repaired")["events"])
    eventually(lambda: node.metric("queen_corrupt_data_folders") == 1)
