// Actions on consumer groups: reset offsets, end a delay, pause, resume and delete.
import { apiPath, postRequest, send } from "../api/client";
import { groupPosition, recordedCursor } from "../api/queries";
import type { Group, ResponseOf } from "../api/types";
import { formatCount, formatTime, parseTime, plural } from "../lib/format";
import { toQueenctl } from "../lib/shell-command";
import { confirmationText, display, displayGroup } from "../lib/text";
import {
  FieldError,
  includeNewerField,
  moreMessages,
  outdated,
  readInteger,
  sendOne,
  undoWith,
  type Action,
  type Inputs,
  type Outcome,
} from "./action";

/** A consumer group in a queue, or in one partition of it. */
type Subscription = { queue: string; group: string; partition?: string };
type SeekTarget = { toEnd?: true; timestamp?: string; offset?: number; dryRun?: true };
type SeekResult = ResponseOf<"seek">;

export const groupHasMoved = "the group has moved";

export const seekRequest = ({ queue, group, partition }: Subscription, target: SeekTarget) =>
  postRequest(
    [
      "consumer-groups",
      group,
      "queues",
      queue,
      ...(partition === undefined ? [] : ["partitions", partition]),
      "seek",
    ],
    target,
  );

export const describeSubscription = ({ queue, group, partition }: Subscription) =>
  `${displayGroup(group, 60)} in ${display(queue, 60)}${partition === undefined ? "" : ` / ${display(partition, 60)}`}`;

function readSeekTarget(inputs: Inputs): SeekTarget {
  if (inputs["to"] === "end") return { toEnd: true };
  if (inputs["to"] === "offset") return { offset: readInteger(inputs, "offset") };
  const time = inputs["to"] === "start" ? 0 : parseTime(inputs["time"]);
  if (time === null)
    throw new FieldError("time", "Enter a time such as 02:14, 5m, 3 days or 2026-07-30T11:02Z.");
  return { timestamp: new Date(time).toISOString() };
}

export const previewSeek = (subscription: Subscription, target: SeekTarget) =>
  send<SeekResult>(seekRequest(subscription, { ...target, dryRun: true }));

/** Compares the dry run of a preview with one just before the seek. */
export function findSeekChange(previewed: SeekResult, current: SeekResult, inputs: Inputs) {
  if (current.again && !previewed.again) return groupHasMoved;
  return !inputs["includeNewer"] && current.skipped! > previewed.skipped! && moreMessages;
}

/** Call this just before the seek, because the group may have moved since the preview. */
async function prepareUndo(subscription: Subscription, skipped = 0): Promise<Outcome["undo"]> {
  const { queue, group, partition } = subscription;
  if (partition === undefined) return undefined;
  const readCursor = async () => recordedCursor(await groupPosition(queue, group, partition));
  const offset = await readCursor();
  if (offset === undefined) return undefined;
  return {
    label: `Back to offset ${formatCount(offset)}`,
    run: async sender => {
      if (((await readCursor()) ?? 0) > offset + skipped)
        throw new Error("Nothing changed, because the group has completed newer messages since.");
      await sender(seekRequest(subscription, { offset }));
    },
  };
}

