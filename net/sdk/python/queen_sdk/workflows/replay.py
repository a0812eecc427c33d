"""One call of a workflow's code, driven by journal entries."""

import asyncio
from collections.abc import Collection, Sequence
from typing import Any

from .. import codec
from ..errors import PayloadError
from ..session import replaying
from .context import WorkflowContext
from .definition import Workflow
from .errors import StepFailed, Suspended, run_error
from .formats import Entry
from .loop import ReplayLoop
from .operations import OperationRequest, OperationTable
from .outcomes import Blocked, Ending, RunOutcome, outcome_of_error, outcome_of_value

_MAX_PENDING = 128
# A loop with a bare `except` would catch `Suspended` forever, and hang the worker.
_MAX_SUSPENSIONS = 1000
_STRAY_AWAIT = "the code awaits something other than a ctx operation; move I/O into ctx.run"


class Replay:
    """Does no I/O and executes no function. Its owner must `close` it."""

    def __init__(
        self, workflow: Workflow[Any, Any], run_id: str, version: int, decimals: bool = False
    ) -> None:
        self._loop = ReplayLoop()
        self.workflow = workflow
        self.decimals = decimals
        self.operations = OperationTable(self._loop.as_asyncio)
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
        count = len(self.operations.open)
        if self._outcome or 0 < count <= _MAX_PENDING:
            return self._outcome
        if count == 0:
            return Blocked(run_error("idle", _STRAY_AWAIT))
        text = f"{count} operations are pending, but the limit is {_MAX_PENDING}"
        return Blocked(run_error("error", f"{text}; start them in batches"))

    @property
    def carried_entries(self) -> list[Entry]:
        """What a restart must keep."""
        return self.operations.unconsumed_signals + self._missed

    def restore(self, entries: Sequence[Entry], pending: Collection[str]) -> None:
        """Brings the code to the state of a stored run."""
        if self._version < (oldest := self.workflow.oldest_version):
            text = f"the run has version {self._version}, but oldest_version is {oldest}"
            return self._block("version_too_old", text)
        self.deliver(entries, is_new=not pending and not any("op" in entry for entry in entries))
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

    def request(self, name: str, request: OperationRequest) -> asyncio.Future[Any]:
        """Opens an operation for the code."""
        if self._closed:
            self._suspensions += 1
            if self._suspensions <= _MAX_SUSPENSIONS:
                raise Suspended
            return self._loop.create_future()
        if not replaying.get():
            raise TypeError(f"ctx.{request.kind}() cannot be called inside a function of ctx.run")
        return self.operations.add(name, request)

    def close(self) -> None:
        """Unwinds the suspended code. The outcome and the operations are invalid afterwards."""
        self._closed = True
        self._loop.unwind()

    def _parse(self, entry: Entry) -> Any:
        value = entry.get("value")
        if isinstance(value, (dict, list)):  # The code must not be able to change its journal.
            value = codec.decode(codec.encode(value), self.decimals)
        if "signal" in entry:
            return self.workflow._mailbox.signal(entry["signal"]).parse(value)
        return self.workflow._mailbox.input.parse(value) if "start" in entry else value

    def _apply(self, entry: Entry, value: Any) -> None:
        self.should_restart |= "shouldRestart" in entry
        if op := entry.get("op"):
            self._expect_requested(op)
        elif "signal" in entry:
            self.operations.add_signal(entry, value)
        elif "cancel" in entry and self._outcome:
            self._missed.append(entry)
        if self._outcome or (op and op not in self.operations.open):
            return
        self.now_ms = entry["at"]
        if op:
            error = entry.get("error")
            self.operations.end(op, value, StepFailed(op, error) if error else None)
        elif "cancel" in entry:
            self.operations.cancel_all()
        elif "start" in entry:
            self._loop.create_task(self._call(value))

    def _run_until_idle(self) -> None:
        while self._loop.run_until_idle():
            if self._outcome or not self.operations.match_signal():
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
            self._block("mismatch", f'the code did not request "{op}"')

    def _block(self, code: str, reason: BaseException | str) -> None:
        """The first reason stays, because later ones follow from it."""
        if not isinstance(self._outcome, Blocked):
            self._outcome = Blocked(run_error(code, reason))
