"""`queenctl work` against real brokers and local endpoints."""

import base64
import datetime
import hashlib
import hmac
import json
import os
import signal
import ssl
import threading
import time

import pytest
from queen_testing import DEADLINE_S, FULL_SIZE, JWT_SECRET, Broker, Cluster, eventually
from queen_testing import free_port, token, write_certificate
from queen_testing.endpoints import Endpoint, forward
from queen_testing.processes import TOOLS

NGINX = TOOLS / "usr/sbin/nginx"
OK = (200, b"", {})


@pytest.fixture
def work(processes, broker, queue):
    def start(url, *flags, server=broker.url):
        group = ["--cg", "g", "--from-mode", "all"]
        command = [os.environ["QUEENCTL"], "work", queue, "--url", url, *group, *flags]
        return processes.start(*command, QUEEN_SERVER=server)

    return start


def attempts(command, count):
    eventually(lambda: len(command.lines()) >= count)
    return [json.loads(line) for line in command.lines()]


def outcomes(command, count):
    return [attempt["outcome"] for attempt in attempts(command, count)]


def count_and_push(request):
    count = (request.json["state"] or 0) + 1
    result = {
        "queue": request.json["queue"] + ".out",
        "partition": request.json["partition"],
        "payload": [count, request.json["data"]],
    }
    return 200, {"state": count, "push": [result]}, {}


def test_a_request_is_signed_with_both_secrets_and_has_no_token(work, broker, queue, tmp_path):
    keys = [b"old key" * 4, b"new key" * 5]
    secrets = tmp_path / "secrets"
    secrets.write_bytes(b"".join(b"whsec_" + base64.b64encode(key) + b"\r\n" for key in keys))
    data = {"total": 9007199254740993, "text": "\ud800"}
    pushed = broker.push(queue, [data], transactionId="t")[0]
    with Endpoint(lambda request: OK) as endpoint:
        flags = ["--secret-file", secrets, "--header", "X-Team: a:b", "--token", "secret"]
        attempt = attempts(work(endpoint.url + "/hook/?a=1,2", *flags), 1)[0]
    (request,) = endpoint.requests
    identity = {"id": pushed["message_id"], "queue": queue, "partition": queue}
    assert attempt.pop("tookMs") >= 0
    assert attempt == {**identity, "deliveryAttempt": 1, "status": 200, "outcome": "completed"}
    assert request.json == {
        **identity,
        "transactionId": "t",
        "offset": 0,
        "consumerGroup": "g",
        "deliveryAttempt": 1,
        "createdAt": broker.records(queue, queue)[0]["ts"],
        "traceId": None,
        "headers": None,
        "data": data,
    }
    headers = request.headers
    assert (request.path, headers["X-Team"]) == ("/hook/?a=1,2", "a:b")
    assert (headers["Content-Type"], headers["Authorization"]) == ("application/json", None)
    assert headers["webhook-id"] == "g:" + pushed["message_id"]
    assert abs(int(headers["webhook-timestamp"]) - time.time()) < DEADLINE_S
    signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + request.body
    assert headers["webhook-signature"].split(" ") == [
        "v1," + base64.b64encode(hmac.digest(key, signed, hashlib.sha256)).decode() for key in keys
    ]


def test_a_step_commits_with_the_ack_and_only_with_steps(work, broker, queue):
    step = {
        "push": [{"queue": queue + ".out", "payload": 1}],
        "kv": [{"op": "incr", "ns": "totals", "key": queue, "delta": 12, "forever": True}],
        "timers": [{"op": "schedule", "queue": queue, "key": "k", "delayMs": 1e7, "payload": 1}],
    }
    with Endpoint(lambda request: (200, step, {})) as endpoint:
        for flags, written in ([], False), (["--steps"], True):
            broker.push(queue, [1])
            command = work(endpoint.url, *flags)
            assert outcomes(command, 1) == ["completed"]
            assert broker.value("totals", queue) == (12 if written else None)
            assert broker.payloads(queue + ".out", "Default") == ([1] if written else [])
            assert broker.api(f"timers/{queue}/k")["found"] == written
            command.terminate()
            assert command.exit_code() == 0


