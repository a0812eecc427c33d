"""The responses of releases that were wrong, and that later builds give differently.

Each entry exempts the locations that begin with `location` in one response. The current wire
scripts pin the corrected result. An entry needs a line in the upgrade notes.
"""

from typing import NamedTuple


class Correction(NamedTuple):
    script: str
    line: int | str  # of the request; "release:line" for a question of an earlier release
    location: str
    reason: str


LAG = "Lag includes the partitions that a group has never read."
ISOLATION = "With deliveryLimit 1, the expiry of a batch dead-letters none of its messages."
PARKED = "The timer of a full queue waits for room; its own retries had reordered timers."
CORRECTIONS = [
    *(
        Correction("81fff62/wire/queue_full.txt", line, "body.advancedMs", PARKED)
        for line in range(143, 164, 4)
    ),
    Correction("81fff62/wire/queue_full.txt", 167, "body.attempts", PARKED),
    Correction("81fff62/questions.txt", 57, "body.next", PARKED),
    Correction("81fff62/questions.txt", "ae4b688:85", "body.next.at", PARKED),
    Correction(
        "81fff62/questions.txt",
        10,
        "body.keys",
        "After a restart, a job in backoff is not waiting for its flow key, as before the restart.",
    ),
    Correction("ae4b688/wire/groups.txt", 17, "body[0].totalLag", LAG),
    Correction("ae4b688/wire/groups.txt", 17, "body[0].partitionsWithLag", LAG),
    Correction("ae4b688/wire/groups.txt", 20, "body.o.partitions", LAG),
    Correction("ae4b688/wire/groups.txt", 27, "body.o.partitions", LAG),
    Correction("ae4b688/wire/groups.txt", 30, "body[0].totalLag", LAG),
    Correction("ae4b688/wire/groups.txt", 38, "body", LAG),
    Correction("ae4b688/questions.txt", 25, "body.shop.orders.partitions", LAG),
    Correction("ae4b688/wire/held_back.txt", 103, "body.messages[0].transactionId", ISOLATION),
    Correction("ae4b688/wire/held_back.txt", 106, "body.messages", ISOLATION),
    Correction(
        "ae4b688/wire/http.txt",
        69,
        "status",
        "A loopback node without tokens rejects an Origin with an unlisted host name.",
    ),
    Correction(
        "ae4b688/wire/needs.txt",
        5,
        "body.checks",
        "The count includes the rules queue-full and queue-filling.",
    ),
    Correction(
        "ae4b688/wire/push_pop_ack.txt",
        249,
        "body.messages[0].offset",
        "Dead letters on a new cluster have their offset.",
    ),
    Correction(
        "ae4b688/wire/transaction_verdicts.txt",
        107,
        "body.success",
        "Every lease in requiredLeases must be live.",
    ),
]

# Where a release's OpenAPI document did not describe what the release sent.
SCHEMA_CORRECTIONS = {
    "ae4b688": [
        # A partition has no creation time once retention has erased its first message.
        "//api/v1/resources/queues/{queue}/get/responses/200/content/application/json/schema"
        "/properties/partitions/items/properties/createdAt/type"
        " was 'string' and is ['string', 'null']",
    ],
}


def uncorrected(script, found):
    """Returns the differences (line, location, description) that no correction covers, and the
    script's corrections that cover nothing, so that the list cannot go stale."""
    own = [each for each in CORRECTIONS if each.script == script]

    def covers(correction, difference):
        return correction.line == difference[0] and difference[1].startswith(correction.location)

    problems = [
        "{}:{}: {}: {}".format(script, *difference)
        for difference in found
        if not any(covers(each, difference) for each in own)
    ]
    return problems + [
        f"unused: {each}" for each in own if not any(covers(each, other) for other in found)
    ]
