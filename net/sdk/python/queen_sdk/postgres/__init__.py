"""An outbox and an inbox for PostgreSQL. The application brings the driver."""

from .failures import DatabaseError
from .inbox import AsyncInbox, Inbox, InboxStep, Isolation
from .publishing import Outbox, outbox

__all__ = ["AsyncInbox", "DatabaseError", "Inbox", "InboxStep", "Isolation", "Outbox", "outbox"]
