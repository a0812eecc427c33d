// One consumer group in one queue: its lag, workers, lagging partitions and history.
import { usePageActions } from "../actions/action";
import { groupActions } from "../actions/groups";
import { apiPath } from "../api/client";
import { usePoll, type Polled } from "../api/poll";
import {
  explainPath,
  flowPath,
  groupBacklog,
  groupsPath,
  lagExplanation,
  maxListedPartitions,
  useAlerts,
  useHistory,
} from "../api/queries";
import type { Flow, Group, GroupOps, PartitionBacklog, ResponseOf } from "../api/types";
import { ActionButton } from "../components/action-dialog";
import { Chart } from "../components/chart";
import { nameColumn } from "../components/columns";
import { flowActions, FlowCard } from "../components/flow-card";
import { Callout, Card, EmptyState, Loaded, PageHeader } from "../components/layout";
import { compareAverage, compareRate, MarkComparison } from "../components/mark-comparison";
import { RangePicker, useRange } from "../components/range-picker";
import { Stat, Stats } from "../components/stats";
import { Table, type Column } from "../components/table";
import { Age, GroupName, GroupState, MissingNodes, Name } from "../components/values";
import { WorkerTable } from "../components/worker-table";
import { now } from "../lib/clock";
import { describeGroup, describePartition } from "../lib/diagnosis";
import { formatCount, formatRate, formatSeconds, formatTime } from "../lib/format";
import { glossary } from "../lib/glossary";
import { partitionLink, queueLink } from "../lib/navigation";
import { link, useRoute } from "../lib/router";
import { display } from "../lib/text";
import { bucketRate, toSeries } from "../lib/time-series";

const comparisons = [
  compareRate("Popped", "popMessages"),
  compareRate("Acked", "ackSuccess"),
  compareRate("Failed", "ackFailed"),
  compareRate("Dead-lettered", "deadLetter"),
  compareAverage("Average lag", "lag", formatCount),
];

const backlogColumns: Column<PartitionBacklog>[] = [
  nameColumn("partition", "Partition", row => row.partition, { priority: "essential" }),
  {
    key: "pending",
    title: "Pending",
    priority: "essential",
    grow: 0,
    value: row => row.pending,
    format: formatCount,
  },
  {
    key: "state",
    title: "Reason",
    minWidth: 260,
    grow: 5,
    value: row => row.state,
    cell: row => describePartition(row, now()),
  },
];

const Charts = ({ ops }: { ops: GroupOps }) => (
  <div class="charts">
    <Chart
      title="Throughput"
      format={formatRate}
      lines={[
        { label: "popped", colour: "violet" },
        { label: "acked", colour: "teal" },
      ]}
      series={toSeries(ops, ops.series, [
        ({ bucket, popMessages }) => bucketRate(ops, bucket, popMessages),
        ({ bucket, ackSuccess }) => bucketRate(ops, bucket, ackSuccess),
      ])}
    />
    <Chart
      title="Lag"
      sampled
      lines={[{ label: "messages", colour: "amber" }]}
      series={toSeries(ops, ops.series, [bucket => bucket.lag])}
    />
    <Chart
      title="Failures"
      lines={[
        { label: "failed acks", colour: "red" },
        { label: "dead letters", colour: "violet" },
      ]}
      series={toSeries(ops, ops.series, [bucket => bucket.ackFailed, bucket => bucket.deadLetter])}
    />
  </div>
);

