// The records and journals of workflow runs, as docs/api/workflows.md defines them.

export type RunError = { code: string; message: string; name?: string; errorCode?: string; stack?: string };
/** It ended at `at`, after `ms` milliseconds. */
export type Attempt = { at: number; ms?: number; error?: RunError };
/** A value, or where its chunks are. */
export type ValueHolder = { value?: unknown; stored?: { ref: string; chunks: number; bytes: number } };
export type PendingOperation = {
  since: number;
  until?: number;
  failures?: number;
  error?: RunError;
  child?: string;
  task?: string;
  attempts?: Attempt[];
};
export type JournalEntry = ValueHolder &
  Attempt & {
    start?: true;
    signal?: string;
    cancel?: true;
    retry?: string[];
    op?: string;
    attempts?: Attempt[];
  };

const statuses = ["unstarted", "queued", "running", "blocked", "completed", "failed", "cancelled"] as const;

export type RunRecord = ValueHolder & {
  format: 1 | 2 | 3;
  uid: string | null;
  status: (typeof statuses)[number];
  version: number | null;
  parent: { workflow: string; id: string } | null;
  pending: Record<string, PendingOperation>;
  pages: number;
  tail: JournalEntry[];
  cancelled: boolean;
  cancelling?: true;
  progress?: unknown;
  noRetry?: string;
  startAt?: number;
  error: RunError | null;
  startedAt: number | null;
  endedAt: number | null;
};
export type RunStatus = RunRecord["status"] | "stalled";

/** A row of a list of runs. `at` is the time of its end or error, or else of its start. */
export type RunRow = {
  workflow: string;
  id: string;
  status: RunStatus | "open" | "unreadable";
  at?: number | string | null;
  detail?: string | null;
};

export const maxRunIdBytes = 200;
export const workflowGroup = "workflow";
/** The name of a workflow's queue, and of the namespace of its records. */
export const queueOf = (workflow: string) => `wf.${workflow}`;
export const workflowOf = (resource: string) => /^wf\.([a-z0-9][a-z0-9_-]{0,47})$/.exec(resource)?.[1];

export const byteLength = (text: string) => new TextEncoder().encode(text).length;

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null;
const isOptionalText = (value: unknown) => value === undefined || typeof value === "string";
const hasValidError = ({ error, attempts = [] }: Record<string, unknown>): boolean =>
  (!error || (isObject(error) && typeof error.message === "string" && isOptionalText(error.stack))) &&
  Array.isArray(attempts) &&
  attempts.every(attempt => isObject(attempt) && hasValidError(attempt));

export const isJournal = (value: unknown): value is JournalEntry[] =>
  Array.isArray(value) &&
  value.every(
    entry =>
      isObject(entry) && hasValidError(entry) && isOptionalText(entry.op) && isOptionalText(entry.signal),
  );

/** Any client can write these keys, and a newer SDK may use another format. */
export const isRunRecord = (value: unknown): value is RunRecord =>
  isObject(value) &&
  (value.format === 1 || value.format === 2 || value.format === 3) &&
  statuses.some(status => status === value.status) &&
  hasValidError(value) &&
  isJournal(value.tail) &&
  isObject(value.pending) &&
  Object.values(value.pending).every(operation => isObject(operation) && hasValidError(operation));

export const hasEnded = (record: RunRecord | null) =>
  record !== null && ["completed", "failed", "cancelled"].includes(record.status);

/** Why the run cannot continue from its failed function, if it cannot. */
export function retryObstacle(record: RunRecord | null) {
  if (record?.status !== "failed") return record ? `it is ${record.status}` : "it does not exist";
  if (record.error?.code !== "step_failed") return "it did not fail in a function";
  return record.parent ? "it is a child, and its parent has received the failure" : record.noRetry;
}

/** Splits `<kind>:<name>#<occurrence>`. The label has the occurrence from the second on. */
export function parseOperation(id: string) {
  const [, kind = "", name = id, occurrence = "1"] = /^(\w+):(.*)#(\d+)$/s.exec(id) ?? [];
  const text = kind === "receive" ? name.replaceAll("|", " or ") : name;
  return { kind, name, label: occurrence === "1" ? text : `${text} #${occurrence}` };
}

export const awaitedSignals = (record: RunRecord | null) =>
  Object.keys(record?.pending ?? {})
    .map(parseOperation)
    .flatMap(({ kind, name }) => (kind === "receive" ? name.split("|") : []));

export function toRunRow(workflow: string, id: string, record: unknown): RunRow {
  if (!isRunRecord(record)) return { workflow, id, status: "unreadable" };
  const error = record.error ?? Object.values(record.pending).find(operation => operation.error)?.error;
  const waits = Object.keys(record.pending).map(operation => parseOperation(operation).label);
  const detail = error?.message ?? (waits.length ? `Waiting for ${waits.join(", ")}` : null);
  return { workflow, id, status: record.status, at: record.endedAt ?? record.startedAt, detail };
}
