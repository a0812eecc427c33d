"""What queenctl prints can be pasted into a shell, with TLS, tokens and any names."""

import json
import os
import re
import subprocess

import pytest
from queen_testing import Broker, Processes, eventually, token

GROUP = "-it's $(a) group"


@pytest.fixture(scope="module")
def started():
    with Processes(in_memory=True) as processes:
        yield processes


@pytest.fixture(scope="module")
def broker(started):
    return Broker(started, secure=True, QUEEN_CLOCK="manual")


@pytest.fixture
def paste(tmp_path):
    config = tmp_path / "config.yaml"

    def run(line):
        assert " --server=" in line
        path = os.path.dirname(os.environ["QUEENCTL"])
        own = {
            "PATH": path,
            "QUEEN_TOKEN": token("admin"),
            "QUEEN_CONFIG": config,
            "TZ": "IST-5:30",
        }
        return subprocess.run(
            ["/bin/bash", "--norc", "-c", line],
            env={**os.environ, **own},
            text=True,
            capture_output=True,
            timeout=60,
        )

    return run


@pytest.fixture
def ctl(paste, started, broker):
    return lambda line: paste(
        f"queenctl {line} --server={broker.url} --ca-cert={started.certificate[0]}"
    )


@pytest.fixture
def advice(ctl):
    def find(pattern):
        result = ctl("needs -o table")
        printed = result.stdout
        assert "checks" in printed, result.stderr
        return [
            line for line in re.findall(r":  (queenctl .*)", printed) if re.search(pattern, line)
        ]

    return lambda pattern: eventually(lambda: find(pattern), pause_max_s=0.5, deadline_s=60)


def consume(broker, queue, group, status="completed", **fields):
    messages = broker.pop(queue, consumerGroup=group, subscriptionMode="all", batch=1)
    for message in messages:
        ack = {field: message[field] for field in ("transactionId", "partitionId", "leaseId")}
        broker.api("ack", {**ack, "consumerGroup": group, "status": status, **fields})
    return [message["data"] for message in messages]


@pytest.mark.parametrize("error", ["", "--can't\n`connect`"])
def test_a_replay_reaches_only_the_group_and_error_of_its_alert(
    broker, queue, advice, paste, error
):
    broker.push(queue, ["mine", "other"], "p")
    for text in error, "unrelated":
        consume(broker, queue, "metering")
        for group in "audit", GROUP:
            consume(broker, queue, group, "dlq", error=text)
    preview, replay = advice(rf"redrive --queue={queue} --cg='(?!.*unrelated)")
    assert "rows=1 " in paste(preview).stdout
    assert "replayed=1 " in paste(replay + " --yes").stdout
    received = [consume(broker, queue, group) for group in (GROUP, GROUP, "audit", "metering")]
    assert received == [["mine"], [], [], []]


def test_an_alert_has_the_last_error_and_its_age_on_the_brokers_clock(broker, queue, ctl):
    broker.push(queue, [1, 2], "p")
    for status in 500, 503:
        consume(broker, queue, "g", "dlq", error=f"the bank returned {status}")
        broker.advance(3_600_000)
    printed = ctl("needs -o table").stdout
    assert f"{queue}: 2 new dead letters from g, for 2h" in printed
    assert 'Its error was "the bank returned 503".' in printed


def test_a_partial_check_says_so(broker, queue, ctl):
    assert ctl("needs -o table").stderr == ""
    timer = {"op": "schedule", "queue": queue, "delayMs": 60_000, "data": 1}
    for batch in range(4):
        timers = [{**timer, "timerKey": f"{batch}-{number}"} for number in range(256)]
        broker.api("timers", {"operations": timers})
    assert "problems may be missing" in ctl("needs -o table").stderr
    broker.advance(60_000)


def test_a_paused_group_is_resumed(broker, queue, advice, paste):
    broker.push(queue, [1, 2], "p")
    consume(broker, queue, "-g")
    broker.api(f"consumer-groups/-g/queues/{queue}/pause", {"paused": True})
    broker.advance(6 * 60_000)
    assert paste(*advice("cg resume")).returncode == 0
    assert consume(broker, queue, "-g") == [2]


def test_a_stalled_run_is_shown_and_resumed(broker, advice, paste):
    broker.push("wf.invoice", [{"type": "start"}], "-eu/order 7")
    consume(broker, "wf.invoice", "workflow", "dlq")
    show, resume = advice("^queenctl workflow")
    hint = paste(show.replace(" -- ", " -o table -- ")).stderr
    assert "queenctl workflow resume invoice -- '-eu/order 7'" in hint
    assert paste(resume).returncode == 0
    assert consume(broker, "wf.invoice", "workflow") == [{"type": "start"}]


def test_a_printed_time_is_valid_input(broker, queue, ctl):
    broker.push(queue, [1], "p")
    consume(broker, queue, "g", "dlq")
    (time,) = re.findall(r"\S+\+0530", ctl(f"dlq list --queue={queue} -o table").stdout)
    assert json.loads(ctl(f"dlq list --queue={queue} --from={time}").stdout)


def test_a_waiting_job_names_its_limit(broker, queue, ctl):
    broker.configure(queue, unordered=True)
    policy = {"rate": {"messages": 1, "perMs": 60_000}}
    assert broker.request("PUT", f"/api/v1/consumer-groups/g/queues/{queue}/flow", policy)[0] == 200
    broker.push(queue, [1], "p")
    assert consume(broker, queue, "g") == [1]
    broker.push(queue, [2], "p", transactionId="second")
    assert "held back for g: rate limit" in ctl(f"job get {queue} p/second -o table").stderr


def test_dead_jobs_are_retried_and_others_cancelled_in_bulk(broker, queue, ctl):
    broker.configure(queue, unordered=True)
    broker.push(queue, [1], "p", transactionId="dead")
    consume(broker, queue, "g", "dlq")
    broker.push(queue, list(range(260)), "acme")
    assert "--dead" in ctl(f"job retry {queue} p/dead").stderr
    assert ctl(f"job retry {queue} p/dead --dead").stdout == "retried 1 dead job\n"
    for mistake in "", "--all", "--all --yes --partition=", "p/dead --status=running":
        assert ctl(f"job cancel {queue} {mistake}").returncode == 1
    assert ctl(f"job cancel {queue} --all --partition=acme --yes").stdout == "cancelled 260 jobs\n"
    assert [ctl(f"job cancel {queue} p/dead p/none").returncode for _ in range(2)] == [0, 4]