def test_a_repeated_step_emits_the_same_identities(work, broker, queue):
    out = {"queue": queue + ".out", "payload": 1}
    timer = {**out, "op": "schedule", "key": "k", "delayMs": 1e7}
    step, ids = {"push": [out, {**out, "transactionId": None}], "timers": [timer]}, []
    with Endpoint(lambda request: (200, step, {})) as endpoint:
        broker.push(queue, [1])
        for _ in range(2):
            command = work(endpoint.url, "--steps")
            assert outcomes(command, 1) == ["completed"]
            command.terminate()
            assert command.exit_code() == 0
            pushed = broker.pop(out["queue"], batch=2, autoAck="true")
            ids += [each["transactionId"] for each in pushed]
            ids.append(broker.api(f"timers/{queue}.out/k")["txn"])
            start = {"timestamp": "2000-01-01T00:00:00Z"}
            broker.api(f"consumer-groups/g/queues/{queue}/seek", start)
    identities = [each[10:] for each in ids]
    assert identities[:3] == identities[3:]
    assert (len(set(identities)), len(set(ids))) == (3, 6)


def test_named_messages_carry_their_identity_in_a_header(work, broker, queue):
    out, named = queue + ".out", []
    broker.configure(out, dedupWindowSeconds=0)
    items = [{"queue": out, "payload": 1, "transactionId": n, "headers": {"a": n}} for n in "xy"]
    with Endpoint(lambda request: (200, {"push": items}, {})) as endpoint:
        broker.push(queue, [1], "p")
        command = work(endpoint.url, "--steps")
        for runs in 1, 2:
            if runs == 2:
                items.reverse()
                broker.api(f"consumer-groups/g/queues/{queue}/partitions/p/seek", {"offset": 0})
            assert outcomes(command, runs) == ["completed"] * runs
            pushed = broker.pop(out, batch=2, autoAck="true")
            named.append({each["transactionId"]: each["headers"] for each in pushed})
    assert named[0] == named[1] and named[0]["x"].keys() == {"a", "x-queen-identity"}


def test_state_is_kept_when_absent_and_deleted_by_null(work, broker, queue):
    broker.push(queue, [{"state": {"a": 1}}, {}, {"state": None}, {"state": None}])
    broker.push(queue, [{}], "x" * 513)
    with Endpoint(lambda request: (200, request.json["data"], {})) as endpoint:
        command = work(endpoint.url, "--state", "orders", "--state-ttl", "1h")
        assert sorted(outcomes(command, 5)) == ["completed"] * 4 + ["dlq"]
    assert [r.json["state"] for r in endpoint.requests] == [None, {"a": 1}, {"a": 1}, None]
    assert "valid state key" in broker.dead_letters(queue)[0]["errorMessage"]


FAILURES = {
    "status": ((500, b"\xff" + b"x" * 2000, {}), "HTTP 500: \ufffd" + "x" * 1023),
    "redirect": ((307, b"", {"Location": "/other"}), "HTTP 307"),
    "invalid JSON": ((200, b"ok", {}), "not valid JSON"),
    "unknown field": ((200, {"pushes": []}, {}), '"pushes"'),
    "state without --state": ((200, {"state": 1}, {}), "needs --state"),
    "large body": ((200, b" " * (16 * 2**20 + 1), {}), "16 MiB"),
    "400": ((200, {"kv": [{"op": "nonsense"}]}, {}), "(kv_"),
    "413": ((200, {"kv": [{"op": "get", "ns": "n", "key": "k" * 600}]}, {}), "too_large"),
    "rollback": (
        (200, {"kv": [{"op": "delete", "ns": "n", "key": "absent", "required": True}]}, {}),
        "kv_precondition",
    ),
}


