"""One call of a workflow's code, driven by journal entries."""

import asyncio
import sys
from collections.abc import Callable, Container, Sequence
from typing import Any, cast

from .. import codec
from ..errors import PayloadError, is_invalid_payload
from ..session import replaying
from .context import WorkflowContext
from .definition import Workflow
from .error_groups import unify_task_groups
from .errors import Cancelled, StepFailed, Suspended, run_error
from .failures import Failure, Failures, without_retried
from .formats import ERROR_GROUP_PATCH, IN_ORDER_SIGNAL, Entry, Numbering, Record, quoted
from .formats import MAX_PENDING, TASK_GROUP_PATCH, RunError
from .loop import Observed, ReplayLoop
from .numbering import NumberingDigest, find_python_change
from .operation import Call, Function, Map, OperationRequest
from .operations import OperationTable
from .outcomes import Blocked, Ending, Restart, RunOutcome, outcome_of_error, outcome_of_value
from .patches import Patches, describe_ambiguity
from .requests import Requests, require_workflow_code
from .run_inputs import RunInputs
from .schemas import parse_accepted, pin_defaults, report_changes, restore_input_form, stored_input
from .stop import cancellation_of
from .wait_order import order_waits

_MAX_PATCHES = 50
# A loop with a bare `except` would catch `Suspended` forever, and hang the worker.
_MAX_SUSPENSIONS = 1000
_REJECTED_AGAIN = (
    "a schema rejects a value that the run has accepted; remove the checks that are new or depend "
    "on the time"
)
_STRAY_AWAIT = "the code awaits something other than a ctx operation; move I/O into ctx.run"
_WAITS_AFTER_CANCEL = (
    "the run was cancelled, but the code still waits for something that is no ctx operation, such "
    "as an event that a signal handler sets; await that handler too, so that its Cancelled reaches "
    "the code, or terminate the run"
)
_OUTDATED_RESTART = (
    "the value of ctx.restart() has changed since that call, and a restart loses the change; call "
    "ctx.restart() after the last await, outside the try block"
)
_UNRETURNED_RESTART = (
    "the code calls ctx.restart() without returning its result, which would complete the run; "
    "write return ctx.restart()"
)


def _describe_rejection(error: PayloadError) -> PayloadError | str:
    return f"{_REJECTED_AGAIN}: {error}" if is_invalid_payload(error) else error


