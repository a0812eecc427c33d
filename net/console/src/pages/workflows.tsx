// All workflows, and the runs that need attention.
import { usePoll } from "../api/poll";
import { loadWorkflows, workflowQueuesPath, type WorkflowSummary } from "../api/workflows";
import { nameColumn } from "../components/columns";
import { Card, EmptyState, Loaded, PageHeader } from "../components/layout";
import { RunTable } from "../components/run-table";
import { Table, type Column } from "../components/table";
import { formatCount, plural } from "../lib/format";
import { workflowLink } from "../lib/navigation";
import { display } from "../lib/text";

const problems = ["stalled", "blocked", "failed"] as const;

const countColumn = (
  key: "open" | (typeof problems)[number],
  title: string,
  hint: string,
): Column<WorkflowSummary> => ({
  key,
  title,
  hint,
  numeric: true,
  value: workflow => workflow[key].rows.length,
  cell: ({ [key]: { rows, complete } }) => (
    <span class={key !== "open" && rows.length ? "text-critical" : undefined}>
      {formatCount(rows.length) + (complete ? "" : "+")}
    </span>
  ),
});

const columns: Column<WorkflowSummary>[] = [
  nameColumn("name", "Workflow", workflow => workflow.name, { priority: "essential" }),
  {
    key: "versions",
    title: "Open by version",
    priority: "optional",
    grow: 3,
    cell: ({ byVersion, open }) =>
      [...byVersion]
        .map(([version, count]) => `v${display(version)}: ${formatCount(count)}`)
        .concat(open.complete ? [] : "…")
        .join(", ") || "–",
  },
  countColumn("open", "Open", "Running or blocked."),
  countColumn("blocked", "Blocked", "The code threw an unexpected error, or does not match the journal."),
  countColumn("stalled", "Stalled", "A message of the run is a dead letter."),
  countColumn("failed", "Failed", "Ended with an error, and still retained."),
];

function Workflows({ workflows }: { workflows: WorkflowSummary[] }) {
  if (!workflows.length)
    return (
      <EmptyState icon="workflow" title="No workflows yet">
        <p>
          A workflow is an async function that survives crashes. Define one with <code>defineWorkflow</code>{" "}
          in TypeScript or <code>@workflow</code> in Python, and start its worker.
        </p>
      </EmptyState>
    );
  const lists = problems.flatMap(status => workflows.map(workflow => workflow[status]));
  const runs = lists.flatMap(list => list.rows);
  const footnote = lists.every(list => list.complete)
    ? undefined
    : "There may be more; “queenctl workflow runs” lists all.";
  return (
    <>
      <Table
        label="Workflows"
        rows={workflows}
        columns={columns}
        rowId={workflow => workflow.name}
        rowLink={workflow => workflowLink(workflow.name)}
        defaultSort="name"
      />
      <Card title="Stalled, blocked and failed runs" flush>
        {runs.length ? (
          <RunTable runs={runs} footnote={footnote} />
        ) : (
          <p class="card-empty">None found. {footnote}</p>
        )}
      </Card>
    </>
  );
}

export function WorkflowsPage() {
  const result = usePoll<WorkflowSummary[]>(workflowQueuesPath, { intervalMs: 5000, load: loadWorkflows });
  return (
    <>
      <PageHeader title="Workflows" summary={result.data && plural(result.data.length, "workflow")} />
      <Loaded result={result} label="Workflows">
        {workflows => <Workflows workflows={workflows} />}
      </Loaded>
    </>
  );
}
