// Actions on messages: push and consume.
import { apiPath, get, postRequest, send } from "../api/client";
import { explainPath, findQueue, groupsOfQueue, maxListedPartitions } from "../api/queries";
import { operatorName } from "../api/session";
import type { AckResult, PushResult, Queue, ResponseOf } from "../api/types";
import { JsonView } from "../components/json-view";
import { stringifyExact } from "../lib/exact-json";
import { formatBytes, formatCount, plural, sum } from "../lib/format";
import { messageLink, partitionLink } from "../lib/navigation";
import { toQueenctl } from "../lib/shell-command";
import { defaultGroup, display, displayGroup } from "../lib/text";
import { FieldError, readJson, sendOne, type Action, type Inputs, type Outcome } from "./action";

/** Parses one "name: value" per line. */
function readHeaders(inputs: Inputs) {
  const headers = new Map<string, string>();
  for (const [index, line] of inputs["headers"].split("\n").entries()) {
    if (!line.trim()) continue;
    const [, name, value] = /^\s*([^:\s][^:]*?)\s*:\s*(.*?)\s*$/.exec(line) ?? [];
    if (name === undefined) throw new FieldError("headers", `Line ${index + 1}: expected "name: value".`);
    if (headers.has(name))
      throw new FieldError("headers", `Line ${index + 1}: duplicate header ${display(name, 40)}.`);
    headers.set(name, value);
  }
  return headers.size ? Object.fromEntries(headers) : undefined;
}

/** Finding a queue counts its partitions, which is too slow to repeat after every keystroke. */
function rememberingFindQueue() {
  let found: Queue | undefined;
  return async (name: string) => (found?.name === name ? found : (found = await findQueue(name)));
}

export function pushMessage(target: { queue?: string; partition?: string } = {}): Action {
  const lookUp = rememberingFindQueue();
  return {
    label: "Push message",
    role: "read-write",
    icon: "push",
    fields: [
      { name: "queue", label: "Queue", value: target.queue, placeholder: "hello", half: true },
      { name: "partition", label: "Partition", value: target.partition, placeholder: "Default", half: true },
      { name: "payload", label: "Payload (JSON)", type: "json", value: `{\n  "text": "hello"\n}` },
      {
        name: "headers",
        label: "Headers",
        type: "lines",
        placeholder: "type: order.paid",
        help: "Optional; one per line.",
        half: true,
      },
      {
        name: "id",
        label: "Transaction id",
        help: "Optional. A repeated id is dropped as a duplicate.",
        half: true,
      },
    ],
    preview: async inputs => {
      const { queue, partition, id } = inputs;
      const payload = readJson(inputs, "payload");
      const headers = readHeaders(inputs);
      if (!queue) return { effects: ["Enter a queue. It is created if it does not exist."] };
      const item = {
        queue,
        partition: partition || undefined,
        transactionId: id || undefined,
        headers,
        payload,
      };
      const json = stringifyExact(payload);
      const existing = await lookUp(queue);
      const partitionFor = (transactionId: string) =>
        (partition || "Default") + (existing?.options.unordered ? `/${transactionId}` : "");
      const destination = (transactionId: string) =>
        `${display(queue, 60)} / ${display(partitionFor(transactionId), 60)}`;
      const toOutcome = ([result]: PushResult[]): Outcome => {
        if (result.status === "duplicate")
          return { failed: true, text: "Not pushed: the partition already has this transaction id." };
        if (result.status === "error") return { failed: true, text: `Not pushed: ${display(result.error)}` };
        return {
          text: `Pushed to ${destination(result.transactionId)} at offset ${formatCount(result.offset)}.`,
          link: { label: "View partition", url: partitionLink(queue, partitionFor(result.transactionId)) },
        };
      };
      return {
        effects: [
          `One message of ${formatBytes(new Blob([json]).size)} is appended to ${destination(id || "<transaction id>")}.`,
        ],
        warnings: existing ? [] : ["This queue does not exist yet. The push creates it."],
        queenctl:
          headers || id
            ? undefined
            : toQueenctl("push", queue, "--data", json, ...(partition ? ["--partition", partition] : [])),
        ...sendOne(postRequest(["push"], { items: [item] }), toOutcome),
      };
    },
  };
}

export const deadLetterError = () => `dead-lettered by ${operatorName() || "an operator"}`;

/** Acts as a worker for one message: pops it, and acks it. */
export const consumeMessage = (queue: string): Action => ({
  label: "Consume message",
  role: "read-write",
  icon: "download",
  fields: [
    { name: "group", label: "Consumer group", placeholder: "default group", half: true },
    {
      name: "status",
      label: "Result",
      type: "select",
      value: "completed",
      half: true,
      options: [
        ["completed", "Complete"],
        ["failed", "Fail, to be retried"],
        ["dlq", "Dead-letter"],
      ],
    },
  ],
  preview: async inputs => {
    const { status } = inputs;
    const group = inputs["group"] || defaultGroup;
    const groupName = displayGroup(group, 60);
    const [explained, groups] = await Promise.all([
      get<ResponseOf<"pop"> | null>(`${explainPath(queue, group)}&subscriptionMode=all`),
      groupsOfQueue(queue),
    ]);
    const partitions = explained?.partitions ?? [];
    const ready = sum(partitions, partition => (partition.state === "ready" ? partition.pending : 0));
    // The list of a large queue is cut, so partitions beyond it may be ready.
    const isComplete = partitions.length < maxListedPartitions;
    if (!ready && isComplete) {
      const limit = partitions.find(({ state }) => state.endsWith(" limit"))?.state;
      return {
        effects: [`No message is ready for ${groupName}.${limit ? ` A ${limit} holds it back.` : ""}`],
      };
    }
    const existing = groups.find(({ name }) => name === group);
    const request = {
      method: "GET",
      path: apiPath(["pop", "queue", queue], {
        consumerGroup: inputs["group"],
        subscriptionMode: "all",
        batch: 1,
        wait: false,
      }),
    };
    return {
      effects: [
        existing?.conflation
          ? `Pops and acks the newest message of a partition. ${groupName} conflates, so it skips all older messages of that partition.`
          : `Pops and acks the next ${isComplete ? `of ${plural(ready, "ready message")}` : "ready message"}, as a worker of ${groupName} would.`,
      ],
      warnings: [
        existing
          ? "The group's own workers will not process this message, unless it is retried or replayed."
          : "This creates the consumer group. Messages count as pending until it has consumed them.",
      ],
      request,
      run: async context => {
        // A pop is not retried, because each attempt would lease another message.
        const [message] = (await send<ResponseOf<"pop"> | null>(request, { exact: true }))?.messages ?? [];
        if (!message)
          return {
            failed: true,
            text: "The pop was empty: another consumer came first, or a limit applies.",
          };
        const { transactionId, partitionId, leaseId } = message;
        const error = { dlq: deadLetterError(), failed: "failed from the console" }[status];
        const ack = postRequest(["ack"], {
          transactionId,
          partitionId,
          leaseId,
          consumerGroup: group,
          status,
          error,
        });
        const [result] = await context.send<AckResult[]>(ack);
        const verb = result.dlq ? "Dead-lettered" : status === "completed" ? "Consumed" : "Failed";
        return {
          failed: !result.success,
          text: result.success
            ? `${verb} the message at offset ${formatCount(message.offset)}.`
            : `The ack failed: ${display(result.error)}`,
          content: <JsonView value={message.data} />,
          link: { label: "View message", url: messageLink({ ...message, queue }) },
        };
      },
    };
  },
});
