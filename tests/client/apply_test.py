"""`queenctl apply` sends every field of a document, and rejects an invalid one."""

import json

import pytest

TIME = "2020-01-01T00:00:00.000000Z"
NOT_FOUND = 404, {"error": "not found"}, {}
GROUP = "kind: ConsumerGroup\nname: g\nqueue: q\n"
QUEUE = "kind: Queue\nname: q\n"


@pytest.mark.parametrize(
    "fields, expected",
    [
        ("", {}),
        ("conflation: true", {"conflation": "true"}),
        ("conflation: true\nseek-to: end", {"conflation": "true", "subscriptionMode": "new"}),
        ("where: data.a\nseek-to: beginning", {"where": "data.a", "subscriptionMode": "all"}),
        (f"where: data.a\nseek-to: {TIME}", {"where": "data.a", "subscriptionFrom": TIME}),
    ],
)
def test_a_new_group_subscribes_with_its_options(scripted, fields, expected):
    result = scripted("apply -f -", {}, [], {}, stdin=GROUP + fields)
    assert result.calls[2].startswith("GET pop/queue/q/partition/queenctl-apply-")
    options = {k: v for k, v in result.queries[2].items() if k not in ("batch", "partitions")}
    assert options == {"consumerGroup": "g", **expected}


def test_a_start_position_is_a_seek_or_else_a_subscription(scripted):
    result = scripted("apply -f -", {}, [], {}, stdin=f"{GROUP}seek-to: {TIME}")
    assert result.calls[2] == "POST consumer-groups/g/queues/q/seek"
    assert result.bodies[2] == {"timestamp": TIME}
    result = scripted("apply -f -", {}, [], NOT_FOUND, {}, stdin=f"{GROUP}seek-to: end")
    assert result.bodies[2] == {"toEnd": True}
    assert result.queries[3]["subscriptionMode"] == "new"
    scripted("apply -f -", {}, [], (403, {}, {}), stdin=f"{GROUP}seek-to: end", code=3)


def test_a_queue_is_replaced_with_its_labels_and_typed_options(scripted):
    config = "config: {maxStoredBytes: 2KiB, retryJitter: .5, unordered: True, leaseTime: ~}"
    text = f"{QUEUE}namespace: 7\ntask: 'true'\n{config}"
    options = {"maxStoredBytes": 2048, "retryJitter": 0.5, "unordered": True, "leaseTime": None}
    options |= {"namespace": "7", "task": "true"}
    body = scripted("apply -f -", NOT_FOUND, {}, stdin=text).bodies[1]
    assert body == {"queue": "q", "mode": "replace", "options": options}


def test_an_export_of_0_11_applies_without_the_removed_options_that_it_lists(scripted):
    unset = dict.fromkeys(["priority", "ttl", "maxSize", "maxQueueSize", "minPopWaitTime"], 0)
    unset |= {"retentionSinkHold": "", "retentionSinkHoldMaxSeconds": 604800}
    export = {"name": "q", "segments": 0, "kafkaTopic": None, "options": unset | {"leaseTime": 7}}
    result = scripted("apply -f -", NOT_FOUND, {}, stdin=json.dumps(export))
    assert result.bodies[1]["options"] == {"leaseTime": 7}


def test_every_file_and_array_element_is_applied(scripted, tmp_path):
    file = tmp_path / "queues.json"
    file.write_text(json.dumps([{"kind": "Queue", "name": name} for name in "ab"]))
    result = scripted(f"apply -f {file} -f -", *[NOT_FOUND, {}] * 3, stdin=QUEUE)
    assert [body["queue"] for body in result.bodies[1::2]] == ["a", "b", "q"]


@pytest.mark.parametrize(
    "text, error",
    [
        (GROUP + "conflation: 1", "conflation must be true or false"),
        (GROUP + "seek-to: someday", "seek-to must be"),
        (GROUP + "filter: a", 'unknown key "filter"'),
        ("kind: ConsumerGroup\nname: g", "missing queue"),
        ("kind: Queue\nname: [a]", "name must be a string"),
        (QUEUE + "config: 5", "config must be a map"),
        (QUEUE + "config: {unordered: 1}", "must be true or false"),
        (QUEUE + "config: {leaseTime: '5'}", "without quotes or a unit"),
        (QUEUE + "config: {priority: 0}", '"priority" never had an effect'),
        ("name: q\noptions: {ttl: 60}", "has been removed; delete its line"),
        (QUEUE + "name: r", "appears twice"),
    ],
)
def test_an_invalid_document_sends_nothing(scripted, text, error):
    assert error in scripted("apply -f -", stdin=text, code=1).stderr


def test_a_dry_run_lists_what_it_would_create_with_exact_sizes(scripted):
    sizes = {"1KB": 10**3, "1GB": 10**9, "1TB": 10**12, "1TiB": 2**40}
    text = "".join(f"{QUEUE}config: {{maxStoredBytes: {size}}}\n---\n" for size in sizes)
    responses = *[NOT_FOUND] * len(sizes), []
    result = scripted("apply -f - --dry-run", *responses, stdin=f"{text}{GROUP}seek-to: end")
    assert result.stdout.splitlines() == [
        *(f'[dry-run] queue "q": created with {{"maxStoredBytes":{n}}}' for n in sizes.values()),
        '[dry-run] group "g" on "q" to end: created',
    ]
    assert result.stderr == f"queenctl: server: {scripted.url}\n"
