"""The transitions of a run's record, with the messages, timers and keys that they stage."""

import math
import secrets
from collections.abc import Callable, Container, Sequence
from typing import Any, cast

from ..codec import JsonObject, encode, present
from ..durations import expiry_fields
from ..inbox_scope import FunctionInput
from ..transport.retry import backoff_ms
from ..worker.step import AsyncStep
from .admission import EndTime
from .broker_clock import Now
from .budget import Budget
from .definition import Workflow
from .formats import MARK_SECONDS, BacklogRange, Entry, FailedAttempt, Parent, Record, Resources
from .formats import RunError, Verdict, byte_size, end_key, first_uid_of, has_ended, is_open
from .formats import early_signals_key, required_format
from .journal import MAX_TAIL_BYTES, Journal, paginate
from .operation import Call, Function, OperationRequest, due_time_of
from .operations import OperationTable
from .outcomes import Ending
from .requests import Requests, reply_key
from .run_index import index_rows
from .run_inputs import RunInputs
from .run_trail import run_trail
from .stop import Cancellation, Stop, cancellation_of, set_cancellation
from .values import ValueWriter

_QUEUED_FIELDS = (
    "startAt",
    "startId",
    "queuedAt",
    "backdated",
    "input",
    "again",
    "queuedVersion",
    "hadStaleHint",
)
_TIMER_HORIZON_MS = 90 * 86_400_000
_MAX_RECORD_BYTES = 60 << 10
_MIN_ALERT_SECONDS = 86_400
_REPLY_TTL = "1h"
_KEPT_ATTEMPTS = 10
_KEPT_ATTEMPT_BYTES = 12 << 10
# Then the function stays in its turn, where the worker isolates and dead-letters what crashes it.
_MAX_TASK_CRASHES = 3
# What an SDK of any version carries over a restart fits this many pages.
_MAX_CARRIED_PAGES = 36
# For so many restarts, the latest entries before them stay readable.
_KEPT_RESTARTS = 10
# When another worker may take a parked run. The delay grows with the wait.
_MIN_PARK_MS, _MAX_PARK_MS = 1000, 30_000


def _remove(fields: object, *names: str) -> None:
    for name in names:
        cast(JsonObject, fields).pop(name, None)


