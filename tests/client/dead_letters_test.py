"""Bulk changes of dead letters keep their order, and stay within the selection."""

import pytest


def letter(offset, **fields):
    return {
        "id": f"d{offset}",
        "queue": "q",
        "partition": "p",
        "partitionId": "i",
        "transactionId": f"t{offset}",
        "consumerGroup": "g",
        "offset": offset,
        "failedAt": f"2020-01-0{offset}T00:00:00Z",
        **fields,
    }


def page(*letters, total=None):
    return {"messages": letters, "total": total or len(letters)}


def test_a_redrive_reads_every_page_and_stops_a_partition_at_its_first_failure(scripted):
    pages = page(letter(5), letter(3), total=6), page(*map(letter, (3, 4, 1, 2)), total=6)
    outcomes = [{"result": result} for result in ("moved", "duplicate", "gone")]
    rejection = 400, {"error": "rejected"}, {}
    result = scripted("dlq redrive --limit 9 --yes", *pages, *outcomes, rejection, code=2)
    assert result.queries[1]["offset"] == "2"
    assert result.calls[2:] == [f"POST dlq/d{offset}/replay" for offset in (1, 2, 3, 4)]
    assert result.stdout == "replayed=1 duplicate=1 gone=1 failed=1 not-sent=1\n"


def test_a_redrive_stops_every_partition_when_it_is_not_authorized(scripted):
    letters = page(letter(2, partition="r"), letter(1))
    command = "dlq redrive --limit 9 --parallel 1 --yes"
    assert "not-sent=1" in scripted(command, letters, (403, {}, {}), code=2).stdout


def test_a_message_is_retried_directly_unless_it_is_a_dry_run(scripted):
    assert scripted("dlq retry i t1", {"result": "moved"}).calls == ["POST messages/i/t1/retry"]
    scripted("dlq retry i t1", {"result": "duplicate"}, code=2)
    letters = page(letter(3, transactionId="t1", partitionId="other"), letter(2), letter(1))
    output = scripted("dlq retry i t1 --dry-run", letters).stdout
    assert output == "[dry-run] replay q/p offset 1 cg g transaction t1\nrows=1 partitions=1\n"


def test_a_drain_needs_confirmation_and_spares_later_failures(scripted):
    letters = page(letter(2), letter(1))
    drain = "dlq drain --queue q --cg g"
    assert "pass --yes" in scripted(drain, letters, letters, code=1).stderr
    assert "rows=2" in scripted(f"{drain} --dry-run --yes", letters, letters).stdout
    result = scripted(f"{drain} --yes", letters, letters, {"deleted": 2})
    assert result.queries[2] == {"queue": "q", "consumerGroup": "g", "to": letter(2)["failedAt"]}


def test_a_drain_does_not_delete_the_dead_letter_of_an_unselected_group(scripted):
    both = page(letter(1), letter(1, id="other", consumerGroup="h"))
    result = scripted("dlq drain --cg g --limit 9 --yes", page(letter(1)), both, code=1)
    assert "also dead-lettered for group h" in result.stderr


def test_a_drain_by_message_ignores_only_a_missing_dead_letter(scripted):
    letters = page(letter(2), letter(1))
    result = scripted("dlq drain --yes", *[letters] * 3, (404, {}, {}), (403, {}, {}), code=3)
    assert result.calls[3:] == ["DELETE messages/i/t1", "DELETE messages/i/t2"]


def test_letters_without_an_offset_are_ordered_by_message_id(scripted):
    letters = page(letter(1, messageId="b") | {"offset": None}, letter(2, messageId="a"))
    groups = [{"name": name, "queueName": queue} for name, queue in ("gq", "hq", "ir")]
    result = scripted("dlq redrive --limit 9 --dry-run --deliver-to all", letters, groups)
    assert [line.split()[4] for line in result.stdout.splitlines()[:2]] == ["2", "-"]
    assert "again too: h." in result.stderr


def test_describe_finds_a_letter_by_its_transaction_id(scripted):
    letters = page(letter(2), letter(1, errorMessage="delivery limit"))
    result = scripted("dlq describe t1 --limit 9 -o jsonpath=id", letters, letters)
    assert result.stdout == "d1\n" and "lease expired" in result.stderr
    assert result.queries[1]["from"] == result.queries[1]["to"] == letter(1)["failedAt"]


def test_a_list_says_when_the_broker_has_shortened_it(scripted):
    assert "showing 1 of 2" in scripted("dlq list --limit 2", page(letter(1), total=2)).stderr
    assert scripted("dlq list --limit 1", page(letter(1), total=2)).stderr == ""
    assert scripted("dlq list -o table", page(letter(1))).stderr == ""


@pytest.mark.parametrize(
    "flag", ["--from 2020-01-01", "--to 2020-01-02", "--limit 1", "--offset 1"]
)
def test_a_drain_of_part_of_a_queue_deletes_by_message(scripted, flag):
    reads = [page(letter(1))] * (3 if "2020" in flag else 2)
    result = scripted(f"dlq drain --queue q --yes {flag}", *reads, {})
    assert (result.calls[-1], result.stdout) == ("DELETE messages/i/t1", "deleted=1\n")


@pytest.mark.parametrize("flag", "queue=q cg=g partition=p signature=s from=now to=now".split())
def test_a_retry_of_one_message_respects_each_filter(scripted, flag):
    assert scripted(f"dlq retry i t1 --{flag} --yes", page(), code=4).calls == ["GET dlq"]


def test_a_retry_without_a_limit_takes_the_oldest_100(scripted):
    result = scripted("dlq retry", page(letter(1), total=130), page(), code=4)
    assert result.queries[1] == {"payload": "false", "limit": "100", "offset": "30"}


def test_describe_shows_every_field(scripted):
    fields = {"messageId": "m", "retryCount": 2, "errorMessage": "e", "headers": {}, "payload": "x"}
    letters = page(letter(1, **fields))
    result = scripted("dlq describe d1 --limit 1 -o table", letters, letters, TZ="EST5")
    assert " ".join(result.stdout.split()) == (
        "Id d1 Message m Transaction t1 Queue q Partition p Partition id i Offset 1 Consumer group "
        'g Retries 2 Failed 2019-12-31T19:00:00-0500 Error e Headers {} Payload "x"'
    )
