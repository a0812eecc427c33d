"""This build against what each frozen release stored, returned and documented."""

import gzip
import json
import os

import pytest

from broker import running
from corrections import SCHEMA_CORRECTIONS, uncorrected
from openapi_changes import breaking_changes
from record_data import ask, questions
from releases import RELEASES, ROOT
from wire_script import check, differences, read_script, send

SCRIPTS = [
    str(path.relative_to(ROOT))
    for release in RELEASES
    for path in sorted((ROOT / release / "wire").iterdir())
]


@pytest.fixture
def queend():
    return os.environ.get("QUEEND") or pytest.skip("QUEEND does not name the broker to test")


@pytest.mark.parametrize("script", SCRIPTS)
def test_the_wire_scripts_of_the_release_still_hold(queend, script, processes):
    settings, exchanges = read_script(ROOT / script)
    found, values = [], {}
    with running(queend, processes.data_folder, settings) as broker:
        for exchange in exchanges:
            captured = values.setdefault(exchange.case, {})
            response = send(broker, exchange, captured)
            found += [(exchange.line, *each) for each in check(exchange, response, captured)]
    problems = uncorrected(script, found)
    assert not problems, "\n".join(problems)


def test_no_wire_script_is_stored_twice():
    paths = [ROOT / script for script in SCRIPTS] + sorted(ROOT.glob("../golden/v1/wire/*"))
    first = {}
    assert [path for path in paths if first.setdefault(path.read_bytes(), path) != path] == []


@pytest.mark.parametrize("ending", ["stopped", "killed"])
@pytest.mark.parametrize("release", RELEASES)
def test_data_of_the_release_gives_the_responses_of_the_release(queend, release, ending, processes):
    lines = (ROOT / release / f"{ending}.jsonl").read_text().splitlines()
    values, *recorded = map(json.loads, lines)
    responses = ask(queend, release, processes.data_folder, ending, values)
    found = []
    rows = zip(questions(release), recorded, responses, strict=True)
    for (script, _), (line, status, body), actual in rows:
        position = line if script.parent.name == release else f"{script.parent.name}:{line}"
        found += [(position, *each) for each in differences(status, actual[1], {}, "status")]
        found += [(position, *each) for each in differences(body, actual[2], {})]
    problems = uncorrected(f"{release}/questions.txt", found)
    assert not problems, "\n".join(problems)


@pytest.mark.parametrize("release", RELEASES)
def test_the_openapi_document_keeps_everything_of_the_release(release):
    released = json.loads(gzip.decompress((ROOT / release / "openapi.json.gz").read_bytes()))
    current = json.loads((ROOT / "../../docs/openapi.json").read_text())
    assert list(breaking_changes(released, current)) == SCHEMA_CORRECTIONS.get(release, [])


@pytest.mark.parametrize(
    "part, change, breaks",
    [
        ("responses", {"properties": {"a": {"type": "integer"}, "b": {}}}, False),
        ("responses", {"properties": {"a": {"type": "object"}}}, True),
        ("responses", {"properties": {}}, True),
        ("responses", {"required": []}, True),
        ("requestBody", {"required": []}, False),
        ("requestBody", {"required": ["a", "b"]}, True),
    ],
)
def test_only_additions_to_an_openapi_document_are_compatible(part, change, breaks):
    schema = {"properties": {"a": {"type": "integer"}}, "required": ["a"]}
    old, new = ({"paths": {"/x": {"post": {part: each}}}} for each in (schema, schema | change))
    assert any(breaking_changes(old, new)) == breaks


@pytest.mark.parametrize(
    "actual, locations",
    [
        ({"a": 1, "b": ["x"], "added": 0}, []),
        ({"a": True, "b": ["x"]}, ["body.a"]),
        ({"a": 1, "b": ["x", "y"]}, ["body.b"]),
        ({"b": [2]}, ["body.a", "body.b[0]"]),
    ],
)
def test_a_response_may_add_members_but_not_change_them(actual, locations):
    assert [at for at, _ in differences({"a": 1, "b": ["<text>"]}, actual, {})] == locations
