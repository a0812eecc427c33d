"""`queen.admin`: inspection and operations. Every call returns the broker's JSON."""

from typing import Any, Literal, TypeAlias

from .. import codec, wire
from ..durations import Instant
from ..flow import FlowPolicy
from ..queues import camel_case
from ..runtime.base import M, operation
from ..session import SessionBound, with_query
from .bulk_filters import optional_filters

DeliverTo: TypeAlias = Literal["group", "all"]

_PAGE = "limit offset"
_LIST = "q sort order limit after fields"
_PERIOD = "from_ to"


def _fields(given: dict[str, Any], allowed: str) -> codec.JsonObject:
    if unknown := sorted(given.keys() - set(allowed.split())):
        raise TypeError(f"unknown option {unknown[0]!r}; this call takes: {allowed}")
    return codec.present({camel_case(name): value for name, value in given.items()})


def _flow_body(policy: FlowPolicy | codec.JsonObject) -> codec.JsonObject:
    if not isinstance(policy, (FlowPolicy, dict)):
        raise TypeError(f"policy must be a FlowPolicy or a dict, not {policy!r}")
    return policy.to_json() if isinstance(policy, FlowPolicy) else policy


def _flow_path(group: str, queue: str) -> str:
    return wire.path("consumer-groups", group, "queues", queue, "flow")


