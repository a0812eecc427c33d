"""Client and exactly-once worker for the Queen message broker."""

from .abort import AbortSignal
from .client.acks import AckResult, Renewal
from .client.buffer import BufferStats
from .client.client import AsyncQueen, Queen
from .client.jobs import Job, JobStatus
from .client.kv import KvRead, KvWrite
from .client.locks import Lock, LockRun
from .client.pop import PoppedMessage, PopResult
from .client.push import Item, PushResult
from .client.transaction import CommitResult
from .durations import Duration
from .errors import Aborted, AckError, HttpError, NetworkError, NonRetryable, PayloadError
from .errors import PushError, QueenError, RetryAfter, TransactionError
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
from .workflows.check import CheckReport, IncompatibleRun
from .workflows.client import RunStatus, StartResult, WorkflowClient
from .workflows.context import WorkflowContext
from .workflows.define import declare_workflow, workflow
from .workflows.definition import Workflow
from .workflows.errors import Cancelled, RequestRejected, RequestUnanswered, ResultTimeout
from .workflows.errors import RetryRefused, RunEnded
from .workflows.errors import RunFailed, StepFailed, Suspended
from .workflows.function_step import AsyncWorkflowStep, WorkflowStep
from .workflows.operations import RaceResult
from .workflows.repair import RefusedRun, RepairReport
from .workflows.requests import Signal

__all__ = [
    "AbortSignal",
    "Aborted",
    "AckError",
    "AckResult",
    "AsyncQueen",
    "AsyncStep",
    "AsyncWorkflowStep",
    "Asyncio",
    "Backoff",
    "Blocking",
    "BufferStats",
    "Cancelled",
    "CheckReport",
    "CommitResult",
    "Duration",
    "FlowPolicy",
    "HttpError",
    "IncompatibleRun",
    "Item",
    "Job",
    "JobStatus",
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
    "RaceResult",
    "Rate",
    "Renewal",
    "RefusedRun",
    "RepairReport",
    "RequestRejected",
    "RequestUnanswered",
    "ResultTimeout",
    "Retry429",
    "RetryAfter",
    "RetryRefused",
    "RunEnded",
    "RunFailed",
    "RunStatus",
    "Signal",
    "StartResult",
    "State",
    "Step",
    "StepFailed",
    "Suspended",
    "TransactionError",
    "Worker",
    "WorkerEvent",
    "WorkerHealth",
    "Workflow",
    "WorkflowClient",
    "WorkflowContext",
    "WorkflowStep",
    "declare_workflow",
    "workflow",
]
