// The first tab of a job queue: its counts by status, and a page of its jobs.
import { useState } from "preact/hooks";
import { jobActions, retryJobs } from "../actions/jobs";
import { apiPath, get } from "../api/client";
import { usePoll } from "../api/poll";
import { groupsPath } from "../api/queries";
import type { Group, Job, JobList, JobStatus, Queue } from "../api/types";
import { ActionButton } from "../components/action-dialog";
import { nameColumn } from "../components/columns";
import { EmptyState, FilterInput, FilterSelect, Loaded, Toolbar } from "../components/layout";
import { Table, type Column } from "../components/table";
import { JobBadge, Time } from "../components/values";
import { formatCount, plural } from "../lib/format";
import { jobLink } from "../lib/navigation";
import { setParams, useRoute } from "../lib/router";
import { display, displayGroup } from "../lib/text";

type Filter = { status: string; consumerGroup: string; partition: string };

const statuses: JobStatus[] = [
  "scheduled",
  "waiting",
  "running",
  "retrying",
  "completed",
  "dead",
  "cancelled",
  "skipped",
];
const maxRequestsPerPage = 5;

const columns: Column<Job>[] = [
  nameColumn("name", "Job", job => job.name, { priority: "essential", grow: 4 }),
  {
    key: "status",
    title: "Status",
    priority: "essential",
    minWidth: 88,
    grow: 0,
    cell: job => <JobBadge status={job.status} />,
  },
  { key: "attempts", title: "Attempts", grow: 0, value: job => job.attempts, format: formatCount },
  { key: "error", title: "Last error", grow: 4, cell: job => display(job.error, 200) },
  { key: "next", title: "Next attempt", grow: 0, cell: job => <Time value={job.nextAttemptAt} /> },
  {
    key: "created",
    title: "Pushed",
    priority: "optional",
    grow: 0,
    cell: job => <Time value={job.createdAt} />,
  },
];

/** The broker examines a bounded number of jobs per request, so a page may be empty before the last. */
async function loadPage(queue: string, filter: Filter, after: string | undefined, signal: AbortSignal) {
  for (let requests = 1; ; ++requests) {
    const page = await get<JobList>(apiPath(["jobs", queue], { ...filter, after }), { signal });
    if (page.jobs.length || !page.nextAfter || requests === maxRequestsPerPage) return page;
    after = page.nextAfter;
  }
}

/** The cursors of the pages so far. Another filter starts at its first page. */
function usePageCursors(filter: Filter) {
  const key = JSON.stringify(filter);
  const [state, setState] = useState({ key, cursors: [] as string[] });
  return [state.key === key ? state.cursors : [], (cursors: string[]) => setState({ key, cursors })] as const;
}

const StatusFilter = ({ selected, page }: { selected: string; page: JobList | undefined }) => (
  <div class="job-counts" role="group" aria-label="Status">
    <button aria-pressed={!selected} onClick={() => setParams({ status: null })}>
      all
    </button>
    {statuses.map(status => (
      <button aria-pressed={status === selected} onClick={() => setParams({ status })}>
        {status}{" "}
        <b>
          {page?.approximate && "~"}
          {formatCount(page?.counts[status])}
        </b>
      </button>
    ))}
  </div>
);

function JobToolbar({ queue, filter, retrying }: { queue: string; filter: Filter; retrying: number }) {
  const groups = usePoll<Group[]>(groupsPath, { intervalMs: 30_000 }).data ?? [];
  const names = groups.filter(group => group.queueName === queue).map(group => group.name);
  return (
    <Toolbar>
      <input
        type="search"
        aria-label="Open a job by name"
        placeholder="Open a job: partition/id"
        spellcheck={false}
        onKeyDown={({ key, currentTarget: { value } }) => {
          if (key === "Enter" && value)
            location.hash = jobLink(
              queue,
              value.includes("/") ? value : `${filter.partition || "Default"}/${value}`,
            );
        }}
      />
      <FilterInput label="Filter by partition" param="partition" />
      <FilterSelect
        label="Consumer group"
        param="group"
        options={[
          ["", "All consumer groups"],
          ...names.map((name): [string, string] => [name, displayGroup(name, 32)]),
        ]}
      />
      {/* It cannot select a partition, and must not affect more than the list shows. */}
      {retrying > 0 && !filter.partition && <ActionButton action={retryJobs(queue, filter.consumerGroup)} />}
    </Toolbar>
  );
}

export function QueueJobs({ queue: { name: queue } }: { queue: Queue }) {
  const [status, consumerGroup, partition] = ["status", "group", "partition"].map(useRoute().get);
  const filter = { status, consumerGroup, partition };
  const [cursors, setCursors] = usePageCursors(filter);
  const after = cursors.at(-1);
  const result = usePoll(apiPath(["jobs", queue], { ...filter, after }), {
    intervalMs: 5000,
    primary: true,
    load: signal => loadPage(queue, filter, after, signal),
  });
  const next = result.data?.nextAfter;
  return (
    <>
      <StatusFilter selected={status} page={result.data} />
      <JobToolbar queue={queue} filter={filter} retrying={result.data?.counts.retrying ?? 0} />
      <Loaded result={result} label="Jobs">
        {({ jobs }) =>
          jobs.length ? (
            <Table
              label="Jobs"
              rows={jobs}
              columns={columns}
              rowId={job => job.id}
              rowLink={job => jobLink(queue, job.name)}
              actions={job => jobActions(job, consumerGroup)}
              footnote={plural(jobs.length, "job") + (next || after ? ` on page ${cursors.length + 1}` : "")}
            />
          ) : (
            <EmptyState title={next || after ? "No matching jobs on this page" : "No matching jobs"} />
          )
        }
      </Loaded>
      {(next || after) && (
        <div class="buttons">
          <button disabled={!after} onClick={() => setCursors(cursors.slice(0, -1))}>
            Previous page
          </button>
          <button disabled={!next} onClick={() => setCursors([...cursors, next!])}>
            Next page
          </button>
        </div>
      )}
    </>
  );
}