@pytest.mark.parametrize("failure", FAILURES)
def test_a_failure_spends_a_retry_and_says_why(work, broker, queue, failure):
    response, reason = FAILURES[failure]
    broker.configure(queue, retryLimit=1, retryDelay=1)
    broker.push(queue, [1])
    with Endpoint(lambda request: response) as endpoint:
        # Another slot may take the retry and report it first.
        assert sorted(outcomes(work(endpoint.url, "--steps"), 2)) == ["dlq", "failed"]
    assert len(endpoint.requests) == 2
    error = broker.dead_letters(queue)[0]["errorMessage"]
    assert reason in error and "x" * 1024 not in error


def test_422_is_a_dead_letter_at_once_and_a_timeout_is_a_failure(work, broker, queue):
    release = threading.Event()

    def respond(request):
        if request.json["data"] == "slow":
            release.wait(DEADLINE_S)
        return 422, b"no", {}

    broker.configure(queue, retryLimit=1, retryDelay=3600_000)
    with Endpoint(respond) as endpoint:
        # Only the request that is never answered has a short timeout.
        for payload, timeout, outcome in ("invalid", "2m", "dlq"), ("slow", "1s", "failed"):
            broker.push(queue, [payload])
            command = work(endpoint.url, "--timeout", timeout)
            assert outcomes(command, 1) == [outcome]
            command.terminate()
            assert command.exit_code() == 0
        release.set()


def test_a_partition_waits_for_the_end_of_a_request_that_timed_out(work, broker, queue):
    release, applied = threading.Event(), []

    def respond(request):
        if request.json["data"] == "first" and request.json["deliveryAttempt"] == 1:
            release.wait(DEADLINE_S)
        applied.append(request.json["data"])
        return OK

    def is_handed_back():
        return any(row["state"] == "retry delay" for row in broker.waiting(queue, "g"))

    # The message becomes a dead letter at once, so only a hand-back causes a delay.
    broker.configure(queue, retryLimit=0, retryDelay=0)
    broker.push(queue, ["first", "second"])
    with Endpoint(respond) as endpoint:
        command = work(endpoint.url, "--timeout", "1s")
        assert outcomes(command, 1) == ["dlq"]
        broker.push(queue, ["other"], "other")
        assert outcomes(command, 2) == ["dlq", "completed"]
        eventually(is_handed_back)
        release.set()
        assert outcomes(command, 3) == ["dlq", "completed", "completed"]
    assert applied == ["other", "first", "second"]


def test_another_slot_probes_while_the_first_waits_for_an_overdue_request(work, broker, queue):
    release, recovered = threading.Event(), threading.Event()

    def respond(request):
        if request.json["data"] == "slow":
            release.wait(DEADLINE_S)
        return OK if recovered.is_set() else (502, b"", {})

    broker.configure(queue, retryLimit=0)
    with Endpoint(respond) as endpoint:
        command = work(endpoint.url, "--timeout", "1s", "--concurrency", "3")
        for partition in "ab":
            broker.push(queue, ["slow"], partition)
        assert outcomes(command, 2) == ["dlq", "dlq"]
        for partition in "cd":
            broker.push(queue, [1], partition)
        assert outcomes(command, 4)[2:4] == ["retry", "retry"]
        recovered.set()
        eventually(lambda: outcomes(command, 1).count("completed") == 2)
        command.terminate()
        assert command.exit_code() == 0
        release.set()


@pytest.mark.parametrize("exists", [True, False], ids=["at the start", "created later"])
def test_state_on_a_job_queue_is_refused(work, broker, queue, capfd, exists):
    with Endpoint(lambda request: OK) as endpoint:
        if exists:
            broker.configure(queue, unordered=True)
        command = work(endpoint.url, "--state", "counts")
        if not exists:
            eventually(lambda: queue in json.dumps(broker.api("workers")["workers"]))
            broker.configure(queue, unordered=True)
            broker.push(queue, [1])
        assert command.exit_code() == 1
    assert endpoint.requests == []
    assert "is a job queue" in capfd.readouterr().err


