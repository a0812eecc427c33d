"""The decisions of the inbox and the outbox, without a database."""

from contextlib import nullcontext
from datetime import UTC, datetime
from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock, Mock

import pytest

from queen_sdk import QueenError, RetryAfter
from queen_sdk.inbox_scope import FunctionInput, dead_letter_steps
from queen_sdk.postgres import DatabaseError, outbox
from queen_sdk.postgres.commit_check import CommitCheck
from queen_sdk.postgres.driver import execute, has_several_engines, is_asynchronous
from queen_sdk.postgres.failures import explain, outage_delay_ms
from queen_sdk.postgres.inbox import timeout_ms
from queen_sdk.postgres.inbox_claim import Claim, judge, undone_keys
from queen_sdk.postgres.inbox_step import claim_of
from queen_sdk.postgres.inbox_table import InboxTable
from queen_sdk.postgres.inbox_upkeep import InboxUpkeep
from queen_sdk.postgres.schema import Schema
from queen_sdk.postgres.second_connection import find_connect
from queen_sdk.runtime.blocking import run_to_end
from queen_sdk.worker.step import BaseStep

CLAIM = Claim("id", False, "work", "place", "mark", "step", (("set", "whole"),))


def test_the_stored_keys_decide_the_verdict():
    for keys, changes, verdict in [
        ("", {}, "new"),
        ("id work", {}, "redelivery"),
        ("work", {}, "repeat"),
        ("work", {"has_returned": True}, "conflict"),
        ("work", {"has_returned": True, "is_undo": True}, "repeat"),
        ("step", {}, "conflict"),
        ("step", {"has_consent": True}, "override"),
        ("set", {}, "conflict"),
        ("place", {}, "unverified"),
        ("place", {"has_returned": True}, "conflict"),
        ("place mark", {}, "conflict"),
        ("place", {"has_tenant": True}, "unverified"),
        ("place mark", {"has_tenant": True}, "new"),
        ("place mark set whole", {}, "new"),
    ]:
        assert judge(CLAIM._replace(**changes), dict.fromkeys(keys.split())) == verdict, keys
    assert undone_keys(CLAIM, {}, False) == []
    assert undone_keys(CLAIM, {"id": ""}, True) == ["id", "work"]
    assert undone_keys(CLAIM, {"id": ""}, False) == ["id", "work", "place", "mark", "step"]


def test_a_functions_input_decides_whether_it_is_the_same_work():
    for key, row, has_distinct_names, verdict in [
        ("id", "x x h", False, "redelivery"),
        ("id", "x s x", False, "unverified"),
        ("id", "i x x", False, "conflict"),
        ("id", "i s h", True, "unverified"),
        ("place", "x s h", True, "conflict"),
        ("other", "x x x", False, "new"),
    ]:
        claim = CLAIM._replace(input_key="in", input=FunctionInput(*"ish", has_distinct_names))
        assert judge(claim, {key: "", "in": f'"{row}"'}) == verdict, row


def test_a_hook_has_keys_of_its_own_unless_it_undoes_the_handler():
    handler, hook = (Mock(key="id", _consumer="g") for _ in range(2))
    dead_letter_steps.add(hook)
    for step, key, undo, expected in [
        (handler, "a/b", False, "g=a%2Fb/n"),
        (hook, None, False, "id:dead-letter/n"),
        (hook, None, True, "id/n"),
    ]:
        assert claim_of(step, "n", key, undo, 1) == Claim(expected, is_undo=undo)


def test_without_a_timeline_and_an_epoch_a_claim_belongs_to_its_lease():
    def epoch_key(lease_id):
        message = Mock(id="m", offset=0, raw={"leaseId": lease_id}, replay_of=None)
        message.created_at = datetime.now(UTC)
        step = Mock(key="id", _consumer="g", _message=message, _delivered=message)
        step.__class__ = BaseStep
        return claim_of(step, "n", "key", False, 1).epoch_key

    assert epoch_key("a") == epoch_key("a") != epoch_key("b")


@pytest.mark.parametrize(
    "create, valid, invalid",
    [
        (lambda name: Schema(name, ""), "s" * 63, "é" * 32),
        (lambda name: Schema(name, ""), "s", ""),
        (lambda duration: timeout_ms(duration, "timeout"), "24d", "2073600001ms"),
        (lambda duration: timeout_ms(duration, "timeout"), "1ms", "0ms"),
        (lambda name: claim_of(Mock(key="id"), name, None, False, 1), "n" * 200, "n" * 201),
        (
            lambda key: claim_of(Mock(key="id", _consumer=""), "", key, False, 1),
            "k" * 255,
            "k" * 256,
        ),
        (lambda key: claim_of(Mock(key="id", _consumer=""), "", key, False, 1), 0, ""),
        (lambda undo: claim_of(Mock(key="id"), "", None, undo, 1), False, True),
    ],
)
def test_an_argument_is_valid_up_to_its_bound(create, valid, invalid):
    create(valid)
    with pytest.raises((ValueError, TypeError)):
        create(invalid)


def test_errors_of_the_database_and_other_schema_versions_name_their_fix():
    for states, code in [
        ("3F000 42P01 42703 42883", "database_schema_missing"),
        ("42501", "database_privileges"),
        ("25006", "database_read_only"),
        ("23505", None),
    ]:
        for state in states.split():
            wrapper = Exception()
            wrapper.__cause__ = type("DriverError", (Exception,), {"pgcode": state})()
            assert getattr(explain(wrapper, "s", ""), "code", None) == code
    schema = Schema('a"%', "")
    assert schema.identifier == '"a""%%"'
    for row, fix in (None, "missing"), ([0], "queenctl"), ([2], "upgrade"):
        schema.first_row = AsyncMock(return_value=row)
        with pytest.raises(DatabaseError, match=fix):
            run_to_end(schema.select_verified(None, "1"))


