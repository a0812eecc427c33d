"""Key/value state. The broker chooses versions; the model checks that they only increase."""

from dataclasses import dataclass
from typing import Optional

from .core import SECOND, Exactly, expect, iso, recent, require, sometimes, step_kind

KEYS = ["k0", "k1", "k2"]
UNUSED_VERSION = 10**12


@dataclass
class Row:
    value: object
    version: int
    expires_at: Optional[int]


def live_row(state, key):
    row = state.keys.get(key)
    return row if row and (row.expires_at is None or row.expires_at > state.now) else None


def follow_version(state, version, replaced=None):
    """Within a steps request, only the versions of one key must rise with the steps."""
    floor = state.last_version if state.version_before_steps is None else state.version_before_steps
    floor = max(floor, replaced.version if replaced else 0)
    require(version > floor, "version order", f"{version} <= {floor}")
    require(version not in state.used_versions, "version reuse", str(version))
    state.used_versions.add(version)
    state.last_version = max(state.last_version, version)
    return version


def generate_operations(random, context):
    operations = []
    for key in random.sample(KEYS, random.choice([1, 1, 2])):
        op = random.choice(["get", "put", "put", "putIfAbsent", "delete", "incr", "check"])
        operation = {"op": op, "ns": "state", "key": key}
        if op in ("put", "putIfAbsent"):
            operation["value"] = random.choice([1, 5, "text", None, {"a": [1]}])
        if op == "incr":
            operation |= {"delta": random.choice([1, 2, -1])} | sometimes(random, 0.5, max=4)
        if op in ("put", "putIfAbsent", "incr"):
            operation |= random.choice([{"forever": True}, {"ttlSeconds": 1}, {"ttlSeconds": 30}])
        if op == "check" or (op in ("put", "delete") and random.random() < 0.5):
            steps = [step for step, name in context.state.versions if name == key]
            operation["expectStep"] = recent(random, steps, 2) if random.random() < 0.8 else None
        if op != "get":
            operation |= sometimes(random, 0.5, required=random.random() < 0.5)
        operations.append(operation)
    return operations


def resolve(state, operation):
    operation = dict(operation)
    if "expectStep" in operation:
        step = operation.pop("expectStep")
        known = state.versions.get((step, operation["key"]), UNUSED_VERSION)
        operation["expect"] = 0 if step is None else known
    return operation


def failure(state, operation):
    """Why the operation does not apply, or None."""
    row, op = live_row(state, operation["key"]), operation["op"]
    expected = 0 if op == "putIfAbsent" else operation.get("expect")
    if expected == 0 and row:
        return "exists"
    if not row and (expected or op == "delete"):
        return "absent"
    if expected and row.version != expected:
        return "version"
    if op == "incr":
        value = row.value if row else 0
        if not isinstance(value, int):
            return "type"
        if "max" in operation and value + operation["delta"] > operation["max"]:
            return "limit"
    return None


def is_write(operation):
    return operation["op"] not in ("get", "check")


def lost_gate(state, operations, in_transaction=False):
    """Why the first required operation fails, or None."""
    for operation in operations:
        has_condition = "expect" in operation or operation["op"] == "incr"
        reason = failure(state, operation)
        expected_absent = reason == "absent" and operation.get("expect") == 0
        is_required = operation.get("required", in_transaction and has_condition)
        if reason and is_required and not expected_absent:
            return reason
    return None


def follow(context, operations, results, short=False):
    state = context.state
    for operation, result in zip(operations, results, strict=True):
        key, op = operation["key"], operation["op"]
        row, reason = live_row(state, key), failure(state, operation)
        current = {"value": Exactly(row.value), "version": row.version} if row else {}
        if op == "get":
            expiry = {"expiresAt": iso(row and row.expires_at)}
            expect("kv read", {"found": row is not None, **current, **expiry}, result)
            continue
        expect("kv verdict", {"applied": reason is None, "reason": reason}, result)
        if reason:
            expect("kv verdict", current, result)
        elif op == "delete":
            del state.keys[key]
        elif op != "check":
            value = operation.get("value")
            expires_at = None
            if "ttlSeconds" in operation:
                expires_at = state.now + operation["ttlSeconds"] * SECOND
            if op == "incr":
                value = (row.value if row else 0) + operation["delta"]
                expires_at = row.expires_at if row else expires_at
            echo = None if short and op != "incr" else Exactly(value)
            expect("kv write", {"value": echo, "expiresAt": iso(expires_at)}, result)
            version = follow_version(state, result["version"], state.keys.get(key))
            state.keys[key] = Row(value, version, expires_at)
            state.versions[context.step_id, key] = result["version"]


@step_kind("kv", 6, lambda random, context: {"kv": generate_operations(random, context)})
def kv(context, step):
    operations = [resolve(context.state, each) for each in step["kv"]]
    response = context.call("POST", "/kv", {"operations": operations})
    if reason := lost_gate(context.state, operations):
        expect("kv verdict", {"ok": False, "kvReason": reason, "results": []}, response)
    else:
        follow(context, operations, response["results"])
