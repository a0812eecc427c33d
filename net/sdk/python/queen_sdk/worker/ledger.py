"""The uncommitted steps of one partition, and the keys as its next step must see them."""

from collections import deque
from dataclasses import dataclass, field
from typing import Any

from .. import codec
from ..errors import PayloadError
from ..message import Message
from ..tracing import NO_SPAN, Span
from .effects import CannotCollapse, Delete, Effects, Key, Put, exceeded_limit
from .outcomes import Outcome

LINGER_SECONDS = 0.05

# Stands for a stored value that has no exact form in Python, such as 1e999.
UNREADABLE = b"?"


@dataclass(frozen=True, slots=True)
class Row:
    """A stored key. An absent one has no value and version 0."""

    value: bytes | None
    version: int

    @staticmethod
    def stored(value: Any, version: int) -> "Row":
        """Never raises, so a bad value fails only the messages that read it."""
        try:
            return Row(codec.encode(value), version)
        except PayloadError:
            return Row(UNREADABLE, version)


@dataclass(slots=True)
class FinishedStep:
    """A handler call that has ended. `position` is the message's index in its pop."""

    message: Message[Any]
    position: int
    outcome: Outcome
    effects: Effects = field(default_factory=Effects)
    span: Span = NO_SPAN


class Batch:
    """Consecutive steps that commit in one transaction."""

    def __init__(self, step: FinishedStep, due_at: float) -> None:
        self.steps = [step]
        self.effects = step.effects
        self.size_bytes = step.effects.size_bytes()
        self.due_at = due_at
        self.sealed = False

    def try_add(self, step: FinishedStep) -> bool:
        """Appends a step unless the transaction could not hold it."""
        if self.sealed:
            return False
        try:
            effects = self.effects.then(step.effects)
        except CannotCollapse:
            return False
        size_bytes = self.size_bytes + step.effects.size_bytes()
        with_claim_checks = effects.kv_operations() + len(effects.claimable_writes())
        if exceeded_limit(with_claim_checks, len(effects.timers), size_bytes):
            return False
        self.steps.append(step)
        self.effects, self.size_bytes = effects, size_bytes
        return True


class Ledger:
    """Holds no lock and reads no clock; its owner provides both."""

    def __init__(self, rows: dict[Key, Row]) -> None:
        self.batches: deque[Batch] = deque()
        # Values include uncommitted steps. Versions are those of the last read or commit.
        self.values = {key: row.value for key, row in rows.items()}
        self.versions = {key: row.version for key, row in rows.items()}

    def rows(self) -> dict[Key, Row]:
        """The cached keys. They are the stored rows if no uncommitted step has a write."""
        return {key: Row(value, self.versions[key]) for key, value in self.values.items()}

    def remember(self, key: Key, row: Row) -> None:
        """Caches a row. The first of two concurrent reads wins, so a step sees one value."""
        if key not in self.values:
            self.values[key], self.versions[key] = row.value, row.version

    def add(self, step: FinishedStep, now: float, seal: bool) -> None:
        """Records a finished step. With `seal`, its batch is due at once."""
        if step.outcome.needs_compensation:
            self.seal()  # The earlier steps commit first.
        if not (self.batches and self.batches[-1].try_add(step)):
            self.seal()
            self.batches.append(Batch(step, now + LINGER_SECONDS))
        if seal or step.outcome.status != "completed" or step.effects.has_bounded_incr():
            self.seal()
        for key, write in step.effects.writes.items():
            if isinstance(write, Put) and not write.if_absent:
                self.values[key] = write.value
            elif isinstance(write, Delete):
                self.values[key] = None
            else:
                self.values.pop(key, None)  # Only the broker knows the result.

    def seal(self) -> None:
        """Makes everything that has been recorded due."""
        if self.batches:
            self.batches[-1].sealed = True

    def due(self, now: float) -> Batch | None:
        """Returns the batch to commit now. It stays in the ledger until `committed`."""
        if self.batches and (self.batches[0].sealed or self.batches[0].due_at <= now):
            self.batches[0].sealed = True
            return self.batches[0]
        return None

    def has_uncommitted_write(self, key: Key) -> bool:
        """Whether reading the key from the broker would miss an earlier step."""
        return any(key in batch.effects.writes for batch in self.batches)

    def committed(self, versions: dict[Key, int]) -> None:
        """Removes the first batch and records the versions that it wrote."""
        self.batches.popleft()
        self.versions.update(versions)

    def split(self) -> None:
        """Replaces the first batch by one batch per step, to find the step that is rejected."""
        for step in reversed(self.batches.popleft().steps):
            self.batches.appendleft(Batch(step, 0))
            self.batches[0].sealed = True

    def discard(self) -> list[FinishedStep]:
        """Removes and returns all uncommitted steps."""
        steps = [step for batch in self.batches for step in batch.steps]
        self.batches.clear()
        return steps
