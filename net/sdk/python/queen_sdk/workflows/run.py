"""The transitions of a run's record, with the messages, timers and keys that they stage."""

from collections.abc import Mapping, Sequence
from typing import Any

from ..codec import JsonObject
from ..transport.retry import backoff_ms
from ..worker.effects import MAX_KV_OPERATIONS
from ..worker.step import BaseStep
from .definition import Workflow
from .formats import HINT_TTL, Entry, Parent, PendingOperation, Record, Resources, RunError
from .formats import byte_size, has_ended, is_open
from .journal import Journal, page_keys, paginate
from .operations import Call, Function, OperationRequest
from .outcomes import Ending
from .verdicts import Retry

_TIMER_HORIZON_MS = 90 * 86_400_000
_PAGES_PER_PURGE = 50
_MAX_RECORD_BYTES = 60 << 10
# The record, its index rows and its hint.
_OWN_KV_OPERATIONS = 6
# With the functions' share and the pages, the children's inputs must fit one transaction.
_CHILD_BYTES_PER_TURN = 1 << 20


def _index_keys(run_id: str, record: Record) -> dict[str, RunError | None]:
    keys: dict[str, RunError | None] = {}
    if is_open(record):
        keys[f"open/{record['version']}/{run_id}"] = None
    if record["status"] in ("blocked", "failed"):
        keys[f"{record['status']}/{run_id}"] = record["error"]
    return keys


