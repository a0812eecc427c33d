"""The transactions of the inbox and the outbox, on scripted pools and tables."""

import asyncio
import socket
import time
from contextlib import nullcontext
from contextvars import ContextVar
from datetime import datetime, timezone
from decimal import Decimal
from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock, Mock

import pytest

from queen_sdk import Aborted, AbortSignal, QueenError, Queue, RetryAfter
from queen_sdk.inbox_scope import FunctionInput
from queen_sdk.postgres import AsyncInbox, DatabaseError, Inbox, TransactionInbox, outbox
from queen_sdk.postgres import driver, inbox, inbox_step, second_connection
from queen_sdk.postgres.commit_check import CommitCheck
from queen_sdk.postgres.connections import Connections
from queen_sdk.postgres.failures import sql_state
from queen_sdk.postgres.inbox_call import InboxCall
from queen_sdk.postgres.inbox_claim import Claim, judge, with_identity
from queen_sdk.postgres.inbox_table import InboxTable
from queen_sdk.postgres.schema import Schema
from queen_sdk.runtime.blocking import run_to_end
from queen_sdk.worker.step import BaseStep


def sql_error(state):
    return type("DriverError", (Exception,), {"sqlstate": state})()


def new_step():
    return Mock(key="id", signal=AbortSignal(), state=None)


@pytest.fixture
def pooled():
    """Creates connections in a transaction status."""
    with socket.socket() as unused:
        yield lambda status="IDLE": Mock(
            fileno=unused.fileno,
            closed=False,
            transaction=nullcontext,
            info=Fake(transaction_status=Fake(name=status)),
        )


def transact(connections, work, signal=None):
    pool = Mock(max_size=2, getconn=Mock(side_effect=connections))
    try:
        return run_to_end(Connections(pool, 3600).transaction(work, signal or AbortSignal()))
    except Exception as error:
        return type(error)
    finally:
        assert [call.args[0] for call in pool.putconn.call_args_list] == connections


def test_every_broken_connection_of_a_pool_is_replaced_before_the_work_begins(pooled):
    for last, expected in ("IDLE", 5), ("INTRANS", DatabaseError):
        connections = [pooled("INTRANS"), pooled("UNKNOWN"), pooled(last)]
        assert transact(connections, AsyncMock(return_value=5)) == expected
        assert [each.close.called for each in connections] == [True, True, last != "IDLE"]


def test_only_an_error_of_the_application_leaves_its_connection_open(pooled):
    for error, closed, expected in [
        (KeyError(), False, KeyError),
        (KeyError(), True, DatabaseError),
        (sql_error("53100"), False, DatabaseError),
        (DatabaseError("read-only"), False, DatabaseError),
    ]:
        connection, work = pooled(), AsyncMock(side_effect=error)
        connection.closed = closed
        assert (transact([connection], work), work.call_count) == (expected, 1)
        assert connection.close.called == (expected is DatabaseError)
    connection, signal = pooled(), AbortSignal()
    transact([connection], AsyncMock(side_effect=lambda _: signal.abort()), signal)
    assert connection.close.called and transact([], None, signal) is Aborted


def test_an_inbox_reruns_only_conflicts_and_at_most_five_times(monkeypatch):
    monkeypatch.setattr(inbox, "time", clock := Mock())
    monkeypatch.setattr(inbox, "random", Fake(random=lambda: 1))
    deadlock, done = sql_error("40P01"), (b"1.5", "repeat")
    for script, expectation, reruns in [
        ([sql_error("40001"), *[deadlock] * 4, done, OSError()], nullcontext(), 5),
        ([deadlock] * 6, pytest.raises(type(deadlock)), 5),
        ([KeyError()], pytest.raises(KeyError), 0),
        ([DatabaseError("down")], pytest.raises(RetryAfter, match="down"), 0),
    ]:
        clock.reset_mock()
        subject, step = Inbox(Mock(), decimals=True, logger=Mock()), new_step()
        subject._run = AsyncMock(side_effect=script)
        with expectation:
            result = subject.transaction(step, print, isolation="serializable")
            assert (type(result), subject.skipped) == (Decimal, 1)
            assert subject._run.call_args.args[1] == "read committed"
        pauses = [call.args[0] for call in clock.sleep.call_args_list]
        assert pauses == [0.01, 0.02, 0.04, 0.08, 0.16][:reruns]
        with pytest.raises(QueenError, match="its own name"):
            subject.transaction(step, print)


