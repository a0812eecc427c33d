"""`queue.job(name)`: one job of an unordered queue."""

from typing import Any, Literal, TypeAlias

from .. import codec, wire
from ..errors import HttpError
from ..runtime.base import M, operation
from ..session import Session, SessionBound, reject_inside_handler
from ..transport.transport import Request

JobStatus: TypeAlias = Literal[
    "scheduled", "waiting", "running", "retrying", "completed", "dead", "cancelled", "skipped"
]


async def send_retry(session: Session, queue: str, group: str | None, **selection: Any) -> int:
    """Retries the selected jobs now, and returns their number."""
    body = codec.present({**selection, "consumerGroup": group})
    response = await session.replay(wire.path("jobs", queue, "retry"), body, b'"retried"')
    return int(response["retried"])


async def cancel_matching(session: Session, queue: str, **filters: str | None) -> int:
    """Cancels the unfinished jobs page by page, and returns their number."""
    reject_inside_handler()
    total, after, path = 0, None, wire.path("jobs", queue, "cancel")
    while True:
        body = codec.encode(codec.present({**filters, "all": True, "after": after}))
        request = Request("POST", path, body, expects=b'"cancelled"', unrepeatable=True)
        page = await session.request(request)
        total += int(page["cancelled"])
        if not (after := page["nextAfter"]):
            return total


class Job(SessionBound[M]):
    """One job by name. `status` and `cancel` return the broker's JSON, or None without the job."""

    def __init__(self, session: Session, queue: str, name: str, group: str | None) -> None:
        super().__init__(session)
        self._queue = queue
        self._name = wire.to_name(name, "a job's name")
        self._group = group
        if not self._name:
            raise ValueError("a job's name must not be empty")

    async def _request(self, method: str) -> codec.JsonObject | None:
        path = wire.path("jobs", self._queue, self._name)
        request = Request(method, path, expects=b'"groups"', unrepeatable=method != "GET")
        try:
            return dict(await self._session.request(request))
        except HttpError as error:
            if error.code != "not_found":
                raise
            if method == "DELETE":
                self._session.logger.warning("nothing was cancelled: %s", error)
            return None

    @operation
    async def status(self) -> codec.JsonObject | None:
        """Reads the job, with its `status`, `attempts` and `error` in each of its `groups`."""
        return await self._request("GET")

    @operation
    async def cancel(self) -> codec.JsonObject | None:
        """Cancels it for every group that has not finished it; a running step cannot commit.

        The result's `status` is `cancelled`, or tells how the job had already ended.
        """
        reject_inside_handler()
        return await self._request("DELETE")

    @operation
    async def retry(self) -> bool:
        """Ends its backoff in the builder's group, or in all groups. Returns whether it had one."""
        return await send_retry(self._session, self._queue, self._group, names=[self._name]) > 0

    @operation
    async def replay(self) -> bool:
        """Runs a dead job again in the builder's group, or in each group in which it failed.

        Returns whether it had a dead letter.
        """
        names = [self._name]
        return await send_retry(self._session, self._queue, self._group, names=names, dead=True) > 0
