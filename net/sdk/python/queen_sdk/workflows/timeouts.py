"""The timeouts that the SDK keeps itself, rather than in a timer of the broker."""

from ..durations import Duration, to_millis

# The bound of Node's timers, so that a workflow means the same in both SDKs.
_MAX_TIMEOUT_MS = 24 * 86_400_000


def to_timeout_ms(timeout: Duration) -> int:
    """Validates the timeout of a function, or of waiting for a result."""
    if (timeout_ms := to_millis(timeout, "timeout")) > _MAX_TIMEOUT_MS:
        raise ValueError("timeout must be at most '24d'")
    return timeout_ms
