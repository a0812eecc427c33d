"""The records, journal entries and resources that all SDKs and tools share."""

import re
from typing import Any, Literal, NotRequired, TypeAlias, TypedDict

from .. import codec
from ..errors import PayloadError
from ..queues import Queue
from ..round_trip import encode_plain

RECORD_FORMAT = 1
GROUP = "workflow"
HINT_TTL = "1h"
# Leaves room for envelopes in the parsers of the broker and of every SDK.
MAX_DEPTH = 100
MAX_VALUE_BYTES = 32 << 10
MAX_ID_BYTES = 200
MAX_NAME_BYTES = 100
MAX_ERROR_BYTES = 1024
QUEUE_OPTIONS: dict[str, Any] = {
    "delivery_limit": 5,
    "retention_enabled": True,
    "completed_retention_seconds": 3600,
    "idle_partition_seconds": 3600,
}

_TEXT = re.compile(r"[^\0\ud800-\udfff]+")
_WORKFLOW_NAME = re.compile(r"[a-z0-9][a-z0-9_-]{0,47}")

Status: TypeAlias = Literal[
    "unstarted", "queued", "running", "blocked", "completed", "failed", "cancelled"
]


class RunError(TypedDict):
    """Why an operation or a run failed, or why a run is blocked."""

    code: str
    message: str
    op: NotRequired[str]


class PendingOperation(TypedDict):
    """An operation that has not ended. Times are milliseconds since 1970."""

    since: int
    until: NotRequired[int]
    failures: NotRequired[int]
    error: NotRequired[RunError]
    child: NotRequired[str]


class Parent(TypedDict):
    """The `call` that a child's result ends."""

    workflow: str
    id: str
    uid: str
    op: str


class Entry(TypedDict, total=False):
    """An event in a journal. It has `at`, and one of `start`, `signal`, `cancel` and `op`."""

    at: int
    start: bool
    # With `start`: the number of entries that a restart has carried over.
    carried: int
    signal: str
    cancel: bool
    op: str
    value: Any
    error: RunError
    shouldRestart: bool


class Record(TypedDict):
    """The state of a run."""

    format: int
    uid: str | None
    status: Status
    version: int | None
    parent: Parent | None
    pending: dict[str, PendingOperation]
    pages: int
    tail: list[Entry]
    resultLease: str | None
    cancelled: bool
    error: RunError | None
    startedAt: int | None
    endedAt: int | None
    retries: NotRequired[int]
    value: NotRequired[Any]


class Resources:
    """The queue and the KV namespaces of one workflow."""

    def __init__(self, workflow: str) -> None:
        self.records = f"wf.{workflow}"
        self.journal = f"wf.{workflow}.journal"
        self.index = f"wf.{workflow}.index"
        self.hints = f"wf.{workflow}.cancel"
        self.queue: Queue[Any] = Queue(self.records, **QUEUE_OPTIONS)


def new_record(status: Status) -> Record:
    """The record of a run before its first turn."""
    return Record(
        format=RECORD_FORMAT,
        uid=None,
        status=status,
        version=None,
        parent=None,
        pending={},
        pages=0,
        tail=[],
        resultLease=None,
        cancelled=False,
        error=None,
        startedAt=None,
        endedAt=None,
    )


def is_open(record: Record) -> bool:
    """Whether the run has started and not ended."""
    return record["status"] in ("running", "blocked")


def has_ended(record: Record) -> bool:
    """Whether the status is final."""
    return record["status"] in ("completed", "failed", "cancelled")


def needs_newer_worker(record: Record, version: int) -> str | None:
    """Why code of this version must leave the run to another worker, if it must."""
    if record["format"] > RECORD_FORMAT:
        return f"the run has record format {record['format']}, which needs a newer SDK"
    if has_ended(record) or (record["version"] or 0) <= version:
        return None
    return f"the run has version {record['version']}, but this code has version {version}"


def byte_size(value: object) -> int:
    """The size as compact JSON."""
    return len(codec.encode(value))


def is_too_deep(encoded: bytes, envelope: int = 0) -> bool:
    """The outermost `envelope` levels of the JSON text do not count."""
    if encoded.count(b"[") + encoded.count(b"{") <= MAX_DEPTH:
        return False
    outside_strings = b"".join(re.sub(rb"\\.", b"", encoded).split(b'"')[::2])
    depth = -envelope
    for bracket in re.sub(rb"[^][{}]+", b"", outside_strings):
        depth += 1 if bracket in b"[{" else -1
        if depth > MAX_DEPTH:
            return True
    return False


def check_value(encoded: bytes, subject: str) -> bytes:
    """Returns an input, signal or result if a journal can hold it."""
    if is_too_deep(encoded):
        raise PayloadError(f"{subject} is nested more than {MAX_DEPTH} levels deep", "too_large")
    if len(encoded) > MAX_VALUE_BYTES:
        raise PayloadError(
            f"{subject} has {len(encoded)} bytes, but the limit is {MAX_VALUE_BYTES}; "
            "store it elsewhere and pass a reference",
            "too_large",
        )
    return encoded


def to_stored(value: object, subject: str, decimals: bool) -> Any:
    """A copy of the value as a replay will see it. Raises `PayloadError`."""
    return codec.decode(check_value(encode_plain(value), subject), decimals)


def is_text(value: object, max_bytes: int = MAX_ID_BYTES) -> bool:
    """Whether the value can be part of a key."""
    valid = isinstance(value, str) and _TEXT.fullmatch(value) and len(value.encode()) <= max_bytes
    return bool(valid)


def is_signal_name(name: object) -> bool:
    """The id of a `receive` joins its names with a bar."""
    return is_text(name, MAX_NAME_BYTES) and "|" not in str(name)


def is_workflow_name(name: object) -> bool:
    """Whether the name yields valid namespaces."""
    return isinstance(name, str) and bool(_WORKFLOW_NAME.fullmatch(name))
