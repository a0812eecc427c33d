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

BODY = "post/requestBody/content/application/json/schema/properties"
RESPONSE = "get/responses/200/content/application/json/schema"
GROUP = "consumer-groups/{group}"
PARTITION_SEEK = GROUP + "/queues/{queue}/partitions/{partition}/seek"
SEEKS = [GROUP + "/queues/{queue}/seek", PARTITION_SEEK]
NO_NULL = "type was [{0!r}, 'null'] and is {0!r}".format
# The other intended differences, below /api/v1/.
INTENDED_CHANGES = [
    # Input that was ignored, and a limit below 1, are refused.
    "messages/get/parameters[9] has no counterpart",
    f"fetch/{BODY}/maxBytes is missing",
    *(f"{GROUP}/get/parameters[{index}] has no counterpart" for index in range(3, 8)),
    f"{GROUP}/{RESPONSE}/additionalProperties/anyOf is missing",
    # A position or a filter cannot be null.
    f"{PARTITION_SEEK}/post/requestBody requires True",
    *(f"{seek}/{BODY}/toEnd/{NO_NULL('boolean')}" for seek in SEEKS),
    *(f"{seek}/{BODY}/offset/{NO_NULL('integer')}" for seek in SEEKS),
    *(f"{seek}/{BODY}/timestamp/anyOf[2] has no counterpart" for seek in SEEKS),
    f"{GROUP}/subscription/{BODY}/subscriptionTimestamp/anyOf[2] has no counterpart",
    *(f"dlq/replay/{BODY}/{name}/anyOf[2] has no counterpart" for name in ("from", "to")),
    *(
        f"dlq/replay/{BODY}/{name}/{NO_NULL('string')}"
        for name in ("consumerGroup", "partition", "signature")
    ),
    # A seek needs the role admin.
    *(f"{seek}/post/security[0] has no counterpart" for seek in SEEKS),
    # The same options are accepted, now as one alternative of an anyOf.
    *(f"configure/{BODY}/options/{name} is missing" for name in ("type", "additionalProperties")),
    # From level 11 on, no setting overrides the default of retryDelay.
    f"resources/queues/{{queue}}/{RESPONSE}/properties/defaults/required is missing",
]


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
    found = {change.removeprefix("//api/v1/") for change in breaking_changes(released, current)}
    assert found == set(INTENDED_CHANGES)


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
