// The options of a queue, with labels, units, defaults and the effect of each value.
import {
  formatDuration,
  formatExactBytes,
  formatExactDuration,
  formatLatency,
  formatPercent,
  formatSeconds,
  plural,
} from "./format";
import { display } from "./text";

export type OptionValue = string | number | boolean;
export type OptionValues = Record<string, OptionValue>;
export type QueueOption = {
  name: string;
  label: string;
  unit: "seconds" | "milliseconds" | "count" | "factor" | "bytes" | "boolean" | "text";
  defaultValue: OptionValue;
  /** The default in an unordered queue, if it differs. */
  jobDefault?: OptionValue;
  /** Describes what the option does when it has this value. */
  effect: (value: OptionValue) => string;
  /** Describes what a change does to messages that are already stored. */
  onChange: string;
};

/** The `retryLimit` that means no limit. */
export const noRetryLimit = 2_147_483_647;

const appliesAtOnce = "The change also applies to stored messages.";
const removesStored = "Older stored messages are deleted soon, consumed or not.";
const keepsDeadLetters = "Existing dead letters are kept.";
const shortensDelays = "A shorter delay also applies to messages that are already waiting.";
const relabels = "Pops by label use the new value at once.";
const seconds = (value: OptionValue) => formatSeconds(Number(value));

export const queueOptions: QueueOption[] = [
  {
    name: "unordered",
    label: "Job queue",
    unit: "boolean",
    defaultValue: false,
    jobDefault: true,
    effect: value =>
      value
        ? "Every message has its own partition, and is leased and retried on its own."
        : "The messages of a partition are delivered in order, to one worker at a time.",
    onChange: "The change applies to messages pushed from now on.",
  },
  {
    name: "leaseTime",
    label: "Lease time",
    unit: "seconds",
    defaultValue: 300,
    effect: value => `A worker has ${seconds(value)} to ack a batch before it is redelivered.`,
    onChange: "Current leases keep their expiry.",
  },
  {
    name: "retryLimit",
    label: "Retry limit",
    unit: "count",
    defaultValue: noRetryLimit,
    jobDefault: 19,
    effect: value =>
      value === noRetryLimit
        ? "No limit: a failed message is retried until it succeeds."
        : `A message is dead-lettered after ${plural(Number(value) + 1, "failure")}.`,
    onChange: appliesAtOnce,
  },
  {
    name: "retryDelay",
    label: "Retry delay",
    unit: "milliseconds",
    defaultValue: 1000,
    effect: value =>
      `Failed messages are retried ${value ? `after ${formatDuration(Number(value))}` : "at once"}.`,
    onChange: shortensDelays,
  },
  {
    name: "retryBackoff",
    label: "Retry backoff",
    unit: "factor",
    defaultValue: 2,
    effect: value =>
      Number(value) > 1
        ? `Each retry waits ${value} times as long as the last.`
        : "Every retry waits equally long.",
    onChange: shortensDelays,
  },
  {
    name: "retryDelayMax",
    label: "Maximum retry delay",
    unit: "milliseconds",
    defaultValue: 300_000,
    effect: value => `No retry waits longer than ${formatDuration(Number(value))}.`,
    onChange: shortensDelays,
  },
  {
    name: "retryJitter",
    label: "Retry jitter",
    unit: "factor",
    defaultValue: 0,
    jobDefault: 0.2,
    effect: value =>
      value
        ? `Up to ${formatPercent(Number(value) * 100)} of a retry delay is taken off at random.`
        : "Retry delays are exact. A share from 0 to 1 spreads them out.",
    onChange: shortensDelays,
  },
  {
    name: "deliveryLimit",
    label: "Delivery limit",
    unit: "count",
    defaultValue: 0,
    jobDefault: 5,
    effect: value =>
      value
        ? `A message is dead-lettered after ${plural(Number(value), "expired lease")}.`
        : "A message whose lease expires is redelivered without limit.",
    onChange: appliesAtOnce,
  },
  {
    name: "dedupWindowSeconds",
    label: "Deduplication window",
    unit: "seconds",
    defaultValue: 3600,
    effect: value =>
      value
        ? `A transaction id that is pushed again within ${seconds(value)} is dropped.`
        : "No deduplication.",
    onChange: appliesAtOnce,
  },
  {
    name: "delayedProcessing",
    label: "Delivery delay",
    unit: "seconds",
    defaultValue: 0,
    effect: value => `Messages can be delivered ${value ? `${seconds(value)} after the push` : "at once"}.`,
    onChange: appliesAtOnce,
  },
  {
    name: "windowBuffer",
    label: "Batching window",
    unit: "seconds",
    defaultValue: 0,
    effect: value =>
      value
        ? `The oldest message waits ${seconds(value)} for a batch to fill.`
        : "Messages do not wait for a batch.",
    onChange: appliesAtOnce,
  },
  {
    name: "maxWaitTimeSeconds",
    label: "Maximum message age",
    unit: "seconds",
    defaultValue: 0,
    effect: value =>
      value
        ? `Messages are deleted after ${seconds(value)}, even with retention off.`
        : "No maximum message age.",
    onChange: removesStored,
  },
  {
    name: "retentionSeconds",
    label: "Retention time",
    unit: "seconds",
    defaultValue: 0,
    effect: value =>
      value
        ? `Messages are deleted after ${seconds(value)}, consumed or not.`
        : "Unconsumed messages are kept.",
    onChange: removesStored,
  },
  {
    name: "completedRetentionSeconds",
    label: "Retention of consumed messages",
    unit: "seconds",
    defaultValue: 0,
    jobDefault: 3600,
    effect: value =>
      value
        ? `Messages that all groups have consumed are deleted after ${seconds(value)}.`
        : "Consumed messages are kept.",
    onChange: "Older consumed messages are deleted soon.",
  },
  {
    name: "retentionEnabled",
    label: "Retention",
    unit: "boolean",
    defaultValue: false,
    jobDefault: true,
    effect: value => (value ? "The two retention times apply." : "The two retention times are ignored."),
    onChange: "Turning it on soon deletes stored messages that are old enough.",
  },
  {
    name: "idlePartitionSeconds",
    label: "Removal of idle partitions",
    unit: "seconds",
    defaultValue: 0,
    jobDefault: 60,
    effect: value =>
      value
        ? `An empty partition is removed once nothing has been pushed to it for ${seconds(value)}.`
        : "Empty partitions are kept.",
    onChange: "A removed partition starts again at offset 0 with the next push.",
  },
  {
    name: "maxStoredBytes",
    label: "Size limit",
    unit: "bytes",
    defaultValue: 0,
    effect: value =>
      value
        ? `Pushes are refused while the queue stores ${formatExactBytes(Number(value))} or more.`
        : "No size limit. A limit is at least 1 MiB.",
    onChange: "Stored messages count towards a limit, and none is deleted for it.",
  },
  {
    name: "encryptionEnabled",
    label: "Encryption at rest",
    unit: "boolean",
    defaultValue: false,
    effect: value => `Payloads are stored ${value ? "encrypted" : "unencrypted"}.`,
    onChange: "The change applies to messages pushed from now on.",
  },
  {
    name: "deadLetterQueue",
    label: "Dead-letter queue",
    unit: "boolean",
    defaultValue: true,
    effect: value =>
      value
        ? "Abandoned messages are kept as dead letters."
        : "Abandoned messages are dropped, unless the next option is on.",
    onChange: keepsDeadLetters,
  },
  {
    name: "dlqAfterMaxRetries",
    label: "Dead-letter after the last retry",
    unit: "boolean",
    defaultValue: true,
    effect: value =>
      value
        ? "Messages that exhaust their retries are kept as dead letters."
        : "Messages that exhaust their retries are dropped, unless the dead-letter queue is on.",
    onChange: keepsDeadLetters,
  },
  {
    name: "namespace",
    label: "Namespace",
    unit: "text",
    defaultValue: "",
    effect: () => "A label for pops and filters. By default, the first dotted part of the name.",
    onChange: relabels,
  },
  {
    name: "task",
    label: "Task",
    unit: "text",
    defaultValue: "",
    effect: () => "A label for pops and filters. By default, the second dotted part of the name.",
    onChange: relabels,
  },
];