@pytest.mark.parametrize("phase", ["claim", "function", "commit"])
def test_a_cancelled_call_fails_its_step_only_during_the_commit(phase):
    async def cancel() -> None:
        raise asyncio.CancelledError

    async def handle() -> None:
        call = InboxCall(step, "key", True, upkeep)
        call.is_committing = phase == "commit"
        with pytest.raises(asyncio.CancelledError), call.required_at_end():
            await (call.apply(cancel) if phase == "function" else cancel())
        await checks["key"]()

    upkeep, checks = Mock(), {}
    staging = Fake(inbox_checks=checks, inbox_failures={}, inbox_errors={})
    step = Mock(BaseStep, state=None, _staging=staging)
    with pytest.raises(DatabaseError) if phase == "commit" else nullcontext():
        asyncio.run(handle())
    assert upkeep.report_ignored.called == (phase == "claim")


def test_a_call_that_is_cancelled_while_it_prunes_fails_its_step():
    async def handle() -> None:
        with pytest.raises(asyncio.CancelledError):
            await subject.transaction(step, AsyncMock(), key="order")
        [check] = checks.values()
        await check()

    subject, checks = AsyncInbox(Mock(getconn=AsyncMock()), logger=Mock()), {}
    subject._table = Mock(keep_ms=1, once=AsyncMock(return_value=(b"1", "new")))
    subject._run = lambda work, *_: work(Mock(), 1)
    subject._prune = AsyncMock(side_effect=asyncio.CancelledError)
    staging = Mock(inbox_checks=checks, inbox_failures={})
    step = Mock(BaseStep, signal=AbortSignal(), state=None, _staging=staging, _delivered=None)
    step._message = Fake(raw={})
    step._consumer = "group"
    with pytest.raises(DatabaseError):
        asyncio.run(handle())


def test_an_inbox_applies_its_options_and_its_check_changes_nothing():
    subject = Inbox(Mock(), keep="2s", idle_timeout="3s", connect_timeout="4s", schema="s")
    table = subject._table
    assert (table.keep_ms, table._idle_timeout_ms, table._table) == (2000, 3000, '"s".inbox')
    assert subject._connections._timeout_seconds == 4
    cursor, subject._table = Mock(), AsyncMock(keep_ms=1)
    subject._table.once.return_value = b"1", "new"
    subject._connections.transaction = lambda work, _: work(Fake(cursor=lambda: cursor))
    subject.check()
    subject.transaction(new_step(), print, isolation="repeatable read")
    endings = [call.args[0].split(" LEVEL ")[-1] for call in cursor.execute.call_args_list]
    check = ["read committed", "SAVEPOINT queen_check", "ROLLBACK TO queen_check"]
    assert endings == [*check, "repeatable read", "read committed"]
    assert [call.args[1] for call in subject._table.prune.call_args_list] == [0, 1000]
    for text, call in [
        ("isolation must", lambda: subject.transaction(new_step(), print, isolation="none")),
        ("needs a ConnectionPool", lambda: AsyncInbox(Mock())),
        ("needs a pool", lambda: Inbox(Fake(getconn=print))),
        ("needs a pool", lambda: Inbox(Fake(connection=print))),
        ("handler's step", lambda: subject.transaction(Mock(key=1), print)),
        ("plain function", lambda: run_to_end(inbox_step.call_without_staging(0, AsyncMock(), 0))),
        ("plain function", lambda: run_to_end(inbox_step.call_without_staging(0, int, True))),
    ]:
        with pytest.raises((TypeError, ValueError), match=text):
            call()


