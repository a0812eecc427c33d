"""What is left of a turn's transaction. Work that does not fit waits for the next turn."""

from dataclasses import dataclass

from .verdicts import MAX_FUNCTION_KV


@dataclass(slots=True)
class Budget:
    """Starts below the broker's limits.

    The rest is reserved for the record, its index rows, its hint, the pages of small entries and
    the functions' timers.
    """

    kv: int = 50
    size: int = 2_500_000
    timers: int = 110

    @property
    def fits_functions(self) -> bool:
        """Whether one function could use its whole allowance, and have a page for its result."""
        return self.kv > MAX_FUNCTION_KV and self.timers >= 0

    def spend(self, kv: int = 0, size: int = 0, timers: int = 0) -> None:
        """For work that cannot wait."""
        self.kv -= kv
        self.size -= size
        self.timers -= timers

    def try_spend(self, kv: int = 0, size: int = 0, timers: int = 0) -> bool:
        """Spends nothing, and returns False, if it does not fit."""
        if kv > self.kv or size > self.size or timers > self.timers:
            return False
        self.spend(kv, size, timers)
        return True
