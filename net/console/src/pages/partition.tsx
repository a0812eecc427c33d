// One partition: where each consumer group is, what blocks it, and the newest messages.
import { usePageActions, type Action } from "../actions/action";
import { resetOffsets } from "../actions/groups";
import { pushMessage } from "../actions/messages";
import { deadLetterNext, deliverNow } from "../actions/next-message";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import {
  groupBacklog,
  groupPartitions,
  groupsOfQueue,
  queueSearchPath,
  recordedCursor,
} from "../api/queries";
import type { Group, GroupPartition, PartitionBacklog, QueueList, ResponseOf } from "../api/types";
import { ActionButton } from "../components/action-dialog";
import { ActionMenuButton } from "../components/action-menu";
import { messageColumns } from "../components/columns";
import { Callout, Card, EmptyState, Loaded, LoadError, PageHeader } from "../components/layout";
import { maxListedMessages } from "../components/message-browser";
import { Table } from "../components/table";
import { GroupName, Meter, Name } from "../components/values";
import { now } from "../lib/clock";
import { describeAttempts, describePartition } from "../lib/diagnosis";
import { formatAge, formatCount, plural } from "../lib/format";
import { useTick } from "../lib/hooks";
import { entityLink, groupLink, jobLink, messageLink, queueLink } from "../lib/navigation";
import { link, useRoute } from "../lib/router";
import { display, displayError, displayGroup } from "../lib/text";

type GroupPosition = { group: string; backlog?: PartitionBacklog; detail?: GroupPartition };
type Offsets = { start: number; end: number };

const maxShownGroups = 12;
const columns = ["offset", "time", "id", "status", "payload"].map(key =>
  messageColumns.find(column => column.key === key)!,
);

// The group list is expensive and rarely changes.
const groupCacheMs = 30_000;
let groupCache = { queue: "", loadedAt: 0, groups: [] as Group[] };

async function loadPositions(queue: string, partition: string, signal: AbortSignal) {
  if (
    groupCache.queue !== queue ||
    !groupCache.groups.length ||
    Date.now() - groupCache.loadedAt > groupCacheMs
  ) {
    const groups = (await groupsOfQueue(queue, signal)).sort((a, b) => b.totalLag - a.totalLag);
    groupCache = { queue, loadedAt: Date.now(), groups };
  }
  const { groups } = groupCache;
  const positions = groups.slice(0, maxShownGroups).map(async ({ name }): Promise<GroupPosition> => {
    const backlog = (await groupBacklog(queue, name, partition, signal)).find(
      row => row.partition === partition,
    );
    const details = backlog ? await groupPartitions(queue, name, partition, signal) : [];
    return { group: name, backlog, detail: details.at(0) };
  });
  return { groupCount: groups.length, positions: await Promise.all(positions) };
}

/** For display only: actions read the cursor themselves. */
function cursorOf({ backlog, detail }: GroupPosition, offsets: Offsets) {
  const cursor = backlog ? recordedCursor(detail) : offsets.end;
  return cursor === undefined ? undefined : Math.max(cursor, offsets.start);
}

function unblockActions(queue: string, partition: string, position: GroupPosition): Action[] {
  const { group, backlog } = position;
  if (!backlog || backlog.state === "older") return [];
  const isHeld = backlog.state === "retry delay" || backlog.state === "leased";
  return [
    ...(isHeld ? [deliverNow({ queue, partition, group })] : []),
    deadLetterNext({ queue, partition, group }),
  ];
}

function GroupRow(props: {
  queue: string;
  partition: string;
  position: GroupPosition;
  offsets: Offsets;
  retryLimit?: number;
}) {
  const { queue, partition, position, offsets, retryLimit } = props;
  const { group, backlog, detail } = position;
  const cursor = cursorOf(position, offsets);
  useTick();
  return (
    <li class="group-position">
      <a href={groupLink(group, queue)}>
        <GroupName value={group} />
      </a>
      <span>
        {backlog ? `${formatCount(backlog.pending)} pending` : "Up to date"}
        <Meter
          fraction={backlog ? ((cursor ?? offsets.start) - offsets.start) / (offsets.end - offsets.start) : 1}
          tone={backlog ? "accent" : "ok"}
        />
        {cursor !== undefined && <small class="muted">next offset {formatCount(cursor)}</small>}
      </span>
      <span>
        {backlog && describePartition(backlog, now())}
        {!!detail?.attempts && ` ${describeAttempts(detail.attempts, detail.retryCount ?? 0, retryLimit)}`}
        {detail?.worker && ` Worker: ${display(detail.worker)}.`}
        {detail?.lastError && (
          <span class="text-critical"> Last error: “{display(detail.lastError, 300)}”</span>
        )}
      </span>
      <span class="buttons">
        {unblockActions(queue, partition, position).map(action => (
          <ActionButton action={action} />
        ))}
      </span>
    </li>
  );
}

