// The first tab of a queue: a diagnosis if it needs one, its consumer groups, and its history.
import { groupActions } from "../actions/groups";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import {
  explainPath,
  flowPath,
  groupBacklog,
  groupsPath,
  isLagAlert,
  lagExplanation,
  useAlerts,
  useHistory,
} from "../api/queries";
import type { Alerts, Depth, Flow, Group, GroupOps, PartitionBacklog, Queue, QueueOps } from "../api/types";
import { Chart } from "../components/chart";
import { groupLagColumns, groupNameColumn } from "../components/columns";
import { Callout, Card, Loaded } from "../components/layout";
import { compareAverage, compareRate, MarkComparison } from "../components/mark-comparison";
import { RangePicker, useRange } from "../components/range-picker";
import { Table, type Column } from "../components/table";
import { MissingNodes, Sparkline } from "../components/values";
import { now } from "../lib/clock";
import { describeCause, describeGroup, describeScaling, describeTrend, isHealthy } from "../lib/diagnosis";
import { describeThrottling } from "../lib/flow-policy";
import { formatCount, formatLatency, formatRate } from "../lib/format";
import { groupLink } from "../lib/navigation";
import { display, displayGroup } from "../lib/text";
import { bucketRate, toSeries } from "../lib/time-series";

/** With more groups than this, the table sends no requests per group. */
const maxDetailedGroups = 12;

const comparisons = [
  compareAverage("Pushed", "pushPerSecond", formatRate),
  compareAverage("Acked", "ackPerSecond", formatRate),
  compareRate("Failed", "ackFailed"),
  compareAverage("Average time in queue", "avgLagMs", formatLatency),
  compareAverage("Longest time in queue", "maxLagMs", formatLatency),
];

function Diagnosis(props: {
  queue: Queue;
  groups: Group[];
  ops: QueueOps | undefined;
  alerts: Alerts | undefined;
}) {
  const { queue, groups, ops } = props;
  const oldestSeconds = Math.max(0, ...groups.map(group => (group.totalLag ? group.maxTimeLag : 0)));
  const alert = props.alerts?.needs.find(other => isLagAlert(other, queue.name));
  const needsDiagnosis = groups.length > 0 && !isHealthy(queue.pending, oldestSeconds, ops);
  const depth = usePoll<Depth>(
    needsDiagnosis ? apiPath(["resources", "queues", queue.name, "depth"]) : null,
    { intervalMs: 30_000 },
  );
  const slowest = groups.toSorted((a, b) => b.totalLag - a.totalLag).at(0);
  const flow = usePoll<Flow>(needsDiagnosis ? flowPath(queue.name, slowest!.name) : null, {
    intervalMs: 30_000,
  }).data;
  if (!needsDiagnosis) return null;
  // The broker's own finding is more reliable than an inference from its counters.
  const trend = describeTrend(queue.pending, ops);
  const sentences = alert
    ? [`${displayGroup(alert.group!, 60)}: ${display(alert.why)}`, trend]
    : // The depth counts partitions as ready that a flow policy may hold back.
      [
        describeCause(ops, depth.data?.processing),
        trend,
        flow?.flow ? describeThrottling(flow) : describeScaling(depth.data),
      ];
  const text = sentences.filter(Boolean).join(" ");
  return text ? <Callout tone="warning">{text}</Callout> : null;
}

function LagReason({ group }: { group: Group }) {
  const { data, error } = usePoll<PartitionBacklog[]>(explainPath(group.queueName, group.name), {
    intervalMs: 30_000,
    load: signal => groupBacklog(group.queueName, group.name, undefined, signal),
  });
  const text = data ? describeGroup(data, now()) : error ? "–" : "…";
  return <span title={text}>{text}</span>;
}

