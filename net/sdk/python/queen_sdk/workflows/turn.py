"""Handles one message of a run in one step: replays the code and executes its functions."""

import asyncio
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from typing import Any, TypeAlias, cast

from .. import codec
from ..durations import expiry_fields
from ..errors import HttpError, NonRetryable, RetryAfter
from ..message import Message
from ..transport.retry import UNTIL_ABORTED, is_refused
from ..transport.transport import Request
from ..worker.effects import Effects
from ..worker.step import AsyncStep
from .attempt import Attempt, AttemptResult
from .dead_start import find_dead_start
from .definition import Workflow
from .dry_run import find_rejection
from .errors import run_error
from .formats import MAX_ID_BYTES, Entry, Record, byte_size, has_ended, is_text
from .formats import needs_newer_worker, new_record
from .hints import HintWatcher
from .intake import Next, take_in
from .journal import Journal, page_keys
from .messages import parse_message
from .operations import Function
from .outcomes import Blocked, Ending, Restart
from .page_cache import PageCache
from .replay import Replay
from .run import Run
from .threads import FunctionThreads
from .verdicts import Ended, Retry, combine

_EPOCH = datetime.fromtimestamp(0, timezone.utc)
MAX_FUNCTIONS = 16
# Beyond these, further signals stay in the queue while the run has functions to execute.
_MAX_UNCONSUMED_SIGNALS = 100
_MAX_UNCONSUMED_BYTES = 128 << 10
# The signals that a restart carries over can need the rest of the transaction for their pages.
_MAX_KV_BEFORE_RESTART = 20
_JOURNAL_FULL = Ending(
    "failed",
    run_error(
        "journal_full",
        "the journal has reached 1,000 entries or 1 MiB; return ctx.restart() when "
        "ctx.should_restart is true",
    ),
)

_Ready: TypeAlias = list[tuple[str, Function]]


@dataclass(frozen=True)
class TurnContext:
    """What the turns of one worker share."""

    workflow: Workflow[Any, Any]
    hints: HintWatcher
    pages: PageCache
    threads: FunctionThreads


def _to_record(state: object, run_id: str, workflow: Workflow[Any, Any]) -> Record:
    if not is_text(run_id):
        raise NonRetryable(f"a run id has at most {MAX_ID_BYTES} bytes")
    if state is None:
        return new_record("unstarted")
    if not (isinstance(state, dict) and isinstance(state.get("format"), int)):
        raise NonRetryable(f"{workflow._resources.records}/{run_id} is not a workflow record")
    record = cast(Record, state)
    if reason := needs_newer_worker(record, workflow.version):
        raise RetryAfter("1s", reason)
    return record


