// The status that an outbox's relay reports, as docs/api/postgres.md defines it.
import { formatDuration, formatSeconds, plural, toMillis } from "./format";

export type OutboxStatus = {
  format: 1;
  host: string;
  rowsPerSecond: number;
  /** Null if the relay cannot read the database, like `rejectedRows`. */
  oldestAgeSeconds: number | null;
  rejectedRows: number | null;
  heldQueues: { queue: string; reason: string }[];
  heldQueueCount: number;
  selectMs: number;
  lastError: { message: string; at: string } | null;
};
/** `status` is null if it has an unknown format. */
export type Outbox = { name: string; updatedAt?: string | null; status: OutboxStatus | null };

const maxStatusAgeMs = 30_000;
const maxRowAgeSeconds = 60;

export function parseOutboxStatus(value: unknown) {
  const status = value as OutboxStatus | null | undefined;
  return status?.format === 1 && typeof status.host === "string" && Array.isArray(status.heldQueues)
    ? status
    : null;
}

export function outboxWarnings({ status, updatedAt }: Outbox, nowMs: number) {
  if (!status) return ["Its status has an unknown format."];
  const warnings: string[] = [];
  const ageMs = nowMs - toMillis(updatedAt);
  if (ageMs >= maxStatusAgeMs) warnings.push(`No relay has reported for ${formatDuration(ageMs)}.`);
  if (status.oldestAgeSeconds === null) warnings.push("The relay cannot read the database.");
  else if (status.oldestAgeSeconds >= maxRowAgeSeconds)
    warnings.push(`The oldest row has waited ${formatSeconds(status.oldestAgeSeconds)}.`);
  if (status.rejectedRows)
    warnings.push(
      `It has ${plural(status.rejectedRows, "rejected row")}; see “queenctl outbox rejected list”.`,
    );
  return warnings;
}