class Replay:
    """Does no I/O and executes no function. Its owner must `close` it."""

    def __init__(
        self, workflow: Workflow[Any, Any], run_id: str, version: int, decimals: bool = False
    ) -> None:
        self._loop = ReplayLoop(run_id)
        self._loop.defers_abort, self._loop.applies = self._defers_abort, self._applies
        unify_task_groups()
        order_waits()
        self.workflow = workflow
        self.decimals = decimals
        self.operations = OperationTable(self._loop)
        self.requests = Requests(decimals)
        self.patches = Patches()
        self.numbering = NumberingDigest()
        # The latest `restore` had to assume that an older SDK ran on this version of Python.
        self.assumes_python = False
        # The latest progress, if the code has set one.
        self.progress: tuple[Any, ...] = ()
        # A `cancel` entry that the code is not known to have received.
        self.unreceived_cancel: Entry | None = None
        # The position of the latest `cancel` entry that was applied.
        self._cancel_position: int | None = None
        # False after the cancellation of an older SDK, whose runs must replay as they did.
        self._is_cancelled = False
        self.failures = Failures()
        self._replies_before_failures = 0
        self._failed_beside_child = False
        # The first entry that no turn has acted on. From there on, the code may take a new path.
        self.first_new = 0
        # The stored run has failed, so its code must come to the same end.
        self._has_failed = False
        # How many signals the code had received when it last called `ctx.restart`.
        self._signals_at_restart: int | None = None
        # The journal's position and the open operations at that call.
        self._position_at_restart = 0
        self._open_at_restart: Container[str] = ()
        # Why the restart's value may be outdated.
        self._restart_warning: str | None = None
        # An error since that call may have discarded its result.
        self._has_error_since_restart = False
        # A signal that the code has received after that call, so that the restart's value lacks it.
        self.signal_after_restart: str | None = None
        # The code has called it, but returned another value. The turn logs that.
        self.ignores_restart = False
        # The positions of the entries that arrived while the run was blocked.
        self._while_blocked = range(0)
        # A timer that was still open when the code got a later event. The turn logs it.
        self.overtaken: str | None = None
        self._now_ms = 0
        # How often the code has asked for the time or a patch.
        self._queries = 0
        self.should_restart = False
        self.has_signals = False
        # What the code raised, for its traceback.
        self.exception: BaseException | None = None
        self._run_id = run_id
        self._version = version
        self._outcome: RunOutcome | None = None
        self._stored_numbering: Numbering | None = None
        # As the journal has it, and as the code got it.
        self._input: tuple[Any, Any] = None, None
        self.inputs: RunInputs | None = None
        self._closed = False
        self._attempts = 0
        self._suspensions = 0

    @property
    def now_ms(self) -> int:
        """The time of the latest entry."""
        self._queries += 1
        return self._now_ms

    @property
    def outcome(self) -> RunOutcome | None:
        """None while the code waits for its operations."""
        # A run does not complete with unread signals after a bug that may have ended their handler.
        has_completed = isinstance(self._outcome, Ending) and self._outcome.status == "completed"
        if has_completed and self.operations.signals.unconsumed:
            for outcome in map(outcome_of_error, self.unawaited_errors):
                if isinstance(outcome, Blocked):
                    return outcome
        if self._outcome or self.operations.open:
            return self._outcome
        follows_cancel = self.operations.position == self._cancel_position
        return Blocked(run_error("idle", _WAITS_AFTER_CANCEL if follows_cancel else _STRAY_AWAIT))

    @property
    def carried_entries(self) -> list[Entry]:
        """What a restart must keep. A cancellation comes first, so that no signal overtakes it."""
        signals = self.operations.signals.unseen
        return [self.unreceived_cancel, *signals] if self.unreceived_cancel else signals

    @property
    def unawaited_errors(self) -> list[BaseException]:
        """See `ReplayLoop`."""
        return self._loop.unawaited_errors()

    def retry_obstacle(self, op: str) -> str | None:
        """Why the run could not continue if the failure of `op` were dropped."""
        if not op.startswith("run:"):
            return "the operation that failed is a child"
        if not any(each.op == op for each in self.failures.latest):
            return "its code went on after the failure, and may have compensated"
        if len(self.failures.plan_retry(op).get("keptFailures", ())) > MAX_PENDING:
            return f"more than {MAX_PENDING} earlier functions failed while it may have compensated"
        if len(self.requests.replies) > self._replies_before_failures:
            return "its code answered a request after the failure"
        return "it had an open child when it failed" if self._failed_beside_child else None

    def restore(self, entries: Sequence[Entry], record: Record) -> None:
        """Brings the code to the state of a stored run. It has not seen `entries` yet."""
        pending = record["pending"]
        last_result = max((i for i, entry in enumerate(entries) if "op" in entry), default=-1)
        is_retried = bool(entries) and "retry" in entries[-1]
        # A cancellation can precede the first turn after a restart.
        first = entries[0] if entries else Entry()
        is_fresh = "start" in first and len(entries) == 1 + first.get("carried", 0)
        is_cancelled = cancellation_of(record) != "none" and not is_fresh
        has_acted = pending or is_cancelled or "terminationLease" in record or is_retried
        self.first_new = self.operations.position + 1 + (len(entries) if has_acted else last_result)
        self._while_blocked = range(0)
        if "blockedAt" in record and record["status"] == "blocked":
            results = (i for i, each in enumerate(entries) if each.get("op", "").startswith("run:"))
            self.first_new = max(
                record["blockedAt"], self.operations.position + 1 + max(results, default=-1)
            )
            end = self.operations.position + 1 + len(entries)
            self._while_blocked = range(record["blockedAt"], end)
        self._has_failed = record.get("status") == "failed"
        self.patches.adopted = record.get("patches", [])
        if self._version < (oldest := self.workflow.oldest_version):
            text = f"the run has version {self._version}, but oldest_version is {oldest}"
            return self._block("version_too_old", text)
        stored = record.get("numbering")
        stored = stored if stored and stored["uid"] == record["uid"] else None
        self._stored_numbering = stored
        self.assumes_python = False
        if entries:
            has_restarted = "." in (record["uid"] or "")
            is_new = not (pending or has_restarted) and last_result < 0
            self.deliver(without_retried(entries), is_new)
            if self.numbering.is_unrecorded(stored, self.first_new):
                self._check_previous_python()
        for op in pending:
            self._expect_requested(op)

    def deliver(self, entries: Sequence[Entry], is_new: bool = False) -> None:
        """Runs the code until it is idle after each entry. A new run has done nothing yet."""
        with self._loop.entered():
            for entry in entries:
                if isinstance(self._outcome, Blocked):
                    return
                is_new_input = is_new and "start" in entry and "accepted" not in entry
                try:
                    value = self._parse(entry, is_new_input)
                except PayloadError as error:
                    # A schema that has become stricter must not fail runs that are under way.
                    if not (is_new_input and is_invalid_payload(error)):
                        return self._block("error", _describe_rejection(error))
                    self._outcome = Ending("failed", run_error("invalid_input", error))
                    return
                self._apply(entry, value)
                self._run_until_idle()
                if self._loop.lock_holder_may_vary:
                    self.numbering.note_variation(self.operations.position)
                if self._stored_numbering:
                    self._check_numbering(self._stored_numbering)

    def find_rejection(self, entry: Entry) -> RunError | None:
        """The error with which a signal's schema would block the run. It delivers nothing."""
        try:
            self._parse(entry, is_new=False)
        except PayloadError as error:
            return run_error("error", _describe_rejection(error))
        return None

    def may_act_on(self, entry: Entry) -> bool:
        """Delivers it. False means that the code requests nothing for it, whenever it arrives."""
        latest, queries = self.operations.latest, self._queries
        self.deliver([entry])
        if isinstance(self.outcome, Blocked | Restart):
            return True
        return self.operations.latest is not latest or self._queries != queries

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
        if not self._outcome:
            self.failures.note_request(self.operations.position)
            self._failed_beside_child = False
        # The code reacts to the `cancel` entry, so it has caught `Cancelled`.
        if self.operations.position == self._cancel_position:
            self.unreceived_cancel = None
        if self._is_cancelled and isinstance(sys.exception(), Cancelled):
            self.read_cancelled()
        function = request.function if isinstance(request, Map) else request
        if isinstance(function, Function):
            function.signal_count = len(self.operations.signals.received)
        operation = self.operations.add(name, request)
        loop, position = self._loop, self.operations.position
        self.numbering.add(kind, name, loop.current_branch(), position, loop.order_may_vary)
        return operation

    def read_cancelled(self) -> bool:
        """Code that sees True has received the cancellation. A function does not count."""
        if self._cancel_position is not None and replaying.get():
            self.unreceived_cancel = None
        return self._cancel_position is not None

    def note_restart(self) -> None:
        """The code has called `ctx.restart`, and must return its result."""
        self._signals_at_restart = len(self.operations.signals.received)
        self._position_at_restart = self.operations.position
        self._open_at_restart = set(self.operations.open)
        self._has_error_since_restart, self._restart_warning = False, None

    def set_progress(self, progress: Any) -> None:
        """See `WorkflowContext`."""
        require_workflow_code("ctx.set_progress()")
        self.progress = (progress,)

    def patched(self, name: str) -> bool:
        """See `WorkflowContext`."""
        require_workflow_code("ctx.patched()")
        self._queries += 1
        if not self.patches.find(name) and len(self.patches.adopted) >= _MAX_PATCHES:
            raise ValueError(f"a run has at most {_MAX_PATCHES} patches between restarts")
        position = self.operations.position
        applies = self.patches.applies_here(name, position, position >= self.first_new)
        if applies is None:
            self._block("mismatch", describe_ambiguity(name))
        return bool(applies)

    def _applies(self, patch: str) -> bool:
        position = self.operations.position
        is_settled = patch == ERROR_GROUP_PATCH and self._has_failed
        return self.patches.applies(patch, position, position >= self.first_new and not is_settled)

    def _defers_abort(self, task: Observed) -> bool:
        """After a cancellation, the task may be about to begin its compensation."""
        matters = self._is_cancelled or self.operations.has_exempt(task)
        return matters and self._applies(TASK_GROUP_PATCH)

    def refuse_changed_input(self, pending: Container[str]) -> None:
        """Blocks the run before it sends an input that the receiver's schema would not restore."""
        if isinstance(self._outcome, Restart):
            reason = self._outcome.change
            try:
                self._parse(Entry(start=True, value=self._next_input(self._outcome)), is_new=True)
            except PayloadError as error:
                # The next journal could not continue, and this one would be gone.
                reason = reason or str(error)
            if reason:
                self._block("error", f"the input of ctx.restart() is refused: {reason}")
        for op, request in () if self._outcome else self.operations.open.items():
            if isinstance(request, Call) and request.change and op not in pending:
                self._block("error", f"the input of {quoted(op)} is refused: {request.change}")

    def prepare_restart(self, restart: Restart, warn: Callable[[str], None]) -> bool:
        """Adapts its value to the input schema. Returns whether it added defaults."""
        schema, value = self.workflow._mailbox.input, self._next_input(restart)
        if self._version != (version := self.workflow.version):
            warn(
                f"the restart changes ctx.version from {self._version} to {version}; if a change "
                "moves work between rounds, that work may be repeated or skipped, so keep the "
                "choice in the value of ctx.restart()"
            )
        if self._restart_warning:
            warn(self._restart_warning)
        pinned = pin_defaults(schema, value, self.decimals, warn)
        report_changes(schema, pinned, restart.input, self._input[0], self.decimals, warn)
        self._outcome = Restart(pinned)
        return pinned is not value

    def _next_input(self, restart: Restart) -> Any:
        schema, (stored, parsed) = self.workflow._mailbox.input, self._input
        if restart.source is not parsed:
            return restart.input
        return restore_input_form(schema, restart.input, stored, self.decimals)

    def close(self) -> None:
        """Unwinds the suspended code. The outcome and the operations are invalid afterwards."""
        self._closed = True
        if not self._attempts:
            self._loop.unwind()

    def begin_attempt(self) -> None:
        """Defers the unwinding, because a `with` block may own the data that the function uses."""
        self._attempts += 1

    def end_attempt(self) -> None:
        """The last one completes a deferred `close`."""
        self._attempts -= 1
        if self._closed:
            self.close()

    def _parse(self, entry: Entry, is_new: bool) -> Any:
        value = entry.get("value")
        if isinstance(value, (dict, list)):  # The code must not be able to change its journal.
            value = codec.decode(codec.encode(value), self.decimals)
        name, mailbox = entry.get("signal"), self.workflow._mailbox
        if "start" not in entry and name in (None, IN_ORDER_SIGNAL):
            return value
        try:
            return (mailbox.signal(name) if name else mailbox.input).parse(value)
        except PayloadError as error:
            if is_new and not name:
                raise
            return parse_accepted(mailbox.schemas.get(name), entry.get("value"), error)

    def _apply(self, entry: Entry, value: Any) -> None:
        self.should_restart |= entry.get("shouldRestart", False)
        self.operations.position = position = self.operations.position + 1
        if "error" in entry or "cancel" in entry:
            self.failures.has_setback = self._has_error_since_restart = True
        if op := entry.get("op"):
            self._expect_requested(op)
            if "error" in entry and op.startswith("run:"):
                if not self.failures.latest:
                    self._replies_before_failures = len(self.requests.replies)
                self.failures.latest.append(Failure(op, position, self.operations.find_open(op)))
                active = self.operations.active().values()
                self._failed_beside_child |= any(isinstance(each, Call) for each in active)
        elif entry.get("signal") == IN_ORDER_SIGNAL:
            self.operations.signals.put_in_order(value)
        elif "signal" in entry:
            signal = self.requests.to_signal(entry, value, position)
            self.operations.signals.add_signal(entry, signal, position, self._now_ms)
            self.has_signals = True
        elif "cancel" in entry:
            self.unreceived_cancel = entry
        elif "refused" in entry:
            self.requests.replies += [(key, {"ended": True}, at) for key, at in entry["refused"]]
        if self._outcome or (op and op not in self.operations.open):
            return
        if position in self._while_blocked:
            self.overtaken = self.overtaken or self.operations.find_overtaken(entry)
        self._now_ms = entry["at"]
        if op and op in self._open_at_restart:
            self._restart_warning = (
                f"{op} has ended after the call of ctx.restart(), so the restart's value cannot "
                "account for it; call ctx.restart() after the last await"
            )
        if op and position >= self.first_new and self.operations.lacks_timeout(op):
            self._block(
                "mismatch",
                f"{op} has timed out, but the code requests it without a timeout; keep the timeout "
                "for this run's ctx.version",
            )
        elif op and "late" in entry:
            self.operations.keep_late(op, value)
        elif op:
            error = entry.get("error")
            self.operations.end(op, value, StepFailed(op, error) if error else None)
        elif "cancel" in entry:
            self._cancel_position = self.operations.position
            self._is_cancelled |= "spares" in entry
            self.operations.cancel_all("spares" in entry)
            if not self.operations.open:  # Whatever the code was waiting for has raised.
                self.unreceived_cancel = None
        elif "start" in entry:
            self._input = entry.get("value"), value
            self.inputs = RunInputs(entry.get("value"), self.operations.signals.received)
            self._loop.create_task(self._call(value))
        elif "retried" in entry:
            self.operations.skip_failure(entry["retried"])
        elif "retry" in entry:
            self.operations.renew_deadlines(entry["retry"], self._now_ms)

    def _run_until_idle(self) -> None:
        while self._loop.run_until_idle():
            if self._loop.deferred_aborts and self._loop.apply_aborts(self.operations.has_exempt):
                continue
            cancels = "spares" in (self.unreceived_cancel or ())
            if self._outcome or not self.operations.signals.match(cancels):
                return
        self._block("error", "the code polls without awaiting a ctx operation")

    async def _call(self, input: Any) -> None:
        replaying.set(True)
        task = cast(Observed, asyncio.current_task())
        ctx = WorkflowContext(self, self._run_id, self._version)
        try:
            outcome = outcome_of_value(await self.workflow._code(ctx, input), self.decimals)
        except KeyboardInterrupt:
            raise
        except BaseException as error:
            if self._closed:
                return
            self.exception, outcome = error, outcome_of_error(error)
        self._outcome = self._outcome or self._check_restart(outcome)
        # The signals that have reached this task are not left in a branch.
        task.note_read()

    def _check_restart(self, outcome: RunOutcome) -> RunOutcome:
        """The code can go on between calling `ctx.restart` and returning, as in `finally`."""
        if self._signals_at_restart is None:
            return outcome
        if isinstance(outcome, Ending) and outcome.status == "completed":
            self.ignores_restart = True
            if outcome.value is None and not self._has_error_since_restart:
                return Blocked(run_error("error", _UNRETURNED_RESTART))
        if isinstance(outcome, Restart):
            signals = self.operations.signals
            unseen = set(map(id, signals.unseen))
            late = [x for x in signals.received[self._signals_at_restart :] if id(x) not in unseen]
            self.signal_after_restart = late[0]["signal"] if late else None
            if self._has_changed(outcome):
                if late or self.operations.position > self._position_at_restart:
                    return Blocked(run_error("error", _OUTDATED_RESTART))
                # Without an event in between, the code may only have cleaned up.
                self._restart_warning = _OUTDATED_RESTART
        return outcome

    def _has_changed(self, restart: Restart) -> bool:
        """Whether the code has changed the object that it has passed to `ctx.restart`."""
        try:
            now, _ = stored_input(self.workflow._mailbox.input, restart.source, self.decimals, True)
        except PayloadError:
            return True
        return bool(now != restart.input)

    def _check_numbering(self, stored: Numbering) -> None:
        if stored["position"] == self.operations.position:
            if reason := self.numbering.find_mismatch(stored):
                self._block("mismatch", reason)

    def _check_previous_python(self) -> None:
        if reason := find_python_change(self.workflow._previous_python):
            self._block("mismatch", reason)
        else:
            self.assumes_python = self.workflow._previous_python is None

    def _expect_requested(self, op: str) -> None:
        if not self.operations.was_requested(op):
            self._block("mismatch", f"the code did not request {quoted(op)}")

    def _block(self, code: str, reason: BaseException | str) -> None:
        """The first reason stays, because later ones follow from it."""
        if not isinstance(self._outcome, Blocked):
            self._outcome = Blocked(run_error(code, reason))
