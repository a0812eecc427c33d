"""Keeps `concurrency` items of a `ctx.map` open, and ends it with their results."""

from collections import deque
from dataclasses import replace
from typing import Any

from .errors import Cancelled, LostRace, StepFailed
from .operation import Map, Operation, OperationHost


class FanOut:
    """The id of an item is `prefix`, followed by `first` plus its index."""

    def __init__(
        self, table: OperationHost, whole: Operation, request: Map, prefix: str, first: int
    ) -> None:
        self._table = table
        self._whole = whole
        self._request = request
        self._results: list[Any] = [None] * len(request.items)
        self._completed: dict[int, Any] = {}
        self._unfinished: dict[int, Operation] = {}
        self._unstarted = (
            self._create(f"{prefix}{first + index}", index) for index in range(len(request.items))
        )
        self._running: list[Operation] = []
        self._retried: deque[Operation] = deque()
        whole.items, whole.on_end = self._running, (self._drop_items,)

    def fill(self) -> None:
        """Opens the next items, or ends the map."""
        while len(self._running) < self._request.concurrency:
            if not ((item := next(self._unstarted, None)) or self._retried):
                break
            self._running.append(item or self._retried.popleft())
            self._table.begin(self._running[-1])
        if not self._running:
            self._table.finish(self._whole, self._results)

    def _create(self, op: str, index: int) -> Operation:
        def on_end() -> None:
            self._running.remove(item)
            if (error := item.exception()) and not isinstance(error, StepFailed):
                if isinstance(error, Cancelled):
                    late = {at: each.late[0] for at, each in self._unfinished.items() if each.late}
                    error.completed = dict(sorted((self._completed | late).items()))
                return self._table.finish(self._whole, error=error)
            del self._unfinished[index]
            self._results[index] = error or item.result()
            if not error:
                self._completed[index] = item.result()
            self.fill()

        def on_retry() -> None:
            # The journal has the items that followed the failure, so this one gives up its place.
            self._running.remove(item)
            del self._table.open[op]
            self._retried.append(item)
            self.fill()

        request = self._request
        function = replace(request.function, before=(request.items[index],), is_map_item=True)
        item = self._unfinished[index] = self._table.create(op, function)
        item.requester = self._whole.requester
        item.on_end, item.on_retry = (on_end,), on_retry
        return item

    def _drop_items(self) -> None:
        for item in list(self._running):
            self._table.finish(item, error=LostRace(item.id))
