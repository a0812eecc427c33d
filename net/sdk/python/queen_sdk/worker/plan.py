"""Turns a batch into the operations of a transaction, and reads the response."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .. import codec, wire
from ..client.permit import Permit
from ..codec import JsonObject
from ..queues import Queue
from .effects import MAX_KV_OPERATIONS, Delete, Effects, Incr, Key, Put, TimerOp, exceeded_limit
from .ledger import FinishedStep

CLAIMS_NAMESPACE = "queen-claims"
_MAX_KEY_BYTES = 512


def claim_name(key: Key) -> JsonObject:
    """The row that reserves a key for one step. All SDKs use this format."""
    name = "/".join(key).encode(errors="replace")[:_MAX_KEY_BYTES].decode(errors="ignore")
    return {"ns": CLAIMS_NAMESPACE, "key": name}


@dataclass(frozen=True, slots=True)
class KvOp:
    """One KV operation. `permit` is set for a lock's guard, `unclaimed` for a claim's check."""

    fields: JsonObject
    value: bytes | None = None
    permit: Permit | None = None
    unclaimed: Key | None = None

    @property
    def key(self) -> Key:
        """The namespace and key."""
        return self.fields["ns"], self.fields["key"]

    @property
    def contended_key(self) -> Key | None:
        """The key that another step has changed or claimed, if this operation loses."""
        if self.permit is None and "expect" in self.fields:
            return self.unclaimed or self.key
        return None

    def encode(self) -> bytes:
        """The operation as JSON."""
        if self.value is None:
            return codec.encode(self.fields)
        return codec.encode_with(self.fields, "value", self.value)


@dataclass(frozen=True, slots=True)
class Plan:
    """One partition's part of a transaction."""

    queue: str
    lease_id: str
    acks: list[bytes]
    pushes: list[bytes]
    kv: list[KvOp]
    timers: dict[Key, bytes]
    size_bytes: int
    completes: bool
    # The definitions through which it writes.
    targets: Iterable[Queue[Any]]


@dataclass(frozen=True, slots=True)
class Committed:
    """What a partition learns from a successful commit."""

    versions: dict[Key, int]
    dead_lettered: bool


@dataclass(frozen=True, slots=True)
class Rejection:
    """A commit that wrote nothing. `failed` is the KV operation that lost, if one did."""

    reason: str
    error: str
    failed: KvOp | None = None
    kv_reason: str | None = None
    # An earlier attempt of the same commit had no known outcome, and may still arrive.
    in_doubt: bool = False

    @property
    def contended_key(self) -> Key | None:
        """The key of a conflict with another step."""
        return self.failed.contended_key if self.failed else None

    def describe(self) -> str:
        """The error text for an ack."""
        if self.failed is None:
            return f"{self.reason}: {self.error}"
        if self.failed.permit:
            return f"the lock {self.failed.permit.grant['name']!r} was lost"
        if self.contended_key:
            return f"version conflict on {'/'.join(self.contended_key)}"
        return f"incr of {'/'.join(self.failed.key)} was rejected: {self.kv_reason}"


def claim_check(key: Key) -> KvOp:
    """Rolls a commit back while another step has claimed the key."""
    return KvOp({"op": "check", **claim_name(key), "expect": 0}, unclaimed=key)


def _kv_operations(effects: Effects, versions: Mapping[Key, int]) -> list[KvOp]:
    checks = [KvOp(permit.grant["guard"], permit=permit) for permit in effects.guards]
    writes = []
    for key in sorted(effects.reads | effects.writes.keys()):
        write = effects.writes.get(key)
        name = {"ns": key[0], "key": key[1]}
        expect = {"expect": versions[key]} if key in effects.reads else {}
        if isinstance(write, Put) and write.if_absent and not expect:
            writes.append(KvOp({"op": "putIfAbsent", **name, **write.expiry}, write.value))
        elif isinstance(write, Put) and not (write.if_absent and versions[key]):
            writes.append(KvOp({"op": "put", **name, **write.expiry, **expect}, write.value))
        elif isinstance(write, Delete) and expect.get("expect") != 0:
            writes.append(KvOp({"op": "delete", **name, **expect}))
        elif expect:
            # This includes deleting a key that was read as absent, which the broker would reject.
            checks.append(KvOp({"op": "check", **name, **expect}))
        if isinstance(write, Incr):
            amounts = codec.present({"delta": write.delta, "min": write.min, "max": write.max})
            writes.append(KvOp({"op": "incr", **name, **amounts, **write.expiry, "required": True}))
    return checks + writes


