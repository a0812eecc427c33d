// Reads workflow runs from their keys, timers and dead letters.
import { parseStrict } from "../lib/exact-json";
import {
  byteLength,
  hasEnded,
  isJournal,
  isRunRecord,
  maxRunIdBytes,
  queueOf,
  toRunRow,
  workflowGroup,
  workflowOf,
  type RunError,
  type RunRecord,
  type RunRow,
  type ValueHolder,
} from "../lib/workflow";
import { ApiError, apiPath, get } from "./client";
import { listKeys, readKey } from "./keys";
import type { QueueList, ResponseOf } from "./types";

export type RunList = { rows: RunRow[]; complete: boolean };
export type Run = Awaited<ReturnType<typeof loadRun>>;
export type WorkflowSummary = Awaited<ReturnType<typeof loadSummary>>;

export const maxListedRuns = 1000;
const maxCountedRuns = 10_000;
/** Each costs a request for its record. */
const maxStalledRuns = 100;
/** A journal can have thousands, so a run's page reads only these. */
export const journalPagesShown = 5;

export const recordPath = (workflow: string, id: string) => apiPath(["kv", queueOf(workflow), id]);
export const workflowQueuesPath = apiPath(["resources", "queues"], { q: queueOf(""), stats: "cached" });

export async function readRecord(workflow: string, id: string, signal?: AbortSignal) {
  const row = await readKey(queueOf(workflow), id, { exact: true, signal });
  if (!row) return { record: null, keyVersion: 0 };
  if (!isRunRecord(row.value))
    throw new ApiError(200, "unknown_format", "The key is not a run record of format 1 to 3.");
  return { record: row.value, keyVersion: row.version };
}

export const listDeadLetters = (
  workflow: string,
  query: { partition?: string; payload?: boolean; limit: number },
  signal?: AbortSignal,
) =>
  get<ResponseOf<"listDeadLetters">>(
    apiPath(["dlq"], { queue: queueOf(workflow), consumerGroup: workflowGroup, ...query }),
    { exact: true, signal },
  );

/** The pages before `before`, and the tail if they are the last. */
async function readJournal(workflow: string, record: RunRecord | null, before: number, signal: AbortSignal) {
  const total = record?.pages ?? 0;
  const end = Math.min(total, before);
  const first = Math.max(0, end - journalPagesShown);
  const rows = await Promise.all(
    Array.from({ length: end - first }, (_, index) =>
      readKey(`${queueOf(workflow)}.journal`, `${record?.uid}/${first + index}`, { exact: true, signal }),
    ),
  );
  const pages = rows.map((row): unknown => row?.value).filter(isJournal);
  const isLatest = end === total;
  const entries = [...pages.flat(), ...(record && isLatest ? record.tail : [])];
  return {
    uid: record?.uid ?? null,
    entries,
    first,
    end,
    isLatest,
    missingPages: rows.length - pages.length,
  };
}

/** What a restart has kept of the journal before it. The last ten share their keys in rotation. */
async function readBeforeRestart(workflow: string, uid: string, restart: number, signal: AbortSignal) {
  const key = `${uid.split(".")[0]}/${restart % 10}`;
  const row = await readKey(`${queueOf(workflow)}.restarts`, key, { exact: true, signal });
  const kept = row?.value as { number: number; uid: string; entries: unknown } | undefined;
  const entries = kept?.number === restart && isJournal(kept.entries) ? kept.entries : [];
  return { uid: kept?.uid ?? null, entries, first: 0, end: 0, isLatest: false, missingPages: 0 };
}

/** Joins the chunks of a large value. */
export async function readStoredValue(
  { workflow, record }: Run,
  { ref, chunks }: NonNullable<ValueHolder["stored"]>,
) {
  let binary = "";
  for (let index = 0; index < chunks; ++index) {
    const row = await readKey(`${queueOf(workflow)}.values`, `${record?.uid}/${ref}/${index}`);
    if (typeof row?.value !== "string") throw new Error("A part of this value is missing.");
    binary += atob(row.value);
  }
  return parseStrict(new TextDecoder().decode(Uint8Array.from(binary, byte => byte.charCodeAt(0))));
}

async function readNextRetry(workflow: string, record: RunRecord | null, signal: AbortSignal) {
  if (record?.status !== "blocked") return null;
  const timer = await get<ResponseOf<"getTimer">>(
    apiPath(["timers", queueOf(workflow), `${record.uid}:retry`]),
    { signal },
  );
  return "deliverAt" in timer ? timer.deliverAt : null;
}

