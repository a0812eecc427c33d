"""Limits hold at their exact values, and derived values follow from their inputs."""

import math
import time
from dataclasses import astuple
from datetime import timedelta

import pytest
from test_worker_parts import stored_options

from queen_sdk import Backoff, HttpError, RetryAfter, State, workflow
from queen_sdk.client.push import EncodedItem
from queen_sdk.client.split_push import _plan_requests
from queen_sdk.durations import to_millis
from queen_sdk.keeper import Lease
from queen_sdk.worker.effects import Delete, Effects, Incr, Put, TimerOp, exceeded_limit
from queen_sdk.worker.health import Vitals
from queen_sdk.worker.queue_setup import queue_warnings
from queen_sdk.worker.traits import QueueTraits
from queen_sdk.workflows.budget import Budget
from queen_sdk.workflows.context import _to_policy
from queen_sdk.workflows.timeouts import to_timeout_ms


@pytest.mark.parametrize(
    "create, valid, invalid",
    [
        (RetryAfter, "7d", "604800001ms"),
        (to_timeout_ms, "24d", "2073600001ms"),
        (lambda longest: Backoff("1s", longest), "1s", "999ms"),
        (lambda longest: Backoff("1s", longest), "7d", "604800001ms"),
        (lambda ns: State(ns, 0, forever=True), "n" * 64, "n" * 65),
        (lambda initial: State("n", initial, forever=True), [1], (1,)),
        (lambda attempts: _to_policy(attempts, "1s", "1s"), 1, 0),
        (lambda attempts: _to_policy(attempts, "1s", "1s"), math.inf, 1.5),
        (lambda timeout: _to_policy(1, "1s", timeout), "1ms", "0ms"),
        (workflow, "w" * 48, "w" * 49),
        (lambda oldest: workflow("w", version=2, oldest_version=oldest), 2, 3),
        (lambda oldest: workflow("w", oldest_version=oldest), 1, 0),
        (lambda python: workflow("w", previous_python=python), "3.11", "3.10"),
        (lambda name: workflow("w", signals={name: None}), "a-b", "a|b"),
    ],
)
def test_an_option_is_valid_up_to_its_bound(create, valid, invalid):
    create(valid)
    with pytest.raises((ValueError, TypeError)):
        create(invalid)


def test_every_unit_of_a_duration_is_converted():
    durations = "3ms", "1.5s", "2m", "2h", "2d", timedelta(microseconds=1), timedelta(0)
    expected = [3, 1500, 120_000, 7_200_000, 172_800_000, 1, 0]
    assert [to_millis(duration, "delay") for duration in durations] == expected


def test_delayed_pushes_are_split_by_count_and_size():
    def sizes(count, body):
        items = [EncodedItem("id", body, str(number), True) for number in range(count)]
        return list(map(len, _plan_requests(items)))

    assert (sizes(257, b"1"), sizes(3, bytes(1 << 19))) == ([256, 1], [2, 1])


def test_a_plain_push_is_split_only_if_the_broker_would_refuse_it():
    def sizes(count, body):
        return list(map(len, _plan_requests([EncodedItem("id", body)] * count)))

    assert (sizes(25_000, b"1"), sizes(25_001, b"1")) == ([25_000], [5000] * 5 + [1])
    assert (sizes(14, bytes(4 << 20)), sizes(15, bytes(4 << 20))) == ([14], [2] * 7 + [1])


def test_a_commit_counts_its_checks_and_may_reach_each_limit():
    writes = {"put": Put(b"12", {}), "delete": Delete(), "incr": Incr(1, {})}
    timers = {"timer": TimerOp("schedule", {}, b"123")}
    effects = Effects([b"1"], {"read", *writes}, writes, timers, {"guard"})
    assert (effects.kv_operations(), effects.size_bytes()) == (6, 4 * 128 + 6)
    assert exceeded_limit(64, 256, 4 << 20) is None
    for totals in (65, 0, 0), (0, 257, 0), (0, 0, (4 << 20) + 1):
        assert exceeded_limit(*totals).startswith(str(max(totals)))


def test_a_turn_spends_its_budget_only_on_work_that_fits():
    budget = Budget(1, 2, 3)
    attempts = (2, 2, 3), (1, 3, 3), (1, 2, 4), (1, 2, 3)
    assert [budget.try_spend(*cost) for cost in attempts] == [False, False, False, True]
    assert astuple(budget) == (0, 0, 0)


def test_a_worker_is_unhealthy_when_it_is_stopping_disconnected_or_stuck_in_every_slot():
    vitals = Vitals()
    for count, kind in enumerate(["committed", "retried", "dead_lettered", "lease_lost"], 1):
        vitals.count(kind, count)
    for call in "stuck", "extended", "ended":
        vitals.begin(call, time.monotonic() - 100)
    vitals.allow("extended", 86_400)
    vitals.end("ended")
    health = vitals.snapshot("running", 2, 3, 60)
    assert astuple(health)[:7] == (True, "running", True, 2, 2, 2, 1)
    assert astuple(health)[8:] == (1, 2, 3, 4) and health.oldest_handler_millis >= 100_000
    assert not vitals.snapshot("running", 1, 1, 60).healthy
    assert not vitals.snapshot("stopping", 2, 2, 60).healthy
    vitals.connected = False
    assert not vitals.snapshot("running", 2, 2, 60).healthy


def test_a_queues_backoff_grows_to_its_maximum_with_jitter():
    options = {"retryDelay": 100, "retryBackoff": 3, "retryDelayMax": 1000, "retryJitter": 0.5}
    traits = QueueTraits.from_options(stored_options(**options)["options"])
    assert [traits.delay_ms(failure, 0) for failure in (1, 3, 4, 9999)] == [100, 900, 1000, 1000]
    assert traits.delay_ms(2, 1) == 150


@pytest.mark.parametrize(
    "retry, options, warning",
    [
        ("limit", {}, None),
        ("limit", {"deliveryLimit": 0}, None),
        ("limit", {"deadLetterQueue": False}, "is dropped"),
        ("forever", {}, "despite"),
        ("forever", {"deliveryLimit": 0}, None),
    ],
)
def test_only_risky_queue_options_get_a_warning(retry, options, warning):
    safe = {"deliveryLimit": 5, "deadLetterQueue": True, "dlqAfterMaxRetries": False}
    warnings = queue_warnings(safe | options, retry)
    assert [warning in text for text in warnings] == [True] * bool(warning)


def test_a_lease_needs_confirmation_after_a_third_of_its_time():
    for age, is_confirmed in (0, True), (12_001, False):
        assert Lease("l", 36_000, 1, time.monotonic() - age).confirmed.aborted == is_confirmed


@pytest.mark.parametrize(
    "body, code, from_broker",
    [
        ({"error": "text", "code": "bad_option"}, "bad_option", True),
        ({"error": "kv_bad_op", "code": "kv_bad_op", "detail": "text"}, "kv_bad_op", True),
        ({"error": "text", "reason": "too_large"}, None, False),
        ({"error": "text", "code": "Bad Gateway"}, "Bad Gateway", False),
        ("text", None, False),
    ],
)
def test_an_http_error_reads_every_form_of_an_error_body(body, code, from_broker):
    error = HttpError(400, body)
    assert (str(error), error.code, error.from_broker) == ("HTTP 400: text", code, from_broker)
