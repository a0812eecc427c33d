"""`queen.workflow(definition)`: the runs of one workflow, and their worker."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Generic, cast

from .. import wire
from ..client.push import Item
from ..client.queue_builder import QueueBuilder
from ..client.transaction import Transaction
from ..codec import JsonObject
from ..durations import Duration, to_millis, to_whole_seconds
from ..runtime.base import M, operation
from ..session import Session, SessionBound
from ..worker.events import WorkerEvent
from ..worker.options import Backoff, State, WorkerOptions
from ..worker.worker import Worker
from .check import Check, CheckReport
from .definition import In, Out, Workflow, to_run_id
from .formats import GROUP, HINT_TTL, PendingOperation, RunError, Status, is_open, new_record
from .hints import HintWatcher
from .page_cache import PageCache
from .reads import get_request
from .result import ResultWaiter
from .threads import FunctionThreads
from .timeouts import to_timeout_ms
from .turn import MAX_FUNCTIONS, Turn, TurnContext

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


class WorkflowClient(SessionBound[M], Generic[M, In, Out]):
    """Starts, signals and executes runs."""

    def __init__(self, session: Session, workflow: Workflow[In, Out]) -> None:
        if not isinstance(workflow, Workflow):
            raise TypeError("queen.workflow() needs a function that is decorated with @workflow")
        super().__init__(session)
        self._workflow = workflow
        self._resources = workflow._resources

    def worker(
        self,
        *,
        concurrency: int = 32,
        batch: int | None = None,
        lease: Duration = "30s",
        grace: Duration = "25s",
        on_event: Callable[[WorkerEvent], object] | None = None,
    ) -> Worker[M]:
        """Creates a worker. `concurrency` counts the runs whose turn is in progress."""
        if not self._runtime.awaits:
            raise TypeError("a workflow's worker needs AsyncQueen")
        options = WorkerOptions(
            queue=self._resources.queue,
            group=GROUP,
            state=State(self._resources.records, None, forever=True),
            start="all",
            concurrency=concurrency,
            batch=batch,
            lease_seconds=to_whole_seconds(lease, "lease"),
            timeout_seconds=_TURN_TIMEOUT_SECONDS,
            grace_seconds=to_millis(grace, "grace") / 1000,
            backoff=Backoff(),
            where=None,
            on_event=on_event,
        )
        threads = FunctionThreads(self._session, concurrency * MAX_FUNCTIONS)
        shared = TurnContext(
            self._workflow, HintWatcher(self._resources.hints), PageCache(), threads
        )
        return Worker(
            self._session,
            options,
            lambda message, step: Turn(shared, message, step).take(),
            before_polling=shared.hints.start,
        )

    @operation
    async def start(self, id: wire.Partition, input: In) -> StartResult:
        """Starts a run. Nothing changes while one with this id is open or retained."""
        return StartResult(await self._start(to_run_id(id), input))

    @operation
    async def status(self, id: wire.Partition) -> RunStatus | None:
        """Returns None if the run does not exist."""
        if not (row := await self._read(to_run_id(id)))["found"]:
            return None
        names = "status", "version", "pending", "value", "error"
        return RunStatus(**{name: row["value"].get(name) for name in names})

    @operation
    async def result(self, id: wire.Partition, *, timeout: Duration = "30s") -> Out:
        """Waits for the run's value. Raises `RunFailed`, `Cancelled` or `ResultTimeout`."""
        return await self._result(to_run_id(id), to_timeout_ms(timeout))

    @operation
    async def execute(self, id: wire.Partition, input: In, *, timeout: Duration = "30s") -> Out:
        """`start`, then `result`. If the run exists, this is the result of that run."""
        run_id, timeout_ms = to_run_id(id), to_timeout_ms(timeout)
        await self._start(run_id, input)
        return await self._result(run_id, timeout_ms)

    @operation
    async def signal(
        self, id: wire.Partition, name: str, value: Any = None, *, key: str | None = None
    ) -> None:
        """Sends a signal, also before the start. Repeating a `key` within an hour sends nothing."""
        message = {"type": "signal", "name": name, "value": value}
        item = Item(message, to_run_id(id), None if key is None else wire.to_name(key, "key"))
        queue: QueueBuilder[Any, Any] = QueueBuilder(self._session, {}, self._workflow._mailbox)
        await self._runtime.call(queue.push, item)

    @operation
    async def cancel(self, id: wire.Partition) -> None:
        """Makes the run's open operations raise `Cancelled`, once. Its code can then compensate."""
        await self._stop(to_run_id(id), "cancel")

    @operation
    async def terminate(self, id: wire.Partition) -> None:
        """Ends the run without calling its code, and cancels its children."""
        await self._stop(to_run_id(id), "terminate")

    @operation
    async def resume(self, id: wire.Partition) -> None:
        """Replays the run's dead letters, and retries a blocked run or failed functions now."""
        run_id, queue = to_run_id(id), self._resources.queue.name
        letters = {"queue": queue, "partition": run_id, "consumerGroup": GROUP, "limit": 10_000}
        await self._session.write(wire.path("dlq", "replay"), letters)
        if (row := await self._read(run_id))["found"] and is_open(row["value"]):
            await self._commit(self._push(run_id, {"type": "retry", "uid": row["value"]["uid"]}))

    @operation
    async def check(self) -> CheckReport:
        """Replays every open run against this code. It executes no function and writes nothing."""
        return await Check(self._session, self._workflow).run()

    async def _start(self, run_id: str, input: In) -> bool:
        record, version = new_record("unstarted"), 0
        # A record that holds early signals is taken over.
        while record["status"] == "unstarted":
            record["status"] = "queued"
            transaction = self._push(run_id, {"type": "start", "input": input}).kv.put(
                self._resources.records, run_id, record, forever=True, expect=version, required=True
            )
            if await self._commit(transaction):
                return True
            row = await self._read(run_id)
            record = row["value"] if row["found"] else new_record("unstarted")
            version = row["version"] if row["found"] else 0
        return False

    async def _result(self, run_id: str, timeout_ms: int) -> Out:
        waiter = ResultWaiter(self._session, self._resources.records, run_id, timeout_ms)
        return cast(Out, await waiter.wait())

    async def _stop(self, run_id: str, kind: str) -> None:
        transaction = self._push(run_id, {"type": kind})
        await self._commit(transaction.kv.put(self._resources.hints, run_id, kind, ttl=HINT_TTL))

    def _push(self, run_id: str, message: JsonObject) -> Transaction[Any]:
        transaction: Transaction[Any] = Transaction(self._session)
        return transaction.queue(self._workflow._mailbox).push(Item(message, run_id))

    async def _commit(self, transaction: Transaction[Any]) -> bool:
        return bool(await self._runtime.call(transaction.commit))

    async def _read(self, run_id: str) -> Any:
        response = await self._session.request(get_request(self._resources.records, run_id))
        return response["results"][0]
