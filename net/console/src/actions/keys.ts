// Actions on keys and locks. Every write is conditional on the version that the user saw.
import { postRequest } from "../api/client";
import type { KeyRow, ResponseOf } from "../api/types";
import { now } from "../lib/clock";
import { stringifyExact } from "../lib/exact-json";
import { formatExactDuration, formatTime } from "../lib/format";
import { link } from "../lib/router";
import { display } from "../lib/text";
import { readDurationMs, readJson, sendOne, type Action, type Outcome } from "./action";

type KvResults = ResponseOf<"kv">;

// Keys go in the body, because a browser normalizes a key such as ".." in a path.
const kvRequest = (operation: object) => postRequest(["kv"], { operations: [operation] });

/** An `expect` of 0 requires that the key does not exist. */
function putRequest(ns: string, key: string, value: unknown, ttlMs: number | null, expect: number) {
  const expiry = ttlMs === null ? { forever: true } : { ttlSeconds: Math.max(1, Math.round(ttlMs / 1000)) };
  return kvRequest({ op: "put", ns, key, value, ...expiry, expect });
}

const remainingTtlMs = ({ expiresAt }: KeyRow) => (expiresAt ? Date.parse(expiresAt) - now() : null);
const conflictText = "Nothing was written: the key has changed since you loaded it.";

/** Writes a row's old value back, and fails if the key is no longer at version `expect`. */
const restore = (label: string, ns: string, row: KeyRow, expect: number): Outcome["undo"] => ({
  label,
  run: async send => {
    const { results } = await send<KvResults>(
      putRequest(ns, row.key, row.value, remainingTtlMs(row), expect),
    );
    if (!results[0].applied) throw new Error(conflictText);
  },
});

export const createKey = (namespace = "", prefix = ""): Action => ({
  label: "Create key",
  role: "read-write",
  icon: "add",
  fields: [
    { name: "namespace", label: "Namespace", value: namespace, placeholder: "flags", half: true },
    { name: "key", label: "Key", value: prefix, placeholder: "checkout", half: true },
    { name: "value", label: "Value (JSON)", type: "json", value: "{}" },
    { name: "ttl", label: "Time to live", placeholder: "forever", help: "For example 30s, 5m, 2h or 7d." },
  ],
  preview: inputs => {
    const { namespace: ns, key } = inputs;
    const value = readJson(inputs, "value");
    const ttlMs = inputs["ttl"].trim() ? readDurationMs(inputs, "ttl") : null;
    if (!ns || !key) return { effects: ["Enter a namespace and a key."] };
    return {
      effects: [
        `An existing key is never overwritten. ${ttlMs === null ? "The key does not expire." : `The key expires after ${formatExactDuration(ttlMs)}.`}`,
      ],
      ...sendOne<KvResults>(putRequest(ns, key, value, ttlMs, 0), ({ results: [result] }) =>
        result.applied
          ? {
              text: `Created as version ${result.version}.`,
              link: { label: "View key", url: link("keys", { ns, prefix: key }) },
            }
          : { failed: true, text: "Nothing was written: the key already exists." },
      ),
    };
  },
});

export const editKey = (ns: string, row: KeyRow): Action => ({
  label: "Edit value",
  role: "read-write",
  icon: "edit",
  fields: [{ name: "value", label: "Value (JSON)", type: "json", value: stringifyExact(row.value, "  ") }],
  preview: inputs => {
    const heading = { title: `Edit ${display(row.key, 60)}`, confirmLabel: "Save value" };
    const value = readJson(inputs, "value");
    if (stringifyExact(value) === stringifyExact(row.value))
      return { ...heading, effects: ["No changes yet."] };
    // The broker counts a time to live from the write, so the run computes it again.
    const buildRequest = () => putRequest(ns, row.key, value, remainingTtlMs(row), row.version);
    return {
      ...heading,
      effects: [
        `Saved only if the key is still at version ${row.version}.`,
        row.expiresAt ? `Expiry unchanged: ${formatTime(row.expiresAt)}.` : "The key does not expire.",
      ],
      request: buildRequest(),
      run: async ({ send }) => {
        const [result] = (await send<KvResults>(buildRequest())).results;
        return result.applied
          ? {
              text: `Saved as version ${result.version}.`,
              undo: restore("Restore previous value", ns, row, result.version!),
            }
          : { failed: true, text: conflictText };
      },
    };
  },
});

export const deleteKey = (ns: string, row: KeyRow): Action => ({
  label: "Delete key",
  role: "read-write",
  icon: "delete",
  destructive: true,
  preview: () => ({
    title: `Delete ${display(row.key, 60)}`,
    effects: [`Deleted only if the key is still at version ${row.version}.`],
    ...sendOne<KvResults>(
      kvRequest({ op: "delete", ns, key: row.key, expect: row.version }),
      ({ results: [result] }) =>
        result.applied
          ? { text: "Key deleted.", undo: restore("Restore key", ns, row, 0) }
          : { failed: true, text: conflictText },
    ),
  }),
});

/** One held slot of a lock or semaphore. */
export type LockHolder = {
  name: string;
  slot: number;
  owner: string;
  token: number;
  renewedAt?: string;
  expiresAt?: string | null;
};

/** Locks are stored as keys named `<lock>#<slot>`. The key's version is the fencing token. */
export function toLockHolder(row: KeyRow): LockHolder {
  const separator = row.key.lastIndexOf("#");
  return {
    name: row.key.slice(0, separator),
    slot: Number(row.key.slice(separator + 1)),
    owner: String((row.value as { owner?: string } | null)?.owner ?? ""),
    token: row.version,
    renewedAt: row.updatedAt,
    expiresAt: row.expiresAt,
  };
}

export const lockRequest = (operation: object) => postRequest(["locks"], { operations: [operation] });

export const releaseLock = ({ name, slot, owner, token, expiresAt }: LockHolder): Action => ({
  label: "Release lock",
  role: "read-write",
  icon: "lock",
  destructive: true,
  preview: () => ({
    title: `Release ${display(name, 60)}`,
    effects: [
      `Held by ${display(owner, 60)}${expiresAt ? ` until ${formatTime(expiresAt)}` : ""}. Another client can acquire it at once.`,
    ],
    warnings: ["The holder's next transaction that is guarded by this lock will fail."],
    ...sendOne<ResponseOf<"locks">>(
      lockRequest({ op: "release", name, token, slot }),
      ({ results: [result] }) =>
        result.released
          ? { text: "Lock released." }
          : { failed: true, text: "Nothing changed: the lock has been renewed, released or taken over." },
    ),
  }),
});