class Run:
    """Changes `record` in place, and does no I/O. `at` is the time of the turn's message."""

    def __init__(
        self,
        workflow: Workflow[Any, Any],
        run_id: str,
        record: Record,
        at: int,
        step: AsyncStep[Any],
    ) -> None:
        self.id = run_id
        self.record = record
        self.pending = record["pending"]
        self.at = at
        self.step = step
        self.resources = workflow._resources
        self.budget = Budget()
        self.values = ValueWriter(self.resources.values)
        # Empty until it is loaded.
        self.journal = Journal()
        # It is set before functions execute.
        self.inputs: RunInputs | None = None
        # The time of the latest restore that this turn has found, or 0.
        self.restored_at = 0
        self.clock: Now | None = None
        # The `time.monotonic()` before this turn extended its lease, if it has.
        self.extended_at = -math.inf
        # Likewise before it read the stops of the run's ancestors, if it has any.
        self.ancestors_read_at = math.inf
        # Change it with `set_cancellation`.
        self.cancellation = cancellation_of(record)
        # The trace context of the turn's message. Passing it on makes the turns' spans siblings.
        self.headers: dict[str, str] | None = None
        # The workflow's schema rejects the input of the turn's start.
        self.rejects_input = False
        # This turn has made a function pending.
        self.has_new_function = False
        self._workflow = workflow
        self._options = step._context.options
        self._indexed = index_rows(record, at)
        self._appended = False

    @property
    def uid(self) -> str:
        """Only a run that has started has one."""
        assert self.record["uid"] is not None
        return self.record["uid"]

    @property
    def first_uid(self) -> str:
        """The uid before any restart."""
        return first_uid_of(self.uid)

    @property
    def backlog(self) -> list[BacklogRange]:
        """The signals that wait outside the journal."""
        return self.record["backlog"]["ranges"] if "backlog" in self.record else []

    @property
    def has_ready_function(self) -> bool:
        """Whether a pending function can start."""
        return any(map(self.is_ready, self.pending))

    @property
    def has_task(self) -> bool:
        """Whether a function executes outside a turn."""
        return any("task" in each for each in self.pending.values())

    def now(self) -> int:
        """The broker's time."""
        return max(self.at, self.clock()) if self.clock else self.at

    def is_ready(self, op: str) -> bool:
        """Whether the operation is a function that is not executing, and waits for nothing."""
        operation = self.pending.get(op)
        waits = operation and (
            "until" in operation or "task" in operation or operation.get("key") == "awaited"
        )
        return op.startswith("run:") and not waits

    def needs_consent(self, op: str) -> bool:
        """Whether the function may not read `step.key`, because of a restore."""
        if "ambiguousKeys" not in self.record:
            return False
        return op not in self.pending or self.pending[op].get("key") != "kept"

    def describe_input(self, request: Function) -> Callable[[], FunctionInput]:
        """For the inbox. With `distinct_names`, a function's call does not depend on signals."""
        inputs, count = self.inputs, request.signal_count
        distinct_names = self._workflow._distinct_names
        history = f"{self.record['startedAt']}/{self.restored_at}"

        def describe() -> FunctionInput:
            assert inputs
            return FunctionInput(inputs.digest(0), inputs.digest(count), history, distinct_names)

        return describe

    def has_consent(self) -> bool:
        """Whether the operator or the workflow has said that equal keys mean equal calls."""
        is_given = "consented" in self.record and "ambiguousKeys" not in self.record
        return is_given or self._workflow._distinct_names

    def due_time(self, op: str, request: OperationRequest) -> float:
        """When a sleep or a timeout ends. A change of the code does not move or add a timer."""
        if (time_ms := due_time_of(request)) == math.inf or op not in self.pending:
            return time_ms
        return self.pending[op].get("until", math.inf)

    def _end_time(self, operations: OperationTable) -> EndTime:
        """After a retry or a change of code, a timer ends at another time than its request has."""
        return lambda op, request: max(self.due_time(op, request), operations.extended_until(op))

    def overdue_timers(self, operations: OperationTable) -> list[str]:
        """The sleeps and timeouts whose time has passed, but which are not in the journal yet.

        Those that have not begun count only behind an overdue active one, whose turn makes room for
        them.
        """
        now, end_time = self.now(), self._end_time(operations)

        def is_overdue(op: str) -> bool:
            return end_time(op, operations.open[op]) <= now

        active = list(filter(is_overdue, operations.active(end_time)))
        return active and list(filter(is_overdue, dict.fromkeys([*active, *operations.open])))

    def failures(self, op: str) -> int:
        """The attempts that a function has spent."""
        return self.pending[op].get("failures", 0) if op in self.pending else 0

    def has_outside_work(self, apart_from: Container[str] = ()) -> bool:
        """Whether a task or a child is at work."""
        others = (each for op, each in self.pending.items() if op not in apart_from)
        return any(
            "child" in each or ("task" in each and "reported" not in each) for each in others
        )

    def is_drained(self, unfinished: Sequence[str] = ()) -> bool:
        """Whether a cancellation has no task or child left to wait for."""
        exempt = {op for op, each in self.pending.items() if not each.get("cancellable", True)}
        return not self.has_outside_work(apart_from=exempt.union(unfinished))

    def spares(self, op: str) -> bool:
        """Whether a child outlives cancelled code: it is exempt, and within its deadline."""
        operation = self.pending[op]
        is_in_time = operation.get("deadline", math.inf) > self.journal.last["at"]
        return self.cancellation != "none" and not operation.get("cancellable", True) and is_in_time

    def set_cancellation(self, state: Cancellation) -> None:
        """Also stores it in the record."""
        self.cancellation = state
        set_cancellation(self.record, state)

    def start(self, uid: str, input: Entry, carried: Sequence[Entry], start_at: int = 0) -> None:
        """Begins a journal with the input, followed by the carried entries."""
        record, at = self.record, max(start_at or self.at, self.journal.last["at"])
        first = cast(Entry, {"at": at, "start": True, **input})
        if is_open(record) and carried:
            first["carried"] = len(carried)
        record.update({"uid": uid, "status": "running", "version": self._workflow.version})
        record.update({"pages": 0, "tail": []})
        self.set_cancellation("none")
        _remove(record, "patches", "patchVersion", "replied", "repliedTo", "numbering")
        self._leave_queue()
        record["startedAt"] = record["startedAt"] or at
        self.journal = Journal()
        self.append(first)
        for entry in carried:
            entry["at"] = min(entry["at"], at) if "carried" in first else at
            _remove(entry, "shouldRestart", "mark")
            self.append(entry)

    def postpone_start(self, uid: str, input: Any, start_at: int) -> None:
        """Stores the input outside the timer, so that `resume` can replace a timer that is lost."""
        self._leave_queue()
        self.record["input"] = Entry(stored=self.values.store_encoded(uid, encode(input)))
        if not self.rejects_input:
            self.record["input"]["accepted"] = True
        self.record.update({"uid": uid, "startAt": start_at, "extended": True})
        self.set_start_timer()

    def set_start_timer(self, time_ms: int = 0) -> None:
        """It fires at the start's time, or at the broker's horizon."""
        message = {"type": "retry", "uid": self.uid}
        self._set_timer(
            f"start:{self.id}", message, (time_ms or self.record["startAt"]) - self.now()
        )

    def restart(self, input: Any, carried: Sequence[Entry], latest: list[Entry]) -> None:
        """Does no more than fits the turn. The next turn's replay then asks for it again."""
        pages = min(1 + len(carried), _MAX_CARRIED_PAGES)
        if not (self._abandon_except() and self.budget.try_spend(1 + pages)):
            return
        if purge := self._purge_message(f"{self.uid}/" if "extended" in self.record else None):
            self.send(purge)
        first, _, restarts = self.uid.partition(".")
        number, omitted = int(restarts or 0) + 1, self.journal.length - len(latest)
        self.step.kv.put(
            self.resources.restarts,
            f"{first}/{number % _KEPT_RESTARTS}",
            {"number": number, "uid": self.uid, "omitted": omitted, "entries": latest},
            ttl=f"{self._workflow._retention_seconds}s",
        )
        self.start(f"{first}.{number}", Entry(value=input), carried, self.journal.last["at"])

    def reopen(self) -> None:
        """Takes up a failed run that a client has queued again."""
        if backlog := self.record.get("backlog"):
            backlog["endedBelow"] = backlog["arrivals"]
        self.record["status"] = "running"
        self.record["reopened"] = self.record.get("reopened", 0) + 1
        self._cancel_timer("purge")

    def store(self, entry: Entry, owner: str) -> Entry:
        """Replaces a large `value` with `stored`, in a copy."""
        if stored := self.values.store(owner, entry.get("value")):
            entry = entry.copy()
            del entry["value"]
            entry["stored"], self.record["extended"] = stored, True
        return entry

    def append(self, entry: Entry) -> Entry:
        """Journals an event, and returns it as the code must receive it."""
        # A message can be older than the result before it, and `ctx.now()` must not go back.
        if "signal" in entry and entry["at"] < self.journal.last["at"]:
            entry.setdefault("arrivedAt", entry["at"])
        entry["at"] = max(entry["at"], self.journal.last["at"])
        self.journal.append(stored := self.store(entry, self.uid))
        self.record["tail"].append(stored)
        self._appended = True
        if "shouldRestart" in stored:
            entry["shouldRestart"] = True
        if "op" in entry:
            self.pending.pop(entry["op"], None)
        if "cancel" in entry:
            self.set_cancellation("pending")
        if "retry" in entry or "replyTo" in entry or self.journal.exceeds_format_one:
            self.record["extended"] = True
        return entry

    def mark_journal(self) -> bool:
        """Returns whether the last entry has a mark. Only an entry of this turn can get one."""
        if self._appended:
            # A short journal is cheaper for another worker to replay than to store with every mark.
            if not self.record["pages"] and len(self.record["tail"]) > 1:
                self.record["tail"][-2].pop("mark", None)
            self.journal.last["mark"] = secrets.token_hex(6)
        return "mark" in self.journal.last

    def wait_for(self, operations: OperationTable) -> bool:
        """Makes the active operations the pending ones. False if that needs another turn."""
        end_time = self._end_time(operations)
        if not self._abandon_except(operations.retained(operations.active(end_time))):
            return False
        overdue = self.overdue_timers(operations) if len(operations.open) > 1 else []
        # A timer that has lost its place has its requested time again, which may be the earliest.
        for op, request in operations.active(end_time).items():
            if "postponed" in self.pending.get(op, ()) and not operations.extended_until(op):
                if not self.budget.try_spend(timers=1):
                    return False
                del self.pending[op]["postponed"]
                self.restore_timer(op)
            is_late = isinstance(request, Call) and operations.find_deadline(op, overdue)
            is_call = isinstance(request, Call)
            deadline = operations.find_race_deadline(op, end_time) if is_call else None
            if not (op in self.pending or is_late or self._begin(op, request, deadline)):
                return False
            if is_call and op in self.pending:
                self.pending[op].pop("deadline", None)
                if deadline is not None:
                    self.pending[op]["deadline"] = deadline
        return True

    def request_turn(self) -> None:
        """Stages a `continue`."""
        self.send({"type": "continue", "uid": self.uid})

    def park(self) -> None:
        """Replaces `request_turn` while the worker has no capacity for the ready functions."""
        delay_ms = min(_MAX_PARK_MS, max(_MIN_PARK_MS, self.now() - self.journal.last["at"]))
        self.record["parked"] = True
        self.schedule({"type": "continue", "uid": self.uid}, delay_ms)

    def settle(self, op: str, verdict: Verdict, at: int) -> Entry | None:
        """Applies the end of an attempt. Returns its entry, unless the function executes again."""
        attempts = self.pending[op].get("attempts", []) if op in self.pending else []
        ended = present({"at": at, "ms": verdict.get("ms"), "error": verdict.get("error")})
        if "error" not in ended or verdict.get("delayMs") is None:
            entry = cast(Entry, {**ended, "op": op})
            if "error" not in ended and "value" in verdict:
                entry["value"] = verdict["value"]
            if attempts:
                entry["attempts"] = attempts
            return entry
        attempts = [*attempts, cast(FailedAttempt, ended)][-_KEPT_ATTEMPTS:]
        while byte_size(attempts) > _KEPT_ATTEMPT_BYTES:
            del attempts[0]
        operation = self.pending.setdefault(op, {"since": self.at})
        operation.update({"until": at + verdict["delayMs"], "failures": verdict["failures"]})
        operation.update({"error": verdict["error"], "attempts": attempts})
        self.restore_timer(op)
        return None

    def postpone_timer(self, op: str, time_ms: int) -> None:
        """Repeats a sleep's timer at that time, or as soon as the retried functions have ended."""
        self.pending[op]["postponed"] = True
        self.schedule({"type": "timer", "uid": self.uid, "op": op}, time_ms - self.now())

    def end_backoff(self, op: str) -> None:
        """Makes a function ready."""
        if op.startswith("run:") and "until" in self.pending.get(op, ()):
            del self.pending[op]["until"]
            self._cancel_timer(op)

    def await_consent(self, op: str) -> None:
        """For a function that was denied `step.key`. The consent may have arrived since."""
        if not self.has_consent():
            self.record["ambiguousKeys"] = True
            self.pending.setdefault(op, {"since": self.at})["key"] = "awaited"

    def begin_task(self, op: str, token: str) -> None:
        """Stages a task's permit and watchdog."""
        self.pending.setdefault(op, {"since": self.at})["task"] = token
        self.step.kv.put(self.resources.tasks, f"{self.uid}:{op}", token, forever=True)
        self.budget.spend(1)
        self.restore_timer(op)

    def recover_task(self, op: str) -> None:
        """Makes a function ready whose worker has disappeared."""
        operation = self.pending[op]
        self._revoke_permit(op)
        del operation["task"]
        operation["crashes"] = operation.get("crashes", 0) + 1
        if operation["crashes"] >= _MAX_TASK_CRASHES:
            operation["held"] = True

    def drop_task(self, op: str, has_permit: bool) -> None:
        """Gives a task up, after its permit has been read."""
        if has_permit:
            self._revoke_permit(op)
            del self.pending[op]
        else:
            self.pending[op]["reported"] = True

    def restore_timer(self, op: str) -> None:
        """Sets the timer that a pending operation needs, if any."""
        operation = self.pending[op]
        message = {"type": "retry" if op.startswith("run:") else "timer", "uid": self.uid, "op": op}
        if "task" in operation:
            self.schedule(
                {**message, "task": operation["task"]}, self._options.lease_seconds * 1000
            )
        elif "until" in operation and (delay_ms := operation["until"] - self.now()) > 0:
            self.schedule(message, delay_ms)
        elif "until" in operation:
            self._cancel_timer(op)
            self.send(message)

    def begin_cancelling(self) -> None:
        """The hint aborts the run's tasks, also if the sender of the message has written none."""
        self.set_cancellation("draining")
        if self.has_task:
            self.step.kv._put_if_absent(self.resources.hints, self.id, "cancel")

    def begin_grace(self, op: str) -> None:
        """Cancels a child, and gives it the worker's grace period to end."""
        self._stop_child(op, self.pending[op]["child"], "cancel")
        until = self.now() + round(self._options.grace_seconds * 1000)
        self.pending[op].update({"cancelled": True, "until": until})
        self.restore_timer(op)

    def end_grace(self, op: str) -> None:
        """For a cancelled child that has ended, or whose time is up."""
        self._cancel_timer(op)
        self.pending[op]["cancelled"] = True
        self.pending[op].pop("until", None)

    def terminate_child(self, op: str) -> None:
        """For a child whose grace period has ended."""
        self._stop_child(op, self.pending.pop(op)["child"], "terminate")

    def note_missed_signal(self, message: str) -> None:
        """For the broker's alert, which must outlast a run that ends without the signal."""
        seconds = max(_MIN_ALERT_SECONDS, self._workflow._retention_seconds)
        row, ttl = {"at": self.now(), "message": message}, f"{seconds}s"
        self.step.kv.put(self.resources.index, f"missed/{self.id}", row, ttl=ttl)

    def store_reply(self, reply_to: str, reply: JsonObject) -> None:
        """Stages the key that the caller of `request` polls."""
        key = reply_key(self.id, reply_to)
        self.step.kv.put(self.resources.replies, key, reply, ttl=_REPLY_TTL)

    def reply(self, requests: Requests) -> bool:
        """Stores the replies that are new. Returns False if that needs another turn."""
        unstored, count = requests.find_unstored(self.record), 0
        for reply_to, reply, _ in unstored:
            if not self.budget.try_spend(1, byte_size(reply)):
                break
            self.store_reply(reply_to, reply)
            count += 1
        requests.mark_stored(self.record, unstored[count:])
        return count == len(unstored)

    def block(self, error: RunError, was_retry: bool) -> None:
        """Other messages than a retry leave the next retry alone, so they cannot postpone it."""
        record = self.record
        record.update({"status": "blocked", "error": error})
        if was_retry or "retries" not in record:
            record["retries"] = record.get("retries", -1) + 1
            delay_ms = backoff_ms(10_000, 3_600_000, record["retries"] + 1, 0)
            self.schedule({"type": "retry", "uid": self.uid}, delay_ms)

    def end(self, ending: Ending) -> bool:
        """Returns False, and leaves the run open, if that needs another turn."""
        record = self.record
        code = ending.error and ending.error["code"]
        terminates = ending.status == "failed" or code == "terminated"
        if not self._abandon_except(stop="terminate" if terminates else "cancel"):
            return False
        if record["parent"] and not self.budget.try_spend(size=byte_size(ending.value)):
            return False
        if not record["parent"]:  # The id of a child is not used again.
            # The turn may also delete two keys of the run's schedule.
            if not self.budget.try_spend(3 if "schedule" in record else 1):
                return False
            ttl = f"{self._workflow._retention_seconds + MARK_SECONDS}s"
            self.step.kv.put(self.resources.seen, end_key(self.id), True, ttl=ttl)
        self._leave_queue()
        if self.cancellation == "draining":
            self.set_cancellation("none")
        record.update({"status": ending.status, "error": ending.error, "endedAt": self.now()})
        # The names in a backlog may have taken the result's space in the record.
        if not ending.error and self.backlog and "backdated" in record["backlog"]:
            stored = self.values.store_encoded(self.uid, encode(ending.value))
            cast(JsonObject, record).update(stored=stored, extended=True)
        elif not ending.error:
            cast(JsonObject, record).update(self.store(Entry(value=ending.value), self.uid))
        self.report_to_parent(ending.value)
        return True

    def report_to_parent(self, value: object) -> None:
        """Sends the result of a child that has ended."""
        if not (parent := self.record["parent"]):
            return
        message: JsonObject = {"type": "result", "uid": parent["uid"], "op": parent["op"]}
        if error := self.record["error"]:
            message["error"] = {"code": error["code"], "message": error["message"]}
        else:
            message["value"] = value
        queue, headers = Resources(parent["workflow"]).queue, {
            "traceparent": parent.get("traceparent")
        }
        self.step.push(queue, message, partition=parent["id"], headers=present(headers))

    def schedule(self, message: JsonObject, delay_ms: int) -> None:
        """Beyond the broker's horizon, the message carries the rest of the delay."""
        payload = {**message, "remainingMs": delay_ms - _TIMER_HORIZON_MS}
        if delay_ms <= _TIMER_HORIZON_MS:
            del payload["remainingMs"]
        self._set_timer(f"{message['uid']}:{message.get('op', message['type'])}", payload, delay_ms)

    def send(self, message: JsonObject) -> None:
        """Stages a message to this run."""
        self.step.push(self.resources.queue, message, headers=self.headers)

    def send_to_child(self, op: str, workflow: str, message: JsonObject) -> None:
        """Stages a message to the run of a `call`."""
        self.step.push(Resources(workflow).queue, message, partition=f"{self.uid}:{op}")

    def save(self) -> None:
        """Stages the record and the keys that follow from it."""
        record = self.record
        self._seal()
        record["format"] = required_format(record)
        lifetime: JsonObject = {"forever": True}
        if has_ended(record) or record["status"] == "unstarted":
            lifetime = {"ttl": f"{max(1, self._retention_left_seconds())}s"}
            self.schedule_purge()
        if record["status"] == "unstarted" and record["tail"]:
            # The record may expire while its start waits for a worker.
            ttl = f"{self._workflow._retention_seconds + MARK_SECONDS}s"
            key = early_signals_key(self.id)
            self.step.kv.put(self.resources.seen, key, record["tail"], ttl=ttl)
        self._update_index(lifetime)
        self._trim_failures()
        self.step.state, self.step._staging.state_expiry = record, expiry_fields(**lifetime)

    def schedule_purge(self) -> None:
        """Deletes the pages and chunks of an ended run when its record expires.

        A record outlasts this worker's retention if another had a longer one. The delay then grows.
        """
        if not self.record["uid"]:
            return
        may_have_values = "extended" in self.record or self.backlog
        if purge := self._purge_message(self.first_uid if may_have_values else None):
            self.schedule(purge, max(1, abs(self._retention_left_seconds())) * 1000)

    def _retention_left_seconds(self) -> int:
        elapsed_ms = max(0, self.now() - self.record["endedAt"]) if self.record["endedAt"] else 0
        return self._workflow._retention_seconds - elapsed_ms // 1000

    def _purge_message(self, values: str | None) -> JsonObject | None:
        pages = self.record["pages"]
        message = {"type": "purge", "uid": self.uid, "pages": pages, "values": values}
        return present(message) if pages or values else None

    def _trim_failures(self) -> None:
        """Drops the details of failed attempts if the record has no room for them."""
        failing = [cast(JsonObject, each) for each in self.pending.values() if "error" in each]
        excess = byte_size(self.record) - _MAX_RECORD_BYTES if failing else 0
        for detail in "attempts", "error":
            for operation in failing:
                if excess > 0 and detail in operation:
                    excess -= byte_size(operation.pop(detail))

    def _seal(self) -> None:
        may_be_large = self._appended and self.journal.bytes >= MAX_TAIL_BYTES
        if not may_be_large or byte_size(self.record["tail"]) <= MAX_TAIL_BYTES:
            return
        pages = paginate(self.record["tail"])
        for number, page in enumerate(pages, self.record["pages"]):
            self.step.kv.put(self.resources.journal, f"{self.uid}/{number}", page, forever=True)
        self.record.update({"tail": [], "pages": self.record["pages"] + len(pages)})

    def _update_index(self, lifetime: JsonObject) -> None:
        rows = index_rows(self.record, self.at)
        for prefix in self._indexed.keys() - rows.keys():
            self.step.kv.delete(self.resources.index, f"{prefix}/{self.id}")
        for prefix, (value, revision) in rows.items():
            if prefix not in self._indexed or self._indexed[prefix][1] != revision:
                self.step.kv.put(self.resources.index, f"{prefix}/{self.id}", value, **lifetime)

    def _begin(self, op: str, request: OperationRequest, deadline: int | None = None) -> bool:
        """Returns False if the operation does not fit the turn."""
        since = self.journal.last["at"]
        if isinstance(request, Call):
            if not self.budget.try_spend(size=byte_size(request.input)):
                return False
            parent = Parent(workflow=self._workflow.name, id=self.id, uid=self.uid, op=op)
            if "origin" in self.record:
                parent["origin"] = self.record["origin"] + self.uid.removeprefix(self.first_uid)
            if trail := run_trail(self.record):
                parent["trail"] = ".".join(trail)
            if self.headers:
                parent["traceparent"] = self.headers["traceparent"]
            start = {"type": "start", "input": request.input, "parent": parent}
            self.send_to_child(op, request.workflow, start | present({"deadline": deadline}))
            self.pending[op] = {"since": since, "child": request.workflow}
            if not request.cancellable:
                self.pending[op]["cancellable"] = False
            self.record["hasChildren"] = True
        elif isinstance(request, Function) or request.until is None:
            self.pending[op] = {"since": since}
            self.has_new_function |= isinstance(request, Function)
        elif self.budget.try_spend(timers=1):
            self.pending[op] = {"since": since, "until": request.until}
            if request.until <= self.now():
                self.pending[op]["overdue"] = True
            self.restore_timer(op)
        return op in self.pending

    def _abandon_except(self, kept: Container[str] = (), stop: Stop = "cancel") -> bool:
        """Returns False if some operations are left for the next turn."""
        self._unblock()
        if self.record.pop("parked", False):
            self._cancel_timer("continue")
        for op in [op for op in self.pending if op not in kept]:
            if kept and "task" in self.pending[op]:  # While the code runs, it needs `drop_task`.
                continue
            writes_key = "task" in self.pending[op] or "child" in self.pending[op]
            if not self.budget.try_spend(writes_key, timers=1):
                return False
            is_spared = not kept and stop == "cancel" and self.spares(op)
            operation = self.pending.pop(op)
            if "task" in operation:
                self._revoke_permit(op)
            if "until" in operation:
                self._cancel_timer(op)
            if "child" in operation and not is_spared:
                self._stop_child(op, operation["child"], stop)
        return True

    def _leave_queue(self) -> None:
        if "startAt" in self.record:
            self.step.cancel(self.resources.queue, f"start:{self.id}")
        _remove(self.record, *_QUEUED_FIELDS)

    def _revoke_permit(self, op: str) -> None:
        self.step.kv.delete(self.resources.tasks, f"{self.uid}:{op}")
        self._cancel_timer(op)

    def _stop_child(self, op: str, workflow: str, stop: Stop) -> None:
        hint = Resources(workflow).hints, f"{self.uid}:{op}"
        self.record["hasChildren"] = True
        self.send_to_child(op, workflow, {"type": stop})
        if stop == "cancel":
            self.step.kv._put_if_absent(*hint, stop)
        else:
            self.step.kv.put(*hint, stop, forever=True)

    def _unblock(self) -> None:
        if self.record["status"] == "blocked":
            self.record.update({"status": "running", "error": None})
            _remove(self.record, "retries", "blockedAt")
            self._cancel_timer("retry")

    def _set_timer(self, key: str, payload: JsonObject, delay_ms: int) -> None:
        delay = f"{max(0, min(delay_ms, _TIMER_HORIZON_MS))}ms"
        self.step.schedule(self.resources.queue, key, payload, delay=delay, headers=self.headers)

    def _cancel_timer(self, suffix: str) -> None:
        self.step.cancel(self.resources.queue, f"{self.uid}:{suffix}")
