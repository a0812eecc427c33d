"""The pure decisions, with plain values."""

from decimal import Decimal

import pytest

from queen_sdk import Backoff, HttpError, NetworkError, PayloadError, Retry429, codec
from queen_sdk.durations import to_millis
from queen_sdk.transport.endpoints import Endpoints
from queen_sdk.transport.retry import COMMIT, RetryPolicy
from queen_sdk.worker.effects import CannotCollapse, Delete, Effects, Incr, Put, TimerOp
from queen_sdk.worker.effects import collapse_timers, collapse_writes
from queen_sdk.worker.traits import QueueTraits


@pytest.mark.parametrize(
    "earlier, later, collapsed",
    [
        (Put(b"5", {"a": 1}), Incr(2, {}), Put(b"7", {"a": 1})),
        (Delete(), Incr(2, {"b": 1}), Put(b"2", {"b": 1})),
        (Incr(1, {}), Delete(), Delete()),
        (Incr(1, {}, max=10), Incr(2, {}, min=0, max=20), Incr(3, {}, min=0, max=12)),
    ],
)
def test_writes_to_one_key_collapse(earlier, later, collapsed):
    assert collapse_writes(earlier, later) == collapsed


@pytest.mark.parametrize(
    "earlier, later",
    [(Put(b'"a"', {}), Incr(1, {})), (Delete(), Incr(2, {}, max=1)), (Incr(1, {}, 0), Delete())],
)
def test_writes_do_not_collapse_if_that_would_hide_a_rejection(earlier, later):
    with pytest.raises(CannotCollapse):
        collapse_writes(earlier, later)


def test_ensure_after_cancel_starts_a_new_schedule():
    ensure = TimerOp("ensure", {"every": 1000}, b"1")
    assert collapse_timers(TimerOp("cancel", {}), ensure).op == "schedule"
    assert collapse_timers(ensure, ensure).op == "ensure"


def test_reading_an_earlier_steps_write_needs_no_version_check():
    merged = Effects(writes={("n", "a"): Delete()}).then(Effects(reads={("n", "a"), ("n", "b")}))
    assert (merged.reads, merged.kv_operations()) == ({("n", "b")}, 2)


def test_backoff_doubles_up_to_its_ceiling():
    delays = [Backoff().delay_ms(attempt, 0) for attempt in (1, 2, 3, 10, 10**6)]
    assert delays == [1000, 2000, 4000, 300_000, 300_000] and Backoff().delay_ms(1, 1) == 800


def test_retries_respect_attempts_retry_after_and_the_commit_deadline():
    policy = RetryPolicy(3, 1000, 60_000, Retry429())
    assert [policy.delay_seconds(NetworkError(""), n, 0, 0) for n in (1, 2, 3)] == [1, 2, None]
    assert [policy.delay_seconds(HttpError(429, {}), n, 0, 0) for n in (9, 10)] == [30, None]
    assert COMMIT.delay_seconds(HttpError(507, {}, 7), 1, 0, 0) == 7
    assert COMMIT.delay_seconds(NetworkError(""), 1, 300, 0) is None


@pytest.mark.parametrize(
    "options, has_backoff",
    [
        ({"retryDelay": 500}, False),
        ({"retryDelay": 500, "retryBackoff": 1.5}, True),
        ({"retryDelay": 500, "retryBackoff": 1, "unordered": True}, True),
        ({"retryDelay": 0, "retryBackoff": 1, "unordered": True}, False),
    ],
)
def test_a_queue_has_a_backoff_if_it_delays_jobs_or_its_delay_grows(options, has_backoff):
    assert QueueTraits.from_options(options).has_backoff == has_backoff


def test_a_failed_node_is_tried_last_until_its_penalty_ends():
    endpoints = Endpoints(["http://a", "http://b"], "affinity", True, 5)
    first, second = endpoints.candidates("queue", 0)
    endpoints.record_failure(first, 0)
    assert [endpoints.candidates("queue", now)[0] for now in (4, 5)] == [second, first]


def test_json_keeps_decimals_surrogates_and_huge_integers():
    assert codec.encode({1: [Decimal("1.10"), "\ud800"]}) == b'{"1":[1.10,"\\ud800"]}'
    assert codec.decode(b"1" + b"0" * 5000) == 10**5000
    for value in (float("inf"), Decimal("NaN"), b"bytes"):
        with pytest.raises(PayloadError):
            codec.encode([value])


@pytest.mark.parametrize("duration", [30, "30", "-1s", "1w", ""])
def test_a_duration_needs_a_known_unit(duration):
    with pytest.raises(ValueError, match="lease must be"):
        to_millis(duration, "lease")
