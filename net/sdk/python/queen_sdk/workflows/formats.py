"""The records, journal entries and resources that all SDKs and tools share."""

import json
import re
from datetime import datetime, timedelta, timezone
from typing import Any, Literal, NotRequired, TypeAlias, TypedDict

from .. import codec
from ..errors import PayloadError
from ..queues import Queue
from ..round_trip import encode_plain

# The newest format. A record gets the lowest one whose workers handle it correctly.
RECORD_FORMAT = 3
GROUP = "workflow"
# Lets a run use `step.key` after a restore. The code never receives it.
ACCEPT_KEYS_SIGNAL = "queen:accept-keys"
# The entry that marks the proper place of an `early` signal. The code never receives it.
IN_ORDER_SIGNAL = "queen:in-order"
# From this patch on, an abandoned `receive` takes no signal.
ABANDONMENT_PATCH = "queen:abandoned-receive"
# From this patch on, a `TaskGroup` lets its tasks finish their exempt operations.
TASK_GROUP_PATCH = "queen:task-group"
# From this patch on, the error of a `TaskGroup` is also an instance of its members' class.
ERROR_GROUP_PATCH = "queen:error-group"
# From this patch on, a waiting signal does not overtake a date that passed before it arrived.
LATE_SIGNAL_PATCH = "queen:late-signal"
# From this patch on, a `ctx.race` raises a `TypeError` for the loser of another race.
LOST_RACE_PATCH = "queen:lost-race"
# From this patch on, the sets that `asyncio.wait` returns are in the order of creation.
WAIT_ORDER_PATCH = "queen:wait-order"
SDK_PATCHES = (
    ABANDONMENT_PATCH,
    TASK_GROUP_PATCH,
    ERROR_GROUP_PATCH,
    LATE_SIGNAL_PATCH,
    LOST_RACE_PATCH,
    WAIT_ORDER_PATCH,
)
# Leaves room for envelopes in the parsers of the broker and of every SDK.
MAX_DEPTH = 100
MAX_VALUE_BYTES = 2 << 20
# A larger value is stored in chunks.
MAX_INLINE_BYTES = 32 << 10
# Of a timed or scheduled start. A schedule's input must fit its timer.
MAX_TIMED_INPUT_BYTES = 1_000_000
MAX_PENDING = 128
# How long a key in `seen` is kept: 14 days, and an hour for the error in a worker's clock.
MARK_SECONDS = 14 * 86_400 + 3600
MAX_ID_BYTES = 200
MAX_NAME_BYTES = 100
MAX_ERROR_BYTES = 1024
# For a run without a recorded retry, whose code does not fail in a function any more.
CHANGED_FAILURE = (
    "a retry has no effect, because the run failed under an SDK before 0.11.0 and its code no "
    "longer fails in the same way; retry it with the code under which it failed"
)
QUEUE_OPTIONS: dict[str, Any] = {
    "retry_limit": 3,  # A turn that keeps failing must not block a cancellation behind it.
    "delivery_limit": 5,
    "retention_enabled": True,
    "completed_retention_seconds": 3600,
    "idle_partition_seconds": 3600,
}

_EPOCH = datetime.fromtimestamp(0, timezone.utc)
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
    # The exception's class, its own `code` or `errno`, and the innermost frames.
    name: NotRequired[str]
    errorCode: NotRequired[str]
    stack: NotRequired[str]


class FailedAttempt(TypedDict):
    """An attempt that failed at `at`, after `ms` milliseconds."""

    at: int
    ms: NotRequired[int]
    error: RunError


class Verdict(TypedDict, total=False):
    """How an attempt ended. With `delayMs`, the function is retried."""

    value: Any
    error: RunError
    failures: int
    delayMs: int
    ms: int
    # Nothing counts, and the function executes again.
    discarded: Literal["aborted", "rejected", "ambiguous_key"]


class StoredValue(TypedDict):
    """Where the chunks of a large value are."""

    ref: str
    chunks: int
    bytes: int


class BacklogRange(TypedDict):
    """The numbers of the signals with one name that wait outside the journal, without `end`."""

    name: str
    first: int
    end: int
    # How many of the first ones are in the journal already.
    early: NotRequired[int]


class RepliedTo(TypedDict):
    """The requests whose replies are stored."""

    uid: str | None
    count: int
    # One bit per journal position, in base64.
    bits: str


