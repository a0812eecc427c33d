"""One call of a workflow's code, driven by journal entries."""

import asyncio
from collections.abc import Sequence
from typing import Any

from .. import codec
from ..errors import PayloadError
from ..session import replaying
from .context import WorkflowContext
from .definition import Workflow
from .errors import StepFailed, Suspended, run_error
from .formats import ABANDONMENT_PATCH, IN_ORDER_SIGNAL, Entry, Record, quoted
from .loop import ReplayLoop
from .operation import Call, Map, OperationRequest
from .operations import OperationTable
from .outcomes import Blocked, Ending, RunOutcome, outcome_of_error, outcome_of_value
from .requests import Requests, require_workflow_code

_MAX_PATCHES = 50
# A loop with a bare `except` would catch `Suspended` forever, and hang the worker.
_MAX_SUSPENSIONS = 1000
_STRAY_AWAIT = "the code awaits something other than a ctx operation; move I/O into ctx.run"


def _without_retried(entries: Sequence[Entry]) -> Sequence[Entry]:
    """Replaces the failures that a later `retry` entry has dropped."""
    kept, first = list(entries), len(entries)
    for position, entry in reversed(list(enumerate(entries))):
        first = min(first, entry.get("retryFrom", first))
        if position >= first and "error" in entry and entry["op"].startswith("run:"):
            advice = entry.get("shouldRestart", False)
            kept[position] = Entry(at=entry["at"], shouldRestart=advice, retried=entry["op"])
    return kept


