"""Decides what a failure means for its message: a retry, a wait or a dead letter."""

import threading
from dataclasses import dataclass, replace

from ..errors import NonRetryable, attribute_of, describe_error, ends_retries
from .options import WorkerOptions
from .outcomes import HANDED_BACK, Outcome
from .traits import QueueTraits

_MAX_REMEMBERED_WAITS = 10_000
_MAX_CAUSES = 16


def _is_inbox_conflict(error: BaseException | None) -> bool:
    """Such a message's work may have succeeded, so `on_dead_letter` must not compensate for it."""
    for _ in range(_MAX_CAUSES):
        if error is None:
            break
        if attribute_of(error, "code") == "inbox_conflict":
            return True
        error = error.__context__ if error.__cause__ is None else error.__cause__
    return False


@dataclass(frozen=True, slots=True)
class Attempt:
    """One run of a message. `random` is from 0 to 1."""

    delivery_attempt: int
    retry_count: int
    random: float
    # The delivery in which this worker first made the message wait, if it has.
    waiting_since: int | None = None

    @property
    def failure(self) -> int:
        """Which failure of the message this would be."""
        return self.retry_count + 1


class FirstWaits:
    """The delivery in which each partition's failing message began to wait. Any thread may use it.

    The broker does not count `retry` acks, and `delivery_attempt` includes the failures of the
    earlier messages of a batch.
    """

    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._latest: dict[str, tuple[str, int]] = {}

    def get(self, partition: str, message_id: str) -> int | None:
        """Returns the recorded delivery, if it is this message's."""
        known_id, delivery_attempt = self._latest.get(partition, (None, None))
        return delivery_attempt if known_id == message_id else None

    def record(self, partition: str, message_id: str, delivery_attempt: int) -> None:
        """Replaces the partition's entry, and forgets the oldest one beyond the limit."""
        with self._mutex:
            self._latest.pop(partition, None)
            self._latest[partition] = message_id, delivery_attempt
            if len(self._latest) > _MAX_REMEMBERED_WAITS:
                del self._latest[next(iter(self._latest))]


@dataclass(frozen=True, slots=True)
class FailurePolicy:
    """The worker's options together with those of its queue."""

    options: WorkerOptions
    traits: QueueTraits

    def after_handler(self, outcome: Outcome, attempt: Attempt) -> Outcome:
        """Completes the outcome of a handler, a timeout or a rejected commit."""
        if outcome.status not in ("failed", "dlq"):
            return outcome
        if self.options.retry == "forever" and not ends_retries(outcome.exception):
            return replace(outcome, status="retry", delay_ms=self._wait_ms(attempt))
        has_hook = self.options.on_dead_letter is not None
        compensates = has_hook and not _is_inbox_conflict(outcome.exception)
        outcome = replace(outcome, needs_compensation=compensates)
        if outcome.status == "dlq" or self.options.backoff is None:
            return outcome
        delay_ms = self.options.backoff.delay_ms(attempt.failure, attempt.random)
        return replace(outcome, delay_ms=delay_ms)

    def after_compensation(self, failure: Outcome, outcome: Outcome, attempt: Attempt) -> Outcome:
        """The ack after `on_dead_letter`. A message is not given up while that keeps failing."""
        if outcome is HANDED_BACK:
            return outcome
        if _is_inbox_conflict(outcome.exception):
            # No retry ends a conflict of the hook, so the dead letter must say what is missing.
            text = f"{outcome.error}; the handler failed with: {failure.error}"
            error = describe_error(NonRetryable(text), False)
            return replace(failure, error=error, needs_compensation=False)
        if outcome.status == "completed" or isinstance(outcome.exception, NonRetryable):
            return replace(failure, needs_compensation=False)
        delay_ms = self._wait_ms(attempt) if outcome.delay_ms is None else outcome.delay_ms
        error = f"on_dead_letter failed: {outcome.error}"
        return Outcome("retry", error, delay_ms, outcome.exception)

    def is_last_failure(self, attempt: Attempt) -> bool:
        """Whether a `failed` ack would dead-letter the message."""
        return attempt.failure > self.traits.retry_limit

    def _wait_ms(self, attempt: Attempt) -> int:
        """The delay of a `retry` ack. Each delivery since the first wait counts as a failure."""
        since = attempt.waiting_since
        failure = 1 if since is None else max(1, attempt.delivery_attempt - since + 1)
        if self.options.backoff is None:
            return self.traits.delay_ms(failure, attempt.random)
        return self.options.backoff.delay_ms(failure, attempt.random)
