// Deeds on queues, keys, locks, timers and nodes.
import { api, get, type Call } from "./api";
import { asQueenctl } from "./command";
import type { Deed, Field, Inputs } from "./deed";
import { count, counted, cut, exactTime, span, time, typable, visible } from "./format";
import { parseExact, writeExact } from "./exact";
import { optionOf, options, shown, type Value } from "./options";
import { setOwnName, ownName } from "./me";
import { now } from "./clock";
import type { Group, KeyRow, Members, Need, Node, QueueDetail, Timer } from "./shapes";

// -- queues --------------------------------------------------------------------

type Options = Record<string, Value>;
const asText = (value: Value | undefined) =>
  value === true ? "true" : value === false || value === undefined ? "" : String(value);

export const configure = (queue: string, held: Options): Deed => {
  const offered = options.filter(o => o.name in held);
  const read = (inputs: Inputs) => {
    const changed: Options = {};
    for (const o of offered) {
      const text = inputs[o.name]!;
      if (text === asText(held[o.name])) continue;
      if (o.kind === "switch") changed[o.name] = text === "true";
      else if (o.kind === "text") changed[o.name] = text;
      else if (/^\d+$/.test(text.trim())) changed[o.name] = Number(text);
      else
        throw new Error(
          `${o.name}: a whole number of ${o.kind === "count" ? "times" : o.kind === "ms" ? "milliseconds" : "seconds"}`,
        );
    }
    return changed;
  };
  const call = (changed: Options): Call => ({
    method: "POST",
    path: api(["configure"]),
    body: { queue, options: changed },
  });
  return {
    name: "Change options …",
    level: "read-write",
    fields: offered.map((o): Field => ({
      name: o.name,
      value: asText(held[o.name]),
      kind: o.kind === "switch" ? "check" : o.kind === "text" ? "text" : "number",
      label:
        o.kind === "seconds" && !/Seconds$/.test(o.name)
          ? `${o.name}, seconds`
          : o.kind === "ms"
            ? `${o.name}, milliseconds`
            : o.name,
    })),
    tell: inputs => {
      const changed = read(inputs),
        names = Object.keys(changed);
      if (!names.length)
        return { title: `Change options of ${visible(queue)}`, lines: ["Nothing is changed yet."] };
      return {
        title: `Change ${counted(names.length, "option")} of ${visible(queue)}`,
        lines: names.map(name => {
          const o = optionOf(name)!;
          return (
            <>
              <b>
                {name}: {shown(o, held[name])} → {shown(o, changed[name])}
              </b>
              <br />
              {o.effect(changed[name]!)} {o.stored}
            </>
          );
        }),
        button: `Change ${names.length === 1 ? names[0] : counted(names.length, "option")}`,
        call: call(changed),
      };
    },
    done: (_answer, told) => {
      const changed = Object.keys((told.call!.body as { options: Options }).options);
      return {
        text: "The new options hold.",
        undo: {
          text: "Back to the old values",
          call: call(Object.fromEntries(changed.map(n => [n, held[n]!]))),
        },
      };
    },
  };
};

export const deleteQueue = (queue: string): Deed => ({
  name: "Delete the queue …",
  level: "admin",
  tell: async () => {
    const [detail, groups, timers] = await Promise.all([
      get<QueueDetail>(api(["resources", "queues", queue])),
      get<Group[]>(api(["consumer-groups"])),
      get<{ count: number }>(api(["timers", queue], { mode: "count" })).catch(() => ({ count: null })),
    ]);
    const readers = groups.filter(g => g.queueName === queue);
    return {
      title: `Delete the queue ${visible(queue)}`,
      lines: [
        <>
          What goes: <b>{counted(detail.messages.total, "message")}</b>, {count(detail.messages.pending)} of
          them pending; {counted(detail.messages.deadLetter, "dead letter")}; {counted(timers.count, "timer")}
          ; {counted(readers.length, "group")}
          {readers.length > 0 &&
            ` (${readers
              .slice(0, 5)
              .map(g => visible(g.name))
              .join(", ")}${readers.length > 5 ? ", …" : ""})`}
          .
        </>,
        "This cannot be undone. A push under the name makes a new, empty queue.",
      ],
      button: "Delete the queue",
      typed: typable(queue),
      call: { method: "DELETE", path: api(["resources", "queues", queue]) },
      queenctl: asQueenctl("queue", "delete", queue, "--yes"),
    };
  },
  // Also when an earlier answer to the same call was lost.
  done: () => ({ text: "The queue is gone." }),
});

