"""Fills the second column of the tables in docs/limits.md from the limits' declarations.

A row that names a setting gets its default. Every other row needs an entry in `DECLARATIONS`.
"""

import math
import re
from collections.abc import Callable

from pages import ROOT, read

PAGE = "docs/limits.md"
Reader = Callable[[str], str]
Declaration = Callable[[Reader], int]

_SCALES = (
    {"MiB": 1 << 20, "KiB": 1 << 10, "byte": 1},
    {"day": 86400, "hour": 3600, "minute": 60, "second": 1},
)
_ROW = re.compile(r"^\| (?!item |--- )(?P<item>.+?) \| (?P<limit>.+?) \|(?P<rest>.*)", re.M)
_QUANTITY = re.compile(r"\d[\d,]*(?: (?P<unit>[KM]iB|byte|day|hour|minute|second)s?)?")


def _evaluate(expression: str) -> int:
    """Evaluates a product of integer literals, with an optional left shift."""
    factors, _, shift = re.sub(r"'|u?ll\b", "", expression).partition("<<")
    return math.prod(map(int, factors.split("*"))) << int(shift or 0)


def _matched(path: str, pattern: str) -> Declaration:
    def value(source: Reader) -> int:
        found = re.findall(pattern, source(path))
        if len(found) != 1:
            raise ValueError(f"{path} has {len(found)} matches of {pattern}; update {__file__}")
        return _evaluate(found[0])

    return value


def _constant(path: str, name: str) -> Declaration:
    return _matched(path, rf"\b{name}\s*=\s*([^;,\n]+)")


def _pop_timeout_s(source: Reader) -> int:
    return _constant("net/api/messages/pop.cpp", "pop_timeout_ms_max")(source) // 1000


def _outcome_retention_s(source: Reader) -> int:
    range_us = _constant("actors/domain/outcomes.hpp", "range_us")(source)
    ranges = _constant("actors/domain/outcomes.hpp", "ranges_kept")(source)
    return range_us * (ranges - 1) // 1_000_000


_REQUEST_SIZE = "net/api/request_size.hpp"
_REQUEST_ITEMS = [
    _constant(_REQUEST_SIZE, "request_items_max"),
    _constant("net/sdk/cpp/src/split_push.hpp", "push_items_max"),
    _constant("net/sdk/go/push_parts.go", "maxRequestItems"),
    _constant("net/sdk/python/queen_sdk/client/split_push.py", "_MAX_REQUEST_ITEMS"),
    _matched("net/sdk/typescript/src/client/split-push.ts", r"requestLimits = \{ items: ([^,]+)"),
]

