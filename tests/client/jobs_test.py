"""Job queues and flow control, through the C++ library and queenctl."""

import datetime
import json
import os
import signal
import threading

import pytest
from queen_testing import DEADLINE_S, Broker, eventually
from queen_testing.endpoints import Endpoint, forward

GROUP = "g/1"


@pytest.fixture
def manual(processes):
    return Broker(processes, QUEEN_CLOCK="manual")


@pytest.fixture
def library(processes, broker, queue):
    def start(*options, server=broker.url):
        return processes.start(os.environ["LIBRARY_USER"], server, queue, *options)

    return start


@pytest.fixture
def work(processes, broker, queue):
    def start(url, *flags, server=broker.url):
        command = ["work", queue, "--url", url, "--cg", GROUP, "--from-mode", "all", *flags]
        return processes.start(os.environ["QUEENCTL"], *command, QUEEN_SERVER=server)

    return start


@pytest.fixture
def ctl(processes, broker):
    def run(*arguments, code=0, **options):
        result = processes.queenctl(broker, *arguments, **options)
        assert result.returncode == code, result.stdout + result.stderr
        return result

    return run


@pytest.fixture
def full(broker, queue):
    """The name of another queue, which is at its size limit."""
    broker.fill(queue + ".full")
    return queue + ".full"


@pytest.fixture
def front(broker):
    """A proxy of the broker that counts its 429 responses."""

    def respond(request):
        status, body, _ = forward(broker, request)
        proxy.rejections += status == 429
        return status, body, {"Retry-After": 0} if status == 429 else {}

    with Endpoint(respond) as proxy:
        proxy.rejections = 0
        yield proxy


def outcomes(command):
    return [json.loads(line)["outcome"] for line in command.lines()]


def options_of(broker, queue):
    return broker.api(f"resources/queues/{queue}")["options"]


def delay_ms(manual, queue):
    (row,) = manual.waiting(queue, GROUP)
    now = manual.api("admin/clock", {"advanceMs": 0})["now"]
    delay = datetime.datetime.fromisoformat(row["until"]) - datetime.datetime.fromisoformat(now)
    return round(delay / datetime.timedelta(milliseconds=1))


JOB_OPTIONS = {
    "unordered": True,
    "idlePartitionSeconds": 120,
    "retryBackoff": 1.5,
    "retryDelayMax": 60_000,
    "retryJitter": 0.25,
    "maxStoredBytes": 2**20,
}


def test_the_library_sets_job_options_and_reads_the_stored_size(library):
    program = library("jobs")
    assert program.exit_code() == 0, program.lines()
    assert JOB_OPTIONS.items() <= json.loads(program.lines()[0]).items()


def test_the_library_sets_reads_and_clears_a_policy_and_throws_for_a_bad_one(library):
    program = library("flow")
    assert (program.exit_code(), program.lines()) == (1, ["bad_flow"])


def test_work_sends_jobs_concurrently_and_retries_one_by_the_queues_backoff(work, manual, queue):
    together = threading.Barrier(4)

    def respond(request):
        if request.json["deliveryAttempt"] == 1:
            together.wait(DEADLINE_S)
        return request.json["data"], b"", {}

    manual.configure(queue, unordered=True, retryDelay=3000, retryJitter=0)
    manual.push(queue, [500] + [200] * 7)
    with Endpoint(respond) as endpoint:
        command = work(endpoint.url, "--concurrency", "4", "--timeout", "2m", server=manual.url)
        for count, expected_ms in enumerate([3000, 6000], 1):
            expected = ["completed"] * 7 + ["failed"] * count
            eventually(lambda: sorted(outcomes(command)) == expected)
            assert delay_ms(manual, queue) == expected_ms
            manual.api("admin/clock", {"toNext": True})


def test_work_holds_a_step_for_a_full_queue_without_calling_again(work, broker, queue, full, front):
    broker.configure(queue, unordered=True, retryLimit=0)
    broker.push(queue, [1])
    with Endpoint(lambda request: (200, {"push": [{"queue": full, "payload": 1}]}, {})) as endpoint:
        command = work(endpoint.url, "--steps", server=front.url)
        eventually(lambda: front.rejections >= 2)
        broker.configure(full, maxStoredBytes=0)
        assert eventually(lambda: outcomes(command)) == ["completed"]
    assert (len(endpoint.requests), broker.payloads(full, "Default")) == (1, [1])


