// Actions on dead letters: replay, download and delete.
import { useState } from "preact/hooks";
import { ApiError, apiPath, get, postRequest, send } from "../api/client";
import type { DeadLetter, ResponseOf } from "../api/types";
import { Icon } from "../components/icon";
import { stringifyExact } from "../lib/exact-json";
import { formatCount, plural } from "../lib/format";
import { toQueenctl } from "../lib/shell-command";
import { display, displayGroup, joinNames } from "../lib/text";
import { discardUnlessChanged, type Action } from "./action";
import { describeError, UnconfirmedError } from "./retry";

export type DeadLetterFilter = {
  queue: string;
  consumerGroup?: string;
  partition?: string;
  signature?: string;
};
/** `to` is the time of the newest previewed failure. */
type BoundedFilter = DeadLetterFilter & { to?: string };
/** Only a replay can select by the earliest failure time. */
export type ReplayFilter = BoundedFilter & { from?: string };
type DeadLetterPage = ResponseOf<"listDeadLetters">;
type BulkReplay = ResponseOf<"replayDeadLetters">;

const batchSize = 1000;
const maxDownloaded = 10_000;
const maxSearchedPages = 10;
const noneMatch = "No dead letters match any more; they were replayed or deleted.";
const changedText = "The dead letters have changed. Open this dialog again.";
const ownGroupOnly = "Only the consumer group that failed receives the copies.";
const repeatRisk =
  "A replay repeats any work that was completed since, after a seek, a second push or a replay to all groups. For an inbox conflict, it can apply the SQL twice.";
const moreFailures = "more messages have failed";

/** queenctl cannot select dead letters by partition or signature. */
function dlqCommand(subcommand: string, filter: ReplayFilter, ...flags: string[]) {
  if (filter.signature !== undefined || filter.partition !== undefined) return undefined;
  const group = filter.consumerGroup ? ["--cg", filter.consumerGroup] : [];
  const from = filter.from ? ["--from", filter.from] : [];
  return toQueenctl("dlq", subcommand, "--queue", filter.queue, ...group, ...from, ...flags, "--yes");
}

export const replayMatching = (filter: ReplayFilter): Action => ({
  label: "Replay dead letters",
  role: "read-write",
  icon: "replay",
  preview: async () => {
    // Without this bound, a later batch would take replayed messages that have failed again.
    const { failedAt: to } = await readNewestFailure(filter);
    const replayRequest = (extra: object) => postRequest(["dlq", "replay"], { ...filter, to, ...extra });
    const queue = display(filter.queue, 60);
    const { matched } = await send<BulkReplay>(replayRequest({ dryRun: true }));
    if (!to || !matched) return { effects: [noneMatch] };
    const batchRequest = (limit: number) => replayRequest({ limit, deliverTo: "group" });
    const request = batchRequest(batchSize);
    return {
      title: `Replay ${plural(matched, "dead letter")} of ${queue}`,
      effects: [
        "They are appended to their partitions in their original order. This cannot be undone.",
        ownGroupOnly,
        repeatRisk,
        ...(filter.signature
          ? [`Only those with the error “${display(filter.signature, 120)}” are replayed.`]
          : []),
      ],
      confirmLabel: `Replay ${plural(matched, "message")}`,
      request,
      laterRequests: Array.from({ length: Math.ceil(matched / batchSize) - 1 }, () => request),
      queenctl: dlqCommand("redrive", filter, "--to", to, "--max", String(matched), "--deliver-to", "group"),
      run: async context => {
        let moved = 0;
        let duplicates = 0;
        const remaining = () => matched - moved - duplicates;
        while (remaining() > 0 && !context.isStopped()) {
          context.reportProgress(moved, matched);
          const batch = await context.send<BulkReplay>(batchRequest(Math.min(batchSize, remaining())));
          moved += batch.moved;
          duplicates += batch.duplicate;
          if (!batch.moved || !batch.remaining) break;
        }
        let text = `Replayed ${plural(moved, "message")} to ${queue}.`;
        if (duplicates) text += ` Skipped ${plural(duplicates, "duplicate")}.`;
        if (remaining() > 0) text += ` Not replayed: ${formatCount(remaining())}.`;
        return { text, failed: moved < matched };
      },
    };
  },
});