# In bytes, seconds or items. The declarations of one row must agree.
DECLARATIONS: dict[str, list[Declaration]] = {
    "nesting depth of a JSON body": [_constant("config/json/json_reader.cpp", "depth_max")],
    "queue, partition or consumer group name": [
        _constant("actors/domain/ids.hpp", "name_bytes_max")
    ],
    "`transactionId`": [_constant("net/api/request_context.hpp", "transaction_id_bytes_max")],
    "messages, acks and timer operations together": _REQUEST_ITEMS,
    "partitions that they name or create": _REQUEST_ITEMS,
    "queues that the messages go to": [_constant(_REQUEST_SIZE, "request_queues_max")],
    "different leases in `requiredLeases`": [_constant(_REQUEST_SIZE, "request_leases_max")],
    "weight of the items": [_constant(_REQUEST_SIZE, "request_weight_max")],
    "messages that one ack batch or transaction dead-letters (`QUEEN_RAFT_ENTRY_MAX_BYTES`)": [
        _matched("config/settings.def", r'"QUEEN_RAFT_ENTRY_MAX_BYTES", ([^,]+)')
    ],
    "number of messages in the response to a pop or fetch": [
        _constant("actors/partition/response_messages.hpp", "response_messages_max")
    ],
    "KV key": [_constant("net/api/kv/operations.cpp", "kv_key_bytes_max")],
    "operations in a KV request": [_constant("net/api/kv/operations.hpp", "ops_max")],
    "keys in a KV request": [_constant("net/api/kv/operations.hpp", "keys_max")],
    "KV operations in a transaction": [
        _constant("net/api/messages/transaction_body.cpp", "kv_ops_max")
    ],
    "KV keys in a transaction": [_constant("net/api/messages/transaction_body.cpp", "kv_keys_max")],
    "timer operations in a transaction": [
        _constant("net/api/timers/operations.cpp", "timer_ops_max")
    ],
    "steps in a request": [_constant("net/api/messages/steps.cpp", "steps_max")],
    "KV keys in all steps of a request": [
        _constant("net/api/messages/steps.cpp", "steps_kv_keys_max")
    ],
    "writes that an SDK handler stages": [
        _matched("net/sdk/typescript/src/worker/commit-plan.ts", r"limits = \{.* bytes: ([^,}]+)"),
        _constant("net/sdk/python/queen_sdk/worker/effects.py", "MAX_BYTES"),
        _constant("net/sdk/go/commit_plan.go", "maxCommitBytes"),
    ],
    "`partitions` of a pop": [_constant("actors/domain/resources/pop.hpp", "pop_partitions_max")],
    "`timeout` of a pop": [_pop_timeout_s],
    "messages in a pop's response": [
        _constant("actors/protocol/group_context.hpp", "reply_bytes_max")
    ],
    "`Queen-Pop-Id` or `Idempotency-Key`": [_constant("net/api/idempotency.cpp", "key_bytes_max")],
    "`names` in a retry or cancellation of jobs": [
        _constant("net/api/jobs/jobs.cpp", "jobs_per_request_max")
    ],
    "`entries` of a fetch": [_constant("net/api/messages/fetch.cpp", "fetch_entries_max")],
    "`limit` of dead letters or audit events": [
        _matched("net/api/dead_letters/list.cpp", r'"limit", 1, (\d+)\)'),
        _matched("net/api/diagnostics/events.cpp", r'"limit", 1, (\d+)\)'),
    ],
    "`limit` of messages, queues, jobs or traces": [
        _matched("net/api/request_context.hpp", r"read_page_limit[^;]*max = (\d+)"),
        _constant("net/api/list_page.cpp", "page_max"),
        _constant("net/api/jobs/jobs.cpp", "jobs_per_request_max"),
        _constant("net/api/messages/traces.cpp", "trace_page_max"),
    ],
    "a pushed `transactionId`, for deduplication": [
        _constant("actors/domain/queue_options.hpp", "dedup_window_seconds")
    ],
    "the name of a pop": [_outcome_retention_s],
}


def _quantity(value: int, unit: str | None) -> str:
    """Keeps the page's unit, or takes the next smaller one in which the value is an integer."""
    if not unit:
        return f"{value:,}"
    scale = next(scale for scale in _SCALES if unit in scale)
    exact = next(name for name, size in scale.items() if size <= scale[unit] and value % size == 0)
    count = value // scale[exact]
    return f"{count:,} {exact}{'s' if count != 1 and exact.islower() else ''}"


def render(source: Reader) -> str:
    def fill(row: re.Match[str]) -> str:
        stated = _QUANTITY.search(row["limit"])
        if not stated:
            return row[0]
        declarations = DECLARATIONS.get(row["item"]) or [
            _matched("config/settings.def", rf'"{setting}", ([^,]+)')
            for setting in re.findall(r"QUEEN_\w+", row["rest"])
        ]
        values = sorted({declaration(source) for declaration in declarations})
        if len(values) != 1:
            raise ValueError(f'"{row["item"]}" needs one value, but {__file__} finds {values}')
        limit = row["limit"].replace(stated[0], _quantity(values[0], stated["unit"]))
        return f"| {row['item']} | {limit} |{row['rest']}"

    return _ROW.sub(fill, source(PAGE))


if __name__ == "__main__":
    (ROOT / PAGE).write_text(render(read))
