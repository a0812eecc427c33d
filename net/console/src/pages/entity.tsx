// Everything that the broker holds under one name.
import type { Action } from "../actions/action";
import { replaySelected } from "../actions/dead-letters";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import type { Entity } from "../api/types";
import { groupNameColumn, nameColumn } from "../components/columns";
import { openDetails } from "../components/details-dialog";
import { JsonView } from "../components/json-view";
import { Callout, Card, EmptyState, FilterInput, Loaded, PageHeader, Toolbar } from "../components/layout";
import { RunTable } from "../components/run-table";
import { Table, type Column } from "../components/table";
import { MessageStatus, Name, Time } from "../components/values";
import { describeEntity, splitKeys } from "../lib/entity";
import { formatCount } from "../lib/format";
import { messageLink, partitionLink } from "../lib/navigation";
import { setParams, useRoute } from "../lib/router";
import { display, joinNames, summarizeJson } from "../lib/text";

type Columns<List extends Exclude<keyof Entity, "name">> = Column<NonNullable<Entity[List]>[number]>[];

const matchingRule =
  "Keys, partitions and timer keys match if they equal the name, or continue it with “/” or “:”. Payloads and transaction ids are not searched.";
const widestLimits = { limit: 1000, scanLimit: 1_000_000 };

const timeColumn = <T,>(title: string, time: (row: T) => string | null): Column<T> => ({
  key: "time",
  title,
  grow: 0,
  priority: "optional",
  value: time,
  cell: row => <Time value={time(row)} />,
});
const errorColumn = <T,>(title: string, error: (row: T) => string | null): Column<T> => ({
  key: "error",
  title,
  grow: 4,
  priority: "essential",
  cell: row => <span class={error(row) ? "text-critical" : undefined}>{display(error(row), 1000)}</span>,
});
const jsonColumn = <T,>(title: string, value: (row: T) => unknown): Column<T> => ({
  key: "json",
  title,
  grow: 5,
  cell: row =>
    value(row) === undefined ? (
      <span class="muted">too large or encrypted</span>
    ) : (
      <code>{summarizeJson(value(row))}</code>
    ),
});
const queueColumn = nameColumn<{ queue: string }>("queue", "Queue", row => row.queue, {
  priority: "essential",
  minWidth: 96,
});
const partitionColumn = nameColumn<{ partition: string }>("partition", "Partition", row => row.partition);
const groupColumn = groupNameColumn<{ consumerGroup: string }>(row => row.consumerGroup, { minWidth: 96 });

const deadLetterColumns: Columns<"deadLetters"> = [
  queueColumn,
  partitionColumn,
  groupColumn,
  timeColumn("Failed", row => row.failedAt),
  { key: "retries", title: "Retries", grow: 0, value: row => row.retryCount, format: formatCount },
  errorColumn("Error", row => row.errorMessage),
];
const backlogColumns: Columns<"backlog"> = [
  queueColumn,
  partitionColumn,
  groupColumn,
  { key: "pending", title: "Pending", grow: 0, value: row => row.pending, format: formatCount },
  { key: "deliveries", title: "Deliveries", grow: 0, value: row => row.deliveries, format: formatCount },
  { key: "state", title: "State", minWidth: 80, grow: 0, value: row => row.state },
  timeColumn("Until", row => row.until),
  errorColumn("Last error", row => row.lastError),
];
const keyColumns: Columns<"keys"> = [
  nameColumn("namespace", "Namespace", row => row.namespace, { priority: "essential" }),
  nameColumn("key", "Key", row => row.key),
  timeColumn("Updated", row => row.updatedAt),
  jsonColumn("Value", row => row.value),
];
const timerColumns: Columns<"timers"> = [
  queueColumn,
  nameColumn("key", "Timer key", row => row.timerKey),
  timeColumn("Due", row => row.deliverAt),
  jsonColumn("Payload", row => row.data),
  { key: "error", title: "Last error", priority: "optional", cell: row => display(row.lastError, 200) },
];
const messageColumns: Columns<"messages"> = [
  queueColumn,
  partitionColumn,
  timeColumn("Pushed", row => row.createdAt),
  {
    key: "status",
    title: "Status",
    priority: "essential",
    minWidth: 124,
    grow: 0,
    value: row => row.status,
    cell: row => <MessageStatus status={row.status} />,
  },
  jsonColumn("Payload", row => row.data),
];

