"""How queenctl decodes text, YAML and the options of a webhook."""

import json

import pytest

FLOW = "cg flow g q -f -"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_a_byte_order_mark_selects_the_encoding(scripted, encoding):
    text = "a\ud7ff\ue000\U00010000\U0010ffff"
    result = scripted("kv put n k", {"results": [{}]}, stdin=f"\ufeff{text}".encode(encoding))
    assert result.bodies[0]["operations"] == [
        {"op": "put", "ns": "n", "key": "k", "value": text, "forever": True}
    ]


@pytest.mark.parametrize("units", ["00", "d800", "dc00dc00", "d800dbff", "d800e000"])
def test_malformed_utf16_is_rejected(scripted, units):
    result = scripted("kv put n k", stdin=bytes.fromhex("feff" + units), code=1)
    assert "not valid UTF-16" in result.stderr


def test_yaml_scalars_have_the_types_of_json(scripted):
    text = "a: [true, True, TRUE, false, False, FALSE, ~, Null, 0, 9, -1.5, '1', !!str 2, 3s, no]"
    expected = [True] * 3 + [False] * 3 + [None, None, 0, 9, -1.5, "1", "2", "3s", "no"]
    result = scripted(FLOW, [], {}, stdin=f"---\n---\n{text}")
    assert json.dumps(result.bodies[1]) == json.dumps({"a": expected})


def test_a_yaml_merge_key_adds_the_missing_keys(scripted):
    result = scripted(FLOW, [], {}, stdin="a: &a {x: 1, y: 1}\nb: {<<: [*a, {x: 2, z: 2}], y: 3}")
    assert result.bodies[1]["b"] == {"x": 1, "y": 3, "z": 2}


@pytest.mark.parametrize(
    "text, error",
    [
        ("a: 1\na: 2", 'line 2: the key "a" appears twice'),
        ("a: 'b\n", "a closing quote is missing"),
        ("a:\n\tb: 1\n\tc: 2", "not tabs"),
        ("a: " + "[" * 201 + "]" * 201, "deeper than 200"),
        (b"a: \xe9", "not valid UTF-8"),
        ("a: \0", "not valid UTF-8"),
    ],
    ids=range(6),
)
def test_malformed_yaml_is_explained(scripted, text, error):
    assert error in scripted(FLOW, stdin=text, code=1).stderr


def test_a_json_value_may_span_lines_and_have_brackets_in_its_strings(scripted):
    text = '{ \r\n"a": [\n"\\"}]"\n]\n}\n \t\n[2]\n'
    result = scripted("push q", [{"status": "queued"}] * 2, stdin=text)
    assert [item["payload"] for item in result.bodies[0]["items"]] == [{"a": ['"}]']}, [2]]


@pytest.mark.parametrize(
    "flags, secrets, error",
    [
        ("--header name", "", "must be name:value"),
        ("--header :value", "", "must be name:value"),
        ("--header 'a b:c'", "", "must be name:value"),
        ("--header 'a:b\nc'", "", "must be name:value"),
        ("--header Content-Length:1", "", "cannot set content-length"),
        ("--secret-file -", "\n", "got 0"),
        ("--secret-file -", " whsec_YQ==\r\n" * 3, "got 3"),
        ("--secret-file -", "\nwhsec_", "line 2 of"),
        ("--secret-file -", "YQ==", "line 1 of"),
    ],
)
def test_invalid_webhook_options_start_no_worker(scripted, flags, secrets, error):
    command = f"work q --cg g --url {scripted.url} {flags}"
    assert error in scripted(command, stdin=secrets, code=1).stderr
