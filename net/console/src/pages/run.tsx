// One workflow run: why it is stuck, what it waits for, and its timeline.
import { usePageActions } from "../actions/action";
import { deleteDeadLetter } from "../actions/dead-letters";
import { resumeRun, retryRun, signalRun, stopRun } from "../actions/workflows";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import type { Entity } from "../api/types";
import { journalPagesShown, loadRun, recordPath, type Run } from "../api/workflows";
import { ActionButton } from "../components/action-dialog";
import { JsonView } from "../components/json-view";
import { Callout, Card, EmptyState, Loaded, LoadError, PageHeader, PropertyList } from "../components/layout";
import { RunBadge } from "../components/run-table";
import { Deadline, PendingOperations, Timeline } from "../components/run-timeline";
import { Stack, Value } from "../components/run-values";
import { Name, Time } from "../components/values";
import { now } from "../lib/clock";
import { plural } from "../lib/format";
import { entityLink, groupLink, runLink, workflowLink } from "../lib/navigation";
import { link, useRoute } from "../lib/router";
import { display, displayError, summarizeJson } from "../lib/text";
import {
  awaitedSignals,
  hasEnded,
  queueOf,
  retryObstacle,
  workflowGroup,
  type RunRecord,
} from "../lib/workflow";

const blockedAdvice = new Map([
  [
    "mismatch",
    "The deployed code does not match the journal. Roll it back, or guard the change with ctx.version, then resume the run.",
  ],
  [
    "idle",
    "The code awaits something that is not a ctx operation. Move that into ctx.run, then resume the run.",
  ],
  ["ambiguous_key", "Resuming does not continue it."],
  ["journal_full", "Cancel the run: its code still has room to compensate."],
  [
    "version_too_old",
    "Deploy a worker whose oldestVersion includes this run's version, then resume the run.",
  ],
]);

/** A timer that is this late has probably lost its message. */
const overdueMs = 60_000;

const isStuck = ({ record, stalled }: Run) =>
  stalled ||
  record?.status === "blocked" ||
  Object.values(record?.pending ?? {}).some(
    ({ error, until = Infinity }) => error || until < now() - overdueMs,
  );

function actionsOf(run: Run) {
  const { record } = run;
  if (hasEnded(record)) return retryObstacle(record) ? [] : [retryRun(run)];
  return [
    ...(isStuck(run) ? [resumeRun(run)] : []),
    ...(record ? [signalRun(run, awaitedSignals(record)[0])] : []),
    ...(record && record.status !== "unstarted" ? [stopRun(run, "cancel"), stopRun(run, "terminate")] : []),
  ];
}

function Diagnosis({ run: { record, stalled, deadLetters, nextRetryAt } }: { run: Run }) {
  const error = displayError(record?.error?.message);
  const obstacle = retryObstacle(record);
  return (
    <>
      {stalled && (
        <Callout tone="critical">
          <b>The run is stalled by {plural(deadLetters.total, "dead letter")}.</b> Fix the cause and resume
          the run, or delete a message that it does not need.
        </Callout>
      )}
      {record?.status === "blocked" && (
        <Callout tone="warning">
          <div class="run-problem">
            <b>The run is blocked: {error}</b>
            <p>
              {blockedAdvice.get(record.error?.code ?? "") ??
                "The workflow's code threw this error. Deploy a fix, then resume the run."}{" "}
              Its signals are kept.
            </p>
            <Stack error={record.error} open />
            {nextRetryAt && (
              <p>
                Next automatic retry: <Deadline value={nextRetryAt} />
              </p>
            )}
          </div>
        </Callout>
      )}
      {record?.status === "failed" && (
        <Callout tone="critical">
          <div class="run-problem">
            <p>
              <b>The run failed:</b> {error}
            </p>
            <p>
              {obstacle
                ? `It cannot be retried: ${display(obstacle)}.`
                : "Once the cause is gone, retry the run. It continues with the function that failed."}
            </p>
            <Stack error={record.error} />
          </div>
        </Callout>
      )}
      {record?.cancelling && (
        <Callout tone="info">The cancellation waits for the run's functions and children to end.</Callout>
      )}
      {record?.startAt && (
        <Callout tone="info">
          The run starts: <Deadline value={record.startAt} />
        </Callout>
      )}
      {record?.status === "cancelled" && (
        <Callout tone="info">
          The run was {record.error?.code === "terminated" ? "terminated" : "cancelled"}.
        </Callout>
      )}
      {record?.status === "unstarted" && (
        <Callout tone="info">The run has signals, but has not been started.</Callout>
      )}
    </>
  );
}

