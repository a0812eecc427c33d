"""A real broker for one test."""

import asyncio
import itertools
import logging
import math
import os
import threading
import time
from collections.abc import Awaitable, Callable, Mapping
from datetime import datetime, timedelta
from typing import Any, TypeVar

from .. import codec, wire
from ..client.client import AsyncQueen, Queen
from ..durations import Duration, to_millis
from ..errors import QueenError
from ..queues import Queue, as_queue
from ..runtime.blocking import run_to_end
from ..worker.suspects import suspect_gate
from ..worker.worker import Worker, running_workers
from ..workflows.replay_cache import uncached_urls
from .crashes import CrashPlan
from .fork import Fork
from .process import BrokerProcess
from .proxy import FaultProxy
from .relay import OutboxRelay
from .snapshot import snapshot

T = TypeVar("T")

_START_SECONDS = 60
_POLL_SECONDS = 0.005


class Broker:
    """Runs `queend` until `close`. Clients connect to `url`.

    The program comes from `QUEEND`, the package `queen-server` or the path, in that order.
    With `fork`, it starts with production's state from an archive.
    """

    _advanced_ms = 0

    def __init__(
        self,
        environment: Mapping[str, str] | None = None,
        *,
        settle_timeout: Duration = "10s",
        fork: Fork | None = None,
    ) -> None:
        self.settle_timeout = settle_timeout
        self._process = BrokerProcess({"QUEEN_CLOCK": "manual", **(environment or {})}, fork)
        self._proxy = FaultProxy(self._process.port, self._inject_faults)
        self.url = self._proxy.url
        self._urls = {self.url, self.url.replace("127.0.0.1", "localhost")}
        uncached_urls.update(self._urls)
        direct = f"http://127.0.0.1:{self._process.port}"
        self._admin = Queen(direct, retry_attempts=1, handle_signals=False)
        self._clients = [self._admin]
        self._relays: list[OutboxRelay] = []
        self._answers_to_lose = threading.Semaphore(0)
        self._leases_to_lose = threading.Semaphore(0)
        self._crash_plan: CrashPlan | None = None
        self._run_numbers = itertools.count(1)
        suspect_gate.manual_clocks.add(self)
        try:
            self._wait_until_healthy()
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> "Broker":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Stops this broker's workers, closes the clients from `client()` and deletes the data."""
        try:
            for worker in self._workers():
                worker.begin_close()
            for client in reversed(self._clients):
                client.close()
        finally:
            suspect_gate.manual_clocks.discard(self)
            uncached_urls.difference_update(self._urls)
            while self._relays:
                self._relays.pop().close()
            self._proxy.close()
            self._process.remove()

    def client(self, **options: Any) -> Queen:
        """Returns a blocking client that is closed with the broker."""
        options.setdefault("handle_signals", False)
        self._clients.append(Queen(self.url, **options))
        return self._clients[-1]

    def async_client(self, **options: Any) -> AsyncQueen:
        """Returns an asyncio client. Use it with `async with`."""
        options.setdefault("handle_signals", False)
        return AsyncQueen(self.url, **options)

    def relay_outbox(self, database_url: str, *, schema: str = "queen") -> None:
        """Publishes a PostgreSQL outbox until `close`. `settle` then waits for its rows too."""
        direct = f"http://127.0.0.1:{self._process.port}"
        self._relays.append(OutboxRelay(direct, database_url, schema))

    def settle(self) -> None:
        """Returns when this process's workers are idle and nothing is ready or leased for them."""
        timeout = to_millis(self.settle_timeout, "settle_timeout") / 1000
        # Libraries that freeze the time leave this clock alone.
        started, deadline = time.monotonic(), os.times().elapsed + timeout
        while busy := self._find_work():
            self._process.check_running()
            if os.times().elapsed > deadline:
                if time.monotonic() == started:
                    busy += "; time.monotonic() is frozen, but workers need it to advance"
                raise TimeoutError(f"not settled after {self.settle_timeout}: {busy}")
            time.sleep(_POLL_SECONDS)

    def advance(self, duration: Duration) -> None:
        """Moves the clock from one due time to the next, and settles at each."""
        remaining_ms = to_millis(duration, "duration")
        self.settle()
        while remaining_ms > 0:
            clock = self._move_clock(0)
            # The time of a rate limit's next token is not a stored event.
            rows = [row for worker in self._workers() for row in self._explain(worker)]
            due_times = [row["until"] for row in rows if row["state"] == "rate limit"]
            if clock["next"] is not None:
                due_times.append(clock["next"]["at"])
            step_ms, now = remaining_ms, datetime.fromisoformat(clock["now"])
            for due in map(datetime.fromisoformat, filter(None, due_times)):
                step_ms = min(step_ms, max(1, math.ceil((due - now) / timedelta(milliseconds=1))))
            self._move_clock(step_ms)
            remaining_ms -= step_ms
            self.settle()

    async def settle_async(self) -> None:
        """`settle` for tests whose workers run on the test's own event loop."""
        await asyncio.to_thread(self.settle)

    async def advance_async(self, duration: Duration) -> None:
        """`advance` for tests whose workers run on the test's own event loop."""
        await asyncio.to_thread(self.advance, duration)

    def messages(self, queue: Queue[Any] | str) -> list[codec.JsonObject]:
        """Reads the messages that a queue still stores, as JSON with `data`, `partition` and more.

        They are sorted by time, partition and offset. The clock is frozen between calls of
        `advance`, so only each partition's messages are in the order of their pushes.
        It logs a warning if an empty result may be due to a typo or to retention.
        """
        rows = self._pages("messages", queue, {"from": "1970-01-01T00:00:00Z"})
        if not rows and (doubt := self._doubt_emptiness(queue)):
            name = as_queue(queue).name
            logging.getLogger("queen_sdk").warning(
                "messages() found nothing in %r, but %s", name, doubt
            )
        return sorted(rows, key=lambda row: (row["createdAt"], row["partition"], row["offset"]))

    def dead_letters(self, queue: Queue[Any] | str) -> list[codec.JsonObject]:
        """Reads a queue's dead letters, oldest first, with `data`, `errorMessage` and more."""
        rows = self._pages("dlq", queue, {})
        return sorted(rows, key=lambda row: (row["failedAt"], row["partition"], row["offset"] or 0))

    def state(self, ns: str, key: wire.Partition) -> Any:
        """Reads a key's value, or None if it is absent."""
        return self._admin.kv.get(ns, str(key)).value

    def lose_next_answer(self) -> None:
        """Lets the next transaction reach the broker, and drops its response."""
        self._answers_to_lose.release()

    def lose_next_lease(self) -> None:
        """Expires the next commit's lease just before the commit. This moves the clock by 2 s."""
        self._leases_to_lose.release()

    async def crash_at_every_operation(self, scenario: Callable[[str], Awaitable[T]]) -> T:
        """Returns the result of `scenario(run_id)`, and raises if a crash can change it.

        The scenario runs undisturbed, and then once for each commit of the workflow workers, always
        with a new id. That commit is lost as with `lose_next_lease`, after its functions have run.
        """
        result = await self._play(scenario, plan := CrashPlan(at_commit=0))
        # Later calls may change the object that the first one returned.
        expected = snapshot(result)
        if not plan.commits:
            raise ValueError("the scenario ran no workflow on this broker")
        while plan.commits >= plan.at_commit:
            plan = CrashPlan(plan.at_commit + 1)
            try:
                if (actual := await self._play(scenario, plan)) != expected:
                    raise AssertionError(f"the result changed from {expected!r} to {actual!r}")
            except Exception as error:
                error.add_note(f"after a crash at commit {plan.at_commit}")
                raise
        return result

    async def _play(self, scenario: Callable[[str], Awaitable[T]], plan: CrashPlan) -> T:
        await self.settle_async()
        self._crash_plan = plan
        try:
            result = await scenario(f"crash-{next(self._run_numbers)}")
            await self.settle_async()
            return result
        finally:
            self._crash_plan = None

    def _expire(self, lease_id: str) -> None:
        # The worker's keeper may renew in between, so this repeats until the lease is gone.
        while self._post(wire.path("lease", lease_id, "extend"), {"seconds": 1})["success"]:
            self._move_clock(1000)
        self._move_clock(1000)  # The default backoff follows an expiry that counts as a delivery.

    def _inject_faults(self, body: bytes) -> bool:
        request = codec.decode(body)
        transactions = request.get("steps", [request])
        leases = transactions[0].get("requiredLeases")
        if leases and self._leases_to_lose.acquire(blocking=False):
            self._expire(leases[0])
        if (plan := self._crash_plan) and (lease_id := plan.lease_to_lose(transactions)):
            self._expire(lease_id)
        return self._answers_to_lose.acquire(blocking=False)

    def _post(self, path: str, body: codec.JsonObject) -> Any:
        return run_to_end(self._admin._session.query(path, body))

    def _get(self, path: str, parameters: codec.JsonObject) -> Any:
        return run_to_end(self._admin._session.get(path, parameters))

    def _move_clock(self, millis: int) -> Any:
        self._advanced_ms += millis
        return self._post(wire.path("admin", "clock"), {"advanceMs": millis})

    def _doubt_emptiness(self, queue: Queue[Any] | str) -> str | None:
        """This is no error, because a queue that nothing was pushed to need not exist."""
        name = as_queue(queue).name
        rows = self._get(wire.path("resources", "queues"), {"q": name})["queues"]
        options = next((row["options"] for row in rows if row["name"] == name), None)
        if options is None:
            if isinstance(queue, str):
                return "no such queue exists; check the name, or pass a Queue"
            return None
        retention_seconds = [options["maxWaitTimeSeconds"]]
        if options["retentionEnabled"]:
            retention_seconds += [options["retentionSeconds"], options["completedRetentionSeconds"]]
        if any(0 < seconds * 1000 <= self._advanced_ms for seconds in retention_seconds):
            return (
                "retention may have deleted messages; "
                "read them before you advance the clock that far"
            )
        return None

    def _pages(self, route: str, queue: Queue[Any] | str, filters: codec.JsonObject) -> list[Any]:
        rows: list[Any] = []
        query = {"queue": as_queue(queue).name, "limit": 1000, **filters}
        while page := self._get(wire.path(route), {**query, "offset": len(rows)})["messages"]:
            rows += page
        return rows

    def _workers(self) -> list[Worker[Any]]:
        workers = list(running_workers)
        return [each for each in workers if self._urls & {*each._session.transport.endpoints.urls}]

    def _explain(self, worker: Worker[Any]) -> Any:
        query = {**worker.options.subscription(), "explain": True}
        return self._get(wire.path("pop", "queue", worker.options.queue.name), query)["partitions"]

    def _find_deliverable(self, worker: Worker[Any]) -> str | None:
        rows = self._explain(worker)
        if any(row["state"] == "rate limit" for row in rows):
            # A pop takes its tokens before its lease is stored, and `explain` then shows its
            # partitions as rate-limited. Only the flow's own view counts that lease already.
            group, queue = worker.options.group, worker.options.queue.name
            if self._admin.admin.get_flow(group, queue)["leased"]:
                return "a pop is in progress"
            rows = self._explain(worker) + rows  # A pop that got nothing has returned its tokens.
        for row in rows:
            # A concurrency limit implies a lease, which may not be stored yet either.
            if row["state"] in ("ready", "leased", "concurrency limit"):
                return f"partition {row['partition']!r} is {row['state']}"
        return None

    def _find_work(self) -> str | None:
        before = {worker: worker.status for worker in self._workers()}
        for relay in self._relays:
            if work := relay.find_work():
                return work
        for worker, status in before.items():
            queue = worker.options.queue.name
            name = f"group {worker.options.group!r} of queue {queue!r}"
            if not status.subscribed:
                return f"{name} has not polled yet"
            if status.busy_partitions:
                return f"{name} is handling the partitions {status.busy_partitions}"
            if work := self._find_deliverable(worker):
                return f"{work} for {name}"
        # A worker that ran meanwhile may have pushed to a queue that was already checked.
        if before != {worker: worker.status for worker in self._workers()}:
            return "the workers keep receiving messages"
        return None

    def _wait_until_healthy(self) -> None:
        deadline = time.monotonic() + _START_SECONDS
        while True:
            self._process.check_running()
            try:
                self._admin.admin.health()
                return
            except QueenError as error:
                if time.monotonic() > deadline:
                    raise TimeoutError(f"queend is not healthy: {error}") from error
            time.sleep(2 * _POLL_SECONDS)
