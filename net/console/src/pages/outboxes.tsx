// The PostgreSQL outboxes whose relays report to this broker.
import { listKeys, readKey } from "../api/keys";
import { usePoll } from "../api/poll";
import { nameColumn } from "../components/columns";
import { Callout, EmptyState, Loaded, PageHeader } from "../components/layout";
import { Table, type Column } from "../components/table";
import { Age, Badge, Name } from "../components/values";
import { now } from "../lib/clock";
import { formatAge, formatCount, formatLatency, formatRate, formatSeconds } from "../lib/format";
import { outboxWarnings, parseOutboxStatus, type Outbox } from "../lib/outbox";
import { display } from "../lib/text";

const namespace = "queen-outbox";
const statusSuffix = "/status";
const maxKeys = 400;

async function loadOutboxes(signal: AbortSignal) {
  // Without values, because the namespace also holds the relays' large checkpoints.
  const { rows, complete } = await listKeys({ namespace, keysOnly: true }, maxKeys, signal);
  const outboxes = await Promise.all(
    rows
      .filter(row => row.key.endsWith(statusSuffix))
      .map(async ({ key, updatedAt }): Promise<Outbox[]> => {
        const row = await readKey(namespace, key, { signal });
        return row
          ? [{ name: key.slice(0, -statusSuffix.length), updatedAt, status: parseOutboxStatus(row.value) }]
          : [];
      }),
  );
  return { outboxes: outboxes.flat(), complete };
}

function heldQueues({ status }: Outbox) {
  if (!status?.heldQueueCount) return null;
  const names = status.heldQueues.map(({ queue, reason }) => `${display(queue, 40)} (${display(reason)})`);
  const others = status.heldQueueCount - names.length;
  return names.join(", ") + (others > 0 ? ` and ${formatCount(others)} more` : "");
}

const lastError = ({ status }: Outbox) =>
  status?.lastError && `${display(status.lastError.message, 300)} (${formatAge(status.lastError.at)} ago)`;

type Row = Outbox & { warnings: string[] };

const columns: Column<Row>[] = [
  nameColumn("name", "Outbox", row => row.name, { priority: "essential", minWidth: 80 }),
  {
    key: "state",
    title: "State",
    priority: "essential",
    minWidth: 76,
    grow: 0,
    value: row => row.warnings.length,
    cell: row =>
      row.warnings.length ? <Badge tone="warning">Warning</Badge> : <Badge tone="ok">Healthy</Badge>,
  },
  { key: "host", title: "Relay", minWidth: 80, cell: row => <Name value={row.status?.host} /> },
  { key: "rate", title: "Rows", value: row => row.status?.rowsPerSecond, format: formatRate },
  { key: "oldest", title: "Oldest row", value: row => row.status?.oldestAgeSeconds, format: formatSeconds },
  { key: "rejected", title: "Rejected", value: row => row.status?.rejectedRows, format: formatCount },
  {
    key: "select",
    title: "Select",
    priority: "optional",
    value: row => row.status?.selectMs,
    format: formatLatency,
  },
  { key: "updated", title: "Reported", grow: 0, cell: row => <Age value={row.updatedAt} /> },
  { key: "held", title: "Held queues", value: heldQueues },
  { key: "error", title: "Last error", grow: 3, value: lastError },
];

const Outboxes = ({ rows, complete }: { rows: Row[]; complete: boolean }) => (
  <>
    {rows
      .filter(row => row.warnings.length)
      .map(row => (
        <Callout key={row.name} tone="warning">
          <b>
            <Name value={row.name} />
          </b>
          : {row.warnings.join(" ")}
          {heldQueues(row) && <p>Held queues: {heldQueues(row)}</p>}
          {lastError(row) && <p>Last error: {lastError(row)}</p>}
        </Callout>
      ))}
    <Table
      label="Outboxes"
      rows={rows}
      columns={columns}
      rowId={row => row.name}
      defaultSort="name"
      footnote={complete ? undefined : "Only the first outboxes are shown."}
    />
  </>
);

export function OutboxesPage() {
  const result = usePoll(namespace, { intervalMs: 5000, load: loadOutboxes });
  // On the broker's clock. A cached or frozen response must not make a relay look silent.
  const readAt = now() - (Date.now() - (result.receivedAt ?? 0));
  return (
    <>
      <PageHeader title="Outboxes" />
      <Loaded result={result} label="Outboxes">
        {({ outboxes, complete }) =>
          outboxes.length ? (
            <Outboxes
              rows={outboxes.map(outbox => ({ ...outbox, warnings: outboxWarnings(outbox, readAt) }))}
              complete={complete}
            />
          ) : (
            <EmptyState icon="outbox" title="No outboxes yet">
              <p>
                An outbox pushes the messages that a PostgreSQL transaction has committed. It appears here
                once <code>queenctl outbox run</code> runs.
              </p>
            </EmptyState>
          )
        }
      </Loaded>
    </>
  );
}
