// The dead letters of one queue, optionally narrowed to a group, a partition or an error.
import { useState } from "preact/hooks";
import { usePageActions } from "../actions/action";
import {
  deleteDeadLetter,
  deleteMatching,
  replayMatching,
  replaySelected,
  type DeadLetterFilter,
} from "../actions/dead-letters";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import type { DeadLetter, ResponseOf } from "../api/types";
import { ActionButton } from "../components/action-dialog";
import { groupNameColumn, nameColumn } from "../components/columns";
import { CopyButton } from "../components/copy-button";
import { openDetails } from "../components/details-dialog";
import { JsonView } from "../components/json-view";
import { Callout, EmptyState, Loaded, PageHeader } from "../components/layout";
import { Table, type Column } from "../components/table";
import { GroupName, Name, Time } from "../components/values";
import { formatCount, plural } from "../lib/format";
import { messageLink, partitionLink } from "../lib/navigation";
import { link, useRoute } from "../lib/router";
import { display, displayError, displayGroup, summarizeJson } from "../lib/text";

const columns: Column<DeadLetter>[] = [
  {
    key: "failed",
    title: "Failed",
    priority: "essential",
    minWidth: 108,
    grow: 0,
    value: row => row.failedAt,
    cell: row => <Time value={row.failedAt} />,
  },
  nameColumn("partition", "Partition", row => row.partition, { minWidth: 96, grow: 1 }),
  groupNameColumn(row => row.consumerGroup, { minWidth: 80, grow: 1 }),
  nameColumn("id", "Transaction id", row => row.transactionId, { priority: "optional" }),
  {
    key: "error",
    title: "Error",
    priority: "essential",
    minWidth: 160,
    grow: 4,
    value: row => row.errorMessage,
    cell: row => displayError(row.errorMessage, 200),
  },
  { key: "payload", title: "Payload", grow: 3, cell: row => <code>{summarizeJson(row.data)}</code> },
];

const rowActions = (deadLetter: DeadLetter) => [replaySelected([deadLetter]), deleteDeadLetter(deadLetter)];

const openDeadLetter = (deadLetter: DeadLetter) =>
  openDetails({
    title: display(deadLetter.transactionId, 60),
    properties: [
      ["Error", displayError(deadLetter.errorMessage)],
      ["Dead-lettered", <Time value={deadLetter.failedAt} />],
      ["Consumer group", <GroupName value={deadLetter.consumerGroup} />],
      ["Retries", formatCount(deadLetter.retryCount)],
      [
        "Partition",
        <a href={partitionLink(deadLetter.queue, deadLetter.partition)}>
          <Name value={deadLetter.partition} />
        </a>,
      ],
      [
        "Original message",
        <a href={messageLink(deadLetter)}>
          <Name value={deadLetter.transactionId} />
        </a>,
      ],
      ["Headers", deadLetter.headers && <code>{summarizeJson(deadLetter.headers)}</code>],
    ],
    content: <JsonView value={deadLetter.data} />,
    actions: rowActions(deadLetter),
  });

export function DeadLetterListPage() {
  const route = useRoute();
  const optional = (param: string) => (route.has(param) ? route.get(param) : undefined);
  const queue = route.get("queue");
  const filter: DeadLetterFilter = {
    queue,
    consumerGroup: optional("group"),
    signature: optional("signature"),
    partition: optional("partition"),
  };
  // The list route cannot select by an empty error, so the page does.
  const withoutError = filter.signature === "";
  const path = apiPath(["dlq"], { ...filter, limit: withoutError ? 1000 : 200 });
  const polled = usePoll<ResponseOf<"listDeadLetters">>(path, {
    intervalMs: 10_000,
    exact: true,
    primary: true,
  });
  const { data } = polled;
  const rows = data?.messages.filter(deadLetter => !deadLetter.errorMessage) ?? [];
  const result =
    withoutError && data ? { ...polled, data: { ...data, messages: rows, total: rows.length } } : polled;
  const [selectedIds, setSelectedIds] = useState(new Set<string>());
  const selected = result.data?.messages.filter(deadLetter => selectedIds.has(deadLetter.id)) ?? [];
  // The delete route can select neither by partition nor by an empty error.
  const canDelete = filter.partition === undefined && !withoutError;
  usePageActions([
    ...(selected.length ? [replaySelected(selected)] : []),
    replayMatching(filter),
    ...(canDelete ? [deleteMatching(filter)] : []),
  ]);
  return (
    <>
      <PageHeader
        parents={[["Dead letters", link("dead")]]}
        title={<Name value={queue} />}
        summary={
          result.data &&
          plural(result.data.total, "dead letter") +
            (filter.consumerGroup === undefined ? "" : ` of ${displayGroup(filter.consumerGroup, 60)}`) +
            (filter.partition === undefined ? "" : ` in ${display(filter.partition, 60)}`)
        }
      >
        {selected.length > 0 && <ActionButton action={replaySelected(selected)} />}
        <ActionButton action={replayMatching(filter)} primary>
          Replay all…
        </ActionButton>
        {canDelete && <ActionButton action={deleteMatching(filter)}>Delete all…</ActionButton>}
      </PageHeader>
      {withoutError && data && (
        <Callout tone="warning">
          Only those without an error text
          {data.total > data.messages.length && `, among the newest ${formatCount(data.messages.length)}`}.
        </Callout>
      )}
      {filter.signature && (
        <Callout tone="critical">
          “{display(filter.signature)}” <CopyButton text={filter.signature} />
        </Callout>
      )}
      <Loaded result={result} label="Dead letters">
        {({ messages, total }) =>
          messages.length ? (
            <Table
              label="Dead letters"
              rows={messages}
              columns={columns}
              rowId={deadLetter => deadLetter.id}
              onOpen={openDeadLetter}
              selection={{ ids: selectedIds, onChange: setSelectedIds }}
              actions={rowActions}
              footnote={
                total > messages.length &&
                `The newest ${formatCount(messages.length)} of ${formatCount(total)}`
              }
            />
          ) : (
            <EmptyState icon="ok" title="No dead letters left">
              <a class="button" href={link("dead")}>
                All dead letters
              </a>
            </EmptyState>
          )
        }
      </Loaded>
    </>
  );
}
