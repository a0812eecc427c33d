"""Every SDK reads and writes the identities of docs/api/identity.md."""

import re
from base64 import urlsafe_b64encode
from hashlib import sha256
from urllib.parse import quote

import pytest
from harness.brokers import GROUP
from harness.driver import non_retryable
from harness.waiting import eventually

ROW_UID = "0f8fad5b-d9cb-469f-a165-70866f626f78"
TIMER_RUN = "01980000-0000-7000-8000-000000000001@2027-01-01T09:00:00.000000Z"


def digest(*parts):
    return urlsafe_b64encode(sha256("\0".join(map(str, parts)).encode()).digest())[:19].decode()


def identities(broker, queue, partition="p"):
    ids = [record["transactionId"] for record in broker.records(queue, partition)]
    return [re.fullmatch("[0-9a-f]{16}~(.{19})", each)[1] for each in ids]


def test_a_repeated_step_emits_new_messages_with_the_same_identities(sdk, broker, queue, out):
    def handler(message, step):
        step.push(out, 0)
        step.push(out, 0, partition="é")
        step.push(out, 1, delayMs=1000)
        step.schedule(out, "timer", 2, delayMs=2000)

    key = f"{GROUP}:{broker.push(queue, [1])[0]['message_id']}"
    expected = [digest(key, out, "p", position) for position in range(3)]
    worker, group = sdk.worker(queue, handler), quote(GROUP, safe="")
    for runs in 1, 2:
        if runs == 2:
            broker.api(f"consumer-groups/{group}/queues/{queue}/partitions/p/seek", {"offset": 0})
        worker.wait_for("committed", runs)
        broker.advance(3000)
        eventually(lambda: sorted(identities(broker, out)) == sorted(expected * runs))
        assert identities(broker, out, "é") == [digest(key, out, "é", 0)] * runs


@pytest.mark.parametrize(
    "transaction_id, unordered",
    [("0198000000000001~Lsj2hQWista-_BY09Hj", True), (ROW_UID, False), (TIMER_RUN, False)],
    ids=["step", "outbox", "timer"],
)
def test_outputs_derive_from_the_identity_of_the_input_also_in_a_replay(
    sdk, broker, queue, out, transaction_id, unordered
):
    def handler(message, step):
        if not broker.payloads(out):
            raise non_retryable("first delivery")
        step.push(out, "replayed")

    broker.configure(queue, unordered=unordered)
    broker.push(queue, [1], transactionId=transaction_id)
    sdk.worker(queue, handler, onDeadLetter=lambda message, error, step: step.push(out, "dead"))
    eventually(lambda: broker.dead_letters(queue))
    broker.api("dlq/replay", {"queue": queue})
    eventually(lambda: broker.payloads(out) == ["dead", "replayed"])
    key = f"{GROUP}:{digest(queue, 'p', transaction_id.split('~')[-1])}"
    assert identities(broker, out) == [digest(k, out, "p", 0) for k in (f"{key}:dead-letter", key)]