const replayResultTexts = {
  moved: "replayed",
  duplicate: "skipped as already replayed",
  missing: "no longer found",
  unconfirmed: "unconfirmed, because the response was lost",
};

type Replayable = Pick<DeadLetter, "id" | "queue" | "partition" | "transactionId" | "consumerGroup"> &
  Partial<Pick<DeadLetter, "offset">>;

export const replayToOwnGroup = ({ id }: Pick<DeadLetter, "id">) =>
  postRequest(["dlq", id, "replay"], { deliverTo: "group" });

export const replaySelected = (deadLetters: Replayable[]): Action => ({
  label: deadLetters.length === 1 ? "Replay this message" : `Replay ${deadLetters.length} selected`,
  role: "read-write",
  icon: "replay",
  preview: async () => {
    // Oldest first, to keep the order within each partition.
    const ordered = deadLetters.toSorted((a, b) => (a.offset ?? 0) - (b.offset ?? 0));
    const [first] = ordered;
    const single = ordered.length === 1;
    return {
      title: `Replay ${single ? display(first.transactionId, 40) : plural(ordered.length, "dead letter")}`,
      effects: [
        single
          ? `It is appended to ${display(first.queue, 60)} / ${display(first.partition, 60)}. This cannot be undone.`
          : "They are appended to their partitions. This cannot be undone.",
        ownGroupOnly,
        repeatRisk,
      ],
      confirmLabel: `Replay ${plural(ordered.length, "message")}`,
      request: replayToOwnGroup(first),
      laterRequests: ordered.slice(1).map(replayToOwnGroup),
      run: async context => {
        const replayOne = async (deadLetter: Replayable) => {
          try {
            return (await context.send<ResponseOf<"replayDeadLetter">>(replayToOwnGroup(deadLetter))).result;
          } catch (error) {
            if (error instanceof UnconfirmedError) return "unconfirmed";
            if (error instanceof ApiError && error.isNotFound) return "missing";
            throw error;
          }
        };
        const counts = new Map<keyof typeof replayResultTexts, number>();
        for (const [index, deadLetter] of ordered.entries()) {
          if (context.isStopped()) break;
          if (!single) context.reportProgress(index, ordered.length);
          const result = await replayOne(deadLetter);
          counts.set(result, (counts.get(result) ?? 0) + 1);
        }
        const summary = [...counts].map(
          ([result, count]) => `${plural(count, "message")} ${replayResultTexts[result]}`,
        );
        return {
          text: `${summary.join("; ")}.`,
          failed: counts.get("moved") !== ordered.length,
        };
      },
    };
  },
});

export async function readForDownload(filter: BoundedFilter, total: number) {
  const lines: string[] = [];
  while (lines.length < Math.min(total, maxDownloaded)) {
    const path = apiPath(["dlq"], { ...filter, limit: batchSize, offset: lines.length });
    const page = await get<DeadLetterPage>(path, { exact: true });
    // A removal shifts the later pages, which would omit dead letters.
    if (!page.messages.length || stringifyExact(page.total) !== String(total)) throw new Error(changedText);
    lines.push(...page.messages.map(message => stringifyExact(message)));
  }
  return lines;
}

async function download(filter: BoundedFilter, total: number) {
  const lines = await readForDownload(filter, total);
  const anchor = document.createElement("a");
  anchor.href = URL.createObjectURL(new Blob([lines.join("\n")], { type: "application/x-ndjson" }));
  anchor.download = "dead-letters.ndjson";
  anchor.click();
  setTimeout(() => URL.revokeObjectURL(anchor.href), 60_000);
}

function DownloadButton({ filter, total }: { filter: BoundedFilter; total: number }) {
  const [failure, setFailure] = useState("");
  const start = () => {
    setFailure("");
    download(filter, total).catch(error => setFailure(describeError(error)));
  };
  return (
    <>
      <button onClick={start}>
        <Icon name="download" />
        Download {total > maxDownloaded ? `the newest ${formatCount(maxDownloaded)}` : "them"} first
      </button>{" "}
      <span class="text-critical">{failure && `The download failed: ${failure}`}</span>
    </>
  );
}

async function readNewestFailure(filter: ReplayFilter) {
  const { total, messages } = await get<DeadLetterPage>(
    apiPath(["dlq"], { ...filter, limit: 1, payload: false }),
  );
  return { total, failedAt: messages.at(0)?.failedAt };
}