def remaining_s(node, queue):
    (row,) = node.waiting(queue, "g")
    now = node.api("admin/clock", {"advanceMs": 0})["now"]
    parse = datetime.datetime.fromisoformat
    return (parse(row["until"]) - parse(now)).total_seconds()


@pytest.mark.parametrize(
    "status, headers, outcome, shortest_s, longest_s",
    [
        (429, {"Retry-After": 120}, "retry", 120, 120),
        (503, {}, "retry", 5, 5),
        (502, {}, "retry", 1, 1),
        (500, {}, "failed", 0.8, 1),
    ],
)
def test_a_message_waits_before_its_next_attempt(
    processes, work, queue, status, headers, outcome, shortest_s, longest_s
):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.push(queue, [1])
    with Endpoint(lambda request: (status, b"", headers)) as endpoint:
        assert outcomes(work(endpoint.url, server=node.url), 1) == [outcome]
    assert shortest_s - 0.01 <= remaining_s(node, queue) <= longest_s + 0.01


def test_retry_after_pauses_every_slot(work, broker, queue):
    def respond(request):
        request.arrived = time.monotonic()
        return (429, b"", {"Retry-After": 1}) if request.json["data"] == "first" else OK

    broker.push(queue, ["first"])
    with Endpoint(respond) as endpoint:
        command = work(endpoint.url)
        attempts(command, 1)
        broker.push(queue, ["second"], "other")
        eventually(lambda: "completed" in outcomes(command, 1))
    assert endpoint.requests[1].arrived - endpoint.requests[0].arrived >= 1


@pytest.mark.parametrize("outage", [(502, b"", {}), None], ids=["502", "reset"])
def test_an_outage_behind_a_proxy_spends_no_retry(work, broker, queue, outage):
    recovered = threading.Event()
    broker.configure(queue, retryLimit=0)
    for partition in range(4):
        broker.push(queue, [1, 2], f"p{partition}")
    with Endpoint(lambda request: OK if recovered.is_set() else outage) as endpoint:
        command = work(endpoint.url, "--concurrency", "1")
        assert set(outcomes(command, 2)) == {"retry"}
        recovered.set()
        eventually(lambda: outcomes(command, 1).count("completed") == 8)
    assert broker.dead_letters(queue) == []


def test_a_lone_message_that_looks_like_an_outage_is_named_in_a_warning(work, broker, queue, capfd):
    broker.configure(queue, retryLimit=0)
    pushed = broker.push(queue, ["slow", "next"])[0]
    with Endpoint(lambda request: (504, b"", {})) as endpoint:
        assert set(outcomes(work(endpoint.url), 3)) == {"retry"}
    warnings = capfd.readouterr().err
    assert f"message {pushed['message_id']} in {queue}/{queue} keeps failing (HTTP 504)" in warnings
    assert "--timeout" in warnings
    assert broker.dead_letters(queue) == []


def test_a_message_that_fails_while_others_are_served_spends_its_retries(work, broker, queue):
    broker.configure(queue, retryLimit=1, retryDelay=1)
    broker.push(queue, ["poison"])
    with Endpoint(lambda r: None if r.json["data"] == "poison" else OK) as endpoint:
        command = work(endpoint.url)
        assert outcomes(command, 1)[0] == "retry"
        broker.push(queue, ["good"], "other")
        eventually(lambda: {"completed", "failed", "dlq"} <= set(outcomes(command, 1)))
    verdicts = [each for each in outcomes(command, 1) if each != "retry"]
    assert sorted(verdicts) == ["completed", "dlq", "failed"]
    assert "closed without a response" in broker.dead_letters(queue)[0]["errorMessage"]


