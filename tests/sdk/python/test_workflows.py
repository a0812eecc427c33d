"""What is particular to workflows in Python. tests/conformance/workflows has the rest."""

import asyncio
import dataclasses
import itertools
import math
import threading
import uuid
from contextlib import ExitStack, closing, suppress

import pytest
from support import wait_until

from queen_sdk import Cancelled, NonRetryable, Queue, Signal, StepFailed, declare_workflow, workflow
from queen_sdk.workflows.formats import new_record
from queen_sdk.workflows.outcomes import Restart
from queen_sdk.workflows.replay import Replay
from queen_sdk.workflows.schemas import pin_defaults


def replay(code, *entries):
    """Returns the outcome and the open operations."""
    with closing(Replay(workflow("w")(code), "r", 1)) as run:
        run.restore(
            [{"at": 0, **entry} for entry in [{"start": True}, *entries]], new_record("running")
        )
        return run.outcome, list(run.operations.open)


@pytest.mark.parametrize("stray", [lambda: asyncio.sleep(1), lambda: asyncio.to_thread(int)])
def test_timers_and_threads_block_the_run(stray):
    async def code(ctx, _):
        await stray()

    assert "cannot use timers, threads or I/O" in replay(code)[0].error["message"]


def test_finally_runs_on_every_turn_but_requests_its_operation_once():
    async def code(ctx, _):
        try:
            await ctx.sleep("nap", "1d")
        finally:
            turns.append(None)
            await ctx.run("cleanup", print)

    turns = []
    assert replay(code) == (None, ["sleep:nap#1"])
    assert replay(code, {"op": "sleep:nap#1"}) == (None, ["run:cleanup#1"])
    assert len(turns) == 2


def test_a_cancelled_task_swallows_no_signal():
    async def code(ctx, _):
        task = asyncio.create_task(ctx.receive("go"))
        await ctx.sleep("nap", "1d")
        task.cancel()
        return await ctx.receive("go") == Signal("go", 7)

    assert replay(code, {"op": "sleep:nap#1"}, {"signal": "go", "value": 7})[0].value is True


def test_a_failure_in_a_task_group_fails_the_run():
    async def code(ctx, _):
        async with asyncio.TaskGroup() as group:
            group.create_task(ctx.run("a", print))
            group.create_task(ctx.sleep("b", "1d"))

    outcome, still_open = replay(code, {"op": "run:a#1", "error": {"code": "error", "message": ""}})
    assert (outcome.status, outcome.error["op"], still_open) == ("failed", "run:a#1", [])


def test_the_code_cannot_change_its_journal():
    async def code(ctx, _):
        (await ctx.run("a", print)).append(2)

    assert replay(code, entry := {"op": "run:a#1", "value": [1]})[0].status == "completed"
    assert entry["value"] == [1]


@pytest.mark.asyncio
async def test_a_plain_function_runs_on_a_thread_and_the_blocking_client_gets_its_result(broker):
    def read(step):
        return step.kv.get("ns", "key"), threading.current_thread() is threading.main_thread()

    @workflow("plain")
    async def plain(ctx, value):
        await ctx.run("write", lambda step: step.kv.put("ns", "key", value, forever=True))
        return await ctx.run("read", read)

    blocking = broker.client().workflow(plain)
    with pytest.raises(TypeError, match="needs AsyncQueen"):
        blocking.worker()
    async with broker.async_client() as queen:
        await queen.workflow(plain).worker().start()
        assert await asyncio.to_thread(blocking.execute, "r", 7) == [7, False]


@pytest.mark.asyncio
async def test_a_client_call_in_workflow_code_blocks_the_run(broker):
    @workflow("stray")
    async def stray(ctx, _):
        await queen.kv.get("ns", "key")

    async with broker.async_client() as queen:
        runs = queen.workflow(stray)
        await runs.worker().start()
        await runs.start("r", None)
        await broker.settle_async()
        assert "move the call into ctx.run" in (await runs.status("r")).error["message"]


@pytest.mark.asyncio
async def test_the_code_is_unwound_only_after_its_running_functions_have_ended(broker):
    async def load(step, rows):
        await may_load.wait()
        return len(list(rows))

    @workflow("loading")
    async def loading(ctx, _):
        with closing(row for row in range(100)) as rows, ExitStack() as cleanup:
            log.append("entered")
            cleanup.callback(log.append, "left")
            return await asyncio.gather(ctx.run("load", load, rows), ctx.run("quick", id))

    log, may_load = [], asyncio.Event()
    async with broker.async_client() as queen:
        runs = queen.workflow(loading)
        await runs.worker().start()
        await runs.start("r", None)
        # Under the test broker, the cache evicts each replay at the end of its turn.
        while not (await runs.status("r")).pending:
            await asyncio.sleep(0.01)
        may_load.set()
        assert (await runs.result("r"))[0] == 100
        assert log.count("left") == log.count("entered")