// -- keys and locks ------------------------------------------------------------

const keyPath = (ns: string, key: string) => api(["kv", ns, key]);
type Written = { applied: boolean; reason?: string; version: number };
const lost =
  "Nothing was written: somebody has changed the key since you saw it. Close, and look at the new value.";

const expiry = (row: { expiresAt: string | null }) =>
  row.expiresAt === null
    ? { forever: true }
    : { ttlSeconds: Math.max(1, Math.round((Date.parse(row.expiresAt) - now()) / 1000)) };

export const changeKey = (ns: string, row: KeyRow): Deed => ({
  name: "Change the value …",
  level: "read-write",
  fields: [{ name: "value", label: "Value, as JSON", kind: "json", value: writeExact(row.value, "  ") }],
  tell: inputs => {
    let value: unknown;
    try {
      value = parseExact(inputs["value"]!);
    } catch (why) {
      throw new Error(`This is no JSON yet: ${(why as Error).message}`);
    }
    if (writeExact(value) === writeExact(row.value))
      return { title: `Change ${visible(row.key)}`, lines: ["The value is the same yet."] };
    return {
      title: `Change ${cut(visible(row.key))}`,
      lines: [
        `Only if it is still at version ${row.version}, so a newer value is never overwritten.`,
        row.expiresAt ? `It keeps its end, ${time(row.expiresAt)}.` : "It does not expire.",
      ],
      button: "Change the value",
      call: {
        method: "PUT",
        path: keyPath(ns, row.key),
        body: { value, ...expiry(row), expect: row.version },
      },
    };
  },
  done: (answer: Written) =>
    answer.applied
      ? {
          text: `Written as version ${answer.version}.`,
          undo: {
            text: "Back to the old value",
            call: {
              method: "PUT",
              path: keyPath(ns, row.key),
              body: { value: row.value, ...expiry(row), expect: answer.version },
            },
          },
        }
      : { text: lost },
});

export const deleteKey = (ns: string, row: KeyRow): Deed => ({
  name: "Delete the key …",
  level: "read-write",
  tell: () => ({
    title: `Delete ${cut(visible(row.key))}`,
    lines: [`Only if it is still at version ${row.version}.`],
    button: "Delete the key",
    // In the body of an operation, since a `?expect=` behind an odd key is taken for a part of it.
    call: {
      method: "POST",
      path: api(["kv"]),
      body: { operations: [{ op: "delete", ns, key: row.key, expect: row.version }] },
    },
  }),
  done: (answer: { results: Written[] }) =>
    answer.results[0]?.applied
      ? {
          text: "The key is gone.",
          undo: {
            text: "Write it again",
            call: {
              method: "PUT",
              path: keyPath(ns, row.key),
              body: { value: row.value, ...expiry(row), expect: 0 },
            },
          },
        }
      : { text: lost },
});

export type Permit = { name: string; slot: number; owner: string; token: number; expiresAt: string | null };

export const releaseLock = (of: Permit): Deed => ({
  name: "Release the lock …",
  level: "read-write",
  tell: () => ({
    title: `Release ${cut(visible(of.name))}`,
    lines: [
      `${visible(of.owner)} holds it${of.expiresAt ? ` until ${time(of.expiresAt)}` : ""}. Others can have it at once.`,
    ],
    warnings: ["The next commit that the holder guards with it fails."],
    button: "Release the lock",
    call: {
      method: "POST",
      path: api(["locks"]),
      body: { operations: [{ op: "release", name: of.name, token: of.token, slot: of.slot }] },
    },
  }),
  done: (answer: { results: { released: boolean }[] }) => ({
    text: answer.results[0]?.released ? "It is free." : "Somebody else holds it by now; nothing was changed.",
  }),
});