export const deleteMatching = (filter: DeadLetterFilter): Action => ({
  label: "Delete dead letters",
  role: "admin",
  icon: "delete",
  destructive: true,
  preview: async () => {
    // A query cannot carry an empty filter, so the request would select every error or group.
    if (Object.values(filter).includes(""))
      return { effects: ["A deletion cannot select by an empty error or name. Delete these one by one."] };
    const { total, failedAt } = await readNewestFailure(filter);
    if (!failedAt) return { effects: [noneMatch] };
    const request = { method: "DELETE", path: apiPath(["dlq"], { ...filter, to: failedAt }) };
    return {
      title: `Delete ${plural(total, "dead letter")} of ${display(filter.queue, 60)}`,
      effects: [
        "Once retention has deleted the original messages, these are the only copies. This cannot be undone.",
        <DownloadButton filter={{ ...filter, to: failedAt }} total={total} />,
      ],
      confirmLabel: `Delete ${plural(total, "dead letter")}`,
      confirmation: String(total),
      queenctl: dlqCommand("drain", filter, "--to", failedAt),
      request,
      run: async context => {
        const { deleted } = await context.send<ResponseOf<"purgeDeadLetters">>(request);
        return { text: `Deleted ${plural(deleted, "dead letter")}.` };
      },
    };
  },
});

/**
 * The dead letters that a deletion removes, because the broker selects them by transaction id. The list
 * cannot select by that id, but a replay's dry run can count by it, so the search ends at that count.
 */
async function readSameTransactionId({ queue, partition, partitionId, transactionId, failedAt }: DeadLetter) {
  const where = [{ field: "transactionId", op: "=", value: transactionId }];
  const { matched } = await send<BulkReplay>(
    postRequest(["dlq", "replay"], { queue, partition, where, dryRun: true }),
  );
  const rowsById = new Map<string, DeadLetter>();
  const readPage = async (range: { from?: string; to?: string; offset?: number }) => {
    const { messages } = await get<DeadLetterPage>(
      apiPath(["dlq"], { queue, partition, payload: false, limit: batchSize, ...range }),
    );
    for (const row of messages) if (row.transactionId === transactionId) rowsById.set(row.id, row);
    return messages;
  };
  await readPage({ from: failedAt, to: failedAt });
  let range: { to?: string; offset: number } = { offset: 0 };
  for (let pages = 0; rowsById.size < matched; pages++) {
    if (pages === maxSearchedPages)
      throw new Error(
        `The partition has too many dead letters to find all ${formatCount(matched)} with this transaction id. To delete them unseen, use queenctl messages delete.`,
      );
    const rows = await readPage(range);
    const to = rows.at(-1)?.failedAt;
    if (!to) throw new Error(changedText);
    // Unlike an offset into the whole list, a time does not shift when other dead letters are removed.
    range = { to, offset: to === range.to ? range.offset + rows.length : 0 };
  }
  return [...rowsById.values()].filter(row => row.partitionId === partitionId);
}

export const deleteDeadLetter = (deadLetter: DeadLetter): Action => ({
  label: "Delete this dead letter",
  role: "read-write",
  icon: "delete",
  destructive: true,
  preview: async () => {
    const { id, messageId, partitionId, transactionId } = deadLetter;
    const previewed = await readSameTransactionId(deadLetter);
    if (!previewed.some(row => row.id === id)) return { effects: [noneMatch] };
    if (previewed.some(row => row.messageId !== messageId))
      return {
        effects: [
          "Another message with this transaction id has a dead letter, which would be deleted too. Replay one of them first, or delete by error.",
        ],
      };
    const groups = joinNames(previewed.map(row => displayGroup(row.consumerGroup, 40)));
    return {
      title: `Delete ${plural(previewed.length, "dead letter")} of ${display(transactionId, 40)}`,
      effects: [
        `This deletes the message's dead letters in ${groups}, but not the original message. It cannot be undone.`,
      ],
      confirmLabel: "Delete",
      ...discardUnlessChanged(
        async () =>
          (await readSameTransactionId(deadLetter)).some(row => !previewed.some(old => old.id === row.id)) &&
          moreFailures,
        { method: "DELETE", path: apiPath(["messages", partitionId, transactionId]) },
        () => ({ text: "Deleted." }),
      ),
    };
  },
});
