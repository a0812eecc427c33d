// All queues, by default those with the largest backlog first.
import { useMemo } from "preact/hooks";
import { usePageActions } from "../actions/action";
import { pushMessage } from "../actions/messages";
import { createQueue, deleteQueue, purgeQueue } from "../actions/queues";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import { groupsPath } from "../api/queries";
import type { Group, Queue, QueueList, ResponseOf } from "../api/types";
import { queueListPath } from "../boot-state";
import { ActionButton } from "../components/action-dialog";
import { CodeSample } from "../components/code-sample";
import { nameColumn } from "../components/columns";
import { EmptyState, FilterInput, Loaded, LoadError, PageHeader } from "../components/layout";
import { useMark } from "../components/mark";
import { percentUsed, SizeLimitUsage } from "../components/size-limit";
import { Table, type Column } from "../components/table";
import { ErrorCount, MissingNodes } from "../components/values";
import {
  formatBytes,
  formatChange,
  formatCount,
  formatRate,
  formatSeconds,
  isKnown,
  plural,
  sum,
  toMillis,
} from "../lib/format";
import { glossary } from "../lib/glossary";
import { queueLink } from "../lib/navigation";
import { parseQueueFilter, type NumericColumns } from "../lib/queue-filter";
import { setParams, useRoute } from "../lib/router";
import { display } from "../lib/text";

type Workload = ResponseOf<"getWorkload">;

// These keep their identity, so that a list sorted by them is not sorted again when other data arrives.
const nameOf = (queue: Queue) => queue.name;
const pendingOf = (queue: Queue) => queue.pending;
const noQueues: Queue[] = [];

function summarizeGroups(groups: Group[]) {
  const byQueue = new Map<string, { count: number; oldestSeconds: number }>();
  for (const group of groups) {
    const { count, oldestSeconds } = byQueue.get(group.queueName) ?? { count: 0, oldestSeconds: 0 };
    byQueue.set(group.queueName, {
      count: count + 1,
      oldestSeconds: Math.max(oldestSeconds, group.totalLag ? group.maxTimeLag : 0),
    });
  }
  return byQueue;
}

/** The broker's largest page. */
const maxPageSize = 1000;

/** The size limits by queue. The main list omits options, so they are read only for queues with a count. */
function useSizeLimits(queues: Queue[]) {
  const count = useMemo(() => queues.filter(queue => isKnown(queue.storedBytes)).length, [queues]);
  const path = apiPath(["resources", "queues"], {
    fields: "name,options",
    ...(count <= maxPageSize && { sort: "storedBytes", order: "desc", limit: count }),
  });
  const { data } = usePoll<QueueList>(count ? path : null, { intervalMs: 60_000 });
  return useMemo(
    () =>
      count ? new Map(data?.queues.map(queue => [queue.name, queue.options.maxStoredBytes])) : undefined,
    [count, data],
  );
}

function storedColumn(limits: Map<string, number>): Column<Queue> {
  return {
    key: "stored",
    title: "Stored",
    hint: "The share of its size limit that a queue uses.",
    numeric: true,
    minWidth: 112,
    value: ({ name, storedBytes }) =>
      limits.get(name) && isKnown(storedBytes) ? percentUsed(storedBytes, limits.get(name)!) : null,
    cell: ({ name, storedBytes }) =>
      limits.get(name) ? (
        <SizeLimitUsage storedBytes={storedBytes} limit={limits.get(name)!} />
      ) : (
        formatBytes(storedBytes)
      ),
  };
}

