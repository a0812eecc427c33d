"""Paces an inbox's retries and its deletions of expired rows, and reports what it skips."""

import logging
import random
import threading
import time
from collections.abc import Awaitable, Callable

from ..errors import QueenError, RetryAfter
from .failures import DatabaseError, outage_delay_ms
from .inbox_claim import SKIPPED, Claim, Verdict

_PRUNE_INTERVAL_SECONDS = 60
_PRUNE_ROWS = 1000
_REPORTS = {
    "repeat": "skipped a repeat: it has applied the same content from the same step; "
    "if no restore, seek or failover explains it, check that each tenant has its own inbox schema, "
    "and that no producer pushes new work under the generated id of another message",
    "unverified": "skipped a repeat: it has applied this position of the same step, "
    "with unknown content",
    "override": "applied a replayed dead letter, although it has applied other content "
    "from the same step",
    "unapplied": "undid nothing, because it has not applied the transaction "
    "with this name and key",
    "shared": "undid nothing, because another message has applied or used the transaction "
    "with this name and key",
    "rewound": "undid nothing, because the message may have completed earlier: the SQL was applied "
    "before a seek, a restore, a replay or the group's deletion, or without a record of the "
    "cursor's epoch; check the dead letter, whose SQL stays applied",
    "redelivery": "skipped the SQL of a replayed dead letter, because an earlier attempt "
    "has committed it",
}
_OLD_MESSAGE = (
    "applied a message that is older than keep; if it was delivered before, its SQL"
    " may have applied twice"
)
_STALE_NAME = (
    "skipped SQL after a delayed push, whose job has a new name in each attempt; if"
    " that SQL stored the name, it cannot cancel the job, so push the job through "
    "the outbox instead"
)
_REPEATED_FAILURE = (
    "repeats a failure after its undo; the hook gets the code inbox_undone instead of the "
    "original error, and its step's writes are lost if it ignores that code"
)
_EXPIRED_KEYS = (
    "has deleted business keys that are older than keep; if one of their events arrives again, "
    "its SQL applies again, so keep must cover the longest time between duplicates"
)
_UNKNOWN_TENANT = (
    "skipped a business key that was applied without a record of its tenant, by an older SDK or "
    "broker; if tenants share this inbox, check that it was not another tenant's"
)
_WARNING_INTERVAL_SECONDS = 60


class InboxUpkeep:
    """Threads may race here, at the cost of a repeated warning or deletion."""

    def __init__(self, logger: logging.Logger | None) -> None:
        self.logger = logger or logging.getLogger("queen_sdk")
        self._outage_start: float | None = None
        # Separate from an outage, because a successful transaction precedes each commit check.
        self._check_failure_start: float | None = None
        self._next_prune = 0.0
        self._has_reported_expired_keys = False
        self._next_warnings: dict[str, float] = {}
        self.skipped = 0
        self._skipped_mutex = threading.Lock()

    def report(self, claim: Claim, verdict: Verdict) -> None:
        """Counts a repeat, and logs every verdict that an operator may have to check."""
        if claim.is_old and verdict == "new":
            if claim.is_replay:
                self.logger.warning("the inbox %s (key %r)", _OLD_MESSAGE, claim.message)
            else:
                self.warn_rarely(_OLD_MESSAGE)
        if claim.has_job_name and verdict in SKIPPED:
            self.logger.warning("the inbox %s (key %r)", _STALE_NAME, claim.message)
        if claim.has_tenant and verdict == "unverified":
            self.logger.warning("the inbox %s (key %r)", _UNKNOWN_TENANT, claim.message)
            return
        if verdict not in _REPORTS or (verdict == "redelivery" and not claim.is_replay):
            return
        with self._skipped_mutex:
            count = self.skipped = self.skipped + (verdict in ("repeat", "unverified"))
        text = "the inbox %s (key %r; %d repeats so far)"
        self.logger.warning(text, _REPORTS[verdict], claim.message, count)

    def report_expired_keys(self) -> None:
        """Warns only once, because keys expire continually. No later call can detect an expiry."""
        if not self._has_reported_expired_keys:
            self._has_reported_expired_keys = True
            self.logger.warning("the inbox %s", _EXPIRED_KEYS)

    def report_error(self, claim: Claim, error: BaseException) -> None:
        """Logs a repeated failure and a hook's conflict, which the dead letter may not reveal."""
        code = error.code if isinstance(error, QueenError) else None
        if code == "inbox_undone":
            self.logger.warning("the inbox %s (key %r)", _REPEATED_FAILURE, claim.message)
        if code == "inbox_conflict" and claim.consent_key:
            self.logger.warning("%s (key %r)", error, claim.message)

    def report_ignored(self, key: str, error: BaseException) -> None:
        """Logs that a handler has returned normally after an error of the inbox itself."""
        text = "the inbox did not commit a transaction, and the handler ignored the error"
        self.logger.warning("%s (key %r): %r", text, key, error)

    def warn_rarely(self, event: str) -> None:
        """For what can hold for every message."""
        if (now := time.monotonic()) >= self._next_warnings.get(event, now):
            self._next_warnings[event] = now + _WARNING_INTERVAL_SECONDS
            self.logger.warning("the inbox %s", event)

    def retry_later(self, error: DatabaseError) -> RetryAfter:
        """The error that postpones the message."""
        if (start := self._outage_start) is None:
            start = self._outage_start = time.monotonic()
            self.logger.warning("the inbox is waiting for its database: %s", error)
        delay_ms = outage_delay_ms(time.monotonic() - start, random.random())
        return RetryAfter(f"{delay_ms}ms", str(error))

    def retry_check_later(self, event: str) -> RetryAfter:
        """The error that postpones a message whose commit could not be checked."""
        if (start := self._check_failure_start) is None:
            start = self._check_failure_start = time.monotonic()
            self.logger.warning("the inbox %s", event)
        delay_ms = outage_delay_ms(time.monotonic() - start, random.random())
        return RetryAfter(f"{delay_ms}ms", f"the inbox {event}")

    def after_check(self) -> None:
        """Records that the database has answered a commit check."""
        self._check_failure_start = None

    async def after_success(self, prune: Callable[[int], Awaitable[int]]) -> None:
        """Ends an outage, and calls `prune` if it is due. After a full batch, it is due at once."""
        self._outage_start = None
        if time.monotonic() < self._next_prune:
            return
        self._next_prune = time.monotonic() + _PRUNE_INTERVAL_SECONDS
        if await prune(_PRUNE_ROWS) == _PRUNE_ROWS:
            self.prune_soon()

    def prune_soon(self) -> None:
        self._next_prune = 0.0
