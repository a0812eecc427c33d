"""The failover policy, as pure functions.

Every SDK passes tests/conformance/golden/failover.json.
"""

import re
from typing import Literal, NamedTuple, TypeAlias

Ending: TypeAlias = Literal["not_sent", "lost", "response"]
# An unhealthy node keeps its open requests, which it may still finish. A silent one loses them.
Health: TypeAlias = Literal["healthy", "unhealthy", "silent"]

# With one address for a cluster, only the end of a long poll shows that its node is alive.
ONE_ADDRESS_POLL_MS = 5000

# A call repeats a keyed write for this long. The broker may hold a repeat for one more minute.
REPEAT_WINDOW_MS = 540_000

# These only set a value, or are bulk replays under a key.
_REPEATABLE_ROUTE = re.compile(
    r"PUT .*|POST /api/v1/(configure|dlq/replay|jobs/[^/]+/retry)"
    r"|\w+ /api/v1/consumer-groups/[^/]+/queues/[^/]+/(pause|flow)"
)
_PROMPT_ROUTE = re.compile(r"/api/v1/(push|pop|ack|steps|transaction|lease|(kv|timers|locks)$)")


class Reaction(NamedTuple):
    """What follows from a failed attempt."""

    # `wait` repeats the request at the same node, and `move` at the next one.
    action: Literal["report", "wait", "move"]
    # The limit that the attempt counts against.
    budget: Literal["none", "outage", "election", "capacity"]
    # The node gets no new requests until it passes a probe.
    avoids_node: bool = False
    # The attempt may have taken effect, or may still do so.
    in_doubt: bool = False


def react_to(ending: Ending, status: int = 0, code: str = "") -> Reaction:
    """Judges a failed attempt. `code` is empty unless the broker itself responded."""
    if ending != "response":
        return Reaction("move", "outage", avoids_node=True, in_doubt=ending == "lost")
    if status == 429 and code == "overloaded":
        return Reaction("move", "capacity", avoids_node=True)
    if status == 429:
        return Reaction("wait", "capacity", in_doubt=not code)
    if status == 503:
        return Reaction("move", "election", avoids_node=True, in_doubt=code != "keys_unavailable")
    if status == 507 and code:
        # A full node still serves pops and acks, and a full leader is about to hand over.
        return Reaction("move", "election")
    if status == 408 and code:
        return Reaction("move", "outage", avoids_node=True)
    if status == 413 or (code and status < 500):
        return Reaction("report", "none")
    return Reaction("move", "outage", avoids_node=True, in_doubt=True)


def health_of(timed_out: bool, status: int, from_broker: bool) -> Health:
    """Judges a probe of `/health`. The status is 0 without a response."""
    if timed_out or status == 503:  # A node whose disk has stalled responds to little else.
        return "silent"
    # A token that may not read the route still shows that the node responds.
    return "healthy" if from_broker and status in (200, 401, 403) else "unhealthy"


def stall_limit_ms(target: str, body_bytes: int, stalls: int) -> int | None:
    """When a request that should be prompt is repeated on a new connection.

    This applies with one address for a cluster, where no probe can choose its node. `stalls` counts
    such repeats so far.
    """
    is_prompt = body_bytes <= 256 * 1024 and _PROMPT_ROUTE.match(target)
    return 4000 << stalls if is_prompt and stalls < 2 else None


def repeats_unfenced(method: str, target: str, status: int = 0, code: str = "") -> bool:
    """Whether an unfenced write is repeated after an attempt that may have applied.

    Only the broker's own response has a `code`. After `timeout`, its attempt may still run.
    """
    route = f"{method} {target.partition('?')[0]}"
    if status == 429 or code == "shutting_down" or _REPEATABLE_ROUTE.fullmatch(route):
        return True
    return code not in ("", "timeout")


def leaves_outcome_unknown(status: int, body: object, is_final: bool, doubt_ms: float) -> bool:
    """Judges the response to a keyed write whose first attempt in doubt began `doubt_ms` ago.

    `is_final` says that it has the header `Queen-Final`.
    """
    if doubt_ms >= 600_000:  # The broker may have forgotten a stored result.
        return True
    if is_final:
        return False
    if status >= 300:  # A 400 rejects every attempt alike.
        return status != 400
    fields = body if isinstance(body, dict) else {}
    if "success" in fields:
        return not fields["success"]
    applied = {result.get("applied") for result in fields.get("results", ())}
    return (fields.get("ok") is False or False in applied) and True not in applied
