"""Every SDK reads and writes the identities of docs/api/identity.md."""

from base64 import urlsafe_b64encode
from hashlib import sha256
from urllib.parse import quote
from uuid import UUID

import pytest
from harness.brokers import GROUP
from harness.driver import non_retryable
from harness.waiting import eventually

STEP_OUTPUT = "01980000-12ec-88f6-b5e8-505a2b2d6957"
ROW_UID = "0f8fad5b-d9cb-469f-a165-70866f626f78"
TIMER_RUN = "01980000-0000-7000-8000-000000000001@2027-01-01T09:00:00.000000Z"


def digest(*parts):
    return urlsafe_b64encode(sha256("\0".join(map(str, parts)).encode()).digest())[:19].decode()


def identity(*parts):
    digits = sha256("\0".join(map(str, parts)).encode()).hexdigest()
    return f"{digits[:3]}-8{digits[3:6]}-b5e{digits[6]}-{digits[7:19]}"


def identities(broker, queue, partition="p"):
    ids = [record["transactionId"] for record in broker.records(queue, partition)]
    assert all(str(UUID(each)) == each and UUID(each).version == 8 for each in ids)
    return [each[10:] for each in ids]


def test_a_repeated_step_emits_new_messages_with_the_same_identities(sdk, broker, queue, out):
    def handler(message, step):
        step.push(out, 0)
        step.push(out, 0, partition="é")
        step.push(out, 1, delayMs=1000)
        step.schedule(out, "timer", 2, delayMs=2000)

    key = f"{GROUP}:{broker.push(queue, [1])[0]['message_id']}"
    expected = [identity(key, out, "p", position) for position in range(3)]
    worker, group = sdk.worker(queue, handler), quote(GROUP, safe="")
    for runs in 1, 2:
        if runs == 2:
            broker.api(f"consumer-groups/{group}/queues/{queue}/partitions/p/seek", {"offset": 0})
        worker.wait_for("committed", runs)
        broker.advance(3000)
        eventually(lambda: sorted(identities(broker, out)) == sorted(expected * runs))
        assert identities(broker, out, "é") == [identity(key, out, "é", 0)] * runs


@pytest.mark.parametrize(
    "transaction_id, unordered",
    [(STEP_OUTPUT, True), (ROW_UID, False), (TIMER_RUN, False)],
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
    carried = transaction_id[10:] if transaction_id == STEP_OUTPUT else transaction_id
    key = f"{GROUP}:{digest(queue, 'p', carried)}"
    assert identities(broker, out) == [
        identity(k, out, "p", 0) for k in (f"{key}:dead-letter", key)
    ]


def test_a_uuid_without_the_version_or_the_marker_has_no_identity(sdk, broker, queue, out):
    ids = STEP_OUTPUT.replace("-8", "-7"), STEP_OUTPUT.replace("-b5e", "-b5f")
    pushed = [broker.push(queue, [1], transactionId=each)[0]["message_id"] for each in ids]
    sdk.worker(queue, lambda message, step: step.push(out, 0)).wait_for("committed", 2)
    assert identities(broker, out) == [identity(f"{GROUP}:{each}", out, "p", 0) for each in pushed]
