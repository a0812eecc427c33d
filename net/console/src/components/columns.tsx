// Table columns that several pages share.
import type { Group, Message } from "../api/types";
import { formatCount, formatSeconds } from "../lib/format";
import { glossary } from "../lib/glossary";
import { summarizeJson } from "../lib/text";
import type { Column } from "./table";
import { GroupName, GroupState, MessageStatus, Name, Time } from "./values";

/** A column for a name that a client chose. */
export const nameColumn = <T,>(
  key: string,
  title: string,
  name: (row: T) => string,
  extra?: Partial<Column<T>>,
): Column<T> => ({
  key,
  title,
  value: name,
  cell: row => <Name value={name(row)} />,
  ...extra,
});

export const groupNameColumn = <T,>(name: (row: T) => string, extra?: Partial<Column<T>>) =>
  nameColumn("group", "Group", name, { cell: row => <GroupName value={name(row)} />, ...extra });

export const groupLagColumns: Column<Group>[] = [
  {
    key: "state",
    title: "State",
    minWidth: 76,
    grow: 0,
    value: group => group.state,
    cell: group => <GroupState group={group} />,
  },
  {
    key: "lag",
    title: "Lag",
    hint: glossary.lag,
    priority: "essential",
    value: group => group.totalLag,
    format: formatCount,
  },
  {
    key: "oldest",
    title: "Oldest",
    hint: "The age of the oldest unconsumed message.",
    value: group => (group.totalLag ? group.maxTimeLag : null),
    format: formatSeconds,
  },
  {
    key: "behind",
    title: "Lagging partitions",
    numeric: true,
    priority: "optional",
    value: group => group.partitionsWithLag,
    cell: ({ partitionsWithLag, partitionCursors }) => {
      // Partitions that the group has never read have lag but no cursor.
      const total = Math.max(partitionCursors, partitionsWithLag);
      // A longer total, as in a job queue, would not fit.
      return formatCount(partitionsWithLag) + (total < 100_000 ? ` of ${formatCount(total)}` : "");
    },
  },
];

export const messageColumns: Column<Message>[] = [
  {
    key: "time",
    title: "Pushed",
    priority: "essential",
    minWidth: 108,
    grow: 0,
    value: message => message.createdAt,
    cell: message => <Time value={message.createdAt} />,
  },
  nameColumn("queue", "Queue", message => message.queue),
  nameColumn("partition", "Partition", message => message.partition, { minWidth: 96, grow: 1 }),
  {
    key: "offset",
    title: "Offset",
    priority: "optional",
    grow: 0,
    value: message => message.offset,
    format: formatCount,
  },
  nameColumn("id", "Transaction id", message => message.transactionId, { priority: "optional" }),
  {
    key: "status",
    title: "Status",
    minWidth: 124,
    grow: 0,
    value: message => message.status,
    cell: message => <MessageStatus status={message.status} />,
  },
  {
    key: "payload",
    title: "Payload",
    priority: "essential",
    minWidth: 160,
    grow: 5,
    cell: message =>
      message.payloadAvailable ? (
        <code>{summarizeJson(message.data)}</code>
      ) : (
        <span class="muted">encrypted</span>
      ),
  },
];