class Backlog(TypedDict):
    """`arrivals` numbers the waiting signals of all names."""

    arrivals: int
    ranges: list[BacklogRange]
    # The requests with a lower arrival number have got `RunEnded`.
    endedBelow: NotRequired[int]
    # It began before a backdated start, so its names are limited by their size.
    backdated: NotRequired[bool]


class PendingOperation(TypedDict):
    """An operation that has not ended. Times are milliseconds since 1970."""

    since: int
    until: NotRequired[int]
    failures: NotRequired[int]
    error: NotRequired[RunError]
    child: NotRequired[str]
    # False if a cancellation of the run does not reach this child.
    cancellable: NotRequired[bool]
    # When the child loses its `ctx.race` to a timer.
    deadline: NotRequired[int]
    # The child has been cancelled. It is in its grace period while it has `until`.
    cancelled: NotRequired[bool]
    # After a restore: the function was pending at the restored moment, or waits for consent.
    key: NotRequired[Literal["kept", "awaited"]]
    attempts: NotRequired[list[FailedAttempt]]
    # Present while the function executes outside a turn.
    task: NotRequired[str]
    # The code no longer waits for the task, but it has committed, and its result follows.
    reported: NotRequired[bool]
    # How often the worker of that task has disappeared.
    crashes: NotRequired[int]
    # The sleep is due, but may be the deadline of a function that is being retried.
    postponed: NotRequired[bool]
    # Its timer was set after `until`, so the time of that timer's message does not count.
    overdue: NotRequired[bool]
    # The function must execute within a turn.
    held: NotRequired[bool]


class Parent(TypedDict):
    """The `call` that a child's result ends."""

    workflow: str
    id: str
    uid: str
    op: str
    # The parent's uid with its origin in place of the message id.
    origin: NotRequired[str]
    # What the chain had passed when it started the run.
    trail: NotRequired[str]
    # The trace context of the parent's turns.
    traceparent: NotRequired[str]


class Entry(TypedDict, total=False):
    """An event. It has `at`, and one of `start`, `signal`, `cancel`, `retry` and `op`."""

    at: int
    start: bool
    # With `start`: the number of entries that a restart has carried over.
    carried: int
    # For the input of a postponed start: the workflow's schema has accepted it.
    accepted: bool
    signal: str
    cancel: bool
    # With `cancel`: operations of every kind can be exempt, and not only functions.
    spares: bool
    op: str
    # With `op`: a map's item has succeeded during a cancellation, and its map still raises.
    late: bool
    value: Any
    error: RunError
    shouldRestart: bool
    stored: StoredValue
    replyTo: str
    # When the signal arrived, if that was before `at`.
    arrivedAt: int
    # The arrival number of a signal that has left the backlog early, for an abandoned `receive`.
    early: int
    # The first 128 of the functions whose failures no longer count, and the position of the first.
    retry: list[str]
    retryFrom: int
    # The positions from there on whose failures still count.
    keptFailures: list[int]
    # Only within a replay: it stands for such a failure of this function.
    retried: str
    # With `retry`: the positions of the requests whose callers got `RunEnded`.
    endedRequests: list[int]
    # Only within a replay: the `replyTo` and the position of each.
    refused: list[tuple[str, int]]
    ms: int
    attempts: list[FailedAttempt]
    # Random, so that it identifies the journal up to this entry.
    mark: str


class Numbering(TypedDict):
    """Which tasks had got which operation ids at a journal position, under a version of Python."""

    python: str
    uid: str | None
    position: int
    digest: int