export async function loadRun(
  workflow: string,
  id: string,
  beforePage: number,
  restart: number,
  signal: AbortSignal,
) {
  const { record } = await readRecord(workflow, id, signal);
  const [journal, deadLetters, nextRetryAt] = await Promise.all([
    restart && record?.uid
      ? readBeforeRestart(workflow, record.uid, restart, signal)
      : readJournal(workflow, record, beforePage, signal),
    listDeadLetters(workflow, { partition: id, limit: 20 }, signal),
    readNextRetry(workflow, record, signal),
  ]);
  const stalled = deadLetters.total > 0 && !hasEnded(record);
  return { workflow, id, record, restart, journal, deadLetters, nextRetryAt, stalled };
}

async function listStalled(workflow: string, idPrefix: string, signal: AbortSignal): Promise<RunList> {
  const { messages, total } = await listDeadLetters(
    workflow,
    { payload: false, limit: maxListedRuns },
    signal,
  );
  const newestOfEachRun = messages.filter(
    ({ partition }, index) =>
      partition.startsWith(idPrefix) &&
      byteLength(partition) <= maxRunIdBytes &&
      messages.findIndex(other => other.partition === partition) === index,
  );
  const rows = await Promise.all(
    newestOfEachRun
      .slice(0, maxStalledRuns)
      .map(async ({ partition: id, failedAt, errorMessage }): Promise<RunRow[]> => {
        const record = (await readKey(queueOf(workflow), id, { signal }))?.value;
        if (isRunRecord(record) && hasEnded(record)) return [];
        return [{ workflow, id, status: "stalled", at: failedAt, detail: errorMessage }];
      }),
  );
  return {
    rows: rows.flat(),
    complete: total <= messages.length && newestOfEachRun.length <= maxStalledRuns,
  };
}

async function listOpen(workflow: string, signal: AbortSignal) {
  const { rows, complete } = await listKeys(
    { namespace: `${queueOf(workflow)}.index`, prefix: "open/" },
    maxCountedRuns,
    signal,
  );
  return {
    complete,
    rows: rows.map(({ key, value }): RunRow & { version: string } => {
      const [, version, ...id] = key.split("/");
      const at = (value as { startedAt?: number } | null)?.startedAt;
      return { workflow, id: id.join("/"), status: "open", at, version, detail: `Version ${version}` };
    }),
  };
}

/** `status` is "open", "blocked", "stalled" or "failed". Anything else lists all runs. */
export async function listRuns(
  workflow: string,
  status: string,
  idPrefix: string,
  signal: AbortSignal,
): Promise<RunList> {
  const namespace = queueOf(workflow);
  if (status === "stalled") return listStalled(workflow, idPrefix, signal);
  if (status === "open") {
    const { rows, complete } = await listOpen(workflow, signal);
    return { rows: rows.filter(row => row.id.startsWith(idPrefix)), complete };
  }
  if (status === "blocked" || status === "failed") {
    const { rows, complete } = await listKeys(
      { namespace: `${namespace}.index`, prefix: `${status}/${idPrefix}` },
      maxListedRuns,
      signal,
    );
    return {
      complete,
      rows: rows.map(({ key, value }) => {
        const entry = value as { at?: number; error?: RunError } | null;
        return {
          workflow,
          id: key.slice(status.length + 1),
          status,
          at: entry?.at,
          detail: entry?.error?.message,
        };
      }),
    };
  }
  const [records, stalled] = await Promise.all([
    listKeys({ namespace, prefix: idPrefix }, maxListedRuns, signal),
    listStalled(workflow, idPrefix, signal),
  ]);
  const rows = [...records.rows.map(row => toRunRow(workflow, row.key, row.value)), ...stalled.rows];
  return {
    rows: [...new Map(rows.map(row => [row.id, row])).values()],
    complete: records.complete && stalled.complete,
  };
}

async function loadSummary(name: string, signal: AbortSignal) {
  const [open, blocked, stalled, failed] = await Promise.all([
    listOpen(name, signal),
    listRuns(name, "blocked", "", signal),
    listRuns(name, "stalled", "", signal),
    listRuns(name, "failed", "", signal),
  ]);
  const byVersion = new Map<string, number>();
  for (const { version } of open.rows) byVersion.set(version, (byVersion.get(version) ?? 0) + 1);
  return { name, open, blocked, stalled, failed, byVersion };
}

export async function loadWorkflows(signal: AbortSignal) {
  const { queues } = await get<QueueList>(workflowQueuesPath, { signal });
  const summaries: WorkflowSummary[] = [];
  for (const name of queues.flatMap(queue => workflowOf(queue.name) ?? []))
    summaries.push(await loadSummary(name, signal));
  return summaries;
}
