"""The part of a turn that calls the code: restores it, delivers what is new, stages the outcome."""

import asyncio
import math
from contextlib import closing
from dataclasses import dataclass
from typing import Literal, TypeAlias

from .backlog import Demand, add_to_backlog, find_demand, must_wait, read_head, take_from_backlog
from .children import drain_for_cancellation, drain_for_failure, is_cancelled_after_deadline
from .children import passed_deadlines, release_from_deadlines
from .engine import Engine
from .error_groups import describe_uncaught
from .errors import run_error
from .formats import ABANDONMENT_PATCH, SDK_PATCHES, Entry, awaits_retry, quoted
from .formats import CHANGED_FAILURE, recorded_retry
from .function_batch import FunctionBatch, Ready
from .journal import Journal, load_entries, load_latest
from .numbering import ASSUMED_PYTHON
from .operation import Call, Function, Operation
from .outcomes import Blocked, Ending, Restart, RunOutcome
from .patches import describe_adoption, describe_withheld
from .reads import ReadValues, Send
from .replay import Replay
from .replay_cache import SuspendedRun
from .reporter import Reporter
from .requests import may_predate_end
from .restore_guard import KEPT_KEYS, accept_keys, find_awaited_key, guard_keys, sleeps_beyond
from .run import Run
from .stop import record_late_stop, stop_of
from .turn_table import Action
from .values import with_values

# What becomes of ready functions. `leave` means that another message of the run follows.
FunctionPlan: TypeAlias = Literal["execute", "request_turn", "leave"]

_MAX_HELD_REQUESTS = 20
# Keeps a loop of short sleeps from filling one turn. The pending timers do not count.
_MAX_EXPIRIES = 40
# A timer that ends later than this has waited for a worker.
_LATE_TIMER_MS = 10_000
# Functions that share a key invalidate each other's reads, and each repeat needs another replay.
# After this many executions without a failure, a function therefore gets a turn to itself.
_MAX_SHARED_EXECUTIONS = 4
_JOURNAL_FULL = Blocked(
    run_error(
        "journal_full",
        "the journal has reached 50,000 entries or 64 MiB; cancel the run, and let loops return "
        "ctx.restart() when ctx.should_restart is true",
    )
)


@dataclass(slots=True)
class TurnPlan:
    """What a turn knows before it calls the code."""

    action: Action
    functions: FunctionPlan