class Run:
    """Changes `record` in place, and does no I/O. `at` is the time of the turn's message."""

    def __init__(
        self,
        workflow: Workflow[Any, Any],
        run_id: str,
        record: Record,
        at: int,
        step: BaseStep[Any],
    ) -> None:
        self.id = run_id
        self.record = record
        self.pending = record["pending"]
        self.at = at
        self.resources = workflow._resources
        # None until the pages are loaded.
        self.journal: Journal | None = None
        self._workflow = workflow
        self._step = step
        self._indexed = _index_keys(run_id, record)
        self._child_hints: list[tuple[str, str]] = []

    @property
    def uid(self) -> str:
        """Only a run that has started has one."""
        assert self.record["uid"] is not None
        return self.record["uid"]

    @property
    def lifetime(self) -> dict[str, Any]:
        """The expiry options of the record and its index rows."""
        expires = has_ended(self.record) or self.record["status"] == "unstarted"
        return {"ttl": f"{self._workflow._retention_seconds}s"} if expires else {"forever": True}

    @property
    def has_ready_function(self) -> bool:
        """Whether a pending function is not in a backoff."""
        return any(op.startswith("run:") and not self.has_timer(op) for op in self.pending)

    def has_timer(self, op: str) -> bool:
        """Whether the operation waits for a sleep, a timeout or a backoff."""
        return op in self.pending and "until" in self.pending[op]

    def failures(self, op: str) -> int:
        """The attempts that a function has spent."""
        return self.pending[op].get("failures", 0) if op in self.pending else 0

    def abandons_child(self, requests: Mapping[str, OperationRequest]) -> bool:
        """Whether `wait_for` would cancel a child."""
        return any("child" in each and op not in requests for op, each in self.pending.items())

    def start(self, uid: str, input: Any, carried: Sequence[Entry]) -> None:
        """Begins a journal with the input, followed by the carried entries."""
        record = self.record
        first = Entry(at=self.at, start=True, value=input)
        if is_open(record) and carried:
            first["carried"] = len(carried)
        record.update({"uid": uid, "status": "running", "version": self._workflow.version})
        record.update({"pages": 0, "tail": [], "cancelled": False})
        record["startedAt"] = record["startedAt"] or self.at
        self.journal = Journal(record["tail"])
        self.append(first)
        for entry in carried:
            entry["at"] = self.at
            entry.pop("shouldRestart", None)
            self.append(entry)

    def restart(self, input: Any, carried: Sequence[Entry]) -> None:
        """Abandons the pending operations and the journal, and starts under the next uid."""
        first, _, restarts = self.uid.partition(".")
        self.wait_for({})
        if self.record["pages"]:
            self._send({"type": "purge", "uid": self.uid, "pages": self.record["pages"]})
        self.start(f"{first}.{int(restarts or 0) + 1}", input, carried)

    def append(self, entry: Entry) -> None:
        """Journals an event."""
        assert self.journal is not None
        self.journal.append(entry)
        if "op" in entry:
            self.pending.pop(entry["op"], None)
        self.record["cancelled"] |= "cancel" in entry

    def wait_for(self, requests: Mapping[str, OperationRequest]) -> bool:
        """Makes these the pending operations. Returns False if some must begin in the next turn."""
        self._unblock()
        for op in [op for op in self.pending if op not in requests]:
            self._abandon(op)
        child_bytes = 0
        for op, request in requests.items():
            if op in self.pending:
                continue
            if isinstance(request, Call):
                child_bytes += byte_size(request.input)
                if child_bytes > _CHILD_BYTES_PER_TURN:
                    continue
            self.pending[op] = self._begin(op, request)
        return child_bytes <= _CHILD_BYTES_PER_TURN

    def request_turn(self) -> None:
        """Stages a `continue`."""
        self._send({"type": "continue", "uid": self.uid})

    def back_off(self, op: str, retry: Retry) -> None:
        """Schedules a function's next attempt."""
        self.pending.setdefault(op, {"since": self.at}).update(
            {"until": self.at + retry.delay_ms, "failures": retry.failures, "error": retry.error}
        )
        self.schedule({"type": "retry", "uid": self.uid, "op": op}, retry.delay_ms)

    def end_backoff(self, op: str) -> None:
        """Makes a function ready."""
        if op.startswith("run:") and self.has_timer(op):
            del self.pending[op]["until"]
            self._cancel_timer(op)

    def block(self, error: RunError, was_retry: bool) -> None:
        """Other messages than a retry leave the next retry alone, so they cannot postpone it."""
        record, was_blocked = self.record, self.record["status"] == "blocked"
        record.update({"status": "blocked", "error": error})
        if was_retry or not was_blocked:
            record["retries"] = record.get("retries", 0) + 1 if was_blocked else 0
            delay_ms = backoff_ms(10_000, 3_600_000, record["retries"] + 1, 0)
            self.schedule({"type": "retry", "uid": self.uid}, delay_ms)

    def end(self, ending: Ending) -> None:
        """Cancels the pending operations, and reports to the parent."""
        self.wait_for({})
        self.record.update({"status": ending.status, "error": ending.error, "endedAt": self.at})
        result: JsonObject = {}
        if ending.error:
            result["error"] = {"code": ending.error["code"], "message": ending.error["message"]}
        else:
            result["value"] = self.record["value"] = ending.value
        if parent := self.record["parent"]:
            message = {"type": "result", "uid": parent["uid"], "op": parent["op"], **result}
            self._step.push(Resources(parent["workflow"]).queue, message, partition=parent["id"])

    def schedule(self, message: JsonObject, delay_ms: int) -> None:
        """Beyond the broker's horizon, the message carries the rest of the delay."""
        payload = {**message, "remainingMs": delay_ms - _TIMER_HORIZON_MS}
        if delay_ms <= _TIMER_HORIZON_MS:
            del payload["remainingMs"]
        key = f"{message['uid']}:{message.get('op', message['type'])}"
        delay = f"{min(delay_ms, _TIMER_HORIZON_MS)}ms"
        self._step.schedule(self.resources.queue, key, payload, delay=delay)

    def purge(self, uid: str, pages: int) -> None:
        """Deletes as many pages as one transaction can, and requests the rest."""
        for key in page_keys(uid, pages)[-_PAGES_PER_PURGE:]:
            self._step.kv.delete(self.resources.journal, key)
        if pages > _PAGES_PER_PURGE:
            self._send({"type": "purge", "uid": uid, "pages": pages - _PAGES_PER_PURGE})

    def finish(self, kv_operations: int) -> None:
        """Stages the keys that follow from the record. The functions have used `kv_operations`."""
        record, sealed = self.record, self._seal()
        if has_ended(record) and record["pages"]:
            purge = {"type": "purge", "uid": self.uid, "pages": record["pages"]}
            self.schedule(purge, self._workflow._retention_seconds * 1000)
        self._update_index()
        # A child without a hint is still cancelled, once its running functions have ended.
        spare = max(0, MAX_KV_OPERATIONS - _OWN_KV_OPERATIONS - kv_operations - sealed)
        for ns, child_id in self._child_hints[:spare]:
            self._step.kv.put(ns, child_id, "cancel", ttl=HINT_TTL)
        for operation in self.pending.values():
            if "error" in operation:
                if byte_size(record) <= _MAX_RECORD_BYTES:
                    break
                del operation["error"]

    def _seal(self) -> int:
        if not (self.journal and self.journal.needs_sealing):
            return 0
        pages = paginate(self.record["tail"])
        for number, page in enumerate(pages, self.record["pages"]):
            self._step.kv.put(self.resources.journal, f"{self.uid}/{number}", page, forever=True)
        self.record.update({"tail": [], "pages": self.record["pages"] + len(pages)})
        return len(pages)

    def _update_index(self) -> None:
        keys = _index_keys(self.id, self.record)
        for key in self._indexed.keys() - keys.keys():
            self._step.kv.delete(self.resources.index, key)
        for key, error in keys.items():
            if (key, error) not in self._indexed.items():
                started: JsonObject = {"startedAt": self.record["startedAt"]}
                row = {"at": self.at, "error": error} if error else started
                self._step.kv.put(self.resources.index, key, row, **self.lifetime)

    def _begin(self, op: str, request: OperationRequest) -> PendingOperation:
        if isinstance(request, Call):
            parent = Parent(workflow=self._workflow.name, id=self.id, uid=self.uid, op=op)
            start = {"type": "start", "input": request.input, "parent": parent}
            self._step.push(Resources(request.workflow).queue, start, partition=f"{self.uid}:{op}")
            return {"since": self.at, "child": request.workflow}
        if isinstance(request, Function) or request.delay_ms is None:
            return {"since": self.at}
        self.schedule({"type": "timer", "uid": self.uid, "op": op}, request.delay_ms)
        return {"since": self.at, "until": self.at + request.delay_ms}

    def _abandon(self, op: str) -> None:
        operation = self.pending.pop(op)
        if "until" in operation:
            self._cancel_timer(op)
        if "child" in operation:
            child, child_id = Resources(operation["child"]), f"{self.uid}:{op}"
            self._step.push(child.queue, {"type": "cancel"}, partition=child_id)
            self._child_hints.append((child.hints, child_id))

    def _unblock(self) -> None:
        if self.record["status"] == "blocked":
            self.record.update({"status": "running", "error": None})
            self.record.pop("retries", None)
            self._cancel_timer("retry")

    def _cancel_timer(self, suffix: str) -> None:
        self._step.cancel(self.resources.queue, f"{self.uid}:{suffix}")

    def _send(self, message: JsonObject) -> None:
        self._step.push(self.resources.queue, message)
