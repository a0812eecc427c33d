"""The exceptions that the SDK raises, and those that a handler raises to choose its ack."""

from typing import Any

from .durations import Duration, to_millis

MAX_RETRY_DELAY_MS = 7 * 24 * 3600 * 1000


class QueenError(Exception):
    """Base class of the SDK's errors. `code` is stable; the message is not."""

    def __init__(self, message: str, code: str | None = None) -> None:
        super().__init__(message)
        self.code = code


class NetworkError(QueenError):
    """No response arrived, so the broker may or may not have executed the request."""


class HttpError(QueenError):
    """The broker answered with an error status."""

    def __init__(self, status: int, body: Any, retry_after_seconds: float | None = None) -> None:
        fields = body if isinstance(body, dict) else {}
        text = fields.get("detail") or fields.get("error") or body
        # KV, timer and lock routes put the code in `error` and the text in `detail`.
        code = fields.get("code") or (fields.get("error") if "detail" in fields else None)
        super().__init__(f"HTTP {status}: {text}", code)
        self.status = status
        self.reason: str | None = fields.get("reason")
        self.result = body
        self.retry_after_seconds = retry_after_seconds


class TransactionError(QueenError):
    """A transaction was rejected and wrote nothing. `result` is the broker's response."""

    def __init__(self, result: dict[str, Any]) -> None:
        super().__init__(str(result.get("error")), result["reason"])
        self.reason: str = result["reason"]
        self.result = result


class PushError(QueenError):
    """The broker rejected some items of a push. `results` has one entry per item."""

    def __init__(self, message: str, results: list[Any]) -> None:
        super().__init__(message, "push_rejected")
        self.results = results


class PayloadError(QueenError, ValueError):
    """A value cannot be represented as JSON, or does not match its queue's schema."""


class Aborted(QueenError):
    """An `AbortSignal` ended the operation. `code` is the signal's reason."""


class NonRetryable(Exception):
    """Raise this in a worker's handler to dead-letter the message at once."""


class RetryAfter(Exception):
    """Raise this in a worker's handler to get the message again later, spending no retry."""

    def __init__(self, delay: Duration) -> None:
        super().__init__(f"retry after {delay}")
        self.delay_ms = to_millis(delay, "delay")
        if self.delay_ms > MAX_RETRY_DELAY_MS:
            raise ValueError(f"delay must be at most 7d, not {delay}")
