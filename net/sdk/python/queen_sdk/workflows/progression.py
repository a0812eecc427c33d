"""The part of a turn that calls the code: restores it, delivers what is new, stages the outcome."""

import asyncio
from dataclasses import dataclass

from .backlog import Demand, add_to_backlog, find_demand, must_wait, take_from_backlog
from .engine import Engine
from .errors import run_error
from .formats import ABANDONMENT_PATCH, MAX_PENDING, Entry, quoted
from .function_batch import FunctionBatch, Ready
from .hints import stops_functions
from .journal import Journal, load_entries, load_latest
from .operation import Function, Receive, Sleep
from .outcomes import Blocked, Ending, Restart, RunOutcome
from .reads import ReadValues, Send
from .replay import Replay
from .replay_cache import SuspendedRun
from .reporter import Reporter
from .restore_guard import find_ambiguity
from .run import Run
from .values import with_values

# Keeps a loop of short sleeps from filling one turn.
_MAX_EXPIRIES = 40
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

    # A client has retried the run.
    reopened: bool
    # The message retries a blocked run.
    is_retry: bool
    is_cancel: bool
    may_execute: bool
    # Another message of the run is known to follow, so ready functions need no `continue`.
    has_successor: bool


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
        self._expiries = 0
        self._has_checked_keys = False
        self._ambiguity: Blocked | None = None
        self._decimals = engine.context.session.decimals
        self._suspended = engine.replays.take(run.uid)
        self._replay = self._suspended.replay if self._suspended else self._new_replay()

    @property
    def _outcome(self) -> RunOutcome | None:
        outcome = self._ambiguity or self._replay.outcome
        return outcome or (_JOURNAL_FULL if self._run.journal.is_full else None)

    @property
    def _awaited_backlog(self) -> Demand | None:
        """The waiting signals that the code can take now."""
        if not self._run.backlog or self._outcome or "cancelling" in self._run.record:
            return None
        return find_demand(self._run, self._replay.operations)

    async def advance(self, plan: TurnPlan, entry: Entry | None) -> None:
        """Stages the record, and then caches or unwinds the code."""
        run, is_kept = self._run, False
        try:
            await self._restore()
            if plan.reopened:
                await self._drop_failures()
            if plan.is_cancel and "cancelling" in run.record and run.has_task:
                await self._cancel_unless_compensating()
            await self._deliver(plan, entry)
            if self._replay.operations.has_branches:
                await self._check_keys()
            dropped_all = not run.has_task or await self._drop_tasks()
            restarts = isinstance(self._replay.outcome, Restart)
            latest = await load_latest(self._read, run.resources, run.record) if restarts else []
            if not (self._conclude(plan, latest) and dropped_all):
                run.request_turn()
            is_kept = self._save()
        finally:
            if not is_kept:
                self._replay.close()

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

    async def _restore(self) -> None:
        run, record, entries = self._run, self._run.record, await self._unseen_entries()
        run.journal = self._suspended.journal if self._suspended else Journal()
        for entry in entries:
            run.journal.count(entry)
        if "extended" in record:
            await run.values.flush(self._send)
            entries = await with_values(self._read, run.resources, run.uid, entries, self._decimals)
        self._replay.restore(entries, record)
        # Changed code may give fewer replies for the same journal.
        if "replied" in record and not self._replay.outcome:
            record["replied"] = min(record["replied"], len(self._replay.requests.replies))

    async def _check_keys(self) -> None:
        """An operation that is pending has its number for good."""
        run = self._run
        if self._has_checked_keys or self._engine.workflow._distinct_names:
            return
        new = [op for op in self._replay.operations.order_dependent if op not in run.pending]
        if new and not (self._outcome or "cancelling" in run.record):
            self._has_checked_keys = True
            if error := await find_ambiguity(run, new[0], self._send):
                self._ambiguity = Blocked(error)

    async def _drop_failures(self) -> None:
        """If the run cannot be retried, it fails again, and its record gets the reason."""
        outcome = self._replay.outcome
        op = outcome.error.get("op") if isinstance(outcome, Ending) and outcome.error else None
        if op and not self._replay.retry_obstacle(op):
            ops, first = self._replay.latest_failures[:MAX_PENDING], self._replay.failures_from
            self._run.append(Entry(at=self._run.now(), retry=ops, retryFrom=first))
            self._discard_replay()
            await self._restore()

    async def _cancel_unless_compensating(self) -> None:
        """A cancellation waits for tasks only so that no compensation overtakes them."""
        run = self._run
        if run.record["parent"] or any("child" in each for each in run.pending.values()):
            return
        tasks = [op for op, each in run.pending.items() if "task" in each]
        if not run.budget.try_spend(len(tasks), timers=len(tasks)):
            return
        # The code must first get the result of a task that has committed.
        if None in await self._read_permits(tasks):
            return
        self._replay.deliver([entry := Entry(at=run.now(), cancel=True)])
        if not (isinstance(self._outcome, Ending) and self._outcome.status == "cancelled"):
            self._discard_replay()
            return await self._restore()
        run.append(entry)
        for op in tasks:
            run.drop_task(op, has_permit=True)
        del run.record["cancelling"]
        run.step.kv.delete(run.resources.hints, run.id)

    async def _read_permits(self, ops: list[str]) -> list[object]:
        run = self._run
        reads = (run.step.kv.get(run.resources.tasks, f"{run.uid}:{op}") for op in ops)
        return list(await asyncio.gather(*reads))

    async def _deliver(self, plan: TurnPlan, entry: Entry | None) -> None:
        run, replay, engine = self._run, self._replay, self._engine
        if run.backlog:
            await self._drain_backlog()
        name = entry.get("signal") if entry else None
        if entry and name and not self._awaited_backlog:
            self._expire_before(entry["at"])
        defers = name and must_wait(run, name, replay.operations, not replay.outcome)
        if entry and defers:
            add_to_backlog(run, entry)
        elif entry and self._may_overtake_backlog(entry.get("op", "")):
            del run.pending[entry["op"]]
        elif entry:
            replay.deliver([run.append(entry)])
        if "cancelling" in run.record and not run.has_outside_work():
            del run.record["cancelling"]
            replay.deliver([run.append(Entry(at=run.now(), cancel=True))])
        if run.backlog and not defers:
            await self._drain_backlog()
        if replay.operations.has_branches:
            await self._check_keys()
        # The code may poll for the deferred signal after its next function.
        may_execute = plan.may_execute and not (defers and self._awaited_backlog)
        ready = self._ready_functions() if may_execute else []
        if ready and await engine.pool.await_capacity(run.id):
            window, reader = engine.window, engine.services.reader
            start_by = window.current(run) or await window.renew(run, reader, self._send)
            is_stopped = stops_functions(engine.hints.get(run.id), run.record["cancelled"])
            if start_by and not is_stopped and engine.pool.capacity(run.id):
                self._has_executed = True
                batch = FunctionBatch(engine, run, self._reporter, self._send)
                replay.deliver(await batch.execute(ready, start_by))
        if run.backlog and not defers:
            await self._drain_backlog()

    async def _drain_backlog(self) -> None:
        run = self._run
        # Each signal deletes its key, and may need a page.
        while (demand := self._awaited_backlog) and run.budget.try_spend(2):
            entry = await take_from_backlog(run, demand, self._read, self._decimals)
            self._expire_before(entry["at"])
            self._replay.deliver([run.append(entry)])

    def _expire_before(self, time_ms: int) -> None:
        """A timer that is set late, as after an outage, must still precede later signals."""
        run = self._run
        while self._expiries < _MAX_EXPIRIES and not (self._outcome or "cancelling" in run.record):
            first = Entry(at=time_ms)
            for op, request in self._replay.operations.active:
                if isinstance(request, (Sleep, Receive)) and (at := request.until) is not None:
                    at = run.pending[op].get("until", at) if op in run.pending else at
                    if at < first["at"]:
                        first = Entry(at=at, op=op)
            if "op" not in first:
                return
            self._expiries += 1
            self._replay.deliver([run.append(first)])
            if self._awaited_backlog:
                return

    def _may_overtake_backlog(self, op: str) -> bool:
        """Blocked code cannot take a signal that came in time. Its timer is set again later."""
        is_timer = op.startswith(("sleep:", "receive:"))
        return is_timer and bool(self._run.backlog) and isinstance(self._outcome, Blocked)

    async def _drop_tasks(self) -> bool:
        """Gives up the tasks that the code no longer waits for. Returns False if some are left.

        One that has committed must still reach the journal, or a retry of the run would repeat its
        effects.
        """
        run, outcome = self._run, self._outcome
        has_failed = isinstance(outcome, Ending) and outcome.status == "failed"
        if "cancelling" in run.record or (outcome and not has_failed):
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
        if self._outcome or "cancelling" in run.record or not run.budget.fits_functions:
            return []
        # A task or a child is dropped durably before the functions start that compensate for it.
        if run.has_outside_work(apart_from=operations.open):
            return []
        return [
            (op, request)
            for op, request in operations.active
            if isinstance(request, Function) and run.is_ready(op)
        ]

    def _conclude(self, plan: TurnPlan, latest: list[Entry]) -> bool:
        """Returns False if the run needs another turn at once."""
        run, replay, outcome = self._run, self._replay, self._outcome
        # A patch that has only blocked the run must not prevent a rollback.
        if self._has_executed or not isinstance(outcome, Blocked):
            self._record_patches()
        if isinstance(outcome, Blocked):
            first_new = run.journal.length - 1 if self._has_executed else replay.first_new
            run.record["blockedAt"] = max(0, first_new)
            self._reporter.report_run("blocked", outcome.error, replay.exception)
            run.block(outcome.error, plan.is_retry)
            return True
        if (missed := replay.operations.signals.missed) and missed[1] >= replay.first_new:
            self._reporter.warn(
                f"a losing branch took the signal {quoted(missed[0])} before the code waited for "
                "it again; race the receive itself, or keep one branch across rounds"
            )
        if replay.progress:
            [run.record["progress"]] = replay.progress
        if isinstance(outcome, Restart):
            replay.requests.abandon_except(replay.carried_entries)
        has_replied = run.reply(replay.requests.replies)
        if "cancelling" in run.record:
            return has_replied
        if outcome is None:
            if not run.wait_for(replay.operations) or not has_replied or self._awaited_backlog:
                return False
            return plan.has_successor or not run.has_ready_function or self._park()
        if isinstance(outcome, Ending):
            return has_replied and self._end(outcome)
        if has_replied:
            run.restart(outcome.input, replay.carried_entries, latest)
        return False

    def _end(self, ending: Ending) -> bool:
        if ending.status == "failed" and self._run.has_task:
            return True  # The task's result brings the next turn.
        if not self._run.end(ending):
            return False
        if ending.status == "failed" and (error := ending.error):
            self._reporter.report_run("failed", error, self._replay.exception)
            if "op" in error and (obstacle := self._replay.retry_obstacle(error["op"])):
                self._run.record["noRetry"] = obstacle
        return True

    def _park(self) -> bool:
        """Returns False if the ready functions need not wait for tasks."""
        if must_park := self._engine.pool.must_park(self._run.id):
            self._run.park()
            self._engine.pool.parked.add(self._run)
        return must_park

    def _record_patches(self) -> None:
        record, patches = self._run.record, self._replay.patches
        if patches and (added := list(patches)[len(record.get("patches", ())) :]):
            record["patches"] = [list(each) for each in patches.items()]
            record["extended"] = True
            if added != [ABANDONMENT_PATCH]:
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
        return keeps
