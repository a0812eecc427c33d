// Actions on queues: create, configure, purge and delete.
import { ApiError, apiPath, get, postRequest, type ApiRequest } from "../api/client";
import { findQueue, groupsOfQueue, readCluster } from "../api/queries";
import type { Health, Queue, ResponseOf } from "../api/types";
import { CopyButton } from "../components/copy-button";
import { JsonView } from "../components/json-view";
import { formatBytes, formatCount, formatExactBytes, parseBytes, plural, sum } from "../lib/format";
import { queueLink } from "../lib/navigation";
import {
  defaultOf,
  describeRetries,
  formatOption,
  hasRetention,
  inverseChanges,
  queueOptions,
  type OptionValue,
  type OptionValues,
  type QueueOption,
  withImpliedRetention,
} from "../lib/queue-options";
import { link } from "../lib/router";
import { toCurlSequence, toQueenctl } from "../lib/shell-command";
import { confirmationText, display, displayGroup, joinNames } from "../lib/text";
import {
  FieldError,
  includeNewerField,
  moreMessages,
  outdated,
  readBytes,
  readDecimal,
  readInteger,
  sendUnlessChanged,
  undoUnlessChanged,
  type Action,
  type ActionPreview,
  type Field,
  type Inputs,
  type Outcome,
  type Send,
} from "./action";
import { findSeekChange, previewSeek, seekRequest } from "./groups";
import { describeError, UnconfirmedError } from "./retry";

type Configured = ResponseOf<"configureQueue">;

const configureRequest = (queue: string, options: OptionValues) =>
  postRequest(["configure"], { queue, options });
const deleteRequest = (queue: string): ApiRequest => ({
  method: "DELETE",
  path: apiPath(["resources", "queues", queue]),
});

const readQueue = (name: string) => get<ResponseOf<"getQueue">>(apiPath(["resources", "queues", name]));

function toInput({ unit }: QueueOption, value: OptionValue) {
  if (unit === "bytes" && value) return formatExactBytes(Number(value));
  return value === false ? "" : String(value);
}

function optionField(option: QueueOption, value: OptionValue): Field {
  const { name, label, unit, effect } = option;
  const field = { name, label, value: toInput(option, value), half: true };
  if (unit === "boolean") return { ...field, type: "checkbox", help: input => effect(input !== "") };
  if (unit === "text") return { ...field, help: effect };
  if (unit === "bytes") return { ...field, help: input => effect(parseBytes(input) ?? 0) };
  // Not a "number" field, whose keypad has no decimal point.
  if (unit === "factor") return { ...field, help: input => effect(Number(input)) };
  return {
    ...field,
    type: "number",
    unit: unit === "count" ? "times" : unit,
    help: input => effect(Number(input)),
  };
}

function readOption({ name, unit }: QueueOption, inputs: Inputs): OptionValue {
  if (unit === "boolean") return inputs[name] !== "";
  if (unit === "text") return inputs[name];
  return (unit === "bytes" ? readBytes : unit === "factor" ? readDecimal : readInteger)(inputs, name);
}

/** The options whose input differs from `current`. */
function readChanges(options: QueueOption[], current: OptionValues, inputs: Inputs) {
  const changes: OptionValues = {};
  for (const option of options) {
    const value = readOption(option, inputs);
    if (value !== current[option.name]) changes[option.name] = value;
  }
  const { retryBackoff, retryDelay } = { ...current, ...changes };
  // The broker turns an unchanged backoff off with the delay.
  if ("retryBackoff" in changes && Number(retryBackoff) > 1 && retryDelay === 0)
    throw new FieldError("retryBackoff", "A backoff above 1 needs a retry delay.");
  return changes;
}

/** Combinations that the broker accepts, but that end in a full queue or ever more partitions. */
function growthWarnings(values: OptionValues) {
  const warnings = [];
  if (values["maxStoredBytes"] && !hasRetention(values))
    warnings.push(
      "Without retention, consumed messages count towards the size limit, and a full queue stays full.",
    );
  if (values["unordered"] && !(hasRetention(values) && values["idlePartitionSeconds"]))
    warnings.push(
      "Without retention and the removal of idle partitions, every job leaves a partition behind.",
    );
  return warnings;
}

const withWarnings = (text: string, { warnings = [] }: Configured) =>
  [text, ...warnings.map(warning => `Note: ${warning}.`)].join(" ");

const optionsAtCreation = [
  "leaseTime",
  "deliveryLimit",
  "retryLimit",
  "retryDelay",
  "retryBackoff",
  "retryDelayMax",
  "retryJitter",
  "idlePartitionSeconds",
  "maxStoredBytes",
].map(name => queueOptions.find(option => option.name === name)!);

