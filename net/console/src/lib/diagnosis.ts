// Explains a backlog in sentences: why messages wait, and whether the backlog will drain.
import type { Depth, PartitionBacklog, QueueOps } from "../api/types";
import {
  formatCount,
  formatDuration,
  formatPercent,
  formatRate,
  formatTime,
  isKnown,
  mean,
  plural,
  sum,
} from "./format";
import { noRetryLimit } from "./queue-options";
import { display } from "./text";

/** The broker cuts a list of partitions at this length. */
export const maxListedPartitions = 1000;

const recentBuckets = 10;
/** Rounding alone moves an idle queue's rates by this much. */
const noisePerSecond = 0.02;
/** A backlog up to this size is normal for any queue, as long as it is young. */
const smallBacklog = 10;

/** Whether a backlog is just work in progress: young, and small or drained within seconds. */
export function isHealthy(pending: number, oldestSeconds: number, ops: QueueOps | undefined) {
  const ackRate = mean(ops?.series.slice(-2).map(bucket => bucket.ackPerSecond) ?? []) ?? 0;
  return pending === 0 || (oldestSeconds < 60 && pending <= Math.max(smallBacklog, 5 * ackRate));
}

/** Whether the backlog grows or drains. Empty if there is too little history. */
export function describeTrend(pending: number, ops: QueueOps | undefined): string {
  const samples = ops?.backlog.slice(-recentBuckets - 1).filter(sample => isKnown(sample.pending)) ?? [];
  if (pending === 0 || samples.length < 2) return "";
  const first = samples[0];
  const last = samples.at(-1)!;
  const growth =
    (last.pending! - first.pending!) / ((Date.parse(last.bucket) - Date.parse(first.bucket)) / 1000);
  if (growth < -noisePerSecond)
    return `At the current rate the backlog drains in ${formatDuration((pending / -growth) * 1000)}.`;
  return growth > noisePerSecond ? `The backlog grows by ${formatRate(growth)}.` : "The backlog is stable.";
}

/** The cause of a backlog, checked in the same order as in the broker's alerts. */
export function describeCause(ops: QueueOps | undefined, leased = 0): string {
  const recent = ops?.series.slice(-recentBuckets) ?? [];
  if (!recent.some(bucket => bucket.popMessages !== null)) return "";
  const popped = sum(recent, bucket => bucket.popMessages);
  const acked = sum(recent, bucket => bucket.ackSuccess);
  const failed = sum(recent, bucket => bucket.ackFailed);
  // A worker whose handlers hang keeps its leases, and may not poll.
  if (leased > 0 && sum(recent.slice(-2), bucket => (bucket.ackSuccess ?? 0) + (bucket.ackFailed ?? 0)) === 0)
    return `Consumers hold ${plural(leased, "message")} and have not acked recently. Their handlers may hang.`;
  if (popped + sum(recent, bucket => bucket.popEmpty) === 0) return "No consumer is polling.";
  if (popped > 0 && acked + failed === 0) return "Consumers pop messages but do not ack them.";
  if (failed > acked)
    return `Consumers are failing ${formatPercent((failed / (failed + acked)) * 100)} of messages.`;
  const inflow = mean(recent.map(bucket => bucket.pushPerSecond));
  const outflow = mean(recent.map(bucket => bucket.ackPerSecond));
  if (inflow === null || outflow === null) return "";
  const shortfall = inflow - outflow;
  return shortfall > Math.max(noisePerSecond, inflow * 0.05)
    ? `Consumers are ${formatRate(shortfall)} slower than producers.`
    : "";
}

/** Whether more consumers would help. A partition feeds one consumer of a group at a time. */
export function describeScaling(depth: Depth | undefined): string {
  if (!depth?.partitions.length || depth.ready === 0 || depth.pending <= smallBacklog) return "";
  const largest = depth.partitions.reduce((a, b) => (b.pending > a.pending ? b : a));
  const share = largest.pending / depth.pending;
  if (share > 0.8)
    return `Hot partition: ${display(largest.partition, 40)} holds ${formatPercent(share * 100)} of the backlog. More consumers will not help.`;
  return depth.partitionsReady > 1
    ? `Up to ${formatCount(depth.partitionsReady)} more consumers would help.`
    : "";
}

/** Why a partition's messages have not been delivered to a consumer group. */
export function describePartition({ state, until }: PartitionBacklog, now: number): string {
  const deadline = until ? ` until ${formatTime(until)} (${formatDuration(Date.parse(until) - now)})` : "";
  const sentences: Record<string, string> = {
    ready: "Ready for the next pop.",
    leased: `Leased to a worker${deadline}.`,
    "retry delay": `Waiting for a retry${deadline}.`,
    "rate limit": `Held by a rate limit${deadline}.`,
    "concurrency limit": "Held by a concurrency limit until another lease ends.",
    paused: "The consumer group is paused.",
    delayed: `Held by the queue's delivery delay${deadline}.`,
    window: `Held by the queue's batching window${deadline}.`,
    filtered: "No message matches the group's filter.",
    older: "Pushed before the group subscribed; they will not be delivered.",
  };
  return sentences[state] ?? state + deadline;
}

/** Only `failed` acks spend retries, so attempts are not compared with the limit. */
export function describeAttempts(attempts: number, retryCount: number, retryLimit: number | undefined) {
  // The limit may have been lowered since.
  const applies = retryLimit !== undefined && retryLimit !== noRetryLimit && retryCount <= retryLimit;
  const limit = applies ? ` of ${formatCount(retryLimit)}` : "";
  return `${plural(attempts, "attempt")}. Retries spent: ${formatCount(retryCount)}${limit}.`;
}

/** The state that holds most of a consumer group's backlog. */
export function describeGroup(partitions: PartitionBacklog[], now: number): string {
  const waiting = partitions.filter(({ state }) => state !== "older" && state !== "filtered");
  if (!partitions.length) return "No backlog.";
  if (waiting.length < 2) return describePartition(waiting[0] ?? partitions[0], now);
  const inState = (state: string) => waiting.filter(partition => partition.state === state);
  const pendingIn = (state: string) => sum(inState(state), partition => partition.pending);
  const [state] = [...new Set(waiting.map(partition => partition.state))].sort(
    (a, b) => pendingIn(b) - pendingIn(a),
  );
  const phrases: Record<string, string> = {
    ready: "ready for the next pop",
    leased: "leased to workers",
    "retry delay": "waiting for a retry",
    "rate limit": "held by a rate limit",
    "concurrency limit": "held by a concurrency limit",
    delayed: "held by the queue's delivery delay",
    window: "held by the queue's batching window",
  };
  const sample = partitions.length < maxListedPartitions ? "" : "the first ";
  return `${formatCount(inState(state).length)} of ${sample}${formatCount(waiting.length)} lagging partitions: ${phrases[state] ?? state}.`;
}
