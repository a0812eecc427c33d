// What a workflow run has done, and what it waits for.
import type { Run } from "../api/workflows";
import { now } from "../lib/clock";
import { formatDuration, plural, toMillis, type Timestamp } from "../lib/format";
import { entityLink, runLink } from "../lib/navigation";
import {
  hasEnded,
  parseOperation,
  type Attempt,
  type JournalEntry,
  type PendingOperation,
  type RunRecord,
} from "../lib/workflow";
import { RunBadge } from "./run-table";
import { ErrorText, Value } from "./run-values";
import { Badge, Name, Time } from "./values";

const dayMs = 86_400_000;
const kindNames = new Map([
  ["run", "Function"],
  ["sleep", "Sleep"],
  ["receive", "Signal"],
  ["call", "Child"],
]);

/** A time, and how far away it is. */
export function Deadline({ value }: { value: Timestamp }) {
  const exactMs = toMillis(value) - now();
  // Durations are rounded down, so a new timeout of two days would be "in 1 day".
  const remainingMs = exactMs > dayMs ? Math.round(exactMs / dayMs) * dayMs : exactMs;
  return (
    <>
      <Time value={value} /> (
      {remainingMs > 0 ? `in ${formatDuration(remainingMs)}` : `${formatDuration(-remainingMs)} overdue`})
    </>
  );
}

type Axis = { from: number; to: number };

const attemptsOf = (entry: JournalEntry): Attempt[] => [...(entry.attempts ?? []), entry];
const startOf = ({ at, ms = 0 }: Attempt) => at - ms;
const formatAttempt = ({ ms }: Attempt) => (ms ? formatDuration(ms) : "under 1 ms");

/** The text beside the bars has the same facts. */
function Bars({ attempts, axis: { from, to } }: { attempts: Attempt[]; axis: Axis }) {
  const share = (ms: number) => `${(100 * ms) / Math.max(1, to - from)}%`;
  return (
    <div class="run-bars" aria-hidden="true">
      {attempts.map(attempt => (
        <i
          class={attempt.error && "failed"}
          style={{ left: share(startOf(attempt) - from), width: share(attempt.ms ?? 0) }}
        />
      ))}
    </div>
  );
}

const EarlierAttempts = ({ attempts = [] }: { attempts?: Attempt[] }) =>
  attempts.length ? (
    <details>
      <summary>{plural(attempts.length, "earlier attempt")}</summary>
      {attempts.map(attempt => (
        <div class="run-attempt">
          <p class="muted">
            <Time value={attempt.at} />, after {formatAttempt(attempt)}
          </p>
          <ErrorText error={attempt.error} />
        </div>
      ))}
    </details>
  ) : null;

function Operation({ id, childUrl }: { id: string; childUrl: string }) {
  const { kind, label } = parseOperation(id);
  const name = (
    <b>
      <Name value={label} />
    </b>
  );
  return (
    <>
      {kindNames.get(kind)} {kind === "call" ? <a href={childUrl}>{name}</a> : name}
    </>
  );
}

function EntryTitle({ entry, uid }: { entry: JournalEntry; uid: string | null }) {
  if (entry.signal !== undefined)
    return (
      <>
        Signal{" "}
        <b>
          <Name value={entry.signal} />
        </b>{" "}
        <Badge tone="accent">arrived</Badge>
      </>
    );
  if (entry.retry) return <b>Retried</b>;
  if (entry.op === undefined) return <b>{entry.cancel ? "Cancellation requested" : "Started"}</b>;
  let outcome = <RunBadge status={entry.error ? "failed" : "completed"} />;
  if (parseOperation(entry.op).kind === "receive") outcome = <Badge tone="warning">timed out</Badge>;
  // The journal does not name a child's workflow, so the link finds the child by its id.
  return (
    <>
      <Operation id={entry.op} childUrl={entityLink(`${uid}:${entry.op}`)} /> {outcome}
      {!!entry.ms && <span class="muted"> {formatDuration(entry.ms)}</span>}
    </>
  );
}

export function Timeline({ run, record }: { run: Run; record: RunRecord }) {
  const { uid, entries, first, isLatest } = run.journal;
  const attempts = entries.flatMap(attemptsOf);
  const axis = { from: Math.min(...attempts.map(startOf)), to: Math.max(...attempts.map(({ at }) => at)) };
  return (
    <ol class="timeline run-events" aria-label="Timeline" key={`${uid}/${first}`}>
      {axis.to > axis.from && (
        <li>
          <Time value={axis.from} />
          <p class="run-axis muted">
            <span>0</span>
            <span>{formatDuration(axis.to - axis.from)}</span>
          </p>
        </li>
      )}
      {entries.map(entry => (
        <li>
          <Time value={entry.at} />
          <div>
            <p>
              <EntryTitle entry={entry} uid={uid} />
            </p>
            {axis.to > axis.from && <Bars attempts={attemptsOf(entry)} axis={axis} />}
            <ErrorText error={entry.error} />
            <EarlierAttempts attempts={entry.attempts} />
            <Value run={run} holder={entry} />
          </div>
        </li>
      ))}
      {isLatest && hasEnded(record) && (
        <li>
          <Time value={record.endedAt} />
          <div>
            <p>
              <b>Ended</b> <RunBadge status={record.status} />
            </p>
          </div>
        </li>
      )}
    </ol>
  );
}

function describeWait(kind: string, { until, task }: PendingOperation) {
  if (task) return "A worker is executing it.";
  if (kind === "call") return "Waits for the child's result.";
  if (until === undefined) return kind === "run" ? "Running, or waiting for a worker." : "No timeout.";
  const event = kind === "run" ? "Next attempt" : kind === "receive" ? "Timeout" : "Ends";
  return (
    <>
      {event}: <Deadline value={until} />
    </>
  );
}

export const PendingOperations = ({ record }: { record: RunRecord }) => (
  <ol class="timeline run-events" aria-label="Pending operations">
    {Object.entries(record.pending).map(([id, operation]) => (
      <li key={id}>
        <Time value={operation.since} />
        <div>
          <p>
            <Operation id={id} childUrl={runLink(operation.child ?? "", `${record.uid}:${id}`)} />{" "}
            {!!operation.failures && (
              <Badge tone="warning">{plural(operation.failures, "failed attempt")}</Badge>
            )}
          </p>
          <ErrorText error={operation.error} />
          <EarlierAttempts attempts={operation.attempts?.slice(0, -1)} />
          <p class="muted">{describeWait(parseOperation(id).kind, operation)}</p>
        </div>
      </li>
    ))}
  </ol>
);