function LagSparkline({ group }: { group: Group }) {
  const path = apiPath(["analytics", "group-ops"], { queue: group.queueName, group: group.name });
  const buckets = usePoll<GroupOps>(path, { intervalMs: 60_000 }).data?.series ?? [];
  const lags = buckets.slice(-21, -1).map(bucket => bucket.lag);
  return (
    <Sparkline values={lags} label={`Lag from ${formatCount(lags[0])} to ${formatCount(lags.at(-1))}`} />
  );
}

function GroupTable({ groups, alerts }: { groups: Group[]; alerts: Alerts | undefined }) {
  const detailed = groups.length <= maxDetailedGroups;
  const trendColumn: Column<Group> = {
    key: "trend",
    title: "Lag, 20 min",
    priority: "optional",
    minWidth: 80,
    grow: 0,
    cell: group => <LagSparkline group={group} />,
  };
  const reasonColumn: Column<Group> = {
    key: "why",
    title: "Reason",
    minWidth: 220,
    grow: 6,
    cell: group => {
      if (!group.totalLag) return <span class="muted">Up to date</span>;
      const explanation = lagExplanation(alerts, group.name, group.queueName);
      return explanation ? display(explanation) : detailed && <LagReason group={group} />;
    },
  };
  return (
    <Table
      label="Consumer groups"
      sortParam="groups"
      rows={groups}
      columns={[
        groupNameColumn<Group>(group => group.name, { priority: "essential" }),
        ...groupLagColumns,
        ...(detailed ? [trendColumn] : []),
        reasonColumn,
      ]}
      rowId={group => group.name}
      rowLink={group => groupLink(group.name, group.queueName)}
      actions={groupActions}
      defaultSort="-lag"
    />
  );
}

const Charts = ({ ops }: { ops: QueueOps }) => (
  <div class="charts">
    <Chart
      title="Throughput"
      format={formatRate}
      lines={[
        { label: "pushed", colour: "violet" },
        { label: "acked", colour: "teal" },
      ]}
      series={toSeries(ops, ops.series, [
        ({ bucket, pushMessages }) => bucketRate(ops, bucket, pushMessages),
        ({ bucket, ackSuccess }) => bucketRate(ops, bucket, ackSuccess),
      ])}
    />
    <Chart
      title="Backlog"
      sampled
      lines={[{ label: "pending", colour: "amber" }]}
      series={toSeries(ops, ops.backlog, [bucket => bucket.pending])}
    />
    <Chart
      title="Time in queue"
      format={formatLatency}
      lines={[
        { label: "average", colour: "teal" },
        { label: "longest", colour: "amber" },
      ]}
      series={toSeries(ops, ops.series, [bucket => bucket.avgLagMs, bucket => bucket.maxLagMs])}
    />
  </div>
);

export function QueueOverview({ queue }: { queue: Queue }) {
  const opsPath = apiPath(["analytics", "queue-ops"], { queue: queue.name });
  const range = useRange();
  const ops = useHistory<QueueOps>(opsPath, range);
  const allGroups = usePoll<Group[]>(groupsPath, { intervalMs: 5000 });
  const alerts = useAlerts(30_000).data;
  const groups = allGroups.data?.filter(group => group.queueName === queue.name) ?? [];
  return (
    <>
      {/* A range that ends in the past says nothing about the current backlog. */}
      <Diagnosis
        queue={queue}
        groups={groups}
        ops={"lastSeconds" in range ? ops.data : undefined}
        alerts={alerts}
      />
      <Card title="Consumer groups" flush>
        <Loaded result={allGroups} label="Consumer groups">
          {() =>
            groups.length ? (
              <GroupTable groups={groups} alerts={alerts} />
            ) : (
              <p class="card-empty">No consumer group reads this queue yet.</p>
            )
          }
        </Loaded>
      </Card>
      <MarkComparison path={opsPath} comparisons={comparisons} />
      <div class="section-header">
        <h2>History</h2>
        <MissingNodes nodes={ops.data?.nodesMissing} />
        <RangePicker />
      </div>
      <Loaded result={ops} label="History">
        {data => <Charts ops={data} />}
      </Loaded>
    </>
  );
}
