"""Bulk changes of dead letters keep their order, and stay within the selection."""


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
    result = scripted("dlq redrive --limit 9 --yes", *pages, [], *outcomes, rejection, code=2)
    assert result.queries[1]["offset"] == "2"
    assert result.calls[3:] == [f"POST dlq/d{offset}/replay" for offset in (1, 2, 3, 4)]
    assert result.stdout == "replayed=1 duplicate=1 gone=1 failed=1 not-sent=1\n"


def test_a_redrive_stops_every_partition_when_it_is_not_authorized(scripted):
    letters = page(letter(2, partition="r"), letter(1))
    command = "dlq redrive --limit 9 --parallel 1 --yes"
    assert "not-sent=1" in scripted(command, letters, [], (403, {}, {}), code=2).stdout


def test_a_message_is_retried_directly_unless_it_is_a_dry_run(scripted):
    assert scripted("dlq retry i t1", {"result": "moved"}).calls == ["POST messages/i/t1/retry"]
    scripted("dlq retry i t1", {"result": "duplicate"}, code=2)
    letters = page(letter(3, transactionId="t1", partitionId="other"), letter(2), letter(1))
    output = scripted("dlq retry i t1 --dry-run", letters, []).stdout
    assert output == "[dry-run] replay q/p offset 1 cg g transaction t1\nrows=1 partitions=1\n"


def test_a_drain_needs_confirmation_and_spares_later_failures(scripted):
    letters = page(letter(2), letter(1))
    drain = "dlq drain --queue q --cg g"
    assert "pass --yes" in scripted(drain, letters, letters, code=1).stderr
    assert "rows=2" in scripted(f"{drain} --dry-run --yes", letters, letters).stdout
    result = scripted(f"{drain} --yes", letters, letters, {"deleted": 2})
    assert result.queries[2] == {"queue": "q", "consumerGroup": "g", "to": letter(2)["failedAt"]}
    result = scripted(f"{drain} --yes", letters, letters, (409, {}, {}), page(letter(3)), code=2)
    assert "nothing was deleted" in result.stderr


def test_a_drain_does_not_delete_the_dead_letter_of_an_unselected_group(scripted):
    both = page(letter(1), letter(1, id="other", consumerGroup="h"))
    result = scripted("dlq drain --cg g --limit 9 --yes", page(letter(1)), both, code=1)
    assert "also dead-lettered for group h" in result.stderr
