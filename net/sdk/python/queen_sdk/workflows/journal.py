"""A run's journal: immutable pages, followed by the tail in its record."""

from collections.abc import Sequence

from .. import codec
from .formats import Entry, byte_size

MAX_ENTRIES = 1000
_MAX_BYTES = 1 << 20
_RESTART_ENTRIES = 200
_RESTART_BYTES = 256 << 10
_MAX_TAIL_BYTES = 4 << 10
_MAX_PAGE_BYTES = 60 << 10


def page_keys(uid: str, pages: int) -> list[str]:
    """The keys of a run's pages, in order."""
    return [f"{uid}/{number}" for number in range(pages)]


def paginate(entries: Sequence[Entry]) -> list[list[Entry]]:
    """Cuts entries into as few pages as their order allows."""
    pages: list[list[Entry]] = []
    free_bytes = 0
    for entry in entries:
        size = byte_size(entry) + 1
        if size > free_bytes:
            pages.append([])
            free_bytes = _MAX_PAGE_BYTES - 1
        pages[-1].append(entry)
        free_bytes -= size
    return pages


class Journal:
    """All entries with their size. It appends to `tail` in place."""

    def __init__(
        self, tail: list[Entry], pages: Sequence[bytes] = (), decimals: bool = False
    ) -> None:
        self.entries: list[Entry] = [e for page in pages for e in codec.decode(page, decimals)]
        self.entries += tail
        self._tail = tail
        self._sealed_bytes = sum(map(len, pages))
        self._bytes = self._sealed_bytes + byte_size(tail)

    @property
    def needs_sealing(self) -> bool:
        """Whether the tail must move into pages."""
        return self._bytes - self._sealed_bytes > _MAX_TAIL_BYTES

    @property
    def free_entries(self) -> int:
        """How many entries may still be appended. It is negative beyond either limit."""
        return -1 if self._bytes > _MAX_BYTES else MAX_ENTRIES - len(self.entries)

    @property
    def is_nearly_full(self) -> bool:
        """Whether it has reached three quarters of either limit."""
        return len(self.entries) >= 0.75 * MAX_ENTRIES or self._bytes >= 0.75 * _MAX_BYTES

    def fits(self, entry: Entry) -> bool:
        """Whether the journal would stay within its limits."""
        return self.free_entries > 0 and self._bytes + byte_size(entry) < _MAX_BYTES

    def append(self, entry: Entry) -> None:
        """Stores the `shouldRestart` mark, because another SDK may count bytes differently."""
        self.entries.append(entry)
        self._tail.append(entry)
        self._bytes += byte_size(entry) + 1
        is_long = len(self.entries) >= _RESTART_ENTRIES or self._bytes >= _RESTART_BYTES
        if is_long and not any("shouldRestart" in each for each in self.entries):
            if self._outgrew_carried():
                entry["shouldRestart"] = True

    def _outgrew_carried(self) -> bool:
        """Carried entries must not call for a restart, or the code might never consume them."""
        if not (carried := self.entries[0].get("carried")):
            return True
        own = self.entries[1 + carried :]
        max_entries = min(_RESTART_ENTRIES, MAX_ENTRIES - len(self.entries))
        max_bytes = min(_RESTART_BYTES, _MAX_BYTES - self._bytes)
        return len(own) >= max_entries or byte_size(own) >= max_bytes
