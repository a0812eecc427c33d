"""The functions that one turn starts. Those that end in time and fit commit with the turn."""

import asyncio
from typing import TypeAlias

from ..worker.effects import Effects
from .attempt import Attempt
from .engine import Engine
from .formats import Entry, byte_size, is_small
from .function_pool import FUNCTIONS_PER_SLOT
from .journal import MAX_TAIL_BYTES
from .operation import Function
from .reads import Send
from .replay import Replay
from .reporter import Reporter
from .run import Run
from .task import Task
from .verdicts import combine, exceeded_budget, is_empty

Ready: TypeAlias = list[tuple[str, Function]]

# Each function may need a permit.
_MAX_STARTS = 40
# A function that takes longer becomes a task.
_PATIENCE_SECONDS = 0.2
_NO_EFFECTS = Effects()


class FunctionBatch:
    """Belongs to its turn."""

    def __init__(self, engine: Engine, run: Run, reporter: Reporter, send: Send) -> None:
        self._engine = engine
        self._run = run
        self._reporter = reporter
        self._send = send
        self._staging = run.step._staging
        self._effects = _NO_EFFECTS
        # The turn waits for its functions, until one of them reaches its deadline.
        self._holds = False
        self._wait_seconds: float | None = _PATIENCE_SECONDS

    async def execute(self, replay: Replay, ready: Ready, start_by: float) -> list[Entry]:
        """Returns the entries that it appended, in the order of completion."""
        run, engine = self._run, self._engine
        self._staging.check_running()
        run.record["resultLease"] = run.step._message.lease_id
        reader = engine.services.reader
        attempts = [
            Attempt(run, replay, op, request, start_by, reader, engine.threads, self._reporter)
            for op, request in self._select(ready)
        ]
        engine.pool.add(run.id, attempts)
        try:
            ended = await self._await_results(attempts)
            staging = [each for each in ended if each.result and not is_empty(each.result.effects)]
            if staging and not await self._may_commit(staging):
                return []
            return self._stage(ended, [each for each in attempts if each not in ended])
        finally:
            for attempt in attempts:
                engine.pool.release(run.id, attempt, self._staging.signal.reason or "cancelled")

    def _select(self, ready: Ready) -> Ready:
        pool, pending = self._engine.pool, self._run.pending
        capacity = pool.capacity(self._run.id)
        held = [
            each for each in ready if not pool.allows_tasks or "held" in pending.get(each[0], ())
        ]
        self._holds = bool(held)
        if not held:
            return ready[: min(_MAX_STARTS, capacity)]
        self._staging.host.extend_timeout(max(each.policy.timeout_ms for _, each in held) / 1000)
        self._wait_seconds = None
        deadlines = [each.deadline.until for _, each in held if each.deadline]
        if deadlines and pool.allows_tasks:
            self._wait_seconds = max(_PATIENCE_SECONDS, (min(deadlines) - self._run.now()) / 1000)
        return held[: min(FUNCTIONS_PER_SLOT, capacity)]

    async def _await_results(self, attempts: list[Attempt]) -> list[Attempt]:
        # An eager task factory runs a function before its attempt can have a listener.
        ended = [each for each in attempts if each.result]
        for each in attempts:
            each.on_end = ended.append
        try:
            await asyncio.sleep(0)
        finally:
            for each in attempts:
                each.supervise()
        if len(ended) == len(attempts):
            return ended
        done = asyncio.Event()

        def on_end(attempt: Attempt) -> None:
            ended.append(attempt)
            if len(ended) == len(attempts):
                done.set()

        for each in attempts:
            each.on_end = on_end
        timer = asyncio.get_running_loop().call_later(self._wait_seconds or 0, done.set)
        if self._wait_seconds is None:
            timer.cancel()
        await done.wait()
        timer.cancel()
        return list(ended)

    async def _may_commit(self, attempts: list[Attempt]) -> bool:
        """Reading the hint makes the commit depend on it, so no effect follows a `terminate`."""
        read = self._staging.read((self._run.resources.hints, self._run.id))
        hint, *_ = await asyncio.gather(
            read, *(each.enforce_limits(self._send) for each in attempts)
        )
        return bool(hint != b'"terminate"')

    def _stage(self, ended: list[Attempt], slow: list[Attempt]) -> list[Entry]:
        run, entries = self._run, []
        for attempt in slow:
            self._detach(attempt)
        for count, attempt in enumerate(ended, 1):
            assert attempt.result
            verdict = attempt.result.verdict
            if verdict.get("discarded") == "ambiguous_key":
                run.await_consent(attempt.op)
            if "discarded" in verdict or not (combined := self._combine(attempt)):
                continue
            has_history = "attempts" in run.pending.get(attempt.op, ())
            outcome = verdict.get("error") or verdict.get("value")
            pages = int(
                has_history or not is_small(outcome) and byte_size(verdict) > MAX_TAIL_BYTES
            )
            later_permits = 0 if self._holds else len(ended) - count
            max_kv = run.budget.kv - later_permits - pages
            if max_kv >= 0 and (combined is _NO_EFFECTS or not exceeded_budget(combined, max_kv)):
                self._effects = combined
                run.budget.spend(pages)
                if entry := run.settle(attempt.op, verdict, run.now()):
                    entries.append(run.append(entry))
            elif not self._holds:
                self._detach(attempt)
        if self._effects is not _NO_EFFECTS:
            self._staging.effects = self._staging.effects.then(self._effects)
            run.budget.spend(self._effects.kv_operations(), self._effects.size_bytes())
        return entries

    def _combine(self, attempt: Attempt) -> Effects | None:
        """None if the function has read an outdated value, and so stays ready."""
        assert attempt.result
        effects, rows = attempt.result.effects, attempt.reads.rows
        if is_empty(effects):
            return self._effects
        if not all(self._staging.host.adopt(key, rows[key]) for key in effects.reads):
            return None
        return combine(self._effects, effects)

    def _detach(self, attempt: Attempt) -> None:
        task = Task(self._engine, self._run, attempt)
        self._run.begin_task(attempt.op, task.token)
        supervisor = asyncio.create_task(task.run(self._reporter))
        self._engine.pool.detach(self._run.id, attempt, supervisor)
