"""Handles one message of a run in one step."""

import asyncio
import time
from collections.abc import Sequence
from typing import Any, Literal, cast

from .. import codec
from ..errors import HttpError, NonRetryable, RetryAfter
from ..long_fractions import decode_for_workflow
from ..message import Message
from ..transport.retry import UNTIL_ABORTED, is_refused
from ..transport.transport import Request
from ..worker.step import AsyncStep
from .backlog import is_in_backlog
from .dead_start import find_dead_starts
from .definition import Workflow
from .earlier_run import is_own_start, is_replay_for_earlier_run, predates_run
from .earlier_run import restore_early_signals
from .engine import Engine
from .formats import MAX_ID_BYTES, RECORD_FORMAT, Record, is_text, needs_newer_worker
from .formats import early_signals_key, end_key, has_ended, new_record, quoted, to_epoch_ms
from .intake import Next, needs_start_timer, perform
from .messages import parse_message
from .progression import FunctionPlan, Progression, TurnPlan
from .purge import purge
from .reads import get_request
from .redelivery import MARK_TTL, is_old_repeat, may_have_lost_mark, record_position
from .reporter import Reporter
from .requests import reply_key
from .run import Run
from .schedule import postpone_retry, release_schedule, start_scheduled
from .schemas import is_rejected, pin_defaults
from .stop import Stop, stale_hint_key
from .stop_reader import StopReader
from .turn_table import Action, choose_action, kind_of, phase_of
from .values import load_value

# Applying one of these twice has an effect, and a seek of the consumer group delivers them again.
_APPLIED_ONCE = "start", "signal", "cancel", "terminate"
_SIGNAL_ACTIONS = "keep_for_start", "keep_for_retry", "deliver_signal"
_MAX_DEAD_STARTS = 20
_DISCARDED_START = (
    "it was stopped while its start was a dead letter, which a replay now ignores; if an SDK "
    "before 0.11.0 handled that start, its first functions may have executed without a compensation"
)
_EXPIRED_SIGNALS = (
    "signals for this id have expired, because no run started within the workflow's retention; if "
    "they were meant for this run, send them again and raise the retention"
)
_OLD_START = (
    "its start has waited for over 14 days, so the worker cannot tell whether another run had the "
    "id when it was sent; check that the work is not done twice"
)


def _to_record(state: object, run_id: str, workflow: Workflow[Any, Any]) -> Record:
    if not is_text(run_id):
        raise NonRetryable(f"a run id has at most {MAX_ID_BYTES} bytes")
    if state is None:
        return new_record("unstarted")
    if not (isinstance(state, dict) and isinstance(state.get("format"), int)):
        key = quoted(f"{workflow._resources.records}/{run_id}")
        raise NonRetryable(f"the key {key} is not a workflow record")
    record = cast(Record, state)
    if record["format"] > RECORD_FORMAT:
        raise RetryAfter("1s", needs_newer_worker(record, workflow.version))
    return record


