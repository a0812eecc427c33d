// A list of workflow runs.
import { toMillis } from "../lib/format";
import { runLink } from "../lib/navigation";
import { display } from "../lib/text";
import type { RunRow } from "../lib/workflow";
import { nameColumn } from "./columns";
import { Table, type Column } from "./table";
import { Badge, Time, type Tone } from "./values";

const tones: Partial<Record<RunRow["status"], Tone>> = {
  open: "info",
  running: "info",
  completed: "ok",
  blocked: "warning",
  stalled: "critical",
  failed: "critical",
};

export const RunBadge = ({ status }: Pick<RunRow, "status">) => <Badge tone={tones[status]}>{status}</Badge>;

const columns: Column<RunRow>[] = [
  nameColumn("id", "Run", run => run.id, { priority: "essential" }),
  nameColumn("workflow", "Workflow", run => run.workflow, { grow: 1 }),
  {
    key: "status",
    title: "Status",
    priority: "essential",
    minWidth: 88,
    grow: 0,
    value: run => run.status,
    cell: run => <RunBadge status={run.status} />,
  },
  {
    key: "time",
    title: "Since",
    priority: "optional",
    grow: 0,
    value: run => (run.at ? toMillis(run.at) : null),
    cell: run => <Time value={run.at} />,
  },
  { key: "detail", title: "Details", grow: 5, cell: run => display(run.detail, 200) },
];

export const RunTable = ({ runs, footnote }: { runs: RunRow[]; footnote?: string }) => (
  <Table
    label="Runs"
    rows={runs}
    columns={columns}
    rowId={run => JSON.stringify([run.workflow, run.id, run.status])}
    rowLink={run => runLink(run.workflow, run.id)}
    sortParam="runs"
    defaultSort="-time"
    footnote={footnote}
  />
);