/** Changes the fields that are still at their default to the default of the chosen type. */
function switchDefaults(type: string, inputs: Inputs): Inputs {
  const inputFor = (option: QueueOption, queueType: string) =>
    toInput(option, defaultOf(option, queueType === "jobs"));
  return Object.fromEntries(
    optionsAtCreation
      .filter(option => inputs[option.name] === inputFor(option, inputs["type"]))
      .map(option => [option.name, inputFor(option, type)]),
  );
}

export const createQueue = (): Action => ({
  label: "Create queue",
  role: "read-write",
  icon: "add",
  fields: [
    {
      name: "queue",
      label: "Name",
      placeholder: "shop.orders",
      help: "The part before the first dot is the namespace.",
    },
    {
      name: "type",
      label: "Type",
      type: "choice",
      value: "ordered",
      options: [
        ["ordered", "Ordered queue"],
        ["jobs", "Job queue"],
      ],
      help: type =>
        type === "jobs"
          ? "For independent work, such as emails. Any number of workers share the jobs, and a failing one delays no other."
          : "For events whose order matters. The messages of a partition go to one worker at a time.",
      presets: switchDefaults,
    },
    ...optionsAtCreation.map(option => optionField(option, option.defaultValue)),
  ],
  preview: async inputs => {
    const name = inputs["queue"].trim();
    const unordered = inputs["type"] === "jobs";
    if (!name)
      return { effects: ["A push also creates its queue. Creating it first lets you choose its options."] };
    if (await findQueue(name)) throw new FieldError("queue", "A queue with this name already exists.");
    const defaults = Object.fromEntries(
      queueOptions.map(option => [option.name, defaultOf(option, unordered)]),
    );
    const options = { ...(unordered && { unordered }), ...readChanges(optionsAtCreation, defaults, inputs) };
    const values = { ...defaults, ...options };
    return {
      effects: [
        [
          unordered && "Completed jobs are kept for an hour.",
          describeRetries(values),
          "The type is fixed once the queue has partitions; its options can be changed at any time.",
        ]
          .filter(Boolean)
          .join(" "),
      ],
      warnings: growthWarnings(values),
      ...sendUnlessChanged<Configured>(
        async () => (await findQueue(name)) && "the queue has been created",
        configureRequest(name, options),
        response => ({
          text: withWarnings(`Created ${display(name, 60)}.`, response),
          link: { label: "Open queue", url: queueLink(name) },
        }),
      ),
    };
  },
});

/** As the broker does for a queue that becomes unordered, but where the user can see and change it. */
const removeIdlePartitions: Field["presets"] = (unordered, inputs): Inputs =>
  unordered && inputs["idlePartitionSeconds"] === "0" ? { idlePartitionSeconds: "60" } : {};

/** Configuring a deleted queue would create it, with the defaults for all other options. */
async function findOptionsChange({ name, id }: Queue, expected: OptionValues) {
  try {
    const latest = await readQueue(name);
    const values: OptionValues = latest.options;
    if (latest.id !== id) return "the queue has been replaced";
    return (
      queueOptions.some(option => values[option.name] !== expected[option.name]) &&
      "the queue has been configured"
    );
  } catch (error) {
    if (error instanceof ApiError && error.isNotFound) return "the queue has been deleted";
    throw error;
  }
}

export function editOptions(queue: Queue): Action {
  const current: OptionValues = queue.options;
  const options = queueOptions.filter(option => option.name in current);
  return {
    label: "Edit options",
    role: "read-write",
    icon: "edit",
    fields: options.map(option => ({
      ...optionField(option, current[option.name]),
      ...(option.name === "unordered" && { half: false, presets: removeIdlePartitions }),
    })),
    preview: inputs => {
      const title = `Edit the options of ${display(queue.name, 60)}`;
      const changes = withImpliedRetention(current, readChanges(options, current, inputs));
      const changed = options.filter(option => option.name in changes);
      if (!changed.length) return { title, effects: ["No changes yet."], confirmLabel: "Save changes" };
      const values = { ...current, ...changes };
      if ("unordered" in changes) {
        if (queue.partitions)
          throw new FieldError(
            "unordered",
            `This can be changed only while the queue has no partitions. It has ${formatCount(queue.partitions)}.`,
          );
        // Unless it is named, the broker changes it too.
        changes["idlePartitionSeconds"] = values["idlePartitionSeconds"];
      }
      const previous = inverseChanges(current, changes);
      const retries = changed.some(({ name }) => name.startsWith("retry")) && describeRetries(values);
      const limit = Number(changes["maxStoredBytes"]);
      const isOverLimit = limit > 0 && (queue.storedBytes ?? 0) >= limit;
      return {
        title,
        effects: [
          ...changed.map(option => (
            <>
              <b>
                {option.label}: {formatOption(option, current[option.name])} →{" "}
                {formatOption(option, changes[option.name])}.
              </b>{" "}
              {option.onChange}
            </>
          )),
          ...(retries ? [retries] : []),
        ],
        warnings: [
          ...(isOverLimit
            ? [`The queue stores ${formatBytes(queue.storedBytes)}, so it will refuse pushes.`]
            : []),
          ...growthWarnings(values),
        ],
        confirmLabel: `Save ${plural(changed.length, "change")}`,
        ...sendUnlessChanged<Configured>(
          () => findOptionsChange(queue, current),
          configureRequest(queue.name, changes),
          response => ({
            text: withWarnings("Options saved.", response),
            undo: undoUnlessChanged(
              "Restore previous values",
              () => findOptionsChange(queue, response.options),
              configureRequest(queue.name, previous),
            ),
          }),
        ),
      };
    },
  };
}