function buildColumns(
  groups: Group[] | undefined,
  workload: Workload | undefined,
  baseline: Queue[],
  sizeLimits: Map<string, number> | undefined,
): Column<Queue>[] {
  const groupSummaries = groups && summarizeGroups(groups);
  const counters = new Map(workload?.rows.map(row => [row.key, row.window]));
  const seconds = Math.max(1, (toMillis(workload?.timeRange.to) - toMillis(workload?.timeRange.from)) / 1000);
  const rateOf = (counter: string) => (queue: Queue) =>
    workload && (counters.get(queue.name)?.[counter] ?? 0) / seconds;
  const pendingBefore = new Map(baseline.map(queue => [queue.name, queue.pending]));
  return [
    nameColumn("name", "Queue", nameOf, { priority: "essential", minWidth: 150, grow: 4 }),
    {
      key: "pending",
      title: "Pending",
      hint: glossary.pending,
      priority: "essential",
      value: pendingOf,
      format: formatCount,
    },
    {
      key: "changed",
      title: "Change",
      hint: "The change of Pending since the mark, or since the page was opened.",
      priority: "optional",
      value: queue => queue.pending - (pendingBefore.get(queue.name) ?? 0),
      numeric: true,
      cell: queue => formatChange(queue.pending - (pendingBefore.get(queue.name) ?? 0)),
    },
    {
      key: "oldest",
      title: "Oldest",
      hint: "The age of the oldest message that a consumer group has not consumed.",
      value: queue => groupSummaries?.get(queue.name)?.oldestSeconds || null,
      format: formatSeconds,
    },
    {
      key: "in",
      title: "Pushed",
      hint: "Over the last one to two minutes.",
      value: rateOf("pushMessages"),
      format: formatRate,
    },
    {
      key: "out",
      title: "Acked",
      hint: "Over the last one to two minutes.",
      value: rateOf("ackSuccess"),
      format: formatRate,
    },
    {
      key: "processing",
      title: "Processing",
      hint: glossary.processing,
      priority: "optional",
      value: queue => queue.processing,
      format: formatCount,
    },
    {
      key: "dead",
      title: "Dead letters",
      value: queue => queue.deadLetter,
      format: formatCount,
      cell: queue => <ErrorCount value={queue.deadLetter} />,
    },
    ...(sizeLimits ? [storedColumn(sizeLimits)] : []),
    {
      key: "groups",
      title: "Groups",
      minWidth: 56,
      value: queue => groupSummaries && (groupSummaries.get(queue.name)?.count ?? 0),
      format: formatCount,
    },
    { key: "partitions", title: "Partitions", value: queue => queue.partitions, format: formatCount },
  ];
}

export function QueuesPage() {
  const filterText = useRoute().get("q");
  const needsLabels = /(namespace|task):/i.test(filterText);
  const result = usePoll<QueueList>(needsLabels ? `${queueListPath},namespace,task` : queueListPath, {
    intervalMs: 5000,
    primary: true,
  });
  const groups = usePoll<Group[]>(groupsPath, { intervalMs: 15_000 });
  const workload = usePoll<Workload>(
    apiPath(["analytics", "workload"], { groupBy: "queue", series: false }),
    {
      intervalMs: 30_000,
      range: { lastSeconds: 60, wholeMinutes: true },
    },
  );
  usePageActions([createQueue()]);

  const queues = result.data?.queues ?? noQueues;
  const baseline = useMemo(() => queues, [queues === noQueues, useMark()]);
  const sizeLimits = useSizeLimits(queues);
  const columns = useMemo(
    () => buildColumns(groups.data, workload.data, baseline, sizeLimits),
    [groups.data, workload.data, baseline, sizeLimits],
  );
  const matching = useMemo(() => {
    const numeric = Object.fromEntries(
      columns.slice(1).map(column => [column.key, column.value]),
    ) as NumericColumns;
    return filterText ? queues.filter(parseQueueFilter(filterText, numeric)) : queues;
  }, [queues, filterText, filterText && columns]);
  const totalBytes = useMemo(() => sum(queues, queue => queue.retainedBytes), [queues]);

  return (
    <>
      <PageHeader
        title="Queues"
        status={<MissingNodes nodes={workload.data?.nodesMissing} />}
        summary={
          result.data &&
          `${matching.length === queues.length ? "" : `${formatCount(matching.length)} of `}${plural(queues.length, "queue")} · ${formatBytes(totalBytes)}`
        }
      >
        <FilterInput label="Filter queues" placeholder="Name, namespace:shop, dead>0" live />
        <ActionButton action={createQueue()} primary />
      </PageHeader>
      <LoadError result={workload} label="Rates" />
      <Loaded result={result} label="Queues">
        {() => {
          if (!queues.length)
            return (
              <EmptyState icon="queue" title="No queues yet">
                <p>Create one above, or push a message: the first push creates its queue.</p>
                <CodeSample topic="push" />
              </EmptyState>
            );
          if (!matching.length)
            return (
              <EmptyState title={`No queue matches “${display(filterText, 60)}”`}>
                <button onClick={() => setParams({ q: null })}>Clear filter</button>
              </EmptyState>
            );
          return (
            <Table
              label="Queues"
              rows={matching}
              columns={columns}
              rowId={nameOf}
              rowLink={queue => queueLink(queue.name)}
              actions={({ name }) => [pushMessage({ queue: name }), purgeQueue(name), deleteQueue(name)]}
              defaultSort="-pending"
            />
          );
        }}
      </Loaded>
    </>
  );
}