class Admin(SessionBound[M]):
    """Keyword arguments are the route's parameters in snake_case, with `from_` for `from`."""

    async def _get(self, path: str, given: dict[str, Any], allowed: str) -> Any:
        return await self._session.get(path, _fields(given, allowed))

    @operation
    async def get_overview(self) -> Any:
        """Totals over all queues."""
        return await self._session.get(wire.path("resources", "overview"))

    @operation
    async def get_namespaces(self) -> Any:
        """Totals by namespace label."""
        return await self._session.get(wire.path("resources", "namespaces"))

    @operation
    async def get_tasks(self) -> Any:
        """Totals by task label."""
        return await self._session.get(wire.path("resources", "tasks"))

    @operation
    async def list_queues(self, /, **options: Any) -> Any:
        """Lists queues."""
        allowed = f"stats namespace task {_LIST}"
        return await self._get(wire.path("resources", "queues"), options, allowed)

    @operation
    async def get_queue(self, queue: str) -> Any:
        """One queue with its options, its partitions and, if it has a limit, `storedBytes`."""
        return await self._session.get(wire.path("resources", "queues", queue))

    @operation
    async def get_queue_depth(self, queue: str, group: str | None = None) -> Any:
        """How many messages wait, for one group or for the slowest."""
        path = wire.path("resources", "queues", queue, "depth")
        return await self._session.get(path, {"group": group})

    @operation
    async def get_partitions(self, /, **options: Any) -> Any:
        """Lists partitions, those with the most pending messages first."""
        return await self._get(wire.path("resources", "partitions"), options, f"queue {_LIST}")

    @operation
    async def list_messages(self, /, **options: Any) -> Any:
        """Lists messages, newest first."""
        allowed = "queue partition namespace task consumer_group status where payload"
        return await self._get(wire.path("messages"), options, f"{allowed} {_PERIOD} {_PAGE}")

    @operation
    async def get_message(self, partition_id: str, transaction_id: str) -> Any:
        """One message."""
        return await self._session.get(wire.path("messages", partition_id, transaction_id))

    @operation
    async def delete_message(self, partition_id: str, transaction_id: str) -> Any:
        """Removes a message's dead letters."""
        path = wire.path("messages", partition_id, transaction_id)
        return await self._session.write(path, method="DELETE")

    @operation
    async def retry_message(
        self, partition_id: str, transaction_id: str, *, deliver_to: DeliverTo | None = None
    ) -> Any:
        """Replays a message's newest dead letter."""
        path = wire.path("messages", partition_id, transaction_id, "retry")
        return await self._session.write(with_query(path, {"deliverTo": deliver_to}))

    @operation
    async def replay_dead_letter(
        self, /, id: str, *, deliver_to: DeliverTo | None = None, **options: Any
    ) -> Any:
        """Replays one dead letter, by default to its own group, and in another queue to all."""
        body = _fields(options, "queue partition") | codec.present({"deliverTo": deliver_to})
        return await self._session.write(wire.path("dlq", id, "replay"), body)

    @operation
    @optional_filters("from_", "to")
    async def replay_dead_letters(
        self,
        /,
        queue: str,
        *,
        deliver_to: DeliverTo | None = None,
        strict: Literal[True] = True,
        **options: Any,
    ) -> Any:
        """Replays a queue's dead letters, each partition's in order."""
        filters = f"consumer_group partition signature where {_PERIOD}"
        wire.reject_empty_filters(options, filters, "replay_dead_letters()")
        body = _fields(options, f"{filters} limit dry_run")
        body |= codec.present({"queue": queue, "deliverTo": deliver_to})
        return await self._session.replay(wire.path("dlq", "replay"), body)

    @operation
    async def get_traces_by_name(self, /, name: str, **options: Any) -> Any:
        """The traces that have a name."""
        return await self._get(wire.path("traces", "by-name", name), options, _PAGE)

    @operation
    async def get_trace_names(self, /, **options: Any) -> Any:
        """Lists trace names."""
        return await self._get(wire.path("traces", "names"), options, _PAGE)

    @operation
    async def get_traces_for_message(
        self, /, partition_id: str, transaction_id: str, **options: Any
    ) -> Any:
        """The traces of a message."""
        return await self._get(wire.path("traces", partition_id, transaction_id), options, _PAGE)

    @operation
    async def get_status(self, /, **options: Any) -> Any:
        """Throughput and backlog over time."""
        return await self._get(wire.path("status"), options, f"queue namespace task {_PERIOD}")

    @operation
    async def get_queue_stats(self, /, **options: Any) -> Any:
        """Statistics for each queue."""
        allowed = f"queue namespace task {_PAGE}"
        return await self._get(wire.path("status", "queues"), options, allowed)

    @operation
    async def get_queue_detail(self, /, queue: str, **options: Any) -> Any:
        """Statistics for one queue."""
        return await self._get(wire.path("status", "queues", queue), options, "include_partitions")

    @operation
    async def get_analytics(self, /, **options: Any) -> Any:
        """Message counts by interval."""
        allowed = f"interval queue namespace task {_PERIOD}"
        return await self._get(wire.path("status", "analytics"), options, allowed)

    @operation
    async def list_consumer_groups(self, /, **options: Any) -> Any:
        """Lists groups, one row per group and queue."""
        return await self._get(wire.path("consumer-groups"), options, _LIST)

    @operation
    async def get_consumer_group(self, /, group: str, **options: Any) -> Any:
        """A group's position in each partition."""
        return await self._get(wire.path("consumer-groups", group), options, _LIST)

    @operation
    async def get_lagging_consumers(self, min_lag_seconds: int = 60) -> Any:
        """The partitions whose oldest waiting message has at least this age."""
        path = wire.path("consumer-groups", "lagging")
        return await self._session.get(path, {"minLagSeconds": min_lag_seconds})

    @operation
    @optional_filters("partition")
    async def seek_consumer_group(
        self,
        /,
        group: str,
        queue: str,
        *,
        partition: wire.Partition | None = None,
        strict: Literal[True] = True,
        **target: Any,
    ) -> Any:
        """Moves a group to `timestamp`, `offset` or `to_end`. `dry_run` only counts."""
        within = () if partition is None else ("partitions", wire.to_name(partition, "a partition"))
        path = wire.path("consumer-groups", group, "queues", queue, *within, "seek")
        body = _fields(target, "timestamp offset to_end dry_run")
        if within and target.keys() - {"dry_run"} and body.keys() <= {"dryRun"}:
            raise ValueError("the position is None; to skip the whole partition, pass to_end=True")
        return await self._session.write(path, body)

    @operation
    async def delete_consumer_group_for_queue(
        self, group: str, queue: str, *, delete_metadata: bool = True
    ) -> Any:
        """Removes a group from one queue."""
        path = wire.path("consumer-groups", group, "queues", queue)
        target = with_query(path, {"deleteMetadata": delete_metadata})
        return await self._session.write(target, method="DELETE")

    @operation
    async def update_consumer_group_where(self, group: str, queue: str, where: wire.Where) -> Any:
        """Changes a filtered group's filter for future messages."""
        path = wire.path("consumer-groups", group, "subscription")
        return await self._session.write(path, {"queue": queue, "where": where})

    @operation
    async def pause_consumer_group(self, group: str, queue: str) -> Any:
        """Stops deliveries to a group."""
        path = wire.path("consumer-groups", group, "queues", queue, "pause")
        return await self._session.write(path, {"paused": True})

    @operation
    async def resume_consumer_group(self, group: str, queue: str) -> Any:
        """Resumes deliveries to a paused group."""
        path = wire.path("consumer-groups", group, "queues", queue, "pause")
        return await self._session.write(path, {"paused": False})

    @operation
    async def set_flow(self, group: str, queue: str, policy: FlowPolicy | codec.JsonObject) -> Any:
        """Replaces a group's flow policy. A dict is the broker's JSON, as under `flow`."""
        self._session.definitions.forget_flow(queue, _flow_path(group, queue))
        return await self._session.write(_flow_path(group, queue), _flow_body(policy), "PUT")

    @operation
    async def ensure_flow(
        self, group: str, queue: str, policy: FlowPolicy | codec.JsonObject
    ) -> Any:
        """Like `set_flow`, but stored keys that the policy does not name stay. For startup code."""
        path, body = _flow_path(group, queue), _flow_body(policy)
        result = await self._session.write(path + "?keepKeys=true", body, "PUT")
        # A token function may give the next caller another tenant.
        if self._session.transport.tokens.shared:
            self._session.definitions.declare_flow(queue, path, codec.encode(body))
        return result

    @operation
    async def get_flow(self, group: str, queue: str) -> Any:
        """A group's policy as `flow`, its leases, and which limits hold it and its keys back."""
        return await self._session.get(_flow_path(group, queue))

    @operation
    async def clear_flow(self, group: str, queue: str) -> Any:
        """Removes a group's flow policy, if it has one."""
        self._session.definitions.forget_flow(queue, _flow_path(group, queue))
        return await self._session.write(_flow_path(group, queue), method="DELETE")

    @operation
    async def watch_kv(self, /, ns: str, *, timeout_ms: int = 30_000, **options: Any) -> Any:
        """Waits until a `key` or `prefix` has changes after the version `after`."""
        body = {"ns": ns, "timeoutMs": timeout_ms, **_fields(options, "key prefix after")}
        return await self._session.query(wire.path("kv", "watch"), body, timeout_ms / 1000)

    @operation
    async def health(self) -> Any:
        """A node's health."""
        return await self._session.get("/health")

    @operation
    async def metrics(self) -> Any:
        """A node's counters."""
        return await self._session.get("/metrics")

    @operation
    async def get_system_metrics(
        self, *, from_: Instant | None = None, to: Instant | None = None
    ) -> Any:
        """CPU and memory over time."""
        path = wire.path("analytics", "system-metrics")
        return await self._session.get(path, {"from": from_, "to": to})

    @operation
    async def get_worker_metrics(
        self, *, from_: Instant | None = None, to: Instant | None = None
    ) -> Any:
        """Request counts over time."""
        path = wire.path("analytics", "worker-metrics")
        return await self._session.get(path, {"from": from_, "to": to})
