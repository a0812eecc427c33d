"""Fractions that a float would round."""

from decimal import Decimal

import pytest
from support import done

from queen_sdk import PayloadError, State, codec
from queen_sdk.long_fractions import decode_for_workflow, restore_fractions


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

    exact, value = broker.client(decimals=True), {"amount": Decimal("1.5000000000000001")}
    exact.kv.put("rows", "a", value, forever=True)
    app.push([value])
    app.start(handler)
    broker.settle()
    assert exact.kv.get("rows", "a").value == value | {"n": 1}
    outputs = exact.queue("out").batch(2).pop()
    assert [each.data for each in outputs] == [value | {"n": 1}, {"amount": 1.5}]


LONG = Decimal("1.000000000000000001")


def test_only_a_fraction_that_would_be_rounded_is_refused(broker):
    exact, queen = broker.client(decimals=True), broker.client()
    for value in [
        [0.1 + 0.2, str(LONG), f"is {LONG}", Decimal("1.500000000000000000")],
        [Decimal("0.10000000000000001"), -1.2345678901234567e-30, 1 / 7000],
    ]:
        exact.kv.put("n", "k", value, forever=True)
        assert queen.kv.get("n", "k").value == codec.decode(codec.encode(value))
    exact.kv.put("n", "k", [LONG], forever=True)
    with pytest.raises(PayloadError, match="n/k has a fraction.*decimals=True"):
        queen.kv.get("n", "k")
    assert exact.kv.get("n", "k").value == queen.kv.list_all("n")[0]["value"] == [LONG]


def test_a_long_fraction_fails_only_the_message_that_reads_it(app, broker):
    async def handler(message, step):
        seen.append(await done(step.kv.get("n", message.partition, message.data)))

    async def hook(message, error, step):
        dead[message.partition] = message.data

    seen, dead, exact = [], {}, broker.client(decimals=True)
    exact.kv.put("n", "key", LONG, forever=True)
    exact.kv.put("states", "state", [LONG], forever=True)
    for partition, data in ("payload", {"n": LONG}), ("key", 1), ("state", 2), ("sound", 0.1):
        app.push(data, partition=partition)
    app(app.queen.queue("in").config(retry_limit=0).create())
    app.start(handler, state=State("states", 0, forever=True))
    app.start(handler, group="hooked", on_dead_letter=app.adapt(hook))
    broker.settle()
    assert sorted(seen) == [0.1, 0.1, 2] and dead == {"payload": {"n": LONG}, "key": 1}
    errors = [row["errorMessage"] for row in broker.dead_letters("in")]
    assert ["decimals=True" in error for error in errors] == [True] * 5


def test_a_workflow_replays_a_long_fraction_as_a_float():
    assert repr(decode_for_workflow(codec.encode([LONG]), False)) == "[1.0]"


@pytest.mark.parametrize("text", [b"1.2345678E7", b"-1.5e1", b"1e3", b"2.0", b"7"])
def test_a_rewrite_with_decimals_keeps_a_numbers_type(text):
    rewritten = codec.encode(codec.decode(text, decimals=True))
    assert repr(codec.decode(rewritten)) == repr(codec.decode(text))


def test_increments_add_fractions_exactly(broker):
    queen = broker.client(decimals=True)

    @queen.worker("in", group="g")
    def handle(message, step):
        step.kv.incr("n", "k", 0.1, forever=True)
        step.kv.incr("n", "k", 0.2, forever=True)

    queen.queue("in").push({})
    handle.start()
    broker.settle()
    assert queen.kv.incr("n", "k", Decimal("0.60"), forever=True).value == Decimal("0.9")
