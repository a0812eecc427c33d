"""Replays the open and retryable runs against local code, before it is deployed."""

import base64
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any, cast

from .. import codec, wire
from ..client.kv import Kv
from ..errors import PayloadError, QueenError
from ..session import Session
from .backlog import read_backlog
from .definition import Workflow
from .errors import run_error
from .formats import CHANGED_FAILURE, Entry, Record, RunError, awaits_retry, is_open
from .formats import needs_newer_worker, recorded_retry
from .journal import load_entries
from .outcomes import Blocked, Ending, Restart
from .reads import value_reader
from .replay import Replay
from .schedule import schedule_key
from .values import with_values

# Records have at most 64 KiB each, so that a response stays within 2 MiB.
_KEYS_PER_READ = 32


@dataclass(frozen=True)
class IncompatibleRun:
    """A run that the checked code would block or could not take, or `<name>@schedule`."""

    id: str
    error: RunError


@dataclass
class CheckReport:
    """What `check` found. `checked` counts the runs that are open or can be retried."""

    checked: int = 0
    by_version: dict[int, int] = field(default_factory=dict)
    incompatible: list[IncompatibleRun] = field(default_factory=list)


class Check:
    """One pass over a workflow's index. It executes no function and writes nothing."""

    def __init__(self, session: Session, workflow: Workflow[Any, Any]) -> None:
        workflow._require_code()
        self._read = value_reader(session.request)
        self._session = session
        self._kv: Kv[Any] = Kv(session)
        self._decimals = session.decimals
        self._workflow = workflow
        self._resources = workflow._resources
        self._report = CheckReport()
        # A run that fails or restarts meanwhile can have two rows.
        self._seen: set[str] = set()

    async def run(self) -> CheckReport:
        """Reads the index page by page."""
        await self._check_section("timed/", 1)
        await self._check_section("open/", 2)
        await self._check_section("failed/", 1)
        if self._workflow._mailbox.input._parse:
            for row in await self._kv._list_all(self._resources.schedules):
                await self._check_schedule(schedule_key(row["key"]))
        self._report.incompatible.sort(key=lambda run: run.id)
        return self._report

    async def _check_schedule(self, key: str) -> None:
        timer = await self._session.get(wire.path("timers", self._resources.queue.name, key))
        if not timer["found"]:
            return
        message = codec.decode(base64.b64decode(timer["payload"]), self._decimals)
        try:
            self._workflow._mailbox.input.parse(message.get("input"))
        except PayloadError as error:
            rejection = run_error("invalid_input", error)
            self._report.incompatible.append(IncompatibleRun(key, rejection))

    async def _check_section(self, prefix: str, slashes: int) -> None:
        scan = {"op": "getPrefix", "ns": self._resources.index, "prefix": prefix, "keysOnly": True}
        while True:
            page = await self._kv._read({**scan, "limit": _KEYS_PER_READ})
            ids = [row["key"].split("/", slashes)[-1] for row in page["rows"]]
            for run_id, record in zip(ids, await self._read(self._resources.records, ids)):
                if run_id not in self._seen:
                    self._seen.add(run_id)
                    await self._check(run_id, record)
            if not page["truncated"]:
                return
            scan["after"] = page["nextAfter"]

    async def _check(self, run_id: str, record: Record | None) -> None:
        if record is None or not (is_open(record) or awaits_retry(record) or "input" in record):
            return
        uid, version = record["uid"], record["version"]
        assert uid is not None
        try:
            error = await self._replay(run_id, record, uid)
        except QueenError as failure:
            if failure.code != "journal_missing":
                raise
            # A restart between the reads purges the pages, and gives the run another uid.
            [current] = await self._read(self._resources.records, [run_id])
            if current is None or current["uid"] != uid:
                return await self._check(run_id, current)
            error = run_error("error", "a journal page is missing")
        if version is not None:  # A run that waits for its start time has none.
            self._report.checked += 1
            self._report.by_version[version] = self._report.by_version.get(version, 0) + 1
        if error:
            self._report.incompatible.append(IncompatibleRun(run_id, error))

    async def _replay(self, run_id: str, record: Record, uid: str) -> RunError | None:
        version = self._workflow.version if record["version"] is None else record["version"]
        reopened = record.copy()
        reopened["status"] = "running"
        if reason := needs_newer_worker(reopened, self._workflow.version):
            return run_error("version_too_new", reason)
        entries = await load_entries(self._read, self._resources, record)
        if "input" in record:
            entries = [
                cast(Entry, {"at": record["startAt"], "start": True, **record["input"]}),
                *entries,
            ]
        entries = await with_values(self._read, self._resources, uid, entries, self._decimals)
        with closing(Replay(self._workflow, run_id, version, self._decimals)) as replay:
            replay.restore(entries, record)
            if isinstance(replay.outcome, Restart):
                replay.refuse_changed_input(record["pending"])
            if isinstance(outcome := replay.outcome, Blocked):
                return outcome.error
            # A signal from the backlog blocks the run when it reaches the journal.
            names = (
                [each["name"] for each in record["backlog"]["ranges"]]
                if "backlog" in record
                else []
            )
            if any(map(self._workflow._mailbox.schemas.get, names)):
                async for entry in read_backlog(
                    self._read, self._resources, record, self._decimals
                ):
                    if error := replay.find_rejection(entry):
                        return error
        if "input" in record:
            error = outcome.error if isinstance(outcome, Ending) else None
            return error if error and error["code"] == "invalid_input" else None
        fails_again = isinstance(outcome, Ending) and outcome.error and "op" in outcome.error
        if is_open(record) or fails_again or recorded_retry(record, len(entries)):
            return None
        return run_error("mismatch", CHANGED_FAILURE)
