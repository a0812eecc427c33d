"""The event loop of one replay. It has no clock and no I/O, so its order is deterministic."""

import asyncio
import contextvars
import functools
import inspect
import itertools
import logging
import sys
import zlib
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterator
from types import CodeType
from typing import Any, NoReturn, cast

from ..scopes import scope
from .as_completed import CompletionOrder
from .branch import Branch, running_branch
from .errors import Cancelled, StepFailed, Suspended
from .task_order import FIFO_WAITS, GATHER, may_reorder

# Only code that spins on `asyncio.sleep(0)` needs this many callbacks for one journal entry.
_MAX_CALLBACKS = 100_000
_MAX_UNWIND_ROUNDS = 10

# The callbacks of these helpers only store a result, which the code may never get.
_COLLECTORS = "gather.", "as_completed.", "_AsCompletedIterator."

# Files, and the lines and columns of calls in them.
Callers = frozenset[tuple[str, object]]


async def _await(awaitable: Awaitable[Any]) -> Any:
    return await awaitable


def _never(_: object) -> bool:
    return False


def _collects(callback: object) -> bool:
    return getattr(callback, "__qualname__", "").startswith(_COLLECTORS)


@functools.lru_cache(maxsize=1024)
def _source_span(code: CodeType, offset: int) -> object:
    """A line can have several calls, and the compiler can give one call several offsets."""
    return next(itertools.islice(code.co_positions(), offset // 2, None))


def current_callers() -> Callers:
    """The calls that have led here, including those that created the current task."""
    task = asyncio.current_task()
    callers = set(task.origin if isinstance(task, _OrderedTask) else ())
    frame = inspect.currentframe()
    while frame and frame.f_code is not ReplayLoop.run_until_idle.__code__:
        callers.add((frame.f_code.co_filename, _source_span(frame.f_code, frame.f_lasti)))
        frame = frame.f_back
    return frozenset(callers)


class OrderedFuture(asyncio.Future[Any]):
    """asyncio iterates sets of futures, whose order would otherwise follow memory addresses."""

    def __init__(self, loop: "ReplayLoop") -> None:
        self._number = next(loop.numbers)
        super().__init__(loop=loop.as_asyncio)

    def __hash__(self) -> int:
        return self._number


class Observed(asyncio.Future[Any]):
    """Knows who waits for it, directly or through a helper such as `gather`."""

    # Its own branch, if it is a task.
    producer: Branch | None = None
    # `asyncio.wait` has stopped waiting for it.
    was_released = False
    # Each callback, with the task or future that it helps to complete.
    waiters: tuple[tuple[object, object], ...] = ()
    # How often code has waited for it, or asked for its result.
    reads = 0

    @property
    def is_in_losing_branch(self) -> bool:
        """Whether everything that waits for it leads to a task that `asyncio.wait` left pending."""
        unvisited: list[object] = [self]
        seen = set(unvisited)
        while unvisited:
            future = unvisited.pop()
            if not (isinstance(future, Observed) and (future.waiters or future.was_released)):
                return False
            unvisited += (found := {waiter for _, waiter in future.waiters} - seen)
            seen |= found
        return True

    def watch_branch(self, needs_delivery: bool = False) -> Callable[[], bool]:
        """Returns a test of whether code has since turned to the task that it leads to.

        With `needs_delivery`, each `gather` or `as_completed` on the way must have passed it on.
        A task that has then requested an operation counts as well.
        """
        reached: list[object] = [self]
        ends: dict[Observed, int] = {}
        members: dict[Observed, int] = {}
        branches: dict[Branch, int] = {}
        for future in reached:
            if isinstance(future, Observed):
                if needs_delivery and future.producer:
                    branches[future.producer] = future.producer.requests
                reached += [waiter for _, waiter in future.waiters if waiter not in reached]
                if not future.waiters:
                    ends[future] = future.reads
                elif needs_delivery and all(_collects(each) for each, _ in future.waiters):
                    members[future] = future.reads
        return lambda: all(future.reads > reads for future, reads in members.items()) and (
            any(future.reads > reads for future, reads in ends.items())
            or any(branch.requests > requests for branch, requests in branches.items())
        )

    def note_read(self) -> None:
        """Called for each such access."""
        self.reads += 1

    def __await__(self) -> Generator[Any, None, Any]:
        self.note_read()
        return super().__await__()

    def result(self) -> Any:
        self.note_read()
        return super().result()

    def add_done_callback(self, callback: Any, /, **options: Any) -> None:
        self.note_read()
        self.waiters += ((callback, asyncio.current_task(self.get_loop())),)
        super().add_done_callback(callback, **options)

    def remove_done_callback(self, callback: Any, /) -> int:
        self.was_released = True
        self.waiters = tuple(each for each in self.waiters if each[0] != callback)
        return super().remove_done_callback(callback)


class _OrderedTask(Observed, asyncio.Task[Any]):
    def __init__(self, coroutine: Any, loop: "ReplayLoop", **options: Any) -> None:
        self._number = next(loop.numbers)
        # Its place among its parent's tasks. Unlike its number, no other task can change that.
        self.branch: bytes = b"main"
        self.children: int = 0
        self.origin: Callers = frozenset()
        if isinstance(parent := asyncio.current_task(loop.as_asyncio), _OrderedTask):
            self.origin = current_callers()
            parent.children += 1
            self.branch = b"%x.%d;" % (zlib.crc32(parent.branch), parent.children)
        self.producer = Branch(running_branch.get())
        if options.get("context") is None:
            options["context"] = contextvars.copy_context()
            options["context"].run(running_branch.set, self.producer)
        super().__init__(coroutine, loop=loop.as_asyncio, **options)

    def cancel(self, msg: Any = None) -> bool:
        """The request of a `TaskGroup` waits while it could interrupt a compensation."""
        loop, caller = cast(ReplayLoop, self.get_loop()), sys._getframe(1)
        if caller.f_globals is vars(asyncio.taskgroups) and loop.defers_abort(self):
            loop.deferred_aborts.append((self, caller.f_locals["self"]))
            return True
        return super().cancel(msg)

    def __hash__(self) -> int:
        return self._number


class RaceFuture(OrderedFuture, Observed):
    """The result of a `ctx.race`."""


class Abandonable(OrderedFuture, Observed):
    """Knows whether `asyncio.wait` has stopped waiting for it, and nothing else does."""

    # It would have ended, had it not been abandoned. `done` then catches up.
    was_passed_over = False
    # The task that `create_task` has made of it, which only passes its result on.
    task: asyncio.Future[Any] | None = None

    @property
    def is_abandoned(self) -> bool:
        """False again as soon as something awaits it."""
        waiters = len(self._callbacks or ())
        if self.task:
            waiters += len(self.task._callbacks or ()) - 1
        return self.was_released and waiters == 0

    def note_read(self) -> None:
        """Its own task does not count."""
        if not self.task or asyncio.current_task(self.get_loop()) not in (None, self.task):
            self.reads += 1


class _AbandonableTask(_OrderedTask):
    """Reports a future that has caught up as done, without waiting for its own next step."""

    def __init__(self, future: Abandonable, loop: "ReplayLoop", **options: Any) -> None:
        self._future, future.task = future, self
        super().__init__(_await(future), loop, **options)

    def remove_done_callback(self, callback: Any, /) -> int:
        self._future.was_released = True
        return super().remove_done_callback(callback)

    def note_read(self) -> None:
        self.reads += 1
        self._future.reads += 1

    def done(self) -> bool:
        if is_done := super().done() or (self._future.was_passed_over and self._future.done()):
            self.note_read()
        return is_done

    def result(self) -> Any:
        return super().result() if super().done() else self._future.result()

    def exception(self) -> BaseException | None:
        return super().exception() if super().done() else self._future.exception()


class ReplayLoop:
    """The part of a loop that tasks and futures need. It runs inside its owner's call."""

    def __init__(self, run_id: str) -> None:
        # asyncio keeps all tasks of the process in one set, so runs must not share their hashes.
        self.numbers = itertools.count(zlib.crc32(run_id.encode()) << 20)
        self.completion_order = CompletionOrder()
        # See task_order.py.
        self.order_may_vary = False
        # Since then, a task has had to wait for a lock, which it might otherwise have got first.
        self.lock_holder_may_vary = False
        self.as_asyncio = cast(asyncio.AbstractEventLoop, self)
        self.defers_abort: Callable[[Observed], bool] = _never
        # Whether one of the SDK's own patches applies to the current journal entry.
        self.applies: Callable[[str], bool] = _never
        # The tasks that a `TaskGroup` wants to cancel, each with that group.
        self.deferred_aborts: list[tuple[Observed, Any]] = []
        self._ready: deque[asyncio.Handle] = deque()
        self._tasks: list[asyncio.Task[Any]] = []
        self._generators: list[AsyncGenerator[Any, Any]] = []

    def __getattr__(self, name: str) -> Callable[..., NoReturn]:
        def reject(*arguments: object, **options: object) -> NoReturn:
            raise RuntimeError(
                f"workflow code cannot use timers, threads or I/O (loop.{name}); use ctx.sleep, "
                "or move the call into ctx.run"
            )

        if not hasattr(asyncio.AbstractEventLoop, name):
            raise AttributeError(name)
        return reject

    def current_branch(self) -> bytes:
        """Identifies the running task, in the same way under every version of Python."""
        task = asyncio.current_task(self.as_asyncio)
        return task.branch if isinstance(task, _OrderedTask) else b"callback"

    def unawaited_errors(self) -> list[BaseException]:
        """The errors that have ended tasks which nothing has awaited so far."""
        errors = (task._exception for task in self._tasks if task._log_traceback)
        return [each for each in errors if each and not isinstance(each, Cancelled)]

    def apply_aborts(self, is_exempt: Callable[[Observed], bool]) -> bool:
        """Cancels the tasks of `deferred_aborts` that need not wait. True if there was one."""
        deferred, self.deferred_aborts = self.deferred_aborts, []
        for task, group in deferred:
            # A group cancels its parent only to make it leave the `async with` block.
            if task.done() or (group._exiting and task not in group._tasks):
                continue
            if is_exempt(task):
                self.deferred_aborts.append((task, group))
            else:
                task.cancel()
        return bool(self._ready)

    def get_debug(self) -> bool:
        """Each future's constructor calls this, and it is the loop's only sign of a `gather`."""
        if (frame := sys._getframe(1).f_back) and frame.f_code is GATHER:
            self.order_may_vary = self.order_may_vary or may_reorder(frame, self._ready)
        return False

    def is_running(self) -> bool:
        return True

    def is_closed(self) -> bool:
        return False

    def call_soon(
        self, callback: Callable[..., Any], *args: Any, context: contextvars.Context | None = None
    ) -> asyncio.Handle:
        self._ready.append(handle := asyncio.Handle(callback, args, self.as_asyncio, context))
        return handle

    def create_future(self) -> asyncio.Future[Any]:
        if self.order_may_vary and sys._getframe(1).f_code in FIFO_WAITS:
            self.lock_holder_may_vary = True
        return OrderedFuture(self)

    def create_task(self, awaitable: Awaitable[Any], **options: Any) -> asyncio.Task[Any]:
        """Also accepts an operation, which is a future."""
        if self._tasks:
            awaitable = self.completion_order.choose(awaitable)
        if isinstance(awaitable, Abandonable):
            self._tasks.append(_AbandonableTask(awaitable, self, **options))
        else:
            coroutine = awaitable if asyncio.iscoroutine(awaitable) else _await(awaitable)
            self._tasks.append(_OrderedTask(coroutine, self, **options))
        return self._tasks[-1]

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """An operation's error may be awaited only in a later turn, so it is not reported."""
        error = context.get("exception")
        if isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        if not isinstance(error, (Suspended, asyncio.CancelledError, Cancelled, StepFailed)):
            logging.getLogger("queen_sdk").error("workflow: %s", context["message"], exc_info=error)

    @scope
    def entered(self) -> Iterator[None]:
        """Makes this the thread's running loop. The block must not suspend."""
        outer, hooks = asyncio._get_running_loop(), sys.get_asyncgen_hooks()
        task = asyncio.current_task(outer) if outer else None
        if task:
            asyncio._leave_task(task.get_loop(), task)
        asyncio._set_running_loop(self.as_asyncio)
        sys.set_asyncgen_hooks(self._generators.append, None)
        try:
            yield
        finally:
            sys.set_asyncgen_hooks(*hooks)
            asyncio._set_running_loop(outer)
            if task:
                asyncio._enter_task(task.get_loop(), task)

    def run_until_idle(self) -> bool:
        """Returns False if the code keeps running. Call it inside `entered`."""
        for _ in range(_MAX_CALLBACKS):
            if not self._ready:
                return True
            if not (handle := self._ready.popleft()).cancelled():
                handle._run()
        return False

    def unwind(self) -> None:
        """Ends all tasks and generators now, which the garbage collector would do at any time."""
        self.defers_abort, self.applies, self.deferred_aborts = _never, _never, []
        for _ in range(_MAX_UNWIND_ROUNDS):
            self._tasks = [task for task in self._tasks if not asyncio.Task.done(task)]
            if not (self._tasks or self._generators):
                return
            with self.entered():
                for task in self._tasks:
                    task.cancel()
                if not self._tasks:
                    while self._generators:
                        self.create_task(self._generators.pop().aclose())
                self.run_until_idle()