export function PartitionPage() {
  const route = useRoute();
  const queue = route.get("queue");
  const partition = route.get("name");
  // A fetch beyond the end returns only the partition's offsets.
  const bounds = usePoll<ResponseOf<"fetch">>(apiPath(["fetch"]), {
    intervalMs: 5000,
    body: { entries: [{ queue, partition, offset: Number.MAX_SAFE_INTEGER, maxBytes: 1 }] },
  });
  const messages = usePoll<ResponseOf<"listMessages">>(
    apiPath(["messages"], { queue, partition, from: "1970-01-01T00:00:00Z", limit: maxListedMessages }),
    { intervalMs: 5000, exact: true, primary: true },
  );
  const groups = usePoll(`positions ${JSON.stringify([queue, partition])}`, {
    intervalMs: 5000,
    load: signal => loadPositions(queue, partition, signal),
  });
  const deadLetters = usePoll<ResponseOf<"listDeadLetters">>(
    apiPath(["dlq"], { queue, partition, limit: 1, payload: false }),
    { intervalMs: 15_000 },
  ).data;
  const queues = usePoll<QueueList>(queueSearchPath(queue), { intervalMs: 60_000 }).data?.queues;

  const entry = bounds.data?.entries[0];
  const isUnknown = entry?.error === "UNKNOWN_TOPIC_OR_PARTITION";
  const offsets = entry && !isUnknown ? { start: entry.logStartOffset, end: entry.highWatermark } : undefined;
  const options = queues?.find(({ name }) => name === queue)?.options;
  const retryLimit = options?.retryLimit;
  // A push to an unordered queue cannot append to an existing partition.
  const push = pushMessage(options?.unordered ? { queue } : { queue, partition });
  const lastDeadLetter = deadLetters?.messages.at(0);
  const actionsOf = (position: GroupPosition, known: Offsets) =>
    [
      ...unblockActions(queue, partition, position),
      resetOffsets({ queue, partition, group: position.group }, cursorOf(position, known)),
    ].map(action => ({ ...action, label: `${action.label} (${displayGroup(position.group, 30)})` }));
  usePageActions([
    push,
    ...((offsets && groups.data?.positions.flatMap(position => actionsOf(position, offsets))) ?? []),
  ]);

  return (
    <>
      <PageHeader
        parents={[
          ["Queues", link("queues")],
          [<Name value={queue} />, queueLink(queue)],
        ]}
        title={<Name value={partition} maxLength={80} />}
        summary={
          offsets &&
          (offsets.end > offsets.start
            ? `Partition with offsets ${formatCount(offsets.start)} to ${formatCount(offsets.end - 1)}`
            : "Empty partition")
        }
      >
        <ActionMenuButton />
        {options?.unordered && (
          <a class="button" href={jobLink(queue, partition)}>
            View job
          </a>
        )}
        <a class="button" href={entityLink(partition)}>
          View entity
        </a>
        <ActionButton action={push} primary />
      </PageHeader>
      <LoadError result={bounds} label="Offsets" />
      {isUnknown ? (
        <EmptyState title="This partition does not exist">
          {!!options?.idlePartitionSeconds && <p>This queue removes partitions that are empty and idle.</p>}
          <a class="button" href={link("queue", { name: queue, tab: "partitions", q: partition })}>
            Search for a similar name
          </a>
        </EmptyState>
      ) : (
        <>
          {lastDeadLetter && (
            <Callout tone="critical">
              <a href={link("letters", { queue, partition })}>{plural(deadLetters?.total, "dead letter")}</a>,
              the last one {formatAge(lastDeadLetter.failedAt)} ago:{" "}
              {displayError(lastDeadLetter.errorMessage, 300)}
            </Callout>
          )}
          <Card
            title="Consumer groups"
            flush
            aside={
              (groups.data?.groupCount ?? 0) > maxShownGroups && (
                <span class="muted">
                  The {maxShownGroups} of {groups.data?.groupCount} with the most lag
                </span>
              )
            }
          >
            <Loaded result={groups} label="Consumer groups">
              {({ positions }) =>
                positions.length ? (
                  <ul>
                    {offsets &&
                      positions.map(position => (
                        <GroupRow
                          key={position.group}
                          {...{ queue, partition, position, offsets, retryLimit }}
                        />
                      ))}
                  </ul>
                ) : (
                  <p class="card-empty">No consumer group reads this queue yet.</p>
                )
              }
            </Loaded>
          </Card>
          <Card title="Messages" flush>
            <Loaded result={messages} label="Messages">
              {({ messages: rows }) =>
                rows.length ? (
                  <Table
                    label="Messages"
                    rows={rows}
                    columns={columns}
                    rowId={message => String(message.offset)}
                    rowLink={messageLink}
                    footnote={rows.length >= maxListedMessages && `The newest ${maxListedMessages}`}
                  />
                ) : (
                  <p class="card-empty">No messages are stored.</p>
                )
              }
            </Loaded>
          </Card>
        </>
      )}
    </>
  );
}