def test_a_replay_keeps_the_webhook_id_and_the_trace(work, broker, queue):
    trace = f"00-{'a' * 32}-{'b' * 16}-01"
    broker.push(queue, [1], headers={"traceparent": trace})
    with Endpoint(lambda request: OK if endpoint.requests[1:] else (422, b"", {})) as endpoint:
        command = work(endpoint.url)
        attempts(command, 1)
        broker.api("dlq/replay", {"queue": queue, "deliverTo": "group"})
        assert outcomes(command, 2) == ["dlq", "completed"]
    first, second = endpoint.requests
    assert first.json["id"] != second.json["id"]
    assert first.headers["webhook-id"] == second.headers["webhook-id"]
    assert first.headers["traceparent"] == second.headers["traceparent"] == trace


@pytest.mark.parametrize("command", ["work", "tail"])
def test_a_replaced_token_file_is_followed(processes, broker, queue, tmp_path, command):
    file, accepted = tmp_path / "token", ["first"]

    def proxy(request):
        if request.headers["Authorization"] != f"Bearer {accepted[-1]}":
            return 401, {"code": "invalid_token"}, {}
        return forward(broker, request)

    file.write_text("first\n")
    broker.push(queue, [1])
    with Endpoint(proxy) as front, Endpoint(lambda request: OK) as endpoint:
        if command == "work":
            flags = ["--url", endpoint.url, "--token-file", file, "--server", front.url]
        else:
            context = ["c", "--server", front.url, "--token-ref", f"file://{file}"]
            processes.queenctl(broker, "config", "set-context", *context)
            flags = ["-f", "--from", "beginning", "--context", "c"]
        program = processes.start(os.environ["QUEENCTL"], command, queue, *flags)
        attempts(program, 1)
        file.write_text("second\n")
        # A request that is on its way meets the 401 and is repeated.
        accepted.append("second")
        for count in 2, 3:
            broker.push(queue, [count])
            eventually(lambda: len(program.lines()) == count or program.poll() is not None)
        assert program.poll() is None


def test_an_endpoint_that_is_down_is_probed_and_causes_no_dead_letter(work, broker, queue):
    """QUEEN_FULL_SIZE=1 keeps the endpoint down for two minutes."""
    broker.configure(queue, retryLimit=0)
    for partition in range(20):
        broker.push(queue, [1], f"p{partition}")
    port = free_port()
    began = time.monotonic()
    command = work(f"http://127.0.0.1:{port}", "--concurrency", "2")
    assert set(outcomes(command, 3)) == {"retry"}
    assert time.monotonic() - began >= 1  # a third attempt can only be a probe
    if FULL_SIZE:
        time.sleep(max(0, began + 120 - time.monotonic()))
    with Endpoint(lambda request: OK, port) as endpoint:
        recovered = time.monotonic()
        eventually(lambda: endpoint.requests)
        if FULL_SIZE:  # Only then has the interval between probes reached its ceiling.
            assert time.monotonic() - recovered <= 35
        eventually(lambda: outcomes(command, 1).count("completed") == 20)
    assert broker.dead_letters(queue) == []


def test_changed_state_calls_the_endpoint_again_without_a_retry(work, broker, queue):
    def respond(request):
        if request.json["state"] is None:
            put = {"op": "put", "ns": "orders", "key": queue, "value": 10, "forever": True}
            broker.api("kv", {"operations": [put]})
        return count_and_push(request)

    broker.configure(queue, retryLimit=0)
    broker.push(queue, ["a"])
    with Endpoint(respond) as endpoint:
        assert outcomes(work(endpoint.url, "--state", "orders"), 2) == ["retry", "completed"]
    assert broker.payloads(queue + ".out", queue) == [[11, "a"]]


def test_the_answer_for_a_lost_lease_is_discarded(work, broker, queue):
    def respond(request):
        broker.api(f"consumer-groups/g/queues/{queue}/seek", {"toEnd": True})
        return count_and_push(request)

    broker.push(queue, ["a"])
    with Endpoint(respond) as endpoint:
        assert outcomes(work(endpoint.url, "--state", "orders"), 1) == ["lease_lost"]
    assert broker.value("orders", queue) is None


