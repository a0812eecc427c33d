// Actions on the message at a consumer group's cursor. They ack that message by its id, so the
// broker rejects them once the group has passed it. A seek would move the group back instead.
import { apiPath, get, postRequest, send } from "../api/client";
import { groupPosition, groupsOfQueue, maxListedPartitions, recordedCursor } from "../api/queries";
import type { AckResult, ResponseOf } from "../api/types";
import { plural } from "../lib/format";
import { display, displayGroup } from "../lib/text";
import { outdated, type Action, type Outcome, type RunContext, type Send } from "./action";
import { describeSubscription, groupHasMoved } from "./groups";
import { deadLetterError } from "./messages";
import { replayToOwnGroup } from "./dead-letters";

type Target = { queue: string; partition: string; group: string };
type NextMessage = NonNullable<Awaited<ReturnType<typeof readNextMessage>>>;

const nothingPending = {
  effects: ["The group has consumed all messages of this partition in the meantime."],
};

async function readNextMessage({ queue, partition, group }: Target) {
  const [position, listed] = await Promise.all([
    groupPosition(queue, group, partition),
    get<ResponseOf<"listPartitions">>(
      apiPath(["resources", "partitions"], { queue, q: partition, limit: maxListedPartitions }),
    ),
  ]);
  if (!position?.offsetLag) return undefined;
  const fetchAt = async (offset: number) => {
    const request = postRequest(["fetch"], { entries: [{ queue, partition, offset, maxBytes: 1 }] });
    return (await send<ResponseOf<"fetch">>(request)).entries[0];
  };
  let entry = await fetchAt(position.totalConsumed);
  // Retention may have passed the cursor.
  const isAtCursor = !(entry.logStartOffset > position.totalConsumed);
  // Without a cursor, the group starts where its subscription says: its lag before the partition's end.
  const start = entry.highWatermark - position.offsetLag;
  if (recordedCursor(position) === undefined && !position.hasFilter && start > entry.logStartOffset) {
    const latest = await groupPosition(queue, group, partition);
    if (latest?.offsetLag !== position.offsetLag || recordedCursor(latest) !== undefined)
      throw new Error(
        "The partition changed while the console looked for the group's next message. Try again.",
      );
    entry = await fetchAt(start);
  } else if (!isAtCursor) entry = await fetchAt(entry.logStartOffset);
  const { transactionId, offset } = entry.records.at(0) ?? {};
  const partitionId = listed.partitions.find(row => row.partition === partition)?.id;
  if (transactionId === undefined || partitionId === undefined) return undefined;
  const hasFailed =
    isAtCursor && !!(position.retryCount || position.lastError || position.state === "retry delay");
  return { position, transactionId, partitionId, offset, hasFailed };
}

/** Another group may have a newer dead letter of the same message. */
async function replayOwn({ queue, partition, group }: Target, transactionId: string, sender: Send) {
  const { messages } = await get<ResponseOf<"listDeadLetters">>(
    apiPath(["dlq"], { queue, partition, consumerGroup: group, payload: false }),
  );
  const own = messages.find(row => row.transactionId === transactionId);
  if (!own) throw new Error("The dead letter was not found.");
  return sender(replayToOwnGroup(own));
}

