"""Flow policies: the rate, concurrency, fairness and priority of a group's deliveries."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from . import codec
from .durations import Duration, to_millis


@dataclass(frozen=True)
class Rate:
    """A token bucket. `burst` defaults to what accrues in 100 ms, and at least 1."""

    messages: int
    per: Duration = "1s"
    burst: int | None = None

    def to_json(self) -> codec.JsonObject:
        """The rate as the API spells it."""
        per_ms = to_millis(self.per, "per")
        return codec.present({"messages": self.messages, "perMs": per_ms, "burst": self.burst})


@dataclass(frozen=True, kw_only=True)
class Limits:
    """`concurrency` counts leased partitions. A limit that is None does not apply."""

    concurrency: int | None = None
    rate: Rate | None = None

    def to_json(self) -> codec.JsonObject:
        """The settings as the API spells them."""
        rate = None if self.rate is None else self.rate.to_json()
        return codec.present({"concurrency": self.concurrency, "rate": rate})


@dataclass(frozen=True, kw_only=True)
class KeyPolicy(Limits):
    """The settings of one named key. Limits that are None come from `per_key`.

    Keys of a higher `priority` (-9 to 9) go first. Keys of equal priority share deliveries in
    proportion to `weight` (1 to 1000).
    """

    weight: int = 1
    priority: int = 0

    def to_json(self) -> codec.JsonObject:
        """The settings as the API spells them."""
        return {**super().to_json(), "weight": self.weight, "priority": self.priority}


@dataclass(frozen=True, kw_only=True)
class FlowPolicy(Limits):
    """The limits of a whole group, of each key, and of named keys.

    A partition's key is its name up to the first `key_separator`, or else the whole name.
    """

    key_separator: str | None = None
    per_key: Limits | None = None
    keys: Mapping[str, KeyPolicy] = field(default_factory=dict)

    def to_json(self) -> codec.JsonObject:
        """The policy as the API spells it."""
        fields = {
            "keySeparator": self.key_separator,
            "perKey": None if self.per_key is None else self.per_key.to_json(),
            "keys": {name: key.to_json() for name, key in self.keys.items()},
        }
        return {**super().to_json(), **codec.present(fields)}
