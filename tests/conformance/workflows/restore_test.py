"""A restore gives no call another one's result or key."""

import hashlib
import os
import shutil
import subprocess
import time
import uuid

import pytest
from harness.brokers import ManualBroker
from harness.driver import retry_after
from harness.waiting import eventually
from harness.workflows import DAY_MS, Workflow, receive, run, seq, signal_message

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
    flow = Workflow(
        connect(broker, own_process=True), broker, "ship", program, distinctNames=True
    ).work()
    flow.start()
    flow.settle()
    broker.back_up()
    flow.signal("paid")
    flow.settle()
    broker.restore()
    flow.push(signal_message("paid"), signal_message("go"))
    assert flow.result()[1] == broker.value("parcels", "r") * 200


def test_only_a_key_that_lost_history_may_have_used_waits_for_consent(broker, connect, capfd):
    def pay(step):
        if not is_restored:
            raise retry_after(60_000)
        paid.append(step.run_id)

    paid, is_restored, keyed = [], False, run("pay", pay)
    programs = {
        "sequential": seq(receive("go"), keyed),
        "beside": seq(receive("go"), ["all", keyed, seq(run("a"), run("b"))]),
        "refunding": ["compensate", seq(["sleep", "s", "1d"], keyed), keyed],
        "reads-time": ["compensate", seq(["sleep", "s", "1d"], keyed), ["now"]],
        "later": seq(receive("go"), receive("later"), keyed),
        "keyless": ["all", seq(receive("go"), run("f")), ["sleep", "s", "1d"]],
        "pending": keyed,
        "asleep": seq(["sleep", "s", "1d"], keyed),
        "declared": seq(receive("go"), keyed),
    }
    client = connect(broker, own_process=True)
    flows = {
        name: Workflow(client, broker, name, program, distinctNames=name == "declared").work()
        for name, program in programs.items()
    }
    for name, flow in flows.items():
        flow.start(name)
        flow.settle()
    broker.back_up()
    broker.restore()
    is_restored = True
    for name, flow in flows.items():
        flow.push(signal_message("go"), run_id=name)
        flow.settle()
    flows["pending"].advance(60_000)
    flows["asleep"].advance(DAY_MS - 60_000)
    states = [flow.state(name) for name, flow in flows.items()]
    assert states == [AMBIGUOUS] * 4 + [("running", None)] + [("completed", None)] * 4
    warnings = [line for line in capfd.readouterr().err.splitlines() if "slept through" in line]
    assert warnings and all("asleep" in line for line in warnings)
    assert flows["beside"].journal("beside")[-1]["value"] == "b"
    flow = flows["sequential"]
    flow.call("resume", "sequential")
    flow.push({"type": "start"}, signal_message("go"), run_id="new")
    assert flow.state("sequential") == AMBIGUOUS
    assert sorted(paid) == ["asleep", "declared", "new", "pending"]
    eventually(lambda: "queen:accept-keys" in str(broker.api("needs")["needs"]))

    flow.signal("queen:accept-keys", run_id="sequential")
    broker.put("wf.later.probe", "accepted", True)
    flows["later"].signal("later", run_id="later")
    assert flow.state("sequential") == flows["later"].state("later") == ("completed", None)
    flows["beside"].call("cancel", "beside")
    assert flows["beside"].state("beside") == ("cancelled", "cancelled")


def test_a_receive_behind_128_sleeps_needs_consent_although_the_record_lacks_it(broker, connect):
    keys, sleeps = [], [["sleep", "s", "30d"]] * 128
    transfer = seq(receive("transfer"), run("pay", lambda step: keys.append(step.key)))
    program = ["all", *sleeps, transfer]
    flow = Workflow(connect(broker, own_process=True), broker, "pay", program).work()
    flow.start()
    assert all(op.startswith("sleep:") for op in flow.record()["pending"])
    broker.back_up()
    flow.signal("transfer", "Ann")
    flow.settle()
    broker.restore()
    flow.push(signal_message("transfer", "Bob"))
    assert (flow.state(), len(keys)) == (AMBIGUOUS, 1)


@pytest.mark.parametrize("incident", ["restore", "recovery"])
def test_stamps_ahead_of_the_wall_clock_hide_no_restore_and_repeat_no_version(
    broker, connect, incident
):
    program = seq(receive("go"), run("pay", lambda step: None))
    flow = Workflow(connect(broker, own_process=True), broker, "pay", program).work()
    flow.advance(DAY_MS)
    broker.configure("audited")  # The version of its audit event is a stamp.
    for run_id in "first", "second":
        flow.start(run_id)
    flow.settle()
    broker.put("wf.pay.probe", "accepted", True)
    broker.back_up()
    version = 0
    for run_id in "first", "second":
        if incident == "restore":
            broker.restore()
        else:
            broker.restart(QUEEN_RAFT_RECOVER="true")
            broker.wait_until_healthy()
        previous, version = version, broker.kv("put", "n", "k", value=1, forever=True)["version"]
        assert previous + 1000 < version < (time.time() + 3600) * 1e6
        watch = broker.api("kv/watch", {"ns": "n", "key": "k"})
        assert "restoredAt" in watch
        broker.advance(1000)
        flow.push(signal_message("go"), run_id=run_id)
        assert flow.state(run_id) == AMBIGUOUS


def test_a_restore_keeps_the_rewinds_of_its_backup_and_no_later_ones(broker):
    def seek():
        body = {"timestamp": "2020-01-01T00:00:00Z"}
        broker.api("consumer-groups/workflow/queues/wf.pay/seek", body)
        broker.advance(1000)
        return broker.value("wf.pay.probe", "rewinds")

    broker.push("wf.pay", [{"type": "start"}], "r")
    rewinds = seek()
    broker.back_up()
    assert seek()["rewoundAt"] > rewinds["rewoundAt"]
    broker.restore()
    assert broker.value("wf.pay.probe", "rewinds") == rewinds


def test_a_scheduled_run_that_starts_again_has_the_same_keys(broker, connect):
    steps = []
    flow = Workflow(connect(broker, own_process=True), broker, "pay", run("pay", steps.append))
    flow.work().call("schedule", "rent", None, every="1m")
    broker.back_up()
    flow.advance(61_000)
    broker.restore()
    flow.advance(61_000)
    run_id = steps[0].run_id
    flow.signal("queen:accept-keys", run_id=run_id)  # Needed if it was due before the restore.
    source = flow.queue, run_id, flow.record(run_id)["origin"]
    digits = hashlib.sha256("\0".join(source).encode()).hexdigest()
    uid = uuid.UUID(f"{digits[:12]}8{digits[12:15]}8{digits[15:30]}")
    assert [step.key for step in steps if step.run_id == run_id] == [f"{uid}:run:pay#1"] * 2
