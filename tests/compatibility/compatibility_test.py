"""This build against the previous release's OpenAPI document, and the releases' archives."""

import gzip
import json
import subprocess
from pathlib import Path

import pytest
from frozen import REMOVED_MEMBERS, REMOVED_OPTIONS
from openapi_changes import breaking_changes
from queen_testing import Broker
from queen_testing.archive import Archive
from record_archive import KEY, ROUNDS

ROOT = Path(__file__).parent
REMOVED_ROUTES = ["/api/v1/stats/refresh"]
REMOVED_FIELDS = {*REMOVED_MEMBERS, *REMOVED_OPTIONS}
# The schemas with one of these fields keep theirs: a flow key's priority, and the log's segments.
UNCHANGED_SCHEMAS = {"weight", "syncs"}


def without_removed_fields(schema):
    fields = schema.get("properties", {})
    if not UNCHANGED_SCHEMAS & fields.keys():
        for name in REMOVED_FIELDS & fields.keys():
            del fields[name]
            if name in schema.get("required", []):
                schema["required"].remove(name)
    return schema


def releases_with(name):
    return sorted(path.parent.name for path in ROOT.glob(f"*/{name}"))


@pytest.mark.parametrize("release", releases_with("archive.tar.zst"))
def test_the_encrypted_archive_of_the_release_is_read_and_restored(processes, release):
    archive = Archive(processes)
    packed = ROOT / release / "archive.tar.zst"
    subprocess.run(["tar", "-xf", packed, "-C", archive.path], check=True)
    assert archive.queenctl("verify").returncode == 0
    lines = archive.history("--entity", "round", **KEY)
    assert [line["keys"][0]["after"] for line in lines] == ROUNDS
    for flags, rounds in ([], ROUNDS), (["--until", lines[1]["at"]], ROUNDS[:2]):
        archive.run("--restore", *flags, **KEY)
        node = Broker(processes, secure=True, QUEEN_RAFT_DIR=str(archive.restored), **KEY)
        assert node.value("values", "round") == rounds[-1]
        assert node.payloads("payments", "ada") == rounds


@pytest.mark.parametrize("release", releases_with("openapi.json.gz"))
def test_the_openapi_document_keeps_all_but_the_listed_removals(release):
    text = gzip.decompress((ROOT / release / "openapi.json.gz").read_bytes())
    released = json.loads(text, object_hook=without_removed_fields)
    for route in REMOVED_ROUTES:
        del released["paths"][route]
    current = json.loads((ROOT / "../../docs/openapi.json").read_text())
    assert list(breaking_changes(released, current)) == []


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
