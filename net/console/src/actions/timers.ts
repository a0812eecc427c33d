// Actions on timers: create, fire and cancel.
import { apiPath, get, postRequest } from "../api/client";
import type { ResponseOf, Timer } from "../api/types";
import { now } from "../lib/clock";
import { formatDuration, formatTime } from "../lib/format";
import { describeRecurrence } from "../lib/recurrence";
import { display } from "../lib/text";
import {
  FieldError,
  outdated,
  readDurationMs,
  readJson,
  sendUnlessChanged,
  type Action,
  type Inputs,
  type Send,
} from "./action";

type TimerAddress = { queue: string; timerKey: string };
type TimerResult = ResponseOf<"cancelTimer">;

const timerPath = ({ queue, timerKey }: TimerAddress) => apiPath(["timers", queue, timerKey]);
const cancelRequest = (timer: TimerAddress) => ({ method: "DELETE", path: timerPath(timer) });
const scheduleRequest = (timer: object) =>
  postRequest(["timers"], { operations: [{ op: "schedule", ...timer }] });
const destination = ({ queue, partition }: { queue: string; partition: string }) =>
  `${display(queue, 60)} / ${display(partition, 60)}`;

function readSchedule(inputs: Inputs) {
  if (inputs["repeat"] === "cron") {
    const rule = { cron: inputs["cron"].trim(), timeZone: inputs["timeZone"].trim() || "UTC" };
    if (!/^(@\w+|\S+(\s+\S+){4})$/.test(rule.cron))
      throw new FieldError("cron", "Enter five fields: minute, hour, day, month and weekday.");
    return { rule, description: describeRecurrence({ ...rule, every: null }) };
  }
  if (inputs["repeat"] === "every") {
    const every = readDurationMs(inputs, "every");
    if (every < 1000) throw new FieldError("every", "The interval must be at least 1s.");
    return { rule: { every }, description: `every ${formatDuration(every)}` };
  }
  const delayMs = readDurationMs(inputs, "delay");
  return { rule: { delayMs }, description: `once, in ${formatDuration(delayMs)}` };
}

const whenRepeat = (mode: string) => ({ half: true, visible: (inputs: Inputs) => inputs["repeat"] === mode });

export const createTimer = (initialQueue = ""): Action => ({
  label: "Create timer",
  role: "read-write",
  icon: "add",
  fields: [
    { name: "queue", label: "Queue", value: initialQueue, placeholder: "reminders", half: true },
    { name: "partition", label: "Partition", placeholder: "Default", half: true },
    {
      name: "key",
      label: "Timer key",
      placeholder: "order-7",
      help: "Identifies the timer within its queue.",
    },
    {
      name: "repeat",
      label: "Schedule",
      type: "select",
      value: "once",
      half: true,
      options: [
        ["once", "Once"],
        ["every", "At an interval"],
        ["cron", "By cron expression"],
      ],
    },
    {
      name: "delay",
      label: "Delay",
      value: "5m",
      help: "For example 30s, 5m, 2h or 7d.",
      ...whenRepeat("once"),
    },
    {
      name: "every",
      label: "Interval",
      value: "1h",
      help: "For example 30s, 5m, 2h or 7d.",
      ...whenRepeat("every"),
    },
    { name: "cron", label: "Cron expression", value: "0 9 * * mon-fri", ...whenRepeat("cron") },
    {
      name: "timeZone",
      label: "Time zone",
      placeholder: "UTC",
      help: "For example Europe/Berlin.",
      ...whenRepeat("cron"),
    },
    { name: "payload", label: "Payload (JSON)", type: "json", value: "{}" },
  ],
  preview: async inputs => {
    const { rule, description } = readSchedule(inputs);
    const data = readJson(inputs, "payload");
    const timer = {
      queue: inputs["queue"],
      timerKey: inputs["key"],
      partition: inputs["partition"] || "Default",
    };
    if (!timer.queue || !timer.timerKey) return { effects: ["Enter a queue and a timer key."] };
    const { found } = await get<ResponseOf<"getTimer">>(timerPath(timer));
    return {
      effects: [`Pushes a message to ${destination(timer)} ${description}.`],
      warnings: found ? ["A timer with this key exists, and will be replaced."] : [],
      ...sendUnlessChanged<ResponseOf<"timers">>(
        async () => !found && (await readTimer(timer)) && "this key has been scheduled",
        scheduleRequest({ ...timer, ...rule, data }),
        ({ results: [result] }) => ({
          text: `Scheduled for ${formatTime(result.deliverAt)}.`,
          undo: found
            ? undefined
            : { label: "Cancel timer", run: send => cancelCreated(timer, result.txn, send) },
        }),
      ),
    };
  },
});

const defaultMaxDelayMs = 90 * 86_400_000;

