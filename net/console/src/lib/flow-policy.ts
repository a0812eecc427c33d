// A consumer group's flow policy: its limits in words, and its keys with their current state.
import type { Flow, FlowKey, FlowPolicy, Limits, NamedKey, Rate } from "../api/types";
import { formatCount, formatExactDuration, plural } from "./format";
import { displayGroup } from "./text";

/** A key that the policy names, that the leader reports on, or both. */
export type KeyStatus = { key: string; named?: NamedKey; state?: FlowKey };

/** The leader reports on at most this many keys. */
export const maxReportedKeys = 100;
export const defaultPeriodMs = 1000;

/** The broker's default: the tokens that accrue in 100 ms. */
export const defaultBurst = (messages: number, perMs: number) =>
  Math.min(1_000_000, Math.max(1, Math.floor((messages * 100) / perMs)));

const periodUnits: Record<number, string> = { 1000: "s", 60_000: "min", 3_600_000: "h" };

/** "100/s", "5/min" or "3 per 10 s". */
export const formatRateLimit = ({ messages, perMs }: Rate) =>
  formatCount(messages) +
  (periodUnits[perMs] ? `/${periodUnits[perMs]}` : ` per ${formatExactDuration(perMs)}`);

/** "5 leases, 100/s, burst 10", or "no limit". */
export function describeLimits(limits: Limits | null | undefined) {
  const { concurrency, rate } = limits ?? {};
  const parts = [
    concurrency && plural(concurrency, "lease"),
    rate && `${formatRateLimit(rate)}, burst ${formatCount(rate.burst)}`,
  ];
  return parts.filter(Boolean).join(", ") || "no limit";
}

/** A map, because a key may be called `__proto__` or `constructor`. */
export const namedKeys = (policy: FlowPolicy | null) =>
  new Map<string, NamedKey>(Object.entries(policy?.keys ?? {}));

/** The limits that apply to a key: its own, and otherwise those for every key. */
export const limitsOfKey = (policy: FlowPolicy, named: NamedKey | undefined): Limits => ({
  concurrency: named?.concurrency ?? policy.perKey?.concurrency,
  rate: named?.rate ?? policy.perKey?.rate,
});

/** The reported keys, followed by the other named ones. */
export function keyStatuses({ flow, keys }: Flow): KeyStatus[] {
  const named = namedKeys(flow);
  const reported = new Map(keys.map(state => [state.key, state]));
  return [...new Set([...reported.keys(), ...named.keys()])].map(key => ({
    key,
    named: named.get(key),
    state: reported.get(key),
  }));
}

/** How the policy holds back the group at the moment. Empty if it does not. */
export function describeThrottling({ consumerGroup, heldBy, keys }: Flow): string {
  const group = displayGroup(consumerGroup, 60);
  if (heldBy) return `The ${heldBy} of ${group} holds back messages. More consumers will not help.`;
  const held = keys.filter(key => key.heldBy && key.waiting > 0).length;
  if (!held) return "";
  return `The flow policy of ${group} holds back ${keys.length < maxReportedKeys ? "" : "at least "}${plural(held, "key")}.`;
}
