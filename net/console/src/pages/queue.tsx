// One queue: its counts, and tabs for its consumers, partitions, messages and options.
import { usePageActions } from "../actions/action";
import { deleteMatching, replayMatching } from "../actions/dead-letters";
import { limitGroup } from "../actions/flow";
import { consumeMessage, pushMessage } from "../actions/messages";
import { deleteQueue, editOptions, purgeQueue } from "../actions/queues";
import { createTimer } from "../actions/timers";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import { isSizeAlert, maxListedPartitions, useAlerts } from "../api/queries";
import type { Partition, Queue, QueueList, QueueOps, ResponseOf } from "../api/types";
import { ActionButton } from "../components/action-dialog";
import { ActionMenuButton } from "../components/action-menu";
import { nameColumn } from "../components/columns";
import { Callout, Card, EmptyState, FilterInput, Loaded, PageHeader, Toolbar } from "../components/layout";
import { useMark } from "../components/mark";
import { MessageBrowser } from "../components/message-browser";
import { SizeLimitUsage } from "../components/size-limit";
import { Stat, Stats } from "../components/stats";
import { Table, type Column } from "../components/table";
import { Age, Badge, Name } from "../components/values";
import { formatBytes, formatChange, formatCount, formatSeconds, isKnown, plural } from "../lib/format";
import { glossary } from "../lib/glossary";
import { partitionLink, queueLink } from "../lib/navigation";
import { defaultOf, formatOption, queueOptions, type OptionValues } from "../lib/queue-options";
import { link, useRoute } from "../lib/router";
import { display } from "../lib/text";
import { QueueJobs } from "./queue-jobs";
import { QueueOverview } from "./queue-overview";

const partitionColumns: Column<Partition>[] = [
  nameColumn("partition", "Partition", row => row.partition, { priority: "essential", grow: 4 }),
  { key: "pending", title: "Pending", priority: "essential", value: row => row.pending, format: formatCount },
  { key: "processing", title: "Processing", value: row => row.processing, format: formatCount },
  { key: "oldest", title: "Oldest", value: row => row.lagSeconds, format: formatSeconds },
];

function Partitions({ queue }: { queue: Queue }) {
  const filterText = useRoute().get("q");
  const result = usePoll<ResponseOf<"listPartitions">>(
    apiPath(["resources", "partitions"], { queue: queue.name, limit: maxListedPartitions, q: filterText }),
    { intervalMs: queue.partitions > 10_000 ? 30_000 : 5000, primary: true },
  );
  return (
    <>
      <Toolbar>
        <FilterInput label="Find a partition" />
      </Toolbar>
      {queue.options.unordered && (
        <p class="muted">
          Each job has its own partition, named <code>{"<partition>/<transaction id>"}</code>.
        </p>
      )}
      <Loaded result={result} label="Partitions">
        {({ partitions }) =>
          partitions.length ? (
            <Table
              label="Partitions"
              rows={partitions}
              columns={partitionColumns}
              rowId={row => row.id}
              rowLink={row => partitionLink(queue.name, row.partition)}
              defaultSort="-pending"
              footnote={
                partitions.length < maxListedPartitions
                  ? plural(partitions.length, "partition")
                  : `The ${formatCount(maxListedPartitions)} of ${formatCount(queue.partitions)} with the largest backlog`
              }
            />
          ) : (
            <EmptyState
              title={filterText ? `No partition matches “${display(filterText, 60)}”` : "No partitions yet"}
            />
          )
        }
      </Loaded>
    </>
  );
}

function Options({ queue }: { queue: Queue }) {
  const values: OptionValues = queue.options;
  return (
    <Card title="Options" flush aside={<ActionButton action={editOptions(queue)} />}>
      <dl class="option-list">
        {queueOptions
          .filter(option => option.name in values)
          .map(option => {
            const value = values[option.name];
            const defaultValue = defaultOf(option, queue.options.unordered);
            return (
              <div>
                <dt>
                  {option.label} <code>{option.name}</code>
                </dt>
                <dd>
                  <b>{formatOption(option, value)}</b>
                  {option.unit !== "text" && value !== defaultValue && (
                    <small class="muted"> default {formatOption(option, defaultValue)}</small>
                  )}
                </dd>
                <dd class="muted">{option.effect(value)}</dd>
              </div>
            );
          })}
      </dl>
    </Card>
  );
}

