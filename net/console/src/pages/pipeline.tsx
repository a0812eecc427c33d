// The application's pipeline, which the broker derives from the transactions that it commits.
import { alertLink } from "../actions/alerts";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import { isLagAlert, useAlerts, useTopology } from "../api/queries";
import type { ResponseOf, Topology, TopologyGroup } from "../api/types";
import { CodeSample } from "../components/code-sample";
import { groupNameColumn, nameColumn } from "../components/columns";
import { Callout, Card, EmptyState, FilterSelect, Loaded, LoadError, PageHeader } from "../components/layout";
import { PipelineGraph } from "../components/pipeline-graph";
import { Table, type Column } from "../components/table";
import { ErrorCount, GroupName, MissingNodes, Name } from "../components/values";
import { formatCount, formatRate, formatSeconds, plural } from "../lib/format";
import { glossary } from "../lib/glossary";
import { groupLink } from "../lib/navigation";
import { groupId } from "../lib/pipeline-layout";
import { link, useRoute } from "../lib/router";
import { display } from "../lib/text";

// A larger graph is unreadable, and its layout would block the page.
const maxDrawnQueues = 250;
const maxDrawnEdges = 500;

const stageColumns: Column<TopologyGroup>[] = [
  groupNameColumn(stage => stage.group, { priority: "essential" }),
  nameColumn("queue", "Reads from", stage => stage.queue),
  { key: "workers", title: "Workers", value: stage => stage.workers, format: formatCount },
  {
    key: "acked",
    title: "Acked",
    priority: "essential",
    value: stage => stage.ackedPerSecond,
    format: formatRate,
  },
  {
    key: "failed",
    title: "Failed",
    priority: "optional",
    value: stage => stage.failedPerSecond,
    format: formatRate,
  },
  {
    key: "lag",
    title: "Lag",
    hint: glossary.lag,
    priority: "essential",
    value: stage => stage.lag,
    format: formatCount,
  },
  {
    key: "oldest",
    title: "Oldest",
    value: stage => (stage.lag ? stage.lagSeconds : null),
    format: formatSeconds,
  },
  {
    key: "dead",
    title: "Dead letters",
    value: stage => stage.deadLetters,
    format: formatCount,
    cell: stage => <ErrorCount value={stage.deadLetters} />,
  },
];

/** A group whose rates are fine can still be stuck in one partition, which only the alerts show. */
function AlertNotice({ groups }: { groups: TopologyGroup[] }) {
  const alerts = useAlerts(5000);
  if (!alerts.data || alerts.error) return <LoadError result={alerts} label="Alerts" />;
  const { needs, total, complete } = alerts.data;
  const [first, ...others] = needs.filter(alert =>
    groups.some(({ queue, group }) => alert.group === group && isLagAlert(alert, queue)),
  );
  if (first)
    return (
      <Callout tone="warning">
        <b>
          <a href={alertLink(first)}>{display(first.title)}</a>.
        </b>{" "}
        {display(first.why)}{" "}
        {others.length > 0 && <a href={link("alerts")}>{plural(others.length, "more alert")}</a>}
      </Callout>
    );
  return complete && total === needs.length ? (
    <Callout tone="ok">No bottleneck: every consumer group keeps up with its queue.</Callout>
  ) : (
    <Callout tone="info">No bottleneck found, but the alerts do not cover every partition.</Callout>
  );
}

function BottleneckNotice({ topology: { bottleneck, groups } }: { topology: Topology }) {
  if (!groups.length) return <Callout tone="info">No consumer group reads these queues yet.</Callout>;
  if (!bottleneck) return <AlertNotice groups={groups} />;
  return (
    <Callout tone="warning">
      <b>
        Bottleneck:{" "}
        <a href={groupLink(bottleneck.group, bottleneck.queue)}>
          <GroupName value={bottleneck.group} /> in <Name value={bottleneck.queue} />
        </a>
        .
      </b>{" "}
      {display(bottleneck.message)}
    </Callout>
  );
}

function Pipeline({ topology }: { topology: Topology }) {
  const { queues, groups, edges } = topology;
  if (!queues.length)
    return (
      <EmptyState icon="pipeline" title="No pipeline yet">
        <p>When a worker acks a message and pushes its results in one transaction, the link appears here.</p>
        <CodeSample topic="consume" />
      </EmptyState>
    );
  return (
    <>
      <BottleneckNotice topology={topology} />
      {topology.truncated && (
        <Callout tone="info">
          The broker returned only part of the topology. Choose a namespace to narrow it down.
        </Callout>
      )}
      {queues.length <= maxDrawnQueues && edges.length <= maxDrawnEdges ? (
        <PipelineGraph topology={topology} />
      ) : (
        <EmptyState icon="pipeline" title="Too large to draw">
          <p>
            Choose a namespace with at most {maxDrawnQueues} queues and {maxDrawnEdges} links.
          </p>
        </EmptyState>
      )}
      {groups.length > 0 && (
        <Card title="Stages" flush>
          <Table
            label="Stages"
            rows={groups}
            columns={stageColumns}
            rowId={stage => groupId(stage.queue, stage.group)}
            rowLink={stage => groupLink(stage.group, stage.queue)}
          />
        </Card>
      )}
    </>
  );
}

export function PipelinePage() {
  const namespace = useRoute().get("namespace");
  const topology = useTopology(2000, namespace, true);
  const listed = usePoll<ResponseOf<"listNamespaces">>(apiPath(["resources", "namespaces"]), {
    intervalMs: 60_000,
  });
  const namespaces = new Set(
    [...(listed.data?.namespaces ?? []).map(row => row.namespace ?? ""), namespace].filter(Boolean),
  );
  const { data } = topology;
  return (
    <>
      <PageHeader
        title="Pipeline"
        status={<MissingNodes nodes={data?.nodesMissing} />}
        summary={
          data &&
          `${plural(data.queues.length, "queue")} and ${plural(data.groups.length, "consumer group")}, linked by the transactions that they commit`
        }
      >
        <FilterSelect
          label="Namespace"
          param="namespace"
          options={[
            ["", "All namespaces"],
            ...[...namespaces].sort().map((name): [string, string] => [name, display(name, 32)]),
          ]}
        />
      </PageHeader>
      <Loaded result={topology} label="Pipeline">
        {loaded => <Pipeline key={namespace} topology={loaded} />}
      </Loaded>
    </>
  );
}
