"""What workflow code sees and requests for a given journal."""

import asyncio
from contextlib import ExitStack, closing
from datetime import datetime, timezone

import pytest

from queen_sdk.workflows.define import declare_workflow, workflow
from queen_sdk.workflows.errors import Cancelled, StepFailed
from queen_sdk.workflows.formats import new_record
from queen_sdk.workflows.numbering import NumberingDigest
from queen_sdk.workflows.replay import Replay
from queen_sdk.workflows.run_inputs import RunInputs
from queen_sdk.workflows.run_trail import operation_trail

ERROR = {"code": "error", "message": "text"}


def timed(*entries):
    return [{"at": 1000, **entry} for entry in entries]


@pytest.fixture
def restore():
    def restored(code, *entries, **fields):
        replay = stack.enter_context(closing(Replay(workflow("w")(code), "r", 1)))
        replay.restore(timed({"start": True}, *entries), {**new_record("running"), **fields})
        return replay

    with ExitStack() as stack:
        yield restored


def test_a_map_reserves_its_ids_and_refills_in_any_order_of_completion(restore):
    async def code(ctx, _):
        ctx.run("f", print)
        items = ctx.map("f", "abc", print, concurrency=2)
        ctx.run("f", print)
        try:
            await items
        except Cancelled as error:
            return list(error.completed.items())

    replay = restore(code)
    assert list(replay.operations.open) == [f"run:f#{n}" for n in (1, 2, 3, 5)]
    replay.deliver(timed({"op": "run:f#3", "error": ERROR}))
    assert replay.operations.open["run:f#4"].before == ("c",)
    late = {"op": "run:f#2", "value": "A", "late": True}
    replay.deliver(timed({"op": "run:f#4", "value": "C"}, late, {"cancel": True, "spares": True}))
    assert replay.outcome.value == [[0, "A"], [2, "C"]]


@pytest.mark.parametrize("succeeded", ["", "b", "ab"])
def test_a_group_has_the_message_of_its_member_and_the_successes_of_one_map(restore, succeeded):
    async def book(ctx, name):
        await ctx.map(name, "xy", print)

    async def code(ctx, _):
        try:
            async with asyncio.TaskGroup() as group:
                for name in "ab":
                    group.create_task(book(ctx, name))
        except Cancelled as error:
            return [str(error), *error.completed.values()]

    replay = restore(code, *({"op": f"run:{name}#2", "value": name} for name in succeeded))
    replay.deliver(timed({"cancel": True, "spares": True}))
    if succeeded == "ab":
        assert "several maps" in replay.outcome.error["message"]
    else:
        assert replay.outcome.value == ["the run was cancelled", *succeeded]


def test_a_retry_drops_only_failures_from_its_position_and_renews_the_earliest_deadline(restore):
    async def code(ctx, _):
        with pytest.raises(StepFailed):
            await ctx.run("f", print)
        await ctx.race([ctx.sleep("s", "9s"), ctx.run("f", print), ctx.sleep("s", "2s")])

    failures = [{"op": f"run:f#{n}", "error": ERROR} for n in (1, 2)]
    failed = restore(code, *failures)
    assert failed.failures.plan_retry("run:f#2") == {"retry": ["run:f#2"], "retryFrom": 2}
    assert [bool(failed.retry_obstacle(f"run:f#{n}")) for n in (1, 2)] == [True, False]
    operations = restore(
        code, *failures, {"at": 50_000, "retry": ["run:f#2"], "retryFrom": 2}
    ).operations
    assert list(operations.open) == ["sleep:s#1", "run:f#2", "sleep:s#2"]
    assert operations.open["run:f#2"].deadline.until == 52_000
    assert operations.extended_until("sleep:s#1") == 59_000
    assert operations.find_deadline("run:f#2", ["sleep:s#2"]) == "sleep:s#2"


def test_a_retry_is_refused_after_a_reply_or_beside_a_child(restore):
    async def replies(ctx, _):
        request = await ctx.receive("s")
        try:
            await ctx.run("f", print)
        finally:
            request.reject("é" * 513)
            request.reply(1)

    async def calls(ctx, _):
        ctx.call("c", declare_workflow("c"), None)
        await ctx.run("f", print)

    failure = {"op": "run:f#1", "error": ERROR}
    replay = restore(replies, {"signal": "s", "replyTo": "k"}, failure)
    assert replay.requests.replies == [("k", {"rejected": "é" * 512}, 1)]
    assert [replay.requests.is_in_progress("k", {"replied": n}) for n in (0, 1)] == [True, False]
    assert "answered" in replay.retry_obstacle("run:f#1")
    assert "open child" in restore(calls, failure).retry_obstacle("run:f#1")


def test_a_retry_refuses_the_requests_that_the_code_had_not_received(restore):
    async def code(ctx, _):
        await ctx.receive("a")
        await ctx.run("f", print)
        await ctx.receive("a")

    entries = [
        *({"signal": "a", "replyTo": key} for key in "xyz"),
        {"op": "run:f#1", "error": ERROR},
    ]
    failed = restore(code, *entries)
    unconsumed = failed.operations.signals.unconsumed
    assert [each["replyTo"] for each in failed.requests.held(unconsumed)] == ["x"]
    assert failed.requests.positions_of(unconsumed) == [2, 3]
    retry = {"retry": ["run:f#1"], "retryFrom": 4, "endedRequests": [2, 3]}
    replay = restore(code, *entries, retry, {"op": "run:f#1"})
    assert replay.requests.replies == [("y", {"ended": True}, 2), ("z", {"ended": True}, 3)]
    assert list(replay.operations.open) == ["receive:a#2"]


