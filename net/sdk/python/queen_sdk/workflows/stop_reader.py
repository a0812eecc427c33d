"""Reads the stop that applies to a run: its own hint, or the stop of an ancestor."""

import time

from .. import codec
from ..abort import AbortSignal
from ..errors import HttpError, escape_controls
from ..warn_once import warn_once
from ..transport.retry import is_refused
from ..worker.effects import Key
from ..worker.ledger import Row
from ..worker.reader import Reader
from .formats import Parent, Resources, has_ended
from .reads import ReadValues
from .redelivery import MARK_TTL
from .run import Run
from .stop import Stop, is_record_of, pending_call, stale_hint_key, stop_for_child, stop_of
from .stop import termination_key

_MAX_ANCESTORS = 32


async def read_inherited_stop(
    reader: Reader,
    signal: AbortSignal,
    parent: Parent | None,
    rows: dict[Key, Row],
    now: int = 0,
    child_hint: Key | None = None,
    depth: int = 0,
) -> Stop | None:
    """It needs no worker of an ancestor.

    The stop of one that is too distant, or outside the token's scope, arrives only through the
    turns of the runs in between. It reads the keys that `rows` lacks, and adds them.

    A parent that drops a child moves the stop from its record to `child_hint` in one commit. The
    watch may lag, so that key is then read after the record.
    """
    if not parent or depth == _MAX_ANCESTORS:
        return None
    resources, stop = Resources(parent["workflow"]), None
    keys = [(resources.hints, parent["id"]), (resources.records, parent["id"])]
    try:
        if not all(key in rows for key in keys):
            rows.update(await reader.read(keys, signal))
        hint, record = (codec.decode(rows[key].value or b"null") for key in keys)
        if child_hint and not (record and pending_call(record, parent)):
            own = (await reader.read([child_hint], signal))[child_hint]
            stop = stop_of(codec.decode(own.value or b"null"), "none")
        if not is_record_of(parent, record):
            if (mark := (resources.seen, termination_key(parent["uid"]))) not in rows:
                rows.update(await reader.read([mark], signal))
            return "terminate" if rows[mark].value else stop
    except HttpError as error:
        if not is_refused(error, 403):
            raise
        name = parent["workflow"]
        warn_once(
            escape_controls(
                f"the token cannot read the runs of the workflow {name}, so their descendants can "
                f'start functions after a termination; add "wf.{name}" and "wf.{name}.*" to the '
                "token's kv scope"
            )
        )
        return None
    inherited = await read_inherited_stop(
        reader, signal, record["parent"], rows, now, child_hint and keys[0], depth + 1
    )
    return stop_for_child(record, parent, hint, inherited, now=now) or stop


class StopReader:
    """Reads the stop before a turn, and updates the hint after it."""

    def __init__(self, run: Run, message: codec.JsonObject, reader: Reader) -> None:
        self._run = run
        self._message = message
        self._reader = reader
        self._is_stop_message = message["type"] in ("cancel", "terminate")
        # The turn may delete the hint, so its commit must depend on it.
        self._owns_hint = self._is_stop_message or run.cancellation == "draining"
        self._hint: object = None
        self._inherited: Stop | None = None

    @property
    def is_message_stale(self) -> bool:
        """Whether the message is a stop from before the client's start, whose hint is deleted."""
        lacks_hint, record = self._is_stop_message and not self._hint, self._run.record
        return lacks_hint and ("again" in record or "hadStaleHint" in record)

    async def read(self, may_have_hint: bool, read: ReadValues) -> Stop | None:
        """None also for a cancellation that the run has begun already."""
        run, record, is_start = self._run, self._run.record, self._message["type"] == "start"
        parent = self._message.get("parent") if is_start and not record["uid"] else record["parent"]
        if parent and not has_ended(record):
            run.ancestors_read_at = time.monotonic()
            self._inherited = await read_inherited_stop(
                self._reader, run.step.signal, parent, {}, run.now(), (run.resources.hints, run.id)
            )
        if self._owns_hint:
            self._hint = await run.step.kv.get(run.resources.hints, run.id)
        elif may_have_hint or "deadline" in self._message:
            [self._hint] = await read(run.resources.hints, [run.id])
        if record["status"] == "queued" and not record["uid"] and not is_start:
            await self._drop_stale_hint()
        if self._inherited == "terminate":
            return "terminate"
        return stop_of(self._hint or self._inherited, run.cancellation)

    def update_hint(self) -> None:
        """Deletes a hint that has had its effect, and adopts an inherited cancellation."""
        run = self._run
        if self._hint:
            if self._hint == "terminate":
                is_applied = self._message["type"] == "terminate"
            else:
                is_applied = self._owns_hint and run.cancellation != "draining"
            if (is_applied or has_ended(run.record)) and not run.step._staging.redeliver:
                run.step.kv.delete(run.resources.hints, run.id)
                if run.record["status"] == "unstarted":
                    run.step.kv.put(run.resources.seen, stale_hint_key(run.id), True, ttl=MARK_TTL)
        elif stop_of(self._inherited, run.cancellation) == "cancel" and not has_ended(run.record):
            run.step.kv._put_if_absent(run.resources.hints, run.id, "cancel")
            run.send({"type": "cancel"})

    async def _drop_stale_hint(self) -> None:
        """A hint that is older than the queued record was written for an id that had no run."""
        run, step = self._run, self._run.step
        hint_key, record_key = (run.resources.hints, run.id), (run.resources.records, run.id)
        self._hint = self._hint and await step.kv.get(*hint_key)
        rows = await self._reader.read([hint_key, record_key], step.signal)
        queued_version = run.record.setdefault("queuedVersion", rows[record_key].version)
        if self._hint and rows[hint_key].version < queued_version:
            step.kv.delete(*hint_key)
            self._hint, run.record["hadStaleHint"] = None, True
            run.save()
