// One job: its attempts and error in each consumer group, and its payload.
import { usePageActions } from "../actions/action";
import { jobActions } from "../actions/jobs";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import { explainPath, queueSearchPath } from "../api/queries";
import type { Job, JobProgress, QueueList, ResponseOf, Timer } from "../api/types";
import { ActionButton } from "../components/action-dialog";
import { JsonView } from "../components/json-view";
import { Card, EmptyState, Loaded, PageHeader, PropertyList, type Property } from "../components/layout";
import { Age, GroupName, JobBadge, Name, Time } from "../components/values";
import { describeAttempts } from "../lib/diagnosis";
import { queueLink } from "../lib/navigation";
import { describeRecurrence } from "../lib/recurrence";
import { link, useRoute } from "../lib/router";
import { display } from "../lib/text";

interface ProgressProps {
  progress: JobProgress;
  retryLimit: number | undefined;
  /** The request that explains why the job waits. */
  holdPath?: string;
}

function Progress({ progress, retryLimit, holdPath }: ProgressProps) {
  const path = progress.status === "waiting" && holdPath ? holdPath : null;
  const hold = usePoll<ResponseOf<"pop"> | null>(path, { intervalMs: 2000 }).data?.partitions?.[0]?.state;
  const { attempts, retryCount, error, nextAttemptAt, worker, leaseExpiresAt, finishedAt } = progress;
  const properties: Property[] = [
    ["Status", <JobBadge status={progress.status} />],
    ["Held back by", path && hold !== "ready" && hold],
    ["Last error", error && <span class="text-critical">{display(error)}</span>],
    ["Cause", error === "delivery limit" && "The job crashes or hangs its worker, or needs a longer lease."],
    ["Attempts", attempts ? describeAttempts(attempts, retryCount, retryLimit) : "None"],
    ["Next attempt", nextAttemptAt && <Time value={nextAttemptAt} />],
    ["Worker", worker && display(worker)],
    ["Leased until", leaseExpiresAt && <Time value={leaseExpiresAt} />],
    ["Finished", finishedAt && <Time value={finishedAt} />],
  ];
  return <PropertyList properties={properties.filter(([, value]) => value)} />;
}

function JobDetails({ job }: { job: Job }) {
  const queues = usePoll<QueueList>(queueSearchPath(job.queue), { intervalMs: 60_000 }).data?.queues;
  const retryLimit = queues?.find(({ name }) => name === job.queue)?.options.retryLimit;
  return (
    <div class="columns">
      <div class="stack">
        {job.groups.map(group => (
          <Card
            title={
              <>
                Consumer group: <GroupName value={group.consumerGroup} />
              </>
            }
          >
            <Progress
              progress={group}
              retryLimit={retryLimit}
              holdPath={explainPath(job.queue, group.consumerGroup, job.name)}
            />
          </Card>
        ))}
        {!job.groups.length && (
          <Card title="No consumer group yet">
            <Progress progress={job} retryLimit={retryLimit} />
          </Card>
        )}
      </div>
      <div class="stack">
        <Card title="Payload">
          {job.payloadAvailable ? <JsonView value={job.data} /> : <p>This node lacks the encryption key.</p>}
        </Card>
        {job.headers && (
          <Card title="Headers">
            <JsonView value={job.headers} label="Headers" />
          </Card>
        )}
      </div>
    </div>
  );
}

export function JobPage() {
  const [queue, name] = ["queue", "name"].map(useRoute().get);
  const result = usePoll<Job>(name ? apiPath(["jobs", queue, name]) : null, {
    intervalMs: 2000,
    exact: true,
    primary: true,
  });
  const isMissing = !name || result.error?.isNotFound;
  const job = isMissing ? undefined : result.data;
  const timerPath = job?.status === "scheduled" ? apiPath(["timers", queue, name]) : null;
  const timer = usePoll<Timer>(timerPath, { intervalMs: 10_000 }).data;
  const actions = job ? jobActions(job) : [];
  usePageActions(actions);
  return (
    <>
      <PageHeader
        parents={[
          ["Queues", link("queues")],
          [<Name value={queue} />, queueLink(queue)],
        ]}
        title={<Name value={name} maxLength={80} />}
        status={job && <JobBadge status={job.status} />}
        summary={
          job && (
            <>
              Job pushed <Age value={job.createdAt} />
              {timerPath && (timer?.every || timer?.cron) && `; repeats ${describeRecurrence(timer)}`}
            </>
          )
        }
      >
        {job?.groups.some(group => group.status === "dead") && (
          <a class="button" href={link("letters", { queue, partition: name })}>
            View dead letters
          </a>
        )}
        {actions.map(action => (
          <ActionButton action={action} primary />
        ))}
      </PageHeader>
      {isMissing ? (
        <EmptyState title="This job does not exist">
          <p>
            A finished job is erased after the queue's retention, and a scheduled one when it is cancelled.
          </p>
        </EmptyState>
      ) : (
        <Loaded result={result} label="Job">
          {loaded => <JobDetails job={loaded} />}
        </Loaded>
      )}
    </>
  );
}