def test_only_verdicts_that_need_attention_are_logged_and_only_repeats_are_counted():
    for verdict, changes, expected in [
        ("new", {"has_job_name": True}, (0, 0)),
        ("new", {"is_old": True}, (1, 0)),
        ("new", {"is_old": True, "is_replay": True}, (2, 0)),
        ("redelivery", {"is_old": True}, (0, 0)),
        ("redelivery", {"is_replay": True}, (2, 0)),
        ("redelivery", {"has_job_name": True}, (2, 0)),
        ("repeat", {}, (2, 2)),
        ("unverified", {}, (2, 2)),
    ]:
        upkeep = InboxUpkeep(Mock())
        for _ in range(2):
            upkeep.report(CLAIM._replace(**changes), verdict)
        assert (upkeep.logger.warning.call_count, upkeep.skipped) == expected, verdict


def test_retries_slow_down_during_an_outage_and_pruning_is_paced(monkeypatch):
    clock = Fake(monotonic=lambda: clock.now)
    monkeypatch.setattr("queen_sdk.postgres.inbox_upkeep.time", clock)
    upkeep, prune = InboxUpkeep(Mock()), AsyncMock(side_effect=[1000, 999, 0])
    for clock.now, is_first in (0, True), (10, False), (10, True):
        delays = upkeep.retry_later("down").delay_ms, upkeep.retry_check_later("down").delay_ms
        assert [delay == 1000 for delay in delays] == [is_first] * 2
        if not is_first:
            upkeep.after_check()
            run_to_end(upkeep.after_success(prune))
    for clock.now, calls in (10, 2), (69, 2), (70, 3):
        run_to_end(upkeep.after_success(prune))
        assert prune.call_count == calls
    assert [outage_delay_ms(99, random) for random in (0, 1)] == [30_000, 24_000]


def test_a_step_fails_unless_its_transaction_is_known_to_have_committed():
    for outcome, has_written, expectation in [
        (True, True, nullcontext()),
        (False, False, nullcontext()),
        (False, True, pytest.raises(QueenError, match="has not committed")),
        (OSError(), True, pytest.raises(RetryAfter, match="could not check")),
    ]:
        table, extend = Fake(has_committed=AsyncMock(side_effect=[outcome])), Mock()
        check = CommitCheck(table, InboxUpkeep(Mock()), 1, CLAIM, "new", has_written)
        with expectation:
            run_to_end(check.start(None, nullcontext, False, extend, 7)())
        assert [call.args for call in extend.call_args_list] == [(7,)] * has_written


def test_a_check_borrows_a_connection_that_is_not_the_applications():
    for pool, lends in ("QueuePool", True), ("StaticPool", False), ("SingletonThreadPool", False):
        engine = Fake(pool=type(pool, (), {"_timeout": 7})(), connect=print)
        found = find_connect(Fake(begin_nested=print, engine=engine))
        assert (found and found.timeout_seconds) == (7 if lends else None)


def connection(*rows):
    """A blocking connection whose statements return these rows."""
    cursor = Mock(fetchone=Mock(side_effect=rows))
    return Fake(cursor=lambda: cursor)


def test_each_driver_gets_its_placeholders_and_returns_a_tuple():
    asyncpg = Fake(fetchrow=AsyncMock(return_value=[1]), is_in_transaction=print)
    plain = connection({"column": 1})
    for sql in asyncpg, plain:
        assert run_to_end(execute(sql, "%s, %s", "a", "b", fetch=True)) == (1,)
        assert is_asynchronous(sql, "test") == (sql is asyncpg)
    asyncpg.fetchrow.assert_called_once_with("$1, $2", "a", "b")
    assert plain.cursor().close.called
    for engines, twophase, expected in (
        ("aa", False, False),
        ("ab", False, True),
        ("ab", True, False),
    ):
        binds = {index: Mock(engine=engine) for index, engine in enumerate(engines)}
        session = Fake(begin_nested=print, get_bind=print, binds=binds, twophase=twophase)
        assert has_several_engines(session) == expected


def test_an_outbox_sends_its_options_and_is_strict_about_transactions():
    sql = connection(["7 1"], [1, "uid"], ["8 1"], [1, None])
    push = outbox(sql).push
    options = dict(partition=0, headers={"h": "v"}, transaction_id="t", serialize=True, delay="2s")
    assert push("q", 1, **options) == "uid"
    values = sql.cursor().execute.call_args.args[1]
    assert values == ("7", "1", "q", "1", "0", '{"h":"v"}', "t", "True", "2000", None)
    with pytest.raises(QueenError, match="needs an open transaction"):
        push("q", 1)
    with pytest.raises(TypeError, match="wrap the push in a transaction"):
        outbox(sql, strict=False)


def test_an_inbox_stores_a_bounded_result_in_a_transaction_that_is_still_open():
    def once(claimed, stored=None, size=1):
        sql, apply = connection([claimed], stored), AsyncMock(return_value=b"1" * size)
        return run_to_end(InboxTable("s", 1, 1).once(sql, 1, Claim("id"), apply))

    new = b'[["id",true,null]]'
    assert once(new, ["on"], 65_536)[1] == "new"
    assert once(b'[["id",false,"5"]]') == (b"5", "redelivery")
    for code, *arguments in [
        ("inbox_result_too_large", new, ["on"], 65_537),
        ("inbox_ended_early", new),
        ("inbox_ended_early", b'[["id",false,null]]'),
        ("inbox_no_transaction", b"[]"),
    ]:
        with pytest.raises(QueenError) as raised:
            once(*arguments)
        assert raised.value.code == code