class Turn:
    """The handler of a workflow's worker. The run's record is the step's state."""

    def __init__(self, context: TurnContext, message: Message[Any], step: AsyncStep[Any]) -> None:
        self._context = context
        self._message = message
        self._step = step
        self._staging = step._staging
        self._session = step._session
        record = _to_record(step.state, message.partition, context.workflow)
        self._payload = parse_message(message.data)
        at = (message.created_at - _EPOCH) // timedelta(milliseconds=1)
        self._run = Run(context.workflow, message.partition, record, at, step)
        self._function_effects = Effects()
        # Another message of the run is known to follow, so the turn needs no `continue`.
        self._has_successor = (
            self._follows_results and record["status"] == "running" and self._run.has_ready_function
        )
        # The turns before a `cancel` may have counted on it, and staged no `continue`.
        self._has_successor &= self._payload["type"] != "cancel"

    @property
    def _follows_results(self) -> bool:
        """The worker batches a lease's steps, so results of this lease may be uncommitted."""
        return self._run.record["resultLease"] == self._message.lease_id

    async def take(self) -> None:
        """Stages everything that follows from the message."""
        run, payload, replay_of = self._run, self._payload, self._message.replay_of
        if payload["type"] in ("cancel", "terminate"):
            self._step.kv.delete(run.resources.hints, run.id)
            if run.record["status"] == "unstarted":
                await self._queue_if_stalled()
        if payload["type"] == "signal" and not has_ended(run.record):
            self._validate_signal(payload["name"], payload.get("value"))
        intake = take_in(run, payload, replay_of["messageId"] if replay_of else self._message.id)
        if intake is Next.NOTHING:
            return
        if intake is not Next.SAVE:
            journal = run.journal = run.journal or await self._load_journal()
            version, decimals = run.record["version"], self._session.decimals
            assert version is not None
            with closing(Replay(self._context.workflow, run.id, version, decimals)) as replay:
                await self._advance(replay, journal, None if isinstance(intake, Next) else intake)
        run.finish(self._function_effects.kv_operations())
        self._step.state, self._staging.state_expiry = run.record, expiry_fields(**run.lifetime)

    async def _send(self, request: Request) -> Any:
        response = await self._step._context.send(request, UNTIL_ABORTED, self._staging.signal)
        return codec.decode(response.body)

    async def _queue_if_stalled(self) -> None:
        """A run whose start is a dead letter ends like a queued one, and reports to its parent."""
        try:
            if start := await find_dead_start(self._send, self._message.queue, self._run.id):
                self._run.record.update({"status": "queued", "parent": start.get("parent")})
        except HttpError as error:
            if not is_refused(error, 403):
                raise
            text = "not cancelled: it has not started, and the token cannot list its dead letters"
            self._warn(text, None)

    def _validate_signal(self, name: str, value: object) -> None:
        signal = {"type": "signal", "name": name, "value": value}
        try:
            self._context.workflow._mailbox.encode(signal, self._session.decimals)
        except ValueError as error:
            raise NonRetryable(str(error)) from None

    async def _load_journal(self) -> Journal:
        run = self._run
        keys = [(run.resources.journal, key) for key in page_keys(run.uid, run.record["pages"])]
        pages = await self._context.pages.load(keys, self._staging)
        return Journal(run.record["tail"], pages, self._session.decimals)

    async def _advance(self, replay: Replay, journal: Journal, entry: Entry | None) -> None:
        run = self._run
        replay.restore(journal.entries, run.pending)
        stays_blocked = run.record["status"] == "blocked" and isinstance(replay.outcome, Blocked)
        # A full journal would fail the run for good, although corrected code can still finish it.
        if entry and "signal" in entry and stays_blocked and journal.is_nearly_full:
            raise NonRetryable(
                "the run is blocked and its journal is nearly full; fix its code, then resume it"
            )
        cancelling = await self._expects_cancellation()
        self._has_successor |= cancelling
        if entry and "signal" in entry and not cancelling and self._is_behind(replay):
            self._staging.redeliver = self._has_successor = True
        elif entry:
            if not journal.fits(entry):
                return run.end(_JOURNAL_FULL)
            run.append(entry)
            replay.deliver([entry])
        # A child's cancellation must not wait for the functions that compensate for it.
        waits = cancelling or self._follows_results or run.abandons_child(replay.operations.open)
        if not waits and (ready := self._ready_functions(replay)):
            if journal.free_entries <= 0:
                return run.end(_JOURNAL_FULL)
            results = await self._execute(ready[: min(MAX_FUNCTIONS, journal.free_entries)])
            results = [await self._enforce_limits(each) for each in results]
            replay.deliver([each for each in map(self._record, results) if each])
            self._staging.effects = self._staging.effects.then(self._function_effects)
        self._conclude(replay, journal)

    def _is_behind(self, replay: Replay) -> bool:
        """Signals that outpace the functions would fill the journal despite every restart."""
        signals = replay.operations.unconsumed_signals
        return bool(self._ready_functions(replay)) and (
            len(signals) >= _MAX_UNCONSUMED_SIGNALS or byte_size(signals) >= _MAX_UNCONSUMED_BYTES
        )

    def _stops_functions(self, hint: object) -> bool:
        """A repeated `cancel` must not interrupt the compensation."""
        return hint == "terminate" or (hint == "cancel" and not self._run.record["cancelled"])

    async def _expects_cancellation(self) -> bool:
        """While a hint is stored, its message is still to come."""
        run = self._run
        if not self._stops_functions(self._context.hints.get(run.id)):
            return False
        return self._stops_functions(await self._step.kv.get(run.resources.hints, run.id))

    def _ready_functions(self, replay: Replay) -> _Ready:
        requests = {} if replay.outcome else replay.operations.open
        return [
            (op, request)
            for op, request in requests.items()
            if isinstance(request, Function) and not self._run.has_timer(op)
        ]

    async def _execute(self, ready: _Ready) -> list[AttemptResult]:
        """Returns the results in the order of completion."""
        run, staging = self._run, self._staging
        staging.check_running()
        staging.host.extend_timeout(max(each.policy.timeout_ms for _, each in ready) / 1000)
        run.record["resultLease"] = self._message.lease_id
        results: asyncio.Queue[AttemptResult] = asyncio.Queue()
        attempts = [
            Attempt(run, op, each, self._step, self._context.threads, results.put_nowait)
            for op, each in ready
        ]

        def on_hint(hint: str) -> None:
            for attempt in attempts if self._stops_functions(hint) else ():
                attempt.abort("cancelled")

        try:
            with self._context.hints.listening(run.id, on_hint):
                return [await results.get() for _ in attempts]
        finally:
            for unfinished in attempts:
                unfinished.abort(staging.signal.reason or "shutdown")

    async def _enforce_limits(self, result: AttemptResult) -> AttemptResult:
        if error := await find_rejection(self._send, result.effects):
            return AttemptResult(result.op, Ended(error), Effects(reads=result.effects.reads), None)
        return result

    def _record(self, result: AttemptResult) -> Entry | None:
        """A function that was aborted, or that conflicts with an earlier one, stays ready."""
        run, op, verdict = self._run, result.op, result.verdict
        if not verdict or not (combined := combine(self._function_effects, result.effects)):
            return None
        self._function_effects = combined
        if verdict.error:
            self._warn(f"{op} failed: {verdict.error['message']}", result.exception)
        if isinstance(verdict, Retry):
            run.back_off(op, verdict)
            return None
        entry = Entry(at=run.at, op=op)
        entry.update({"error": verdict.error} if verdict.error else {"value": verdict.value})
        run.append(entry)
        return entry

    def _conclude(self, replay: Replay, journal: Journal) -> None:
        run, outcome = self._run, replay.outcome
        if isinstance(outcome, Ending):
            run.end(outcome)
        elif isinstance(outcome, Blocked):
            self._warn(f"blocked: {outcome.error['message']}", replay.exception)
            was_retry = self._payload["type"] == "retry" and not self._payload.get("op")
            run.block(outcome.error, was_retry)
        elif isinstance(outcome, Restart):
            if self._function_effects.kv_operations() <= _MAX_KV_BEFORE_RESTART:
                run.restart(outcome.input, replay.carried_entries)
            run.request_turn()
        elif journal.free_entries < 0:
            run.end(_JOURNAL_FULL)
        else:
            began_all = run.wait_for(replay.operations.open)
            if not began_all or (run.has_ready_function and not self._has_successor):
                run.request_turn()

    def _warn(self, text: str, exception: BaseException | None) -> None:
        name, run_id = self._context.workflow.name, self._run.id
        unexpected = None if isinstance(exception, (NonRetryable, RetryAfter)) else exception
        logger = self._session.logger
        logger.warning('workflow %s, run "%s": %s', name, run_id, text, exc_info=unexpected)
