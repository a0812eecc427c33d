"""Makes runs continue after the cause of their trouble is gone."""

from dataclasses import dataclass
from typing import Any

from .. import codec, wire
from ..client.push import Item
from ..client.transaction import Transaction
from ..session import Session
from .errors import RetryRefused
from .formats import GROUP, RECORD_FORMAT, Record, Resources, has_ended
from .reads import get_for_rewrite, get_request, kv_request
from .stop import cancellation_of, stop_of

_MAX_LIMIT = 1000


class _Omitted(str):
    """Tells the default from an empty filter, which must not select every run."""


ANY_ERROR = _Omitted()


@dataclass(frozen=True)
class RefusedRun:
    """A failed run that cannot be retried."""

    id: str
    reason: str


@dataclass(frozen=True)
class RepairReport:
    """What happened to one page of runs. `next_after` is the next page's `after`, or None."""

    ids: list[str]
    refused: list[RefusedRun]
    next_after: str | None


def _retry_obstacle(record: Record) -> str | None:
    if record["format"] > RECORD_FORMAT:
        return f"it has record format {record['format']}, which needs a newer SDK"
    if record["status"] != "failed" or not record["error"]:
        return f"it is {record['status']}"
    if record["error"]["code"] != "step_failed":
        return f"it failed with {record['error']['code']}, not in a function"
    if record["parent"]:
        return "it is a child, and its parent has received the failure"
    return record.get("noRetry")


class Repairer:
    """The requests behind `resume`, `retry` and their bulk forms."""

    def __init__(self, session: Session, resources: Resources) -> None:
        self._session = session
        self._resources = resources

    async def resume(self, run_id: str) -> None:
        """See `WorkflowClient`."""
        queue = self._resources.queue.name
        letters = {"queue": queue, "partition": run_id, "consumerGroup": GROUP, "limit": 10_000}
        await self._session.replay(wire.path("dlq", "replay"), letters)
        record = (await self._read(run_id)).get("value")
        if record and record["uid"] and not has_ended(record):
            await self._session.runtime.call(self._wake(run_id, record).commit)

    async def retry(self, run_id: str, dry_run: bool = False) -> None:
        """Queues the run again. The worker then drops the failure, because that takes a replay."""
        while True:
            if not (row := await self._read(run_id))["found"]:
                raise RetryRefused(run_id, "it does not exist")
            if obstacle := _retry_obstacle(record := row["value"]):
                raise RetryRefused(run_id, obstacle)
            hints = await self._session.request(get_request(self._resources.hints, run_id))
            if stop := stop_of(hints["results"][0].get("value"), cancellation_of(record)):
                raise RetryRefused(run_id, f"a request to {stop} it is pending")
            if dry_run:
                return
            record.update(
                format=max(2, record["format"]), status="queued", error=None, endedAt=None
            )
            ns, transaction = self._resources.records, self._wake(run_id, record)
            transaction.kv.put(ns, run_id, record, forever=True, expect=row["version"])
            transaction.kv.delete(self._resources.index, f"failed/{run_id}")
            # A worker of 0.10.0 would apply this end's purge to the run's next end.
            transaction.timer(self._resources.queue).key(f"{record['uid']}:purge").cancel()
            if await transaction._try_commit():
                return

    async def repair_all(
        self, status: str, text: str, dry_run: bool, limit: int, after: str | None
    ) -> RepairReport:
        """Retries `failed` runs, or resumes `blocked` ones."""
        if text is not ANY_ERROR and not (isinstance(text, str) and text):
            raise ValueError("error must be text that is not empty; omit it to select every run")
        if type(limit) is not int or not 1 <= limit <= _MAX_LIMIT:
            raise ValueError(f"limit must be a positive integer of at most {_MAX_LIMIT}")
        scan = {"op": "getPrefix", "ns": self._resources.index, "prefix": f"{status}/"}
        request = kv_request(codec.present({**scan, "limit": limit, "after": after}))
        [page] = (await self._session.request(request))["results"]
        report = RepairReport([], [], page["nextAfter"] if page["truncated"] else None)
        for row in page["rows"]:
            run_id, error = row["key"].partition("/")[2], row["value"]["error"]
            if text != error["code"] and text not in error["message"]:
                continue
            try:
                if status == "failed":
                    await self.retry(run_id, dry_run)
                elif not dry_run:
                    await self.resume(run_id)
                report.ids.append(run_id)
            except RetryRefused as refusal:
                report.refused.append(RefusedRun(run_id, refusal.reason))
        return report

    def _wake(self, run_id: str, record: Record) -> Transaction[Any]:
        transaction: Transaction[Any] = Transaction(self._session)
        item = Item({"type": "retry", "uid": record["uid"]}, run_id)
        return transaction.queue(self._resources.queue).push(item)

    async def _read(self, run_id: str) -> Any:
        response = await self._session.request(get_for_rewrite(self._resources.records, run_id))
        return response["results"][0]