@pytest.mark.parametrize("end", ["room", "interrupt"])
def test_push_waits_for_room_until_it_is_interrupted(processes, broker, full, front, end):
    command = [os.environ["QUEENCTL"], "push", full, "--data", "1"]
    push = processes.start(*command, QUEEN_SERVER=front.url)
    eventually(lambda: front.rejections >= 2)
    if end == "room":
        broker.configure(full, maxStoredBytes=0)
    else:
        push.send_signal(signal.SIGINT)
    assert push.exit_code() == (0 if end == "room" else 130)
    assert broker.payloads(full, "Default") == ([1] if end == "room" else [])


def test_push_splits_a_batch_that_the_broker_would_refuse(ctl, broker, queue):
    ctl("push", queue, "--batch", "100000", stdin="".join(f"{n}\n" for n in range(25_001)))
    assert broker.payloads(queue, "Default") == list(range(25_001))


def test_push_gives_up_after_the_full_timeout(ctl, full):
    error = ctl("push", full, "--data", "1", "--full-timeout", "0s", code=2).stderr
    assert full in error and "queue_full" in error


def test_flags_set_the_job_options_and_describe_shows_them(ctl, broker, queue):
    flags = """--unordered --idle-partition-time 2m --retry-backoff 1.5 --retry-delay-max 1m
        --retry-jitter .25 --max-stored-bytes 1MiB"""
    assert ctl("queue", "create", queue, *flags.split()).stderr == ""
    assert JOB_OPTIONS.items() <= options_of(broker, queue).items()
    broker.push(queue, [12345], transactionId="abc")
    eventually(lambda: broker.api(f"resources/queues/{queue}")["storedBytes"])
    table = ctl("queue", "describe", queue, "-o", "table").stdout
    rows = [line.split() for line in table.splitlines()]
    assert ["Stored", "8B"] in rows and ["retryJitter", "0.25"] in rows
    assert "bad_option" in ctl("queue", "configure", queue, "--unordered=false", code=1).stderr


@pytest.mark.parametrize(
    "flag, complaint",
    [
        ("--retry-jitter=20%", "such as 2 or 0.5"),
        ("--retry-backoff=11", "retryBackoff"),
        ("--max-stored-bytes=10M", "such as 10MiB"),
        ("--max-stored-bytes=1MB", "maxStoredBytes"),
        ("--idle-partition-time=60500ms", "whole seconds"),
    ],
)
def test_a_bad_job_flag_creates_no_queue(ctl, broker, queue, flag, complaint):
    assert complaint in ctl("queue", "create", queue, flag, code=1).stderr
    assert broker.request("GET", f"/api/v1/resources/queues/{queue}")[0] == 404


@pytest.mark.parametrize(
    "config",
    [
        "{unordered: true}",
        "{unordered: true, retryDelay: 0}",
        "{unordered: true, retryJitter: null, retryBackoff: 3.0, deliveryLimit: 0}",
        "{retryDelay: 5, retryBackoff: 1.50, retryJitter: .1, maxStoredBytes: 1.5MiB}",
    ],
)
def test_apply_predicts_job_options_and_repeats_without_a_change(ctl, broker, queue, config):
    def apply(file, *flags):
        return ctl("apply", "-f", "-", *flags, stdin=file).stdout.replace("[dry-run]", "applied")

    broker.configure(queue)
    file = f"kind: Queue\nname: {queue}\nconfig: {config}\n"
    assert apply(file, "--dry-run") == apply(file) != apply(file)
    broker.push(queue, [1])
    options = options_of(broker, queue)
    exports = [ctl("queue", "describe", queue, "-o", form).stdout for form in ("yaml", "json")]
    exports.append(ctl("queue", "list", "--namespace", queue).stdout)
    for text in file, *exports:
        assert apply(text, "--dry-run") == apply(text) == f'applied queue "{queue}": unchanged\n'
    assert options_of(broker, queue) == options
    assert options["maxStoredBytes"] == (3 * 2**19 if "MiB" in config else 0)


@pytest.mark.parametrize(
    "option, complaint",
    [
        ("maxStoredBytes: 10M", "such as 10MiB"),
        ("maxStoredBytes: [1]", "such as 10MiB"),
        ("retryJitter: 20%", "such as 0.5"),
        ("retryBackoff: true", "such as 0.5"),
        ("unordered: 1", "true or false"),
        ("storedBytes: 5", "unknown config key"),
    ],
)
def test_a_bad_job_option_stops_the_whole_file(ctl, broker, queue, option, complaint):
    file = f"kind: Queue\nname: {queue}\n---\nkind: Queue\nname: b\nconfig:\n  {option}\n"
    assert complaint in ctl("apply", "-f", "-", stdin=file, code=1).stderr
    assert broker.request("GET", f"/api/v1/resources/queues/{queue}")[0] == 404