function GroupDetails({ group, flow }: { group: Group; flow: Polled<Flow> }) {
  const { name, queueName: queue } = group;
  const opsPath = apiPath(["analytics", "group-ops"], { queue, group: name });
  const ops = useHistory<GroupOps>(opsPath, useRange());
  const workers = usePoll<ResponseOf<"listWorkers">>(apiPath(["workers"], { queue, group: name }), {
    intervalMs: 5000,
  });
  const backlog = usePoll<PartitionBacklog[]>(explainPath(queue, name), {
    intervalMs: 10_000,
    primary: true,
    load: signal => groupBacklog(queue, name, undefined, signal),
  });
  const explanation = lagExplanation(useAlerts(30_000).data, name, queue);
  return (
    <>
      {explanation && <Callout tone="warning">{display(explanation)}</Callout>}
      <Stats>
        <Stat label="Lag" hint={glossary.lag} value={group.totalLag} />
        <Stat
          label="Oldest message"
          value={group.totalLag ? group.maxTimeLag : null}
          format={formatSeconds}
        />
        <Stat
          label="Lagging partitions"
          value={group.partitionsWithLag}
          detail={`of ${formatCount(Math.max(group.partitionCursors, group.partitionsWithLag))}`}
        />
        <Stat
          label="Subscribed"
          detail={
            group.subscriptionMode === "all"
              ? "from the oldest message"
              : `from ${formatTime(group.subscriptionTimestamp)}`
          }
        >
          <Age value={group.subscriptionCreatedAt} />
        </Stat>
      </Stats>
      {group.filtered && (
        <Callout tone="info">
          The group receives only messages that match <code>{display(group.where, 400)}</code>
        </Callout>
      )}
      {group.conflation && (
        <Callout tone="info">
          Conflation is on: the group receives only the newest message of each partition.
        </Callout>
      )}
      <FlowCard result={flow} />
      <MarkComparison path={opsPath} comparisons={comparisons} />
      <div class="section-header">
        <h2>History</h2>
        <MissingNodes nodes={ops.data?.nodesMissing} />
        <RangePicker />
      </div>
      <Loaded result={ops} label="History">
        {data => <Charts ops={data} />}
      </Loaded>
      <Card title="Workers" flush>
        <Loaded result={workers} label="Workers">
          {list =>
            list.workers.length ? (
              <WorkerTable list={list} singleGroup />
            ) : (
              <p class="card-empty">No worker has polled in the last 10 minutes.</p>
            )
          }
        </Loaded>
      </Card>
      <Card
        title="Backlog by partition"
        flush
        aside={
          (backlog.data?.length ?? 0) > 1 && <span class="muted">{describeGroup(backlog.data!, now())}</span>
        }
      >
        <Loaded result={backlog} label="Backlog">
          {rows =>
            rows.length ? (
              <Table
                label="Partitions"
                rows={rows}
                columns={backlogColumns}
                rowId={row => row.partitionId}
                rowLink={row => partitionLink(queue, row.partition)}
                defaultSort="-pending"
                footnote={
                  rows.length >= maxListedPartitions && `The first ${formatCount(maxListedPartitions)}`
                }
              />
            ) : (
              <p class="card-empty">The group is up to date.</p>
            )
          }
        </Loaded>
      </Card>
    </>
  );
}

export function GroupPage() {
  const route = useRoute();
  const name = route.get("name");
  const result = usePoll<Group[]>(groupsPath, { intervalMs: 5000 });
  const group = result.data?.find(
    other => other.name === name && (!route.has("queue") || other.queueName === route.get("queue")),
  );
  const queue = group?.queueName ?? route.get("queue");
  const actions = group ? groupActions(group) : [];
  const flow = usePoll<Flow>(queue && name ? flowPath(queue, name) : null, { intervalMs: 5000 });
  // A policy can be set before the group's first pop.
  const awaitsFirstPop = !group && !!flow.data?.flow;
  usePageActions(group || awaitsFirstPop ? [...actions, ...flowActions(flow.data)] : []);
  return (
    <>
      <PageHeader
        parents={[
          ["Consumer groups", link("groups")],
          [<Name value={queue} />, queueLink(queue)],
        ]}
        title={<GroupName value={name} />}
        status={group && <GroupState group={group} />}
      >
        {actions.map(action => (
          <ActionButton action={action} />
        ))}
      </PageHeader>
      <Loaded result={result} label="Consumer group">
        {() =>
          group ? (
            <GroupDetails group={group} flow={flow} />
          ) : awaitsFirstPop ? (
            <>
              <Callout tone="info">
                The group has not popped yet. Its flow policy applies from the first pop.
              </Callout>
              <FlowCard result={flow} />
            </>
          ) : (
            <EmptyState title="This consumer group does not exist">
              <a class="button" href={link("groups", { q: name })}>
                Search for a similar name
              </a>
            </EmptyState>
          )
        }
      </Loaded>
    </>
  );
}
