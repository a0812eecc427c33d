// The runs of one workflow.
import { usePageActions } from "../actions/action";
import { repairRuns, startRun } from "../actions/workflows";
import { usePoll } from "../api/poll";
import { listRuns, type RunList } from "../api/workflows";
import { ActionButton } from "../components/action-dialog";
import { EmptyState, FilterInput, FilterSelect, Loaded, PageHeader, Toolbar } from "../components/layout";
import { RunTable } from "../components/run-table";
import { Name } from "../components/values";
import { plural } from "../lib/format";
import { queueLink } from "../lib/navigation";
import { link, useRoute } from "../lib/router";
import { queueOf } from "../lib/workflow";

export function WorkflowPage() {
  const route = useRoute();
  const [name, status, idPrefix] = ["name", "status", "q"].map(route.get);
  const result = usePoll<RunList>(JSON.stringify(["runs", name, status, idPrefix]), {
    intervalMs: 5000,
    load: signal => listRuns(name, status, idPrefix, signal),
  });
  const summary =
    result.data &&
    plural(result.data.rows.length, "run") + (result.data.complete ? "" : "; there may be more");
  const withStatus = (...statuses: string[]) =>
    result.data?.rows.filter(row => statuses.includes(row.status)) ?? [];
  const [failed, stuck] = [withStatus("failed"), withStatus("blocked", "stalled")];
  const repairs = [
    ...(failed.length ? [repairRuns("Retry", failed, idPrefix)] : []),
    ...(stuck.length ? [repairRuns("Resume", stuck)] : []),
  ];
  usePageActions([startRun(name), ...repairs]);
  return (
    <>
      <PageHeader
        parents={[["Workflows", link("workflows")]]}
        title={<Name value={name} />}
        summary={summary}
      >
        <a class="button" href={queueLink(queueOf(name))}>
          Open its queue
        </a>
        {repairs.map(action => (
          <ActionButton key={action.label} action={action} />
        ))}
        <ActionButton action={startRun(name)} primary />
      </PageHeader>
      <Toolbar>
        <FilterInput label="Run id starts with" />
        <FilterSelect
          label="Status"
          param="status"
          options={[
            ["", "All runs"],
            ["open", "Open"],
            ["blocked", "Blocked"],
            ["stalled", "Stalled"],
            ["failed", "Failed"],
          ]}
        />
      </Toolbar>
      <Loaded result={result} label="Runs">
        {({ rows }) =>
          rows.length ? <RunTable runs={rows} /> : <EmptyState icon="workflow" title="No matching runs" />
        }
      </Loaded>
    </>
  );
}
