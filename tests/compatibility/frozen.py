"""The table of frozen data, and how each kind of it is opened and questioned."""

import gzip
import json
import os
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from queen_testing import DEADLINE_S, Broker, Processes, eventually, free_port
from scripts import Exchange, Response, Values, read_exchanges, read_settings

ROOT = Path(__file__).parent
# The data of 0.1.0, and the scripts for what every release can store.
FIRST = ROOT.parent / "golden/v1/data"
# The format level of each release after 0.1.0, oldest first.
LEVELS = {"ae4b688": 6, "81fff62": 7, "9f6035b": 8, "764002c": 9, "5fca9ba": 10}
SERVING_LEVEL, NEWEST_LEVEL = 10, 11
# The queue options without effect, which level 11 refuses and no response shows.
REMOVED_OPTIONS = ["priority", "ttl", "maxSize", "maxQueueSize", "minPopWaitTime"]
REMOVED_OPTIONS += ["retentionSinkHold", "retentionSinkHoldMaxSeconds"]
# The response members that were constant.
REMOVED_MEMBERS = ["batchesConsumed", "claimed", "frameIdx", "gate", "inactiveSeconds"]
REMOVED_MEMBERS += ["kafkaTopic", "lastConsumedAt", "last_consumed_at", "liveMembers"]
REMOVED_MEMBERS += ["maxReaders", "message_payload", "readersInUse", "segment", "segments"]
REMOVED_MEMBERS += ["queuePriority", "standalone", "statsAge"]

DIRECTORIES = ["stopped", "killed"]
RESTORED = ["backup", "full-archive"]
CLUSTERS = ["cluster", "recovery"]


@dataclass(frozen=True)
class Item:
    """One file of data. `hold` is the QUEEN_FORMAT_HOLD under which the release wrote it."""

    release: str
    kind: str
    hold: int = 0

    def __str__(self) -> str:
        return "/".join([self.release, *[f"held-{self.hold}"] * bool(self.hold), self.kind])

    @property
    def level(self) -> int:
        return self.hold or LEVELS[self.release]

    @property
    def data(self) -> Path:
        return ROOT / f"{self}.tar.zst"

    @property
    def recording(self) -> Path:
        """Its first line has the captured values, and the others [line, status, body]."""
        return ROOT / f"{self}.jsonl.gz"

    @property
    def settings(self) -> Values:
        return read_settings(ROOT / self.release / "fill.txt")

    def exchanges(self, script: str) -> list[Exchange]:
        """Those of the release's script of this name, and then of each earlier release's."""
        releases = [each for each in reversed(LEVELS) if LEVELS[each] <= LEVELS[self.release]]
        return [step for each in releases for step in read_exchanges(ROOT / each / script)]

    def questions(self, values: Values) -> list[Exchange]:
        """Leaves out those about something that a held level could not store."""
        return [step for step in self.exchanges("questions.txt") if step.can_be_sent(values)]

    def read_recording(self) -> tuple[Values, list[Any]]:
        values, *answers = map(
            json.loads, gzip.decompress(self.recording.read_bytes()).splitlines()
        )
        return values, answers


ITEMS = [
    *(Item(release, kind) for release in LEVELS for kind in [*DIRECTORIES, "backup", "cluster"]),
    Item("764002c", "full-archive"),
    Item("5fca9ba", "full-archive"),
    Item("5fca9ba", "recovery"),
    *(Item("5fca9ba", kind, hold) for hold in range(1, 10) for kind in DIRECTORIES),
    Item("5fca9ba", "backup", hold=1),
    *(Item("5fca9ba", kind, hold=9) for kind in RESTORED + CLUSTERS),
]


def unpack(processes: Processes, packed: Path) -> Path:
    """Returns a new copy of the folder `data` in a frozen file."""
    folder = tempfile.mkdtemp(dir=processes.data_folder)
    subprocess.run(["tar", "-xf", packed, "-C", folder], check=True)
    return Path(folder, "data")


def data_directory(processes: Processes, item: Item, packed: Path, program: str = "") -> Path:
    """Unpacks a single node's data, and restores it if it is a backup or an archive."""
    data = unpack(processes, packed)
    if item.kind not in RESTORED:
        return data
    restored = data.with_name("restored")
    settings = {"QUEEN_RAFT_DIR": str(restored), "QUEEN_RAFT_DISK_HIGH_PCT": "100"}
    settings |= item.settings | {"QUEEN_BIND_ADDR": "127.0.0.1", "LOG_LEVEL": "error"}
    command = [program or os.environ["QUEEND"], "--restore", str(data)]
    subprocess.run(command, env=processes.environment(settings), check=True, timeout=DEADLINE_S)
    shutil.rmtree(data)
    return restored


def member_settings(processes: Processes, data: Path) -> list[Values]:
    """For three nodes with new addresses, whose directories are `data`/1 to 3."""
    ports = {str(number): str(free_port(processes)) for number in (1, 2, 3)}
    peers = [f"{n}=127.0.0.1:{free_port(processes)}/127.0.0.1:{port}" for n, port in ports.items()]
    shared = {"QUEEN_RAFT_PEERS": ",".join(peers), "QUEEN_RAFT_TOKEN": "t" * 32}
    return [
        shared | {"PORT": port, "QUEEN_RAFT_NODE_ID": number, "QUEEN_RAFT_DIR": str(data / number)}
        for number, port in ports.items()
    ]


def read_values(data: Path) -> dict[int, Values]:
    """Takes the captured values, by tenant, out of a cluster's folder or a directory of 0.1.0."""
    values: dict[int, Values] = {}
    for tenant, name, value in map(str.split, (data / "values").read_text().splitlines()):
        values.setdefault(int(tenant), {})[name] = value
    (data / "values").unlink()
    return values


def level_of(node: Broker) -> int:
    return int(node.health()["raft"]["clusterVersion"])


def raise_level(nodes: list[Broker], level: int) -> None:
    def is_raised() -> bool:
        status, response = nodes[0].request("POST", "admin/format", {"level": level})
        assert status in (200, 503), response  # 503 until every member has announced its level.
        return status == 200

    eventually(is_raised, "the level is raised")
    eventually(lambda: all(level_of(node) == level for node in nodes), "every node has the level")


def client_headers(node: Broker) -> Values:
    """From level 11 on, a client that names its pops must state its level."""
    level = level_of(node)
    return {"Queen-Level": str(level)} if level > SERVING_LEVEL else {}


def ask(node: Broker, questions: list[Exchange], values: Values) -> list[Response]:
    headers = client_headers(node)
    return [question.send(node, values, headers) for question in questions]
