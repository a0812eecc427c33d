"""Every SDK reads and writes the identities of docs/design/identity.md."""

import struct
from base64 import urlsafe_b64encode
from hashlib import sha256
from random import Random
from urllib.parse import quote
from uuid import UUID

import pytest
from harness.brokers import GROUP
from harness.driver import non_retryable
from harness.values import random_value
from harness.waiting import eventually

HEADER = "x-queen-identity"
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


@pytest.mark.parametrize("name", [STEP_OUTPUT, ROW_UID], ids=["step", "outbox"])
def test_the_name_of_a_delayed_outbox_row_is_no_identity(sdk, broker, queue, out, name):
    message_id = "01a2d3f4-7046-70b2-8519-c2e26e616d65"
    broker.push(queue, [1], transactionId=name, messageUuid=message_id)
    sdk.worker(queue, lambda message, step: step.push(out, 0)).wait_for("committed", 1)
    assert identities(broker, out) == [identity(f"{GROUP}:{message_id}", out, "p", 0)]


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


def canonical(value):
    if value is None or isinstance(value, bool):
        return str(value)[0].lower()
    if isinstance(value, str):
        return f"s{len(value.encode())}:{value}"
    if isinstance(value, list):
        return f"a{len(value)}:" + "".join(map(canonical, value))
    if isinstance(value, dict):
        members = (canonical(name) + canonical(value[name]) for name in sorted(value))
        return f"o{len(value)}:" + "".join(members)
    if isinstance(value, int) and abs(value) >= 2**53:
        return f"i{value}:"
    return "d" + struct.pack(">d", value).hex()


def lineages(broker, queue, partition="p"):
    """The fields of each header, after its check."""
    for record in broker.records(queue, partition):
        check, *fields = record["headers"][HEADER].split(":")
        assert check == digest(record["transactionId"])[:8]
        yield fields


@pytest.mark.parametrize("depth", [0, 4])
def test_the_members_of_an_output_set_are_named_by_their_content(
    sdk, broker, proxy, queue, out, seed, depth
):
    """The broker behind the proxy has no encryption key, so it keeps the SDK's hashes."""

    def handler(message, step):
        for value in values:
            step.push(out, value, headers={"type": "line", "baggage": "a=1", HEADER: "copied"})
        step.push(out, 0, partition="alone")
        for count in 0, 64:
            step.push(out, 0, partition="full", headers={f"h{i}": "" for i in range(count)})

    random = Random(seed)
    values = [[random_value(random)] for _ in range(20)] + [[1], [1.0], {"🐝": 0, "\uffee": 0}]
    path, family = ["", *map(digest, range(2 * depth))], identity("family")
    header = f"{digest(STEP_OUTPUT)[:8]}:{family}:{'.'.join(path)}::"
    broker.push(queue, [1], transactionId=STEP_OUTPUT, headers={HEADER: header})
    sdk.worker(queue, handler).wait_for("committed")

    key = f"{GROUP}:{digest(queue, 'p', family)}{':set' if depth else ''}"
    contents = [digest(canonical([value, {"type": "line"}, ""])) for value in values]
    whole, expected = digest(key, path[-1], "".join(sorted(contents))), []
    trail = f"+{digest(queue)[:8]}"
    for index, content in enumerate(contents):
        occurrence = str(contents[:index].count(content))
        own = [*path, whole, digest(whole, sorted(set(contents)).index(content), occurrence)]
        expected.append([identity(key, out, "p", 0), ".".join(own[-9:]), occurrence, trail])
    assert list(lineages(broker, out)) == expected
    alone = [identity(key, out, "alone", 0), ".".join(path), "", trail]
    assert list(lineages(broker, out, "alone")) == [alone]
    assert [len(each.get("headers") or ()) for each in broker.records(out, "full")] == [0, 64]


def test_a_broker_with_a_key_stores_no_hash_that_confirms_a_guess(sdk, broker, queue, out):
    def handler(message, step):
        step.push(out, 0)
        step.push(out, message.data, delayMs=1000)

    broker.configure(queue, dedupWindowSeconds=0)
    for value in 1, 1, 2:
        broker.push(queue, [value], transactionId=STEP_OUTPUT)
    sdk.worker(queue, handler).wait_for("committed", 3)
    broker.advance(1000)
    eventually(lambda: len(broker.records(out, "p")) == 6)
    _, sets, scopes = zip(*(fields[1].split(".") for fields in lineages(broker, out)))
    assert sets[0] == sets[1] != sets[2] and sorted(sets[:3]) == sorted(sets[3:])
    assert len(set(scopes)) == 4
    contents = sorted(digest(canonical([value, {}, ""])) for value in (0, 1))
    guess = digest(f"{GROUP}:{digest(queue, 'p', STEP_OUTPUT[10:])}", "", "".join(contents))
    assert not {guess, digest(guess, 0, 0), digest(guess, 1, 0)} & {*sets, *scopes}