def test_once_may_reuse_its_name_only_after_a_rollback_and_raises_after_an_abort():
    subject, step, sql = TransactionInbox(decimals=True), new_step(), Fake(cursor=print)
    table = subject._table = AsyncMock(keep_ms=1)
    table.prepare.side_effect = [1, 2, 3, 4, DatabaseError("down")]
    table.once.return_value, table.has_rolled_back.side_effect = (b"1.5", "new"), [True, False]
    assert [type(subject.once(step, sql, print)) for _ in range(2)] == [Decimal] * 2
    with pytest.raises(QueenError, match="its own name"):
        subject.once(step, sql, print)
    assert [call.args[1] for call in table.has_rolled_back.call_args_list] == [1, 2]
    step.signal.abort()
    for error in Aborted, RetryAfter:
        with pytest.raises(error):
            subject.once(step, sql, print, name="other")


def test_a_delivery_says_whether_its_claim_is_old_owned_or_has_consent(monkeypatch):
    monkeypatch.setattr(inbox_step, "_keys_of", lambda *_: Claim("id", work="work"))
    now, old = (f"{int(time.time() - age) * 1000:012x}" for age in (0, 7200))
    due_now = {"createdAt": datetime.now(timezone.utc).isoformat()}
    for original, entered, conflict, group, hook, expected in [
        (now, {}, True, "g", print, (False, True, True)),
        (old, {}, True, "other", None, (True, False, False)),
        ("", {}, False, "g", None, (False, False, False)),
        (old, due_now, False, "g", None, (False, False, False)),
        (now, {"createdAt": "2020-01-01T00:00:00.000000Z"}, False, "g", None, (True, False, False)),
    ]:
        replay = {"messageId": original and f"{original[:8]}-{original[8:]}-7"}
        replay |= {"inboxConflict": conflict, "consumerGroup": group, **entered}
        step = Mock(BaseStep, key="id", _group="g", _staging=Mock(has_job_name=True))
        step._context = Fake(options=Fake(on_dead_letter=hook))
        step._delivered = Fake(id="copy", replay_of=replay, created_at=datetime.now(timezone.utc))
        step._delivered.raw, step._delivered.offset = {"leaseId": "lease", "timeline": "0"}, 0
        claim = inbox_step.claim_of(step, "", None, False, 3_600_000)
        assert (claim.is_old, claim.has_consent, bool(claim.owner_key)) == expected
        assert claim.is_replay and claim.has_job_name


def test_each_enclosing_output_set_has_keys_and_any_changed_one_is_a_conflict():
    member = Fake(origin="f", family="f", path="abcde", occurrence="1")
    claim = with_identity(Claim("id"), member, "content", str.upper)
    assert claim.sets == (("F#A", "F#A=B"), ("F#C", "F#C=D")) and claim.work.startswith("F#C=")
    assert (claim.place, claim.place_mark, claim.step_mark) == ("F", "F#0", "")
    assert judge(claim, dict.fromkeys(["F#A", "F#A=B", "F#C"])) == "conflict"
    single = Fake(origin="o", family="f", path="abcde", occurrence="")
    claim = with_identity(Claim("id"), single, "content", str.upper)
    assert (claim.place_mark, claim.step_mark, claim.work[:4]) == ("O#", "F#E", "F#E=")


@pytest.mark.parametrize("awaits", [False, True])
def test_a_lease_is_confirmed_outside_the_context_of_the_handler(awaits):
    user, step = ContextVar("user", default=None), Mock()
    user.set("customer")
    keeper = step._context.session.keeper
    keeper.extend = lambda *_: {"success": user.get() is None, "partitionIds": ["p"]}
    message = Fake(raw={"leaseId": "l"}, partition_id="p")
    asyncio.run(inbox_step._confirm_lease(step, message, awaits))


def test_a_live_lease_is_not_confirmed_for_a_handler_that_has_ended():
    step, message = Mock(), Fake(raw={"leaseId": "l"}, partition_id="p")
    step._context.session.keeper.extend.return_value = {"success": True, "partitionIds": ["p"]}
    step._staging.check_running.side_effect = QueenError("the handler has ended", "step_ended")
    with pytest.raises(RetryAfter, match="the handler has ended"):
        run_to_end(inbox_step._confirm_lease(step, message, False))