def test_a_commit_without_a_verdict_is_resent_under_its_key(work, broker, queue):
    troubles = [429, 503, 507, "drop"]

    def proxy(request):
        if not request.path.endswith("/transaction") or not troubles:
            return forward(broker, request)
        if (trouble := troubles.pop(0)) != "drop":
            return trouble, {}, {"Retry-After": 0}
        forward(broker, request)

    broker.push(queue, ["a"])
    with Endpoint(count_and_push) as endpoint, Endpoint(proxy) as front:
        command = work(endpoint.url, "--state", "orders", "--concurrency", "1", server=front.url)
        assert outcomes(command, 1) == ["completed"]
    commits = [r for r in front.requests if r.path.endswith("/transaction")]
    assert len(commits) == 5
    assert len({(r.headers["Idempotency-Key"], r.body) for r in commits}) == 1
    assert all(r.headers["Queen-Worker"] for r in front.requests if "/pop/" in r.path)
    assert len(endpoint.requests) == 1
    assert broker.payloads(queue + ".out", queue) == [[1, "a"]]


@pytest.mark.parametrize("number, code", [(signal.SIGTERM, 0), (signal.SIGINT, 130)])
def test_a_signal_under_load_leaves_no_lease(work, broker, queue, number, code):
    for partition in range(6):
        broker.push(queue, range(200), f"p{partition}")
    with Endpoint(lambda request: OK) as endpoint:
        command = work(endpoint.url)
        attempts(command, 20)
        command.send_signal(number)
        assert command.exit_code() == code
    assert outcomes(command, 1) == ["completed"] * len(endpoint.requests)
    assert {row["state"] for row in broker.waiting(queue, "g")} <= {"ready"}


def test_counts_are_exact_when_leader_command_and_endpoint_fail(processes, work, queue):
    """QUEEN_FULL_SIZE=1 runs 20,000 messages with ten failures of each kind."""
    partitions, each, rounds = (200, 100, 10) if FULL_SIZE else (10, 20, 1)
    cluster = Cluster(processes)
    leader = cluster.leader()
    leader.configure(queue, retryLimit=1000)
    names = [f"p{number}" for number in range(partitions)]
    for name in names:
        leader.push(queue, range(each), name)
    stride = partitions * each // (rounds + 1)

    def respond(request):
        if len(endpoint.requests) % stride == 0:
            return None
        return count_and_push(request)

    with Endpoint(respond) as endpoint:
        flags = [endpoint.url, "--state", "counts", "--timeout", "2m"]
        copies = [work(*flags, server=cluster.url) for _ in range(2)]
        for number in range(rounds):
            eventually(lambda: len(endpoint.requests) > number * stride + 20)
            cluster.leader().restart()
            copies[number % 2].kill()
            copies[number % 2] = work(*flags, server=cluster.url)
        leader = cluster.leader()
        # Shortened, so that the test need not wait for the leases of a dead copy.
        for row in leader.waiting(queue, "g"):
            if row["state"] == "leased":
                leader.api(f"lease/{row['leaseId']}/extend", {"seconds": 1})
        for name in names:
            eventually(lambda: leader.value("counts", name) == each)
            assert leader.payloads(queue + ".out", name) == [[n + 1, n] for n in range(each)]


def test_a_slow_request_is_sent_once_across_a_leader_change(processes, work, queue):
    """QUEEN_FULL_SIZE=1 makes the request take 90 seconds, which is three leases."""
    cluster = Cluster(processes)
    cluster.leader().push(queue, ["slow"])
    leader_changed = threading.Event()

    def respond(request):
        began = time.monotonic()
        leader_changed.wait(DEADLINE_S)
        if FULL_SIZE:
            time.sleep(max(0, began + 90 - time.monotonic()))
        return count_and_push(request)

    with Endpoint(respond) as endpoint:
        # The second copy would receive the message if the first one lost its lease.
        flags = [endpoint.url, "--state", "counts", "--timeout", "2m"]
        copies = [work(*flags, server=cluster.url) for _ in range(2)]
        eventually(lambda: endpoint.requests)
        cluster.leader().restart()
        leader = cluster.leader()
        leader_changed.set()
        (line,) = eventually(lambda: [line for copy in copies for line in copy.lines()])
    assert json.loads(line)["outcome"] == "completed"
    assert len(endpoint.requests) == leader.value("counts", queue) == 1