@pytest.mark.asyncio
async def test_crashing_at_every_operation_finds_an_effect_that_is_not_idempotent(broker):
    @workflow("careless")
    async def careless(ctx, _):
        await ctx.run("safe", lambda step: None)
        return await ctx.run(
            "count", lambda _: next(counters.setdefault(ctx.id, itertools.count()))
        )

    counters = {}
    async with broker.async_client() as queen:
        runs = queen.workflow(careless)
        await runs.worker(functions=0).start()  # A task would shift the commits' numbers.
        with pytest.raises(AssertionError, match="changed from 0 to 1") as failure:
            await broker.crash_at_every_operation(lambda run_id: runs.execute(run_id, None))
    assert failure.value.__notes__ == ["after a crash at commit 3"]


def test_reusing_the_loser_of_a_race_blocks_the_run_instead_of_cancelling_it():
    async def code(ctx, _):
        deadline = ctx.sleep("deadline", "1d")
        for _ in range(2):
            await ctx.race([ctx.receive("bid"), deadline])

    error = replay(code, {"signal": "bid"})[0].error
    assert error["code"] == "error" and "sleep:deadline#1 lost its race" in error["message"]
    assert error["name"] == "TypeError"
    assert replay(code, {"cancel": True})[0].status == "cancelled"


@pytest.mark.asyncio
async def test_timed_out_plain_functions_hold_a_bounded_number_of_threads(broker):
    @workflow("hanging")
    async def hanging(ctx, _):
        while True:
            with suppress(StepFailed):
                return await ctx.run("f", lambda _: release.wait(120), attempts=1, timeout="50ms")

    release = threading.Event()
    async with broker.async_client() as queen, asyncio.timeout(60):
        runs = queen.workflow(hanging)
        await runs.worker(concurrency=1).start()
        await runs.start("r", None)
        try:
            waiting = {}
            while "error" not in waiting:
                await asyncio.sleep(0.05)
                waiting = next(iter((await runs.status("r")).pending.values()), {})
        finally:
            release.set()
        assert waiting["failures"] == 0 and "all 16 threads" in waiting["error"]["message"]
        while (await runs.status("r")).status != "completed":
            await runs.resume("r")
            await asyncio.sleep(0.05)


def test_as_completed_over_an_iterator_blocks_only_if_its_order_matters():
    def code_with(name_of):
        async def code(ctx, _):
            async def pay(person):
                await ctx.run(name_of(person), print)

            for each in asyncio.as_completed(map(pay, "ab")):
                await each

        return code

    assert "use ctx.map" in replay(code_with(lambda _: "pay"))[0].error["message"]
    assert replay(code_with(str))[0] is None


@pytest.mark.asyncio
async def test_a_function_waits_while_termination_checks_are_outdated(broker, caplog, monkeypatch):
    @workflow("distant")
    async def distant(ctx, _):
        return await ctx.run("f", lambda step: is_slow)

    is_slow = True
    for name in "_MAX_AGE_SECONDS", "WINDOW_SECONDS":
        monkeypatch.setattr(f"queen_sdk.workflows.start_window.{name}", 0)
    async with broker.async_client() as queen:
        runs = queen.workflow(distant)
        await runs.worker().start()
        await runs.start("a", None)
        kv = broker.client().kv
        await asyncio.to_thread(wait_until, lambda: kv.get("wf.distant.index", "parked/a").found)
        is_slow = False
        monkeypatch.undo()
        assert await runs.result("a") is False
    assert "check for a termination" in caplog.text


@pytest.mark.asyncio
async def test_a_function_that_cancels_its_own_task_spends_attempts(broker, caplog):
    async def call_tool(step, tool):
        calls.append(tool)
        asyncio.current_task().cancel()
        await asyncio.Future()

    @workflow("agent")
    async def agent(ctx, _):
        await ctx.run("first", lambda step: None, attempts=math.inf)
        await ctx.run("tool", call_tool, "search", attempts=3)

    calls, run_id = [], "a\n\x1b[2Jforged"
    async with broker.async_client() as queen:
        await queen.workflow(agent).worker().start()
        runs = queen.workflow(declare_workflow("agent"))
        with pytest.raises(TypeError, match="only declared"):
            runs.worker()
        await runs.start(run_id, None)
        await broker.advance_async("3s")
        error = (await runs.status(run_id)).error
    assert (calls, error["name"]) == (["search"] * 3, "CancelledError")
    assert error["stack"].startswith("at call_tool")
    assert [line.isprintable() for line in caplog.messages if "forged" in line] == [True] * 3