/** Messages that no worker has processed, which the record cannot show. */
function Mailbox({ run: { workflow, id } }: { run: Run }) {
  const queue = queueOf(workflow);
  const result = usePoll<Entity>(apiPath(["entities", id], { limit: 10, scanLimit: 1 }), {
    intervalMs: 5000,
  });
  const backlog = result.data?.backlog.find(
    row => row.queue === queue && row.partition === id && row.consumerGroup === workflowGroup,
  );
  if (!backlog || result.error) return <LoadError result={result} label="Unprocessed messages" />;
  const { state, pending, worker, until, lastError } = backlog;
  return (
    <Callout tone={lastError || state === "paused" ? "warning" : "info"}>
      <b>{plural(pending, "unprocessed message")}.</b>{" "}
      {state === "leased" && `${worker ? display(worker, 60) : "A worker"} holds the run's lease. `}
      {state === "ready" && "If this lasts, no worker is free, or a flow policy holds the run. "}
      {state === "paused" && "The consumer group is paused. "}
      {state !== "leased" && until && (
        <>
          Next delivery: <Deadline value={until} />.{" "}
        </>
      )}
      {lastError && `Last error: “${display(lastError, 300)}”. `}
      <a href={groupLink(workflowGroup, queue)}>Open the consumer group</a>
    </Callout>
  );
}

const DeadLetters = ({ page: { messages, total } }: { page: Run["deadLetters"] }) => (
  <Card title={total > messages.length ? "Newest dead letters" : "Dead letters"} flush>
    <ol class="timeline run-events">
      {messages.map(letter => (
        <li key={letter.id}>
          <Time value={letter.failedAt} />
          <div>
            <p class="text-critical">{displayError(letter.errorMessage, 1000)}</p>
            {letter.errorMessage === "delivery limit" && (
              <p class="muted">
                Its lease expired on every delivery, so this turn probably crashes its worker.
              </p>
            )}
            <code>{summarizeJson(letter.data)}</code>
            <span class="buttons">
              <ActionButton action={deleteDeadLetter(letter)}>Delete…</ActionButton>
            </span>
          </div>
        </li>
      ))}
    </ol>
  </Card>
);

const RecordCards = ({ run, record }: { run: Run; record: RunRecord }) => (
  <>
    {record.progress !== undefined && (
      <Card title="Progress">
        <JsonView value={record.progress} label="Progress" />
      </Card>
    )}
    {record.stored && (
      <Card title="Result">
        <Value run={run} holder={record} />
      </Card>
    )}
    {Object.keys(record.pending).length > 0 && (
      <Card title={record.status === "blocked" ? "Open before it was blocked" : "Waiting for"} flush>
        <PendingOperations record={record} />
      </Card>
    )}
    {record.status === "completed" && record.value !== undefined && (
      <Card title="Result">
        <JsonView value={record.value} label="Result" />
      </Card>
    )}
    <Card title="Details">
      <PropertyList
        properties={[
          ["Version", record.version],
          ["Started", <Time value={record.startedAt} />],
          [
            "Parent",
            record.parent && (
              <a href={runLink(record.parent.workflow, record.parent.id)}>
                <Name value={record.parent.id} />
              </a>
            ),
          ],
          ["Restarts", display(record.uid).split(".")[1]],
          ["Uid", display(record.uid)],
          ["Entity", <a href={entityLink(run.id)}>Messages, keys and timers</a>],
        ]}
      />
    </Card>
  </>
);

