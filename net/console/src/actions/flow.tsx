// Actions on a consumer group's flow policy. The broker replaces a policy as a whole, so each action
// changes one part of the latest version. The broker checks the ranges.
import { get, type ApiRequest } from "../api/client";
import { flowPath } from "../api/queries";
import type { Flow, FlowPolicy, Limits, NamedKey } from "../api/types";
import { closeModal } from "../components/modal";
import { defaultBurst, defaultPeriodMs, describeLimits, limitsOfKey, namedKeys } from "../lib/flow-policy";
import { plural } from "../lib/format";
import { groupLink } from "../lib/navigation";
import { toQueenctl } from "../lib/shell-command";
import { confirmationText, defaultGroup, display, displayGroup } from "../lib/text";
import {
  FieldError,
  outdated,
  readInteger,
  undoUnlessChanged,
  type Action,
  type ActionPreview,
  type Field,
  type Inputs,
} from "./action";
import { describeSubscription } from "./groups";

type Subscription = { queue: string; group: string };
/** Null stands for no policy. */
type PolicyChange = (current: FlowPolicy | null) => FlowPolicy | null;

const unlimited: FlowPolicy = { concurrency: null, rate: null, keySeparator: null, perKey: null, keys: {} };
const leasesContinue = "The change applies to new leases; current ones continue.";

const readRequest = ({ queue, group }: Subscription) => ({ method: "GET", path: flowPath(queue, group) });
const readPolicy = async (subscription: Subscription) =>
  (await get<Flow>(readRequest(subscription).path)).flow;

function writeRequest({ queue, group }: Subscription, policy: FlowPolicy | null): ApiRequest {
  const path = flowPath(queue, group);
  return policy ? { method: "PUT", path, body: policy } : { method: "DELETE", path };
}

/** Refuses a change if the `part` of the policy that it overwrites differs from the previewed one. */
const unlessEdited =
  (
    previewed: FlowPolicy | null,
    part: (policy: FlowPolicy | null) => unknown,
    change: PolicyChange,
  ): PolicyChange =>
  latest => {
    if (JSON.stringify(part(latest)) !== JSON.stringify(part(previewed)))
      throw new Error(outdated("the policy has been edited").text);
    return change(latest);
  };

/** The `request` and `run` of a preview. The run reads again, to keep what others changed meanwhile. */
const sendChange = (
  subscription: Subscription,
  previewed: FlowPolicy | null,
  change: PolicyChange,
  outcome: { text: string; link?: { label: string; url: string } },
): Pick<ActionPreview, "request" | "run"> => ({
  request: writeRequest(subscription, change(previewed)),
  run: async ({ send }) => {
    const { flow: previous } = await send<Flow>(readRequest(subscription));
    const { flow: saved } = await send<Flow>(writeRequest(subscription, change(previous)));
    const findChange = async () =>
      JSON.stringify(await readPolicy(subscription)) !== JSON.stringify(saved) &&
      "the policy has been edited";
    const undoLabel = previous ? "Restore previous policy" : "Remove it again";
    return {
      ...outcome,
      undo: undoUnlessChanged(undoLabel, findChange, writeRequest(subscription, previous)),
    };
  },
});

// -- limits --------------------------------------------------------------------

/** Whose limits a set of fields holds. It prefixes their names. */
type Scope = "group" | "perKey" | "key";

function limitFields(scope: Scope, limits: Limits | null | undefined): Field[] {
  const { concurrency, rate } = limits ?? {};
  const suffix = scope === "perKey" ? " per key" : "";
  const placeholder = scope === "key" ? "as for every key" : "no limit";
  const subject = { group: "the group", perKey: "each key", key: "this key" }[scope];
  // A default burst stays empty, so that it follows a change of the rate.
  const burst = rate && rate.burst !== defaultBurst(rate.messages, rate.perMs) ? rate.burst : undefined;
  const field = (name: string, label: string, value: number | null | undefined, extra: Partial<Field>) => ({
    name: `${scope}-${name}`,
    label: label + suffix,
    type: "number" as const,
    value: String(value ?? ""),
    half: true,
    ...extra,
  });
  return [
    field("concurrency", "Concurrency", concurrency, {
      unit: "leases",
      placeholder,
      help: `Partitions of ${subject} that are leased at once.`,
    }),
    field("messages", "Rate", rate?.messages, {
      unit: "messages",
      placeholder,
      help: `Deliveries for ${subject} in each period.`,
    }),
    field("perMs", "Period", rate?.perMs ?? defaultPeriodMs, {
      unit: "milliseconds",
      help: "The period of the rate, at most an hour.",
    }),
    field("burst", "Burst", burst, {
      unit: "messages",
      placeholder: "what accrues in 100 ms",
      help: "The most that are delivered at once after a pause.",
    }),
  ];
}

