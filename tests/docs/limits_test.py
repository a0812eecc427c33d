"""The numbers of docs/limits.md come from their declarations."""

import re

import pytest
from limits import PAGE, render
from pages import read


def edited(path, pattern, replacement):
    return lambda name: re.sub(pattern, replacement, read(name)) if name == path else read(name)


def test_the_page_is_up_to_date():
    assert render(read) == read(PAGE), "run config/scripts/update-reference"


def test_no_limit_is_taken_from_the_page():
    blanked = edited(PAGE, r"(?m)^(\|[^|]+\|[a-z ]+)[\d,]+", r"\g<1>0")
    assert blanked(PAGE) != read(PAGE) and render(blanked) == render(read)


@pytest.mark.parametrize("value, text", [("3 << 20", "3 MiB"), ("2 * 1'000", "2,000 bytes")])
def test_a_changed_default_is_stated_exactly(value, text):
    source = edited("config/settings.def", r'(?<="QUEEN_MAX_BODY_BYTES", )\d+', value)
    assert f"after decompression | {text} |" in render(source)


@pytest.mark.parametrize(
    "source, error",
    [
        (edited(PAGE, r"\Z", "| undeclared | 7 | 400 |\n"), "undeclared"),
        (edited("actors/domain/ids.hpp", "name_bytes_max", "renamed"), "0 matches"),
        (edited("net/api/list_page.cpp", r"page_max = \d+", "page_max = 7"), r"finds \[7, "),
    ],
)
def test_a_row_without_exactly_one_declared_value_is_an_error(source, error):
    with pytest.raises(ValueError, match=error):
        render(source)
