"""How `queenctl workflow` reads unusual records, and how it handles failed writes."""

import json
import re

import pytest

FAILED = {"format": 1, "uid": "u", "status": "failed", "error": {"code": "step_failed"}}


@pytest.mark.parametrize(
    "record, reason",
    [({"parent": {"id": "p"}}, "it is a child"), ({"error": {"code": "x"}}, "not in a function")],
)
def test_only_a_failed_function_of_a_top_level_run_is_retried(scripted, record, reason):
    stored = {"value": FAILED | record}
    assert reason in scripted("workflow retry w r", stored, stored, code=4).stderr


def test_a_retry_reads_a_changed_record_again_and_reports_a_rollback(scripted):
    first, second = ({"value": FAILED, "version": version} for version in (3, 4))
    responses = first, first, {}, {"reason": "kv_precondition"}, second, {}, {"error": "no room"}
    result = scripted("workflow retry w r", *responses, code=2)
    assert [body["kv"][0]["expect"] for body in result.bodies[3::3]] == [3, 4]
    assert "rolled back: no room" in result.stderr


def test_a_signal_that_is_not_stored_is_an_error(scripted):
    running = {"value": {"format": 1, "status": "running"}}
    result = scripted("workflow signal w r s", running, [{"status": "failed"}], code=2)
    assert "the push failed" in result.stderr


def test_all_reads_every_page_and_selects_by_code_up_to_the_limit(scripted):
    rows = [
        {"key": f"failed/{run}", "value": {"error": {"code": code}}}
        for run, code in ("ax", "by", "cx", "dx")
    ]
    pages = {"rows": rows[:2], "nextAfter": "failed/b"}, {"rows": rows[2:]}
    result = scripted("workflow dismiss w --all --error x --limit 2 --yes", {}, *pages, {}, {})
    assert result.bodies[2]["after"] == "failed/b"
    assert [body["operations"][0]["key"] for body in result.bodies[3:]] == ["failed/a", "failed/c"]
    assert "raise --limit" in result.stderr


def test_show_names_each_event_and_what_each_operation_waits_for(scripted):
    events = {
        "cancellation": {"cancel": True},
        "retried": {"retry": True},
        "failed": {"op": "run:a", "error": {}},
        "timeout": {"op": "receive:a"},
    }
    pending = {
        "function": ("run:a", {"task": "t"}),
        "consent": ("run:b", {"key": "awaited"}),
        "worker": ("run:c", {}),
        "signal": ("receive:a", {}),
        "child": ("call:a", {}),
        "timer": ("sleep:a", {}),
    }
    record = FAILED | {"tail": [*events.values()], "pending": dict(pending.values())}
    run = json.loads(scripted("workflow show w r", {"value": record}, {}).stdout)
    assert [entry["event"] for entry in run["timeline"]] == [*events]
    assert [operation["waitsFor"] for operation in run["pending"]] == [*pending]


def test_show_keeps_every_field_and_the_attempts_of_each_operation(scripted):
    def attempts(*durations):
        return {"attempts": [{"ms": ms, "error": {"message": "no"}} for ms in durations]}

    fields = {"status": "running", "version": 3, "parent": {"id": "p"}, "cancelling": True}
    pending = {
        "run:b": {"since": 1, "until": 2, "failures": 2, "error": {"n": 1}, **attempts(3, 4)},
        "run:c": {"error": {"n": 2}, **attempts(5)},
    }
    tail = [{"at": 0, "op": "run:a", "ms": 9, **attempts(1, 2)}, {"signal": "go", "value": None}]
    record = {"format": 2, "uid": "u", "startAt": 0, "startedAt": 1, "endedAt": 253402300800000}
    record |= fields | {"pending": pending, "tail": tail}
    run = json.loads(scripted("workflow show w r", {"value": record}, {}).stdout)
    times = [f"1970-01-01T00:00:00.00{ms}" for ms in range(3)]
    assert run == run | fields | {"error": {"n": 1}, "stalled": False, "retryable": False}
    assert [run["startAt"][:23], run["startedAt"][:23]] == times[:2]
    assert (run["endedAt"], run["waitingFor"]) == (record["endedAt"], [*pending])
    retrying = run["pending"][0]
    assert [retrying["since"][:23], retrying["until"][:23], retrying["failures"]] == [*times[1:], 2]
    assert [(each["name"][4:], each["ms"]) for each in run["attempts"]] == [
        *zip("aabbc", range(1, 6))
    ]
    assert run["timeline"][0].pop("at").startswith(times[0])
    assert run["timeline"] == [
        {"event": "completed", "name": "run:a", "ms": 9},
        {"event": "signal", "name": "go", "value": None},
    ]


