"""Recognizes the code whose tasks may run in another order on Python 3.11 than on later versions.

A `gather` of finished futures lets other tasks run on 3.11, and returns at once from 3.12 on.
asyncio has no hook for its helpers, so the loop passes on the frames that create futures.
"""

import asyncio
import dis
import inspect
import itertools
from collections.abc import Iterable
from types import FrameType
from typing import Any

GATHER = asyncio.gather.__code__
# These serve their waiters in the order of arrival.
FIFO_WAITS = (
    asyncio.Lock.acquire.__code__,
    asyncio.Semaphore.acquire.__code__,
    asyncio.Condition.wait.__code__,
    asyncio.Queue.get.__code__,
    asyncio.Queue.put.__code__,
)


def _needs_no_wait(given: tuple[object, ...]) -> bool:
    """Avoids a receiver's own `done`, which takes signals."""
    done = [x for x in given if isinstance(x, asyncio.Future) and asyncio.Future.done(x)]
    return len(done) == len(given) or any(each.cancelled() or each.exception() for each in done)


def _awaits_its_call(caller: FrameType) -> bool:
    following = itertools.islice(caller.f_code.co_code, caller.f_lasti + 2, None, 2)
    opcode = next(each for each in following if each != dis.opmap["CACHE"])
    return opcode == dis.opmap["GET_AWAITABLE"]


def may_reorder(gather: FrameType, ready: Iterable[Any]) -> bool:
    """Whether another task could overtake the caller of `gather`. `ready` is the loop's queue."""
    arguments = inspect.getargvalues(gather)
    if not _needs_no_wait(arguments.locals[str(arguments.varargs)]):
        return False
    # Python 3.11 has already scheduled this callback for each finished future.
    own_callback = arguments.locals.get("_done_callback")
    if any(handle._callback is not own_callback for handle in ready):
        return True
    # Code that keeps the future can start or wake a task before it awaits.
    return not (gather.f_back and _awaits_its_call(gather.f_back))