def test_the_loser_of_a_race_returns_its_signal_to_its_place(restore):
    async def code(ctx, _):
        rivals = ctx.receive("b"), ctx.receive("a")
        await ctx.sleep("s", "1s")
        winner = await ctx.race(rivals)
        return [winner.index, *[(await ctx.receive(["c", "b"])).value for _ in range(3)]]

    signals = ({"signal": name, "value": number} for number, name in enumerate("acbc"))
    assert restore(code, *signals, {"op": "sleep:s#1"}).outcome.value == [1, 1, 2, 3]


def test_each_operation_gets_its_options_and_the_time_of_the_latest_entry(restore):
    async def code(ctx, _):
        await ctx.receive("go")
        ctx.set_progress([ctx.now().timestamp(), ctx.should_restart])
        ctx.sleep_until("s", datetime.fromtimestamp(7.5, timezone.utc), cancellable=False)
        ctx.receive(["a", "b"], timeout="0s", cancellable=False)
        ctx.map("m", [0], print, attempts=2, backoff="3s", timeout="4s", cancellable=False)
        await asyncio.gather(ctx.sleep("s", "1s"), return_exceptions=True)

    replay = restore(code, {"signal": "other", "shouldRestart": True}, {"signal": "go", "at": 2500})
    date, receive, item, sleep = replay.operations.open.values()
    assert (date.until, receive.until, sleep.until) == (7500, 2500, 3500)
    assert (item.policy.attempts, item.policy.backoff.initial) == (2, "3s")
    assert (item.policy.timeout_ms, replay.progress) == (4000, ([2.5, True],))
    replay.deliver(timed({"cancel": True, "spares": True}))
    assert list(replay.operations.open) == ["sleep:s#1", "receive:a|b#1", "run:m#1"]


@pytest.mark.parametrize(
    "fields, answers, adopted",
    [
        ({}, [False, False, True], [["p", 2, 0]]),
        ({"pending": {"sleep:s#3": {}}}, [False, False, False], []),
        ({"patches": [["p", 1, 0]]}, [False, True, True], [["p", 1, 0]]),
        ({"patches": [["p", 1]]}, [False, True, True], [["p", 1]]),
        ({"status": "blocked", "blockedAt": 1}, [False, True, True], [["p", 1, 0]]),
    ],
)
def test_a_loop_adopts_a_patch_at_the_first_new_entry(restore, fields, answers, adopted):
    async def code(ctx, _):
        while True:
            seen.append(ctx.patched("p"))
            await ctx.sleep("s", "1s")

    seen = []
    replay = restore(code, {"op": "sleep:s#1"}, {"op": "sleep:s#2"}, **fields)
    assert (seen, replay.patches.adopted) == (answers, adopted)


@pytest.mark.parametrize(
    "call, accepted",
    [
        (lambda ctx: ctx.map("m", [], print, concurrency=128), True),
        (lambda ctx: ctx.map("m", [], print, concurrency=129), False),
        (lambda ctx: ctx.map("m", [], print, concurrency=0), False),
        (lambda ctx: ctx.map("m", frozenset(), print), False),
        (lambda ctx: ctx.receive({"a"}), False),
        (lambda ctx: ctx.receive(["a" * 100, "b"]), True),
        (lambda ctx: ctx.receive(["a", "b|c"]), False),
        (lambda ctx: ctx.run("f" * 101, print), False),
        (lambda ctx: ctx.race([ctx.sleep("s", "1s"), 1]), False),
        (lambda ctx: ctx.set_progress("x" * 4094), True),
        (lambda ctx: ctx.set_progress("x" * 4095), False),
        (lambda ctx: [ctx.patched(str(n % 50)) for n in range(51)], True),
        (lambda ctx: [ctx.patched(str(n)) for n in range(51)], False),
    ],
)
def test_a_call_beyond_a_limit_raises_in_the_code(restore, call, accepted):
    async def code(ctx, _):
        call(ctx)

    assert (restore(code).exception is None) == accepted


def test_an_unrecorded_order_lies_between_the_stored_position_and_the_first_new_one():
    numbering = NumberingDigest()
    for position in 3, 5:
        numbering.note_variation(position)
    cases = (None, 4), (None, 3), ({"position": 2}, 4), ({"position": 3}, 4)
    assert [numbering.is_unrecorded(*case) for case in cases] == [True, False, True, False]


def test_the_digest_of_a_runs_inputs_covers_every_signal_up_to_its_count():
    def digest(input, *signals):
        entries = [{"signal": name, "value": value} for name, value in signals]
        return RunInputs(input, [*entries, {"signal": "later"}]).digest(len(signals))

    cases = [(0, "a1", "b2"), (1, "a1", "b2"), (0, "a2", "b2"), (0, "a1", "c2"), (0, "a1"), (0,)]
    assert len({digest(*case) for case in cases}) == len(cases)


def test_a_repeated_name_or_a_restart_counts_as_a_return():
    cases = ("u", "run:f#1"), ("u", "run:f#11"), ("u.1", "run:f#1")
    assert [len(operation_trail(("a",), *case)) for case in cases] == [1, 2, 2]
