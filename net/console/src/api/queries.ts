// Queries that several pages share.
import { alertsPath } from "../boot-state";
import { syncClock } from "../lib/clock";
import { maxListedPartitions } from "../lib/diagnosis";
import { Store } from "../lib/store";
import { ApiError, apiPath, get } from "./client";
import { usePoll, type TimeRange } from "./poll";
import type {
  Alert,
  Alerts,
  Cluster,
  Group,
  GroupPartition,
  PartitionBacklog,
  QueueList,
  ResponseOf,
  Topology,
} from "./types";

export const groupsPath = apiPath(["consumer-groups"]);
/** The namespace in which the broker stores locks. */
export const lockNamespace = "queen-locks";
export { maxListedPartitions };

/** The most recent alerts that any page has received, for the badge in the navigation. */
export const latestAlerts = new Store<Alerts | null>(null);

export const useAlerts = (intervalMs: number, primary = false) =>
  usePoll<Alerts>(alertsPath, {
    intervalMs,
    primary,
    cachedByBroker: true,
    onData: (alerts, requestedAt) => {
      syncClock(alerts.checkedAt, requestedAt);
      latestAlerts.set(alerts);
    },
  });

export const isDeadLetterAlert = (alert: Alert) => alert.rule.includes("dead");

export const isSizeAlert = (alert: Alert) => alert.rule === "queue-full" || alert.rule === "queue-filling";

/** Whether the alert is about the lag of a consumer group in this queue. */
export const isLagAlert = (alert: Alert, queue: string) =>
  alert.queue === queue && alert.group !== null && !isDeadLetterAlert(alert) && !isSizeAlert(alert);

/** The broker's explanation of a consumer group's lag, if it has raised an alert about it. */
export const lagExplanation = (alerts: Alerts | undefined, group: string, queue: string) =>
  alerts?.needs.find(alert => alert.group === group && isLagAlert(alert, queue))?.why;

export const useCluster = (intervalMs: number, primary = false) =>
  usePoll<Cluster>(apiPath(["raft", "members"]), { intervalMs, primary });

export const readCluster = () => get<Cluster>(apiPath(["raft", "members"]));

export const useTopology = (intervalMs: number, namespace = "", primary = false) =>
  usePoll<Topology>(apiPath(["topology"], { namespace }), { intervalMs, primary });

/** Polls one of the routes under `analytics` for a chart. */
export const useHistory = <T>(path: string | null, range: TimeRange) =>
  usePoll<T>(path, { intervalMs: 30_000, range });

/** A filtered list that contains the queue with all its fields, and possibly others. */
export const queueSearchPath = (name: string) =>
  apiPath(["resources", "queues"], { stats: "cached", q: name });

export async function findQueue(name: string) {
  const { queues } = await get<QueueList>(apiPath(["resources", "queues"], { q: name }));
  return queues.find(queue => queue.name === name);
}

export async function groupsOfQueue(queue: string, signal?: AbortSignal) {
  return (await get<Group[]>(groupsPath, { signal })).filter(group => group.queueName === queue);
}

/** The group's lagging partitions, or only the named one. */
export async function groupPartitions(
  queue: string,
  group: string,
  partition: string | undefined,
  signal?: AbortSignal,
): Promise<GroupPartition[]> {
  // The broker's limit also counts partitions without lag.
  for (let limit = maxListedPartitions; ; limit *= 4) {
    const path = apiPath(["consumer-groups", group], { partition, limit });
    const detail = (await get<ResponseOf<"getGroup">>(path, { signal }))[queue];
    const rows = (detail?.partitions ?? []).filter(
      row => row.offsetLag > 0 && (partition === undefined || row.partition === partition),
    );
    if (!detail?.truncated || rows.length >= maxListedPartitions) return rows.slice(0, maxListedPartitions);
  }
}

/** The group's state in one partition. `totalConsumed` is its cursor, or 0 if it has none. */
export async function groupPosition(queue: string, group: string, partition: string) {
  const detail = (await get<ResponseOf<"getGroup">>(apiPath(["consumer-groups", group], { partition })))[
    queue
  ];
  const row = detail?.partitions.find(candidate => candidate.partition === partition);
  return row && { ...row, hasFilter: !!detail?.where, conflates: !!detail?.conflation };
}

/** Undefined if the group may have no cursor yet, and so starts where its subscription says. */
export const recordedCursor = (position: GroupPartition | undefined) =>
  position && (position.totalConsumed > 0 || position.attempts) ? position.totalConsumed : undefined;

export const flowPath = (queue: string, group: string) =>
  apiPath(["consumer-groups", group, "queues", queue, "flow"]);

export const explainPath = (queue: string, group: string, partition?: string) =>
  apiPath(["pop", "queue", queue, ...(partition === undefined ? [] : ["partition", partition])], {
    consumerGroup: group,
    explain: true,
  });

/** The partitions in which a consumer group lags, each with the reason. */
export async function groupBacklog(
  queue: string,
  group: string,
  partition: string | undefined,
  signal: AbortSignal,
): Promise<PartitionBacklog[]> {
  try {
    return (
      (await get<ResponseOf<"pop"> | null>(explainPath(queue, group, partition), { signal }))?.partitions ??
      []
    );
  } catch (error) {
    // A read-only token may not call the pop route. The group's own description has less detail.
    if (!(error instanceof ApiError) || error.status !== 403) throw error;
    return (await groupPartitions(queue, group, partition, signal)).map(row => ({
      queue,
      partition: row.partition,
      partitionId: row.partition,
      pending: row.offsetLag,
      state: row.state ?? (row.leaseActive ? "leased" : "ready"),
      until: row.until ?? null,
    }));
  }
}

const maxSearchedTimerPages = 50;

/** Follows the pages of a timer list. `nextAfter` remains set if there are too many. */
export async function readTimerPages(pathAfter: (after?: string) => string, signal?: AbortSignal) {
  let page = await get<ResponseOf<"listAllTimers">>(pathAfter(), { signal });
  const rows = [...page.rows];
  for (let pages = 1; page.nextAfter && pages < maxSearchedTimerPages; ++pages) {
    page = await get<ResponseOf<"listAllTimers">>(pathAfter(page.nextAfter), { signal });
    rows.push(...page.rows);
  }
  return { ...page, rows };
}