class NextRetry(TypedDict):
    """What a retry appends, if the journal still ends there. Newer code might catch the failure."""

    uid: str
    position: int
    entry: Entry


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
    # The lease under which a run that is about to fail has terminated its children.
    terminationLease: NotRequired[str]
    value: NotRequired[Any]
    stored: NotRequired[StoredValue]
    progress: NotRequired[Any]
    # What the start shares with its repeats after a restore. See docs/api/identity.md.
    origin: NotRequired[str]
    # What the chain had passed when it started the run.
    trail: NotRequired[str]
    # The run needs format 2 for the rest of its life.
    extended: NotRequired[bool]
    # The journal needs a worker that knows this format.
    minFormat: NotRequired[int]
    # With `cancelled`, these two store a `Cancellation`.
    cancelling: NotRequired[bool]
    cancelPending: NotRequired[bool]
    # The run has started a child, which may outlive it.
    hasChildren: NotRequired[bool]
    # The run was terminated after its end, which stops its descendants.
    terminated: NotRequired[bool]
    backlog: NotRequired[Backlog]
    # The requests that the code had received when it failed. A retry can still complete them.
    heldRequests: NotRequired[list[str]]
    # The requests that the code has received, and that have no reply yet. True if too many.
    receivedRequests: NotRequired[list[str] | Literal[True]]
    nextRetry: NotRequired[NextRetry]
    # The schedule that has started the run, unless it allows overlap.
    schedule: NotRequired[str]
    # When the latest retry committed, in the format of a message's `createdAt`.
    retriedAt: NotRequired[str]
    # How many retries the workers have taken up.
    reopened: NotRequired[int]
    numbering: NotRequired[Numbering]
    # A patch's name, the entry from which it applies, and the calls after that entry that it skips.
    # That count is present, also as 0, if earlier calls got False.
    patches: NotRequired[list[list[Any]]]
    # While blocked: the position of the first entry that the run has not acted on.
    blockedAt: NotRequired[int]
    # The lowest version of code that knows the patches.
    patchVersion: NotRequired[int]
    # The number of the code's replies that are stored.
    replied: NotRequired[int]
    repliedTo: NotRequired[RepliedTo]
    # Why a failed run cannot be retried.
    noRetry: NotRequired[str]
    # When a queued run starts.
    startAt: NotRequired[int]
    # The `transactionId` of the start that a client has pushed with this queued record.
    startId: NotRequired[str]
    # This queued record has replaced that of an ended run.
    again: NotRequired[bool]
    # How many ended runs with this id have been replaced.
    generation: NotRequired[int]
    # The chunks of the input, until `startAt`.
    input: NotRequired[Entry]
    # The key version with which a client queued the run. An older hint is not meant for it.
    queuedVersion: NotRequired[int]
    # A hint from before the run has been deleted, and its messages may still come.
    hadStaleHint: NotRequired[bool]
    # When a client queued the run. A turn that precedes the start's stores it.
    queuedAt: NotRequired[str]
    # The run was due in the turn of its start, so it begins at `startAt` however late its timer is.
    backdated: NotRequired[bool]
    # The partition id and offset of the latest signal or timed start that the run has handled.
    handledThrough: NotRequired[tuple[str, int]]
    # The record accounts for every restore up to this time.
    checkedAt: NotRequired[int]
    # A restore may have lost some of the run's calls, so `step.key` needs consent.
    ambiguousKeys: NotRequired[bool]
    # That consent was given, so the inbox may skip a round of a loop that it has applied.
    consented: NotRequired[bool]
    # Its ready functions wait for a worker's capacity, and no `continue` is under way.
    parked: NotRequired[bool]


class Resources:
    """The queue and the KV namespaces of one workflow."""

    def __init__(self, workflow: str) -> None:
        self.records = f"wf.{workflow}"
        self.journal = f"wf.{workflow}.journal"
        self.index = f"wf.{workflow}.index"
        self.hints = f"wf.{workflow}.cancel"
        self.tasks = f"wf.{workflow}.tasks"
        self.values = f"wf.{workflow}.values"
        self.replies = f"wf.{workflow}.replies"
        self.schedules = f"wf.{workflow}.schedules"
        self.restarts = f"wf.{workflow}.restarts"
        self.probe = f"wf.{workflow}.probe"
        self.seen = f"wf.{workflow}.seen"
        self.queue: Queue[Any] = Queue(self.records, **QUEUE_OPTIONS)


