"""`queen.kv`: key/value state outside a transaction."""

from collections.abc import Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, TypeAlias

from .. import codec, wire
from ..codec import JsonObject
from ..durations import Duration, Instant, expiry_fields
from ..long_fractions import refuse_long_fractions
from ..round_trip import encode_plain
from ..runtime.base import M, operation
from ..session import SessionBound

Key = wire.Partition
Number: TypeAlias = int | float | Decimal


@dataclass(frozen=True)
class KvRead:
    """A key's value. It is true if the key exists; `version` is 0 if not."""

    found: bool
    value: Any = None
    version: int = 0
    expires_at: str | None = None

    def __bool__(self) -> bool:
        return self.found


@dataclass(frozen=True)
class KvWrite:
    """The outcome of a write or check. If it lost, `value` and `version` are the current ones."""

    applied: bool
    value: Any
    version: int
    reason: str | None = None
    precondition: bool = False

    def __bool__(self) -> bool:
        return self.applied

    @property
    def won(self) -> bool:
        """The same as `applied`; it reads better after `once` and `put_if_absent`."""
        return self.applied


def to_key(key: Key) -> str:
    """Converts an integer or a UUID to text, because the broker accepts only strings."""
    return key if isinstance(key, str) else wire.to_name(key, "a key")


def kv_op(op: str, ns: str, key: Key, required: bool | None = None, **fields: Any) -> JsonObject:
    """Builds an operation without the options that are unset."""
    key = to_key(key)
    return codec.present({"op": op, "ns": ns, "key": key, "required": required, **fields})


class Kv(SessionBound[M]):
    """Writes need one of `ttl`, `ttl_seconds`, `until` and `forever`. Losing never raises."""

    async def _read(self, op: JsonObject) -> Any:
        return (await self._session.query(wire.path("kv"), {"operations": [op]}))["results"][0]

    async def _write(self, op: JsonObject) -> KvWrite:
        body = {"operations": [op]}
        if op["op"] == "check":
            response = await self._session.query(wire.path("kv"), body)
        else:
            response = await self._session.write_once(wire.path("kv"), encode_plain(body))
        if response.get("reason") == "kv_precondition":
            return KvWrite(
                False, response["value"], response["version"], response["kvReason"], True
            )
        row = response["results"][0]
        return KvWrite(row["applied"], row.get("value"), row["version"], row.get("reason"))

    @operation
    async def get(self, ns: str, key: Key) -> KvRead:
        """Reads one key."""
        row = await self._read(kv_op("get", ns, key))
        if not row["found"]:
            return KvRead(False)
        value = refuse_long_fractions(row["value"], f"the value of {ns}/{key}")
        return KvRead(True, value, row["version"], row["expiresAt"])

    @operation
    async def get_many(self, ns: str, keys: Sequence[Key]) -> Any:
        """Reads several keys as `{"rows": [...], "missing": [...]}`."""
        return await self._read({"op": "getMany", "ns": ns, "keys": list(map(to_key, keys))})

    @operation
    async def get_prefix(
        self,
        ns: str,
        prefix: str,
        *,
        limit: int = 100,
        after: str | None = None,
        keys_only: bool = False,
    ) -> Any:
        """Reads one page of keys, with `rows`, `truncated` and `nextAfter`."""
        op = {"op": "getPrefix", "ns": ns, "prefix": prefix, "limit": limit, "keysOnly": keys_only}
        return await self._read({**op, "after": after})

    @operation
    async def list_all(self, ns: str, prefix: str = "") -> list[JsonObject]:
        """Reads every row with the prefix, page by page."""
        return await self._list_all(ns, prefix)

    async def _list_all(self, ns: str, prefix: str = "") -> list[JsonObject]:
        rows: list[JsonObject] = []
        body = {"namespace": ns, "prefix": prefix, "limit": 1000}
        while True:
            page = await self._session.query(wire.path("resources", "kv", "list"), body)
            rows += page["rows"]
            if not page["truncated"]:
                return rows
            body["after"] = page["nextAfter"]

    @operation
    async def put(
        self,
        ns: str,
        key: Key,
        value: Any,
        *,
        ttl: Duration | None = None,
        ttl_seconds: int | None = None,
        until: Instant | None = None,
        forever: bool = False,
        expect: int | None = None,
        required: bool | None = None,
    ) -> KvWrite:
        """Writes a key, if it is at version `expect` when that is given (0: absent)."""
        expiry = expiry_fields(ttl, ttl_seconds, until, forever)
        op = kv_op("put", ns, key, required, expect=expect, **expiry)
        return await self._write({**op, "value": value})

    @operation
    async def put_if_absent(
        self,
        ns: str,
        key: Key,
        value: Any,
        *,
        ttl: Duration | None = None,
        ttl_seconds: int | None = None,
        until: Instant | None = None,
        forever: bool = False,
        required: bool | None = None,
    ) -> KvWrite:
        """Writes a key unless it exists."""
        expiry = expiry_fields(ttl, ttl_seconds, until, forever)
        op = kv_op("putIfAbsent", ns, key, required, **expiry)
        return await self._write({**op, "value": value})

    @operation
    async def once(
        self,
        ns: str,
        key: Key,
        *,
        ttl: Duration | None = None,
        ttl_seconds: int | None = None,
        until: Instant | None = None,
        forever: bool = False,
    ) -> KvWrite:
        """Sets a marker. Only the first caller's result has `won`."""
        expiry = expiry_fields(ttl, ttl_seconds, until, forever)
        return await self._write(kv_op("putIfAbsent", ns, key, value=True, **expiry))

    @operation
    async def delete(
        self, ns: str, key: Key, *, expect: int | None = None, required: bool | None = None
    ) -> KvWrite:
        """Removes a key."""
        return await self._write(kv_op("delete", ns, key, required, expect=expect))

    @operation
    async def incr(
        self,
        ns: str,
        key: Key,
        delta: Number = 1,
        *,
        ttl: Duration | None = None,
        ttl_seconds: int | None = None,
        until: Instant | None = None,
        forever: bool = False,
        min: Number | None = None,
        max: Number | None = None,
        required: bool | None = None,
    ) -> KvWrite:
        """Adds to a counter unless the result would pass a bound."""
        expiry = expiry_fields(ttl, ttl_seconds, until, forever)
        op = kv_op("incr", ns, key, required, delta=delta, min=min, max=max, **expiry)
        return await self._write(op)

    @operation
    async def check(
        self, ns: str, key: Key, *, expect: int, required: bool | None = None
    ) -> KvWrite:
        """Tests whether a key is at a version (0: absent)."""
        return await self._write(kv_op("check", ns, key, required, expect=expect))
