"""The exceptions that the SDK raises, and those that a handler raises to choose its ack."""

import re
import traceback
from contextlib import suppress
from typing import Any

from .durations import Duration, to_millis

MAX_RETRY_DELAY_MS = 7 * 24 * 3600 * 1000
_MAX_CAUSES = 8
_MAX_ERROR_BYTES = 16_384
_MAX_FRAMES = 10
_MAX_STACK_BYTES = 8192
_ERROR_CODE = re.compile(r"[a-z_]+")


def _restore(cls: type[BaseException], args: tuple[object, ...]) -> BaseException:
    return cls.__new__(cls, *args)


class _Picklable(Exception):
    """Unpickling would call the constructor with `args`, and its failure breaks a process pool."""

    def __reduce__(self) -> tuple[Any, ...]:
        return _restore, (type(self), self.args), vars(self)


class QueenError(_Picklable):
    """Base class of the SDK's errors. `code` is stable; the message is not."""

    def __init__(self, message: str, code: str | None = None) -> None:
        super().__init__(message)
        self.code = code


class NetworkError(QueenError):
    """No response arrived, so the broker may or may not have executed the request."""


class NotSent(NetworkError):
    """The attempt failed before any part of the request had been sent."""


class HttpError(QueenError):
    """An error status, or a response that is not the broker's (`from_broker` is then false)."""

    def __init__(self, status: int, body: Any, retry_after_seconds: float | None = None) -> None:
        fields = body if isinstance(body, dict) else {}
        # KV, timer and lock routes put the code in `error` too, and the text in `detail`.
        text = fields.get("detail") or fields.get("error") or body
        code = fields.get("code")
        super().__init__(escape_controls(f"HTTP {status}: {text}"), code)
        self.status = status
        self.reason: str | None = fields.get("reason")
        self.result = body
        self.retry_after_seconds = retry_after_seconds
        has_code = isinstance(code, str) and _ERROR_CODE.fullmatch(code) is not None
        self.from_broker = status >= 400 and has_code


class TransactionError(QueenError):
    """A transaction was rejected and wrote nothing. `result` is the broker's response."""

    # The ids of the messages that the transaction would have acked.
    _acked_ids: tuple[str, ...] = ()

    def __init__(self, result: dict[str, Any]) -> None:
        super().__init__(str(result.get("error")), result["reason"])
        self.reason: str = result["reason"]
        self.result = result


class PushError(QueenError):
    """The broker rejected some items of a push. `results` has one entry per item."""

    def __init__(self, message: str, results: list[Any]) -> None:
        super().__init__(message, "push_rejected")
        self.results = results


class AckError(QueenError):
    """An ack would have skipped an unfinished message. `results` has one entry per ack."""

    def __init__(self, message: str, code: str, results: list[Any]) -> None:
        super().__init__(message, code)
        self.results = results


class PayloadError(QueenError, ValueError):
    """A value cannot be represented as JSON, or does not match its queue's schema."""


class Aborted(QueenError):
    """An `AbortSignal` ended the operation. `code` is the signal's reason."""


class NonRetryable(Exception):
    """Raise this in a worker's handler to dead-letter the message at once."""


class RetryAfter(_Picklable):
    """Raise this in a worker's handler to get the message again later, spending no retry."""

    def __init__(self, delay: Duration, reason: str | None = None) -> None:
        super().__init__(f"retry after {delay}: {reason}" if reason else f"retry after {delay}")
        self.reason = reason
        self.delay_ms = to_millis(delay, "delay")
        if self.delay_ms > MAX_RETRY_DELAY_MS:
            raise ValueError(f"delay must be at most 7d, not {delay}")


def attribute_of(error: BaseException, name: str) -> str | int | None:
    """A text or number in an application's exception, whose properties may raise anything."""
    try:
        value = getattr(error, name)
    except Exception:
        return None
    return value if isinstance(value, str | int) else None


def exc_info_of(error: BaseException | None) -> BaseException | None:
    """The `exc_info` of a log call, which ignores a falsy exception and fails on some others."""
    if error is None:
        return None
    with suppress(Exception):
        traceback.TracebackException.from_exception(error, limit=0)
        if error:
            return error
    return Exception(describe_error(error)).with_traceback(error.__traceback__)


def is_invalid_payload(error: BaseException) -> bool:
    """Whether a payload was rejected, as opposed to its schema or a stored key being at fault."""
    code = attribute_of(error, "code")
    return isinstance(error, PayloadError) and code not in ("schema_failed", "rounded_number")


def ends_retries(error: BaseException | None) -> bool:
    """Whether a handler's error makes its message a dead letter at once.

    After a `duplicate` rollback, retries would outlast the dedup window and store the duplicate.
    """
    is_duplicate = isinstance(error, TransactionError) and error.reason == "duplicate"
    return is_duplicate or isinstance(error, NonRetryable)


def decisive_error(error: BaseException) -> BaseException:
    """Finds the `NonRetryable` or `RetryAfter` that a task group or a schema has wrapped.

    A group that also has another error stays an ordinary failure.
    """
    if isinstance(error, PayloadError) and isinstance(error.__cause__, RetryAfter):
        return error.__cause__
    if not isinstance(error, BaseExceptionGroup):
        return error
    members = [decisive_error(each) for each in error.exceptions]
    final = [each for each in members if ends_retries(each)]
    delays = [each for each in members if isinstance(each, RetryAfter)]
    if len(final) + len(delays) < len(members):
        return error
    return final[0] if final else max(delays, key=lambda each: each.delay_ms)


def _text_of(error: BaseException) -> str:
    try:
        return str(error)
    except Exception:
        return "<unprintable>"


def _cause_of(error: BaseException) -> BaseException | None:
    if isinstance(error, BaseExceptionGroup):
        first: BaseException = error.exceptions[0]
        return first
    return error.__cause__ if error.__suppress_context__ else error.__context__


def escape_controls(text: str) -> str:
    """Keeps a text from forging log lines or controlling a terminal."""
    return "".join(each if each.isprintable() else repr(each)[1:-1] for each in text)


def stack_frames(error: BaseException) -> str:
    """The innermost frames of an error and its causes, without their messages."""
    sections: dict[int, str] = {}
    cause: BaseException | None = error
    while cause is not None and id(cause) not in sections and len(sections) <= _MAX_CAUSES:
        sections[id(cause)] = "".join(traceback.format_tb(cause.__traceback__, -_MAX_FRAMES))
        cause = _cause_of(cause)
    encoded = "caused by:\n".join(filter(None, sections.values())).encode(errors="replace")
    return encoded[:_MAX_STACK_BYTES].decode(errors="ignore")


def describe_error(error: BaseException, with_type: bool = True) -> str:
    """The text of an error and of its causes, short enough for an ack."""
    text = _text_of(error)
    parts = [f"{type(error).__name__}: {text}" if with_type or not text else text]
    seen = [error]
    while len(seen) <= _MAX_CAUSES and (cause := _cause_of(seen[-1])) is not None:
        if any(cause is earlier for earlier in seen):
            break
        seen.append(cause)
        text = _text_of(cause)
        if not text or text not in parts[-1]:
            parts.append(f"{type(cause).__name__}: {text}")
    encoded = ": caused by: ".join(parts).encode(errors="replace")
    return encoded[:_MAX_ERROR_BYTES].decode(errors="ignore")