@pytest.mark.skipif(not NGINX.exists(), reason="needs nginx")
def test_a_rate_limit_of_nginx_spends_no_retry(processes, work, broker, queue, tmp_path):
    broker.configure(queue, retryLimit=0)
    for partition in range(4):
        broker.push(queue, [1], f"p{partition}")
    port = free_port()
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    with Endpoint(lambda request: OK) as endpoint:
        (tmp_path / "nginx.conf").write_text(
            "daemon off; master_process off; pid pid; events {} http { access_log off;"
            + "".join(f"{kind}_temp_path {kind};" for kind in kinds)
            + "limit_req_zone $server_port zone=all:1m rate=2r/s;"
            + f"server {{ listen 127.0.0.1:{port}; limit_req zone=all;"
            + f"add_header Retry-After 1 always; location / {{ proxy_pass {endpoint.url}; }} }} }}"
        )
        processes.start(NGINX, "-p", tmp_path, "-e", "stderr", "-c", "nginx.conf")
        command = work(f"http://127.0.0.1:{port}")
        eventually(lambda: outcomes(command, 1).count("completed") == 4)
    assert 503 in [attempt["status"] for attempt in attempts(command, 4)]
    assert broker.dead_letters(queue) == []


@pytest.mark.parametrize("refuser", ["command", "endpoint"])
def test_a_tls_refusal_spends_no_retry_and_insecure_does_not_apply(
    processes, broker, queue, tmp_path, refuser
):
    """In TLS 1.3, the endpoint's refusal arrives after the command's handshake has ended."""
    files, trust = write_certificate(tmp_path), {}
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*files)
    if refuser == "endpoint":
        context.minimum_version, context.verify_mode = (ssl.TLSVersion.TLSv1_3, ssl.CERT_REQUIRED)
        trust = {"SSL_CERT_FILE": str(files[0])}
    endpoint = Endpoint(lambda request: OK)
    endpoint.socket = context.wrap_socket(endpoint.socket, server_side=True)
    broker.push(queue, [1])
    flags = ["--url", endpoint.url.replace("http", "https"), "--insecure", "--server", broker.url]
    with endpoint:
        command = processes.start(os.environ["QUEENCTL"], "work", queue, *flags, **trust)
        assert outcomes(command, 1)[0] == "retry"
    assert endpoint.requests == []


def test_exit_codes_tell_mistakes_from_refusals_and_outages(processes, work):
    node = Broker(processes, JWT_SECRET=JWT_SECRET)
    url = f"http://127.0.0.1:{free_port()}"
    assert work(url, server=node.url).exit_code() == 3
    assert work(url, "--token", token("read-only"), server=node.url).exit_code() == 3
    assert work(url, server=url).exit_code() == 2
    assert work("ftp://127.0.0.1").exit_code() == 1
    for flag in "--concurrency=257 --timeout=2h --header=x --state=A --where=(".split():
        assert work(url, flag).exit_code() == 1, flag


def test_where_selects_the_messages_and_repeated_headers_are_joined(work, broker, queue):
    broker.push(queue, [{"n": 1}, {"n": 2}])
    with Endpoint(lambda request: OK) as endpoint:
        flags = ["--where", "data.n > 1", "--header", "A: b", "--header", "a:c"]
        assert outcomes(work(endpoint.url, *flags), 1) == ["completed"]
    (request,) = endpoint.requests
    assert (request.json["data"], request.headers["A"]) == ({"n": 2}, "b, c")
