"""Runs on the system clock, while workers and leaders are killed."""

import contextlib
import re
import signal
import time
import uuid

from harness.driver import SdkError
from harness.proxy import DROP, is_commit
from harness.waiting import DEADLINE_S, FULL_SIZE, despite_elections, eventually
from harness.workflows import Workflow, count_timers, receive, received, run, seq
from harness.workflows import signal_message, stored_keys
from queen_testing import Cluster

FUNCTIONS_PER_RUN = 12


class CrashTest:
    """Every execution returns and pushes a fresh value, and notes the values that it was given."""

    def __init__(self, connect, cluster, runs, **worker_options):
        self._connect, self._cluster, self._worker_options = connect, cluster, worker_options
        self._node = cluster.leader()
        self._ids = [f"r{number}" for number in range(runs)]
        self._keys, self._given, self._committed = set(), set(), set()
        for run_id in self._ids:
            # The signals share a lease with the start, so their turns follow uncommitted results.
            messages = [{"type": "start", "input": run_id}]
            messages += [signal_message("go", number) for number in range(2)]
            place = {"queue": "wf.main", "partition": run_id}
            items = [{**place, "payload": m, "transactionId": str(m)} for m in messages]
            despite_elections(lambda: self._node.api("push", {"items": items}))

    def _function(self, step):
        self._given.update(re.findall(r"fresh-\w+", str(step.seen)))
        self._keys.add(step.key)
        value, data = f"fresh-{uuid.uuid4().hex}", step.seen[0]
        # After the restart, the input holds the values of the first pass.
        step.push("out", value, partition=data if isinstance(data, str) else data[0][0])
        return value

    def start_workers(self, *targets):
        client = self._connect(*(targets or self._cluster.nodes), own_process=True)
        function = run("f", self._function)
        race = ["race", receive("never"), ["sleep", "long", "1d"], ["call", "child", "child"]]
        waits = seq(["sleep", "nap", "10ms"], receive("go"), receive("never", timeout="10ms"))
        main = seq(
            ["input"], function, function, ["all", function, function], waits, race, function
        )
        programs = {"main": ["restart", main], "child": ["last", ["input"], function]}
        for name, program in programs.items():
            flow = Workflow(client, None, name, program)
            flow.work(lease="3s", concurrency=16 if FULL_SIZE else 4, **self._worker_options)
        return client.driver

    def crash_before_any_result(self, new_proxy):
        def has_result(request):
            return is_commit(request) and b"fresh-" in request.body

        proxy = new_proxy(self._node)
        proxy.rule = lambda request: DROP if has_result(request) else None
        driver = self.start_workers(proxy)
        eventually(lambda: sum(map(has_result, proxy.commits())) >= 3)
        if self._worker_options.get("without_result_lease"):
            # Those commits can all be resends of the first, and no turn may follow them.
            with contextlib.suppress(AssertionError):
                eventually(lambda: self._given, 10)
        driver.kill()
        return bool(self._given)

    def wait_for_progress(self, share):
        total = len(self._ids) * FUNCTIONS_PER_RUN
        eventually(lambda: len(self._keys) >= share * total, 5 * DEADLINE_S)

    def _verify_run(self, run_id):
        def ended():
            record = self._node.value("wf.main", run_id)
            return record and record["endedAt"] and record

        record, values = despite_elections(ended), []
        assert record["error"] is None
        first, second = record["value"]
        assert (first[0], second[0]) == (run_id, [first])
        for number, (_, one, two, pair, waits, race, last) in enumerate([first, second]):
            assert (waits, race["index"]) == ([None, received("go", number), None], 2)
            values += [one, two, *pair, race["value"], last]
        pushed = despite_elections(lambda: self._node.payloads("out", run_id))
        assert sorted(pushed) == sorted(values)
        self._committed.update(values)

    def verify(self):
        """Returns the values that a function was given although they never committed."""

        def leftovers(queue):
            index = stored_keys(self._node, f"{queue}.index") + stored_keys(
                self._node, f"{queue}.tasks"
            )
            return count_timers(self._node, queue), self._node.dead_letters(queue), index

        for run_id in self._ids:
            self._verify_run(run_id)
        for queue in "wf.main", "wf.child":
            # Lists can be stale, unlike the reads of the records.
            despite_elections(lambda: leftovers(queue) == (0, [], []))
        assert len(self._keys) == len(self._ids) * FUNCTIONS_PER_RUN
        return self._given - self._committed


