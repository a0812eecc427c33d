"""Counts the partitions that a worker is busy with."""

import threading
from collections.abc import Callable

from ..runtime.base import Event


class Slots:
    """The occupied slots of a worker. Any thread may use it."""

    def __init__(self, changed: Event) -> None:
        self.changed = changed
        self.mutex = threading.Lock()
        self.occupied: set["Slot"] = set()
        self.taken_total = 0

    def take(self, partition: str) -> "Slot":
        """Occupies a slot until all of its holds are released."""
        slot = Slot(self, partition)
        with self.mutex:
            self.occupied.add(slot)
            self.taken_total += 1
        return slot

    def partitions(self) -> list[str]:
        """Names the partitions in the occupied slots."""
        with self.mutex:
            return sorted(slot.partition for slot in self.occupied)


class Slot:
    """Held by a partition's commits and by its handler, which may outlive them."""

    def __init__(self, slots: Slots, partition: str) -> None:
        self.partition = partition
        self._slots = slots
        self._holds = 0

    def hold(self) -> Callable[[], None]:
        """Adds a hold, and returns the function that releases it."""
        with self._slots.mutex:
            self._holds += 1
        return self._release

    def _release(self) -> None:
        with self._slots.mutex:
            self._holds -= 1
            if self._holds == 0:
                self._slots.occupied.discard(self)
                self._slots.changed.set()
