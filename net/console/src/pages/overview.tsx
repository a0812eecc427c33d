// The first page: cluster state, traffic, the most urgent alerts, and the queues that matter now.
import type { ComponentChildren } from "preact";
import { usePageActions } from "../actions/action";
import { pushMessage } from "../actions/messages";
import { createQueue } from "../actions/queues";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import { useAlerts, useCluster, useHistory, useTopology } from "../api/queries";
import type { QueueOps, ResponseOf, Topology } from "../api/types";
import { ActionButton } from "../components/action-dialog";
import { AlertList, NoAlerts } from "../components/alert-list";
import { Chart } from "../components/chart";
import { ClusterStatus, NodeRole } from "../components/cluster-status";
import { CodeSample } from "../components/code-sample";
import { Card, EmptyState, Loaded, LoadError, PageHeader } from "../components/layout";
import { ChangeSinceMark } from "../components/mark";
import { compareAverage, compareRate, MarkComparison } from "../components/mark-comparison";
import { RangePicker, useRange } from "../components/range-picker";
import { GroupName, Meter, MissingNodes, Name, type Tone } from "../components/values";
import { syncClock } from "../lib/clock";
import {
  formatBytes,
  formatCount,
  formatLatency,
  formatPercent,
  formatRate,
  formatSeconds,
  plural,
  sum,
} from "../lib/format";
import { groupLink, queueLink } from "../lib/navigation";
import { link } from "../lib/router";
import { bucketRate, toSeries } from "../lib/time-series";

type Totals = ResponseOf<"getOverview">;
type ActivityBucket = { timestamp: string; pushMessages: number; ackMessages: number; dlqCount: number };

const activityPath = apiPath(["analytics", "worker-metrics"]);
const maxAlerts = 3;
const maxRanked = 5;
const noSeries = { times: [], values: [[], []] };

const comparisons = [
  compareAverage("Pushed", "pushPerSecond", formatRate),
  compareAverage("Acked", "ackPerSecond", formatRate),
  compareRate("Dead-lettered", "dlqCount"),
  compareAverage("Time in queue", "avgLagMs", formatLatency),
];

/** The rates of the last seconds if the topology is complete, otherwise those of the last minute. */
function currentThroughput(totals: Totals, topology: Topology | undefined) {
  if (!topology || topology.truncated)
    return [totals.throughput.ingestedPerSecond, totals.throughput.processedPerSecond];
  return [
    sum(topology.queues, queue => queue.pushedPerSecond),
    sum(topology.groups, group => group.ackedPerSecond),
  ];
}

function Charts({ totals, topology }: { totals: Totals; topology: Topology | undefined }) {
  const range = useRange();
  const activityResult = useHistory<ResponseOf<"getWorkerMetrics">>(activityPath, range);
  const latencyResult = useHistory<ResponseOf<"getCommitLatency">>(
    apiPath(["analytics", "commit-latency"]),
    range,
  );
  const backlogResult = useHistory<QueueOps>(apiPath(["analytics", "queue-ops"], { series: false }), range);
  const [activity, latency, backlog] = [activityResult.data, latencyResult.data, backlogResult.data] as const;

  const activityBuckets = ((activity?.timeSeries ?? []) as ActivityBucket[]).map(bucket => ({
    ...bucket,
    bucket: bucket.timestamp,
  }));
  const [pushRate, ackRate] = currentThroughput(totals, topology);
  const latestLatency = latency?.series.slice(-2).findLast(bucket => bucket.commits);
  const { pending, deadLetter } = totals.messages;
  return (
    <>
      <div class="charts four">
        <Chart
          title="Throughput"
          headline={
            <>
              {formatRate(pushRate)} <small>in, {formatRate(ackRate)} out</small>
            </>
          }
          format={formatRate}
          lines={[
            { label: "pushed", colour: "violet" },
            { label: "acked", colour: "teal" },
          ]}
          series={
            activity
              ? toSeries(activity, activityBuckets, [
                  ({ bucket, pushMessages }) => bucketRate(activity, bucket, pushMessages),
                  ({ bucket, ackMessages }) => bucketRate(activity, bucket, ackMessages),
                ])
              : noSeries
          }
        />
        <Chart
          title="Commit latency"
          headline={
            <>
              {formatLatency(latestLatency?.p50Ms)} <small>p99 {formatLatency(latestLatency?.p99Ms)}</small>
            </>
          }
          format={formatLatency}
          lines={[
            { label: "median", colour: "teal" },
            { label: "p99", colour: "amber" },
          ]}
          series={
            latency
              ? toSeries(latency, latency.series, [bucket => bucket.p50Ms, bucket => bucket.p99Ms])
              : noSeries
          }
        />
        <Chart
          title="Backlog"
          sampled
          headline={
            <>
              {formatCount(pending)}
              <ChangeSinceMark name="pending" value={pending} format={formatCount} />{" "}
              <small>{totals.lag.messages > 0 && `oldest ${formatSeconds(totals.lag.seconds)}`}</small>
            </>
          }
          lines={[{ label: "pending", colour: "amber" }]}
          series={
            backlog
              ? toSeries(backlog, backlog.backlog, [bucket => bucket.pending])
              : { times: [], values: [[]] }
          }
        />
        <Chart
          title="Dead letters"
          headline={
            <>
              <a href={link("dead")}>{formatCount(deadLetter)}</a>
              <ChangeSinceMark name="dead letters" value={deadLetter} format={formatCount} />{" "}
              <small>stored</small>
            </>
          }
          lines={[{ label: "new dead letters", colour: "red" }]}
          series={
            activity
              ? toSeries(activity, activityBuckets, [bucket => bucket.dlqCount])
              : { times: [], values: [[]] }
          }
        />
      </div>
      <MissingNodes nodes={activity?.nodesMissing} />
      <LoadError result={activityResult} label="Throughput" />
      <LoadError result={latencyResult} label="Commit latency" />
      <LoadError result={backlogResult} label="Backlog" />
    </>
  );
}

