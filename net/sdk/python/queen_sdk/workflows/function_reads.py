"""The keys that one attempt reads. They bypass its turn, which the attempt can outlive."""

from ..errors import QueenError
from ..transport.retry import is_misconfiguration
from ..worker.context import WorkerContext
from ..worker.effects import Key
from ..worker.ledger import Row
from ..worker.reader import Reader
from ..worker.step import Staging


class FunctionReads:
    """Keeps the rows for the commit's version checks. It belongs to the worker's event loop."""

    def __init__(self, context: WorkerContext, reader: Reader) -> None:
        self.rows: dict[Key, Row] = {}
        self._context = context
        self._reader = reader
        self._in_flight = 0

    @property
    def waits_out_outage(self) -> bool:
        """Whether a read is in progress while the broker is unreachable."""
        return self._in_flight > 0 and not self._context.vitals.connected

    async def read(self, key: Key, staging: Staging) -> bytes | None:
        """The first of two concurrent reads wins, so that the function sees one value."""
        if key not in self.rows:
            self._in_flight += 1
            try:
                rows = await self._reader.read([key], staging.signal)
            except QueenError as error:
                if is_misconfiguration(error):
                    self._context.fail(error)
                raise
            finally:
                self._in_flight -= 1
            staging.check_running()
            self.rows.setdefault(key, rows[key])
        return self.rows[key].value
