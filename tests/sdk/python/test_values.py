"""Values, names and errors in which a special case occurs more than once, or at a limit."""

import copy
import pickle
from dataclasses import dataclass
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from types import MappingProxyType
from uuid import UUID

import pytest
from multidict import MultiDict

import queen_sdk
from queen_sdk import HttpError, PayloadError, Queue, codec, wire
from queen_sdk.durations import to_millis
from queen_sdk.errors import describe_error, escape_controls, stack_frames
from queen_sdk.long_fractions import has_long_fraction
from queen_sdk.postgres.schema import Schema
from queen_sdk.round_trip import encode_plain, encode_state
from queen_sdk.session import with_query
from queen_sdk.tracing import fits_limits, merge_headers


def test_every_supported_type_is_encoded_each_time_it_occurs():
    @dataclass
    class Point:
        x: int

    for value, text in [
        (Decimal("1.10"), "1.10"),
        (date(2026, 1, 2), '"2026-01-02"'),
        (time(3, 4), '"03:04:00"'),
        (UUID(int=0), '"00000000-0000-0000-0000-000000000000"'),
        (Enum("Level", {"LOW": 7}).LOW, "7"),
        (MappingProxyType({"a": Point(1)}), '{"a":{"x":1}}'),
    ]:
        assert codec.encode([value, value]).decode() == f"[{text},{text}]"
    assert encode_state([date.min, time.min, UUID(int=0)], False).startswith(b'["0001-01-01"')
    assert codec.encode(codec.decode(b"[1.5e1,2.50]", True)) == b"[15.0,2.50]"


def test_a_key_that_is_no_string_is_rejected_wherever_it_is():
    for key in 7, -123, 10.25, 1e100, 1e-100, True, False, None:
        for value in {key: 1}, {"a": [0, ({"b": 1, key: 1},)]}:
            with pytest.raises(PayloadError, match="would come back as a string"):
                encode_plain(value)
    assert encode_plain({"12": "*" * 10}) == b'{"12":"**********"}'


def test_a_multidict_that_would_lose_a_value_is_refused():
    MultiValueDict = pytest.importorskip("django.utils.datastructures").MultiValueDict
    assert encode_plain([MultiDict(a=1), MultiValueDict({"a": [1]})]) == b'[{"a":1},{"a":1}]'
    for form in MultiDict([("a", 1), ("a", 2)]), MultiValueDict({"a": [1, 2]}):
        for value in form, {"request": {"forms": [form]}}:
            for queue in Queue("q"), Queue("q", schema=dict):
                with pytest.raises(PayloadError, match="only one value of a repeated key"):
                    queue.encode(value)


def test_a_dict_with_its_own_storage_is_sent_with_its_items():
    class Combined(dict):
        def __len__(self):
            return 1

        def items(self):
            return [("a", Decimal("1.10"))]

    @dataclass
    class Form:
        values: dict

    assert encode_plain(Combined()) == b'{"a":1.10}'
    assert encode_plain([{}, {"b": Form(Combined())}]) == b'[{},{"b":{"values":{"a":1.10}}}]'


FAILURE = {"code": "failed", "message": "text"}
ERROR_ARGUMENTS = {
    "AckError": ("text", "behind_failure", [1]),
    "HttpError": (429, {"code": "busy"}, 3),
    "PushError": ("text", [1]),
    "RetryAfter": ("5m", "text"),
    "RetryRefused": ("run", "reason"),
    "RunFailed": ("run", FAILURE),
    "StepFailed": ("op", FAILURE),
    "TransactionError": ({"reason": "duplicate"},),
}


def test_every_exported_exception_can_be_pickled_and_copied():
    for name, cls in vars(queen_sdk).items():
        if isinstance(cls, type) and issubclass(cls, BaseException):
            error = cls(*ERROR_ARGUMENTS.get(name, ["text"]))
            for restored in pickle.loads(pickle.dumps(error)), copy.copy(error):
                assert (repr(restored), vars(restored)) == (repr(error), vars(error))


def test_a_long_fraction_is_found_after_other_long_numbers():
    others = b'[12345678901234567890,"0.12345678901234567890",0.30000000000000004,'
    assert not has_long_fraction(others + b"1]")
    for number in b"12.345678901234567890", b"12345678901234567890e-10":
        assert has_long_fraction(others + number + b"]")


def test_every_special_character_of_a_name_is_escaped():
    assert wire.path("a/b/c", 10, "% %") == "/api/v1/a%2Fb%2Fc/10/%25%20%25"
    assert with_query("/", {"a": "b c&d e", "f": 0, "g": None}) == "/?a=b%20c%26d%20e&f=0"
    assert Schema('a"b"%c%', "").identifier == '"a""b""%%c%%"'
    assert escape_controls("a\nb\né\x1b") == "a\\nb\\né\\x1b"
    assert str(HttpError(400, {"error": "a\nb"})) == "HTTP 400: a\\nb"


def test_durations_have_any_number_of_digits_and_options_round_up():
    assert to_millis("120.125s", "delay") == 120_125
    with pytest.raises(ValueError):
        to_millis(timedelta(milliseconds=-1), "delay")
    seconds = dict.fromkeys(["window_buffer", "delayed_processing", "retention_seconds"], "1001ms")
    options = Queue("q", retry_delay_max="1001ms", **seconds).options
    assert list(options.values()) == [1001, 2, 2, 2]


def test_trace_context_is_dropped_in_order_of_importance():
    context = {"baggage": "b", "tracestate": "s", "traceparent": "p"}
    for count in range(61, 65):
        explicit = dict.fromkeys(map(str, range(count)), "")
        assert merge_headers(context, explicit).keys() - explicit == {*[*context][count - 61 :]}
    assert merge_headers({"a": "1", "queen-b": "2"}, {"a": "own"}) == {"a": "own"}
    assert [fits_limits({"ab": "é" * 4095, name: ""}) for name in ("", "c")] == [True, False]


def test_an_error_has_at_most_eight_causes_and_its_innermost_frames():
    def fail(depth):
        try:
            return fail(depth - 1) if depth else 1 / 0
        except Exception as error:
            raise OSError(chr(ord("a") + depth)) from error

    def nest(depth):
        return nest(depth - 1) if depth else int("innermost")

    error = pytest.raises(OSError, fail, 12).value
    assert describe_error(error, False) == ": caused by: OSError: ".join("mlkjihgfe")
    assert stack_frames(error).count("caused by:") == 8
    frames = stack_frames(pytest.raises(ValueError, nest, 20).value)
    assert "in nest" in frames and "in test_" not in frames and "in raises" not in frames
    assert describe_error(KeyError(), False) == "KeyError: "
