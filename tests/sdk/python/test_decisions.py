"""The pure decisions, with plain values."""

from decimal import Decimal, Inexact, localcontext

import pytest

from queen_sdk import Backoff, HttpError, NetworkError, PayloadError, Retry429, RetryAfter, codec
from queen_sdk.client.push import EncodedItem, count_mergeable
from queen_sdk.durations import to_millis
from queen_sdk.errors import NotSent, describe_error
from queen_sdk.tracing import merge_headers
from queen_sdk.runtime.base import HttpResponse
from queen_sdk.transport.endpoints import DEFAULT_STRATEGY, Endpoints
from queen_sdk.transport.retry import COMMIT, RetryPolicy, is_transient, may_have_executed
from queen_sdk.worker.effects import CannotCollapse, Delete, Effects, Incr, Put, TimerOp
from queen_sdk.worker.effects import collapse_timers, collapse_writes
from queen_sdk.worker.read_ahead import guess_keys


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


def test_increments_collapse_exactly_in_any_decimal_context():
    earlier, later = Incr(Decimal(123456), {}, max=999999), Incr(Decimal(1), {})
    with localcontext() as context:
        context.prec, context.traps[Inexact] = 3, True
        assert collapse_writes(earlier, later) == Incr(123457, {}, max=1000000)
        assert collapse_writes(Put(b"123456", {}), later) == Put(b"123457", {})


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
    "strategy, failover, follows",
    [(DEFAULT_STRATEGY, True, True), ("affinity", True, False), (DEFAULT_STRATEGY, False, False)],
)
def test_each_tenant_goes_to_its_own_leader_unless_an_option_decides(strategy, failover, follows):
    urls = ["http://a", "http://b"]
    endpoints = Endpoints(urls, strategy, failover, 5)
    home = endpoints.candidates("queue")[0]
    for tenant, url in zip("12", urls):
        response = HttpResponse(200, {"queen-node": tenant, "queen-leader": tenant}, b"")
        endpoints.observe(url, tenant, response, 0)
    chosen = [endpoints.candidates("queue", tenant)[0] for tenant in "12"]
    assert chosen == (urls if follows else [home, home])


def test_a_failed_node_is_tried_last_until_it_has_responded_to_a_probe():
    endpoints = Endpoints(["http://a", "http://b"], "affinity", True, 5)
    first, second = endpoints.candidates("queue")
    endpoints.record_failure(first, 0)
    assert [endpoints.take_due_probes(now) for now in (4, 5, 6, 10)] == [[], [first], [], [first]]
    assert endpoints.candidates("queue") == [second, first]
    endpoints.record_success(first)
    assert endpoints.candidates("queue") == [first, second]


@pytest.mark.parametrize(
    "error, transient, in_doubt",
    [
        (HttpError(404, "404 page not found"), True, True),
        (HttpError(403, {"error": "Forbidden"}), True, True),
        (HttpError(200, {"code": "ok"}), True, True),
        (HttpError(413, "<html>"), False, False),
        (HttpError(404, {"code": "not_found"}), False, False),
        (HttpError(409, {"code": "cluster_version"}), True, False),
        (HttpError(429, {"code": "queue_full"}), True, False),
        (HttpError(503, {"code": "timeout"}), True, True),
        (NetworkError("reset"), True, True),
        (NotSent("refused"), True, False),
    ],
)
def test_only_the_brokers_own_rejection_is_final(error, transient, in_doubt):
    assert (is_transient(error), may_have_executed(error)) == (transient, in_doubt)


def test_an_error_text_has_each_new_cause_once_and_a_bounded_size():
    outer, inner, root = RetryAfter("2s", "busy"), OSError("lost: reset"), ValueError("reset")
    outer.__cause__, inner.__context__, root.__context__ = inner, root, outer
    assert describe_error(outer, False) == "retry after 2s: busy: caused by: OSError: lost: reset"
    group = ExceptionGroup("tasks", [KeyError("id")])
    assert describe_error(group).endswith("caused by: KeyError: 'id'")
    assert len(describe_error(OSError("é" * 20_000)).encode()) in (16_383, 16_384)


def test_pushes_that_repeat_an_id_or_exceed_a_limit_share_no_request():
    a, b, large = (
        [EncodedItem("a", b"1")],
        [EncodedItem("b", b"1")],
        [EncodedItem("c", bytes(2**21))],
    )
    calls = [[a, b], [a, b, a], [a, large], [large, a]]
    assert list(map(count_mergeable, calls)) == [2, 2, 1, 1]


def test_later_markers_are_guessed_from_the_field_that_the_first_one_contains():
    first, *later = [{"data": {"n": 1, "pay": {"id": each}}} for each in ("p-1", 7, None)]
    assert guess_keys(("ns", "g/p-1/charged"), first, later) == [("ns", "g/7/charged")]
    assert guess_keys(("ns", "g/other"), first, later) == []


def test_trace_context_is_lowercased_and_dropped_where_it_does_not_fit():
    parent, explicit = {"traceparent": "00"}, {"type": "paid"}
    assert merge_headers({"X-Amzn-Trace-Id": "1", "a b": "2"}, {}) == {"x-amzn-trace-id": "1"}
    assert merge_headers({**parent, "baggage": "x" * 8170}, explicit) == {**parent, **explicit}
    assert merge_headers(parent, {"large": "x" * 8187}).keys() == {"large"}


def test_json_keeps_decimals_surrogates_and_huge_integers():
    assert codec.encode({1: [Decimal("1.10"), "\ud800"]}) == b'{"1":[1.10,"\\ud800"]}'
    assert codec.decode(b"1" + b"0" * 5000) == 10**5000
    assert codec.encode({"a": [-(10**5000), True]}) == b'{"a":[-1%b,true]}' % (b"0" * 5000)
    for value in (float("inf"), Decimal("NaN"), b"bytes"):
        with pytest.raises(PayloadError):
            codec.encode([value])


@pytest.mark.parametrize("duration", [30, "30", "-1s", "1w", ""])
def test_a_duration_needs_a_known_unit(duration):
    with pytest.raises(ValueError, match="lease must be"):
        to_millis(duration, "lease")
