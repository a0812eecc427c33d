"""Keeps the journal pages that a worker has used last."""

import asyncio
from collections import OrderedDict
from collections.abc import Sequence

from ..errors import QueenError
from ..worker.effects import Key
from ..worker.step import Staging


class PageCache:
    """Holds only committed pages, which never change. It belongs to the worker's event loop."""

    def __init__(self, max_bytes: int = 64 << 20) -> None:
        self._pages: OrderedDict[Key, bytes] = OrderedDict()
        self._free_bytes = max_bytes

    async def load(self, keys: Sequence[Key], staging: Staging) -> list[bytes]:
        """Reads the missing pages together, without making the commit depend on them."""
        pages = {key: self._pages[key] for key in keys if key in self._pages}
        for key in pages:
            self._pages.move_to_end(key)
        if missing := [key for key in keys if key not in pages]:
            values = await asyncio.gather(*(staging.host.read(key, staging) for key in missing))
            for key, page in zip(missing, values):
                if page is None:
                    raise QueenError(f"journal page {'/'.join(key)} is missing", "journal_missing")
                pages[key] = page
                # After a rollback, the page can be written again with other entries.
                if staging.host.is_committed(key):
                    self._keep(key, page)
        return [pages[key] for key in keys]

    def _keep(self, key: Key, page: bytes) -> None:
        self._free_bytes += len(self._pages.pop(key, b"")) - len(page)
        self._pages[key] = page
        while self._free_bytes < 0:
            self._free_bytes += len(self._pages.popitem(last=False)[1])
