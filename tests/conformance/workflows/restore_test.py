"""A restore gives no call another one's result or key."""

import hashlib
import os
import shutil
import subprocess
import uuid

import pytest
from harness.brokers import ManualBroker
from harness.waiting import eventually
from harness.workflows import Workflow, receive, run, seq, signal_message

AMBIGUOUS = "blocked", "ambiguous_key"


class RestorableBroker(ManualBroker):
    def __init__(self, processes, backup):
        self._data, self._backup = processes.data_folder / "restored", str(backup)
        self._restore_environment = processes.environment({"QUEEN_RAFT_DIR": str(self._data)})
        super().__init__(processes, secure=True, QUEEN_RAFT_DIR=str(self._data))

    def back_up(self):
        self.api("admin/backups", {"to": self._backup})

    def restore(self):
        self.kill()
        shutil.rmtree(self._data)
        command = [os.environ["QUEEND"], "--restore", self._backup]
        subprocess.run(command, env=self._restore_environment, check=True)
        self.start()
        self.wait_until_healthy()


@pytest.fixture
def broker(processes, tmp_path):
    return RestorableBroker(processes, tmp_path / "backup")


def test_a_worker_forgets_the_history_that_a_restore_has_lost(broker, connect):
    def label(step):
        step.put("parcels", "r", parcel := uuid.uuid4().hex)
        return parcel * 200

    program = seq(receive("paid"), run("label", label), run("print"), receive("go"))
    flow = Workflow(connect(broker, own_process=True), broker, "ship", program).work()
    flow.start()
    flow.settle()
    broker.back_up()
    flow.signal("paid")
    flow.settle()
    broker.restore()
    flow.push(signal_message("paid"), signal_message("go"))
    assert flow.result()[1] == broker.value("parcels", "r") * 200


def test_branches_that_could_swap_their_keys_block_before_the_call(broker, connect):
    def branch(person):
        lookup = run("lookup", lambda step: eventually(lambda: person in known))
        return seq(lookup, run("pay", lambda step: calls.append((person, step.key[-5:]))))

    def work():
        program = ["all", branch("ann"), branch("bob")]
        return Workflow(connect(broker, own_process=True), broker, "pay", program, signals=[])

    known, calls, flow = {"ann"}, [], work()
    flow.start()
    broker.back_up()
    flow.work()
    eventually(lambda: calls)
    flow.driver.kill()
    broker.restore()
    known = {"bob"}
    flow = work().work()
    eventually(lambda: broker.value(flow.queue, "r")["status"] == "blocked")
    known.add("ann")
    flow.call("resume", "r")
    flow.advance(20_000)
    assert (flow.state(), calls) == (AMBIGUOUS, [("ann", "pay#1")])
    [alert] = eventually(
        lambda: [each for each in broker.api("needs")["needs"] if "run blocked" in each["title"]]
    )
    assert "queen:accept-keys" in alert["why"] and "resume" not in str(alert)
    flow.signal("queen:accept-keys")
    assert flow.result() == flow.execute("started after the restore") == [[True, None]] * 2


def test_only_a_number_that_depends_on_lost_history_blocks_a_run(broker, connect):
    def beside_a_branch(program):
        return ["all", seq(receive("go"), program), receive("end")]

    programs = {
        "child": beside_a_branch(["call", "c", "other"]),
        "map": beside_a_branch(["map", 2, None, {}]),
        "declared": beside_a_branch(run("f")),
        "join": seq(["all", receive("go"), receive("end")], ["all", run("f"), run("f")], run("f")),
        "race": seq(["race", receive("go"), receive("never")], run("f")),
        "maps": seq(receive("go"), ["all", *[["map", 3, None, {"concurrency": 1}]] * 2]),
    }
    client = connect(broker, own_process=True)
    flows = [
        Workflow(client, broker, name, program, distinctNames=name == "declared").work()
        for name, program in programs.items()
    ]
    for flow in flows:
        flow.start()
        flow.settle()
    broker.back_up()
    broker.restore()
    for flow in flows:
        flow.push(signal_message("go"), signal_message("end"))
    assert [flow.state() for flow in flows] == [AMBIGUOUS] * 2 + [("completed", None)] * 4
    flows[0].call("cancel", "r")
    assert (flows[0].state()[0], flows[0].record()["pending"]) == ("cancelled", {})


def test_a_scheduled_run_that_starts_again_has_the_same_keys(broker, connect):
    steps = []
    flow = Workflow(connect(broker, own_process=True), broker, "pay", run("pay", steps.append))
    flow.work().call("schedule", "rent", None, every="1m")
    broker.back_up()
    flow.advance(61_000)
    broker.restore()
    flow.advance(61_000)
    run_id = steps[0].run_id
    source = flow.queue, run_id, flow.record(run_id)["origin"]
    digits = hashlib.sha256("\0".join(source).encode()).hexdigest()
    uid = uuid.UUID(f"{digits[:12]}8{digits[12:15]}8{digits[15:30]}")
    assert [step.key for step in steps if step.run_id == run_id] == [f"{uid}:run:pay#1"] * 2
