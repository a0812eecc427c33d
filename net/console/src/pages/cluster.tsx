// The nodes and whether each is safe to stop, the Raft groups, and recent problem transactions.
import { usePageActions, type Action } from "../actions/action";
import { addNode, createBackup, promoteNode, removeNode, transferLeadership } from "../actions/cluster";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import { useCluster } from "../api/queries";
import type { Cluster, Node, RaftGroup, ResponseOf } from "../api/types";
import { ActionButton } from "../components/action-dialog";
import { nodeHealth } from "../components/banners";
import { ClusterStatus, NodeRole } from "../components/cluster-status";
import { openDetails } from "../components/details-dialog";
import { JsonView } from "../components/json-view";
import { Card, Loaded, PageHeader } from "../components/layout";
import { Table, type Column } from "../components/table";
import { Badge, Time } from "../components/values";
import { formatBytes, formatCount, formatLatency, formatPercent, formatSeconds } from "../lib/format";
import { canStop } from "../lib/quorum";
import { useStore } from "../lib/store";
import { display } from "../lib/text";

type Transaction = ResponseOf<"listRecentTransactions">["transactions"][number];

function StopSafety({ node, cluster }: { node: Node; cluster: Cluster }) {
  const { safe, reason } = canStop(node, cluster);
  return (
    <span title={reason}>
      <Badge tone={safe ? "ok" : "critical"}>{safe ? "Yes" : "No"}</Badge> {reason}
    </span>
  );
}

function DiskUsage({ node }: { node: Node }) {
  if (!node.host) return <>–</>;
  const { usedPct, highPct } = node.host.disk;
  return (
    <span
      class={usedPct >= highPct - 10 ? "text-critical" : undefined}
      title={`Pushes are rejected at ${formatPercent(highPct)}.`}
    >
      {formatPercent(usedPct)}
    </span>
  );
}

const nodeColumns = (cluster: Cluster): Column<Node>[] => [
  {
    key: "node",
    title: "Node",
    priority: "essential",
    minWidth: 56,
    grow: 0,
    value: node => node.nodeId,
    cell: node => <b>Node {node.nodeId}</b>,
  },
  {
    key: "host",
    title: "Host",
    priority: "optional",
    minWidth: 96,
    value: node => node.hostname,
    cell: node => display(node.hostname),
  },
  {
    key: "role",
    title: "Role",
    minWidth: 92,
    grow: 0,
    value: node => node.state,
    cell: node => <NodeRole node={node} />,
  },
  {
    key: "stop",
    title: "Safe to stop",
    priority: "essential",
    minWidth: 230,
    grow: 3,
    cell: node => <StopSafety node={node} cluster={cluster} />,
  },
  {
    key: "behind",
    title: "Log lag",
    hint: "Log entries that the node lacks.",
    minWidth: 64,
    value: node => node.lagEntries,
    format: formatCount,
  },
  { key: "cpu", title: "CPU", minWidth: 44, value: node => node.host?.cpuPct, format: formatPercent },
  { key: "memory", title: "Memory", minWidth: 60, value: node => node.host?.rssBytes, format: formatBytes },
  {
    key: "disk",
    title: "Disk",
    numeric: true,
    minWidth: 44,
    value: node => node.host?.disk.usedPct,
    cell: node => <DiskUsage node={node} />,
  },
  {
    key: "up",
    title: "Uptime",
    priority: "optional",
    numeric: true,
    minWidth: 80,
    value: node => node.uptimeSeconds,
    cell: node => formatSeconds(node.uptimeSeconds),
  },
  {
    key: "version",
    title: "Version",
    priority: "optional",
    minWidth: 64,
    grow: 0,
    value: node => node.version,
  },
];

const raftGroupColumns: Column<RaftGroup>[] = [
  { key: "group", title: "Group", priority: "essential", minWidth: 60, grow: 1, value: group => group.group },
  {
    key: "leader",
    title: "Leader",
    priority: "essential",
    minWidth: 70,
    grow: 1,
    value: group => group.leader,
    cell: group => (group.leader ? `Node ${group.leader}` : "–"),
  },
  { key: "role", title: "Role here", minWidth: 80, grow: 1, value: group => group.role },
  { key: "term", title: "Term", numeric: true, minWidth: 48, value: group => group.term },
  { key: "committed", title: "Committed index", value: group => group.committedIndex, format: formatCount },
  { key: "applied", title: "Applied index", value: group => group.appliedIndex, format: formatCount },
  {
    key: "durable",
    title: "Durable index",
    priority: "optional",
    value: group => group.durableIndex,
    format: formatCount,
  },
  {
    key: "tenants",
    title: "Tenants",
    priority: "optional",
    value: group => group.tenants.length,
    format: formatCount,
  },
];