type Ranked = { url: string; name: ComponentChildren; value: number; text: string };

function Ranking({ entries, tone, emptyText }: { entries: Ranked[]; tone: Tone; emptyText: string }) {
  const top = entries.toSorted((a, b) => b.value - a.value).slice(0, maxRanked);
  if (!top.length) return <p class="card-empty">{emptyText}</p>;
  return (
    <ol class="ranking">
      {top.map(({ url, name, value, text }) => (
        <li key={url}>
          <a href={url}>
            <span>{name}</span>
            <b>{text}</b>
            <Meter fraction={value / top[0].value} tone={tone} />
          </a>
        </li>
      ))}
    </ol>
  );
}

const busiestQueues = ({ queues }: Topology): Ranked[] =>
  queues
    .filter(queue => queue.pushedPerSecond > 0)
    .map(({ name, pushedPerSecond }) => ({
      url: queueLink(name),
      name: <Name value={name} />,
      value: pushedPerSecond,
      text: formatRate(pushedPerSecond),
    }));

const delayedGroups = ({ groups }: Topology): Ranked[] =>
  groups
    .filter(group => group.lag > 0 && group.lagSeconds >= 1)
    .map(({ queue, group, lag, lagSeconds }) => ({
      url: groupLink(group, queue),
      name: (
        <>
          <Name value={queue} />{" "}
          <span class="muted">
            <GroupName value={group} />, lag {formatCount(lag)}
          </span>
        </>
      ),
      value: lagSeconds,
      text: formatSeconds(lagSeconds),
    }));

const GettingStarted = () => (
  <EmptyState icon="crown" title="Welcome to Queen">
    <p>This broker has no queues yet. Push a message from here, or from your own code.</p>
    <CodeSample topic="push" />
  </EmptyState>
);

export function OverviewPage() {
  const totals = usePoll<Totals>(apiPath(["resources", "overview"]), {
    intervalMs: 5000,
    primary: true,
    onData: ({ timestamp }, requestedAt) => syncClock(timestamp, requestedAt),
  });
  const alerts = useAlerts(10_000);
  const cluster = useCluster(10_000);
  const topology = useTopology(5000);
  const isEmpty = totals.data?.queues === 0;
  usePageActions([pushMessage(), createQueue()]);
  return (
    <>
      <PageHeader
        title="Overview"
        status={cluster.data && <ClusterStatus cluster={cluster.data} />}
        summary={
          totals.data &&
          `${plural(totals.data.queues, "queue")} · ${plural(totals.data.partitions, "partition")} · ${plural(totals.data.messages.total, "message")}`
        }
      >
        {!isEmpty && <RangePicker />}
        <ActionButton action={createQueue()} />
        <ActionButton action={pushMessage()} primary />
      </PageHeader>
      <Loaded result={totals} label="Totals">
        {data => (isEmpty ? <GettingStarted /> : <Charts totals={data} topology={topology.data} />)}
      </Loaded>
      <MarkComparison path={activityPath} comparisons={comparisons} />
      <div class="columns">
        <Card
          title="Alerts"
          flush
          aside={
            <a href={link("alerts")}>
              {alerts.data?.total ? `All alerts (${formatCount(alerts.data.total)})` : "History"}
            </a>
          }
        >
          <Loaded result={alerts} label="Alerts">
            {data =>
              data.needs.length ? (
                <AlertList alerts={data.needs.slice(0, maxAlerts)} compact />
              ) : (
                <NoAlerts alerts={data} />
              )
            }
          </Loaded>
        </Card>
        <Card title="Nodes" flush aside={<a href={link("cluster")}>Cluster</a>}>
          <Loaded result={cluster} label="Nodes">
            {({ members }) => (
              <ul class="node-list">
                {members.map(node => (
                  <li>
                    <b>Node {node.nodeId}</b>
                    <NodeRole node={node} />
                    {node.host && (
                      <span class="muted">
                        CPU {formatPercent(node.host.cpuPct)} · {formatBytes(node.host.rssBytes)} · disk{" "}
                        {formatPercent(node.host.disk.usedPct)}
                      </span>
                    )}
                  </li>
                ))}
              </ul>
            )}
          </Loaded>
        </Card>
        {!isEmpty && (
          <>
            <Card title="Busiest queues" flush aside={<a href={link("pipeline")}>Pipeline</a>}>
              <Loaded result={topology} label="Busiest queues">
                {data => (
                  <Ranking
                    entries={busiestQueues(data)}
                    tone="accent"
                    emptyText={`No pushes in the last ${data.windowSeconds} seconds.`}
                  />
                )}
              </Loaded>
            </Card>
            <Card title="Most delayed queues" flush aside={<a href={link("groups")}>Consumer groups</a>}>
              <Loaded result={topology} label="Delayed queues">
                {data => (
                  <Ranking
                    entries={delayedGroups(data)}
                    tone="warning"
                    emptyText="No consumer group is delayed."
                  />
                )}
              </Loaded>
            </Card>
          </>
        )}
      </div>
      {topology.data?.truncated && (
        <p class="muted">The rankings cover only some of the queues, because there are too many.</p>
      )}
    </>
  );
}