function readLimits(scope: Scope, inputs: Inputs) {
  const read = (name: string) =>
    inputs[`${scope}-${name}`].trim() ? readInteger(inputs, `${scope}-${name}`, 1) : null;
  const [concurrency, messages, period, burst] = ["concurrency", "messages", "perMs", "burst"].map(read);
  if (messages === null && burst !== null) throw new FieldError(`${scope}-burst`, "A burst needs a rate.");
  const perMs = period ?? defaultPeriodMs;
  const rate = messages === null ? null : { messages, perMs, burst: burst ?? defaultBurst(messages, perMs) };
  return { concurrency, rate };
}

/** One line for each pair of descriptions that differ. */
const describeChanges = (rows: [label: string, before: string, after: string][]) =>
  rows
    .filter(([, before, after]) => before !== after)
    .map(([label, before, after]) => (
      <b>
        {label}: {before} → {after}.
      </b>
    ));

// -- the policy ----------------------------------------------------------------

const policyFields = (policy: FlowPolicy | null): Field[] => [
  ...limitFields("group", policy),
  {
    name: "keySeparator",
    label: "Key separator",
    value: policy?.keySeparator ?? "",
    placeholder: "none: every partition is a key",
    help: "A partition's key is its name up to the first separator. In a job queue, / makes it the partition that the producer sent.",
  },
  ...limitFields("perKey", policy?.perKey),
];

function readPolicyFields(inputs: Inputs) {
  const limits = readLimits("group", inputs);
  const perKey = readLimits("perKey", inputs);
  return {
    ...limits,
    keySeparator: inputs["keySeparator"] || null,
    perKey: perKey.concurrency || perKey.rate ? perKey : null,
  };
}

const limitsOf = (policy: FlowPolicy | null) => ({ ...policy, keys: null });

function previewPolicy(
  subscription: Subscription,
  current: FlowPolicy | null,
  inputs: Inputs,
): ActionPreview {
  const edited = readPolicyFields(inputs);
  const separatorOf = (policy: Pick<FlowPolicy, "keySeparator"> | null) =>
    policy?.keySeparator ? `“${display(policy.keySeparator)}”` : "none";
  const changes = describeChanges([
    ["Group", describeLimits(current), describeLimits(edited)],
    ["Key separator", separatorOf(current), separatorOf(edited)],
    ["Each key", describeLimits(current?.perKey), describeLimits(edited.perKey)],
  ]);
  const title = `Flow policy of ${describeSubscription(subscription)}`;
  const confirmLabel = "Save policy";
  if (current && !changes.length) return { title, confirmLabel, effects: ["No changes yet."] };
  const keyCount = namedKeys(current).size;
  const keysNote = keyCount
    ? `This keeps ${plural(keyCount, "named key")}.`
    : "Once the policy is saved, keys can be named to get their own limits, weight and priority.";
  const keepKeys = unlessEdited(current, limitsOf, latest => ({ ...edited, keys: latest?.keys ?? {} }));
  const url = groupLink(subscription.group, subscription.queue);
  return {
    title,
    confirmLabel,
    effects: [
      ...(changes.length
        ? changes
        : ["Without limits, the policy only shares deliveries fairly among keys."]),
      `${leasesContinue} ${keysNote}`,
    ],
    ...sendChange(subscription, current, keepKeys, {
      text: "Flow policy saved.",
      link: "group" in inputs ? { label: "Open group", url } : undefined,
    }),
  };
}

export const editFlowPolicy = (subscription: Subscription, policy: FlowPolicy | null): Action => ({
  label: policy ? "Edit flow policy" : "Set flow policy",
  role: "read-write",
  icon: "bottleneck",
  fields: policyFields(policy),
  preview: async inputs => previewPolicy(subscription, await readPolicy(subscription), inputs),
});

/** Sets the first policy of any group, so that the limits can be in place before its first pop. */
export const limitGroup = (queue: string): Action => ({
  label: "Limit a consumer group",
  role: "read-write",
  icon: "bottleneck",
  fields: [
    {
      name: "group",
      label: "Consumer group",
      placeholder: "default group",
      help: "The group need not exist yet.",
    },
    ...policyFields(null),
  ],
  preview: async inputs => {
    const group = inputs["group"] || defaultGroup;
    if (!(await readPolicy({ queue, group }))) return previewPolicy({ queue, group }, null, inputs);
    const existing = (
      <>
        There is already a flow policy for{" "}
        <a href={groupLink(group, queue)} onClick={closeModal}>
          {displayGroup(group, 60)}
        </a>
        . Edit it on the group's page.
      </>
    );
    return { effects: [existing], confirmLabel: "Save policy" };
  },
});