/// Lock names have at most 256 bytes, and no "#". A long id keeps its beginning
/// and is told from others by a sum of all of it.
export function careName(need: Need) {
  const signs = [...need.id.replace(/[\u0000-\u001f\u007f#]/g, "_")];
  if (signs.length <= 50) return `needs/${signs.join("")}`;
  const sum = signs.reduce((n, c) => Math.imul(n ^ c.codePointAt(0)!, 16777619) >>> 0, 2166136261);
  return `needs/${signs.slice(0, 50).join("")}~${sum.toString(16)}`;
}

export const takeOn = (need: Need): Deed => ({
  name: "I am on it …",
  level: "read-write",
  fields: [{ name: "owner", label: "Your name", value: ownName() }],
  tell: inputs => {
    const owner = inputs["owner"]!.trim();
    if (!owner)
      return { title: "Who is on it?", lines: ["Colleagues see the name beside the line, for an hour."] };
    return {
      title: `${cut(visible(owner))} is on it`,
      lines: [`Colleagues see it for an hour: ${need.title}.`],
      button: "I am on it",
      call: {
        method: "POST",
        path: api(["locks"]),
        body: { operations: [{ op: "acquire", name: careName(need), owner, ttlSeconds: 3600 }] },
      },
    };
  },
  done: (
    answer: { results: { acquired: boolean; token: number; owner: string; holders?: { owner: string }[] }[] },
    told,
  ) => {
    const got = answer.results[0]!;
    if (!got.acquired) return { text: `${visible(got.holders?.[0]?.owner)} is on it already.` };
    setOwnName((told.call!.body as { operations: { owner: string }[] }).operations[0]!.owner);
    return {
      text: "Your colleagues see it.",
      undo: {
        text: "I am not",
        call: {
          method: "POST",
          path: api(["locks"]),
          body: { operations: [{ op: "release", name: careName(need), token: got.token }] },
        },
      },
    };
  },
});

// -- timers --------------------------------------------------------------------

const again = (t: Timer): Call => ({
  method: "POST",
  path: api(["timers"]),
  body: {
    operations: [
      {
        op: "schedule",
        queue: t.queue,
        timerKey: t.timerKey,
        partition: t.partition,
        txn: t.txn,
        payload: t.payload,
        headers: t.headers ?? undefined,
        every: t.every ?? undefined,
        cron: t.cron ?? undefined,
        timeZone: t.timeZone ?? undefined,
        until: t.until ?? undefined,
        count: t.count ?? undefined,
        catchUp: t.catchUp ?? undefined,
        ...(t.cron ? {} : { delayMs: Math.max(0, Date.parse(t.deliverAt) - Math.round(now())) }),
      },
    ],
  },
});

export const cancelTimer = (t: Timer): Deed => ({
  name: "Cancel the timer …",
  level: "read-write",
  tell: () => ({
    title: `Cancel ${cut(visible(t.timerKey))}`,
    lines: [
      `Its message, due ${exactTime(t.deliverAt)}, will not come to ${visible(t.queue)} / ${visible(t.partition)}.`,
      ...(t.every || t.cron ? ["Nor will any later run."] : []),
    ],
    button: "Cancel the timer",
    call: { method: "DELETE", path: api(["timers", t.queue, t.timerKey]) },
  }),
  done: (answer: { status: string }) =>
    answer.status === "cancelled"
      ? { text: "It is cancelled.", undo: { text: "Schedule it again", call: again(t) } }
      : { text: "There was no such timer any more: it may have fired." },
});

export const fireTimer = (t: Timer): Deed => ({
  name: "Fire it now …",
  level: "read-write",
  tell: () => ({
    title: `Fire ${cut(visible(t.timerKey))} now`,
    lines: [
      `Its message goes to ${visible(t.queue)} / ${visible(t.partition)} at once, ${span(Date.parse(t.deliverAt) - now())} early. ${t.every || t.cron ? "Its regular runs go on." : "The timer is done then."} This cannot be undone.`,
    ],
    button: "Fire it now",
    call: { method: "POST", path: api(["timers", t.queue, t.timerKey]), body: { fire: true } },
  }),
  done: (answer: { status: string }) => ({
    text: answer.status === "fired" ? "Its message is in the queue." : `Not fired: ${answer.status}.`,
  }),
});

// -- nodes ---------------------------------------------------------------------

/// By its id, as the broker speaks of it: several may run on one host.
const nodeName = (n: Node) => `node ${n.nodeId}`;
const withHost = (n: Node) => `${nodeName(n)}${n.hostname ? ` on ${visible(n.hostname)}` : ""}`;

/// Whether a node may be stopped now: what remains must be a majority that has
/// all entries.
export function mayStop(node: Node, all: Members): { yes: boolean; why: string } {
  const voters = all.members.filter(m => m.role === "voter"),
    others = voters.filter(m => m.nodeId !== node.nodeId);
  const fit = others.filter(m => m.reachable && (m.lagEntries ?? 0) <= 1000),
    majority = Math.floor(voters.length / 2) + 1;
  if (node.role !== "voter") return { yes: true, why: "it has no vote" };
  if (!node.reachable) return { yes: true, why: "it does not answer anyway" };
  if (voters.length === 1) return { yes: false, why: "it is the only node" };
  if (fit.length >= majority) return { yes: true, why: `${fit.length} of ${voters.length} remain` };
  const down = others.find(m => !m.reachable),
    late = others.find(m => (m.lagEntries ?? 0) > 1000);
  return {
    yes: false,
    why: down
      ? `${nodeName(down)} does not answer`
      : late
        ? `${nodeName(late)} lacks ${count(late.lagEntries)} entries`
        : `${fit.length} of ${voters.length} would remain`,
  };
}

export const handOver = (from: Node, all: Members, groups: number[]): Deed => {
  const targets = all.members.filter(m => m.nodeId !== from.nodeId && m.role === "voter" && m.reachable);
  return {
    name: "Hand over leadership …",
    level: "admin",
    fields: [
      {
        name: "to",
        label: "To",
        kind: "select",
        value: String(targets[0]?.nodeId ?? ""),
        options: targets.map(m => [String(m.nodeId), withHost(m)]),
      },
    ],
    tell: inputs =>
      from.nodeId !== all.self
        ? {
            title: "Hand over leadership",
            lines: [
              <>
                Only the node that leads can do it.{" "}
                <a href={`${location.protocol}//${from.httpAddr}/#/cluster`}>Open its console</a>
              </>,
            ],
          }
        : targets.length === 0
          ? { title: "Hand over leadership", lines: ["No other node that votes answers."] }
          : {
              title: `Hand over from ${withHost(from)}`,
              lines: [
                `Another node will lead ${counted(groups.length, "raft group")}. Writes wait under 200 ms; no answer is lost.`,
              ],
              button: "Hand over",
              call: {
                method: "POST",
                path: api(["admin", "groups", String(groups[0] ?? 0), "transfer"]),
                body: { to: Number(inputs["to"]) },
              },
              run: async steps => {
                for (const group of groups)
                  await steps.send({
                    method: "POST",
                    path: api(["admin", "groups", String(group), "transfer"]),
                    body: { to: Number(inputs["to"]) },
                  });
                return {
                  text: "The leadership moves.",
                  ...(groups.length === 1
                    ? {
                        undo: {
                          text: "Hand it back",
                          call: {
                            method: "POST",
                            path: api(["admin", "groups", String(groups[0]), "transfer"]),
                            body: { to: from.nodeId },
                          },
                        },
                      }
                    : {}),
                };
              },
            },
  };
};

export const removeNode = (node: Node, all: Members): Deed => {
  const left = all.members.filter(m => m.nodeId !== node.nodeId && m.role === "voter"),
    alive = left.filter(m => m.reachable).length;
  return {
    name: "Remove the node …",
    level: "admin",
    tell: () => ({
      title: `Remove ${withHost(node)}`,
      lines: [
        `${counted(left.length, "voter")} remain, ${alive} of them answer: ${alive > left.length / 2 ? `a majority stays, and ${alive - Math.floor(left.length / 2) - 1 || "none"} of them may fail` : "no majority would be left, so the broker will refuse"}.`,
        "Its copy of the data is not updated any more. It can be added again, on an empty directory.",
      ],
      button: "Remove the node",
      typed: nodeName(node),
      call: { method: "DELETE", path: api(["system", "raft", "membership", "members", String(node.nodeId)]) },
    }),
    done: () => ({
      text: "It is no member any more.",
      undo: {
        text: "Add it again, without a vote",
        call: {
          method: "POST",
          path: api(["system", "raft", "membership", "learners"]),
          body: { id: node.nodeId, raft: node.raftAddr, http: node.httpAddr },
        },
      },
    }),
  };
};

export const promoteNode = (node: Node): Deed => ({
  name: "Give it a vote …",
  level: "admin",
  tell: () => ({
    title: `Give ${withHost(node)} a vote`,
    lines: [
      "It counts for majorities from then on. The broker refuses while the node lacks more than 1,000 entries.",
    ],
    button: "Give it a vote",
    call: {
      method: "POST",
      path: api(["system", "raft", "membership", "promote"]),
      body: { ids: [node.nodeId] },
    },
  }),
  done: () => ({ text: "It votes." }),
});

export const addNode = (all: Members): Deed => ({
  name: "Add a node …",
  level: "admin",
  fields: [
    {
      name: "id",
      label: "Node id",
      kind: "number",
      value: String(Math.max(0, ...all.members.map(m => m.nodeId)) + 1),
    },
    {
      name: "raft",
      label: "Address between nodes",
      value: "",
      hint: "host:port, as its QUEEN_RAFT_PEERS says",
    },
    { name: "http", label: "Address for clients", value: "", hint: "host:port" },
  ],
  tell: ({ id, raft, http }) =>
    !id || !raft || !http
      ? {
          title: "Add a node",
          lines: ["Start it with QUEEN_RAFT_JOIN=true on an empty directory; it gets a copy of the data."],
        }
      : {
          title: `Add node ${id}`,
          lines: ["It copies the data and has no vote yet, so majorities stay as they are."],
          button: "Add the node",
          call: {
            method: "POST",
            path: api(["system", "raft", "membership", "learners"]),
            body: { id: Number(id), raft, http },
          },
        },
  done: (_answer, told) => ({
    text: "It gets its copy now. Give it a vote when it has caught up.",
    undo: {
      text: "Remove it",
      call: {
        method: "DELETE",
        path: api([
          "system",
          "raft",
          "membership",
          "members",
          String((told.call!.body as { id: number }).id),
        ]),
      },
    },
  }),
});

export const backup = (): Deed => ({
  name: "Back up …",
  level: "admin",
  fields: [
    {
      name: "to",
      label: "Folder on the node that answers",
      value: `/backup/${new Date(now()).toISOString().slice(0, 16).replace(":", "")}`,
      hint: "absolute; it does not exist yet, or is empty",
    },
  ],
  tell: ({ to }) => ({
    title: "Back up all data",
    lines: ["The broker serves meanwhile. Every write that was answered before is in the copy."],
    button: "Back up",
    call: { method: "POST", path: api(["admin", "backups"]), body: { to } },
    queenctl: asQueenctl("backup", to!),
  }),
  done: (answer: { bytes: number; to: string; tookMs: number }) => ({
    text: `${answer.to} is complete: ${count(answer.bytes)} bytes in ${span(answer.tookMs)}.`,
  }),
});

export const passivate = (id: string): Deed => ({
  name: "Take it out of memory …",
  level: "admin",
  tell: () => ({
    title: `Take ${cut(visible(id))} out of memory`,
    lines: ["It is loaded again when somebody needs it. One that is busy stays."],
    button: "Take it out",
    call: { method: "POST", path: api(["admin", "actors", id, "passivate"]) },
  }),
  done: () => ({ text: "Done." }),
});

/// What a need proposes and this page knows no better dialog for.
export const proposed = (need: Need, action: Need["actions"][number]): Deed => ({
  name: `${action.text} …`,
  level: action.method === "DELETE" ? "admin" : "read-write",
  tell: () => ({
    title: action.text,
    lines: [need.why],
    button: action.text,
    call: { method: action.method, path: action.path.replace(/^\//, ""), body: action.body },
  }),
});
