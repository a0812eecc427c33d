"""The workflow engine's decisions about journals, values, restores and old messages."""

import json
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from queen_sdk import NonRetryable, QueenError
from queen_sdk.runtime.blocking import run_to_end
from queen_sdk.worker.effects import Delete, Effects, Incr, Put, TimerOp
from queen_sdk.workflows.arguments import have_changed, sample_contents
from queen_sdk.workflows.formats import Resources, new_record
from queen_sdk.workflows.journal import Journal, load_entries, paginate
from queen_sdk.workflows.redelivery import is_old_repeat, may_have_lost_mark, record_position
from queen_sdk.workflows.restore_guard import find_awaited_key, guard_keys
from queen_sdk.workflows.run_index import index_rows
from queen_sdk.workflows.values import ValueWriter, load_value
from queen_sdk.workflows.verdicts import combine, find_violation

RESOURCES = Resources("w")


def returning(value):
    async def function(*arguments):
        return value

    return function


def reader(rows):
    async def read(ns, keys):
        return [rows.get(key) for key in keys]

    return read


def open_run(at=0, now=0, **fields):
    record = {**new_record("running"), **fields}
    return SimpleNamespace(id="r", resources=RESOURCES, record=record, at=at, now=lambda: now)


def test_a_large_value_passes_through_chunks_and_a_missing_chunk_raises():
    async def send(request):
        rows.update({op["key"]: op["value"] for op in json.loads(request.body)["operations"]})

    rows, writer, value = {}, ValueWriter("values"), list(range(25_000))
    assert writer.store("uid", "x" * ((32 << 10) - 2)) is None
    entry = {"stored": writer.store("uid", value)}
    run_to_end(writer.flush(send))
    assert entry["stored"]["chunks"] == len(rows) == 4
    assert run_to_end(load_value(reader(rows), RESOURCES, "uid", entry, False)) == value
    rows.popitem()
    with pytest.raises(QueenError, match="is missing"):
        run_to_end(load_value(reader(rows), RESOURCES, "uid", entry, False))


def test_a_journal_is_read_page_by_page_and_a_missing_page_raises():
    pages = {f"uid/{number}": [number] for number in range(70)}
    record = {"uid": "uid", "pages": 70, "tail": [70]}
    assert run_to_end(load_entries(reader(pages), RESOURCES, record, 1)) == list(range(1, 71))
    del pages["uid/69"]
    with pytest.raises(QueenError, match="uid/69 is missing"):
        run_to_end(load_entries(reader(pages), RESOURCES, record))
    assert list(map(len, paginate([{"value": "x" * 25_000}] * 5))) == [2, 2, 1]


@pytest.mark.parametrize("carried, size, index", [(0, 1, 199), (9, 1, 209), (0, 100_000, 3)])
def test_a_journal_advises_one_restart_and_does_not_count_carried_entries(carried, size, index):
    journal, start = Journal(), {"start": True, **({"carried": carried} if carried else {})}
    entries = [start, *({"stored": {"bytes": size}} for _ in range(220))]
    for entry in entries:
        journal.append(entry)
    assert [at for at, entry in enumerate(entries) if "shouldRestart" in entry] == [index]


def test_a_full_journal_takes_100_entries_after_a_cancellation():
    journal, states = Journal(), []
    for entry in [{}, {"stored": {"bytes": 64 << 20}}, {"cancel": True}, *[{}] * 101]:
        journal.count(entry)
        states.append(journal.is_full)
    assert states == [False, True, *[False] * 101, True]


@pytest.mark.parametrize(
    "effects, code",
    [
        (Effects(writes={("n", key): Delete() for key in range(40)}), None),
        (Effects(writes={("n", key): Delete() for key in range(41)}), "too_large"),
        (Effects(timers=dict.fromkeys(range(100), TimerOp("cancel", {}))), None),
        (Effects(timers=dict.fromkeys(range(101), TimerOp("cancel", {}))), "too_large"),
        (Effects([bytes((2 << 20) + 1)]), "too_large"),
        (Effects(writes={("n", "k"): Put(b"[" * 101 + b"]" * 101, {})}), "too_large"),
        (Effects(writes={("n", "k"): Incr(1, {}, max=2)}), "non_retryable"),
        (Effects(writes={("wf.w", "r"): Delete()}), "non_retryable"),
    ],
)
def test_a_function_fails_if_its_effects_could_never_commit(effects, code):
    assert (find_violation(effects, ("wf.w", "r")) or {}).get("code") == code


def test_a_function_that_read_an_earlier_functions_key_waits_for_the_next_turn():
    write = Effects(writes={("n", "k"): Delete()})
    assert combine(write, Effects(reads={("n", "k")})) is None
    assert combine(write, Effects([b"1"])) == Effects([b"1"], writes=write.writes)


def test_a_change_to_a_nested_argument_is_detected():
    arguments = ({"items": [1]},)
    sample = sample_contents(arguments)
    assert not have_changed(arguments, sample)
    arguments[0]["items"][0] = 2
    assert have_changed(arguments, sample)


