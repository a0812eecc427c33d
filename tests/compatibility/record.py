"""Freezes the items of a release that frozen.py lists, unless their files exist.

With the release's $QUEEND and $QUEENCTL, and any build's $WORSE_MACHINE_LIBRARY:

    tests/support/python tests/compatibility/record.py RELEASE

The data is written with a clock that is 40 years ahead. A node never sets its clock back, so it
resumes there, and nothing in the data expires.
"""

import gzip
import json
import os
import shutil
import struct
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import frozen
from frozen import CLUSTERS, FIRST, ITEMS, LEVELS, Item
from queen_testing import MIB, Broker, Processes, eventually
from queen_testing.archive import Archive
from scripts import Exchange, Response, Values, changes, read_exchanges, read_settings

DECADE_S = 3650 * 86400
DECADES_AHEAD = 4
FIRST_LEVEL_WITH_ENCRYPT_ALL = 9


def fill(node: Broker, steps: list[Exchange], values: Values, is_held: bool = False) -> None:
    """A node that is held at a lower level stores what it can, and refuses the rest."""
    headers = frozen.client_headers(node)
    for step in steps:
        if is_held and not step.can_be_sent(values):
            continue
        if headers and step.request.endswith("/configure"):
            body = json.loads(step.body)
            for name in frozen.REMOVED_OPTIONS:
                body.get("options", {}).pop(name, None)
            step.body = json.dumps(body)
        response = step.send(node, values, headers)
        found = changes(step.expectation(values), response, values)
        assert response[0] < 500 and (is_held or not found), (step.name, step.request, found)


def fill_steps(item: Item) -> list[Exchange]:
    """One of everything that the release can store."""
    steps = read_exchanges(FIRST / "fill.txt") + item.exchanges("fill.txt")
    steps = [step for step in steps if step.request != "GET /health"]  # It checks a level.
    if item.level >= FIRST_LEVEL_WITH_ENCRYPT_ALL:  # Ciphertext does not compress.
        steps = [step for step in steps if len(step.body) < MIB]
    return steps


def hold_of(item: Item) -> Values:
    return {"QUEEN_FORMAT_HOLD": str(item.hold)} if item.hold else {}


def pack(processes: Processes, folder: Path, packed: Path) -> None:
    staging = tempfile.mkdtemp(dir=processes.data_folder)
    subprocess.run(["cp", "-r", "--sparse=always", folder, f"{staging}/data"], check=True)
    packed.parent.mkdir(exist_ok=True)
    subprocess.run(["tar", "-I", "zstd -19", "-cSf", packed, "-C", staging, "data"], check=True)


def write_node(processes: Processes, item: Item, packed: Path, program: str = "") -> Values:
    """Fills a single node, packs the item, and returns the captured values."""
    settings: Any = item.settings | hold_of(item) | {"program": program}
    archive = Archive(processes) if item.kind == "full-archive" else None
    node = archive.start_node(**settings) if archive else Broker(processes, **settings)
    for _ in range(DECADES_AHEAD):
        node.advance(DECADE_S * 1000)
    values: Values = {}
    fill(node, fill_steps(item), values, is_held=bool(item.hold))
    assert program or frozen.level_of(node) == item.level
    folder = Path(node.settings["QUEEN_RAFT_DIR"])
    if archive:
        archive.wait_for(node)
        folder = archive.path
    elif item.kind == "backup":
        folder = processes.data_folder / "backup"
        node.api("admin/backups", {"to": str(folder)})
    (node.kill if item.kind == "killed" else node.stop)()
    pack(processes, folder, packed)
    return values


def stable_part(first: Any, second: Any) -> Any:
    """Replaces what differs between two runs, such as new ids, with a wildcard."""
    if isinstance(first, dict):
        return {name: stable_part(value, second[name]) for name, value in first.items()}
    if isinstance(first, list):
        return [stable_part(*pair) for pair in zip(first, second, strict=True)]
    return first if first == second else "<any>"


def stable_answers(
    processes: Processes, item: Item, packed: Path, values: Values, program: str = ""
) -> list[Response]:
    """The release's responses. It answers for held data at its own level, as it serves no other."""

    def answers() -> list[Response]:
        settings: Any = item.settings | {"program": program}
        directory = frozen.data_directory(processes, item, packed, program)
        node = Broker(processes, QUEEN_RAFT_DIR=str(directory), **settings)
        if item.hold:
            frozen.raise_level([node], LEVELS[item.release])
        node.restart()
        responses = frozen.ask(node.wait_until_healthy(), item.questions(values), values)
        node.kill()
        return responses

    first, second = answers(), answers()
    assert [status for status, _ in first] == [status for status, _ in second]
    return [(status, stable_part(body, other)) for (status, body), (_, other) in zip(first, second)]


def record_node(processes: Processes, item: Item, packed: Path) -> None:
    values = write_node(processes, item, packed)
    answers = stable_answers(processes, item, packed, values)
    numbers = [int(question.name.split(":")[1]) for question in item.questions(values)]
    rows = [values, *([number, *answer] for number, answer in zip(numbers, answers))]
    text = "".join(json.dumps(row, separators=(",", ":")) + "\n" for row in rows)
    item.recording.parent.mkdir(exist_ok=True)
    item.recording.write_bytes(gzip.compress(text.encode(), mtime=0))


def record_cluster(processes: Processes, item: Item, packed: Path) -> None:
    """Node 1 is stopped and node 2 killed. Node 3 lacks the last write, or has lost its disk.

    A cluster cannot have a manual clock, so it gets only the first script, in which nothing ends.
    """
    data, machine = processes.data_folder / "cluster", processes.folder / "machine"
    data.mkdir()
    machine.write_bytes(struct.pack("=q", DECADES_AHEAD * DECADE_S))
    shared: Any = read_settings(FIRST / "fill.txt") | hold_of(item)
    shared |= {"LD_PRELOAD": os.environ["WORSE_MACHINE_LIBRARY"], "WORSE_MACHINE": str(machine)}
    members = frozen.member_settings(processes, data)
    nodes = [Broker(processes, wait=False, **shared | member) for member in members]
    for node in nodes:
        node.wait_until_healthy()
    frozen.raise_level(nodes, item.level)  # A new cluster of 0.7.3 starts below its level.
    eventually(lambda: nodes[0].health()["raft"]["role"] == "leader", "the preferred node leads")
    *steps, last = read_exchanges(FIRST / "fill.txt")
    values: Values = {}
    fill(nodes[0], steps, values)
    nodes[2].kill()
    fill(nodes[0], [last], values)
    nodes[1].kill()
    nodes[0].stop()
    if item.kind == "recovery":
        shutil.rmtree(data / "3")
        # Node 1 commits the new identity, and waits in vain for node 2.
        nodes[0].start(QUEEN_RAFT_RECOVER="true")
        eventually(lambda: nodes[0].health().get("raft"), "the node has booted")
        nodes[0].kill()
        assert "with 1 2 3" in (data / "1/FORMAT").read_text()
    (data / "values").write_text("".join(f"0 {name} {value}\n" for name, value in values.items()))
    pack(processes, data, packed)


def record(item: Item) -> None:
    with Processes(in_memory=True) as processes:
        packed = processes.folder / "data.tar.zst"
        (record_cluster if item.kind in CLUSTERS else record_node)(processes, item, packed)
        item.data.parent.mkdir(exist_ok=True)
        shutil.copyfile(packed, item.data)
    print(f"{item}: {item.data.stat().st_size} bytes", flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] not in LEVELS:
        sys.exit(__doc__)
    for each in ITEMS:
        if each.release == sys.argv[1] and not each.data.exists():
            record(each)
