"""The model's data. Times are microseconds since 1970; nothing is ever evicted or cached."""

from dataclasses import dataclass, field
from typing import Optional

QUEUE_MODE = "__QUEUE_MODE__"


@dataclass(eq=False)
class Message:
    id: Optional[str]  # None until the broker has shown it
    transaction_id: str
    payload: object
    headers: Optional[dict] = None
    trace_id: Optional[str] = None
    offset: int = 0
    created_at: int = 0
    sequence: int = 0  # orders pushes against subscriptions and filter changes
    size: int = 0  # its share of storedBytes
    replay_of: Optional["DeadLetter"] = None
    only_for: Optional[str] = None  # the one group that receives this copy


@dataclass(eq=False)
class Lease:
    """The part of a pop's lease that covers one partition."""

    id: str
    messages: list
    expires_at: int
    acked: bool = False

    def covers(self, offset):
        return self.messages[0].offset <= offset <= self.messages[-1].offset


@dataclass(eq=False)
class Cursor:
    """One group's progress in one partition."""

    offset: int
    lease: Optional[Lease] = None
    delivered_until: int = 0  # one past the highest offset ever delivered
    expired_lease_id: Optional[str] = None  # until the next delivery or ack
    released_lease_id: Optional[str] = None  # the last lease that an ack ended
    released_by: Optional[tuple] = None  # (lease id, message) of the ack that ended a lease
    attempts: dict = field(default_factory=dict)  # by offset: the last deliveryAttempt
    retries: dict = field(default_factory=dict)  # by offset: failed acks
    expiries: dict = field(default_factory=dict)  # by offset: leases that expired without an ack
    isolated_until: int = 0  # offsets below this are delivered alone
    counted_expiry: Optional[tuple] = None  # (time, its number) if the last expiry counted
    before_expiry: tuple = ()  # (expiries, isolated_until) before the last lease expired
    delay: object = None  # a backoff.Delay, until the next delivery
    filter_after_seek: Optional[tuple] = None  # (sequence of the seek, filter at that time)
    end: str = "skipped"  # how the message before `offset` ended
    errors: dict = field(default_factory=dict)  # by offset: of the last failure


@dataclass(eq=False)
class Partition:
    queue: "Queue" = field(repr=False)
    name: str
    id: Optional[str] = None
    messages: list = field(default_factory=list)  # indexed by offset
    start: int = 0  # retention has removed everything before this
    cancelled_end: int = 0  # nothing before this is delivered
    cursors: dict = field(default_factory=dict)  # by group


@dataclass(eq=False)
class Subscription:
    """Where a group starts in partitions that it has not read, and how it reads."""

    created_at: int
    after_sequence: int = 0
    from_time: int = 0
    conflation: bool = False
    awaits_first_pop: bool = False  # a seek has fixed only its start
    filters: list = field(default_factory=list)  # (sequence from which it applies, conditions)


@dataclass(eq=False)
class Queue:
    name: str
    options: dict
    partitions: dict = field(default_factory=dict)
    subscriptions: dict = field(default_factory=dict)  # by group
    paused: set = field(default_factory=set)
    dead_letters: list = field(default_factory=list)
    configured_at: int = 0
    flows: dict = field(default_factory=dict)  # by group
    pushed_bytes: int = 0
    erased_bytes: int = 0  # as far as storedBytes has shown
    is_counted: bool = True  # a size limit is in effect
    has_default_subscription: bool = False  # the default group has popped it as a job queue
    was_read_in_queue_mode: bool = False  # in a partition that has been removed
    had_private_copies: bool = False  # replays for one group, which the others skip


@dataclass(eq=False)
class DeadLetter:
    partition: Partition = field(repr=False)
    group: str
    message: Message
    error: Optional[str]
    retries: int
    failed_at: int
    id: Optional[str] = None


@dataclass
class State:
    encrypts_all: bool = False
    now: int = 0
    sequence: int = 0
    queues: dict = field(default_factory=dict)
    label_subscriptions: dict = field(default_factory=dict)  # by (namespace, group)
    passed_over: dict = field(default_factory=dict)  # by (namespace, group), then by queue
    label_popped_at: dict = field(default_factory=dict)  # by (namespace, group)
    deleted: dict = field(default_factory=dict)  # by name: queues whose groups stay subscribed
    removed_ids: set = field(default_factory=set)  # of idle partitions
    pops: dict = field(default_factory=dict)  # by step id
    keys: dict = field(default_factory=dict)
    last_version: int = 0
    used_versions: set[int] = field(default_factory=set)
    version_before_steps: Optional[int] = None
    versions: dict = field(default_factory=dict)  # by step id
    permits: dict = field(default_factory=dict)  # by lock name
    grants: dict = field(default_factory=dict)  # by step id
    timers: dict = field(default_factory=dict)  # by (queue, key)

    def next_sequence(self):
        self.sequence += 1
        return self.sequence

    def has(self, partition):
        """False once the partition has been removed, alone or with its queue."""
        queue = self.queues.get(partition.queue.name)
        return bool(queue) and queue.partitions.get(partition.name) is partition

    def partitions(self):
        return [each for queue in self.queues.values() for each in queue.partitions.values()]