def test_runs_stay_exact_and_no_function_sees_an_uncommitted_value(connect, processes, new_proxy):
    runs, worker_kills, leader_kills = (2000, 20, 5) if FULL_SIZE else (12, 2, 1)
    cluster = Cluster(processes)
    test = CrashTest(connect, cluster, runs)
    test.crash_before_any_result(new_proxy)
    for kill in range(worker_kills):
        driver = test.start_workers()
        if kill % (worker_kills // leader_kills) == 0:
            test.wait_for_progress((kill + 0.5) / (worker_kills + 1))
            cluster.kill_leader()
        test.wait_for_progress((kill + 1) / (worker_kills + 1))
        driver.kill()
    test.start_workers()
    assert test.verify() == set()


def test_that_check_fails_without_the_result_lease_rule(connect, processes, new_proxy):
    for _ in range(6):  # The fault needs a turn that follows an uncommitted result.
        test = CrashTest(connect, Cluster(processes, 1), 3, without_result_lease=True, functions=0)
        if test.crash_before_any_result(new_proxy):
            break
    test.start_workers()
    assert test.verify() != set()


def test_concurrent_executions_return_their_own_results_across_a_leader_change(
    connect, processes, tmp_path, gate
):
    cluster = Cluster(processes, secure=True)
    node, token_file = cluster.nodes[0], tmp_path / "token"
    token_file.write_text(node.token)
    credentials = {"caFile": node.certificate, "tokenFile": str(token_file)}
    client = connect(*cluster.nodes, own_process=True, retryDelayMs=2000, **credentials)
    program = seq(["input"], run("wait", lambda step: gate.hold()), run("f", lambda s: s.run_id))
    flow = Workflow(client, None, "echo", program).work(lease="5s")
    numbers = range(1000 if FULL_SIZE else 40)
    replies = [flow.begin("execute", f"r{n}", n, timeout="10m") for n in numbers]
    gate.wait_for_arrivals()
    leader = cluster.leader()
    leader.kill()
    gate.open()
    assert [reply.wait() for reply in replies] == [[n, None, f"r{n}"] for n in numbers]


def test_tasks_commit_once_while_workers_freeze_and_die(connect, processes):
    def function(step):
        started.append(step.key)
        time.sleep(0.3)  # The work that makes it a task.
        step.push("out", [step.run_id, step.item], partition="p")
        return step.item

    def start_worker():
        client = connect(*cluster.nodes, own_process=True)
        program = ["map", items, function, {"concurrency": 4}]
        return Workflow(client, None, "slow", program).work(lease="2s")

    def wait_for_progress(share):
        eventually(lambda: len(set(started)) >= share * runs * items)

    runs, items, rounds = (8, 48, 6) if FULL_SIZE else (2, 12, 1)
    cluster, started = Cluster(processes), []
    node, flow = cluster.leader(), start_worker()
    for run_id in range(runs):
        flow.start(run_id)
    for number in range(rounds):
        wait_for_progress((number + 0.2) / rounds)
        frozen = flow.driver
        frozen.process.send_signal(signal.SIGSTOP)
        flow = start_worker()
        wait_for_progress((number + 0.6) / rounds)
        frozen.process.send_signal(signal.SIGCONT)
        wait_for_progress((number + 0.9) / rounds)
        frozen.kill()
        if number % 3 == 0:
            cluster.kill_leader()
    assert [flow.result(run_id) for run_id in range(runs)] == [list(range(items))] * runs
    pushed = despite_elections(lambda: node.payloads("out", "p"))
    assert sorted(pushed) == [[str(r), item] for r in range(runs) for item in range(items)]
    despite_elections(lambda: not stored_keys(node, "wf.slow.tasks"))
    despite_elections(lambda: count_timers(node, "wf.slow") == 0)


def test_scheduled_runs_start_once_each_across_leader_changes(connect, processes):
    def report(step):
        step.push("out", step.run_id, partition="p")
        starts.add((step.run_id, step.key))

    def has_one_report_per_run():
        return sorted(node.payloads("out", "p")) == stored_keys(node, "wf.report")

    cluster, starts = Cluster(processes), set()
    node, client = cluster.leader(), connect(*cluster.nodes, retryDelayMs=2000)
    flow = Workflow(client, None, "report", run("f", report)).work(lease="3s")
    flow.call("schedule", "often", None, every="1s", overlap=True)
    for count in (8, 16, 24, 30) if FULL_SIZE else (1,):
        eventually(lambda: len(starts) >= count)
        cluster.kill_leader()
    count = len(starts)
    eventually(lambda: len(starts) > count)
    flow.call("unschedule", "often")
    despite_elections(has_one_report_per_run)
    flow.stop()
    assert len(starts) == len(dict(starts))


def test_each_request_gets_its_own_reply_or_run_ended_across_a_leader_change(connect, processes):
    def outcome(reply):
        try:
            return reply.wait()
        except SdkError as error:
            assert error.code.lower() == "run_ended"

    total, limit = (1000, 900) if FULL_SIZE else (30, 24)
    cluster = Cluster(processes)
    client = connect(*cluster.nodes, own_process=True, retryDelayMs=2000)
    flow = Workflow(client, None, "desk", ["serve", limit]).work(lease="3s")
    flow.start(data=0)
    # The padding makes the run restart.
    values = [f"{number:{500 if FULL_SIZE else 20_000}}" for number in range(total)]
    replies = [flow.begin("request", "r", "ask", value, timeout="10m") for value in values]
    eventually(lambda: flow.call("status", "r")["status"] != "queued")
    cluster.kill_leader()
    answered = {value: each for value, each in zip(values, map(outcome, replies)) if each}
    assert all(value == echo for value, (echo, _) in answered.items())
    assert sorted(count for _, count in answered.values()) == list(range(1, limit + 1))
