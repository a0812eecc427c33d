// What a workflow run has done, and what it waits for.
import { useState } from "preact/hooks";
import { now } from "../lib/clock";
import { formatDuration, plural, toMillis, type Timestamp } from "../lib/format";
import { entityLink, runLink } from "../lib/navigation";
import { display, summarizeJson } from "../lib/text";
import {
  hasEnded,
  parseOperation,
  type JournalEntry,
  type PendingOperation,
  type RunError,
  type RunRecord,
} from "../lib/workflow";
import { JsonView } from "./json-view";
import { RunBadge } from "./run-table";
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

/** The tree is rendered only when it is opened, because a journal has up to 1 MiB. */
function Value({ value }: { value: unknown }) {
  const [open, setOpen] = useState(false);
  if (value === undefined) return null;
  return (
    <details onToggle={event => setOpen(event.currentTarget.open)}>
      <summary>
        <code>{summarizeJson(value, 80)}</code>
      </summary>
      {open && <JsonView value={value} label="Value" />}
    </details>
  );
}

const ErrorText = ({ error }: { error?: RunError | null }) =>
  error ? <p class="text-critical">{display(error.message)}</p> : null;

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
  if (entry.op === undefined) return <b>{entry.cancel ? "Cancellation requested" : "Started"}</b>;
  let outcome = <RunBadge status={entry.error ? "failed" : "completed"} />;
  if (parseOperation(entry.op).kind === "receive") outcome = <Badge tone="warning">timed out</Badge>;
  // The journal does not name a child's workflow, so the link finds the child by its id.
  return (
    <>
      <Operation id={entry.op} childUrl={entityLink(`${uid}:${entry.op}`)} /> {outcome}
    </>
  );
}

export const Timeline = ({ record, entries }: { record: RunRecord; entries: JournalEntry[] }) => (
  <ol class="timeline run-events" aria-label="Timeline">
    {entries.map(entry => (
      <li>
        <Time value={entry.at} />
        <div>
          <p>
            <EntryTitle entry={entry} uid={record.uid} />
          </p>
          <ErrorText error={entry.error} />
          <Value value={entry.value} />
        </div>
      </li>
    ))}
    {hasEnded(record) && (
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

function describeWait(kind: string, { until }: PendingOperation) {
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
          <p class="muted">{describeWait(parseOperation(id).kind, operation)}</p>
        </div>
      </li>
    ))}
  </ol>
);