@pytest.mark.parametrize(
    "op, started_at, compensates, consent_version, needs_consent",
    [
        ("run:f#1", 10, False, None, True),
        ("run:f#1", 100, False, None, False),
        ("sleep:s#1", 10, False, None, False),
        ("sleep:s#1", 10, True, None, True),
        ("run:f#1", 10, False, 6, True),
        ("run:f#1", 10, False, 7, False),
    ],
)
def test_keys_need_consent_if_a_restore_may_have_lost_their_use(
    op, started_at, compensates, consent_version, needs_consent
):
    run = open_run(now=150, startedAt=started_at, pending={op: {"since": 50, "until": 200}})
    consent = returning({"results": [{"found": bool(consent_version), "version": consent_version}]})
    run_to_end(guard_keys(run, SimpleNamespace(at=100, version=7), consent, returning(compensates)))
    assert ("ambiguousKeys" in run.record, run.record["checkedAt"]) == (needs_consent, 150)
    assert ("key" in run.record["pending"][op]) == (needs_consent and op == "run:f#1")
    assert find_awaited_key(run.record, "w") is None


@pytest.mark.parametrize("since, until", [(50, 99), (101, 200)])
def test_keys_need_consent_if_a_sleep_does_not_span_the_restore(since, until):
    run = open_run(now=150, startedAt=10, pending={"sleep:s#1": {"since": since, "until": until}})
    no_consent = returning({"results": [{"found": False}]})
    run_to_end(guard_keys(run, SimpleNamespace(at=100, version=7), no_consent, returning(False)))
    assert "ambiguousKeys" in run.record


def test_a_message_may_have_lost_its_mark_after_14_days():
    limit_ms = 14 * 86_400_000
    assert [may_have_lost_mark(open_run(now=limit_ms + ms)) for ms in (-1, 0)] == [False, True]


def is_repeat_of(run, rewinds=None, written_at=None, kind="signal", **fields):
    """For a message that was sent at the time "5". `written_at` is the time of the run's record."""

    async def send(request):
        if b'"rewinds"' in request.body:
            return {"results": [{"found": bool(rewinds), "value": rewinds}]}
        return {"results": [{"found": bool(written_at), "updatedAt": written_at}]}

    fields = {"partition_id": "p", "offset": 1, "delivery_attempt": 1, **fields}
    message = SimpleNamespace(raw={"createdAt": "5"}, data={"type": kind}, **fields)
    return run_to_end(is_old_repeat(run, message, send))


def test_an_old_message_is_a_repeat_if_the_run_has_passed_it_or_started_later():
    def is_repeat(partition_id, offset):
        return is_repeat_of(run, partition_id=partition_id, offset=offset)

    run = open_run(at=10, uid="uid", startedAt=10)
    for offset in 5, 3:
        record_position(run, SimpleNamespace(partition_id="p", offset=offset))
    assert [is_repeat("p", 5), is_repeat("p", 6), is_repeat("other", 5)] == [True, False, False]
    run.at = 9
    assert is_repeat("p", 6)


@pytest.mark.parametrize("written_at, is_known", [("4", True), ("6", False), (None, False)])
def test_an_old_message_without_a_run_needs_an_older_record(written_at, is_known):
    with nullcontext() if is_known else pytest.raises(NonRetryable, match="unknown outcome"):
        assert is_repeat_of(open_run(), {"rewoundAt": "7"}, written_at) is False


@pytest.mark.parametrize(
    "rewinds, kind, attempt, applies",
    [
        ({"completeSince": "4"}, "signal", 2, True),
        ({"completeSince": "3", "rewoundAt": "4"}, "signal", 2, True),
        ({"completeSince": "3", "rewoundAt": "5"}, "start", 1, False),
        ({"rewoundAt": "6"}, "start", 1, False),
        ({"completeSince": "5"}, "start", 2, False),
        (None, "start", 1, True),
        (None, "signal", 1, False),
    ],
)
def test_an_old_message_applies_unless_a_rewind_may_repeat_it(rewinds, kind, attempt, applies):
    with nullcontext() if applies else pytest.raises(NonRetryable, match="unknown outcome"):
        assert is_repeat_of(open_run(), rewinds, kind=kind, delivery_attempt=attempt) is False


def test_a_record_has_an_index_row_for_each_state_that_operators_list():
    error = {"code": "error", "message": "text"}
    pending = {"run:f#1": {"since": 3, "until": 4, "failures": 1, "error": error}}
    fields = {"status": "blocked", "error": error, "parked": True, "pending": pending}
    assert index_rows(open_run(uid="uid", version=2, startedAt=1, **fields).record, 9) == {
        "open/2": ({"startedAt": 1}, None),
        "blocked": ({"at": 9, "error": error}, "text"),
        "parked": ({"at": 9}, None),
        "retrying": ({"at": 3, "error": error}, 4),
    }
