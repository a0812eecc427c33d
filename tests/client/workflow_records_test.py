"""How `queenctl workflow` reads unusual records, and how it handles failed writes."""

import json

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
