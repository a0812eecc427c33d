"""An archive directory, and the commands that read it."""

import json
import os
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from .broker import Broker
from .connection import Json
from .processes import SOURCE, Processes
from .waiting import DEADLINE_S, eventually

FROZEN = SOURCE / "tests/compatibility/archive.tar.zst"


class Archive:
    url = "http://127.0.0.1:0"  # Its commands need no broker.

    def __init__(self, processes: Processes, name: str = "archive") -> None:
        self.processes, self.path = processes, processes.data_folder / name
        self.path.mkdir()
        self.scratch = Path(tempfile.mkdtemp(dir=processes.data_folder))
        self.settings = {"QUEEN_ARCHIVE_DIR": str(self.path), "QUEEN_ARCHIVE_INTERVAL_S": "1"}

    @classmethod
    def frozen(cls, processes: Processes) -> "Archive":
        """A copy of what tests/archive/record.py has written."""
        archive = cls(processes, "frozen")
        subprocess.run(["tar", "-xf", FROZEN, "-C", archive.path], check=True)
        return archive

    def files(self, group: int = 0) -> list[Path]:
        return sorted(self.path.glob(f"*/log/{group}/*.qlog"))

    def bases(self) -> list[Path]:
        return sorted(file.parent for file in self.path.glob("*/base/*/MANIFEST.json"))

    def start_node(self, **options: Any) -> Broker:
        """Returns once the node has written a base."""
        count, options = len(self.bases()), self.settings | options
        node = Broker(self.processes, **options)
        eventually(lambda: len(self.bases()) > count, "there is a base")
        return node

    def ship_to(self, bucket: "Archive") -> None:
        """One pass of the packaged shipping command."""
        for folder, folders, files in os.walk(self.path):
            if "INCOMPLETE.json" in files:
                folders.clear()
                continue
            target = bucket.path / Path(folder).relative_to(self.path)
            for name in files:
                if not name.endswith(".tmp"):
                    target.mkdir(parents=True, exist_ok=True)
                    Path(folder, name).rename(target / name)

    def ship_all(self, node: Broker, bucket: "Archive") -> None:
        """Until the node reports that the loss of its site would lose nothing."""

        def is_protected() -> bool:
            self.ship_to(bucket)
            return node.metric("queen_archive_unprotected_seconds") == 0

        eventually(is_protected, "all is shipped", pause_max_s=0.5)

    def queenctl(self, command: str, *flags: str) -> subprocess.CompletedProcess[str]:
        return self.processes.queenctl(self, "archive", command, self.path, *flags)

    def rows(self, kind: str) -> list[Json]:
        rows = json.loads(self.queenctl("list", "-o", "json").stdout or "[]")
        return [row for row in rows if row["kind"] == kind]

    def wait_for(self, node: Broker) -> None:
        """Until all that the node has applied can be restored."""
        groups = node.health()["raft"]["groups"]

        def is_current() -> bool:
            ends = {row["group"]: row["last"] for row in self.rows("restorable")}
            return all(ends.get(each["group"], 0) >= each["applied"] for each in groups)

        eventually(is_current, "the archive is current", pause_max_s=0.5)

    def command(self, mode: str, *flags: object, **settings: str) -> Json:
        """The arguments of `subprocess.Popen`. A restore or fork gets a new directory."""
        self.restored = Path(tempfile.mkdtemp(dir=self.processes.data_folder))
        defaults = {"QUEEN_RAFT_DIR": str(self.restored), "QUEEN_RAFT_DISK_HIGH_PCT": "100"}
        defaults |= {"TMPDIR": str(self.scratch), "PORT": "0"}
        return {
            "args": [os.environ["QUEEND"], mode, self.path, *map(str, flags)],
            "env": self.processes.environment(defaults | settings),
        }

    def run(self, mode: str, *flags: object, status: int = 0, **settings: str) -> Any:
        command = self.command(mode, *flags, **settings)
        result = subprocess.run(**command, capture_output=True, text=True, timeout=DEADLINE_S)
        assert result.returncode == status, result.stderr
        return result

    def refusal(self, *flags: object) -> str:
        """The log of a restore that must fail and leave nothing."""
        log: str = self.run("--restore", *flags, status=1).stderr
        assert {file.name for file in self.restored.iterdir()} <= {"LOCK"}
        return log

    def restore(self, *flags: object, **options: Any) -> Broker:
        self.run("--restore", *flags)
        return Broker(self.processes, QUEEN_RAFT_DIR=str(self.restored), **options)

    def history(self, *flags: object, **settings: Any) -> list[Json]:
        """Without the end line."""
        *lines, end = map(json.loads, self.run("--history", *flags, **settings).stdout.splitlines())
        assert list(end) == ["end"]
        return lines
