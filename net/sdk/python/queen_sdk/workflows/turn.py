"""Handles one message of a run in one step."""

import asyncio
import time
from collections.abc import Sequence
from typing import Any, cast

from .. import codec
from ..errors import HttpError, NonRetryable, RetryAfter
from ..message import Message
from ..transport.retry import UNTIL_ABORTED, is_refused
from ..transport.transport import Request
from ..worker.step import AsyncStep
from .dead_start import find_dead_start
from .definition import Workflow
from .engine import Engine
from .formats import MAX_ID_BYTES, RECORD_FORMAT, Record, has_ended, is_text, needs_newer_worker
from .formats import awaits_retry, new_record, quoted, to_epoch_ms
from .hints import stops_functions
from .intake import Next, take_in
from .messages import parse_message
from .progression import Progression, TurnPlan
from .purge import purge
from .reporter import Reporter
from .run import Run
from .schedule import start_scheduled
from .values import load_value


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

    @property
    def _follows_results(self) -> bool:
        """The worker batches a lease's steps, so results of this lease may be uncommitted."""
        return self._run.record["resultLease"] == self._message.lease_id

    async def take(self) -> None:
        """Stages everything that follows from the message."""
        run, record, kind = self._run, self._run.record, self._payload["type"]
        self._staging.identifies_outputs = kind == "schedule"
        if kind == "purge":
            return await purge(run, self._payload, self._send)
        if kind == "schedule":
            return await self._start_scheduled()
        stops, hint = kind in ("cancel", "terminate"), None
        if owns_hint := stops or "cancelling" in record:
            hint = await self._step.kv.get(run.resources.hints, run.id)
        elif self._engine.hints.may_have(run.id):
            [hint] = await self._read(run.resources.hints, [run.id])
        if record["status"] == "queued" and not record["uid"] and kind != "start":
            hint = await self._drop_if_stale(hint)
        # A termination calls no code, so a worker of any version can apply it.
        if "terminate" not in (kind, hint):
            if reason := needs_newer_worker(record, self._engine.workflow.version):
                raise RetryAfter("1s", reason)
            if kind == "signal" and (not has_ended(record) or awaits_retry(record)):
                self._validate_signal()
            if kind == "retry" and not await self._prepare_retry():
                return
        if stops and record["status"] == "unstarted":
            await self._queue_if_stalled()
        await self._apply(hint)
        # A hint stays until it has had its effect, and a cancellation never deletes a termination.
        is_applied = (
            kind == hint if hint == "terminate" else owns_hint and "cancelling" not in record
        )
        if hint and (is_applied or has_ended(record)) and not self._staging.redeliver:
            self._step.kv.delete(run.resources.hints, run.id)
        await run.values.flush(self._send)

    async def _apply(self, hint: object) -> None:
        run, engine, message = self._run, self._engine, self._message
        assert message.lease_id is not None
        run.clock = engine.clock.recent
        if not run.clock:
            sent_at, lease_seconds = time.monotonic(), engine.context.options.lease_seconds
            if clock := await engine.clock.read(self._send, message.lease_id, lease_seconds):
                run.clock, run.extended_at = clock, sent_at
        if (plan := self._plan(hint)).reopened:
            run.reopen()
        intake = take_in(run, self._payload, message, hint)
        if intake is Next.SAVE:
            run.save()
        elif intake is not Next.NOTHING or plan.reopened:
            progression = Progression(engine, run, self._reporter, self._send, self._read)
            await progression.advance(plan, None if isinstance(intake, Next) else intake)
        elif self._payload["type"] == "start":
            self._reporter.warn(f"a start was ignored, because the run is {run.record['status']}")

    def _plan(self, hint: object) -> TurnPlan:
        record, kind = self._run.record, self._payload["type"]
        # A task's effects have committed, so no other function may make its result a dead letter.
        # And a watchdog revokes the permit durably before the function executes again.
        waits = self._follows_results or bool(self._payload.get("task"))
        # The turns before a cancellation may have counted on it, and staged no `continue`.
        cancels = kind == "cancel" or "cancelling" in record
        # While a hint is stored, its message is still to come.
        awaits_cancel = not cancels and stops_functions(hint, record["cancelled"])
        has_continued = (
            waits
            and record["status"] == "running"
            and "parked" not in record
            and self._run.has_ready_function
        )
        return TurnPlan(
            reopened=record["status"] == "queued" and bool(record["uid"]) and "input" not in record,
            is_retry=kind == "retry" and not self._payload.get("op"),
            is_cancel=kind == "cancel",
            may_execute=not (waits or awaits_cancel),
            has_successor=awaits_cancel or (has_continued and not cancels),
        )

    async def _send(self, request: Request) -> Any:
        response = await self._step._context.send(request, UNTIL_ABORTED, self._staging.signal)
        return codec.decode(response.body)

    async def _read(self, ns: str, keys: Sequence[str]) -> list[Any]:
        """Sees the writes of earlier turns, and does not make the commit depend on the keys."""
        reads = (self._staging.host.read((ns, key), self._staging) for key in keys)
        return [self._session.decode(each or b"null") for each in await asyncio.gather(*reads)]

    async def _drop_if_stale(self, hint: object) -> Any:
        """A hint from before the client queued the run was meant for an id that had none."""
        run, step = self._run, self._step
        hint_key, record_key = (run.resources.hints, run.id), (run.resources.records, run.id)
        hint = hint and await step.kv.get(*hint_key)
        rows = await self._engine.services.reader.read([hint_key, record_key], step.signal)
        queued_version = run.record.setdefault("queuedVersion", rows[record_key].version)
        if not hint or rows[hint_key].version >= queued_version:
            return hint
        step.kv.delete(*hint_key)
        run.record["hadStaleHint"] = True
        run.save()
        return None

    async def _start_scheduled(self) -> None:
        resources = self._run.resources
        if skipped := await start_scheduled(resources, self._message, self._step, self._read):
            self._reporter.warn(skipped)

    async def _prepare_retry(self) -> bool:
        """Returns False if the message needs nothing more."""
        run, record, uid = self._run, self._run.record, self._payload["uid"]
        # Without its permit the task has committed, and its result follows the watchdog.
        if token := self._payload.get("task"):
            key = f"{uid}:{self._payload.get('op')}"
            return bool(await self._step.kv.get(run.resources.tasks, key) == token)
        if not (has_ended(record) and record["parent"] and record["parent"]["uid"] == uid):
            return True
        owner, decimals = record["uid"] or "", self._session.decimals
        run.report_to_parent(await load_value(self._read, run.resources, owner, record, decimals))
        return False

    async def _queue_if_stalled(self) -> None:
        """A run whose start is a dead letter ends like a queued one, and reports to its parent."""
        try:
            if start := await find_dead_start(self._send, self._message.queue, self._run.id):
                self._run.record.update({"status": "queued", "parent": start.get("parent")})
        except HttpError as error:
            if not is_refused(error, 403):
                raise
            text = "not cancelled: it has not started, and the token cannot list its dead letters"
            self._reporter.warn(text)

    def _validate_signal(self) -> None:
        name, value = self._payload["name"], self._payload.get("value")
        try:
            signal = {"type": "signal", "name": name, "value": value}
            self._engine.workflow._mailbox.encode(signal, self._session.decimals)
        except ValueError as error:
            advice = "The run continues; delete this dead letter if the signal is a mistake"
            raise NonRetryable(f"{error}. {advice}") from None