class Progression:
    """Owns the run's code from its construction until `advance` ends."""

    def __init__(
        self, engine: Engine, run: Run, reporter: Reporter, send: Send, read: ReadValues
    ) -> None:
        self._engine = engine
        self._run = run
        self._reporter = reporter
        self._send = send
        self._read = read
        self._has_executed = False
        self._lacks_start_window = False
        self._expiries = 0
        # The operations that this turn has logged as starting after a cancellation.
        self._reported: set[str] = set()
        # The code has failed, but the run waits for its children.
        self._awaits_children = False
        self._decimals = engine.context.session.decimals
        # The function that gets this turn to itself.
        self._exclusive_op: str | None = None
        self._suspended = self._take_suspended()
        self._replay = self._suspended.replay if self._suspended else self._new_replay()

    @property
    def _outcome(self) -> RunOutcome | None:
        return self._replay.outcome or (_JOURNAL_FULL if self._run.journal.is_full else None)

    @property
    def _has_failed(self) -> bool:
        return isinstance(outcome := self._replay.outcome, Ending) and outcome.status == "failed"

    @property
    def _is_active(self) -> bool:
        """Whether the code may get signals and timers, and start functions."""
        return not self._outcome and self._run.cancellation != "draining"

    @property
    def _awaited_backlog(self) -> Demand | None:
        """The waiting signals that the code can take now."""
        if not (self._run.backlog and self._is_active):
            return None
        return find_demand(self._run, self._replay.operations)

    async def advance(self, plan: TurnPlan, entry: Entry | None) -> None:
        """Stages the record, and then caches or unwinds the code."""
        run, engine, is_kept = self._run, self._engine, False
        try:
            is_guarded = not engine.workflow._distinct_names
            if is_guarded and (restore := await engine.restores.read(self._send, run.now)):
                run.restored_at = restore.at
                await guard_keys(run, restore, self._send, self._may_have_acted)
            elif "ambiguousKeys" in run.record:
                accept_keys(run.record, run.now())
            await self._restore(has_failed=plan.action == "reopen")
            if plan.action == "reopen" and not await self._drop_failures():
                return self._refuse_retry()
            if plan.action == "cancel":
                await self._take_cancel()
            await self._deliver(plan, entry)
            if "hasChildren" in run.record:
                self._note_exempt_children()
            self._replay.refuse_changed_input(run.pending)
            outcome = self._replay.outcome
            if self._has_failed and run.cancellation != "draining":
                reader, lease_id = engine.services.reader, run.step._message.lease_id or ""
                self._awaits_children = not await drain_for_failure(run, reader, lease_id)
            dropped_all = not run.has_task or await self._drop_tasks()
            if isinstance(outcome, Restart):
                if self._replay.prepare_restart(outcome, self._reporter.warn):
                    run.record["resultLease"] = run.step._message.lease_id
            restarts = isinstance(outcome, Restart)
            latest = await load_latest(self._read, run.resources, run.record) if restarts else []
            needs_turn = not (self._conclude(plan, latest) and dropped_all)
            if run.has_new_function and run.record["resultLease"] != run.step._message.lease_id:
                run.record["resultLease"] = run.step._message.lease_id
                # The message that follows may share this lease, and then starts no function.
                needs_turn |= plan.functions == "leave"
            if needs_turn:
                run.request_turn()
            is_kept = self._save()
        finally:
            if not is_kept:
                self._replay.close()

    def _take_suspended(self) -> SuspendedRun | None:
        """Chooses a replay for the ready function that has executed most often."""
        run, replays = self._run, self._engine.replays
        uid, repeated, most = run.uid, "", 0
        for op in run.pending:
            if run.is_ready(op) and (count := replays.executions(uid, op)) > most:
                repeated, most = op, count
        if not repeated:
            return replays.take(uid)
        error = run.pending[repeated].get("error")
        is_polling = error and error["code"] == "retry_after"
        if not is_polling and most - run.failures(repeated) >= _MAX_SHARED_EXECUTIONS:
            self._exclusive_op = repeated
        return replays.take_unused(uid, repeated)

    def _new_replay(self) -> Replay:
        version = self._run.record["version"]
        assert version is not None
        return Replay(self._engine.workflow, self._run.id, version, self._decimals)

    def _discard_replay(self) -> None:
        self._replay.close()
        self._suspended, self._replay = None, self._new_replay()

    async def _unseen_entries(self) -> list[Entry]:
        run = self._run
        if suspended := self._suspended:
            if (tail := run.record["tail"]) and tail[-1].get("mark") == suspended.journal.last[
                "mark"
            ]:
                return []
            entries = await load_entries(self._read, run.resources, run.record, suspended.page)
            for seen in range(len(entries), 0, -1):
                if entries[seen - 1].get("mark") == suspended.journal.last["mark"]:
                    return entries[seen:]
                if "retry" in entries[seen - 1]:
                    break
            self._discard_replay()
        return await load_entries(self._read, run.resources, run.record)

    async def _may_have_acted(self) -> bool:
        """In the history that a restore has lost. It cancels a replay that is not stored."""
        run, record = self._run, self._run.record
        stored = await load_entries(self._read, run.resources, record)
        entries = await with_values(self._read, run.resources, run.uid, stored, self._decimals)
        with closing(self._new_replay()) as replay:
            replay.restore(entries, record)
            if not sleeps_beyond(run, replay.operations.open, run.restored_at):
                return True
            if not (may_act := replay.may_act_on(self._cancel_entry())):
                self._reporter.warn(KEPT_KEYS)
            return may_act

    async def _restore(self, has_failed: bool = False) -> None:
        run, record, entries = self._run, self._run.record, await self._unseen_entries()
        run.journal = self._suspended.journal if self._suspended else Journal()
        for entry in entries:
            run.journal.count(entry)
        if "extended" in record:
            await run.values.flush(self._send)
            entries = await with_values(self._read, run.resources, run.uid, entries, self._decimals)
        stored = record.copy()
        if has_failed:
            stored["status"] = "failed"
        self._replay.restore(entries, stored)
        if self._replay.assumes_python:
            self._reporter.warn(ASSUMED_PYTHON)
        # Changed code may give fewer replies for the same journal.
        if "replied" in record and not self._replay.outcome:
            requests = self._replay.requests
            requests.mark_stored(record, requests.find_unstored(record))

    async def _drop_failures(self) -> bool:
        """False if the code does not show which ones to drop. With an obstacle, it fails again."""
        run, record, replay = self._run, self._run.record, self._replay
        entry, outcome = recorded_retry(record, run.journal.length), replay.outcome
        record.pop("nextRetry", None)
        if not entry:
            if not (isinstance(outcome, Ending) and outcome.error and "op" in outcome.error):
                return False
            if replay.retry_obstacle(outcome.error["op"]):
                return True
            held = replay.requests.held(replay.operations.signals.unconsumed)
            if any(each["replyTo"] not in record.get("heldRequests", ()) for each in held):
                record["noRetry"] = "it would complete a request whose caller got RunEnded"
                return True
            entry = self._retry_entry(outcome.error["op"])
        record.pop("heldRequests", None)
        entry["at"] = run.now()
        if run.append(entry).keys() & {"endedRequests", "keptFailures"}:
            record["minFormat"] = 3
        # The order has been checked. Under this Python, the retry may then change the digest.
        if not isinstance(outcome, Blocked):
            self._record_numbering()
        self._discard_replay()
        await self._restore()
        return True

    def _retry_entry(self, op: str) -> Entry:
        replay = self._replay
        entry = replay.failures.plan_retry(op)
        if ended := replay.requests.positions_of(replay.operations.signals.unconsumed):
            entry["endedRequests"] = ended
        return entry

    def _refuse_retry(self) -> None:
        """Otherwise the code would react to the failure that the operator wanted to drop."""
        run, error = self._run, run_error("step_failed", CHANGED_FAILURE)
        is_cancelled = run.cancellation == "draining"
        run.end(Ending("failed", error))
        run.record.pop("retriedAt", None)
        if is_cancelled:
            record_late_stop(run.record, "cancel")
        self._reporter.report_run("failed", error, None)
        run.save()

    def _prepare_for_retry(self, op: str) -> None:
        """Lets the callers of open requests know whether a retry can complete them."""
        record, replay = self._run.record, self._replay
        record.pop("retriedAt", None)
        if obstacle := replay.retry_obstacle(op):
            record.setdefault("noRetry", obstacle)
        if not awaits_retry(record):
            return
        unconsumed = replay.operations.signals.unconsumed
        held = [each["replyTo"] for each in replay.requests.held(unconsumed)]
        if len(held) > (limit := _MAX_HELD_REQUESTS):
            record["noRetry"] = f"it had received more than {limit} requests without answering"
        else:
            record["heldRequests"] = held
        uid, position, entry = self._run.uid, self._run.journal.length, self._retry_entry(op)
        record["nextRetry"] = {"uid": uid, "position": position, "entry": entry}
        # An older worker would apply the waiting requests after a retry, and drop every failure.
        if (
            self._run.backlog
            or "keptFailures" in entry
            or any("replyTo" in each for each in unconsumed)
        ):
            record["minFormat"] = 3

    async def _take_cancel(self) -> None:
        run = self._run
        # An older SDK counted a cancellation as received once it was in the journal.
        if run.cancellation == "received" and self._replay.unreceived_cancel:
            run.begin_cancelling()
        if isinstance(self._replay.outcome, Blocked):
            self._reporter.warn(
                "its cancellation waits, because its code is blocked; correct the code, or "
                "terminate the run"
            )
        if run.cancellation == "draining" and run.has_task:
            await self._cancel_unless_compensating()

    @property
    def _unfinished_functions(self) -> list[str]:
        """A crashed or aborted attempt leaves no trace, so any pending one may have executed."""
        return [
            each.id
            for each in self._replay.operations.cancellable
            if isinstance(each.request, Function) and not each.late and each.id in self._run.pending
        ]

    @property
    def _aborted_tasks(self) -> list[str]:
        """The tasks whose results a cancellation discards."""
        return [
            each.id
            for each in self._replay.operations.cancellable
            if isinstance(each.request, Function) and not each.request.keeps_late_success
            if "task" in self._run.pending.get(each.id, ())
        ]

    def _mark_if_late(self, entry: Entry) -> Entry:
        """A map must raise `Cancelled` even if all its items succeed during the cancellation."""
        if self._run.cancellation == "draining":
            request = self._replay.operations.open.get(entry.get("op", ""))
            if isinstance(request, Function) and request.is_map_item and request.cancellable:
                entry["late"], self._run.record["minFormat"] = True, 3
        return entry

    async def _advance_cancellation(self) -> None:
        run = self._run
        if run.cancellation == "draining":
            self._note_exempt_children()
            reader = self._engine.services.reader
            unfinished = await drain_for_cancellation(run, reader, self._has_failed)
            if not self._has_failed:
                self._reporter.report_unfinished_children(unfinished)
            if run.is_drained(unfinished):
                self._reporter.report_unfinished(self._unfinished_functions)
                self._replay.deliver([run.append(self._cancel_entry())])
        self._repeat_cancel()

    def _repeat_cancel(self) -> None:
        """Until the code has received the cancellation, new operations end before they begin."""
        run, replay = self._run, self._replay
        if run.cancellation in ("none", "draining") or isinstance(replay.outcome, Blocked):
            return
        is_pending = run.cancellation == "pending" and replay.unreceived_cancel
        if is_pending and replay.operations.cancellable and not replay.outcome:
            self._reporter.report_unstarted([each.id for each in replay.operations.cancellable])
            replay.deliver([run.append(self._cancel_entry())])
        if not replay.unreceived_cancel:
            if not replay.outcome:
                self._report_unprotected()
            run.set_cancellation("received")

    def _report_unprotected(self) -> None:
        """Logs the functions and children that the record lacks, so a replay logs nothing."""
        ops = [
            op
            for op, request in self._replay.operations.active().items()
            if request.cancellable and request.kind in ("run", "call")
            if op not in self._run.pending and op not in self._reported
        ]
        self._reported.update(ops)
        self._reporter.report_unprotected(ops)

    def _holds_timer(self, op: str) -> bool:
        """It must not overtake a cancellation, nor end a `receive` that has lost its timeout.

        It is set again if the code still needs it.
        """
        if self._replay.operations.lacks_timeout(op):
            return True
        return self._run.cancellation == "draining" and op.startswith(("sleep:", "receive:"))

    def _holds_child_error(self, entry: Entry) -> bool:
        """The race's timer may still be held back, as by a block or a cancellation."""
        may_go_on = not isinstance(self._outcome, Ending | Restart)
        return may_go_on and is_cancelled_after_deadline(self._run, entry)

    def _cancel_entry(self) -> Entry:
        return Entry(at=self._run.now(), cancel=True, spares=True)

    def _note_exempt_children(self) -> None:
        """A `ctx.race` or new code can exempt a child from cancellation after its start.

        The loser of a race is no longer exempt, or a failing run would wait for it without limit.
        """
        operations = self._replay.operations
        for op, operation in self._run.pending.items():
            if "child" not in operation or "cancelled" in operation:
                continue
            request = operations.open.get(op)
            if request and not request.cancellable:
                operation["cancellable"] = False
            elif request or (self._has_failed and operations.was_requested(op)):
                operation.pop("cancellable", None)

    async def _cancel_unless_compensating(self) -> None:
        """A cancellation waits for tasks only so that no compensation overtakes them."""
        run = self._run
        if run.record["parent"] or any("child" in each for each in run.pending.values()):
            return
        tasks = [op for op, each in run.pending.items() if "task" in each]
        if len(self._aborted_tasks) < len(tasks):  # A late success may need a compensation.
            return
        if not run.budget.try_spend(len(tasks), timers=len(tasks)):
            return
        # The code must first get the result of a task that has committed.
        if None in await self._read_permits(tasks):
            return
        unfinished = self._unfinished_functions
        self._replay.deliver([entry := self._cancel_entry()])
        if not (isinstance(self._outcome, Ending) and self._outcome.status == "cancelled"):
            self._discard_replay()
            return await self._restore()
        self._reporter.report_unfinished(unfinished)
        run.append(entry)
        for op in tasks:
            run.drop_task(op, has_permit=True)
        run.step.kv.delete(run.resources.hints, run.id)

    async def _read_permits(self, ops: list[str]) -> list[object]:
        run = self._run
        reads = (run.step.kv.get(run.resources.tasks, f"{run.uid}:{op}") for op in ops)
        return list(await asyncio.gather(*reads))

    async def _deliver(self, plan: TurnPlan, entry: Entry | None) -> None:
        run, replay, engine = self._run, self._replay, self._engine
        if run.backlog:
            await self._drain_backlog()
        if entry and "replyTo" in entry and not self._admit_request(entry["replyTo"]):
            entry = None
        name = entry.get("signal") if entry else None
        while entry and not self._awaited_backlog and self._expire_before(entry):
            await self._drain_backlog()
        # In the backlog, a signal from after a restart keeps its time.
        restarts = isinstance(replay.outcome, Restart)
        defers = name and (restarts or must_wait(run, name, replay.operations, not replay.outcome))
        if entry and defers:
            add_to_backlog(run, entry)
        elif entry and self._holds_timer(entry.get("op", "")):
            del run.pending[entry["op"]]
        elif entry and self._holds_child_error(entry):
            run.end_grace(entry["op"])
        elif entry and not self._postpone_timer(entry.get("op", "")):
            self._deliver_event(entry)
        if run.cancellation != "none":
            await self._advance_cancellation()
        if run.backlog and not defers:
            await self._drain_backlog()
        # The code may poll for the deferred signal after its next function.
        may_execute = plan.functions == "execute" and not (defers and self._awaited_backlog)
        ready = self._ready_functions() if may_execute else []
        if ready and await engine.pool.await_capacity(run.id):
            window, reader = engine.window, engine.services.reader
            start_by = window.current(run) or await window.renew(run, reader, self._send)
            if start_by is None:
                self._lacks_start_window = True
                self._reporter.warn(
                    "its functions wait, because the check for a termination takes over a second; "
                    "reduce the load on the worker and the broker, or the latency between them"
                )
            is_stopped = stop_of(engine.hints.get(run.id), run.cancellation)
            if start_by and not is_stopped and engine.pool.capacity(run.id):
                self._has_executed = True
                run.inputs = replay.inputs
                batch = FunctionBatch(engine, run, self._reporter, self._send)
                replay.deliver(await batch.execute(replay, ready, start_by))
                self._repeat_cancel()
        if run.backlog and not defers:
            await self._drain_backlog()

    def _admit_request(self, reply_to: str) -> bool:
        """Returns False for a repeat, and for a request that it refuses."""
        run = self._run
        if self._replay.requests.is_in_progress(reply_to, run.record):
            return False
        if is_refused := may_predate_end(run.step._message, run.record):
            run.store_reply(reply_to, {"ended": True})
            run.budget.spend(1)
            self._reporter.warn(
                f"the request {quoted(reply_to)} was refused, because its caller may have got "
                "RunEnded; if it is still needed, send it with a new key"
            )
        return not is_refused

    async def _drain_backlog(self) -> None:
        run = self._run
        # Each signal deletes its key, and may need a page. Requests need more keys: one to delete
        # the pointer of this one, and two to defer that of the turn's message.
        while (demand := self._awaited_backlog) and run.budget.kv >= 5 and run.budget.try_spend(2):
            head = await read_head(run, demand, self._read)
            # After a timer, the code may await an older signal.
            if self._expire_before(Entry(at=head.row["at"], signal=head.row["signal"])):
                continue
            if entry := await take_from_backlog(run, head, self._read, self._decimals):
                self._replay.deliver([run.append(entry)])
                self._repeat_cancel()

    def _expire_before(self, entry: Entry) -> bool:
        """A timer that is set late, as after an outage, must still precede later events.

        Stops if the code then awaits other waiting signals. Returns whether a timer has ended.
        """
        run, time_ms, signal = self._run, entry["at"], entry.get("signal")
        if pending := run.pending.get(entry.get("op", "")):
            time_ms = min(time_ms, pending.get("until", time_ms))
        has_expired, demand = False, self._awaited_backlog
        while self._is_active and self._awaited_backlog in (None, demand):
            first = Entry(at=time_ms)
            for op, request in (operations := self._replay.operations).open.items():
                # Only a signal that it may race cuts a retried function's time short.
                is_extended = operations.extended_until(op) > time_ms
                if is_extended and signal not in operations.signals.awaited:
                    continue
                if (at := run.due_time(op, request)) >= first["at"]:
                    continue
                if op in run.pending or self._expiries < _MAX_EXPIRIES:
                    first = Entry(at=int(at), op=op)
                else:
                    self._replay.overtaken = op
            if "op" not in first:
                break
            has_expired = True
            self._expiries += first["op"] not in run.pending
            self._deliver_event(first)
            self._repeat_cancel()
        return has_expired

    def _deliver_event(self, entry: Entry) -> None:
        """An overdue timer that has kept a rival in a `ctx.race` from starting ends in the present.

        That work's result would have advanced the time too. Otherwise the next deadlines would also
        be overdue. A native race leaves no trace, so its late loser is only logged.
        """
        run, operations = self._run, self._replay.operations
        timer = operations.find_open(entry.get("op", ""))
        if timer is None or (due_at := run.due_time(timer.id, timer.request)) == math.inf:
            return self._replay.deliver([run.append(self._mark_if_late(entry))])
        waiting = [
            work
            for work in self._open_work
            if (run.is_ready(work.id) if work.request.kind == "run" else work.id not in run.pending)
        ]
        was_set_late = timer.id not in run.pending or "overdue" in run.pending[timer.id]
        if was_set_late and any(work.races(timer) for work in waiting):
            entry = Entry(at=run.now(), op=timer.id)
        held = [work.id for work in waiting if operations.find_deadline(work.id, [timer.id])]
        self._replay.deliver([run.append(entry)])
        if self._is_active and run.now() - due_at >= _LATE_TIMER_MS:
            self._reporter.report_late_start([op for op in held if op in operations.open], timer.id)

    def _postpone_timer(self, op: str) -> bool:
        """Returns True, and arranges its repeat, for a timer that must not reach the code yet."""
        run = self._run
        if not (op.startswith(("sleep:", "receive:")) and op in run.pending):
            return False
        # Blocked code cannot take a signal that came in time. Its timer is set again once it runs.
        if run.backlog and isinstance(self._outcome, Blocked):
            del run.pending[op]
        elif (until := self._replay.operations.extended_until(op)) > run.now():
            run.postpone_timer(op, until)
        # One turn takes only part of the backlog. The first signal that came late ends the wait.
        elif self._awaited_backlog:
            run.restore_timer(op)
        else:
            return False
        return True

    async def _drop_tasks(self) -> bool:
        """Gives up the tasks that the code no longer waits for. Returns False if some are left.

        One that has committed must still reach the journal, or a retry of the run would repeat its
        effects.
        """
        run, outcome = self._run, self._outcome
        has_failed = isinstance(outcome, Ending) and outcome.status == "failed"
        if run.cancellation == "draining" or (outcome and not has_failed):
            return True
        tasks = (
            op for op, each in run.pending.items() if "task" in each and "reported" not in each
        )
        unwanted = [op for op in tasks if has_failed or op not in self._replay.operations.open]
        fitting = [op for op in unwanted if run.budget.try_spend(1, timers=1)]
        for op, permit in zip(fitting, await self._read_permits(fitting)):
            run.drop_task(op, permit is not None)
        return fitting == unwanted

    def _ready_functions(self) -> Ready:
        run, operations = self._run, self._replay.operations
        if not (self._is_active and run.budget.fits_functions):
            return []
        # A task or a child is dropped durably before the functions start that compensate for it.
        if run.has_outside_work(apart_from=operations.open):
            return []
        # A function does not start after its deadline. That timer's turn comes first.
        overdue = run.overdue_timers(operations) if len(operations.open) > 1 else []
        ready, deadline = [], ""
        for op, request in operations.active().items():
            if isinstance(request, Function) and run.is_ready(op):
                if timer := operations.find_deadline(op, overdue):
                    deadline = timer
                # Its request must commit first. Otherwise a later event could overtake the one that
                # has led to it, and the run would have no trace of a call that has had its effect.
                elif op in run.pending and not request.has_executed:
                    ready.append((op, request))
        if deadline in run.pending:  # In case the timer is lost. A duplicate is ignored.
            run.send({"type": "timer", "uid": run.uid, "op": deadline})
        if self._exclusive_op:
            return [each for each in ready if each[0] == self._exclusive_op] or ready
        return ready

    def _conclude(self, plan: TurnPlan, latest: list[Entry]) -> bool:
        """Returns False if the run needs another turn at once."""
        run, replay, outcome = self._run, self._replay, self._outcome
        # A patch that has only blocked the run must not prevent a rollback.
        if self._has_executed or not isinstance(outcome, Blocked):
            self._record_code_features()
            if replay.overtaken:
                self._reporter.report_overtaken(replay.overtaken)
                replay.overtaken = None
        if isinstance(outcome, Blocked):
            if self._has_executed:
                run.record["blockedAt"] = run.journal.length - 1
            elif "blockedAt" not in run.record or run.record["status"] != "blocked":
                run.record["blockedAt"] = max(0, replay.first_new)
            self._reporter.report_run("blocked", outcome.error, replay.exception)
            run.block(outcome.error, plan.action == "resume")
            self._record_received_requests()
            return True
        if replay.patches.withheld:
            self._reporter.warn(describe_withheld(replay.patches.withheld))
            replay.patches.withheld = None
        if replay.has_signals:
            self._report_missed_signals()
            self._report_failed_branch(plan.action)
        if replay.progress:
            [run.record["progress"]] = replay.progress
        if isinstance(outcome, Restart):
            replay.requests.abandon_except(replay.carried_entries)
        has_replied = run.reply(replay.requests)
        self._record_received_requests()
        if run.cancellation == "draining":
            return has_replied
        if outcome is None:
            passed = passed_deadlines(run)
            is_complete = run.wait_for(replay.operations) and has_replied
            self._reporter.report_lifted_deadlines(release_from_deadlines(run, passed))
            # The other operations go on, and only the consent ends this block, so it has no retry.
            if "ambiguousKeys" in run.record:
                if error := find_awaited_key(run.record, self._engine.workflow.name):
                    run.record.update({"status": "blocked", "error": error})
            if not is_complete or self._awaited_backlog:
                return False
            return plan.functions == "leave" or not run.has_ready_function or self._park()
        if has_replied and not (isinstance(outcome, Ending) and outcome.status == "failed"):
            timed = (op for op, each in run.pending.items() if "deadline" in each)
            self._reporter.report_lost_deadlines(list(filter(run.spares, timed)))
        if isinstance(outcome, Ending):
            return has_replied and self._end(outcome)
        if has_replied:
            self._report_restart()
            self._engine.replays.trim_spares(run.uid, 0)  # The restart changes the uid.
            run.restart(outcome.input, replay.carried_entries, latest)
        return False

    def _record_received_requests(self) -> None:
        record, replay = self._run.record, self._replay
        if "extended" in record:
            is_blocked = isinstance(replay.outcome, Blocked)
            replay.requests.record_received(record, replay.operations.signals.unseen, is_blocked)

    @property
    def _open_work(self) -> list[Operation]:
        """The open functions and children."""
        operations = self._replay.operations
        found = map(operations.find_open, operations.open)
        return [each for each in found if each and isinstance(each.request, Function | Call)]

    def _report_restart(self) -> None:
        operations = self._replay.operations
        if self._run.cancellation != "none" and not self._replay.unreceived_cancel:
            self._reporter.warn(
                "it restarts although it was cancelled, and the restart forgets that; to end the "
                "run, cancel it again, and check ctx.cancelled before ctx.restart()"
            )
        dropped = self._open_work
        self._reporter.report_dropped([each.id for each in dropped], "restarts")
        self._reporter.report_dropped_waits(operations.handler_waits)
        for each in dropped:
            request, received = each.request, operations.signals.received
            follows_signal = request.signal_count if isinstance(request, Function) else received
            if follows_signal and not each.is_given_up:
                return self._run.note_missed_signal(
                    f"a restart has dropped {each.id}, which may have been handling a signal; let "
                    "signal handlers finish before ctx.restart()"
                )

    def _report_missed_signals(self) -> None:
        replay, signals, texts = self._replay, self._replay.operations.signals, []
        if isinstance(replay.outcome, Restart) and (held := signals.held_by_branch):
            texts.append(
                f"the signal {quoted(held)} went to a branch that the restart drops; if the "
                "restart's value does not account for it, keep the result of ctx.receive() itself, "
                "whose signal a restart carries over, or await the branch once it has its signal"
            )
        if late := replay.signal_after_restart:
            texts.append(
                f"the code received the signal {quoted(late)} after it had called ctx.restart(), "
                "so the restart's value cannot account for it; call ctx.restart() after the last "
                "await"
            )
        if (missed := signals.missed) and missed[1] >= replay.first_new:
            texts.append(
                f"the signal {quoted(missed[0])} went to an earlier receive, which may have lost a "
                "race, and a later one still waits; use ctx.race, or keep one receive across rounds"
            )
        for text in texts:
            self._reporter.warn(text)
            self._run.note_missed_signal(text)

    def _report_failed_branch(self, action: Action) -> None:
        """The code may still await the branch, so the run goes on."""
        replay, outcome = self._replay, self._replay.outcome
        if isinstance(outcome, Ending) and outcome.error:
            return
        if (outcome or replay.operations.signals.unconsumed) and (
            errors := replay.unawaited_errors
        ):
            text = (
                "a branch that nothing awaits has failed, so its signals may go unhandled; await "
                f"it, or catch its error: {run_error('error', errors[0])['message']}"
            )
            if action == "deliver_signal":
                self._reporter.warn(text)
            self._run.note_missed_signal(text)

    @property
    def _unread_signals(self) -> list[str]:
        """Their quoted names. The caller of a request learns of the end itself."""
        unseen = self._replay.operations.signals.unseen
        names = [each["signal"] for each in unseen if "replyTo" not in each]
        names += [x["name"] for x in self._run.backlog if x["first"] + x.get("early", 0) < x["end"]]
        return list(map(quoted, dict.fromkeys(names)))

    def _end(self, ending: Ending) -> bool:
        if ending.status == "failed" and (self._run.has_task or self._awaits_children):
            return True  # A result or a timer brings the next turn.
        if not self._run.end(ending):
            return False
        # An error ends the work beside it by design, but not what the code requests in response.
        position = self._replay.operations.position
        dropped = [x.id for x in self._open_work if not ending.error or x.position == position]
        self._reporter.report_dropped(dropped, "ends")
        if not ending.error:
            self._reporter.report_unread(self._unread_signals)
        if self._replay.ignores_restart:
            self._reporter.warn(
                "it completes, because its code has not returned the result of ctx.restart()"
            )
        if warning := describe_uncaught(self._replay.exception):
            self._reporter.warn(warning)
        if ending.status == "failed" and (error := ending.error):
            self._reporter.report_run("failed", error, self._replay.exception)
            if "op" in error:
                self._prepare_for_retry(error["op"])
        return True

    def _park(self) -> bool:
        """Returns False if the ready functions need not wait for tasks."""
        if must_park := self._engine.pool.must_park(self._run.id):
            self._run.park()
            self._engine.pool.parked.add(self._run)
        elif self._lacks_start_window:
            # The next turn follows at once. Parking raises an alert if the delay lasts.
            self._run.park()
        return must_park

    def _record_numbering(self) -> None:
        record, replay = self._run.record, self._replay
        if numbering := replay.numbering.snapshot(record["uid"], replay.operations.position):
            record["numbering"] = numbering
        else:
            record.pop("numbering", None)
        if replay.numbering.varies_from is not None:  # An older worker would not check the order.
            record["minFormat"] = 3

    def _record_code_features(self) -> None:
        record, replay = self._run.record, self._replay
        self._record_numbering()
        if replay.operations.has_exemptions or replay.operations.signals.has_withheld:
            record["minFormat"] = 3
        if added := replay.patches.adopted[len(record.get("patches", ())) :]:
            record["patches"], record["extended"] = replay.patches.adopted, True
            for name in (patch[0] for patch in added if len(patch) > 2):
                record["minFormat"] = 3
                self._reporter.warn(describe_adoption(name))
            if any(patch[0] in SDK_PATCHES and patch[0] != ABANDONMENT_PATCH for patch in added):
                record["minFormat"] = 3
            if any(patch[0] not in SDK_PATCHES for patch in added):
                record["patchVersion"] = self._engine.workflow.version

    def _save(self) -> bool:
        """Keeps the code if its next turn is near, or if a replay would have to read pages."""
        run, record = self._run, self._run.record
        is_worth_keeping = record["pages"] > 0 or run.has_ready_function or run.has_task
        is_running = record["status"] == "running" and not self._replay.outcome
        keeps = is_running and is_worth_keeping and run.mark_journal()
        run.save()
        if keeps:
            page = record["pages"] if record["tail"] else record["pages"] - 1
            self._engine.replays.keep(run.uid, SuspendedRun(self._replay, run.journal, page))
        else:
            self._engine.replays.trim_spares(run.uid, 0)
        return keeps
