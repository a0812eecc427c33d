"""push, pop, ack, tail and tx carry every field of a message, and report every failure."""

import json

import pytest

TRACE_ID = "4bf92f35-77b3-4da6-a3ce-929d0e0e4736"
IDS = {"transactionId": "t", "partitionId": "i", "leaseId": "l"}
CONTENT = {"partition": "p", "transactionId": "t", "traceId": TRACE_ID, "headers": {"a": "b"}}
MESSAGE = IDS | CONTENT | {"queue": "q", "createdAt": "c", "data": 5, "producerSub": "s"}
QUEUED = {"status": "queued"}


def lines(result):
    return [json.loads(line) for line in result.stdout.splitlines()]


def test_a_wrapped_message_keeps_its_fields_unless_a_flag_replaces_them(scripted):
    push = "push r --wrapped --dry-run"
    item = CONTENT | {"queue": "r", "payload": 5}
    assert lines(scripted(push, stdin=json.dumps(MESSAGE))) == [item]
    flags = "--partition o --transaction-id u --header c:d"
    item |= {"partition": "o", "transactionId": "u", "headers": {"a": "b", "c": "d"}}
    assert lines(scripted(f"{push} {flags}", stdin=json.dumps(MESSAGE))) == [item]


def test_pop_and_push_reproduce_every_kind_of_payload(scripted):
    texts = ["cut \ud83d", "\ude00 cut", "\ude00\ud83d\U0001f600", '\0"\\\ud800\n,]', ""]
    data = [{text: text for text in texts}, 2**2048 - 1, -(2**2048), 0.5, [[], {}, None, True]]
    popped = scripted("pop q", {"messages": [MESSAGE | {"data": data}]})
    assert [message["data"] for message in lines(popped)] == [data]
    pushed = scripted("push r --wrapped", [QUEUED], stdin=popped.stdout)
    assert pushed.bodies[0]["items"][0]["payload"] == data


def test_push_sends_batches_and_counts_each_status(scripted):
    first, second = [QUEUED, {"status": "duplicate"}], [{"status": "failed", "error": "too big"}]
    result = scripted("push q --batch 2", first, second, stdin="1\n2\n3\n", code=2)
    assert [[item["payload"] for item in body["items"]] for body in result.bodies] == [[1, 2], [3]]
    assert result.stdout == 'pushed 1 message to "q", 1 skipped as duplicate\n'
    assert "too big" in result.stderr
    result = scripted("push q --batch 1", [QUEUED], stdin="1\nx\n", code=1)
    assert "1 messages were pushed before the error" in result.stderr


def test_pop_prints_each_field_and_repeats_until_its_limit(scripted):
    message = MESSAGE | {"consumerGroup": "g"}
    page = {"messages": [message | {"deliveryAttempt": 3}] * 2}
    result = scripted("pop q -n 3 --batch 2 --timeout 1h", page, {"messages": [message]})
    assert [query["batch"] for query in result.queries] == ["2", "1"]
    assert [query.get("timeout") for query in result.queries] == ["60000", None]
    assert lines(result) == [message | {"retryCount": count} for count in (2, 2, 0)]


def test_a_batch_of_acks_keeps_its_fields_and_reports_rejections(scripted):
    ack = IDS | {"status": "failed", "error": "e", "delayMs": 7, "through": True}
    batch = {"consumerGroup": "g", "acknowledgments": [ack, IDS | {"consumerGroup": "h"}]}
    results = [{"success": True, "dlq": True}, {"transactionId": "t", "error": "expired"}]
    result = scripted("ack --batch - -o json", results, stdin=json.dumps(batch), code=2)
    sent = [ack | {"consumerGroup": "g"}, IDS | {"consumerGroup": "h"}]
    assert result.bodies == [{"acknowledgments": sent}]
    assert json.loads(result.stdout) == {"acked": 1, "refused": 1, "deadLettered": 1}
    assert "t: expired" in result.stderr


def test_tail_with_a_group_acks_what_it_prints_unless_the_pop_did(scripted):
    page = {"messages": [MESSAGE], "conflation": True}
    result = scripted("tail q --cg g -n 1 --follow", page, {"failed": 1, "error": "expired"})
    assert result.queries[0]["subscriptionMode"] == "new"
    assert result.bodies[1] == {"consumerGroup": "g", "answer": "counts", "acknowledgments": [IDS]}
    assert "redelivered: expired" in result.stderr
    flags = "--auto-ack --conflation --partition p --batch 1 --max-partitions 3 --from beginning"
    result = scripted(f"tail q --cg g -n 2 {flags}", page, page)
    assert result.calls == ["GET pop/queue/q/partition/p"] * 2
    expected = {"consumerGroup": "g", "batch": "1", "partitions": "3", "autoAck": "true"}
    assert result.queries[0] == expected | {"conflation": "true", "subscriptionMode": "all"}


def test_tail_skips_deleted_offsets_and_reports_an_unreadable_partition(scripted):
    partitions = {"partitions": [{"partition": "p", "id": "i"}]}
    entry = {"queue": "q", "partition": "p", "highWatermark": 8}
    deleted = {"entries": [entry | {"error": "OFFSET_OUT_OF_RANGE", "logStartOffset": 7}]}
    record = CONTENT | {"offset": 7, "ts": "c", "payload": 5, "producerSub": "s"}
    found = {"entries": [entry | {"records": [record]}]}
    result = scripted("tail q -n 1", partitions, deleted, found)
    assert result.bodies[2]["entries"][0]["offset"] == 7
    assert [line | {"leaseId": "l"} for line in lines(result)] == [MESSAGE | {"retryCount": 0}]
    result = scripted("tail q", partitions, {"entries": [entry | {"error": "CORRUPT"}]}, code=2)
    assert "CORRUPT" in result.stderr