/** Everything that is lost when a queue is deleted. */
async function previewDeletion(name: string, inputs: Inputs) {
  const readContents = async () => {
    // Timers come first, so that one that fires meanwhile is counted as a message.
    const timers = await get<{ count: number }>(apiPath(["timers", name], { mode: "count" }));
    const [queue, groups] = await Promise.all([readQueue(name), groupsOfQueue(name)]);
    return { timers, queue, groups };
  };
  const { timers, queue, groups } = await readContents();
  const { total, pending, deadLetter } = queue.messages;
  const groupNames = groups.length
    ? ` (${joinNames(groups.map(group => displayGroup(group.name, 40)))})`
    : "";
  const description = (
    <>
      This deletes <b>{plural(total, "message")}</b> ({formatCount(pending)} pending),{" "}
      {plural(deadLetter, "dead letter")}, {plural(timers.count, "timer")} and any flow policies. It keeps{" "}
      {plural(groups.length, "consumer group")}
      {groupNames}. It cannot be undone.
    </>
  );
  const findChange = async () => {
    const latest = await readContents();
    const { id, options, messages } = latest.queue;
    if (id !== queue.id || JSON.stringify(options) !== JSON.stringify(queue.options))
      return "the queue has been replaced or configured";
    if (latest.groups.some(group => !groups.some(previewed => previewed.name === group.name)))
      return "a consumer group has been created";
    if (inputs["includeNewer"]) return false;
    if (latest.timers.count > timers.count) return "the timer count has grown";
    return (
      (messages.total > total || messages.pending > pending || messages.deadLetter > deadLetter) &&
      moreMessages
    );
  };
  const isGone = () =>
    readQueue(name).then(
      latest => latest.id !== queue.id,
      (error: unknown) => error instanceof ApiError && error.isNotFound,
    );
  const remove = async (sender: Send) => {
    try {
      await sender(deleteRequest(name), findChange);
    } catch (error) {
      // The attempt whose response was lost may have deleted the queue.
      if (!(error instanceof UnconfirmedError && (await isGone()))) throw error;
    }
  };
  return { queue, description, findChange, remove };
}

/** Moves every consumer group to the end. A seek to the preview's time could move a group back. */
async function previewSkip(queue: string, inputs: Inputs): Promise<ActionPreview> {
  const subscriptions = (await groupsOfQueue(queue)).map(({ name }) => ({ queue, group: name }));
  if (!subscriptions.length)
    return {
      effects: [
        "No consumer group reads this queue yet, so none can skip its messages. To remove them, delete the stored data or the queue.",
      ],
    };
  const dryRuns = async () => {
    const results = [];
    for (const subscription of subscriptions) results.push(await previewSeek(subscription, { toEnd: true }));
    return results;
  };
  const previewed = await dryRuns();
  if (sum(previewed, dryRun => dryRun.skipped) === 0) return { effects: ["No messages are pending."] };
  const groupName = (index: number) => displayGroup(subscriptions[index].group, 60);
  const requests = subscriptions.map(subscription => seekRequest(subscription, { toEnd: true }));
  return {
    effects: [
      ...previewed.map((dryRun, index) => (
        <>
          {groupName(index)} skips <b>{plural(dryRun.skipped, "message")}</b>.
        </>
      )),
      "Current leases end. The messages stay stored until retention deletes them, so a new group can read them, and resetting a group's offsets brings them back.",
    ],
    confirmation: confirmationText(queue),
    request: requests[0],
    laterRequests: requests.slice(1),
    run: async context => {
      const current = await dryRuns();
      if (current.some((dryRun, index) => findSeekChange(previewed[index], dryRun, inputs)))
        return outdated(moreMessages);
      for (const [index, request] of requests.entries()) {
        const findChange = async () =>
          findSeekChange(previewed[index], await previewSeek(subscriptions[index], { toEnd: true }), inputs);
        // The requests for earlier groups may have taken long.
        const change = index > 0 && (await findChange());
        if (change) throw new Error(`${groupName(index)} skipped nothing, because ${change}.`);
        await context.send(request, findChange);
      }
      const counts = current.map(
        ({ skipped }, index) => `${plural(skipped, "message")} for ${groupName(index)}`,
      );
      return { text: `Skipped ${counts.join(", ")}.` };
    },
  };
}

