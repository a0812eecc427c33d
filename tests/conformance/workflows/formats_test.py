"""What an SDK stores equals the golden files, apart from ids and the time of the start."""

import json
import re
from pathlib import Path

import pytest
from harness.driver import Throw, non_retryable
from harness.workflows import DAY_MS, raising, receive, run, seq

GOLDEN = Path(__file__).parents[1] / "golden/workflows"
GOLDEN_START_MS = 1_800_000_000_000
ID = "order-7"


def without_details(part):
    """These fields depend on the language or on timing. repair_test.py checks them."""
    if isinstance(part, list):
        return list(map(without_details, part))
    if not isinstance(part, dict):
        return part
    details = {"mark", "ms", "origin", "blockedAt", "handledThrough", "startId"}
    if "code" in part:
        details = {"name", "errorCode", "stack"}
    return {key: without_details(value) for key, value in part.items() if key not in details}


def normalized(value, start_ms):
    text = re.sub(r"[0-9a-f]{8}-[0-9a-f-]{27}", "<id>", json.dumps(without_details(value)))
    text = re.sub(r"\b\d{13}\b", lambda time: str(round((int(time[0]) - start_ms) / 1000)), text)
    return json.loads(text.replace("OSError: ", ""))  # Python names the class of an error.


def payloads(part):
    if isinstance(part, dict):
        return [part["payload"]] if "payload" in part else payloads(list(part.values()))
    return [found for each in part for found in payloads(each)] if isinstance(part, list) else []


class Shop:
    """The workflows of the golden files."""

    def __init__(self, deploy, broker, proxy):
        self.charge = lambda step: "paid"
        self.deliver = lambda step: "parcel-1"
        transit = [["sleep", "transit", "1d"], run("deliver", lambda step: self.deliver(step))]
        self.shipping = deploy(["last", *transit], child=True)
        self.reserve = run("reserve", lambda step: "hold-1")
        charge = run("charge", lambda step: self.charge(step))
        ship = ["call", "ship", self.shipping.name, "hold-1"]
        self.order = deploy(["last", self.reserve, receive("approve", timeout="2d"), charge, ship])
        self._proxy, self._start_ms = proxy, broker.now_ms()

    def start(self):
        self.order.start(ID, {"cents": 500})
        self.order.settle()

    def approve(self):
        self.order.signal("approve", {"by": "anna"}, ID)
        self.order.settle()

    def _golden(self, file, name):
        text = (GOLDEN / f"{file}.json").read_text().replace('"order"', f'"{self.order.name}"')
        examples = json.loads(text.replace('"shipping"', f'"{self.shipping.name}"'))
        return normalized(examples[name], GOLDEN_START_MS)

    def expect_record(self, name, record=None):
        stored = normalized(record or self.order.record(ID), self._start_ms)
        assert stored == self._golden("records", name)

    def expect_index(self, key):
        row = self.order.broker.value(f"{self.order.queue}.index", key)
        assert normalized(row, self._start_ms) == self._golden("index", key)

    def expect_messages(self, *names):
        sent = payloads([request.json for request in self._proxy.requests if request.body])
        for name in names:
            assert self._golden("messages", name) in normalized(sent, self._start_ms)


@pytest.fixture
def shop(deploy, broker, proxy):
    return Shop(deploy, broker, proxy)


def test_a_run_that_completes(shop):
    shop.start()
    shop.expect_record("waiting")
    shop.expect_index(f"open/1/{ID}")
    shop.approve()
    shop.expect_record("calling")
    shop.expect_record("child", shop.shipping.record(shop.order.child_id("ship", ID)))
    shop.shipping.advance(DAY_MS)
    shop.expect_record("completed")
    shop.expect_messages("start", "signal", "timer", "childStart", "result")


def test_runs_before_their_first_turn(shop, broker):
    shop.approve()
    shop.expect_record("unstarted")
    shop.order.stop()
    shop.order.start("other")
    shop.expect_record("queued", broker.value(shop.order.queue, "other"))


def test_a_function_that_is_retried_and_fails(shop):
    shop.charge = raising(Throw("gateway unavailable"))
    shop.start()
    shop.approve()
    shop.expect_record("retrying")
    shop.expect_index(f"retrying/{ID}")
    shop.charge = raising(non_retryable("card declined"))
    shop.order.call("resume", ID)
    shop.expect_record("failed")
    shop.expect_index(f"failed/{ID}")
    shop.expect_messages("retryFunction", "retryRun")


def test_a_child_that_fails(shop):
    shop.deliver = raising(non_retryable("no courier"))
    shop.start()
    shop.approve()
    shop.shipping.advance(DAY_MS)
    error = {"code": "step_failed", "message": "run:deliver#1 failed: no courier"}
    assert shop.order.journal(ID)[-1]["error"] == error


def test_a_blocked_run(shop, deploy):
    shop.start()
    shop.order.stop()
    deploy(seq(shop.reserve, receive("other"))).call("resume", ID)
    shop.expect_record("blocked")
    shop.expect_index(f"blocked/{ID}")


@pytest.mark.parametrize("call, record", [("cancel", "cancelled"), ("terminate", "terminated")])
def test_a_stopped_run(shop, call, record):
    shop.start()
    shop.order.call(call, ID)
    shop.expect_record(record)
    shop.expect_messages(call)


def test_a_long_run(shop, deploy):
    shop.order.stop()
    flow = deploy(seq(run("a"), run("b"), ["sleep", "long", "200d"]))
    flow.start(data="x" * 5000)
    flow.settle()
    flow.call("cancel", "r")
    flow.settle()
    shop.expect_messages("continue", "chainedTimer", "purge")
