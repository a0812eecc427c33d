"""This build against the OpenAPI documents and archives of the frozen releases."""

import gzip
import json
import subprocess
from pathlib import Path

import pytest
from openapi_changes import breaking_changes
from queen_testing import Broker
from queen_testing.archive import Archive
from record_archive import KEY, ROUNDS

ROOT = Path(__file__).parent
# Where a release's OpenAPI document did not describe what the release sent.
SCHEMA_CORRECTIONS = {
    "ae4b688": [
        # A partition has no creation time once retention has erased its first message.
        "//api/v1/resources/queues/{queue}/get/responses/200/content/application/json/schema"
        "/properties/partitions/items/properties/createdAt/type"
        " was 'string' and is ['string', 'null']",
    ],
}


def releases_with(name):
    return sorted(path.parent.name for path in ROOT.glob(f"*/{name}"))


def test_no_wire_script_is_stored_twice():
    paths = sorted(ROOT.glob("*/wire/*")) + sorted(ROOT.glob("../golden/v1/wire/*"))
    first = {}
    assert [path for path in paths if first.setdefault(path.read_bytes(), path) != path] == []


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