@pytest.mark.asyncio
async def test_a_compensation_waits_for_the_thread_of_a_plain_function(broker):
    def charge(step):
        charging.set()
        release.wait(120)
        events.append("charged")

    @workflow("order")
    async def order(ctx, _):
        try:
            await ctx.run("charge", charge)
        finally:
            await ctx.run("refund", lambda step: events.append("refunded"))

    events, charging, release = [], threading.Event(), threading.Event()
    async with broker.async_client() as queen, asyncio.timeout(60):
        runs = queen.workflow(order)
        await runs.worker().start()
        await runs.start("r", None)
        await asyncio.to_thread(charging.wait, 60)
        await runs.cancel("r")
        while not (events or (await queen.kv.get("wf.order", "r")).value.get("cancelling")):
            await asyncio.sleep(0.01)
        release.set()
        await broker.settle_async()
    assert events == ["charged", "refunded"]


@pytest.mark.parametrize("wrap", [asyncio.ensure_future, asyncio.create_task])
@pytest.mark.parametrize("use", ["drop", "await", "poll"])
def test_a_receive_that_wait_left_pending_takes_a_signal_only_if_it_is_used(wrap, use):
    async def code(ctx, _):
        loser = wrap(ctx.receive("go"))
        await asyncio.wait([loser, ctx.receive("a")], return_when=asyncio.FIRST_COMPLETED)
        await ctx.receive("b")
        if use == "poll":
            return loser.done() and loser.result().value
        return (await (loser if use == "await" else ctx.receive("go"))).value

    assert (
        replay(code, {"signal": "a"}, {"signal": "go", "value": 7}, {"signal": "b"})[0].value == 7
    )


@pytest.mark.parametrize("first", [0, 1])
def test_an_abandoned_receive_wins_a_later_race_if_its_signal_came_first(first):
    async def code(ctx, _):
        rivals = [ctx.receive("x"), ctx.receive("y")]
        await asyncio.wait([rivals[0], ctx.receive("a")], return_when=asyncio.FIRST_COMPLETED)
        await ctx.receive("b")
        return (await ctx.race(rivals)).index

    assert replay(code, *({"signal": name} for name in ["axyb", "ayxb"][first]))[0].value == first


@pytest.mark.parametrize("name_of, blocks", [(lambda person: "pay", True), (str, False)])
def test_another_python_blocks_a_run_only_if_tasks_would_swap_their_operations(name_of, blocks):
    def restore(slow_person, record):
        async def code(ctx, _):
            async def pay(person):
                if person == slow_person:  # As a helper of asyncio that needs one more iteration.
                    await asyncio.sleep(0)
                await ctx.run(name_of(person), print)

            await asyncio.gather(pay("anna"), pay("ben"))

        with closing(Replay(workflow("w")(code), "r", 1)) as run:
            run.restore([{"at": 0, "start": True}], record)
            return run.outcome, run.numbering.snapshot(record["uid"], 0)

    record = new_record("running")
    if numbering := restore("anna", record)[1]:
        record["numbering"] = {**numbering, "python": "3.0"}
    assert restore("anna", record)[0] is None
    assert ("Python 3.0 finish the run" in str(restore("ben", record)[0])) == blocks


@pytest.mark.parametrize(
    "python, previous, variant, blocks",
    [
        ("3.13", None, "", True),
        ("3.13", "3.11", "", True),
        ("3.11", "3.13", "", True),
        ("3.11", None, "", False),
        ("3.13", "3.12", "", False),
        ("3.13", None, "recorded", False),
        ("3.13", None, "recorded earlier", True),
        ("3.13", None, "distinct names", False),
        ("3.13", None, "no finished futures", False),
    ],
)
def test_an_unrecorded_order_blocks_a_run_only_if_python_may_have_changed_it(
    monkeypatch, python, previous, variant, blocks
):
    @workflow("w", previous_python=previous)
    async def payroll(ctx, _):
        async def pay(person, *checks):
            await asyncio.gather(*() if variant == "no finished futures" else checks)
            await ctx.run(person if variant == "distinct names" else "pay", print)

        await (check := ctx.run("check", print))
        await asyncio.gather(pay("anna", check), pay("ben"), ctx.receive("end"))

    monkeypatch.setattr("queen_sdk.workflows.numbering.PYTHON_VERSION", python)
    record = {**new_record("running"), "pending": {"receive:end#1": {}}}
    if "recorded" in variant:
        position = int(variant == "recorded")
        record["numbering"] = {"python": python, "uid": None, "position": position, "digest": 0}
    with closing(Replay(payroll, "r", 1)) as run:
        run.restore([{"at": 0, "start": True}, {"at": 0, "op": "run:check#1"}], record)
        assert "previous_python" in run.outcome.error["message"] if blocks else not run.outcome
        assert run.assumes_python == ((python, previous) == ("3.11", None))


def restore_after_check(code, **fields):
    """The outcome and the numbering of an open run whose first function has ended."""
    record = {**new_record("running"), "pending": {"run:pay#1": {}}, **fields}
    with closing(Replay(workflow("w")(code), "r", 1)) as run:
        run.restore([{"at": 0, "start": True}, {"at": 0, "op": "run:check#1"}], record)
        return run.outcome, run.numbering.snapshot(None, 1)