/** Any voter may lead the queue's Raft group. A scoped token can ask only the node that serves the page. */
async function isDiskFull() {
  try {
    return (await readCluster()).members.some(node => node.role === "voter" && node.host?.disk.writesRefused);
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 403)) throw error;
    return !(await get<Health>("health", { acceptStatus: 503 })).raft.storageReady;
  }
}

/** The outcome has the only remaining copy of the queue's options. */
const notRecreated = (creation: ApiRequest, error: unknown): Outcome => ({
  failed: true,
  text: `The queue was deleted, but creating it again failed: ${describeError(error)} A push now creates it with the default options. To restore its options, copy this request before you close the dialog, and send it.`,
  content: (
    <>
      <JsonView value={creation.body} label="Request" />
      <CopyButton text={toCurlSequence([creation])}>Copy as curl</CopyButton>
    </>
  ),
});

/** Deletes the queue and creates it again with the same options. */
async function previewRecreation(name: string, inputs: Inputs): Promise<ActionPreview> {
  const { queue, description, findChange, remove } = await previewDeletion(name, inputs);
  // A push between the two requests would be stored unencrypted.
  if (queue.options.encryptionEnabled)
    return {
      effects: [
        "An encrypted queue cannot be recreated safely while producers run. Stop them, and delete the queue.",
      ],
    };
  // A push between the two requests would create an ordered queue, whose type is then fixed.
  if (queue.options.unordered)
    return {
      effects: [
        "A job queue cannot be recreated safely while producers run. Skip its pending messages instead, or stop the producers, delete the queue and create it again.",
      ],
    };
  const options = { ...queue.options, namespace: queue.namespace, task: queue.task };
  return {
    effects: [description, "The queue is then created again with the same options."],
    warnings: ["This takes two requests. Between them, a push creates the queue with the default options."],
    confirmation: confirmationText(name),
    request: deleteRequest(name),
    laterRequests: [configureRequest(name, options)],
    run: async context => {
      if (await isDiskFull())
        return {
          failed: true,
          text: "Nothing changed, because a node's disk is full, so the queue could not be created again. To free space, shorten the queue's retention, or delete the queue.",
        };
      const change = await findChange();
      if (change) return outdated(change);
      await remove(context.send);
      try {
        await context.send(configureRequest(name, options));
      } catch (error) {
        return notRecreated(configureRequest(name, options), error);
      }
      return { text: "The queue is empty." };
    },
  };
}

export const purgeQueue = (name: string): Action => ({
  label: "Purge queue",
  role: "admin",
  icon: "delete",
  destructive: true,
  fields: [
    {
      name: "mode",
      label: "What to purge",
      type: "select",
      value: "skip",
      options: [
        ["skip", "Skip pending messages"],
        ["delete", "Delete all stored data"],
      ],
    },
    includeNewerField,
  ],
  preview: async inputs => ({
    title: `Purge ${display(name, 60)}`,
    ...(await (inputs["mode"] === "skip" ? previewSkip : previewRecreation)(name, inputs)),
  }),
});

export const deleteQueue = (name: string): Action => ({
  label: "Delete queue",
  role: "admin",
  icon: "delete",
  destructive: true,
  fields: [includeNewerField],
  preview: async inputs => {
    const { description, findChange, remove } = await previewDeletion(name, inputs);
    return {
      title: `Delete the queue ${display(name, 60)}`,
      effects: [description, "A push to this name creates a new, empty queue."],
      confirmation: confirmationText(name),
      queenctl: toQueenctl("queue", "delete", name, "--yes"),
      request: deleteRequest(name),
      run: async context => {
        const change = await findChange();
        if (change) return outdated(change);
        await remove(context.send);
        return { text: "Queue deleted.", link: { label: "All queues", url: link("queues") } };
      },
    };
  },
});
