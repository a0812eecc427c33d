"""Decides what a failure means for its message: a retry, a wait or a dead letter."""

from dataclasses import dataclass, replace

from ..errors import NonRetryable
from .options import WorkerOptions
from .outcomes import HANDED_BACK, Outcome
from .traits import QueueTraits


@dataclass(frozen=True, slots=True)
class Attempt:
    """One run of a message. `position` is its index in its batch, and `random` is from 0 to 1."""

    position: int
    delivery_attempt: int
    retry_count: int | None
    random: float

    @property
    def failure(self) -> int:
        """Which failure of the message this would be.

        Without the broker's `retry_count` it is an estimate: deliveries are counted per batch, and
        a message that has failed heads its next batch, so any other is failing for the first time.
        """
        if self.retry_count is not None:
            return self.retry_count + 1
        return self.delivery_attempt if self.position == 0 else 1


@dataclass(frozen=True, slots=True)
class FailurePolicy:
    """The worker's options together with those of its queue."""

    options: WorkerOptions
    traits: QueueTraits

    def after_handler(self, outcome: Outcome, attempt: Attempt) -> Outcome:
        """Completes the outcome of a handler, a timeout or a rejected commit."""
        if outcome.status not in ("failed", "dlq"):
            return outcome
        if self.options.retry == "forever" and not isinstance(outcome.exception, NonRetryable):
            return replace(outcome, status="retry", delay_ms=self._wait_ms(attempt))
        is_last = outcome.status == "dlq" or attempt.failure > self.traits.retry_limit
        if is_last and self.options.on_dead_letter is not None:
            return replace(outcome, status="dlq", needs_compensation=True)
        if outcome.status == "dlq" or self._uses_queue_backoff():
            return outcome
        delay_ms = self.options.backoff.delay_ms(attempt.failure, attempt.random)
        return replace(outcome, delay_ms=delay_ms)

    def after_compensation(self, failure: Outcome, outcome: Outcome, attempt: Attempt) -> Outcome:
        """The ack after `on_dead_letter`. A message is not given up while that keeps failing."""
        if outcome is HANDED_BACK:
            return outcome
        if outcome.status == "completed" or isinstance(outcome.exception, NonRetryable):
            return replace(failure, needs_compensation=False)
        delay_ms = self._wait_ms(attempt) if outcome.delay_ms is None else outcome.delay_ms
        error = f"on_dead_letter failed: {outcome.error}"
        return Outcome("retry", error, delay_ms, outcome.exception)

    def _uses_queue_backoff(self) -> bool:
        chosen = self.options.uses_queue_backoff
        return self.traits.has_backoff if chosen is None else chosen

    def _wait_ms(self, attempt: Attempt) -> int:
        """The delay of a `retry` ack. It spends nothing, so only deliveries count the failures."""
        failure = max(1, attempt.delivery_attempt)
        if self._uses_queue_backoff() and self.traits.retry_delay_ms > 0:
            return self.traits.delay_ms(failure, attempt.random)
        return self.options.backoff.delay_ms(failure, attempt.random)