@pytest.mark.parametrize("is_awaited_at_once", [True, False])
def test_a_gather_that_no_task_can_overtake_blocks_no_older_run(monkeypatch, is_awaited_at_once):
    async def code(ctx, _):
        async def pay():
            await ctx.run("pay", print)

        await (check := ctx.run("check", print))
        if is_awaited_at_once:
            await asyncio.gather(check)
            await asyncio.gather(*[check], return_exceptions=True)
            await asyncio.gather(pay(), pay())
        else:
            checks, other = asyncio.gather(check), asyncio.create_task(pay())
            await checks
            await pay()
            await other

    monkeypatch.setattr("queen_sdk.workflows.numbering.PYTHON_VERSION", "3.13")
    assert (restore_after_check(code)[0] is None) == is_awaited_at_once


@pytest.mark.parametrize("new_lock", [asyncio.Lock, asyncio.Semaphore])
def test_a_run_blocks_if_another_python_may_give_a_lock_to_another_task(monkeypatch, new_lock):
    async def code(ctx, _):
        async def pay(person):
            await asyncio.gather(check)
            if person == slow_person:
                await asyncio.sleep(0)
            async with lock:
                await ctx.run("pay", print)

        lock = new_lock()
        await (check := ctx.run("check", print))
        await asyncio.gather(pay("anna"), pay("ben"))

    monkeypatch.setattr("queen_sdk.workflows.numbering.PYTHON_VERSION", "3.13")
    slow_person = "anna"
    unrecorded, numbering = restore_after_check(code)
    assert "previous_python" in str(unrecorded)
    numbering["python"] = "3.11"
    assert restore_after_check(code, numbering=numbering)[0] is None
    slow_person = "ben"
    assert "Python 3.11 finish the run" in str(restore_after_check(code, numbering=numbering)[0])


def test_two_calls_for_a_patch_on_one_line_are_two_places():
    async def code(ctx, _):
        return [[ctx.patched("p"), await ctx.sleep("s", "1d"), ctx.patched("p")] for _ in range(2)]

    outcome, _ = replay(code, {"op": "sleep:s#1"}, {"op": "sleep:s#2"})
    assert outcome.value == [[False, None, False]] * 2


def test_a_signal_that_the_loser_of_as_completed_takes_is_reported():
    async def code(ctx, _):
        for _ in range(2):
            await next(asyncio.as_completed([ctx.receive("ok"), ctx.sleep("day", "1d")]))

    entries = {"start": True}, {"op": "sleep:day#1"}, {"signal": "ok"}
    with closing(Replay(workflow("w")(code), "r", 1)) as run:
        run.deliver([{"at": 0, **entry} for entry in entries])
        assert run.operations.signals.missed == ("ok", 2)


def test_a_cancelled_map_reports_its_successes():
    async def code(ctx, _):
        try:
            await ctx.map("pay", "abc", print)
        except Cancelled as error:
            return list(error.completed.items())

    assert replay(code, {"op": "run:pay#2", "value": 7}, {"cancel": True})[0].value == [[1, 7]]


def test_a_race_exempts_its_members_except_from_the_cancellation_of_an_older_sdk():
    async def code(ctx, _):
        await ctx.race([ctx.map("f", "a", print), ctx.sleep("s", "1d")], cancellable=False)

    assert replay(code, {"cancel": True, "spares": True}) == (None, ["run:f#1", "sleep:s#1"])
    assert replay(code, {"cancel": True})[0].status == "cancelled"


@pytest.mark.parametrize("cause", [{"cancel": True, "spares": True}, {"signal": "fail"}])
@pytest.mark.parametrize("place", ["task", "gather", "body"])
def test_a_task_group_lets_a_compensation_finish(cause, place):
    async def code(ctx, _):
        async def fail():
            await trigger
            await ctx.run("decline", print)

        async def refund():
            with suppress(Cancelled):
                await asyncio.gather(trigger)
            await ctx.run("refund", print, cancellable=False)
            await ctx.run("refund", print, cancellable=False)
            await asyncio.Event().wait()

        trigger = ctx.receive("fail")
        async with asyncio.TaskGroup() as group:
            group.create_task(fail())
            work = asyncio.gather(refund()) if place == "gather" else refund()
            await work if place == "body" else group.create_task(work)

    declined = {"op": "run:decline#1", "error": {"code": "error", "message": ""}}
    entries = [{"start": True}, cause, *[declined] * ("signal" in cause), {"op": "run:refund#1"}]
    with closing(Replay(workflow("w")(code), "r", 1)) as run:
        run.deliver([{"at": 0, **entry} for entry in entries])
        assert (run.outcome, list(run.operations.open)) == (None, ["run:refund#2"])
        run.deliver([{"at": 0, "op": "run:refund#2"}])
        assert run.outcome.status == ("failed" if "signal" in cause else "cancelled")


