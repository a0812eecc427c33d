"""A run's journal: immutable pages, followed by the tail in its record."""

import math
from collections.abc import Sequence

from ..errors import QueenError
from .formats import Entry, Record, Resources, byte_size
from .reads import ReadValues

MAX_ENTRIES = 50_000
MAX_TAIL_BYTES = 4 << 10
_MAX_BYTES = 64 << 20
# A full journal still takes this many entries after a cancellation.
_COMPENSATION_ENTRIES = 100
# An SDK that only knows format 1 fails a run not far beyond these.
_FORMAT_ONE_ENTRIES = 750
_FORMAT_ONE_BYTES = 768 << 10
_RESTART_ENTRIES = 200
_RESTART_BYTES = 256 << 10
_MAX_PAGE_BYTES = 60 << 10
# Keeps a response below the broker's 4 MiB.
_PAGES_PER_READ = 64


async def load_entries(
    read: ReadValues, resources: Resources, record: Record, first_page: int = 0
) -> list[Entry]:
    """The entries of the pages from `first_page` on, and of the tail."""
    entries: list[Entry] = []
    for first in range(first_page, record["pages"], _PAGES_PER_READ):
        numbers = range(first, min(record["pages"], first + _PAGES_PER_READ))
        keys = [f"{record['uid']}/{number}" for number in numbers]
        for key, page in zip(keys, await read(resources.journal, keys)):
            if not isinstance(page, list):
                text = f"journal page {resources.journal}/{key} is missing"
                raise QueenError(text, "journal_missing")
            entries += page
    return entries + record["tail"]


async def load_latest(read: ReadValues, resources: Resources, record: Record) -> list[Entry]:
    """The end of the journal, as much as fits one page."""
    first_page = max(0, record["pages"] - _MAX_PAGE_BYTES // MAX_TAIL_BYTES)
    entries = await load_entries(read, resources, record, first_page)
    return paginate(entries[::-1])[0][::-1]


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
    """The size of a run's journal, including the values that are stored in chunks."""

    def __init__(self) -> None:
        self.length = self.bytes = 0
        self.last = Entry(at=0)
        # What a restart began with. It must not call for the next restart.
        self._carried_entries = self._carried_bytes = 0
        self._advised_restart = False
        self._cancelled_at = -math.inf

    @property
    def is_full(self) -> bool:
        """Whether the run must block."""
        reached = self.length >= MAX_ENTRIES or self.bytes >= _MAX_BYTES
        return reached and self.length > self._cancelled_at + _COMPENSATION_ENTRIES

    @property
    def exceeds_format_one(self) -> bool:
        """Whether an older SDK must leave the run alone."""
        return self.length >= _FORMAT_ONE_ENTRIES or self.bytes >= _FORMAT_ONE_BYTES

    def count(self, entry: Entry) -> None:
        """Counts an entry that is stored."""
        self.last = entry
        self.length += 1
        self.bytes += byte_size(entry) + 1 + (entry["stored"]["bytes"] if "stored" in entry else 0)
        if "start" in entry and ("carried" in entry or "stored" in entry):
            self._carried_entries = 1 + entry.get("carried", 0)
        if self.length <= self._carried_entries:
            self._carried_bytes = self.bytes
        if "cancel" in entry:
            self._cancelled_at = self.length
        self._advised_restart |= "shouldRestart" in entry

    def append(self, entry: Entry) -> None:
        """Counts a new entry. It stores `shouldRestart`, because SDKs count bytes differently."""
        self.count(entry)
        is_long = (
            self.length - self._carried_entries >= _RESTART_ENTRIES
            or self.bytes - self._carried_bytes >= _RESTART_BYTES
        )
        if is_long and not self._advised_restart:
            entry["shouldRestart"] = self._advised_restart = True