function sendAck(
  { queue, partition, group }: Target,
  { position, transactionId, partitionId, offset }: NextMessage,
  fields: { status: "retry" | "dlq"; error?: string },
  outcome: Outcome,
) {
  const ack = { partitionId, transactionId, consumerGroup: group, ...fields };
  const request = postRequest(["ack"], ack);
  const readCursor = () => groupPosition(queue, group, partition);
  const run = async (context: RunContext): Promise<Outcome> => {
    const current = await readCursor();
    // After a seek backwards, this message is no longer the next one.
    if (current?.totalConsumed !== position.totalConsumed) return outdated(groupHasMoved);
    if (
      recordedCursor(position) === undefined &&
      (await readNextMessage({ queue, partition, group }))?.offset !== offset
    )
      return outdated(groupHasMoved);
    if (fields.status === "retry" && current.leaseActive && current.workerId !== position.workerId)
      return outdated("a worker has taken the message");
    let [result] = await context.send<AckResult[]>(request);
    // Without a lease, an id means a completed message that has it too. See docs/api/acks.md.
    // A group that has no cursor yet needs a lease too.
    const isFirst = !result.success && recordedCursor(position) === undefined;
    if (
      (result.code === "already_committed" || isFirst) &&
      (await readCursor())?.totalConsumed === position.totalConsumed
    ) {
      // A group's first pop fixes its filter, and its workers' pops would then be rejected.
      if (!(await groupsOfQueue(queue)).find(({ name }) => name === group)?.subscriptionCreatedAt)
        return {
          failed: true,
          text: "Nothing changed: this needs a lease, and the group has not popped this queue yet. Start one of its workers first.",
        };
      // A conflating group's pop would skip messages. A pop is not retried, because it takes a lease.
      const path = apiPath(["pop", "queue", queue, "partition", partition], {
        consumerGroup: group,
        batch: 1,
        wait: false,
      });
      const message = current.conflates
        ? undefined
        : (await get<ResponseOf<"pop"> | null>(path))?.messages[0];
      if (!message)
        return {
          failed: true,
          text: `Nothing changed: ${result.code === "already_committed" ? "a completed message has the same transaction id" : "the group has not received this message yet"}, so this needs a lease, and none is available.`,
        };
      const isPreviewed = message.offset === offset;
      const { leaseId } = message;
      [result] = await context.send<AckResult[]>(
        postRequest(["ack"], {
          ...ack,
          leaseId,
          ...(!isPreviewed && { transactionId: message.transactionId, status: "retry", error: undefined }),
        }),
      );
      if (!isPreviewed) return outdated(groupHasMoved);
    }
    return result.success ? outcome : { failed: true, text: `Nothing changed: ${display(result.error)}` };
  };
  return { request, run };
}

export const deliverNow = (target: Target): Action => ({
  label: "Deliver now",
  role: "read-write",
  icon: "play",
  preview: async () => {
    const next = await readNextMessage(target);
    if (!next) return nothingPending;
    const { offsetLag, lastError } = next.position;
    return {
      title: `Deliver to ${describeSubscription(target)} now`,
      effects: [
        `${plural(offsetLag, "message")} can be popped at once. The retry delay ends, and no retry is spent.`,
      ],
      warnings: ["If a worker holds a lease on this partition, it ends too."],
      ...sendAck(
        target,
        next,
        { status: "retry", error: lastError ?? undefined },
        { text: "The messages are ready for the next pop." },
      ),
    };
  },
});

export const deadLetterNext = (target: Target): Action => ({
  label: "Dead-letter next message",
  role: "read-write",
  icon: "deadLetter",
  preview: async () => {
    const next = await readNextMessage(target);
    if (!next) return nothingPending;
    const { position, transactionId, hasFailed } = next;
    if (position.hasFilter && !hasFailed)
      return {
        effects: [
          "The message at the cursor has not failed, and the group's filter may exclude it. To dead-letter the next matching message, consume it from the queue's page.",
        ],
      };
    return {
      title: `Move ${display(transactionId, 40)} to the dead-letter queue`,
      effects: [
        `This unblocks ${plural(position.offsetLag - 1, "message")} of ${display(target.partition, 60)} for ${displayGroup(target.group, 60)}${position.state === "retry delay" ? ", once the retry delay ends" : ""}. A replay appends the message to its partition again.`,
      ],
      warnings: ["If a worker holds the message, its lease ends and the rest of its batch is redelivered."],
      confirmLabel: "Dead-letter message",
      ...sendAck(
        target,
        next,
        { status: "dlq", error: deadLetterError() },
        {
          text: "Moved to the dead-letter queue.",
          undo: { label: "Replay it", run: sender => replayOwn(target, transactionId, sender) },
        },
      ),
    };
  },
});
