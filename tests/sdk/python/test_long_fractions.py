"""Fractions that a float would round."""

from decimal import Decimal

import pytest
from support import done

from queen_sdk import PayloadError, codec
from queen_sdk.long_fractions import restore_fractions
from queen_sdk.model_dumps import warn_once


def expand(text):
    return text.replace("L", "1.50000000000000000001").encode()


def test_a_long_fraction_keeps_its_digits_only_where_it_is_unchanged():
    for stored, changed, expected in [
        ("L", "1.5", "L"),
        ('{"a":L,"b":L}', '{"a":1.5,"b":2,"c":1.5}', '{"a":L,"b":2,"c":1.5}'),
        ('[0,{"a":-L,"b":"L"}]', '[{"a":-1.5,"b":"L"}]', '[{"a":-L,"b":"L"}]'),
        ("[L,L2]", "[1.5,1.5,1.5]", "[L,L2,1.5]"),
        ("[12345678901234567890.5]", "[1.2345678901234567e+19]", "[12345678901234567890.5]"),
    ]:
        assert restore_fractions(expand(stored), expand(changed)) == expand(expected)
    with pytest.raises(PayloadError, match="decimals=True"):
        restore_fractions(expand("[L,L2]"), b"[1.5]")


def test_a_rewritten_key_and_a_forwarded_payload_keep_their_digits(app, broker):
    async def handler(message, step):
        step.kv.put("rows", "a", await done(step.kv.get("rows", "a")) | {"n": 1}, forever=True)
        message.data["n"] = 1
        step.push("out", message.data)
        step.push("out", {"amount": 1.5})

    exact, value = broker.client(decimals=True), {"amount": Decimal(expand("L").decode())}
    exact.kv.put("rows", "a", value, forever=True)
    app.push([value])
    app.start(handler)
    broker.settle()
    assert exact.kv.get("rows", "a").value == value | {"n": 1}
    outputs = exact.queue("out").batch(2).pop()
    assert [each.data for each in outputs] == [value | {"n": 1}, {"amount": 1.5}]


def test_only_a_rounded_fraction_causes_a_warning(broker, caplog, monkeypatch):
    monkeypatch.setattr("queen_sdk.long_fractions._has_warned", False)
    long = Decimal("1.000000000000000001")
    for value, decimals, warnings in [
        ([0.1 + 0.2, str(long), f"is {long}", Decimal("1.500000000000000000")], False, 0),
        ([Decimal("0.10000000000000001"), -1.2345678901234567e-30, 1 / 7000], False, 0),
        (long, True, 0),
        (long, False, 1),
        (long, False, 1),
    ]:
        broker.client(decimals=True).kv.put("n", "k", value, forever=True)
        broker.client(decimals=decimals).kv.get("n", "k")
        assert caplog.text.count("rounded value") == warnings


@pytest.mark.parametrize("text", [b"1.2345678E7", b"-1.5e1", b"1e3", b"2.0", b"7"])
def test_a_rewrite_with_decimals_keeps_a_numbers_type(text):
    rewritten = codec.encode(codec.decode(text, decimals=True))
    assert repr(codec.decode(rewritten)) == repr(codec.decode(text))


def test_an_increment_warns_that_it_rounds_a_decimal_fraction(broker, caplog):
    queen, dime = broker.client(decimals=True), Decimal("0.10")

    @queen.worker("in", group="g")
    def handle(message, step):
        step.kv.incr("n", "k", dime, forever=True)

    for kv, delta, warnings in [
        (queen.kv, Decimal("2.00"), 0),
        (queen.transaction().kv, 0.1, 0),
        (queen.transaction().kv, dime, 1),
        (queen.kv, dime, 2),
        (queen.kv, 1, 3),  # The stored value is a fraction by now.
    ]:
        warn_once.cache_clear()
        kv.incr("n", "k", delta, forever=True)
        assert caplog.text.count("adds fractions as floats") == warnings
    warn_once.cache_clear()
    queen.queue("in").push({})
    handle.start()
    broker.settle()
    assert caplog.text.count("adds fractions as floats") == 4
