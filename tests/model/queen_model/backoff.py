"""How long a partition waits after a message came back. Jitter makes that a range."""

from dataclasses import dataclass
from math import ceil, floor
from typing import Optional

from .core import MILLISECOND


@dataclass
class Delay:
    since: int
    options: dict  # the queue's, at the time of the ack
    failures: int  # of the message, including this one; 0 if only `delayMs` applies
    requested_ms: int  # the longest `delayMs` of the call
    shown: Optional[tuple] = None  # (options, until) when `explain` last showed the end
    settled: bool = False  # an ack without a lease has settled the message since


def range_ms(options, failures):
    """The shortest and the longest delay after so many failed acks."""
    if not failures:
        return 0, 0
    delay = options["retryDelay"] * options["retryBackoff"] ** (failures - 1)
    delay = min(delay, options["retryDelayMax"])
    return floor(delay * (1 - options["retryJitter"])), ceil(delay)


def end_after_expiry(cursor, options):
    """The earliest and the latest end of the delay that follows an expiry below the limit."""
    if not (cursor and cursor.expired_lease_id and cursor.counted_expiry):
        return 0, 0
    expired_at, number = cursor.counted_expiry
    if number >= options["deliveryLimit"]:
        return 0, 0
    shortest, longest = range_ms(options | {"retryJitter": 0}, number)
    return expired_at + shortest * MILLISECOND, expired_at + longest * MILLISECOND


def settle(delay):
    """The next message has not failed, so the delay shrinks to that of a first failure."""
    delay.settled, delay.shown = True, None


def end_of(delay, options):
    """The earliest and the latest end. The queue's current options may shorten a delay."""
    if not delay:
        return 0, 0
    if delay.shown and delay.shown[0] == options:
        return delay.shown[1], delay.shown[1]
    at_ack = range_ms(delay.options, delay.failures)
    failures = min(delay.failures, 1) if delay.settled else delay.failures
    shortest, longest = map(min, at_ack, range_ms(options, failures))
    # Of several delays in one call only the longest is kept, so a shorter `delayMs` may be lost.
    if delay.requested_ms > at_ack[1] or (options == delay.options and not delay.settled):
        shortest = max(shortest, delay.requested_ms)
    longest = max(longest, delay.requested_ms)
    return delay.since + shortest * MILLISECOND, delay.since + longest * MILLISECOND
