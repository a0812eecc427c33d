// Workers with their leases, rates, failures and last contact.
import type { ResponseOf, Worker } from "../api/types";
import { now } from "../lib/clock";
import { formatCount, formatRate, plural, toMillis } from "../lib/format";
import { groupLink, queueLink } from "../lib/navigation";
import { display } from "../lib/text";
import { groupNameColumn, nameColumn } from "./columns";
import { openDetails } from "./details-dialog";
import { Table, type Column } from "./table";
import { Age, Badge, ErrorCount, GroupName, Name, Time } from "./values";

/** Twice the longest long poll. */
const silentAfterMs = 60_000;

const olderSdkText = "Its SDK is older than 0.12.0, so it gets no messages from format level 11 on.";

const workerName = (worker: Worker) => worker.name ?? worker.address ?? "unnamed";

function WorkerState({ worker }: { worker: Worker }) {
  const seenRecently = now() - toMillis(worker.lastSeenAt) < silentAfterMs;
  if (!seenRecently)
    return (
      <Badge tone={worker.leases ? "warning" : "neutral"} title="No pop or ack in the last minute.">
        Silent
      </Badge>
    );
  if (worker.olderSdk)
    return (
      <Badge tone="warning" title={olderSdkText}>
        Older SDK
      </Badge>
    );
  if (worker.failedPerSecond > worker.ackedPerSecond) return <Badge tone="critical">Failing</Badge>;
  return worker.poppedPerSecond > 0 || worker.leases > 0 ? (
    <Badge tone="ok">Active</Badge>
  ) : (
    <Badge>Idle</Badge>
  );
}

const columns: Column<Worker>[] = [
  nameColumn("worker", "Worker", workerName, { priority: "essential" }),
  {
    key: "state",
    title: "State",
    priority: "essential",
    minWidth: 84,
    grow: 0,
    cell: worker => <WorkerState worker={worker} />,
  },
  groupNameColumn(worker => worker.group, { priority: "essential", minWidth: 90 }),
  nameColumn("queue", "Queue", worker => worker.queue),
  { key: "acked", title: "Acked", value: worker => worker.ackedPerSecond, format: formatRate },
  {
    key: "leases",
    title: "Leases",
    hint: "Leased partitions.",
    minWidth: 56,
    value: worker => worker.leases,
    format: formatCount,
  },
  {
    key: "failed",
    title: "Failures",
    value: worker => worker.failed,
    format: formatCount,
    cell: worker => <ErrorCount value={worker.failed} />,
  },
  {
    key: "seen",
    title: "Last seen",
    numeric: true,
    minWidth: 84,
    value: worker => toMillis(worker.lastSeenAt),
    cell: worker => <Age value={worker.lastSeenAt} />,
  },
  {
    key: "error",
    title: "Last error",
    priority: "optional",
    grow: 3,
    value: worker => worker.lastError,
    cell: worker => display(worker.lastError, 200),
  },
];

function openWorker(worker: Worker) {
  const counter = (total: number, rate: number) => `${formatCount(total)} (${formatRate(rate)})`;
  openDetails({
    title: display(workerName(worker), 80),
    properties: [
      ["State", <WorkerState worker={worker} />],
      ["Address", worker.address],
      [
        "Queue",
        <a href={queueLink(worker.queue)}>
          <Name value={worker.queue} />
        </a>,
      ],
      [
        "Consumer group",
        <a href={groupLink(worker.group, worker.queue)}>
          <GroupName value={worker.group} />
        </a>,
      ],
      ["Leases", `${plural(worker.leases, "partition")} with ${plural(worker.leasedMessages, "message")}`],
      ["Next lease expiry", <Time value={worker.leaseExpiresAt} />],
      ["Popped", counter(worker.popped, worker.poppedPerSecond)],
      ["Acked", counter(worker.acked, worker.ackedPerSecond)],
      ["Failed", counter(worker.failed, worker.failedPerSecond)],
      ["Last error", display(worker.lastError)],
      ["Last seen", <Age value={worker.lastSeenAt} />],
    ],
    content: worker.olderSdk && <p class="note">{olderSdkText}</p>,
  });
}

/** `singleGroup` hides the queue and group, which are then the same in every row. */
export function WorkerTable({
  list,
  singleGroup,
}: {
  list: ResponseOf<"listWorkers">;
  singleGroup?: boolean;
}) {
  return (
    <Table
      label="Workers"
      sortParam="workers"
      rows={list.workers}
      columns={singleGroup ? columns.filter(({ key }) => key !== "queue" && key !== "group") : columns}
      rowId={worker => JSON.stringify([worker.queue, worker.group, worker.name, worker.address])}
      onOpen={openWorker}
      footnote={
        list.total > list.workers.length &&
        `The first ${formatCount(list.workers.length)} of ${formatCount(list.total)}`
      }
    />
  );
}
