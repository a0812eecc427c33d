"""Turns a batch into the operations of a transaction, and reads the response."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .. import codec, wire
from ..client.permit import Permit
from ..codec import JsonObject
from .effects import Delete, Effects, Incr, Key, Put, TimerOp, exceeded_limit
from .ledger import FinishedStep


@dataclass(frozen=True, slots=True)
class KvOp:
    """One KV operation. `permit` is set for a lock's guard."""

    fields: JsonObject
    value: bytes | None = None
    permit: Permit | None = None

    @property
    def key(self) -> Key:
        """The namespace and key."""
        return self.fields["ns"], self.fields["key"]

    @property
    def checks_version(self) -> bool:
        """Whether losing this operation means that a step read a stale value."""
        return self.permit is None and "expect" in self.fields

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

    def failed_kv(self, rejection: JsonObject) -> KvOp | None:
        """The operation that lost, if this plan was sent alone and a precondition failed."""
        if rejection["reason"] != "kv_precondition":
            return None
        index: int = rejection["failedIndex"] - len(self.acks) - len(self.pushes)
        return self.kv[index]


@dataclass(frozen=True, slots=True)
class Committed:
    """What a partition learns from a successful commit."""

    versions: dict[Key, int]
    dead_lettered: bool


def _kv_operations(effects: Effects, versions: Mapping[Key, int]) -> list[KvOp]:
    checks = [KvOp(permit.grant["guard"], permit=permit) for permit in effects.guards]
    writes = []
    for key in sorted(effects.reads | effects.writes.keys()):
        write = effects.writes.get(key)
        name = {"ns": key[0], "key": key[1]}
        expect = {"expect": versions[key], "required": True} if key in effects.reads else {}
        if isinstance(write, Put):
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


def _encode_ack(step: FinishedStep) -> bytes:
    outcome = step.outcome
    ack = wire.ack(step.message, outcome.status, error=outcome.error, delay_ms=outcome.delay_ms)
    return codec.encode({"type": "ack", **ack})


def plan_commit(
    steps: Sequence[FinishedStep], effects: Effects, versions: Mapping[Key, int]
) -> Plan:
    """Plans a batch. An ack commits the cursor, so only the last success needs one."""
    acked = steps[-1:] if steps[-1].outcome.status == "completed" else steps[-2:]
    message = steps[0].message
    assert message.lease_id is not None
    return Plan(
        message.queue,
        message.lease_id,
        [_encode_ack(step) for step in acked],
        effects.pushes,
        _kv_operations(effects, versions),
        {key: _encode_timer(timer) for key, timer in effects.timers.items()},
        effects.size_bytes(),
    )


def can_share(plans: Sequence[Plan], other: Plan) -> bool:
    """Whether `other` shares no key or timer with the plans, and fits beside them."""
    keys = {op.key for op in other.kv}
    for plan in plans:
        if any(op.key in keys for op in plan.kv) or not other.timers.keys().isdisjoint(plan.timers):
            return False
    together = [*plans, other]
    return not exceeded_limit(
        sum(len(plan.kv) for plan in together),
        sum(len(plan.timers) for plan in together),
        sum(plan.size_bytes for plan in together),
    )


def transaction_body(plans: Sequence[Plan]) -> bytes:
    """Encodes plans as one transaction: all acks, then all pushes."""
    operations = [ack for plan in plans for ack in plan.acks]
    if pushes := [push for plan in plans for push in plan.pushes]:
        operations.append(b'{"type":"push","items":%b}' % codec.array(pushes))
    return wire.transaction(
        operations,
        [op.encode() for plan in plans for op in plan.kv],
        [timer for plan in plans for timer in plan.timers.values()],
        [plan.lease_id for plan in plans],
    )


def read_results(plans: Sequence[Plan], results: Sequence[Any]) -> list[Committed]:
    """Distributes the results of a committed transaction to its plans."""
    acks = iter(results)
    kv = (result for result in results if result["type"] == "kv")
    committed = []
    for plan in plans:
        dead_lettered = [next(acks)["dlq"] for _ in plan.acks][-1]
        versions = {
            op.key: 0 if op.fields["op"] == "delete" else result["version"]
            for op, result in zip(plan.kv, kv)
            if op.fields["op"] in ("put", "delete")
        }
        committed.append(Committed(versions, dead_lettered))
    return committed