function JournalPager({ run: { workflow, id, record, restart, journal } }: { run: Run }) {
  const { first, end, isLatest, entries } = journal;
  const restarts = Number(display(record?.uid).split(".")[1] ?? 0);
  const previous = restart ? entries.length && restart - 1 : restarts;
  const later = restart
    ? restart < restarts && `&restart=${restart + 1}`
    : `&before=${end + journalPagesShown}`;
  const button = (label: string, query = "") => (
    <a class="button" href={runLink(workflow, id) + query}>
      {label}
    </a>
  );
  return first > 0 || !isLatest || previous > 0 ? (
    <nav class="buttons run-pager" aria-label="Timeline pages">
      {previous > 0 && button(`Before restart ${previous}`, `&restart=${previous}`)}
      {first > 0 && [button("First", `&before=${journalPagesShown}`), button("Earlier", `&before=${first}`)]}
      {!isLatest && [later && button("Later", later), button("Latest")]}
    </nav>
  ) : null;
}

function RunDetails({ run }: { run: Run }) {
  const { record, restart, journal, deadLetters } = run;
  if (!record && !run.stalled)
    return (
      <EmptyState icon="workflow" title="No such run">
        <p>No worker has started it yet, or its retention has ended.</p>
      </EmptyState>
    );
  return (
    <div class="columns">
      <div class="stack">
        {deadLetters.total > 0 && <DeadLetters page={deadLetters} />}
        {record && <RecordCards run={run} record={record} />}
      </div>
      <div class="stack">
        <Card title={restart ? `Timeline before restart ${restart}` : "Timeline"} flush>
          <JournalPager run={run} />
          {journal.missingPages > 0 && (
            <Callout tone="warning">
              The timeline is incomplete: {plural(journal.missingPages, "journal page")} could not be read.
            </Callout>
          )}
          {restart > 0 && !journal.entries[0]?.start && (
            <p class="card-empty">Earlier entries are no longer kept.</p>
          )}
          {record && (restart || journal.entries.length || hasEnded(record)) ? (
            <Timeline run={run} record={record} />
          ) : (
            <p class="card-empty">No worker has completed a turn of this run yet.</p>
          )}
        </Card>
      </div>
    </div>
  );
}

export function RunPage() {
  const route = useRoute();
  const [workflow, id] = [route.get("workflow"), route.get("name")];
  const readNumber = (name: string) => (/^\d+$/.test(route.get(name)) ? Number(route.get(name)) : 0);
  const [before, restart] = [readNumber("before"), readNumber("restart")];
  const result = usePoll<Run>(recordPath(workflow, id) + (before || restart ? `#${before}/${restart}` : ""), {
    intervalMs: 2000,
    primary: true,
    load: signal => loadRun(workflow, id, before || Infinity, restart, signal),
  });
  const actions = result.data ? actionsOf(result.data) : [];
  const status = result.data?.stalled ? "stalled" : result.data?.record?.status;
  usePageActions(actions);
  return (
    <>
      <PageHeader
        parents={[
          ["Workflows", link("workflows")],
          [<Name value={workflow} />, workflowLink(workflow)],
        ]}
        title={<Name value={id} maxLength={80} />}
        status={status && <RunBadge status={status} />}
      >
        {actions.map(action => (
          <ActionButton key={action.label} action={action} primary={action === actions[0]} />
        ))}
      </PageHeader>
      <Loaded result={result} label="Run">
        {run => (
          <>
            <Diagnosis run={run} />
            {!hasEnded(run.record) && <Mailbox run={run} />}
            <RunDetails run={run} />
          </>
        )}
      </Loaded>
    </>
  );
}
