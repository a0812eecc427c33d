"""Chooses the open operations that may begin. Each takes space in the record, which is limited."""

import math
from collections import Counter
from collections.abc import Callable
from typing import TypeAlias

from .formats import MAX_PENDING
from .operation import OperationRequest, due_time_of

# What the record reserves for functions behind the first 128 operations, and again for children.
_RESERVED_BYTES = 8 << 10
_BYTES_BESIDES_ID = 100

# When the timer of an operation reaches the code, or infinity if it has none.
EndTime: TypeAlias = Callable[[str, OperationRequest], float]


def admit(
    operations: dict[str, OperationRequest], end_time: EndTime | None = None
) -> dict[str, OperationRequest]:
    """The first 128, and behind them the timer that is due first and some functions and children.

    So operations of one kind cannot hold up those of another. `end_time` affects only the choice of
    that timer.
    """
    admitted: dict[str, OperationRequest] = {}
    counts, sizes = Counter[str](), Counter[str]()
    places, next_timer, next_due_time = MAX_PENDING, {}, math.inf
    for op, request in operations.items():
        if (kind := request.kind) in ("run", "call"):
            counts[kind] += 1
            if (places := places - 1) < 0:
                sizes[kind] += len(op.encode()) + _BYTES_BESIDES_ID
            if counts[kind] <= MAX_PENDING and sizes[kind] <= _RESERVED_BYTES:
                admitted[op] = request
        elif (due_time := end_time(op, request) if end_time else due_time_of(request)) < math.inf:
            if (places := places - 1) >= 0:
                admitted[op] = request
            elif due_time < next_due_time:
                next_timer = {op: request}
            next_due_time = min(next_due_time, due_time)
        # A `receive` without a timeout works without beginning, and a loop can leave one per round.
        elif len(admitted) < MAX_PENDING:
            admitted[op] = request
    return admitted | next_timer