def _encode_timer(timer: TimerOp) -> bytes:
    fields = {"op": timer.op, **timer.fields}
    return codec.encode(fields) if timer.payload is None else wire.timer(fields, timer.payload)


def _encode_ack(step: FinishedStep, through: bool = False) -> bytes:
    outcome = step.outcome
    ack = wire.ack(
        step.message,
        outcome.status,
        error=outcome.error,
        delay_ms=outcome.delay_ms,
        through=through,
    )
    return codec.encode({"type": "ack", **ack})


def _encode_acks(steps: Sequence[FinishedStep]) -> list[bytes]:
    """One ack covers all successes. Only the last step of a batch can have another outcome."""
    successes = len(steps) - (steps[-1].outcome.status != "completed")
    acks = [_encode_ack(steps[successes - 1], through=successes > 1)] if successes else []
    return acks + [_encode_ack(step) for step in steps[successes:]]


def plan_commit(
    steps: Sequence[FinishedStep],
    effects: Effects,
    versions: Mapping[Key, int],
    unclaimed: Iterable[Key] = (),
) -> Plan:
    """Plans a batch. Every earlier message of its partition must have been committed."""
    message = steps[0].message
    assert message.lease_id is not None
    kv = _kv_operations(effects, versions)
    checks = {check.key: check for check in map(claim_check, unclaimed)}
    kv += list(checks.values())[: max(0, MAX_KV_OPERATIONS - len(kv))]
    return Plan(
        message.queue,
        message.lease_id,
        _encode_acks(steps),
        effects.pushes,
        kv,
        {key: _encode_timer(timer) for key, timer in effects.timers.items()},
        effects.size_bytes(),
        steps[-1].outcome.status == "completed",
        effects.queues,
    )


class SharedTransaction:
    """Plans that have no key or timer in common, and fit into one transaction together."""

    def __init__(self) -> None:
        self._keys: set[Key] = set()
        self._timers: set[Key] = set()
        self._kv_operations = self._size_bytes = 0

    def try_add(self, plan: Plan) -> bool:
        """Adds a plan if it can share the transaction."""
        operations = self._kv_operations + len(plan.kv)
        size_bytes = self._size_bytes + plan.size_bytes
        if exceeded_limit(operations, len(self._timers) + len(plan.timers), size_bytes):
            return False
        keys = {op.key for op in plan.kv}
        if not (self._keys.isdisjoint(keys) and self._timers.isdisjoint(plan.timers)):
            return False
        self._keys |= keys
        self._timers.update(plan.timers)
        self._kv_operations, self._size_bytes = operations, size_bytes
        return True


def transaction_body(plans: Sequence[Plan]) -> bytes:
    """Encodes plans as one transaction: all acks, then all pushes."""
    operations = [ack for plan in plans for ack in plan.acks]
    if pushes := [push for plan in plans for push in plan.pushes]:
        operations.append(b'{"type":"push","items":%b}' % codec.array(pushes))
    return wire.transaction(
        operations,
        [op.encode() for plan in plans for op in plan.kv],
        [timer for plan in plans for timer in plan.timers.values()],
        [plan.lease_id for plan in plans if plan.acks],
    )


def read_results(plans: Sequence[Plan], response: JsonObject) -> list[Committed]:
    """Distributes a full or short response. Only a plan that is sent alone can dead-letter."""
    results = response["results"]
    dead_lettered = bool(response.get("deadLettered")) or any(row.get("dlq") for row in results)
    kv = (result for result in results if result["type"] == "kv")
    committed = []
    for plan in plans:
        versions = {
            op.key: 0 if op.fields["op"] == "delete" else result["version"]
            for op, result in zip(plan.kv, kv)
            if op.fields["op"] in ("put", "delete")
        }
        committed.append(Committed(versions, dead_lettered))
    return committed


def read_rejection(plan: Plan, response: JsonObject) -> Rejection:
    """Reads the rollback of a plan that had its transaction to itself."""
    failed = None
    if response["reason"] == "kv_precondition":
        failed = plan.kv[response["failedIndex"] - len(plan.acks) - len(plan.pushes)]
    return Rejection(response["reason"], response["error"], failed, response.get("kvReason"))
