// Acknowledging alerts, and mapping the broker's suggested fixes to actions.
import type { ApiRequest } from "../api/client";
import { isDeadLetterAlert, isSizeAlert } from "../api/queries";
import { operatorName, rememberOperatorName } from "../api/session";
import type { Alert, ResponseOf } from "../api/types";
import { groupLink, partitionLink, queueLink, runLink, workflowLink } from "../lib/navigation";
import { link } from "../lib/router";
import { display } from "../lib/text";
import { sendOne, undoWith, type Action } from "./action";
import { replayMatching, type ReplayFilter } from "./dead-letters";
import { deleteGroup, resumeGroup } from "./groups";
import { lockRequest } from "./keys";

type Suggestion = Alert["actions"][number];

const isReplay = (suggestion: Suggestion) => suggestion.path.endsWith("/dlq/replay");

/** The dead letters that an alert is about, as its suggested replay selects them. */
function deadLetterFilter(alert: Alert, queue: string): ReplayFilter {
  const { signature, from, to } = (alert.actions.find(isReplay)?.body ?? {}) as Partial<ReplayFilter>;
  return { queue, consumerGroup: alert.group ?? undefined, signature, from, to };
}

/** The page that shows what an alert is about. */
export function alertLink(alert: Alert): string {
  const { queue, group, partition } = alert;
  if (alert.outbox) return link("outboxes");
  if (alert.workflow)
    return alert.count === 1 && partition ? runLink(alert.workflow, partition) : workflowLink(alert.workflow);
  if (queue === null) return link(isDeadLetterAlert(alert) ? "dead" : "cluster");
  if (isDeadLetterAlert(alert))
    return link("letters", { queue, group, signature: deadLetterFilter(alert, queue).signature });
  if (isSizeAlert(alert)) return queueLink(queue);
  if (alert.rule.includes("timer")) return link("timers", { queue });
  if (partition !== null) return partitionLink(queue, partition);
  return group === null ? queueLink(queue) : groupLink(group, queue);
}

/** Prefers a dedicated dialog, which has exact counts, to the generic one. */
function actionFor(alert: Alert, suggestion: Suggestion, request: ApiRequest): Action {
  const { queue, group } = alert;
  if (queue !== null && !alert.workflow && isReplay(suggestion))
    return { ...replayMatching(deadLetterFilter(alert, queue)), label: "Replay" };
  if (queue !== null && group !== null) {
    if (suggestion.path.endsWith("/pause")) return resumeGroup({ queue, group });
    if (suggestion.method === "DELETE" && suggestion.path.split("/").at(-2) === "queues")
      return deleteGroup({ queue, group }, alert.count);
  }
  const destructive = suggestion.method === "DELETE";
  return {
    label: suggestion.text,
    role: destructive ? "admin" : "read-write",
    destructive,
    preview: () => ({ effects: [display(alert.why)], ...sendOne(request, () => ({ text: "Done." })) }),
  };
}

/** The broker's suggestions that change something. */
export const suggestedActions = (alert: Alert) =>
  alert.actions
    .filter(suggestion => suggestion.method !== "GET")
    .map(suggestion => {
      const request = {
        method: suggestion.method,
        path: suggestion.path.replace(/^\//, ""),
        body: suggestion.body,
      };
      return { request, action: actionFor(alert, suggestion, request) };
    });

/** An acknowledgement is a lock whose name starts with this. */
export const acknowledgementPrefix = "needs/";
const acknowledgementSeconds = 3600;

/** A lock name has at most 256 bytes and no "#", so a long id is cut and gets its FNV-1a hash. */
export function acknowledgementLock(alert: Alert) {
  const maxCharacters = 50;
  const characters = Array.from(alert.id.replace(/[\u0000-\u001f\u007f#]/g, "_"));
  const name = acknowledgementPrefix + characters.slice(0, maxCharacters).join("");
  if (characters.length <= maxCharacters) return name;
  const hash = characters.reduce(
    (state, character) => Math.imul(state ^ character.codePointAt(0)!, 16777619) >>> 0,
    2166136261,
  );
  return `${name}~${hash.toString(16)}`;
}

export const acknowledgeAlert = (alert: Alert): Action => ({
  label: "Acknowledge",
  role: "read-write",
  fields: [{ name: "owner", label: "Your name", value: operatorName() }],
  preview: inputs => {
    const owner = inputs["owner"].trim();
    const name = acknowledgementLock(alert);
    const effects = [`For one hour, other users see that you are handling “${display(alert.title)}”.`];
    if (!owner) return { effects };
    const request = lockRequest({ op: "acquire", name, owner, ttlSeconds: acknowledgementSeconds });
    return {
      effects,
      ...sendOne<ResponseOf<"locks">>(request, ({ results: [result] }) => {
        if (!result.acquired)
          return { failed: true, text: `Already acknowledged by ${display(result.holders?.[0]?.owner)}.` };
        rememberOperatorName(owner);
        return {
          text: "Alert acknowledged.",
          undo: undoWith("Withdraw", lockRequest({ op: "release", name, token: result.token })),
        };
      }),
    };
  },
});