function QueueStats({ queue }: { queue: Queue }) {
  const mark = useMark();
  const aroundMark = usePoll<QueueOps>(
    mark ? apiPath(["analytics", "queue-ops"], { queue: queue.name }) : null,
    {
      intervalMs: 60_000,
      range: { from: mark - 120_000, to: mark + 60_000 },
    },
  );
  const pendingAtMark = aroundMark.data?.backlog.findLast(
    sample => Date.parse(sample.bucket) <= mark,
  )?.pending;
  return (
    <Stats>
      <Stat
        label="Pending"
        hint={glossary.pending}
        detail={isKnown(pendingAtMark) && `${formatChange(queue.pending - pendingAtMark)} since the mark`}
      >
        {formatCount(queue.pending)}
      </Stat>
      <Stat label="Processing" hint={glossary.processing} value={queue.processing} />
      <Stat label="Dead letters" hint={glossary["dead letter"]} value={queue.deadLetter}>
        {queue.deadLetter ? (
          <a class="text-critical" href={link("letters", { queue: queue.name })}>
            {formatCount(queue.deadLetter)}
          </a>
        ) : undefined}
      </Stat>
      <Stat label="Partitions" value={queue.partitions} />
      <Stat
        label="Size"
        value={queue.retainedBytes}
        format={formatBytes}
        detail={plural(queue.messages.total, "message")}
      />
      {queue.options.maxStoredBytes > 0 && (
        <Stat
          label="Stored"
          hint={glossary.stored}
          value={queue.storedBytes}
          format={formatBytes}
          detail={<SizeLimitUsage storedBytes={queue.storedBytes} limit={queue.options.maxStoredBytes} />}
        />
      )}
    </Stats>
  );
}

/** The counts say at once that the queue is full. The broker's alert adds what fills it. */
function FullQueueNotice({ queue }: { queue: Queue }) {
  const alert = useAlerts(30_000).data?.needs.find(other => other.queue === queue.name && isSizeAlert(other));
  return (
    <Callout tone="critical">
      <b>The queue is full and refuses pushes.</b> {alert && display(alert.why)}{" "}
      <a href={queueLink(queue.name, "options")}>Options</a>
    </Callout>
  );
}

const isFull = ({ storedBytes, options }: Queue) =>
  options.maxStoredBytes > 0 && (storedBytes ?? 0) >= options.maxStoredBytes;

const allTabs = [
  { param: "jobs", title: "Jobs", Content: QueueJobs },
  { param: "overview", title: "Overview", Content: QueueOverview },
  { param: "partitions", title: "Partitions", Content: Partitions },
  {
    param: "messages",
    title: "Messages",
    Content: ({ queue }: { queue: Queue }) => <MessageBrowser queue={queue.name} />,
  },
  { param: "options", title: "Options", Content: Options },
];

/** The lists of partitions and messages read every job, so on a job queue only a link opens them. */
function tabsOf(queue: Queue | undefined, requested: string) {
  const hidden = queue?.options.unordered
    ? ["partitions", "messages"].filter(param => param !== requested)
    : ["jobs"];
  return allTabs.filter(tab => !hidden.includes(tab.param));
}

export function QueuePage() {
  const route = useRoute();
  const name = route.get("name");
  // Not the cached counts, so that the effect of an action shows at once.
  const result = usePoll<QueueList>(apiPath(["resources", "queues"], { q: name }), {
    intervalMs: 5000,
    primary: true,
  });
  const queue = result.data?.queues.find(candidate => candidate.name === name);
  const tabs = tabsOf(queue, route.get("tab"));
  const currentTab = tabs.find(tab => tab.param === route.get("tab")) ?? tabs[0];
  const deadLetterActions = queue?.deadLetter
    ? [replayMatching({ queue: name }), deleteMatching({ queue: name })]
    : [];
  usePageActions(
    queue
      ? [
          pushMessage({ queue: name }),
          consumeMessage(name),
          createTimer(name),
          editOptions(queue),
          limitGroup(name),
          ...deadLetterActions,
          purgeQueue(name),
          deleteQueue(name),
        ]
      : [],
  );
  return (
    <>
      <PageHeader
        parents={[["Queues", link("queues")]]}
        title={<Name value={name} />}
        status={queue?.options.unordered && <Badge tone="accent">Job queue</Badge>}
        summary={
          queue && (
            <>
              Created <Age value={queue.createdAt} />
            </>
          )
        }
      >
        {queue && (
          <>
            <ActionMenuButton />
            <ActionButton action={consumeMessage(name)} />
            <ActionButton action={pushMessage({ queue: name })} primary />
          </>
        )}
      </PageHeader>
      <Loaded result={result} label="Queue">
        {() =>
          queue ? (
            <>
              {isFull(queue) && <FullQueueNotice queue={queue} />}
              <QueueStats queue={queue} />
              <nav class="tabs" aria-label="Queue">
                {tabs.map(tab => (
                  <a
                    href={queueLink(name, tab === tabs[0] ? undefined : tab.param)}
                    aria-current={tab === currentTab ? "page" : undefined}
                  >
                    {tab.title}
                  </a>
                ))}
                <a href={link("timers", { queue: name })}>Timers</a>
              </nav>
              <currentTab.Content key={name} queue={queue} />
            </>
          ) : (
            <EmptyState title="This queue does not exist">
              <a class="button" href={link("queues", { q: name })}>
                Search for a similar name
              </a>
            </EmptyState>
          )
        }
      </Loaded>
    </>
  );
}