def test_each_verdict_stores_and_releases_its_own_keys():
    claim = Claim("id", False, "work", "place", "mark", "step", (("set", "whole"),))
    claim = claim._replace(owner_key="owner", owner="me", destination="g")
    record = {"undo": "[]"}
    undo, consent = {"is_undo": True, "undo_key": "undo"}, {"has_consent": True}
    unused = {"place", "mark", "step", "set", "whole"}
    everything = {"id", "work", "owner", *unused}
    first = {"id": "1", "work": "1", "place": "1", "owner": "me"}
    function = {"input_key": "in", "input": FunctionInput(*"ish", False)}
    epoch = undo | {"epoch_key": "epoch"}
    for stored, changes, verdict, written, released in [
        ({}, {}, "new", first, set()),
        ({}, function, "new", first | {"in": '"i s h"'}, set()),
        ({"work": "2", "owner": "you"}, {}, "repeat", {"id": "2", "owner": "null"}, unused),
        ({"id": "2", "work": "3", "owner": "me"}, {}, "redelivery", {}, unused),
        (
            {"step": ""},
            consent,
            "override",
            {"id": "1", "work": "1", "override#work": '"queen-output g"', "owner": "[me]"},
            unused - {"step"} | {"owner"},
        ),
        ({}, undo, "unapplied", record, everything),
        ({"id": "2", "owner": "you"}, undo, "shared", record, everything - {"id", "owner"}),
        (first, epoch, "rewound", record, everything - first.keys() | {"epoch"}),
        (first | {"epoch": "null"}, epoch, "undone", {"id": "1"}, everything | {"override#work"}),
        (
            first | {"owner": "[me]", "epoch": "null"},
            epoch,
            "undone",
            {"id": "1"},
            everything - {"place"} | {"override#work"},
        ),
    ]:
        table, apply = InboxTable("s", 1, 1), AsyncMock(return_value=b"1")
        table._claim, table._schema = AsyncMock(return_value=stored), AsyncMock()
        table._schema.first_row.return_value = None
        table._upsert_undo = AsyncMock(return_value=None)
        table._store, table._release, table._prolong = AsyncMock(), AsyncMock(), AsyncMock()
        assert run_to_end(table.once(None, 1, claim._replace(**changes), apply))[1] == verdict
        stores = [call.args for call in table._store.call_args_list]
        assert {key: args[4].decode() for args in stores for key in args[2]} == written
        assert {key for call in table._release.call_args_list for key in call.args[1]} == released
        assert apply.called == (verdict in ("new", "override", "undone"))
        prolonged = [call.args[2] for call in table._prolong.call_args_list]
        assert prolonged == [["whole"]] * (verdict == "new")


def test_lost_work_blocks_new_work_until_it_has_been_repeated():
    claim = Claim("id", work="work", place_mark="mark", function_mark="function", destination="g")
    for verdict, changes, row, expected, released in [
        ("new", {}, [1], "conflict", []),
        ("new", {}, None, "new", []),
        ("new", {"has_consent": True}, [1], "new", []),
        ("new", {"is_undo": True}, [1], "new", []),
        ("new", {"destination": ""}, [1], "new", []),
        ("unverified", {"on_conflict": print}, None, "conflict", []),
        ("unverified", {}, None, "unverified", ["id", "mark", "function"]),
        ("repeat", {"on_conflict": print}, [1], "repeat", ["id", "override#work"]),
    ]:
        table = InboxTable("s", 1, 1)
        table._has_lost_table, table._release = True, AsyncMock()
        table._schema.first_row = AsyncMock(return_value=row)
        compared = table._compare_with_lost(None, claim._replace(**changes), verdict)
        assert run_to_end(compared) == expected
        calls = [call.args[1:] for call in table._release.call_args_list]
        assert calls == [(released, "inbox_lost")] * bool(released)


def test_lock_timeouts_and_ignored_errors_are_explained():
    table = InboxTable("s", 1, 1)
    for state, script, code in [
        ("55P03", [], "database_unavailable"),
        ("57014", [], "database_unavailable"),
        ("40001", [], None),
        ("25P02", [[b'[["id",true,null]]']], "inbox_rolled_back"),
        ("40001", [[b'[["id",true,null]]']], None),
    ]:
        table._schema.first_row = AsyncMock(side_effect=[*script, error := sql_error(state)])
        with pytest.raises(QueenError if code else type(error)) as raised:
            run_to_end(table.once(None, 1, Claim("id"), AsyncMock(return_value=b"1")))
        assert getattr(raised.value, "code", None) == code
    (outer := OSError()).__cause__ = raised.value.__class__()
    (outermost := OSError()).__cause__ = outer
    assert sql_state(outermost) == "40001"