export const removeFlowPolicy = (subscription: Subscription): Action => ({
  label: "Remove flow policy",
  role: "read-write",
  icon: "delete",
  destructive: true,
  preview: async () => {
    const title = `Remove the flow policy of ${describeSubscription(subscription)}`;
    const current = await readPolicy(subscription);
    if (!current) return { title, effects: ["The group has no flow policy."] };
    return {
      title,
      effects: [
        `This removes the limits of the group (${describeLimits(current)}), those of each key (${describeLimits(current.perKey)}), and ${plural(namedKeys(current).size, "named key")}.`,
      ],
      warnings: ["Workers then receive the backlog as fast as they pop."],
      confirmation: confirmationText(displayGroup(subscription.group)),
      queenctl: toQueenctl("cg", "flow", subscription.group, subscription.queue, "--clear"),
      ...sendChange(
        subscription,
        current,
        unlessEdited(
          current,
          policy => policy,
          () => null,
        ),
        { text: "Flow policy removed." },
      ),
    };
  },
});

// -- named keys ----------------------------------------------------------------

/** Names a key, or with null removes its name. */
const changeKey = (previewed: FlowPolicy | null, key: string, named: NamedKey | null) =>
  unlessEdited(
    previewed,
    policy => policy && [policy.keySeparator, namedKeys(policy).get(key)],
    current => {
      const keys = namedKeys(current);
      if (named) keys.set(key, named);
      else keys.delete(key);
      return { ...(current ?? unlimited), keys: Object.fromEntries(keys) };
    },
  );

function describeKeyChanges(policy: FlowPolicy, before: NamedKey | undefined, after: NamedKey | undefined) {
  const limits = (named: NamedKey | undefined) => describeLimits(limitsOfKey(policy, named));
  return describeChanges([
    ["Limits", limits(before), limits(after)],
    ["Weight", String(before?.weight ?? 1), String(after?.weight ?? 1)],
    ["Priority", String(before?.priority ?? 0), String(after?.priority ?? 0)],
  ]);
}

/** Without a `key` the form asks for one. A given one is not editable, since it may not be typable. */
export const editKey = (subscription: Subscription, key?: string, named?: NamedKey): Action => ({
  label: key === undefined ? "Add named key" : "Edit key",
  role: "read-write",
  icon: key === undefined ? "add" : "edit",
  fields: [
    { name: "key", label: "Key", placeholder: "acme", visible: () => key === undefined },
    {
      name: "weight",
      label: "Weight",
      type: "number",
      value: String(named?.weight ?? 1),
      help: "1 to 1,000. Keys of equal priority share deliveries in this proportion.",
      half: true,
    },
    {
      name: "priority",
      label: "Priority",
      value: String(named?.priority ?? 0),
      help: "-9 to 9. Higher goes first, and lower keys can starve.",
      half: true,
    },
    ...limitFields("key", named),
  ],
  preview: async inputs => {
    const confirmLabel = "Save key";
    const name = key ?? inputs["key"];
    const edited = {
      ...readLimits("key", inputs),
      weight: readInteger(inputs, "weight", 1),
      priority: readInteger(inputs, "priority", -9),
    };
    if (key === undefined && !name)
      return { confirmLabel, effects: ["A named key has its own limits, weight and priority."] };
    const current = await readPolicy(subscription);
    const before = namedKeys(current).get(name);
    if (key === undefined && before)
      throw new FieldError("key", "The policy already names this key. Edit it in the table of keys.");
    const separator = current?.keySeparator;
    return {
      title: `Key ${display(name, 60)} of ${describeSubscription(subscription)}`,
      confirmLabel,
      effects: [...describeKeyChanges(current ?? unlimited, before, edited), leasesContinue],
      warnings:
        separator && name.includes(separator)
          ? [`No partition has this key, because a key ends before the first “${display(separator)}”.`]
          : [],
      ...sendChange(subscription, current, changeKey(current, name, edited), { text: "Key saved." }),
    };
  },
});

export const removeKey = (subscription: Subscription, key: string): Action => ({
  label: "Remove named key",
  role: "read-write",
  icon: "delete",
  destructive: true,
  preview: async () => {
    const title = `Remove the named key ${display(key, 60)}`;
    const current = await readPolicy(subscription);
    const named = namedKeys(current).get(key);
    if (!current || !named) return { title, effects: ["The policy does not name this key."] };
    return {
      title,
      effects: [
        ...describeKeyChanges(current, named, undefined),
        "Its messages are then delivered like those of any other key.",
      ],
      ...sendChange(subscription, current, changeKey(current, key, null), { text: "Named key removed." }),
    };
  },
});
