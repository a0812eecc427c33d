"""The failover policy against the table that all SDKs share."""

import json
from pathlib import Path

from queen_sdk.transport.failover import (
    health_of,
    leaves_outcome_unknown,
    react_to,
    repeats_unfenced,
    stall_limit_ms,
)

TABLE = json.loads((Path(__file__).parents[2] / "conformance/golden/failover.json").read_text())


def test_a_failed_attempt_has_the_same_consequences_in_every_sdk():
    for row in TABLE["attempts"]:
        expected = row["action"], row["budget"], row["avoidsNode"], row["inDoubt"]
        assert react_to(row["ending"], row["status"], row["code"]) == expected, row


def test_a_probe_has_the_same_result_in_every_sdk():
    for row in TABLE["probes"]:
        assert health_of(row["timedOut"], row["status"], row["fromBroker"]) == row["health"], row


def test_with_one_address_every_sdk_reconnects_after_the_same_time():
    for row in TABLE["oneAddress"]:
        assert stall_limit_ms(row["target"], row["bodyBytes"], row["stalls"]) == row["limitMs"], row


def test_every_sdk_repeats_the_same_unfenced_writes():
    for row in TABLE["unfenced"]:
        repeats = repeats_unfenced(row["method"], row["target"], row["status"], row["code"])
        assert repeats == row["repeats"], row


def test_every_sdk_reports_the_same_outcomes_as_unknown():
    for row in TABLE["afterDoubt"]:
        unknown = leaves_outcome_unknown(row["status"], row["body"], row["final"], row["doubtMs"])
        assert unknown == row["unknown"], row
