"""Client and exactly-once worker for the Queen message broker."""

from .abort import AbortSignal
from .client.acks import AckResult, Renewal
from .client.buffer import BufferStats
from .client.client import AsyncQueen, Queen
from .client.kv import KvRead, KvWrite
from .client.locks import Lock, LockRun
from .client.pop import PoppedMessage, PopResult
from .client.push import Item, PushResult
from .client.transaction import CommitResult
from .durations import Duration
from .errors import Aborted, HttpError, NetworkError, NonRetryable, PayloadError, PushError
from .errors import QueenError, RetryAfter, TransactionError
from .flow import FlowPolicy, KeyPolicy, Limits, Rate
from .message import Message
from .queues import Queue
from .runtime.base import Asyncio, Blocking
from .transport.retry import Retry429
from .worker.events import WorkerEvent
from .worker.health import WorkerHealth
from .worker.options import Backoff, State
from .worker.step import AsyncStep, Step
from .worker.worker import Worker

__all__ = [
    "AbortSignal",
    "Aborted",
    "AckResult",
    "AsyncQueen",
    "AsyncStep",
    "Asyncio",
    "Backoff",
    "Blocking",
    "BufferStats",
    "CommitResult",
    "Duration",
    "FlowPolicy",
    "HttpError",
    "Item",
    "KeyPolicy",
    "KvRead",
    "KvWrite",
    "Limits",
    "Lock",
    "LockRun",
    "Message",
    "NetworkError",
    "NonRetryable",
    "PayloadError",
    "PopResult",
    "PoppedMessage",
    "PushError",
    "PushResult",
    "Queen",
    "QueenError",
    "Queue",
    "Rate",
    "Renewal",
    "Retry429",
    "RetryAfter",
    "State",
    "Step",
    "TransactionError",
    "Worker",
    "WorkerEvent",
    "WorkerHealth",
]
