"""Decides what an attempt of a function means for its operation, and what may commit with it."""

from ..errors import NonRetryable, RetryAfter, decisive_error, is_invalid_payload
from ..worker.effects import CannotCollapse, Effects, Key, Put
from .errors import detailed_error, run_error
from .formats import MAX_DEPTH, RunError, Verdict, is_too_deep
from .operation import AttemptPolicy

MAX_FUNCTION_KV = 40


def spend_attempt(error: RunError, earlier_failures: int, policy: AttemptPolicy) -> Verdict:
    """For an ordinary failure or a timeout."""
    if (failures := earlier_failures + 1) >= policy.attempts:
        return Verdict(error=error)
    return Verdict(error=error, failures=failures, delayMs=policy.backoff.delay_ms(failures, 0))


def judge_error(error: BaseException, earlier_failures: int, policy: AttemptPolicy) -> Verdict:
    """For a function that has raised."""
    error = decisive_error(error)
    if isinstance(error, RetryAfter):
        return Verdict(
            error=run_error("retry_after", error), failures=earlier_failures, delayMs=error.delay_ms
        )
    if isinstance(error, NonRetryable) or is_invalid_payload(error):
        return Verdict(error=detailed_error("non_retryable", error))
    return spend_attempt(detailed_error("error", error), earlier_failures, policy)


def is_empty(effects: Effects) -> bool:
    """Whether a function has neither read nor staged anything."""
    return not (
        effects.pushes or effects.reads or effects.writes or effects.timers or effects.guards
    )


def exceeded_budget(effects: Effects, max_kv: int = MAX_FUNCTION_KV) -> str | None:
    """The rest of a transaction is reserved for the run's record, pages, timers and children."""
    for unit, used, limit in (
        ("KV operations", effects.kv_operations(), max_kv),
        ("timers", len(effects.timers), 100),
        ("bytes", effects.size_bytes(), 2 << 20),
    ):
        if used > limit:
            return f"the function staged {used} {unit}, but the limit is {limit}"
    return None


def _has_deep_value(effects: Effects) -> bool:
    values = [write.value for write in effects.writes.values() if isinstance(write, Put)]
    values += [timer.payload for timer in effects.timers.values() if timer.payload]
    return any(map(is_too_deep, values)) or any(is_too_deep(item, 1) for item in effects.pushes)


def find_violation(effects: Effects, record_key: Key) -> RunError | None:
    """Why a function's effects could never commit, if they could not."""
    if effects.has_bounded_incr():
        text = "a workflow function cannot use kv.incr() with bounds; read the key and test it"
        return run_error("non_retryable", text)
    if record_key in effects.writes:
        return run_error("non_retryable", "a workflow function cannot write its run's record")
    if _has_deep_value(effects):
        text = f"the function staged a value that is nested more than {MAX_DEPTH} levels deep"
        return run_error("too_large", text)
    exceeded = exceeded_budget(effects)
    return run_error("too_large", exceeded) if exceeded else None


def combine(earlier: Effects, later: Effects) -> Effects | None:
    """The effects of a turn's functions, or None if the later one must run in the next turn."""
    if not later.reads.isdisjoint(earlier.writes):
        return None
    try:
        return earlier.then(later)
    except CannotCollapse:
        return None
