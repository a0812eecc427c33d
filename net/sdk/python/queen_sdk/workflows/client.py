"""`queen.workflow(definition)`: the runs of one workflow, and their worker."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Generic, cast

from .. import codec, wire
from ..client.push import Item
from ..client.queue_builder import QueueBuilder
from ..client.timers import Timer
from ..client.transaction import Transaction
from ..codec import JsonObject
from ..durations import Duration, to_millis, to_whole_seconds
from ..errors import PayloadError
from ..ids import uuid7
from ..instances import find_iterator
from ..names import text_of
from ..runtime.base import M, operation
from ..session import Session, SessionBound
from ..worker.events import WorkerEvent
from ..worker.options import State, WorkerOptions
from ..worker.worker import Worker
from .check import Check, CheckReport
from .definition import In, Out, Workflow, to_run_id
from .engine import Engine
from .formats import GROUP, MAX_ID_BYTES, PendingOperation, Record, RunError, Status, has_ended
from .formats import is_text, queued_record, to_epoch_ms
from .reads import get_for_rewrite, get_request, value_reader
from .repair import ANY_ERROR, Repairer, RepairReport
from .requests import await_reply, epoch_of, require_free_key
from .result import ResultWaiter, despite_outage
from .schedule import schedule_key
from .shared_polls import SharedPolls
from .start_window import await_termination
from .stop import termination_key
from .timeouts import to_timeout_ms
from .turn import Turn
from .values import load_value

# For a turn's own work. The timeout of its longest function is added.
_TURN_TIMEOUT_SECONDS = 60


@dataclass(frozen=True)
class StartResult:
    """It is false if a run with the id is open or retained."""

    started: bool

    def __bool__(self) -> bool:
        return self.started


@dataclass(frozen=True)
class RunStatus:
    """A snapshot of a run. `pending` has its open operations by id."""

    status: Status
    version: int | None
    pending: dict[str, PendingOperation]
    value: Any
    error: RunError | None
    # The latest value of `ctx.set_progress`.
    progress: Any = None


class WorkflowClient(SessionBound[M], Generic[M, In, Out]):
    """Starts, signals and executes runs."""

    def __init__(self, session: Session, workflow: Workflow[In, Out]) -> None:
        if not isinstance(workflow, Workflow):
            raise TypeError("queen.workflow() needs a function that is decorated with @workflow")
        super().__init__(session)
        self._workflow = workflow
        self._resources = workflow._resources
        self._repairer = Repairer(session, workflow._resources)
        self._polls = SharedPolls(session, workflow._resources.records)
        self._reply_polls = SharedPolls(session, workflow._resources.replies)

    def worker(
        self,
        *,
        concurrency: int = 32,
        batch: int | None = None,
        lease: Duration = "30s",
        grace: Duration = "25s",
        on_event: Callable[[WorkerEvent], object] | None = None,
        functions: int | None = None,
    ) -> Worker[M]:
        """Creates a worker. `concurrency` counts the runs whose turn is in progress.

        `functions` is how many functions may execute at once. By default that is 16 times
        `concurrency`, in at most `concurrency` runs. With 0, each holds its run's lease to the end.
        """
        self._workflow._require_code()
        if functions is not None and (type(functions) is not int or functions < 0):
            raise ValueError("functions must be an integer of at least 0")
        if not self._runtime.awaits:
            raise TypeError("a workflow's worker needs AsyncQueen")
        options = WorkerOptions(
            queue=self._resources.queue,
            group=GROUP,
            state=State(self._resources.records, None, forever=True),
            start=None,
            concurrency=concurrency,
            batch=batch,
            lease_seconds=to_whole_seconds(lease, "lease"),
            timeout_seconds=_TURN_TIMEOUT_SECONDS,
            grace_seconds=to_millis(grace, "grace") / 1000,
            backoff=None,
            where=None,
            on_event=on_event,
        )
        engine = Engine(self._session, self._workflow, concurrency, functions)
        return Worker(
            self._session,
            options,
            lambda message, step: Turn(engine, message, step).take(),
            extension=engine,
        )

    @operation
    async def start(
        self, id: wire.Partition, input: In, *, at: datetime | None = None, again: bool = False
    ) -> StartResult:
        """Starts a run, now or `at` a time. Nothing changes while its id is open or retained.

        With `again`, it replaces a run that has ended.
        """
        at_ms = None if at is None else to_epoch_ms(at, "at")
        return StartResult(await self._start(to_run_id(id), input, at_ms, again))

    @operation
    async def schedule(
        self,
        name: str,
        input: In,
        *,
        cron: str | None = None,
        time_zone: str | None = None,
        every: Duration | None = None,
        overlap: bool = False,
    ) -> None:
        """Starts the run `<name>@<due time>` on a schedule. A repeated call keeps the next time.

        Without `overlap`, a run is skipped while the previous one has not ended.
        """
        key = schedule_key(name)
        timer: Timer[Any, JsonObject] = Timer(self._session, self._workflow._mailbox)
        timer.key(key).partition(key)
        timer.payload({"type": "schedule", "name": name, "input": input, "overlap": overlap})
        if cron is not None and every is None:
            timer.cron(cron, time_zone)
        elif every is not None and cron is None and time_zone is None:
            timer.every(every)
        else:
            raise ValueError("schedule() needs either every, or cron with an optional time_zone")
        kv = Transaction[Any](self._session).kv
        await self._commit(kv.put_if_absent(self._resources.schedules, name, "", forever=True))
        await self._runtime.call(timer.ensure)

    @operation
    async def unschedule(self, name: str) -> None:
        """Removes a schedule. The runs that it has started continue."""
        transaction: Transaction[Any] = Transaction(self._session)
        transaction.timer(self._resources.queue).key(schedule_key(name)).cancel()
        transaction.kv.delete(self._resources.index, f"skipped/{text_of(name)}")
        await self._commit(transaction.kv.delete(self._resources.schedules, name))

    @operation
    async def status(self, id: wire.Partition) -> RunStatus | None:
        """Returns None if the run does not exist."""
        if not (row := await self._read(to_run_id(id)))["found"]:
            return None
        names = "status", "version", "pending", "error", "progress"
        fields = {name: row["value"].get(name) for name in names}
        return RunStatus(value=await self._result_in(row["value"]), **fields)

    @operation
    async def result(self, id: wire.Partition, *, timeout: Duration = "30s") -> Out:
        """Waits for the run's value. Raises `RunFailed`, `Cancelled` or `ResultTimeout`."""
        return await self._result(to_run_id(id), to_timeout_ms(timeout))

    @operation
    async def execute(self, id: wire.Partition, input: In, *, timeout: Duration = "30s") -> Out:
        """`start`, then `result`. If the run exists, this is the result of that run."""
        run_id, timeout_ms = to_run_id(id), to_timeout_ms(timeout)
        await despite_outage(self._session, lambda: self._start(run_id, input), timeout_ms)
        return await self._result(run_id, timeout_ms)

    @operation
    async def signal(
        self, id: wire.Partition, name: str, value: Any = None, *, key: str | None = None
    ) -> None:
        """Sends a signal, also before the start. Repeating a `key` within an hour sends nothing."""
        message = {"type": "signal", "name": name, "value": value}
        await self._signal(id, message, None if key is None else wire.to_name(key, "key"))

    @operation
    async def request(
        self,
        id: wire.Partition,
        name: str,
        value: Any = None,
        *,
        key: str | None = None,
        timeout: Duration = "30s",
    ) -> Any:
        """Sends a signal and returns the reply. Repeating a `key` within an hour gets the same one.

        Raises `RequestRejected`, `RunEnded`, `RunFailed` or `ResultTimeout`.
        """
        timeout_ms, has_key = to_timeout_ms(timeout), key is not None
        if not is_text(key := uuid7() if key is None else wire.to_name(key, "key")):
            raise ValueError(f"key must be text of 1 to {MAX_ID_BYTES} bytes")
        record = (row := await self._read(to_run_id(id))).get("value")
        # A run that has replaced another must not answer with that one's replies.
        if has_key and record and "generation" in record:
            key = f"{record['generation']}~{key}"
        if has_key and record:
            ns = self._resources.replies
            await require_free_key(self._session.request, ns, to_run_id(id), key, row)
        message = {"type": "signal", "name": name, "value": value, "replyTo": key}
        if record and (epoch := epoch_of(record)):
            message["epoch"] = epoch
        await self._signal(id, message, key)
        return await await_reply(
            self._session, self._polls, self._reply_polls, to_run_id(id), key, timeout_ms
        )

    @operation
    async def cancel(self, id: wire.Partition) -> None:
        """Aborts the run's functions, and makes its cancellable operations raise `Cancelled`."""
        kv = self._push(run_id := to_run_id(id), {"type": "cancel"}).kv
        await self._commit(kv.put_if_absent(self._resources.hints, run_id, "cancel", forever=True))

    @operation
    async def terminate(self, id: wire.Partition) -> None:
        """Ends the run and its descendants without calling their code.

        Once it has returned, none of their functions starts, and none of the run's own commits.
        """
        kv = self._push(run_id := to_run_id(id), {"type": "terminate"}).kv
        await self._commit(kv.put(self._resources.hints, run_id, "terminate", forever=True))
        await await_termination(self._session, self._resources.records, run_id)

    @operation
    async def resume(self, id: wire.Partition) -> None:
        """Replays the run's dead letters, restores its timers, and retries what has failed now."""
        await self._repairer.resume(to_run_id(id))

    @operation
    async def retry(self, id: wire.Partition) -> None:
        """Reopens a failed run at its failed function, with new attempts. Raises `RetryRefused`."""
        await self._repairer.retry(to_run_id(id))

    @operation
    async def resume_all(
        self,
        *,
        error: str = ANY_ERROR,
        dry_run: bool = False,
        limit: int = 100,
        after: str | None = None,
    ) -> RepairReport:
        """`resume` for a page of blocked runs whose error has this code or contains this text."""
        return await self._repairer.repair_all("blocked", error, dry_run, limit, after)

    @operation
    async def retry_all(
        self,
        *,
        error: str = ANY_ERROR,
        dry_run: bool = False,
        limit: int = 100,
        after: str | None = None,
    ) -> RepairReport:
        """`retry` for a page of the failed runs whose error has this code or contains this text."""
        return await self._repairer.repair_all("failed", error, dry_run, limit, after)

    @operation
    async def check(self) -> CheckReport:
        """Replays every open or retryable run against this code, without functions or writes."""
        return await Check(self._session, self._workflow).run()

    async def _start(
        self, run_id: str, input: In, at: int | None = None, again: bool = False
    ) -> bool:
        message = {**codec.present({"type": "start", "at": at}), "input": input}
        if change := find_iterator(input):
            raise PayloadError(change)
        size = len(self._workflow._mailbox.input.encode(input, self._session.decimals))
        previous: Record | None = None
        version = 0
        # A record that holds early signals is taken over.
        while not previous or previous["status"] == "unstarted" or (again and has_ended(previous)):
            record = queued_record(size, at, previous)
            record["startId"] = uuid7()
            transaction = self._push(run_id, message, record["startId"]).kv.put(
                self._resources.records, run_id, record, forever=True, expect=version
            )
            if "again" in record:
                transaction.kv.delete(self._resources.index, f"failed/{run_id}")
                transaction.kv.delete(self._resources.hints, run_id)
            if previous and "hasChildren" in previous and (uid := previous["uid"]):
                # The start deletes the hint, which no turn has applied yet.
                hint = await self._session.request(get_for_rewrite(self._resources.hints, run_id))
                if hint["results"][0].get("value") == "terminate":
                    transaction.kv.put(
                        self._resources.seen, termination_key(uid), True, forever=True
                    )
            if await transaction._try_commit():
                return True
            read = get_for_rewrite(self._resources.records, run_id)
            [row] = (await self._session.request(read))["results"]
            previous, version = (row["value"], row["version"]) if row["found"] else (None, 0)
        return False

    async def _result(self, run_id: str, timeout_ms: int) -> Out:
        waiter = ResultWaiter(self._session, self._polls, run_id, timeout_ms)
        return cast(Out, await self._result_in(await waiter.wait()))

    async def _result_in(self, record: Record) -> Any:
        read, decimals = value_reader(self._session.request), self._session.decimals
        return await load_value(read, self._resources, record["uid"] or "", record, decimals)

    async def _signal(self, run_id: wire.Partition, message: JsonObject, key: str | None) -> None:
        queue: QueueBuilder[Any, Any] = QueueBuilder(self._session, {}, self._workflow._mailbox)
        await self._runtime.call(queue.push, Item(message, to_run_id(run_id), key))

    def _push(self, run_id: str, message: JsonObject, key: str | None = None) -> Transaction[Any]:
        transaction: Transaction[Any] = Transaction(self._session)
        return transaction.queue(self._workflow._mailbox).push(Item(message, run_id, key))

    async def _commit(self, transaction: Transaction[Any]) -> None:
        await self._runtime.call(transaction.commit)

    async def _read(self, run_id: str) -> Any:
        response = await self._session.request(get_request(self._resources.records, run_id))
        return response["results"][0]