class Replay:
    """Does no I/O and executes no function. Its owner must `close` it."""

    def __init__(
        self, workflow: Workflow[Any, Any], run_id: str, version: int, decimals: bool = False
    ) -> None:
        self._loop = ReplayLoop(run_id)
        self.workflow = workflow
        self.decimals = decimals
        self.operations = OperationTable(self._loop)
        self.requests = Requests(decimals)
        # By name, the position of the entry from which each patch applies.
        self.patches: dict[str, int] = {}
        # The latest progress, if the code has set one.
        self.progress: tuple[Any, ...] = ()
        self.cancelled = False
        # The functions that have failed since the code last requested an operation.
        self.latest_failures: list[str] = []
        # The position of the first of them.
        self.failures_from = 0
        self._failed_beside_child = False
        # Nothing has followed from the entries at this position and later.
        self.first_new = 0
        self.now_ms = 0
        self.should_restart = False
        # What the code raised, for its traceback.
        self.exception: BaseException | None = None
        self._run_id = run_id
        self._version = version
        self._outcome: RunOutcome | None = None
        # A cancellation that arrived after the code had ended.
        self._missed: list[Entry] = []
        self._closed = False
        self._suspensions = 0

    @property
    def outcome(self) -> RunOutcome | None:
        """None while the code waits for its operations."""
        if self._outcome or self.operations.open:
            return self._outcome
        return Blocked(run_error("idle", _STRAY_AWAIT))

    @property
    def carried_entries(self) -> list[Entry]:
        """What a restart must keep."""
        return self.operations.signals.unconsumed + self._missed

    def retry_obstacle(self, op: str) -> str | None:
        """Why the run could not continue if the failure of `op` were dropped."""
        if not op.startswith("run:"):
            return "the operation that failed is a child"
        if op not in self.latest_failures:
            return "its code went on after the failure, and may have compensated"
        return "it had an open child when it failed" if self._failed_beside_child else None

    def restore(self, entries: Sequence[Entry], record: Record) -> None:
        """Brings the code to the state of a stored run. It has not seen `entries` yet."""
        pending = record["pending"]
        last_result = max((i for i, entry in enumerate(entries) if "op" in entry), default=-1)
        is_retried = bool(entries) and "retry" in entries[-1]
        has_acted = pending or record["cancelled"] or "cancelling" in record or is_retried
        self.first_new = self.operations.position + 1 + (len(entries) if has_acted else last_result)
        if "blockedAt" in record and record["status"] == "blocked":
            results = (i for i, each in enumerate(entries) if each.get("op", "").startswith("run:"))
            self.first_new = max(
                record["blockedAt"], self.operations.position + 1 + max(results, default=-1)
            )
        self.patches = {name: position for name, position in record.get("patches", ())}
        if self._version < (oldest := self.workflow.oldest_version):
            text = f"the run has version {self._version}, but oldest_version is {oldest}"
            return self._block("version_too_old", text)
        if entries:
            self.deliver(_without_retried(entries), is_new=not pending and last_result < 0)
        for op in pending:
            self._expect_requested(op)

    def deliver(self, entries: Sequence[Entry], is_new: bool = False) -> None:
        """Runs the code until it is idle after each entry. A new run has done nothing yet."""
        with self._loop.entered():
            for entry in entries:
                if isinstance(self._outcome, Blocked):
                    return
                try:
                    value = self._parse(entry)
                except PayloadError as error:
                    # A schema that has become stricter must not fail runs that are under way.
                    if not (is_new and "start" in entry):
                        return self._block("error", error)
                    self._outcome = Ending("failed", run_error("invalid_input", error))
                    return
                self._apply(entry, value)
                self._run_until_idle()

    def request(self, name: str, request: OperationRequest | Map) -> asyncio.Future[Any]:
        """Opens an operation for the code."""
        if self._closed:
            self._suspensions += 1
            if self._suspensions <= _MAX_SUSPENSIONS:
                raise Suspended
            return self._loop.create_future()
        require_workflow_code(f"ctx.{request.kind}()")
        kind = "run" if isinstance(request, Map) else request.kind
        if ambiguity := self._loop.completion_order.find_ambiguity(kind, name):
            self._block("error", ambiguity)
        if not self._outcome and self.latest_failures:
            self.latest_failures, self._failed_beside_child = [], False
        return self.operations.add(name, request)

    def set_progress(self, progress: Any) -> None:
        """See `WorkflowContext`."""
        require_workflow_code("ctx.set_progress()")
        self.progress = (progress,)

    def patched(self, name: str) -> bool:
        """See `WorkflowContext`."""
        require_workflow_code("ctx.patched()")
        if name not in self.patches and len(self.patches) >= _MAX_PATCHES:
            raise ValueError(f"a run has at most {_MAX_PATCHES} patches between restarts")
        return self._applies(name)

    def _skips_abandoned(self) -> bool:
        return self._applies(ABANDONMENT_PATCH)

    def _applies(self, name: str) -> bool:
        if name in self.patches:
            return self.patches[name] <= self.operations.position
        if self.operations.position < self.first_new:
            return False
        self.patches[name] = self.operations.position
        return True

    def close(self) -> None:
        """Unwinds the suspended code. The outcome and the operations are invalid afterwards."""
        self._closed = True
        self._loop.unwind()

    def _parse(self, entry: Entry) -> Any:
        value = entry.get("value")
        if isinstance(value, (dict, list)):  # The code must not be able to change its journal.
            value = codec.decode(codec.encode(value), self.decimals)
        if "signal" in entry and entry["signal"] != IN_ORDER_SIGNAL:
            return self.workflow._mailbox.signal(entry["signal"]).parse(value)
        return self.workflow._mailbox.input.parse(value) if "start" in entry else value

    def _apply(self, entry: Entry, value: Any) -> None:
        self.should_restart |= entry.get("shouldRestart", False)
        self.operations.position += 1
        if op := entry.get("op"):
            self._expect_requested(op)
            if "error" in entry and op.startswith("run:"):
                if not self.latest_failures:
                    self.failures_from = self.operations.position
                self.latest_failures.append(op)
                active = self.operations.active
                self._failed_beside_child |= any(isinstance(each, Call) for _, each in active)
        elif entry.get("signal") == IN_ORDER_SIGNAL:
            self.operations.signals.put_in_order(value)
        elif "signal" in entry:
            self.operations.signals.add_signal(entry, self.requests.to_signal(entry, value))
        elif "cancel" in entry and self._outcome:
            self._missed.append(entry)
        if self._outcome or (op and op not in self.operations.open):
            return
        self.now_ms = entry["at"]
        if op:
            error = entry.get("error")
            self.operations.end(op, value, StepFailed(op, error) if error else None)
        elif "cancel" in entry:
            self.cancelled = True
            self.operations.cancel_all()
        elif "start" in entry:
            self._loop.create_task(self._call(value))
        elif "retried" in entry:
            self.operations.skip_failure(entry["retried"])
        for retried in entry.get("retry", ()):
            self.operations.renew_deadline(retried, self.now_ms)

    def _run_until_idle(self) -> None:
        while self._loop.run_until_idle():
            if self._outcome or not self.operations.signals.match(self._skips_abandoned):
                return
        self._block("error", "the code polls without awaiting a ctx operation")

    async def _call(self, input: Any) -> None:
        replaying.set(True)
        ctx = WorkflowContext(self, self._run_id, self._version)
        try:
            outcome = outcome_of_value(await self.workflow._code(ctx, input), self.decimals)
        except KeyboardInterrupt:
            raise
        except BaseException as error:
            if self._closed:
                return
            self.exception, outcome = error, outcome_of_error(error)
        self._outcome = self._outcome or outcome

    def _expect_requested(self, op: str) -> None:
        if not self.operations.was_requested(op):
            self._block("mismatch", f"the code did not request {quoted(op)}")

    def _block(self, code: str, reason: BaseException | str) -> None:
        """The first reason stays, because later ones follow from it."""
        if not isinstance(self._outcome, Blocked):
            self._outcome = Blocked(run_error(code, reason))