class Turn:
    """The handler of a workflow's worker. The run's record is the step's state."""

    def __init__(self, engine: Engine, message: Message[Any], step: AsyncStep[Any]) -> None:
        self._engine = engine
        self._message = message
        self._step = step
        self._staging = step._staging
        self._session = step._session
        workflow, run_id = engine.workflow, message.partition
        record = _to_record(step.state, run_id, workflow)
        self._payload = parse_message(message.data)
        self._run = Run(workflow, run_id, record, to_epoch_ms(message.created_at), step)
        if (traceparent := message.headers.get("traceparent")) and is_text(traceparent):
            self._run.headers = {"traceparent": traceparent}
        self._reporter = Reporter(self._session, workflow.name, run_id)
        self._has_added_defaults = False

    @property
    def _follows_results(self) -> bool:
        """The worker batches a lease's steps, so its results and requests may be uncommitted."""
        return self._run.record["resultLease"] == self._message.lease_id

    async def take(self) -> None:
        """Stages everything that follows from the message."""
        run, engine, kind = self._run, self._engine, self._payload["type"]
        self._staging.identifies_outputs = kind == "schedule"
        self._staging.checks_state = False
        if kind == "purge":
            return await purge(run, self._payload, self._send)
        run.clock = engine.clock.recent
        if kind == "schedule":
            return await self._start_scheduled()
        holds_schedule = "schedule" in run.record and not has_ended(run.record)
        may_have_hint = engine.hints.may_have(run.id)
        may_be_stopped = may_have_hint or run.record["parent"] or run.cancellation == "draining"
        if kind == "continue" and run.clock and not may_be_stopped:  # Most turns need no read.
            await self._perform(self._choose(None), None)
        else:
            await self._take_with_reads(kind, may_have_hint)
        if holds_schedule and has_ended(run.record):
            await release_schedule(run, self._read)
        await run.values.flush(self._send)

    def _awaits_this_start(self) -> bool:
        """An older start may belong to an expired run with the same id."""
        run = self._run
        if run.record["status"] != "queued" or "again" in run.record or not run.clock:
            return False
        retention_ms = self._engine.workflow._retention_seconds * 1000
        is_recent = run.now() - run.at < retention_ms and not may_have_lost_mark(run)
        return is_recent and not self._message.replay_of and is_own_start(run.record, self._message)

    async def _take_with_reads(self, kind: str, may_have_hint: bool) -> None:
        run, is_marked = self._run, kind in _APPLIED_ONCE
        may_be_repeat = is_marked and not (kind == "start" and self._awaits_this_start())
        if may_be_repeat and await self._is_obsolete(kind):
            return
        if not run.clock and (run.record["parent"] or self._payload.get("parent")):
            await self._read_clock()  # A child's stop depends on the time.
        stops = StopReader(run, self._payload, self._engine.services.reader)
        stop = await stops.read(may_have_hint, self._read)
        precedes_run = kind in ("cancel", "terminate") and not run.record["uid"]
        dead_starts = await self._take_dead_starts() if precedes_run else []
        precedes_start = "again" in run.record and not run.record["uid"] and kind != "start"
        if precedes_start or phase_of(run.record) == "retried":
            await self._store_queued_time("retriedAt")
        elif "startId" in run.record and not run.record["uid"] and kind != "start":
            await self._store_queued_time("queuedAt")
        is_stale = (
            stops.is_message_stale
            or (kind == "signal" and await self._is_repeated_request())
            or (kind == "retry" and await self._is_late_watchdog())
        )
        action = self._choose(stop, is_stale)
        if action in _SIGNAL_ACTIONS:
            self._validate_signal()
        if not run.clock:
            await self._read_clock()
        # A stop that is still requested applies, however old the message is.
        depends_on_message = action != "ignore" and stop not in ("terminate", kind)
        is_in_doubt = is_marked and depends_on_message and may_have_lost_mark(run)
        if is_in_doubt and await is_old_repeat(run, self._message, self._send):
            return self._report_repeat()
        run.budget.spend(int(is_marked))
        if action == "keep_for_start" or (action == "start" and not self._payload.get("parent")):
            await self._report_expired_signals()
        if action in ("start", *_SIGNAL_ACTIONS):
            self._add_defaults()
        is_due = action == "start_if_due" and run.record["startAt"] <= run.now()
        if (action == "reopen" or is_due) and (rival := await postpone_retry(run, self._read)):
            self._reporter.warn(
                f"its {'start' if is_due else 'retry'} waits for {quoted(rival)}, "
                "because their schedule allows no overlap"
            )
        else:
            await self._perform(action, stop)
        if has_ended(run.record):
            self._discard_starts(dead_starts)
        stops.update_hint()
        if is_marked and not self._staging.redeliver:
            self._mark_handled()

    @property
    def _seen_key(self) -> str:
        message = self._message
        return str(message.replay_of["messageId"]) if message.replay_of else message.id

    async def _is_obsolete(self, kind: str) -> bool:
        """Whether the message has been handled, or was sent to an earlier run."""
        run, record = self._run, self._run.record
        if kind != "start" and self._message.replay_of:
            if await is_replay_for_earlier_run(run, self._seen_key, self._send):
                return await self._ignore_as_earlier(kind)
        is_start = kind == "start" and not self._payload.get("parent")
        if not (is_start or kind == "signal") or record["uid"] or has_ended(record):
            return await self._was_handled()
        keys = [self._seen_key, end_key(run.id), stale_hint_key(run.id)]
        if record["status"] == "unstarted" and not record["tail"]:
            keys.append(early_signals_key(run.id))
        was_handled, end_mark, hint_mark, *early = await self._read(run.resources.seen, keys)
        if was_handled:
            self._report_repeat()
            return True
        if not run.clock:
            await self._read_clock()
        if await predates_run(run, self._message, bool(end_mark), self._send):
            return await self._ignore_as_earlier(kind)
        if any(early):
            await restore_early_signals(run, early[0], self._send)
        is_first = is_start and record["status"] == "unstarted"
        if is_first and hint_mark:
            record["hadStaleHint"] = True
        if is_first and may_have_lost_mark(run):
            self._reporter.warn(_OLD_START)
        return False

    async def _ignore_as_earlier(self, kind: str) -> Literal[True]:
        self._reporter.warn(f"a {kind} was ignored, because it precedes the id's current run")
        reply_to = kind == "signal" and self._payload.get("replyTo")
        if reply_to and not await self._is_repeated_request():
            self._run.store_reply(reply_to, {"ended": True})
        self._mark_handled()
        return True

    async def _was_handled(self) -> bool:
        if not any(await self._read(self._run.resources.seen, [self._seen_key])):
            return False
        self._report_repeat()
        return True

    def _report_repeat(self) -> None:
        self._reporter.warn(f"a {self._payload['type']} message was delivered again, and ignored")

    def _mark_handled(self) -> None:
        self._step.kv.put(self._run.resources.seen, self._seen_key, True, ttl=MARK_TTL)

    async def _is_repeated_request(self) -> bool:
        """A request can outlast the deduplication of its key. A repeat gets the first reply."""
        run, reply_to = self._run, self._payload.get("replyTo")
        if not reply_to:
            return False
        if reply_to in run.record.get("heldRequests", ()):
            return True
        [reply] = await self._read(run.resources.replies, [reply_key(run.id, reply_to)])
        return reply is not None or await is_in_backlog(run, reply_to, self._read)

    async def _store_queued_time(self, field: Literal["retriedAt", "queuedAt"]) -> None:
        """Unless it has `field`, the client's retry or start was the last to write the record."""
        run = self._run
        if field in run.record:
            return
        [row] = (await self._send(get_request(run.resources.records, run.id)))["results"]
        if row["found"]:  # Otherwise the turn cannot commit.
            run.record[field] = row["updatedAt"]

    def _choose(self, stop: Stop | None, is_stale: bool = False) -> Action:
        """Releases a run that needs newer code, except for a termination, which calls none."""
        record, version = self._run.record, self._engine.workflow.version
        action = choose_action(
            phase_of(record), "stale" if is_stale else kind_of(self._payload, record), stop
        )
        if action != "terminate" and (reason := needs_newer_worker(record, version)):
            raise RetryAfter("1s", reason)
        return action

    async def _perform(self, action: Action, stop: Stop | None) -> None:
        run = self._run
        if action == "repeat_result":
            return await self._repeat_result()
        if action == "ignore" and self._payload["type"] == "start":
            self._reporter.warn(f"a start was ignored, because the run is {run.record['status']}")
        is_plain_signal = self._payload["type"] == "signal" and not self._payload.get("replyTo")
        if action == "ignore" and is_plain_signal and has_ended(run.record):
            name, status = quoted(self._payload["name"]), run.record["status"]
            self._reporter.warn(f"the signal {name} was ignored, because the run is {status}")
        if self._payload["type"] in ("cancel", "terminate") and run.record["status"] == "unstarted":
            self._reporter.warn(
                f"a {self._payload['type']} was ignored, because the run has not started; if its "
                "start is still on the way, repeat the call after it"
            )
        plan = TurnPlan(action, self._plan_functions(action, stop))
        intake = perform(action, run, self._message, self._payload, stop)
        # The worker stores any change to the record, and only `save` gives that its expiry.
        if intake is Next.NOTHING:
            return
        if (action == "start" and self._payload.get("at")) or self._payload["type"] == "signal":
            record_position(run, self._message)
        if intake is Next.SAVE:
            run.save()
        else:
            progression = Progression(self._engine, run, self._reporter, self._send, self._read)
            await progression.advance(plan, None if isinstance(intake, Next) else intake)

    def _plan_functions(self, action: Action, stop: Stop | None) -> FunctionPlan:
        """Call it before the action changes the record."""
        run = self._run
        # The `cancel` message is still to come, and its turn goes on with the run.
        if stop and action != "cancel":
            return "leave"
        if self._has_added_defaults:
            return "request_turn"
        # A task's result or watchdog commits alone, so that no function can make it a dead letter.
        if not (self._follows_results or self._payload.get("task")):
            return "execute"
        # A turn that leaves a function ready has sent `continue`, except in these cases.
        if action == "cancel" or run.cancellation == "draining":
            return "request_turn"
        if "parked" in run.record or run.record["status"] != "running":
            return "request_turn"
        return "leave" if run.has_ready_function else "request_turn"

    async def _read_clock(self) -> None:
        assert self._message.lease_id is not None
        sent_at, seconds = time.monotonic(), self._engine.context.options.lease_seconds
        if clock := await self._engine.clock.read(self._send, self._message.lease_id, seconds):
            self._run.clock, self._run.extended_at = clock, sent_at

    async def _send(self, request: Request) -> Any:
        response = await self._step._context.send(request, UNTIL_ABORTED, self._staging.signal)
        return codec.decode(response.body)

    async def _read(self, ns: str, keys: Sequence[str]) -> list[Any]:
        """Sees the writes of earlier turns, and does not make the commit depend on the keys."""
        reads = (self._staging.host.read((ns, key), self._staging) for key in keys)
        values = await asyncio.gather(*reads)
        return [decode_for_workflow(each or b"null", self._session.decimals) for each in values]

    async def _start_scheduled(self) -> None:
        if await self._was_handled():
            return
        self._mark_handled()
        if not self._run.clock:
            await self._read_clock()
        if skipped := await start_scheduled(self._run, self._message, self._read, self._send):
            self._reporter.warn(skipped)

    async def _is_late_watchdog(self) -> bool:
        """Without its permit the task has committed, and its result follows the watchdog."""
        token, key = self._payload.get("task"), f"{self._payload['uid']}:{self._payload.get('op')}"
        return bool(token and await self._step.kv.get(self._run.resources.tasks, key) != token)

    async def _repeat_result(self) -> None:
        run, record = self._run, self._run.record
        owner, decimals = record["uid"] or "", self._session.decimals
        run.report_to_parent(await load_value(self._read, run.resources, owner, record, decimals))

    async def _take_dead_starts(self) -> list[str]:
        """A run whose start is a dead letter ends like a queued one, and reports to its parent."""
        run, is_unstarted = self._run, self._run.record["status"] == "unstarted"
        try:
            starts = await find_dead_starts(self._send, self._message.queue, run.id)
        except HttpError as error:
            if not is_refused(error, 403):
                raise
            self._reporter.warn(
                "not cancelled: it has not started, and the token cannot list its dead letters"
                if is_unstarted
                else "the token cannot list its dead letters; if its start is one, delete it, "
                "because a replay could execute the stopped run"
            )
            return []
        if starts and is_unstarted:
            run.record.update({"status": "queued", "parent": starts[0][1].get("parent")})
        message_ids = [message_id for message_id, _ in starts[:_MAX_DEAD_STARTS]]
        run.budget.spend(len(message_ids))
        return message_ids

    def _discard_starts(self, message_ids: list[str]) -> None:
        """A dead letter does not expire, so neither does its mark."""
        for message_id in message_ids:
            self._step.kv.put(self._run.resources.seen, message_id, True, forever=True)
        if message_ids:
            self._reporter.warn(_DISCARDED_START)

    async def _report_expired_signals(self) -> None:
        """They may have been late signals for an earlier run, so this run does not get them."""
        run, key = self._run, early_signals_key(self._run.id)
        if run.record["uid"] or "again" in run.record or run.record["tail"]:
            return
        if any(await self._read(run.resources.seen, [key])):
            self._step.kv.delete(run.resources.seen, key)
            self._reporter.warn(_EXPIRED_SIGNALS)
            run.note_missed_signal(_EXPIRED_SIGNALS)
            run.budget.spend(2)

    def _add_defaults(self) -> None:
        """Like a result, a generated default must commit before any function sees it."""
        mailbox, payload = self._engine.workflow._mailbox, self._payload
        field = "input" if payload["type"] == "start" else "value"
        schema = mailbox.input if field == "input" else mailbox.signal(payload["name"])
        sent = payload.get(field)
        pinned = pin_defaults(schema, sent, self._session.decimals, self._reporter.warn)
        if field == "input" and (payload.get("at") or needs_start_timer(self._run.record)):
            self._run.rejects_input = is_rejected(schema, pinned, self._session.decimals)
        if pinned is not sent:
            self._payload, self._has_added_defaults = {**payload, field: pinned}, True
            self._run.record["resultLease"] = self._message.lease_id

    def _validate_signal(self) -> None:
        name, value = self._payload["name"], self._payload.get("value")
        try:
            signal = {"type": "signal", "name": name, "value": value}
            self._engine.workflow._mailbox.encode(signal, self._session.decimals)
        except ValueError as error:
            advice = "The run continues; delete this dead letter if the signal is a mistake"
            raise NonRetryable(f"{error}. {advice}") from None