@pytest.mark.parametrize(
    "status, code, letters, advice",
    [
        ("blocked", "ambiguous_key", 1, ["accept-keys"]),
        ("blocked", "x", 0, ["resume"]),
        ("running", "x", 1, ["resume"]),
        ("failed", "step_failed", 1, ["retry"]),
        ("failed", "x", 1, []),
    ],
)
def test_show_suggests_the_command_that_repairs_the_run(scripted, status, code, letters, advice):
    error = {"code": code, "stack": "inner\nouter"}
    record = FAILED | {"status": status, "error": error, "pending": {"sleep:a": {}}}
    dead = {"messages": [{"errorMessage": "declined"}] * letters, "total": letters}
    timer = [{}] * (status == "blocked")
    result = scripted("workflow show w r -o table", {"value": record}, dead, *timer)
    assert re.findall(r"then run: queenctl workflow (\S+) w r", result.stderr) == advice
    assert "    inner\n    outer\n" in result.stdout and "newest" not in result.stderr
    assert ("Open before it was blocked" if timer else "Pending") in result.stdout
    assert ("Dead letters" in result.stdout) == bool(letters)


def test_show_says_what_it_left_out(scripted):
    result = scripted("workflow show w r", {}, {"messages": [{}], "total": 2})
    assert json.loads(result.stdout)["stalled"] and "only the newest" in result.stderr
    for omitted in 0, 1:
        kept = {"value": {"number": 1, "omitted": omitted}}
        result = scripted("workflow show w r --before-restart 1", {"value": FAILED}, {}, kept)
        assert ("only the latest" in result.stderr) == bool(omitted)


def test_a_value_that_cannot_be_read_is_an_error(scripted):
    record = {"value": FAILED | {"stored": {"ref": "f", "chunks": 1}}}
    for chunk in 1234, "!", "ew==":
        result = scripted("workflow show w r", record, {}, {"value": chunk}, code=2)
        assert "u/f is incomplete" in result.stderr
    encrypted = {"rows": [{"key": "r", "encrypted": True, "value": None}]}
    assert "cannot decrypt" in scripted("workflow runs w", {}, encrypted, code=2).stderr


def test_stalled_runs_are_read_from_every_page_of_dead_letters(scripted):
    def page(*runs):
        return {"messages": [{"partition": run} for run in runs]}

    running, longest = {"value": FAILED | {"status": "running"}}, "r" * 200
    responses = page("a", longest + "r"), running, page("a", "ended", longest), {"value": FAILED}
    result = scripted("workflow runs w --status stalled --limit 2", {}, *responses, running, page())
    assert [row["id"] for row in json.loads(result.stdout)] == ["a", longest]
    pages = [query for query in result.queries if query]
    assert [query["offset"] for query in pages] == ["0", "2", "5"] and result.stderr == ""
    assert (pages[0]["queue"], pages[0]["consumerGroup"]) == ("wf.w", "workflow")