export function formatOption({ unit }: QueueOption, value: OptionValue | undefined): string {
  if (value === undefined || value === "") return "–";
  if (typeof value === "boolean") return value ? "on" : "off";
  if (typeof value === "string") return display(value, 60);
  if (unit === "count" && value === noRetryLimit) return "no limit";
  if (value === 0 || unit === "count" || unit === "factor") return String(value);
  if (unit === "bytes") return formatExactBytes(value);
  return formatExactDuration(unit === "seconds" ? value * 1000 : value);
}

export const defaultOf = (option: QueueOption, unordered: boolean) =>
  unordered ? (option.jobDefault ?? option.defaultValue) : option.defaultValue;

/** The delays before the first retries, without jitter. Empty unless they grow. */
export function describeRetries(values: OptionValues): string {
  const maxListed = 6;
  const [limit, delay, backoff, max] = ["retryLimit", "retryDelay", "retryBackoff", "retryDelayMax"].map(
    name => Number(values[name]),
  );
  if (!(limit > 1 && delay > 0 && backoff > 1)) return "";
  const delays = Array.from({ length: Math.min(limit, maxListed) }, (_, retry) =>
    formatLatency(Math.min(delay * backoff ** retry, max)),
  );
  return `Retries wait ${values["retryJitter"] ? "up to " : ""}${delays.join(", ")}${limit > maxListed ? " and so on" : ""}.`;
}

const retentionTimes = ["retentionSeconds", "completedRetentionSeconds"];

/** Adds what the broker does for a changed retention time: it turns retention on, but no other stored time. */
export function withImpliedRetention(current: OptionValues, changes: OptionValues): OptionValues {
  const setsTime = retentionTimes.some(name => changes[name]);
  if (current["retentionEnabled"] || "retentionEnabled" in changes || !setsTime) return changes;
  const cleared = retentionTimes.filter(name => current[name]).map(name => [name, 0]);
  return { ...Object.fromEntries(cleared), ...changes, retentionEnabled: true };
}

/** Undoes `changes`. A retention time that was off becomes 0, because setting it would turn it on. */
export function inverseChanges(current: OptionValues, changes: OptionValues): OptionValues {
  const wasOff = (name: string) => retentionTimes.includes(name) && !current["retentionEnabled"];
  return Object.fromEntries(Object.keys(changes).map(name => [name, wasOff(name) ? 0 : current[name]]));
}

/** Whether stored messages are ever deleted. */
export const hasRetention = (values: OptionValues) =>
  !!values["maxWaitTimeSeconds"] ||
  (!!values["retentionEnabled"] && !!(values["retentionSeconds"] || values["completedRetentionSeconds"]));
