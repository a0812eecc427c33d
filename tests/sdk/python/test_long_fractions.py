"""Fractions in state that a float would round."""

import pytest
from queen_sdk import PayloadError
from queen_sdk.worker.long_fractions import restore_fractions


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
