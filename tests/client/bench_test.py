"""The load that `queenctl bench` sends, and the figures that it reports."""

import json

import pytest
from queen_testing.endpoints import FakeBroker


def test_bench_acks_what_it_pops_and_reports_both_phases(processes):
    messages = [{"transactionId": n, "partitionId": "p" + n, "leaseId": "l" + n} for n in "ab"]
    batches = [messages, messages]

    def respond(request):
        if request.command == "DELETE":
            return 403, {"code": "forbidden", "error": "forbidden"}, {}
        return 200, {"messages": batches.pop() if "/pop/" in request.path and batches else []}, {}

    flags = ["--connections", "2", "--batch", "3", "-o", "json"]
    with FakeBroker(respond) as server:
        # On a busy machine, a short phase can end before each connection has sent a request.
        for duration_ms in 50, 500, 5000, 30000:
            batches[:] = messages, messages
            server.requests.clear()
            result = processes.queenctl(server, "bench", f"--duration={duration_ms}ms", *flags)
            pushes = [each.json["items"] for each in server.requests if "/push" in each.path]
            if not batches and len({items[0]["partition"] for items in pushes}) == 2:
                break
    assert result.returncode == 0 and "failed to delete benchmark queue" in result.stderr
    assert {(items[0]["partition"], len(items)) for items in pushes} == {("0", 3), ("1", 3)}
    pops = {each.path for each in server.requests if "/pop/" in each.path}
    assert pops == {f"/api/v1/pop/queue/{pushes[0][0]['queue']}?batch=3"}
    acks = [each.json["acknowledgments"] for each in server.requests if "/ack/" in each.path]
    assert acks == [messages, messages]
    rows = json.loads(result.stdout)
    assert [row["operation"] for row in rows] == ["push", "pop+ack"]
    for row, batch in zip(rows, (3, 2)):
        assert row["messagesPerSecond"] == pytest.approx(batch * row["callsPerSecond"], abs=0.03)
        assert 0 < row["p50Ms"] <= row["p99Ms"] <= row["maxMs"]


def test_bench_reports_an_unknown_context(processes):
    with FakeBroker(lambda request: (200, {}, {})) as server:
        result = processes.queenctl(server, "bench", "--context", "missing")
    assert result.returncode == 1 and 'no context named "missing"' in result.stderr
    assert not server.requests
