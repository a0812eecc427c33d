"""Token buckets, in exact arithmetic."""

from dataclasses import dataclass
from fractions import Fraction

from .core import MILLISECOND


@dataclass(frozen=True)
class Bucket:
    rate: dict  # `messages`, `perMs` and `burst`
    tokens: Fraction
    time: int  # when it held `tokens`

    @property
    def token_us(self):
        return Fraction(self.rate["perMs"] * MILLISECOND, self.rate["messages"])

    def level(self, now):
        return min(self.rate["burst"], self.tokens + (now - self.time) / self.token_us)

    def next_token_at(self, now):
        return now + max(0, 1 - self.level(now)) * self.token_us

    def take(self, count, now):
        return Bucket(self.rate, self.level(now) - count, now)


def change(bucket, rate, now):
    """A new limit starts with a full bucket, and a changed one keeps its tokens."""
    return rate and Bucket(rate, bucket.level(now) if bucket else rate["burst"], now)