def test_a_run_id_in_the_index_may_contain_slashes(scripted):
    keys = "open/12/eu/a", "open/12/b", "open/3/c", "failed/open/d", "other/e"
    rows = [{"key": key, "value": {}} for key in keys]
    result = scripted("workflow list", {"queues": [{"name": "wf.w"}]}, {"rows": rows}, {})
    counts = {"open": 3, "blocked": 0, "stalled": 0, "failed": 1, "byVersion": {"12": 2, "3": 1}}
    assert json.loads(result.stdout) == [{"name": "w", **counts}]
    result = scripted("workflow runs w --status open", {}, {"rows": rows[:1]}, {"value": FAILED})
    assert json.loads(result.stdout)[0]["id"] == "eu/a"


def test_the_newest_run_is_one_that_has_not_started(scripted):
    records = {"a": FAILED | {"startedAt": 5}, "b": FAILED}
    rows = [{"key": run, "value": record} for run, record in records.items()]
    result = scripted("workflow runs w --newest", {}, {"rows": rows})
    assert [row["id"] for row in json.loads(result.stdout)] == ["b", "a"]


def test_entity_lists_as_runs_only_the_records_that_it_can_read(scripted):
    keys = [
        {"namespace": namespace, "key": "e", "value": FAILED | {"format": record_format}}
        for namespace, record_format in [("wf.w", 3), ("wf.w", 4), ("wf.w.index", 1), ("state", 1)]
    ]
    entity = json.loads(scripted("entity e", {"keys": keys}).stdout)
    assert ([run["workflow"] for run in entity["runs"]], entity["keys"]) == (["w"], keys[1:])
    assert "Workflow runs" in scripted("entity e -o table", {"keys": keys[:1]}).stdout
    hidden = {"encryptedKeys": [{"namespace": "n", "key": "e"}]}
    assert 'cannot decrypt key "e" of "n"' in scripted("entity e", hidden).stderr
    assert "must not be empty" in scripted("entity ''", code=1).stderr


def test_the_tables_of_a_run_show_every_field(scripted):
    def words(command, *responses):
        return " ".join(scripted(f"workflow {command}", *responses, TZ="EST5").stdout.split())

    a, b, c, d, e = (f"1969-12-31T19:00:0{second}-0500" for second in range(5))
    error = {"error": {"message": "no"}}
    record = {"format": 2, "uid": "u.3", "status": "blocked", "version": 2, "cancelling": True}
    record |= {"progress": "p", "value": "v", "startAt": 0, "startedAt": 1000, "endedAt": 2000}
    record |= {"parent": {"workflow": "pw", "id": "pr"}, **error}
    record["tail"] = [{"at": 0, "op": "run:a", "ms": 9, "value": "x", **error}]
    attempts = {"failures": 1, "attempts": [{"at": 1000, "ms": 8, **error}]}
    record["pending"] = {"run:b": {"since": 2000, "until": 3000, **attempts, **error}}
    time = "1970-01-01T00:00:04Z"
    letters = {"messages": [{"failedAt": time, "data": "m", "errorMessage": "why"}]}
    assert words("show w r -o table", {"value": record}, letters, {"deliverAt": time}) == (
        "Workflow w Run r Status blocked Stalled yes Version 2 Restarts 3 Cancelling yes "
        f'Progress "p" Starts {a} Started {b} Ended {c} Parent workflow pw Parent run pr '
        f'Result "v" Last error no Next retry {e} '
        f'Timeline TIME EVENT NAME MS VALUE ERROR {a} failed run:a 9 "x" no '
        f"Failed attempts TIME NAME MS ERROR {b} run:b 8 no "
        "Open before it was blocked OPERATION WAITS FOR SINCE UNTIL FAILURES LAST ERROR "
        f'run:b retry {c} {d} 1 no Dead letters FAILED MESSAGE ERROR {e} "m" why'
    )
    assert words("runs w -o table", {}, {"rows": [{"key": "r", "value": record}]}) == (
        f"WORKFLOW RUN STATUS VERSION STARTED WAITING FOR LAST ERROR w r blocked 2 {b} run:b no"
    )