/** A table that is omitted when empty. A row opens its link, or else a dialog with its `json`. */
function Section<T>(props: {
  label: string;
  rows: T[];
  columns: Column<T>[];
  identity: (row: T) => unknown;
  rowLink?: (row: T) => string;
  json?: (row: T) => unknown;
  actions?: (row: T) => Action[];
}) {
  const { label, columns, json } = props;
  if (!props.rows.length) return null;
  const open = (row: T) =>
    openDetails({
      title: label,
      properties: columns
        .filter(column => column.key !== "json")
        .map(column => [column.title, column.cell?.(row) ?? column.value?.(row)]),
      content: json?.(row) !== undefined && <JsonView value={json(row)} />,
      actions: props.actions?.(row),
    });
  return (
    <Card title={label} flush>
      <Table
        {...props}
        rowId={row => JSON.stringify(props.identity(row))}
        onOpen={open}
        sortParam={label.split(" ")[0].toLowerCase()}
      />
    </Card>
  );
}

function EntityDetails({ entity, widened }: { entity: Entity; widened: boolean }) {
  const { runs, keys } = splitKeys(entity);
  const gaps = entity.incomplete.map(
    ({ list, source }) => `${list === "deadLetters" ? "dead letters" : list} of ${display(source, 40)}`,
  );
  return (
    <>
      {gaps.length > 0 && (
        <Callout tone="warning">
          Only part of these was read: {joinNames([...new Set(gaps)])}.{" "}
          {!widened && <button onClick={() => setParams({ more: entity.name })}>Read more</button>}
        </Callout>
      )}
      {entity.encryptedKeys && (
        <Callout tone="warning">
          This node lacks the encryption key for values in{" "}
          {joinNames([...new Set(entity.encryptedKeys.map(row => display(row.namespace, 40)))])}.
        </Callout>
      )}
      {!describeEntity(entity) && !entity.encryptedKeys && (
        <EmptyState title="Nothing found under this name" />
      )}
      {runs.length > 0 && (
        <Card title="Workflow runs" flush>
          <RunTable runs={runs} />
        </Card>
      )}
      <Section
        label="Dead letters"
        rows={entity.deadLetters}
        columns={deadLetterColumns}
        identity={row => row.id}
        json={row => row.data}
        actions={row => [replaySelected([row])]}
      />
      <Section
        label="Backlog"
        rows={entity.backlog}
        columns={backlogColumns}
        identity={row => [row.queue, row.partition, row.consumerGroup]}
        rowLink={row => partitionLink(row.queue, row.partition)}
      />
      <Section
        label="Keys"
        rows={keys}
        columns={keyColumns}
        identity={row => [row.namespace, row.key]}
        json={row => row.value}
      />
      <Section
        label="Timers"
        rows={entity.timers}
        columns={timerColumns}
        identity={row => [row.queue, row.timerKey]}
        json={row => row.data}
      />
      <Section
        label="Messages"
        rows={entity.messages}
        columns={messageColumns}
        identity={row => [row.partitionId, row.offset]}
        rowLink={messageLink}
      />
      <p class="note muted">{matchingRule}</p>
    </>
  );
}

export function EntityPage() {
  const route = useRoute();
  const name = route.get("name");
  // The wider read is expensive, so it applies to one name and is repeated rarely.
  const widened = route.get("more") === name;
  const result = usePoll<Entity>(name ? apiPath(["entities", name], widened ? widestLimits : {}) : null, {
    intervalMs: widened ? 60_000 : 5000,
    exact: true,
    primary: true,
  });
  return (
    <>
      <PageHeader
        title={name ? <Name value={name} maxLength={80} /> : "Entities"}
        summary={result.data && describeEntity(result.data)}
      />
      <Toolbar>
        <FilterInput label="Entity name" param="name" placeholder="A name such as order-7" />
      </Toolbar>
      {name ? (
        <Loaded result={result} label="Entity">
          {entity => <EntityDetails entity={entity} widened={widened} />}
        </Loaded>
      ) : (
        <EmptyState icon="entity" title="Look up an order, a customer or a run">
          <p>{matchingRule}</p>
        </EmptyState>
      )}
    </>
  );
}