POLICY = """\
concurrency: 9
rate: {messages: 1000, burst: 50}
keySeparator: /
perKey: {concurrency: 1}
keys:
  007: {concurrency: 5, rate: {messages: 1, perMs: 3600000}, weight: 3, priority: -2}
"""


def policy_of(broker, queue, group="g"):
    return broker.api(f"consumer-groups/{group}/queues/{queue}/flow")["flow"]


def test_flow_shows_the_policy_and_what_it_holds_back(ctl, broker, queue):
    for partition in "a/1", "a/2", "007/1", "007/2":
        broker.push(queue, [1], partition)
    assert "has no flow policy" in ctl("cg", "flow", "g", queue, "-o", "table").stdout
    result = ctl("cg", "flow", "g", queue, "-f", "-", stdin=POLICY)
    assert broker.url in result.stderr and 'no consumer group "g" yet' in result.stderr
    assert len(broker.pop(queue, consumerGroup="g", subscriptionMode="all", batch=9)) == 2
    table = ctl("cg", "flow", "g", queue, "-o", "table").stdout
    lines = [" ".join(line.split()) for line in table.splitlines()]
    assert lines[2:9] == [
        "Concurrency 9",
        "Rate 1000 per 1s, burst 50",
        "Key separator /",
        "Concurrency per key 1",
        "Rate per key -",
        "Leased 2",
        "Held by -",
    ]
    assert "007 -2 3 5 1 per 3600s, burst 1" in lines and "a 1 1 concurrency limit -" in lines
    assert any(line.startswith("007 1 1 rate limit 2") for line in lines)
    partitions = ctl("cg", "describe", "g", "-o", "table").stdout
    assert "rate limit" in partitions and "concurrency limit" in partitions
    assert "removed" in ctl("cg", "flow", "g", queue, "--clear").stdout
    assert policy_of(broker, queue) is None


@pytest.mark.parametrize("form", ["json", "yaml", "jsonpath={.flow}"])
def test_flow_accepts_its_own_output_as_windows_saves_it(ctl, broker, queue, tmp_path, form):
    broker.configure(queue)
    ctl("cg", "flow", "g", queue, "-f", "-", stdin=POLICY)
    text = ctl("cg", "flow", "g", queue, "-o", form).stdout
    (tmp_path / "flow").write_bytes(("\ufeff" + text.replace("\n", "\r\n")).encode())
    ctl("cg", "flow", "copy", queue, "-f", tmp_path / "flow")
    assert policy_of(broker, queue, "copy") == policy_of(broker, queue)
    assert policy_of(broker, queue, "copy")["keys"]["007"]["weight"] == 3
    without_policy = ctl("cg", "flow", "none", queue).stdout
    ctl("cg", "flow", "copy", queue, "-f", "-", stdin=without_policy)
    assert policy_of(broker, queue, "copy") is None


@pytest.mark.parametrize(
    "file, complaint",
    [
        ("", "--clear"),
        ("null", "--clear"),
        ("[1]", "one policy"),
        ("concurrency: 5\n---\nconcurrency: 6\n", "one policy"),
        ("concurrency: 5\nconcurrency: 6\n", "twice"),
        ("concurency: 5", "bad_flow"),
        ("concurrency: 0", "bad_flow"),
        ("flow: {}\nconcurrency: 5", 'unknown key "concurrency"'),
    ],
)
def test_a_bad_policy_file_lifts_no_limit(ctl, broker, queue, file, complaint):
    broker.configure(queue)
    ctl("cg", "flow", "g", queue, "-f", "-", stdin='{"concurrency": 1}')
    assert complaint in ctl("cg", "flow", "g", queue, "-f", "-", stdin=file, code=1).stderr
    assert policy_of(broker, queue)["concurrency"] == 1


def test_flow_rejects_wrong_arguments(ctl):
    assert "combined" in ctl("cg", "flow", "g", "q", "--clear", "-f", "-", code=1).stderr
    assert "__QUEUE_MODE__" in ctl("cg", "flow", "", "q", "--clear", code=1).stderr
    assert "not_found" in ctl("cg", "flow", "g", "absent", code=1).stderr