@pytest.mark.asyncio
@pytest.mark.parametrize("style", ["Lock", "Semaphore", "Condition", "Event", "Queue"])
async def test_a_waiting_branch_warns_after_a_cancellation_unless_it_checks(broker, caplog, style):
    @workflow(f"behind-{style.lower()}")
    async def locked(ctx, _):
        async def first():
            try:
                await ctx.receive("never")
            finally:
                release()

        async def second():
            await wait()
            if ctx.id == "checked" and ctx.cancelled:
                raise Cancelled()
            return await ctx.run("next", lambda _: "ran", cancellable=ctx.id != "protected")

        lock = getattr(asyncio, style)()
        if style == "Event":
            wait, release = lock.wait, lock.set
        elif style == "Queue":
            wait, release = lock.get, lambda: lock.put_nowait(None)
        else:
            wait, release = lock.acquire, lock.release
            await lock.acquire()
        _, result = await asyncio.gather(first(), second(), return_exceptions=True)
        return "stopped" if isinstance(result, Cancelled) else result

    outcomes = {"plain": ("ran", 1), "protected": ("ran", 0), "checked": ("stopped", 0)}
    async with broker.async_client() as queen:
        runs = queen.workflow(locked)
        await runs.worker().start()
        for run_id, expected in outcomes.items():
            caplog.clear()
            await runs.start(run_id, None)
            await runs.cancel(run_id)
            assert (await runs.result(run_id), caplog.text.count("run:next#1 will run")) == expected


@pytest.mark.asyncio
@pytest.mark.parametrize("kind, completed", [("run", []), ("map", [7]), ("protected", 7)])
async def test_a_late_success_takes_no_cancellation_away(broker, caplog, kind, completed):
    release, steps = threading.Event(), []

    def charge(*arguments):
        steps.append(arguments[-1])
        return release.wait(60) and 7

    @workflow("charging")
    async def charging(ctx, _):
        try:
            if kind == "map":
                return {"uncompensated": await ctx.map("charge", [0], charge)}
            return await ctx.run("charge", charge, cancellable=kind == "run")
        except Cancelled as error:
            charged = list(error.completed.values())
            return await ctx.run("refund", lambda step: charged)

    def has_task():
        pending = broker.state("wf.charging", "r")["pending"]
        return steps and any("task" in each for each in pending.values())

    def is_draining():
        return "cancelling" in broker.state("wf.charging", "r") and steps[0]._is_run_cancelled

    async with broker.async_client() as queen:
        runs = queen.workflow(charging)
        await runs.worker(grace="10m").start()
        await runs.start("r", None)
        await asyncio.to_thread(wait_until, has_task)
        await runs.cancel("r")
        await asyncio.to_thread(wait_until, is_draining)
        release.set()
        assert (await runs.result("r"), len(steps)) == (completed, 1)
    assert ("may still have its effect" in caplog.text) == (kind == "run")


@pytest.mark.asyncio
async def test_a_cancellation_keeps_a_late_success_unless_the_function_saw_the_abort(broker):
    started, aborted = threading.Barrier(3, timeout=60), threading.Event()

    def reserve(index, step):
        started.wait()
        if index:
            return step.cancelled.wait(60) and aborted.set()
        aborted.wait(60)
        step.kv.put("reserved", "late", 7, forever=True)

    @workflow("late")
    async def late(ctx, _):
        try:
            await ctx.map("reserve", range(2), reserve)
        except Cancelled as error:
            return list(error.completed)

    async with broker.async_client() as queen:
        runs = queen.workflow(late)
        await runs.worker().start()
        await runs.start("r", None)
        await asyncio.to_thread(started.wait)
        await runs.cancel("r")
        assert (await runs.result("r"), broker.state("reserved", "late")) == ([0], 7)


@pytest.mark.parametrize("is_awaited", [False, True])
def test_a_bug_in_a_handler_that_nothing_awaits_keeps_the_unread_signals(is_awaited):
    async def code(ctx, _):
        async def handle():
            (await ctx.receive("add")).value.strip()

        handler = asyncio.create_task(handle())
        await ctx.receive("close")
        if is_awaited:
            await asyncio.gather(handler, return_exceptions=True)

    outcome, _ = replay(code, *({"signal": name} for name in ("add", "add", "close")))
    assert outcome.status == "completed" if is_awaited else "strip" in outcome.error["message"]


