"""The payments of the soak test, and the check that each of them takes effect exactly once."""

import threading
import time
from dataclasses import dataclass, field
from typing import Any

Json = dict[str, Any]

PAYMENTS_PER_CUSTOMER = 4
EFFECTS = frozenset({"step", "receipt", "reminder"})
VIOLATIONS_PRINTED_MAX = 1000


def log(text: str) -> None:
    print(f"{time.strftime('%F %T')} {text}\n", end="", flush=True)


@dataclass(frozen=True)
class Payments:
    """Derives everything about a payment from its number, so that checks need no history.

    A cohort of customers pays in rotation. Then a new cohort replaces it.
    """

    cohort_size: int

    def customer(self, number: int) -> str:
        cohort = number // (self.cohort_size * PAYMENTS_PER_CUSTOMER)
        return f"customer-{cohort * self.cohort_size + number % self.cohort_size}"

    def position(self, number: int) -> int:
        """How many payments of the same customer precede this one."""
        return number // self.cohort_size % PAYMENTS_PER_CUSTOMER

    def cents(self, number: int) -> int:
        return 1 + number * 7919 % 9973

    def account(self, number: int, count: int) -> Json:
        """The state of this payment's customer after `count` payments."""
        first = number - self.position(number) * self.cohort_size
        balance = sum(self.cents(first + index * self.cohort_size) for index in range(count))
        return {"count": count, "balance": balance}


@dataclass
class OpenPayment:
    due: float
    effects: set[str] = field(default_factory=set)


class Ledger:
    """Holds a payment only until all its effects are recorded. Any thread may use it."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.open: dict[int, OpenPayment] = {}
        self.latencies: list[float] = []
        self.completed = 0
        self.violations = 0

    def violation(self, text: str, evidence: object = "") -> None:
        with self.lock:
            self.violations += 1
            if self.violations <= VIOLATIONS_PRINTED_MAX:
                log(f"VIOLATION: {text} {evidence}")

    def expect(self, numbers: range, due: float) -> None:
        with self.lock:
            self.open.update((number, OpenPayment(due)) for number in numbers)

    def record(self, number: int, effect: str, evidence: object) -> None:
        with self.lock:
            payment = self.open.get(number)
            if payment is None or effect in payment.effects:
                text = f"payment {number} has a second {effect}, or one that was reported missing:"
                self.violation(text, evidence)
                return
            payment.effects.add(effect)
            if effect == "step":
                self.latencies.append(time.monotonic() - payment.due)
            if payment.effects == EFFECTS:
                del self.open[number]
                self.completed += 1

    def report_missing(self, due_before: float) -> None:
        with self.lock:
            for number in [n for n, payment in self.open.items() if payment.due < due_before]:
                missing = sorted(EFFECTS - self.open.pop(number).effects)
                self.violation(f"payment {number} has no {' and no '.join(missing)}")

    def take_latencies(self) -> list[float]:
        """Seconds from due to committed, for each step since the previous call."""
        with self.lock:
            latencies, self.latencies = self.latencies, []
        return latencies