def test_a_commit_check_waits_as_long_as_its_pool_and_follows_djangos_commit():
    def start(connection, connect, awaits=False):
        check = CommitCheck(table, upkeep, 1, Claim("id"), "new", True)
        return check.start(connection, connect, awaits, extend, 0)

    async def hang(*arguments):
        await asyncio.Event().wait()

    async def time_out():
        await start(None, nullcontext, True)()

    table, upkeep, extend = AsyncMock(), Mock(retry_check_later=OSError), Mock()
    run_to_end(start(None, second_connection.ApplicationPool(nullcontext, 9))())
    extend.assert_called_once_with(9)
    run_to_end(start(None, None)())
    assert "cannot verify" in upkeep.warn_rarely.call_args.args[0]
    conclude = start(django := Fake(in_atomic_block=True, on_commit=Mock()), None)
    with pytest.raises(QueenError, match="has not committed"):
        run_to_end(conclude())
    django.on_commit.call_args.args[0]()
    run_to_end(conclude())
    table.has_committed = hang
    with pytest.raises(OSError, match="no answer within 0 s"):
        asyncio.run(time_out())


def test_a_check_uses_the_connection_or_its_pool_and_never_its_parameters():
    find, plain = second_connection.find_connect, Fake(pgconn=1)
    assert find(plain).connection is plain
    with pytest.raises(QueenError, match="psycopg2.*option connect"):
        TransactionInbox().once(Mock(BaseStep), Fake(cursor=id, get_dsn_parameters=id), pytest.fail)
    assert find(Fake(pgconn=1, _pool=Fake(connection=print, timeout=7))).timeout_seconds == 7


def test_statements_suit_sqlalchemy_and_raw_cursors(monkeypatch):
    sqlalchemy = Fake(text=str, __version__="2.0", exc=Fake(InvalidRequestError=OSError))
    monkeypatch.setattr(driver, "importlib", Fake(import_module=lambda name: sqlalchemy))
    flush = Mock(side_effect=[OSError("already flushing"), OSError("other")])
    session = Fake(begin_nested=print, flush=flush, execute=Mock())
    session.execute.return_value.first.return_value = None
    first_row = Schema("queen", "").first_row
    run_to_end(first_row(session, "%s::a %s::b", 1, 2))
    session.execute.assert_called_once_with(r"(:p0)\:\:a (:p1)\:\:b", {"p0": 1, "p1": 2})
    with pytest.raises(OSError, match="other"):
        run_to_end(first_row(session, ""))
    for name, text in ("RawCursor", "$1"), ("AsyncRawCursor", "$1"), ("Cursor", "%s"):
        cursor = type("Own", (type(name, (), {}),), {"execute": Mock(), "close": Mock()})()
        run_to_end(driver.execute(Fake(pgconn=1, cursor=lambda row_factory: cursor), "%s", 1))
        cursor.execute.assert_called_once_with(text, (1,), prepare=False)
    used = Fake(binds={1: Mock(engine=1)}, _transaction=Fake(_connections=[Mock(engine=2)]))
    assert driver.has_several_engines(Fake(begin_nested=1, get_bind=1, sync_session=used))


def test_an_outbox_sends_its_queues_options():
    cursor = Mock(fetchone=Mock(side_effect=[["7 t"], [1, "uid"]] * 2))
    push = outbox(Fake(cursor=lambda: cursor), schema="own").push
    message, options = ("q", "1", "Default", None, None, "False"), '{"retryLimit":1}'
    push(Queue("q", retry_limit=1), 1)
    push(Queue("q", retry_limit=1), 1, delay="0s")
    _, plain, _, delayed = (call.args for call in cursor.execute.call_args_list)
    assert (plain[1][2:], delayed[1][2:]) == ((options, *message), (*message, "0", options))
    assert '"own".push' in plain[0] and '"own".enqueue' in delayed[0]