def test_a_dry_run_of_a_transaction_only_explains_it(scripted):
    body = {"requiredLeases": ["l"], "operations": [{"type": "ack"}, {"type": "push"}]}
    result = scripted("tx -f - --dry-run", {"success": False}, stdin=json.dumps(body), code=2)
    assert result.queries == [{"explain": "true"}]
    assert result.bodies[0]["operations"] == [{"type": "ack", "leaseId": "l"}, {"type": "push"}]
    assert "would be rolled back" in result.stderr


@pytest.mark.parametrize(
    "command, stdin, error",
    [
        ("push q --header =b", "1", "--header must be name=value"),
        ("push q --partition-key a", "{}", 'missing field "a"'),
        ("push q --partition-key a", '{"a":""}', "is empty"),
        ("push q --wrapped", "{}", "--wrapped requires"),
        ("push q", "[\n1\n]", "multi-line array"),
        ("push q", "1\n{\nx\n}", "line 2: invalid JSON"),
        ("push q --wrapped --header a=b", '{"data":1,"headers":2}', "headers must be an object"),
        ("push q --wrapped --delay 1s", '{"data":1,"headers":2}', "headers must be an object"),
        ("ack --batch -", "x", "line 1: invalid JSON"),
        ("push q --data 1 --file f", "", "--data and --file exclude"),
        ("push q --partition p --partition-key a", "1", "--partition and --partition-key exclude"),
        (f"push q --trace-id {TRACE_ID[:-1]}g", "1", "must be a UUID"),
        ("timers schedule q k --in 1s --at now", "1", "--in and --at exclude"),
        ("analytics overview --from 2020-01-01", "", "remove --from"),
        ("tx -f -", '{"operations":[{"type":"push"},{"type":"pop"}]}', "operations[1].type"),
        ("tx -f -", "[]", "expected a JSON object"),
        ("pop", "", "specify a queue"),
        ("pop --task t --partition p", "", "requires a queue"),
        ("ack t --batch -", "", "not both"),
        ("ack --batch -", '{"transactionId":"t"}', "line 1: missing partitionId"),
        ("tx -f -", "{\n\nx", "line 3: invalid transaction"),
        ("timers schedule q k", "x", "not valid JSON"),
    ],
)
def test_invalid_input_sends_nothing(scripted, command, stdin, error):
    assert error in scripted(command, stdin=stdin, code=1).stderr


def test_a_partition_key_may_be_a_json_path(scripted):
    result = scripted("""push q --data '{"a":"k"}' --partition-key $.a --dry-run""")
    assert lines(result)[0]["partition"] == "k"


def test_an_ack_passes_an_unfinished_message_only_with_through(processes, broker, queue):
    def ctl(line, stdin="", code=0):
        result = processes.queenctl(broker, *line.split(), stdin=stdin)
        assert result.returncode == code, result.stderr
        return result

    broker.push(queue, [1, 2, 3])
    _, second, third = ctl(f"pop {queue} -n 3").stdout.splitlines()
    assert "--through" in ctl("ack --batch -", stdin=second, code=2).stderr
    ctl("ack --batch - --through", stdin=second)
    ctl("ack --batch -", stdin=third)


def test_a_wrapped_array_keeps_its_order_unless_every_element_has_an_offset(scripted):
    text = json.dumps([{"data": 1, "offset": 5}, {"data": 2}, {"data": 3, "offset": 4}])
    result = scripted("push q --wrapped --dry-run", stdin=text)
    assert [item["payload"] for item in lines(result)] == [1, 2, 3]


def test_an_ack_gets_no_lease_if_the_transaction_names_several(scripted):
    body = {"requiredLeases": ["a"], "operations": [{"type": "ack"}, IDS | {"type": "ack"}]}
    assert "names 2 leases" in scripted("tx -f -", stdin=json.dumps(body), code=1).stderr


def test_pop_prints_a_null_payload_but_not_the_default_group(scripted):
    result = scripted(
        "pop q --timeout 1h", {"messages": [{"consumerGroup": "__QUEUE_MODE__"}]}, USER="ada"
    )
    assert (lines(result), result.stderr) == ([{"retryCount": 0, "data": None}], "")
    assert result.queries[0]["wait"] == "true"
    assert result.headers[0]["Queen-Worker"].startswith("queenctl ada@")


def test_acks_are_sent_in_requests_of_1000_and_flags_replace_their_fields(scripted):
    text = (json.dumps(IDS | {"consumerGroup": "h"}) + "\n") * 1001
    done = {"success": True}
    result = scripted("ack --batch - --cg g --lease-id m", [done] * 1000, [done], stdin=text)
    ack = IDS | {"consumerGroup": "g", "leaseId": "m"}
    assert [body["acknowledgments"] for body in result.bodies] == [[ack] * 1000, [ack]]
    assert result.stdout == "acked 1001 messages\n"


def test_push_prints_the_results_of_all_batches_in_an_explicit_format(scripted):
    results = [QUEUED], [{"status": "duplicate"}]
    result = scripted("push q --batch 1 -o ndjson", *results, stdin="1\n2")
    assert lines(result) == results[0] + results[1]