def fail_waiting(broker, queue):
    for message in broker.pop(queue, consumerGroup=GROUP, subscriptionMode="all", batch=64):
        ids = "transactionId", "partitionId", "leaseId", "consumerGroup"
        failure = {"status": "failed", "error": "connection refused", "delayMs": 3600_000}
        broker.api("ack", {**{name: message[name] for name in ids}, **failure})


def test_queenctl_finds_retries_and_cancels_jobs(ctl, broker, queue):
    broker.configure(queue, unordered=True)
    for number in range(4):
        broker.push(queue, [number], "é/..", transactionId=str(number))
    fail_waiting(broker, queue)
    for command in ("status", queue, "é/../0"), ("list", queue, "--status", "retrying"):
        for form in "table", "json", "raw":
            shown = ctl("job", *command, "-o", form).stdout
            assert all(text in shown for text in ("é/../0", "retrying", "connection refused"))
    for selection in (), ("é/../0", "--all"), ("--all", "--cg", ""):
        ctl("job", "retry", queue, *selection, code=1)
    assert ctl("job", "retry", queue, "é/../0", "é/../1").stdout == "ended 2 backoffs\n"
    ctl("job", "cancel", queue, "é/../2")
    ctl("job", "retry", queue, "--all", "--cg", "other", code=4)
    assert ctl("job", "retry", queue, "--all").stdout == "ended 1 backoff\n"
    counts = json.loads(ctl("job", "count", queue, "--cg", GROUP).stdout)
    assert (counts["waiting"], counts["cancelled"], counts["retrying"]) == (3, 1, 0)
    broker.pop(queue, consumerGroup=GROUP, batch=64, autoAck="true")
    assert "already completed" in ctl("job", "cancel", queue, "é/../0", code=4).stderr
    for command in "get", "cancel":
        assert "no job named" in ctl("job", command, queue, "0", code=4).stderr


def test_queenctl_says_that_a_cancellation_leaves_a_dead_run(ctl, broker, queue):
    broker.configure(queue, unordered=True, dedupWindowSeconds=0)
    broker.push(queue, [0], "Default", transactionId="1")
    [job] = broker.pop(queue, consumerGroup=GROUP, subscriptionMode="all")
    ids = {name: job[name] for name in ("transactionId", "partitionId", "leaseId")}
    broker.api("ack", {**ids, "consumerGroup": GROUP, "status": "dlq"})
    assert broker.api(f"jobs/{queue}/Default/1")["status"] == "dead"
    ctl("push", queue, "--delay", "1h", "--data", "1", "--transaction-id", "1")
    assert "has a dead run" in ctl("job", "cancel", queue, "Default/1").stdout


def test_queenctl_lists_jobs_beyond_an_empty_page(ctl, broker, queue):
    broker.configure(queue, unordered=True)
    broker.push(queue, range(1500), "acme")
    broker.push(queue, [0], "acme", transactionId="z")
    ctl("job", "cancel", queue, "acme/z")
    assert broker.api(f"jobs/{queue}", partition="acme", status="cancelled")["jobs"] == []
    listed = ctl("job", "list", queue, "--partition", "acme", "--status", "cancelled")
    assert [job["name"] for job in json.loads(listed.stdout)] == ["acme/z"]


def test_queenctl_delays_pushes(ctl, broker, queue):
    broker.configure(queue, unordered=True)
    push = "push", queue, "--delay", "1h"
    one = *push, "--data", '"text"', "--header", "a=b", "--transaction-id"
    assert '"Default/1"' in ctl(*one, "1").stderr
    assert "1 skipped as duplicate" in ctl(*one, "1").stdout
    assert "must not contain" in ctl(*one, "a/b", code=1).stderr
    job = broker.api(f"jobs/{queue}/Default/1")
    assert (job["status"], job["data"], job["headers"]) == ("scheduled", "text", {"a": "b"})
    results = json.loads(ctl(*push, "--batch", "1000", "-o", "json", stdin="1\n" * 300).stdout)
    ctl("job", "cancel", queue, results[299]["jobName"])
    assert broker.api(f"jobs/{queue}")["counts"]["scheduled"] == 300


def test_partition_describe_shows_attempts_and_the_error(ctl, broker, queue):
    queue += ".v2"
    broker.push(queue, [1], "order-1")
    fail_waiting(broker, queue)
    describe = "partition", "describe", queue, "order-1"
    for form in "table", "wide", "yaml", "raw":
        assert "connection refused" in ctl(*describe, "-o", form).stdout
    [group] = json.loads(ctl(*describe).stdout)["groups"]
    assert (group["attempts"], group["retryCount"]) == (1, 1)