def test_a_family_does_not_depend_on_the_id_of_a_child_run(sdk, broker, queue, out):
    def handler(message, step):
        step.push(out, 0)
        step.push(out, 0, partition="other")

    family = digest("family")[:17]
    for child in "ab":
        header = f"{digest(STEP_OUTPUT)[:8]}:_{digest(child)[:8]}{family}:::"
        broker.push(queue, [1], child, transactionId=STEP_OUTPUT, headers={HEADER: header})
    sdk.worker(queue, handler).wait_for("committed", 2)
    key = f"{GROUP}:{digest(queue, '', family)}"
    for child in "ab":
        assert (
            next(lineages(broker, out, child))[0] == f"_{digest(child)[:8]}{digest(key, out)[:17]}"
        )
    assert {each[0] for each in lineages(broker, out, "other")} == {identity(key, out, "other", 0)}


def test_a_header_that_was_copied_from_another_message_is_ignored(sdk, broker, queue, out):
    header = f"{digest(ROW_UID)[:8]}:{identity('family')}:::"
    broker.push(queue, [1], transactionId=STEP_OUTPUT, headers={HEADER: header})
    sdk.worker(queue, lambda message, step: step.push(out, 0)).wait_for("committed")
    assert list(lineages(broker, out)) == [["", "", "", "+"]]


def test_the_trail_records_visits_delays_and_returns_until_a_round_starts(sdk, broker, queue, out):
    def handler(message, step):
        if not message.partition.startswith("next"):
            _, target, payload, options, _, _ = cases[int(message.partition)]
            step.push(target, payload, partition=f"next{message.partition}", **options)

    def mark(*parts):
        return digest(*parts)[:8]

    here, there, delayed = f"+{mark(queue)}", f"+{mark('other')}", {"delayMs": 1000}
    to_self, to_out, other = mark(queue, queue), mark(queue, out), mark("other", out)
    delays, visits = [mark(n) for n in range(16)], [f"+{mark(n)}" for n in range(8)]
    # The input's trail (None: no step emitted it), the output, whether it is new work, its trail.
    cases = [
        (None, out, "timeout", delayed, False, [here, to_out]),
        (None, out, "input", {}, False, [here]),
        (None, queue, "timeout", delayed, False, [here, to_self]),
        (None, queue, "input", delayed, True, []),
        ([], out, "input", {}, False, [here]),
        ([], out, "input", delayed, False, [here, to_out]),
        ([there, other], out, "timeout", delayed, False, [there, other, here, to_out]),
        ([there, other], out, "input", {}, False, [there, other, here]),
        ([other, here], out, "input", {}, False, ["+", other]),
        ([here], out, "input", {}, False, ["+"]),
        ([here, other], out, "input", {}, False, ["+", other]),
        (["+", other], out, "input", delayed, False, ["+", other, to_out]),
        (["+", other, to_out], out, "next", delayed, True, [other, to_out]),
        ([here, to_self], queue, "next", delayed, True, [to_self]),
        (delays, out, "input", delayed, False, ["+", *delays[1:], to_out]),
        (delays + visits, out, "input", {}, False, ["+", *delays]),
        (visits, out, "input", delayed, False, ["+", to_out]),
    ]
    broker.configure(queue, dedupWindowSeconds=0)
    for index, (trail, *_) in [*enumerate(cases)] * 2:
        headers = {HEADER: f"{mark(STEP_OUTPUT)}::::{'.'.join(trail or ())}"}
        name = ROW_UID if trail is None else STEP_OUTPUT
        broker.push(queue, ["input"], str(index), transactionId=name, headers=headers)
    sdk.worker(queue, handler).wait_for("committed", 2 * len(cases))
    broker.advance(1000)
    for index, (_, target, _, _, is_new_work, trail) in enumerate(cases):
        eventually(lambda: len(broker.records(target, f"next{index}")) == 2)
        assert len(set(identities(broker, target, f"next{index}"))) == 1 + is_new_work, index
        for record in broker.records(target, f"next{index}"):
            header = record["headers"][HEADER]
            assert header.split(":")[-1] == ".".join(trail), index


def test_the_sets_of_a_round_record_a_redelivery_and_the_timeline(sdk, broker, queue, out):
    """The second push has the identity of the first."""

    def handler(message, step):
        step.push(out, 0, delayMs=1000)

    def wait_for(rounds):
        worker.wait_for("committed", rounds)
        eventually(lambda: broker.advance(1000) and len(broker.records(out, "p")) == rounds)

    header = f"{digest(STEP_OUTPUT)[:8]}::::{digest(queue, out)[:8]}"
    broker.configure(queue, dedupWindowSeconds=0)
    for _ in range(2):
        broker.push(queue, [1], transactionId=STEP_OUTPUT, headers={HEADER: header})
    worker, group = sdk.worker(queue, handler), quote(GROUP, safe="")
    wait_for(2)
    broker.api(f"consumer-groups/{group}/queues/{queue}/partitions/p/seek", {"offset": 0})
    wait_for(4)
    families, paths, occurrences, _ = zip(*lineages(broker, out))
    key = f"{GROUP}:{digest(queue, 'p', STEP_OUTPUT[10:])}:round"
    assert (set(families), set(occurrences)) == ({identity(key, out, "p", 0)}, {""})
    _, sets, timelines, copies, scopes = zip(*(path.split(".") for path in paths))
    assert (set(timelines), len(set(copies))) == ({digest(0)}, 4)
    assert sets[:2] == (digest("first"),) * 2
    assert (len(set(sets)), len(set(scopes))) == (3, 4)