@pytest.mark.parametrize("wrap", [asyncio.ensure_future, asyncio.create_task])
def test_a_restart_carries_the_signal_of_a_receive_only_if_the_code_has_never_read_it(wrap):
    async def code(ctx, _):
        _, awaited, polled, waited = (wrap(ctx.receive(name)) for name in names[1:])
        await ctx.sleep("nap", "1d")
        await awaited
        await asyncio.wait([waited])
        return polled.done() and ctx.restart()

    names = "other", "unread", "awaited", "polled", "waited"
    entries = [{"start": True}, *({"signal": name} for name in names), {"op": "sleep:nap#1"}]
    with closing(Replay(workflow("w")(code), "r", 1)) as run:
        run.restore([{"at": 0, **entry} for entry in entries], new_record("running"))
        assert [entry["signal"] for entry in run.carried_entries] == ["other", "unread"]


@pytest.mark.asyncio
async def test_generated_defaults_stay_the_same_on_every_replay(broker):
    pydantic = pytest.importorskip("pydantic")

    class Order(pydantic.BaseModel):
        id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)
        note: str = ""

    @workflow("defaults", input=Order, signals={"add": Order})
    async def defaults(ctx, order):
        orders = order, (await ctx.receive("add")).value
        seen.append([each.dict(exclude_unset=True) for each in orders])
        await ctx.receive("add")

    seen = []
    async with broker.async_client() as queen:
        await (runs := queen.workflow(defaults)).worker().start()
        await runs.start("r", {})
        for _ in range(2):
            await runs.signal("r", "add", {})
        await runs.result("r")
    assert len(seen) > 1 and seen[0] == seen[-1]
    assert [list(fields) for fields in seen[0]] == [["id"], ["id"]]


def test_a_default_that_would_come_back_with_another_type_is_reported():
    @dataclasses.dataclass
    class Order:
        id: uuid.UUID = dataclasses.field(default_factory=uuid.uuid4)

    warnings = []
    assert pin_defaults(Queue("q", schema=Order), {}, False, warnings.append) == {}
    assert "another output each time" in warnings[0]


@pytest.mark.parametrize("is_copy", [False, True])
def test_a_restart_keeps_its_transformed_input_and_warns_about_a_copy(is_copy):
    @workflow("w", input=lambda state: {**state, "price": state["price"] * 100})
    async def plan(ctx, state):
        state["round"] = 1
        return ctx.restart(dict(state) if is_copy else state)

    with closing(Replay(plan, "r", 1)) as run:
        run.restore([{"at": 0, "start": True, "value": {"price": 5}}], new_record("running"))
        run.prepare_restart(run.outcome, (warnings := []).append)
        assert run.outcome.input == {"price": 500 if is_copy else 5, "round": 1}
        assert ["changes input.price" in each for each in warnings] == [True] * is_copy


