"""What only the C++ SDK offers, through library_user.cpp. tests/conformance has the rest."""

import os
from base64 import urlsafe_b64encode
from hashlib import sha256

import pytest
from queen_testing import JWT_SECRET, Broker, eventually, token
from queen_testing.endpoints import Endpoint, FakeBroker, forward


@pytest.fixture
def library(processes, broker, queue):
    def start(*arguments, server=broker.url):
        return processes.start(os.environ["LIBRARY_USER"], server, queue, *arguments)

    return start


def test_every_typed_call_works(library):
    program = library("calls")
    assert (program.exit_code(), program.lines()) == (0, [])


def test_an_empty_group_in_a_retry_is_rejected(library):
    program = library("retry")
    assert program.exit_code() == 1
    [rejection] = program.lines()
    assert "the group is empty" in rejection


def test_a_not_found_from_a_proxy_is_not_taken_for_an_absent_queue(library, broker, queue):
    def proxy(request):
        return (404, b"no route", {}) if len(front.requests) == 1 else forward(broker, request)

    broker.configure(queue)
    with FakeBroker(proxy) as front:
        program = library("jobs", server=front.url)
        assert program.exit_code() == 1
    assert program.lines() == ["not true: an absent queue has no description"]


def test_pushes_that_share_a_request_each_get_their_own_result(library, broker, queue):
    def proxy(request):
        # The first two requests stay in flight, so that the other calls have to wait together.
        eventually(lambda: len(front.requests) > 2)
        return forward(broker, request)

    with FakeBroker(proxy) as front:
        program = library("pushes", server=front.url)
        assert program.exit_code() == 0
    results = dict(line.split() for line in program.lines())
    assert results.pop("7") == "bad_request" and len(results) == 39
    stored = broker.records(queue, "Default")
    assert results == {str(record["payload"]): str(record["offset"]) for record in stored}


def test_a_token_file_is_read_again_after_a_401(processes, library, queue, tmp_path):
    node = Broker(processes, JWT_SECRET=JWT_SECRET)
    (tmp_path / "token").write_text("expired\n")
    (tmp_path / "token.new").write_text(token("admin") + "\n")
    program = library("token", tmp_path / "token", server=node.url)
    assert (program.exit_code(), program.lines()) == (0, ["invalid_token"])
    assert node.payloads(queue, "Default") == [2]


def test_each_thread_pushes_and_creates_the_queue_with_its_own_token(library, broker):
    with Endpoint(lambda request: forward(broker, request)) as front:
        assert library("tenants", "even", "odd", server=front.url).exit_code() == 0

    def sent(path):
        matching = (request for request in front.requests if request.path == "/api/v1/" + path)
        return [(request.headers["Authorization"], request.json) for request in matching]

    tokens = ["Bearer even", "Bearer odd"]
    assert [bearer for bearer, _ in sent("configure")] == tokens
    pushes = [([item["payload"] for item in body["items"]], key) for key, body in sent("push")]
    assert sorted(pushes) == [([number], tokens[number % 2]) for number in range(20)]


def test_outputs_continue_the_trace_as_far_as_it_fits(library, broker, queue):
    trace = {"traceparent": f"00-{'a' * 32}-{'b' * 16}-01", "baggage": "a=b"}
    trace_id = "01980000-0000-7000-8000-000000000001"
    broker.push(queue, [1], headers=trace, traceId=trace_id)
    broker.push(queue, [2], headers={**trace, "baggage": "a=" + "b" * 8100})
    program = library("forward")
    eventually(lambda: program.lines().count("committed") == 2)
    whole, reduced = (record["headers"] for record in broker.records(queue + ".out", queue))
    assert trace.items() <= whole.items()
    assert set(reduced) == {"traceparent", "own", "x-queen-identity"}
    assert [row.get("traceId") for row in broker.records(queue + ".out", queue)] == [trace_id, None]


@pytest.mark.parametrize(
    "first, repeat",
    [
        ("01980000-12ec-88f6-b5e8-505a2b2d6957", "01981000-22ec-88f6-b5e8-505a2b2d6957"),
        ("0f8fad5b-d9cb-469f-a165-70866f626f78",) * 2,
        ("01980000-0000-7000-8000-000000000001@2027-01-01T09:00:00.000000Z",) * 2,
    ],
)
def test_the_outputs_of_a_repeated_message_have_one_identity(library, broker, queue, first, repeat):
    def digest(*parts):
        return urlsafe_b64encode(sha256("\0".join(parts).encode()).digest())[:19].decode()

    broker.configure(queue, dedupWindowSeconds=0)
    for transaction_id in first, repeat:
        broker.push(queue, [1], transactionId=transaction_id)
    program, out = library("forward"), queue + ".out"
    eventually(lambda: program.lines().count("committed") == 2)
    identity = first if first == repeat else first[10:]
    key = f"{broker.groups(queue)[0]}:{digest(queue, queue, identity)}"
    endings = [record["transactionId"][10:] for record in broker.records(out, queue)]
    digits = sha256("\0".join([key, out, queue, "0"]).encode()).hexdigest()
    assert endings == [f"{digits[:3]}-8{digits[3:6]}-b5e{digits[6]}-{digits[7:19]}"] * 2


def test_after_commit_timeout_a_step_without_room_spends_no_retry(library, broker, queue):
    broker.fill(queue + ".out")
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1])
    program = library("forward")
    eventually(lambda: "retried" in program.lines())
    broker.configure(queue + ".out", maxStoredBytes=0)
    eventually(lambda: "committed" in program.lines())
    assert broker.payloads(queue + ".out", queue) == [1]


@pytest.mark.parametrize(
    "stored, added, seen, left",
    [
        (5, 2, [5, 7], {"cents": 7}),
        ({"cents": 5}, 2, [5, 7], {"cents": 7}),
        (5, 0, [5, 5], 5),
        (None, 0, [0, 0], None),
    ],
    ids=["old row", "current row", "only set_state stores it", "initial is not migrated"],
)
def test_a_handler_sees_migrated_state(library, broker, queue, stored, added, seen, left):
    if stored:
        broker.kv("put", queue, queue, value=stored, forever=True)
    broker.push(queue, [added])
    program = library("migrate")
    outputs = eventually(lambda: broker.payloads(queue + ".out", queue))
    assert outputs == [[{"cents": cents} for cents in seen]]
    assert broker.value(queue, queue) == left
    assert bool(program.lines()) == bool(stored)


def test_a_failing_migration_fails_the_message_and_keeps_the_row(library, broker, queue):
    broker.kv("put", queue, queue, value=[5], forever=True)
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1])
    library("migrate")
    [letter] = eventually(lambda: broker.api("dlq", queue=queue)["messages"])
    assert "the row has a known form" in letter["errorMessage"]
    assert (broker.value(queue, queue), broker.payloads(queue + ".out", queue)) == ([5], [])
