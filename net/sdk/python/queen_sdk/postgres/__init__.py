"""An outbox and an inbox for PostgreSQL. The application brings the driver."""

from .failures import DatabaseError
from .inbox import AsyncInbox, Inbox, Isolation
from .inbox_step import InboxStep
from .publishing import Outbox, outbox
from .transaction_inbox import TransactionInbox

__all__ = [
    "AsyncInbox",
    "DatabaseError",
    "Inbox",
    "InboxStep",
    "Isolation",
    "Outbox",
    "TransactionInbox",
    "outbox",
]
