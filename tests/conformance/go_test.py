"""Go together with the other SDKs. Run it with tests/sdk/go/run, which builds its programs."""

import itertools
import subprocess

import pytest
from harness.driver import SdkError
from harness.sdk import defined
from harness.waiting import DEADLINE_S, FULL_SIZE, eventually
from harness.workflows import receive, received, seq

LARGE_INTEGER = 9007199254740993
TRACED_ECHO = """
const { context, propagation } = require('@opentelemetry/api')
const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks')
const { W3CTraceContextPropagator } = require('@opentelemetry/core')
const { Queen } = require('./')
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
propagation.setGlobalPropagator(new W3CTraceContextPropagator())
const [, url, queue] = process.argv
new Queen(url).worker(queue, { group: 'g' }, (m, step) => step.push(`${queue}.reply`, m.data)).run()
"""


def test_three_languages_share_a_group_and_a_contended_key_through_kills(
    connect, broker, queue, out
):
    kinds, kills, accounts = ["go", "typescript", "blocking"], 20 if FULL_SIZE else 3, 8
    clients, victims, handled_by, numbers = {}, {}, set(), itertools.count(1)

    def start(kind):
        def handler(message, step):
            if not step.once(f"{queue}/{message.data}"):
                return
            account = step.state
            assert kind != "go" or list(account) == ["cents"]
            account["cents"] += message.data
            if kind == "typescript":
                account["visits"] = account.get("visits", 0) + 1
            step.state = account
            step.put(queue, "total", (step.get(queue, "total") or 0) + message.data)
            step.push(out, [message.data, account["cents"], kind])
            if victim := victims.pop(kind, None):
                victim.driver.process.kill()

        clients[kind] = connect(broker, own_process=True, kind=kind)
        state = {"ns": queue, "initial": {"cents": 0}}
        options = {"state": state, "accountState": True, "concurrency": 2, "leaseMs": 60_000}
        clients[kind].worker(defined(queue, retryLimit=0, deliveryLimit=0), handler, **options)

    def drained():
        for kind, client in list(clients.items()):
            if client.driver.process.poll() is not None:
                broker.advance(60_001)
                start(kind)
        broker.advance(200)  # A last request of the victim can still take a lease or a claim.
        return not broker.waiting(queue)

    def pay_twice():
        broker.push_spread(queue, [next(numbers) for _ in range(accounts)] * 2, accounts)
        eventually(drained)
        for index in range(accounts):
            handled_by.update(kind for *_, kind in broker.payloads(out, f"p{index}"))

    for kind in kinds:
        start(kind)
    for kind in itertools.islice(itertools.cycle(kinds), kills):
        victims[kind] = clients[kind]
        eventually(lambda: pay_twice() or not victims)
    eventually(lambda: pay_twice() or len(handled_by) == len(kinds))

    end = next(numbers)
    for index in range(accounts):
        payments, receipts = range(index + 1, end, accounts), broker.payloads(out, f"p{index}")
        balances = itertools.accumulate(payments)
        assert [tuple(receipt[:2]) for receipt in receipts] == list(zip(payments, balances))
        visits = sum(kind == "typescript" for *_, kind in receipts)
        account = {"visits": 0, **broker.value(queue, f"p{index}")}
        assert account == {"cents": sum(payments), "visits": visits}
    assert (broker.value(queue, "total"), broker.dead_letters(queue)) == (sum(range(end)), [])


def test_go_starts_signals_and_awaits_a_typescript_workflow(sdk, connect, broker, queue, deploy):
    typescript = connect(broker, own_process=True, kind="typescript")
    deploy(seq(["input"], receive("go")), client=typescript)
    runs = deploy(None, work=None)

    assert runs.call("status", "r") is None
    result = runs.begin("result", "r")
    assert [runs.start("r", LARGE_INTEGER), runs.start("r", 0)] == [True, False]
    eventually(lambda: runs.call("status", "r")["status"] == "running")
    runs.signal("go", "é")
    assert result.wait() == [LARGE_INTEGER, received("go", "é")]

    runs.signal("go", 1, "early")
    assert runs.record("early")["status"] == "unstarted"
    assert runs.call("execute", "early", "é" * 50_000) == ["é" * 50_000, received("go", 1)]

    for run_id in "cancelled", "cancelled by a step":
        assert runs.start(run_id) and runs.record(run_id)["status"] == "running"
    runs.call("cancel", "cancelled")

    def handler(message, step):
        step.send("step.workflow", workflow=runs.handle, method="start", args=["staged", 1])
        step.send("step.workflow", workflow=runs.handle, method="signal", args=["staged", "go", 2])
        step.send(
            "step.workflow", workflow=runs.handle, method="cancel", args=["cancelled by a step"]
        )

    broker.push(queue, [1])
    sdk.worker(queue, handler)
    assert runs.result("staged") == [1, received("go", 2)]
    for run_id in "cancelled", "cancelled by a step":
        with pytest.raises(SdkError, match="ended as cancelled"):
            runs.result(run_id)


def test_a_trace_and_a_large_integer_pass_through_a_typescript_worker(
    pytestconfig, typescript_sdk, plain_broker, queue, out
):
    traced = pytestconfig.getoption("go_driver").with_name("traced")
    arguments = [plain_broker.url, queue]
    with subprocess.Popen(["node", "-e", TRACED_ECHO, *arguments], cwd=typescript_sdk) as echo:
        try:
            output = subprocess.check_output([traced, *arguments], timeout=DEADLINE_S)
        finally:
            echo.kill()
    trace, span, outcome = output.decode().split()
    (record,) = plain_broker.records(out, "Default")
    assert (record["payload"], outcome) == (LARGE_INTEGER, "committed")
    del record["headers"]["x-queen-identity"]
    assert record["headers"] == {"traceparent": f"00-{trace}-{span}-01"}
