"""The simulator's ledger objects to each wrong history, and its shrinker finds the cause."""

import pytest
from simulator.ledger import Ledger, Operation
from simulator.plans import draw_plan, nodes_of
from simulator.simulation import shrink

OP = "root/1/2"
CALL = {"event": "call", "op": OP, "payment": "ann", "key": "k", "fails": False}
CANCELLED = {"event": "end", "op": OP, "outcome": "Cancelled"}
COMPLETED_CHILD = {"paths": {"child": OP}, "records": {"child": {"status": "completed"}}}


def ledger_with(kind="pay", shielded=False, **facts):
    return Ledger(operations={OP: Operation(kind, "root", 2, 0, 30, shielded)}, **facts)


@pytest.mark.parametrize(
    "rule, facts, line",
    [
        ("key", {"keys": {"k": "bob"}}, CALL),
        ("terminate", {"stopped": {"root": "terminate"}}, CALL),
        ("cancel", {"cancellations": {"root": True}}, CALL),
        ("own-result", {"mixups": {"root": "ann got bob's result"}}, CALL),
        ("refusal", {"refused": {"ann"}}, CALL),
        ("deadline", {"kind": "deadline"}, CALL),
        ("shield", {"shielded": True}, CANCELLED),
        ("success", COMPLETED_CHILD, CANCELLED),
    ],
)
def test_an_observation_breaks_a_rule_only_after_the_facts_that_forbid_it(rule, facts, line):
    assert list(ledger_with().observe(line, now_ms=31)) == []
    assert list(dict(ledger_with(**facts).observe(line, now_ms=31))) == [rule]


@pytest.mark.parametrize("named, is_abandoned", [(OP, True), ("root/1/3", False)])
def test_a_warning_exempts_only_the_child_that_it_names(named, is_abandoned):
    warning = f'run "root": the cancellation no longer waits for call:{named}#1'
    ledger = ledger_with("child", logs=[warning])
    list(ledger.observe(CANCELLED, now_ms=31))
    assert ledger._is_in_abandoned_child(f"{OP}/4", "root") == is_abandoned


@pytest.mark.parametrize("count, rules", [(0, ["effect"]), (1, []), (2, ["once"])])
def test_a_received_result_needs_exactly_one_effect(count, rules):
    assert list(dict(Ledger(results={"ann"}).check_effects(["ann"] * count))) == rules


@pytest.mark.parametrize("evidence", [None, "no stop", "journal", "call", "rest"])
def test_only_a_stop_can_roll_back_a_result_that_nothing_has_followed(evidence):
    ledger = ledger_with()
    list(ledger.observe({"event": "result", "run": "root", "expected": "bob", "value": "bob"}, 0))
    if evidence == "call":
        list(ledger.observe(CALL, 0))
    if evidence == "rest":
        ledger.forget_rolled_back(lambda run, payment: False)
    ledger.records["root"] = {"status": "completed" if evidence == "no stop" else "cancelled"}
    ledger.forget_rolled_back(lambda run, payment: evidence == "journal")
    assert any(ledger.check_effects([])) == bool(evidence)


@pytest.mark.parametrize("is_new_python", [True, False])
@pytest.mark.parametrize("error", [None, {"code": "mismatch"}])
def test_a_wrong_result_passes_only_if_another_python_blocks_the_run(error, is_new_python):
    ledger = Ledger(records={"root": {"error": error}})
    list(ledger.observe({"event": "result", "run": "root", "expected": "ann", "value": "bob"}, 0))
    assert any(ledger.check_mixups(is_new_python)) != bool(error and is_new_python)


def test_the_shrinker_keeps_only_what_the_failure_needs():
    def fails(plan):
        kinds = {node["kind"] for node in nodes_of(plan.phases)}
        return plan.has_event("cancel") and "child" in kinds

    plan = shrink(next(filter(fails, map(draw_plan, range(1000)))), fails)
    assert plan.events == [{"kind": "cancel"}]
    assert [node["kind"] for node in nodes_of(plan.phases)] == ["seq", "child"]