/** `cursor` is the offset that the form suggests. A reset of one partition can be undone. */
export const resetOffsets = (subscription: Subscription, cursor?: number): Action => ({
  label: "Reset offsets",
  role: "admin",
  icon: "replay",
  fields: [
    {
      name: "to",
      label: "Reset to",
      type: "select",
      value: "time",
      options: [
        ["time", "A point in time"],
        ["start", "The oldest message"],
        ["end", "The end, skipping the backlog"],
        ...(subscription.partition === undefined ? [] : [["offset", "An offset"] as [string, string]]),
      ],
    },
    {
      name: "time",
      label: "Time",
      value: "1h",
      help: "A duration ago (5m, 3 days), 02:14, 2026-07-30 11:02, or milliseconds since 1970. Times are local, unless Z or UTC follows.",
      visible: inputs => inputs["to"] === "time",
    },
    {
      name: "offset",
      label: "Offset",
      type: "number",
      value: String(cursor ?? 0),
      visible: inputs => inputs["to"] === "offset",
    },
    { ...includeNewerField, visible: inputs => inputs["to"] === "end" },
  ],
  preview: async inputs => {
    const { queue, group, partition } = subscription;
    const target = readSeekTarget(inputs);
    const previewed = await previewSeek(subscription, target);
    const { again, skipped } = previewed;
    return {
      title: `Reset the offsets of ${describeSubscription(subscription)}`,
      effects: [
        ...(inputs["to"] === "time"
          ? [`The group moves to the first message at or after ${formatTime(target.timestamp)}.`]
          : []),
        <>
          <b>{plural(again, "message")}</b> will be redelivered, and <b>{plural(skipped, "message")}</b>{" "}
          skipped.
        </>,
        "Current leases, retry delays and retry counts are cleared.",
      ],
      warnings: [
        ...(previewed.warnings ?? []).map(text => `Note that ${display(text, 1000)}.`),
        ...(again ? ["Messages will be redelivered; consumers must be idempotent."] : []),
      ],
      queenctl:
        partition === undefined
          ? toQueenctl("cg", "seek", group, queue, "--to", target.timestamp ?? "end")
          : undefined,
      request: seekRequest(subscription, target),
      run: async context => {
        const current = await previewSeek(subscription, target);
        const findChange = (dryRun: SeekResult) =>
          findSeekChange(previewed, dryRun, target.toEnd ? inputs : {});
        const change = findChange(current);
        if (change) return outdated(change);
        const undo = await prepareUndo(subscription, current.skipped);
        const { partitionsUpdated } = await context.send<SeekResult>(
          seekRequest(subscription, target),
          async () => findChange(await previewSeek(subscription, target)),
        );
        return {
          text: `Offsets reset in ${plural(partitionsUpdated ?? 1, "partition")}. Redelivered: ${formatCount(current.again)}. Skipped: ${formatCount(current.skipped)}.`,
          undo,
        };
      },
    };
  },
});

const pauseRequest = ({ queue, group }: Subscription, paused: boolean) =>
  postRequest(["consumer-groups", group, "queues", queue, "pause"], { paused });

export const pauseGroup = (subscription: Subscription): Action => ({
  label: "Pause",
  role: "read-write",
  icon: "pause",
  preview: () => ({
    title: `Pause ${describeSubscription(subscription)}`,
    effects: [
      "Its pops wait or return empty until it is resumed. Leased messages can still be acked, and nothing is lost.",
    ],
    ...sendOne(pauseRequest(subscription, true), () => ({
      text: "The group is paused.",
      undo: undoWith("Resume", pauseRequest(subscription, false)),
    })),
  }),
});

export const resumeGroup = (subscription: Subscription): Action => ({
  label: "Resume",
  role: "read-write",
  icon: "play",
  preview: () => ({
    title: `Resume ${describeSubscription(subscription)}`,
    effects: ["Its pops receive messages again."],
    ...sendOne(pauseRequest(subscription, false), () => ({
      text: "The group has resumed.",
      undo: undoWith("Pause again", pauseRequest(subscription, true)),
    })),
  }),
});

export const deleteGroup = ({ queue, group }: Subscription, lag: number): Action => ({
  label: "Delete group",
  role: "admin",
  icon: "delete",
  destructive: true,
  preview: () => ({
    title: `Delete ${describeSubscription({ queue, group })}`,
    effects: [
      `Its offsets and any flow policy are deleted. The next pop with this name creates a new group; a group that pops by label is only reset. This cannot be undone.`,
    ],
    warnings: [
      "If a worker uses this name again, by default it starts at the oldest stored message and repeats completed work.",
      `Its lag of ${plural(lag, "message")} may be lost: retention of completed messages, the default in a job queue, no longer waits for this group.`,
    ],
    confirmation: confirmationText(group),
    queenctl: toQueenctl("cg", "delete", group, "--queue", queue, "--yes"),
    ...sendOne({ method: "DELETE", path: apiPath(["consumer-groups", group, "queues", queue]) }, () => ({
      text: "Group deleted.",
    })),
  }),
});

export function groupActions(group: Group) {
  const subscription = { queue: group.queueName, group: group.name };
  return [
    (group.paused ? resumeGroup : pauseGroup)(subscription),
    resetOffsets(subscription),
    deleteGroup(subscription, group.totalLag),
  ];
}