const transactionColumns: Column<Transaction>[] = [
  {
    key: "at",
    title: "Time",
    priority: "essential",
    minWidth: 108,
    grow: 0,
    value: row => row.at,
    cell: row => <Time value={row.at} />,
  },
  {
    key: "verdict",
    title: "Result",
    priority: "essential",
    minWidth: 72,
    grow: 0,
    value: row => row.verdict,
    cell: row =>
      row.verdict === "refused" ? <Badge tone="critical">aborted</Badge> : <Badge tone="warning">slow</Badge>,
  },
  { key: "kind", title: "Request", minWidth: 100, grow: 0, value: row => row.kind },
  {
    key: "participants",
    title: "Participants",
    hint: "The partitions, leases, KV and timer actors that voted.",
    priority: "optional",
    value: row => row.participants,
    format: formatCount,
  },
  { key: "reason", title: "Reason", value: row => row.reason },
  { key: "error", title: "Error", grow: 5, value: row => row.error, cell: row => display(row.error, 200) },
  {
    key: "took",
    title: "Duration",
    priority: "essential",
    value: row => row.tookUs / 1000,
    format: formatLatency,
  },
];

function nodeActions(node: Node, cluster: Cluster, raftGroups: RaftGroup[] | undefined): Action[] {
  if (cluster.members.length < 2) return [];
  const led = (raftGroups ?? []).filter(group => group.leader === node.nodeId).map(group => group.group);
  if (!led.length && node.state === "leader") led.push(0);
  return [
    ...(led.length ? [transferLeadership(node, cluster, led)] : []),
    ...(node.role === "learner" ? [promoteNode(node)] : []),
    removeNode(node, cluster),
  ];
}

const openNode = (node: Node, cluster: Cluster, actions: Action[]) =>
  openDetails({
    title: `Node ${node.nodeId}`,
    properties: [
      ["Host", display(node.hostname)],
      ["Role", <NodeRole node={node} />],
      ["Safe to stop", <StopSafety node={node} cluster={cluster} />],
      ["Version", node.version],
      ["Uptime", formatSeconds(node.uptimeSeconds)],
      ["HTTP address", node.httpAddr || undefined],
      ["Raft address", node.raftAddr || undefined],
      [
        "Memory",
        node.host && `${formatBytes(node.host.rssBytes)} of ${formatBytes(node.host.memLimitBytes)}`,
      ],
      [
        "Disk",
        node.host && `${formatBytes(node.host.disk.usedBytes)} of ${formatBytes(node.host.disk.totalBytes)}`,
      ],
      ["Error", node.error ?? "none"],
    ],
    actions,
  });

const openAsJson = (title: string) => (row: unknown) =>
  openDetails({ title, content: <JsonView value={row} label={title} /> });

export function ClusterPage() {
  const result = useCluster(5000, true);
  const raftGroups = usePoll<ResponseOf<"inspectGroups">>(apiPath(["admin", "groups"]), {
    intervalMs: 10_000,
  });
  const recent = usePoll<ResponseOf<"listRecentTransactions">>(apiPath(["admin", "transactions", "recent"]), {
    intervalMs: 15_000,
  });
  const health = useStore(nodeHealth);
  const actions = [createBackup(), ...(result.data ? [addNode(result.data)] : [])];
  usePageActions(actions);
  const thisNode = health ? `node ${health.raft.node}` : "this node";
  return (
    <>
      <PageHeader
        title="Cluster"
        status={result.data && <ClusterStatus cluster={result.data} />}
        summary={
          health &&
          `Connected to ${thisNode} · version ${health.version} · format level ${health.raft.clusterVersion}`
        }
      >
        {actions.map(action => (
          <ActionButton action={action} />
        ))}
      </PageHeader>
      <Card title="Nodes" flush>
        <Loaded result={result} label="Nodes">
          {cluster => (
            <Table
              label="Nodes"
              rows={cluster.members}
              columns={nodeColumns(cluster)}
              rowId={node => String(node.nodeId)}
              onOpen={node => openNode(node, cluster, nodeActions(node, cluster, raftGroups.data?.groups))}
              actions={node => nodeActions(node, cluster, raftGroups.data?.groups)}
              defaultSort="node"
            />
          )}
        </Loaded>
      </Card>
      <Card title={`Raft groups on ${thisNode}`} flush>
        <Loaded result={raftGroups} label="Raft groups">
          {({ groups }) => (
            <Table
              label="Raft groups"
              sortParam="raft"
              rows={groups}
              columns={raftGroupColumns}
              rowId={group => String(group.group)}
              onOpen={openAsJson("Raft group")}
            />
          )}
        </Loaded>
      </Card>
      <Card title={`Aborted and slow transactions on ${thisNode}`} flush>
        <Loaded result={recent} label="Transactions">
          {({ transactions }) =>
            transactions.length ? (
              <Table
                label="Transactions"
                sortParam="tx"
                rows={transactions}
                columns={transactionColumns}
                rowId={row => `${row.requestId} ${row.at}`}
                onOpen={openAsJson("Transaction")}
              />
            ) : (
              <p class="card-empty">
                None since this node started. Transactions are recorded by the node that leads.
              </p>
            )
          }
        </Loaded>
      </Card>
    </>
  );
}
