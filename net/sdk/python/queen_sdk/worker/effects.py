"""What steps stage, and how the effects of consecutive steps collapse into one transaction."""

from dataclasses import dataclass, field, replace
from decimal import MAX_EMAX, MIN_EMIN, ROUND_HALF_EVEN, Context, Decimal
from typing import Any, TypeAlias

from .. import codec
from ..client.kv import Number
from ..client.permit import Permit
from ..codec import JsonObject
from ..queues import Queue

MAX_KV_OPERATIONS = 64
MAX_TIMERS = 256
MAX_BYTES = 4 << 20
_OPERATION_OVERHEAD_BYTES = 128

Key: TypeAlias = tuple[str, str]

ONCE_NAMESPACE = "queen-once"


@dataclass(frozen=True, slots=True)
class Put:
    """Replaces a key's value."""

    value: bytes
    expiry: JsonObject
    # An existing key stays as it is.
    if_absent: bool = False


@dataclass(frozen=True, slots=True)
class Delete:
    """Removes a key."""


@dataclass(frozen=True, slots=True)
class Incr:
    """Adds to a counter. The bounds apply to the result."""

    delta: Number
    expiry: JsonObject
    min: Number | None = None
    max: Number | None = None

    @property
    def bounded(self) -> bool:
        """Whether the broker may reject the increment for its result."""
        return self.min is not None or self.max is not None


Write: TypeAlias = Put | Delete | Incr


@dataclass(frozen=True, slots=True)
class TimerOp:
    """A `schedule`, `ensure` or `cancel`. Only `cancel` has no payload."""

    op: str
    fields: JsonObject
    payload: bytes | None = None

    @property
    def rule(self) -> tuple[Any, ...]:
        """What `ensure` compares to decide whether the next run is kept."""
        fields = self.fields
        return fields.get("every"), fields.get("cron"), fields.get("timeZone") or "UTC"


class CannotCollapse(ValueError):
    """No single operation has the effect of the two writes."""


# The application's context may round to a few digits. This precision holds the exact sum of any
# two floats, and is finite so that an extreme exponent cannot exhaust the memory.
_SUM_CONTEXT = Context(
    prec=1000, rounding=ROUND_HALF_EVEN, Emin=MIN_EMIN, Emax=MAX_EMAX, clamp=0, traps=[]
)


def _exact(number: Any) -> Any:
    """The broker adds the decimal digits of a float, and not its binary value."""
    return Decimal(str(number)) if isinstance(number, float) else number


def _add(left: Any, right: Any) -> Any:
    if isinstance(left, int) and isinstance(right, int):
        return left + right
    return _SUM_CONTEXT.add(_exact(left), _exact(right))


def incremented(value: bytes | None, incr: Incr) -> bytes:
    """Applies an increment to an encoded value as the broker would."""
    current = 0 if value is None else codec.decode(value, decimals=True)
    if isinstance(current, bool) or not isinstance(current, int | float | Decimal):
        raise CannotCollapse("incr needs a key that holds a number")
    total, low, high = _add(current, incr.delta), _exact(incr.min), _exact(incr.max)
    if (low is not None and total < low) or (high is not None and total > high):
        raise CannotCollapse(f"incr would pass its bound with {total}")
    return codec.encode(total)


def collapse_writes(earlier: Write | None, later: Write) -> Write:
    """Returns the one write that has the effect of both."""
    if earlier is None:
        return later
    if isinstance(later, Put) and later.if_absent:
        return replace(later, if_absent=False) if isinstance(earlier, Delete) else earlier
    if not isinstance(later, Incr):
        if isinstance(earlier, Incr) and earlier.bounded:
            raise CannotCollapse("a step cannot overwrite a key after an incr with bounds")
        return later
    if isinstance(earlier, Put):
        return Put(incremented(earlier.value, later), earlier.expiry)
    if isinstance(earlier, Delete):
        return Put(incremented(None, later), later.expiry)

    delta = later.delta

    def bounds(first: Number | None, second: Number | None) -> list[Any]:
        shifted = None if first is None else _add(first, delta)
        return [_exact(bound) for bound in (shifted, second) if bound is not None]

    return Incr(
        _add(earlier.delta, later.delta),
        earlier.expiry,
        max(bounds(earlier.min, later.min), default=None),
        min(bounds(earlier.max, later.max), default=None),
    )


def collapse_timers(earlier: TimerOp | None, later: TimerOp) -> TimerOp:
    """The later operation wins, but it cannot keep a run that the earlier one replaced."""
    if earlier and later.op == "ensure" and (earlier.op != "ensure" or earlier.rule != later.rule):
        return replace(later, op="schedule")
    return later


@dataclass(slots=True)
class Effects:
    """The staged work of one step, or of consecutive steps of one partition."""

    pushes: list[bytes] = field(default_factory=list)
    # Keys whose stored value was observed, and whose version the commit must check.
    reads: set[Key] = field(default_factory=set)
    writes: dict[Key, Write] = field(default_factory=dict)
    timers: dict[Key, TimerOp] = field(default_factory=dict)
    guards: set[Permit] = field(default_factory=set)
    # Destinations that may still have to be created as they are defined.
    queues: set[Queue[Any]] = field(default_factory=set)

    def then(self, later: "Effects") -> "Effects":
        """Returns these effects followed by `later`. Raises `CannotCollapse`."""
        writes, timers = dict(self.writes), dict(self.timers)
        for key, write in later.writes.items():
            writes[key] = collapse_writes(writes.get(key), write)
        for key, timer in later.timers.items():
            timers[key] = collapse_timers(timers.get(key), timer)
        reads = self.reads | (later.reads - self.writes.keys())
        guards, queues = self.guards | later.guards, self.queues | later.queues
        return Effects(self.pushes + later.pushes, reads, writes, timers, guards, queues)

    def claimable_writes(self) -> list[Key]:
        """The written keys that a step of another partition may have to itself."""
        return [key for key in self.writes if key[0] != ONCE_NAMESPACE]

    def kv_operations(self) -> int:
        """Counts the KV operations of the commit. A put or delete carries its own check."""
        checks = sum(not isinstance(self.writes.get(key), (Put, Delete)) for key in self.reads)
        return len(self.writes) + checks + len(self.guards)

    def size_bytes(self) -> int:
        """Estimates the size of the request."""
        size = sum(map(len, self.pushes))
        for write in self.writes.values():
            size += _OPERATION_OVERHEAD_BYTES + (len(write.value) if isinstance(write, Put) else 0)
        for timer in self.timers.values():
            size += _OPERATION_OVERHEAD_BYTES + len(timer.payload or b"")
        return size

    def has_bounded_incr(self) -> bool:
        """Whether the effects must end their batch."""
        return any(isinstance(write, Incr) and write.bounded for write in self.writes.values())


def exceeded_limit(kv_operations: int, timers: int, size_bytes: int) -> str | None:
    """Names the limit that a transaction of this size would exceed."""
    if kv_operations > MAX_KV_OPERATIONS:
        return f"{kv_operations} KV operations, over the limit of {MAX_KV_OPERATIONS}"
    if timers > MAX_TIMERS:
        return f"{timers} timers, over the limit of {MAX_TIMERS}"
    if size_bytes > MAX_BYTES:
        return f"{size_bytes} bytes, over the limit of {MAX_BYTES}"
    return None
