"""How `queenctl work` checks its flags, builds a request and reads the response."""

import base64
import datetime
import json
import os

import pytest
from queen_testing import Broker, Processes, eventually
from queen_testing.endpoints import Endpoint


@pytest.fixture(scope="module")
def broker():
    with Processes(in_memory=True) as processes:
        yield Broker(processes, QUEEN_CLOCK="manual")


@pytest.fixture
def deliver(processes, broker, queue):
    """Runs the command until it has reported `count` attempts, and returns its requests."""

    def run(respond, count, *flags, path=""):
        with Endpoint(respond) as endpoint:
            arguments = ["--url", endpoint.url + path, "--cg=g", "--from-mode=all", *flags]
            command = [os.environ["QUEENCTL"], "work", queue, "--concurrency=1", *arguments]
            program = processes.start(*command, QUEEN_SERVER=broker.url)
            eventually(lambda: len(program.lines()) >= count or program.poll() is not None)
            # A killed worker's last pop could hold a lease that the manual clock never ends.
            program.terminate()
            program.exit_code()
        assert len(program.lines()) == count
        return endpoint.requests

    return run


def test_invalid_flags_are_explained(scripted):
    url = scripted.url
    assert "--url is required" in scripted("work q", code=1).stderr
    for invalid in f"{url}/a b", f"{url}/é", f"{url},{url[7:]}", url.replace("//", "//u:p@"):
        assert "--url must be" in scripted(f"work q --url '{invalid}'", code=1).stderr
    reserved = "Webhook-Id webhook-timestamp webhook-signature Content-Length transfer-encoding"
    for flags, message in {
        "--concurrency 0": "between 1 and 256",
        "--concurrency 256 --timeout 999ms": "between 1s and 1h",
        "--timeout 1h --state-ttl 1h": "requires --state",
        "--where data.a": "requires --cg",
        "--header :a": "name:value",
        "--header 'a b:c'": "name:value",
        "--header 'a:b\nc'": "name:value",
        **{f"--header {name}:1": "cannot set" for name in reserved.split()},
    }.items():
        assert message in scripted(f"work q --url {url} {flags}", code=1).stderr
    for secrets, message in {
        " \n": "got 0",
        "whsec_YQ==\n" * 3: "got 3",
        "\n\twhsec_YQ== \nYQ==": "line 3",
        "whsec_": "line 1",
        "whsec_!": "line 1",
    }.items():
        result = scripted(f"work q --url {url} --secret-file -", stdin=secrets, code=1)
        assert message in result.stderr


def test_a_request_carries_the_trace_context_and_the_query(deliver, broker, queue):
    headers = {"tracestate": "a=~ b", "baggage": "x" * 2048, "other": "1"}
    trace = "0190aaaa-aaaa-7aaa-8aaa-aaaaaaaaaaaa"
    broker.push(queue, [1, 2], headers=headers, traceId=trace)
    flags = "--header", "A:\tb\tc ", "--header", "a:d", "--header", "a:e"
    _, request = deliver(lambda _: (204, b"", {}), 2, "--steps", *flags, path="?a=/b#c")
    assert (request.path, request.headers["a"]) == ("/?a=/b", "b\tc, d, e")
    assert {name: request.headers[name] for name in headers} == headers | {"other": None}
    assert request.json == request.json | {"headers": headers, "traceId": trace, "offset": 1}
    assert request.headers["webhook-signature"] is None and broker.dead_letters(queue) == []


def test_a_malformed_step_is_a_failure(deliver, broker, queue):
    reasons = {
        "[]": "is not a JSON object",
        '{"kv":[],"push":null,"kv":[]}': 'has the field "kv" twice',
        '{"kv":null,"timers":{}}': 'has a "timers" that is not an array',
    }
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [*reasons])
    deliver(lambda request: (201, request.json["data"].encode(), {}), 3, "--steps")
    letters = broker.dead_letters(queue)
    assert len(letters) == 3
    for letter in letters:
        assert "HTTP 201: the body " + reasons[letter["data"]] in letter["errorMessage"]


def test_the_identity_of_an_output_depends_on_what_a_consumer_receives(deliver, broker, queue):
    encoded = base64.b64encode(b"[1]").decode()
    variants = [
        {"payload": [1]},
        {"data": [1]},
        {"payload": encoded, "partition": "Default"},
        {"payload": [2]},
        {"payload": [1], "headers": {"a": "b"}},
    ]
    timer = {"op": "schedule", "queue": queue + ".out", "key": "k", "delayMs": 10**7}
    broker.push(queue, [1], "p")
    identities = []
    for variant in variants:
        # Content matters only if a partition receives several outputs.
        timers = [timer | variant, timer | {"key": "other", "payload": 0}]
        deliver(lambda _: (200, {"timers": timers}, {}), 1, "--steps")
        header = broker.api(f"timers/{queue}.out/k")["headers"]["x-queen-identity"]
        identities.append(header.partition(":")[2])
        broker.api(f"consumer-groups/g/queues/{queue}/partitions/p/seek", {"offset": 0})
    assert [identities.index(each) for each in identities] == [0, 0, 0, 3, 4]


def test_state_expires_after_its_time_to_live(deliver, broker, queue):
    broker.push(queue, [1])
    deliver(lambda _: (200, {"state": 1}, {}), 1, "--state=orders", "--state-ttl=1m")
    broker.advance(59_000)
    assert broker.value("orders", queue) == 1
    broker.advance(2_000)
    assert broker.value("orders", queue) is None


@pytest.mark.parametrize(
    "status, retry_after, delay_s",
    [
        (502, "90", 90),
        (503, "Friday, 01-Jan-66 00:00:00 GMT", 3600),
        (503, "Fri Jan  1 00:00:00 2100", 3600),
        (429, "Fri, 01 Jan 2100 00:00:00 GMT or later", 5),
    ],
)
def test_retry_after_sets_the_delay(processes, broker, queue, status, retry_after, delay_s):
    broker.push(queue, [1])
    with Endpoint(lambda _: (status, b"", {"Retry-After": retry_after})) as endpoint:
        command = [os.environ["QUEENCTL"], "work", queue, "--url", endpoint.url]
        program = processes.start(*command, "--cg=g", "--from-mode=all", QUEEN_SERVER=broker.url)
        (line,) = eventually(program.lines)
    assert json.loads(line) == json.loads(line) | {"status": status, "outcome": "retry"}
    (row,) = broker.waiting(queue, "g")
    now = broker.api("admin/clock", {"advanceMs": 0})["now"]
    parse = datetime.datetime.fromisoformat
    assert (parse(row["until"]) - parse(now)).total_seconds() == pytest.approx(delay_s, abs=0.01)