function remainingDelayMs({ cron, run, deliverAt }: Timer) {
  const remainingMs = Date.parse(deliverAt) - Math.round(now());
  if (!cron) return Math.max(0, remainingMs);
  if ((run ?? 1) > 1) return null;
  // A cron timer first runs at the next matching minute after its delay.
  return Math.min(Math.max(0, remainingMs - 30_000), defaultMaxDelayMs);
}

/** Schedules a cancelled timer again, with its original due time and its remaining runs. */
function rescheduleRequest(timer: Timer) {
  const {
    queue,
    timerKey,
    partition,
    txn,
    payload,
    payloadZstd,
    headers,
    every,
    cron,
    timeZone,
    until,
    count,
    catchUp,
  } = timer;
  const delayMs = remainingDelayMs(timer);
  const fields = {
    queue,
    timerKey,
    partition,
    txn,
    payload,
    payloadZstd,
    headers,
    every,
    cron,
    timeZone,
    until,
    count: count && count - ((timer.run ?? 1) - 1),
    catchUp,
    delayMs,
  };
  return scheduleRequest(Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== null)));
}

export async function readTimer(address: TimerAddress) {
  const response = await get<ResponseOf<"getTimer">>(timerPath(address));
  return response.found ? (response as Timer) : undefined;
}

/** An application may reuse a `txn`, and each run of a recurring timer has a new message id. */
const identityOf = ({ txn, partition, payload, headers, every, cron, timeZone, messageId }: Timer) =>
  JSON.stringify([txn, partition, payload, headers, timeZone, every ?? cron ?? messageId]);

export const findReplacement = (previewed: Timer, current: Timer | undefined) =>
  current && identityOf(current) !== identityOf(previewed) && "the timer has been replaced";

async function cancelCreated(timer: TimerAddress, txn: string | null | undefined, send: Send) {
  const current = await readTimer(timer);
  if (current && current.txn !== txn)
    throw new Error("Nothing changed, because this key has been scheduled again since.");
  if ((await send<TimerResult>(cancelRequest(timer))).status === "absent")
    throw new Error("The timer no longer exists; it may have fired.");
}

/** The broker cannot schedule on a condition, so this checks both before and after. */
async function restore(timer: Timer, send: Send) {
  if (await readTimer(timer))
    throw new Error("Nothing changed, because this key has been scheduled again since.");
  const {
    results: [result],
  } = await send<ResponseOf<"timers">>(rescheduleRequest(timer));
  if (result.status === "rescheduled")
    throw new Error(
      "The timer is back, but it replaced one that was scheduled with this key at the same moment. Schedule that one again.",
    );
  if (timer.cron && result.deliverAt !== timer.deliverAt)
    throw new Error(
      `The timer is back, but its next run is at ${formatTime(result.deliverAt)} instead of ${formatTime(timer.deliverAt)}.`,
    );
}

export const cancelTimer = (timer: Timer): Action => ({
  label: "Cancel timer",
  role: "read-write",
  icon: "delete",
  destructive: true,
  preview: () => ({
    title: `Cancel ${display(timer.timerKey, 60)}`,
    effects: [
      `Its message, due at ${formatTime(timer.deliverAt)}, will not be pushed to ${destination(timer)}.`,
      ...(timer.every || timer.cron ? ["All later runs are cancelled too."] : []),
    ],
    request: cancelRequest(timer),
    run: async ({ send }) => {
      // The timer may have run, or been replaced, since the list was loaded.
      const current = await readTimer(timer);
      const change = findReplacement(timer, current);
      if (change) return outdated(change);
      const findChange = async () => findReplacement(timer, await readTimer(timer));
      if (!current || (await send<TimerResult>(cancelRequest(timer), findChange)).status !== "cancelled")
        return { failed: true, text: "The timer no longer exists; it may have fired." };
      const mayHaveRun = (current.every || current.cron) && Date.parse(current.deliverAt) <= now();
      return {
        text: "Timer cancelled.",
        undo: mayHaveRun
          ? undefined
          : { label: "Schedule it again", run: sender => restore(current, sender) },
      };
    },
  }),
});

export const fireTimer = (timer: Timer): Action => ({
  label: "Fire now",
  role: "read-write",
  icon: "play",
  preview: () => ({
    title: `Fire ${display(timer.timerKey, 60)} now`,
    effects: [
      `Its message is pushed to ${destination(timer)} at once, ${formatDuration(Date.parse(timer.deliverAt) - now())} early. This cannot be undone.`,
      timer.every || timer.cron ? "Its regular runs continue." : "The timer is then removed.",
    ],
    ...sendUnlessChanged<TimerResult>(
      async () => findReplacement(timer, await readTimer(timer)),
      { method: "POST", path: timerPath(timer), body: { fire: true } },
      ({ status }) =>
        status === "fired"
          ? { text: "The message is in the queue." }
          : { failed: true, text: `Not fired: ${status}.` },
    ),
  }),
});