def in_days(state):
    return {**state, "period": -(-state["period"] // 86_400)}


def in_cents(state):
    if state["price"] > 1000:
        raise ValueError("too expensive")
    return {**state, "price": state["price"] * 100}


@pytest.mark.parametrize(
    "schema, stored, expected, warning",
    [
        (in_days, {"period": 2_592_000}, {"period": 2_592_000}, None),
        (in_cents, {"price": 50}, {"price": 50}, None),
        (lambda state: {**state, "n": min(state["n"], state["round"])}, {"n": 9}, {"n": 0}, None),
        (lambda state: {"n": state["n"]}, {"n": 1}, {"n": 1}, "drops input.round"),
        (lambda state: {**state, "to": [*state["to"], 2]}, {"to": [1]}, {"to": [1]}, None),
    ],
    ids=["rounded", "limited", "clamped", "dropped", "extended"],
)
def test_a_restart_gives_back_the_input_or_names_what_is_lost(schema, stored, expected, warning):
    @workflow("w", input=schema)
    async def plan(ctx, state):
        state["round"] = 1
        return ctx.restart(state)

    with closing(Replay(plan, "r", 1)) as run:
        start = {"at": 0, "start": True, "value": {**stored, "round": 0}}
        run.restore([start], new_record("running"))
        run.refuse_changed_input([])
        run.prepare_restart(run.outcome, (warnings := []).append)
        assert run.outcome.input == {**expected, "round": 1}
        assert [warning in each for each in warnings] == [True] * bool(warning)


@pytest.mark.parametrize(
    "passed, warning",
    [
        ({"page_no": 2, "to": []}, None),
        ({"page_no": 2, "to": [], "paid": True}, "drops input.paid "),
        ({"page_no": 2, "to": [1]}, "changes input.to "),
    ],
)
def test_a_restart_does_not_take_a_renamed_field_for_a_dropped_one(passed, warning):
    def schema(state):
        key = state.get("key") or str(uuid.uuid4())
        return {"page": state["page_no"], "to": [*state["to"], 1], "key": key}

    @workflow("w", input=schema)
    async def plan(ctx, _):
        return ctx.restart(passed)

    with closing(Replay(plan, "r", 1)) as run:
        start = {"at": 0, "start": True, "value": {"page_no": 1, "to": []}}
        run.restore([start], new_record("running"))
        run.prepare_restart(run.outcome, (warnings := []).append)
        assert [str(warning) in each for each in warnings] == [True] * bool(warning)


@pytest.mark.parametrize("is_copy", [False, True])
def test_a_result_after_the_call_of_restart_blocks_the_run_or_is_logged_for_a_copy(is_copy):
    async def code(ctx, _):
        state, booking = {"total": 0}, ctx.run("book", print)
        try:
            return ctx.restart(dict(state) if is_copy else state)
        finally:
            state["total"] = await booking

    entries = {"start": True}, {"op": "run:book#1", "value": 500}
    with closing(Replay(workflow("w")(code), "r", 1)) as run:
        run.restore([{"at": 0, **entry} for entry in entries], new_record("running"))
        assert isinstance(run.outcome, Restart) == is_copy
        if is_copy:
            run.prepare_restart(run.outcome, (warnings := []).append)
            assert "run:book#1 has ended after the call" in warnings[0]


def test_a_default_is_not_stored_if_that_would_change_another_field():
    def migrate(order):
        return order if "id" in order else {"id": uuid.uuid4().hex, "price": order["price"] * 100}

    sent, warnings = {"price": 5}, []
    assert pin_defaults(Queue("q", schema=migrate), sent, False, warnings.append) is sent
    assert "another output each time" in warnings[0]


def test_a_future_date_that_has_passed_replays_or_blocks_with_the_reason():
    pydantic = pytest.importorskip("pydantic")

    class Reminder(pydantic.BaseModel):
        day: pydantic.FutureDate

    @workflow("w", input=Reminder)
    async def remind(ctx, reminder):
        await ctx.sleep("due", "1d")
        return reminder.day.year

    start = {"at": 0, "start": True, "value": {"day": "2001-01-01"}}
    with closing(Replay(remind, "r", 1)) as run:
        run.restore([start, {"at": 1, "op": "sleep:due#1"}], new_record("running"))
        if pydantic.VERSION.startswith("1."):
            assert "depend on the time" in run.outcome.error["message"]
        else:
            assert run.outcome.value == 2001


@pytest.mark.parametrize("second, caught", [(NonRetryable, [2]), (Cancelled, [1, 1])])
def test_except_star_still_splits_the_error_of_a_task_group(second, caught):
    async def fail(kind):
        raise kind("no")

    async def code(ctx, _):
        counts = []
        try:
            async with asyncio.TaskGroup() as group:
                for kind in NonRetryable, second:
                    group.create_task(fail(kind))
        except* NonRetryable as errors:
            counts.append(len(errors.exceptions))
        except* Cancelled as errors:
            counts.append(len(errors.exceptions))
        return counts

    assert replay(code)[0].value == caught


@pytest.mark.asyncio
async def test_a_task_group_outside_workflow_code_raises_a_plain_group():
    Replay(workflow("w")(asyncio.sleep), "r", 1).close()
    with pytest.raises(ExceptionGroup) as raised:
        async with asyncio.TaskGroup():
            raise NonRetryable("no")
    assert raised.type is ExceptionGroup


def held_at_restart(code):
    entries = {"start": True}, {"signal": "ok"}, {"signal": "ok"}, {"op": "sleep:s#1"}
    with closing(Replay(workflow("w")(code), "r", 1)) as run:
        run.restore([{"at": 0, **entry} for entry in entries], new_record("running"))
        assert isinstance(run.outcome, Restart)
        return run.operations.signals.held_by_branch


async def ask(ctx):
    return await ctx.receive("ok")


async def ask_in_group(ctx):
    async with asyncio.TaskGroup() as group:
        group.create_task(ask(ctx))


async def ask_in_gather(ctx):
    return await asyncio.gather(ask(ctx))


KEPT_BRANCHES = {
    "task": lambda ctx: asyncio.create_task(ask(ctx)),
    "group": lambda ctx: asyncio.create_task(ask_in_group(ctx)),
    "gather": lambda ctx: asyncio.create_task(ask_in_gather(ctx)),
    "race": lambda ctx: ctx.race([ctx.receive("ok"), ctx.receive("no")]),
}


@pytest.mark.parametrize("awaits", ["never", "first", "last", "gather", "wait"])
@pytest.mark.parametrize("branch", KEPT_BRANCHES.values(), ids=KEPT_BRANCHES)
def test_a_restart_reports_the_signal_of_a_branch_unless_the_code_has_awaited_it(branch, awaits):
    async def code(ctx, _):
        kept, pause = branch(ctx), ctx.sleep("s", "1s")
        if awaits == "first":
            await kept
        elif awaits == "gather":
            await asyncio.gather(kept, pause)
        elif awaits == "wait":
            await asyncio.wait([kept, pause])
        await pause
        if awaits == "last":
            await kept
        return ctx.restart()

    assert held_at_restart(code) == ("ok" if awaits == "never" else None)


@pytest.mark.parametrize("collect", [asyncio.gather, lambda *all: next(asyncio.as_completed(all))])
def test_a_restart_reports_a_signal_that_a_helper_of_asyncio_has_not_passed_on(collect):
    async def code(ctx, _):
        kept = collect(ctx.receive("ok"), ctx.receive("no"))
        await ctx.sleep("s", "1s")
        if asyncio.iscoroutine(kept):
            kept.close()
        return ctx.restart()

    assert held_at_restart(code) == "ok"


def test_a_restart_reports_neither_a_carried_signal_nor_those_of_a_handler_loop():
    async def handle(ctx):
        while True:
            await asyncio.gather(ask(ctx), ask(ctx))

    async def code(ctx, _):
        asyncio.create_task(branch(ctx))
        await ctx.sleep("s", "1s")
        return ctx.restart()

    for branch in handle, lambda ctx: ctx.receive("ok"):
        assert held_at_restart(code) is None


@pytest.mark.parametrize("join", [asyncio.gather, lambda *members: asyncio.wait(members)])
@pytest.mark.parametrize("second, held", [("ok", None), ("no", "ok")])
def test_a_restart_reports_the_signals_of_a_join_until_its_task_has_gone_on(join, second, held):
    async def handle(ctx):
        await join(ctx.receive("ok"), ctx.receive(second))
        await ctx.sleep("next", "1h")

    async def code(ctx, _):
        asyncio.create_task(handle(ctx))
        await ctx.sleep("s", "1s")
        return ctx.restart()

    assert held_at_restart(code) == held


@pytest.mark.parametrize("other_futures", range(8))
def test_the_results_of_wait_are_in_the_order_of_their_creation(other_futures):
    async def code(ctx, _):
        for _ in range(other_futures):
            asyncio.get_running_loop().create_future()
        done, _ = await asyncio.wait([ctx.receive("go") for _ in range(4)])
        return [each.result().value for each in [*done, done.pop()]]

    signals = ({"signal": "go", "value": value} for value in range(4))
    assert replay(code, *signals)[0].value == [0, 1, 2, 3, 0]


@pytest.mark.parametrize("count", [4, 7, 20])
def test_the_results_of_a_wait_that_an_older_sdk_has_acted_on_keep_their_order(count):
    async def code(ctx, _):
        for _ in range(count * 3):
            asyncio.get_running_loop().create_future()
        receives = [ctx.receive("go") for _ in range(count)]
        done, _ = await asyncio.wait(receives)
        assert list(done) == list({each for each in set(receives)})
        await ctx.sleep("s", "1h")

    entries = {"start": True}, *[{"signal": "go"}] * count
    record = {**new_record("running"), "pending": {"sleep:s#1": {"since": 0}}}
    with closing(Replay(workflow("w")(code), "r", 1)) as run:
        run.restore([{"at": 0, **entry} for entry in entries], record)
        assert run.outcome is None


def test_a_restart_that_the_code_does_not_return_blocks_the_run():
    async def code(ctx, _):
        ctx.restart()

    assert "write return ctx.restart()" in replay(code)[0].error["message"]


def test_a_wait_that_outlasts_a_cancellation_blocks_the_run_with_that_reason():
    async def code(ctx, _):
        asyncio.create_task(ask(ctx))
        await asyncio.Event().wait()

    assert "the run was cancelled" in replay(code, {"cancel": True})[0].error["message"]


def test_a_new_timeout_for_a_receive_without_one_blocks_the_run():
    async def code(ctx, _):
        await ctx.receive("go")

    assert replay(code, {"op": "receive:go#1"})[0].error["code"] == "mismatch"


@pytest.mark.parametrize("result", [{}, {"error": {"code": "error", "message": "down"}}])
def test_an_unreturned_restart_blocks_the_run_after_an_operation_unless_that_has_failed(result):
    async def code(ctx, _):
        ctx.restart()
        with suppress(StepFailed):
            await ctx.run("unlock", print)

    error = replay(code, {"op": "run:unlock#1", **result})[0].error
    assert error is None if result else "write return ctx.restart()" in error["message"]


@pytest.mark.parametrize("is_copy", [False, True])
def test_a_signal_after_the_call_of_restart_blocks_the_run_or_is_reported_for_a_copy(is_copy):
    async def code(ctx, _):
        state = {"total": 0}
        ctx.receive("usage").add_done_callback(lambda _: state.update(total=1))
        try:
            return ctx.restart(dict(state) if is_copy else state)
        finally:
            await ctx.sleep("release", "1s")

    entries = {"start": True}, {"signal": "usage"}, {"op": "sleep:release#1"}
    with closing(Replay(workflow("w")(code), "r", 1)) as run:
        run.restore([{"at": 0, **entry} for entry in entries], new_record("running"))
        assert (isinstance(run.outcome, Restart), run.signal_after_restart) == (is_copy, "usage")