def new_record(status: Status) -> Record:
    """The record of a run before its first turn."""
    return Record(
        format=1,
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


def queued_record(input_bytes: int, at: int | None, previous: Record | None) -> Record:
    """The record that accompanies a start. `previous` holds early signals, or an ended run."""
    record = previous.copy() if previous and not has_ended(previous) else new_record("queued")
    record["status"] = "queued"
    if previous and has_ended(previous):
        record["again"], record["generation"] = True, previous.get("generation", 0) + 1
        if "schedule" in previous:
            record["schedule"] = previous["schedule"]
    if at is not None:
        record["startAt"] = at
    if at is not None or "again" in record or input_bytes > MAX_INLINE_BYTES:
        record["format"] = 2
    return record


def is_open(record: Record) -> bool:
    """Whether the run has started and not ended."""
    return record["status"] in ("running", "blocked")


def has_ended(record: Record) -> bool:
    """Whether the status is final."""
    return record["status"] in ("completed", "failed", "cancelled")


def awaits_retry(record: Record) -> bool:
    """Whether it is a failed run that `retry` would reopen."""
    in_function = record["error"] is not None and record["error"]["code"] == "step_failed"
    return in_function and not (record["parent"] or "noRetry" in record)


def recorded_retry(record: Record, journal_length: int) -> Entry | None:
    """An older worker records none, and leaves an outdated one in place."""
    retry = record.get("nextRetry")
    if retry and (retry["uid"], retry["position"]) == (record["uid"], journal_length):
        return retry["entry"]
    return None


def early_signals_key(run_id: str) -> str:
    """The key in `seen` that outlasts an unstarted record by `MARK_SECONDS`, with its signals."""
    return f"early/{run_id}"


def end_key(run_id: str) -> str:
    """The key in `seen` that outlasts the record of an ended run by `MARK_SECONDS`."""
    return f"ended/{run_id}"


def first_uid_of(uid: str) -> str:
    """The uid before any restart."""
    return uid.partition(".")[0]


def required_format(record: Record) -> int:
    """The lowest format whose workers handle the record correctly."""
    pending, is_draining = record["pending"].values(), "cancelling" in record
    has_task = lacks_timer = False
    for each in pending:
        has_task |= "task" in each
        # Format 2 expects a timer for every child that it has cancelled and waits for.
        if "child" in each and "until" not in each:
            lacks_timer |= is_draining or "cancelled" in each
    needs_three = (
        "minFormat" in record
        or "ambiguousKeys" in record
        or ("cancelPending" in record and record["status"] != "blocked")
        or len(pending) > MAX_PENDING
        or lacks_timer
    )
    if needs_three and (not has_ended(record) or awaits_retry(record)):
        return 3
    has_backlog = "backlog" in record and record["backlog"]["ranges"]
    if "extended" in record or has_backlog or is_draining or has_task or awaits_retry(record):
        return 2
    # The client has chosen the format that the start needs.
    return record["format"] if record["status"] == "queued" else 1


def needs_newer_worker(record: Record, version: int) -> str | None:
    """Why code of this version must leave the run to another worker, if it must."""
    if record["format"] > RECORD_FORMAT:
        return f"the run has record format {record['format']}, which needs a newer SDK"
    needed = record.get("patchVersion") or record["version"] or 0
    if has_ended(record) or needed <= version:
        return None
    return f"the run has version {needed}, but this code has version {version}"


def to_epoch_ms(time: datetime, subject: str = "a time") -> int:
    """Milliseconds since 1970, and 0 for an earlier time."""
    if not isinstance(time, datetime) or time.tzinfo is None:
        raise ValueError(f"{subject} must be a datetime with a time zone")
    return max(0, (time - _EPOCH) // timedelta(milliseconds=1))


def quoted(name: str) -> str:
    """For a name in an error message or a log line."""
    return json.dumps(name, ensure_ascii=False)


def truncated(text: str, max_bytes: int) -> str:
    """The longest prefix that fits, without unpaired surrogates."""
    return text.encode(errors="replace")[:max_bytes].decode(errors="ignore")


def byte_size(value: object) -> int:
    """The size as compact JSON."""
    return len(codec.encode(value))


def is_small(value: object) -> bool:
    """Whether the value is a scalar that JSON keeps as it is, and that is far below every limit."""
    if type(value) is str:
        return len(value) < 100 and value.isascii()
    return value is None or type(value) is bool or (type(value) is int and abs(value) < 1 << 53)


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


def check_value(encoded: bytes, subject: str, max_bytes: int = MAX_VALUE_BYTES) -> bytes:
    """Returns an input, signal or result if a journal can hold it."""
    if is_too_deep(encoded):
        raise PayloadError(f"{subject} is nested more than {MAX_DEPTH} levels deep", "too_large")
    if len(encoded) > max_bytes:
        raise PayloadError(
            f"{subject} has {len(encoded)} bytes, but the limit is {max_bytes}; "
            "store it elsewhere and pass a reference",
            "too_large",
        )
    return encoded


def to_stored(value: object, subject: str, decimals: bool, max_bytes: int = MAX_VALUE_BYTES) -> Any:
    """A copy of the value as a replay will see it. Raises `PayloadError`."""
    if is_small(value):
        return value
    return codec.decode(check_value(encode_plain(value), subject, max_bytes), decimals)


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
