// Deeds on messages and dead letters.
import { api, ask, get, type Call } from "./api";
import { asQueenctl } from "./command";
import { Unconfirmed, type Deed, type Told } from "./deed";
import { count, counted, cut, readTime, time, typable, visible } from "./format";
import { ownName } from "./me";
import { Replayer, toOwnGroup } from "./replay";
import type { Group, Letter } from "./shapes";

export type Kind = { queue: string; consumerGroup?: string; partition?: string; signature?: string };

export const groupName = (name: string) =>
  name === "__QUEUE_MODE__" ? "queue mode" : name === "__timer__" ? "timers" : visible(name);

async function otherReaders(queue: string, group: string | undefined) {
  const all = await get<Group[]>(api(["consumer-groups"]));
  return [...new Set(all.filter(g => g.queueName === queue && g.name !== group).map(g => groupName(g.name)))];
}
const namesOf = (names: string[]) =>
  names.length < 2
    ? names.join("")
    : names.length > 5
      ? `${names.slice(0, 4).join(", ")} and ${names.length - 4} others`
      : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;

/// Says who gets copies beside the group that failed.
async function warnings(queue: string, group: string | undefined) {
  const others = await otherReaders(queue, group);
  if (!others.length) return [];
  return [
    `Only the group that failed gets them again, unless the cluster is not fully upgraded: then so ${others.length === 1 ? "does" : "do"} ${namesOf(others)}.`,
  ];
}

type Replayed = { matched: number; moved: number; duplicate: number; remaining: number };
const atOnce = 1000;

export const replayKind = (of: Kind): Deed => ({
  name: "Replay …",
  level: "read-write",
  tell: async (): Promise<Told> => {
    const call = (more: object): Call => ({
      method: "POST",
      path: api(["dlq", "replay"]),
      body: { ...of, ...more },
    });
    const { matched } = await ask<Replayed>(call({ dryRun: true }));
    if (!matched)
      return {
        title: `No dead letters of ${visible(of.queue)} to replay`,
        lines: ["None match any more: they were replayed or deleted."],
      };
    return {
      title: `Replay ${counted(matched, "dead letter")} of ${visible(of.queue)}`,
      lines: [
        "They go to the end of their partitions, in their order. This cannot be undone.",
        ...(of.signature ? [`Only those with the error “${cut(visible(of.signature), 120)}”.`] : []),
      ],
      warnings: await warnings(of.queue, of.consumerGroup),
      button: `Replay ${counted(matched, "message")}`,
      call: toOwnGroup(call({ limit: atOnce })),
      queenctl:
        of.signature || of.partition
          ? undefined
          : asQueenctl(
              "dlq",
              "redrive",
              "--queue",
              of.queue,
              ...(of.consumerGroup ? ["--cg", of.consumerGroup] : []),
              "--deliver-to",
              "group",
              "--yes",
            ),
      run: async steps => {
        const replayer = new Replayer(steps.send);
        let moved = 0,
          duplicate = 0;
        while (!steps.stopped()) {
          steps.progress(moved, matched);
          // Letters that fail again meanwhile are not among those that were shown.
          const left = matched - moved - duplicate;
          if (left <= 0) break;
          const done = await replayer.replay<Replayed>(call({ limit: Math.min(atOnce, left) }));
          moved += done.moved;
          duplicate += done.duplicate;
          if (!done.moved || !done.remaining) break;
        }
        return {
          text: `${counted(moved, "message")} went back to ${visible(of.queue)}.${duplicate ? ` ${counted(duplicate, "letter")} stayed: the queue has their copies already.` : ""}${moved + duplicate < matched ? ` ${count(matched - moved - duplicate)} were not replayed.` : ""}${replayer.note}`,
        };
      },
    };
  },
});

export const replayLetters = (letters: Letter[]): Deed => ({
  name: letters.length === 1 ? "Replay this letter …" : `Replay ${letters.length} selected …`,
  level: "read-write",
  tell: async () => {
    const first = letters[0]!;
    return {
      title:
        letters.length === 1
          ? `Replay ${cut(visible(first.transactionId), 40)}`
          : `Replay ${counted(letters.length, "dead letter")}`,
      lines: [
        letters.length === 1
          ? `It goes to the end of ${visible(first.queue)} / ${visible(first.partition)}. This cannot be undone.`
          : "They go to the end of their partitions. This cannot be undone.",
      ],
      warnings: await warnings(first.queue, first.consumerGroup),
      button: `Replay ${counted(letters.length, "message")}`,
      call: toOwnGroup({ method: "POST", path: api(["dlq", first.id, "replay"]) }),
      run: async steps => {
        const replayer = new Replayer(steps.send);
        const results: Record<string, number> = {};
        // The oldest first: so they keep their order within a partition.
        for (const [at, letter] of [...letters].sort((a, b) => (a.offset ?? 0) - (b.offset ?? 0)).entries()) {
          if (steps.stopped()) break;
          if (letters.length > 1) steps.progress(at, letters.length);
          const { result } = await replayer
            .replay<{ result: string }>({ method: "POST", path: api(["dlq", letter.id, "replay"]) })
            .catch(why => {
              if (why instanceof Unconfirmed) return { result: "unconfirmed" };
              if (why.status === 404) return { result: "gone" };
              throw why;
            });
          results[result] = (results[result] ?? 0) + 1;
        }
        const words: Record<string, string> = {
          moved: "replayed",
          duplicate: "stayed, because the queue has the copy already",
          gone: "gone before",
          unconfirmed: "gone, but the response was lost, so the replay is not confirmed",
        };
        return {
          text:
            Object.entries(results)
              .map(([what, n]) => `${n} ${words[what] ?? what}`)
              .join(", ") + `.${replayer.note}`,
        };
      },
    };
  },
});

const savedMax = 10_000;
async function saveLetters(of: Kind, total: number) {
  const out: unknown[] = [];
  while (out.length < Math.min(total, savedMax)) {
    const page = await get<{ messages: Letter[] }>(api(["dlq"], { ...of, limit: 1000, offset: out.length }));
    if (!page.messages.length) break;
    out.push(...page.messages);
  }
  const at = document.createElement("a");
  at.href = URL.createObjectURL(
    new Blob([out.map(l => JSON.stringify(l)).join("\n")], { type: "application/x-ndjson" }),
  );
  at.download = "dead-letters.ndjson";
  at.click();
  setTimeout(() => URL.revokeObjectURL(at.href), 60_000);
}

export const purgeKind = (of: Kind): Deed => ({
  name: "Delete …",
  level: "admin",
  tell: async () => {
    const { total } = await get<{ total: number }>(api(["dlq"], { ...of, limit: 1, payload: false }));
    if (!total) return { title: "No dead letters to delete", lines: ["None match any more."] };
    return {
      title: `Delete ${counted(total, "dead letter")} of ${visible(of.queue)}`,
      lines: [
        "Their payloads exist nowhere else once retention has removed the messages. This cannot be undone.",
        <button onClick={() => saveLetters(of, total)}>
          Save {total > savedMax ? `the newest ${count(savedMax)}` : "them"} as a file first
        </button>,
      ],
      button: `Delete ${counted(total, "dead letter")}`,
      typed: String(total),
      call: { method: "DELETE", path: api(["dlq"], of) },
      queenctl:
        of.signature || of.partition
          ? undefined
          : asQueenctl(
              "dlq",
              "drain",
              "--queue",
              of.queue,
              ...(of.consumerGroup ? ["--cg", of.consumerGroup] : []),
              "--yes",
            ),
    };
  },
  done: (answer: { deleted: number }) => ({ text: `${counted(answer.deleted, "dead letter")} deleted.` }),
});

type Place = { queue: string; partition: string; group: string; cursor: number; waiting: number };
type Fetched = { entries: { records: { offset: number; transactionId: string }[]; error?: string }[] };

/// Only the next message of a group can be given up; which one that is, is asked
/// when the dialog opens.
export const setAside = (of: Place): Deed => ({
  name: "Set the next message aside …",
  level: "read-write",
  tell: async () => {
    const [fetched, listed] = await Promise.all([
      ask<Fetched>({
        method: "POST",
        path: api(["fetch"]),
        body: { entries: [{ queue: of.queue, partition: of.partition, offset: of.cursor, maxBytes: 1 }] },
      }),
      get<{ partitions: { partition: string; id: string }[] }>(
        api(["resources", "partitions"], { queue: of.queue, q: of.partition, limit: 1000 }),
      ),
    ]);
    const next = fetched.entries[0]?.records[0],
      id = listed.partitions.find(p => p.partition === of.partition)?.id;
    if (!next || id === undefined)
      return {
        title: "Nothing to set aside",
        lines: ["The group has passed all messages of the partition by now."],
      };
    return {
      title: `Set ${cut(visible(next.transactionId), 40)} aside`,
      lines: [
        `${groupName(of.group)} goes on behind it: ${counted(Math.max(0, of.waiting - 1), "message")} of ${visible(of.partition)} can follow. The message stays as a dead letter, and a replay brings it back, at the end of its partition.`,
      ],
      warnings: ["If a worker holds it now, its lease ends, and the other messages of its batch come again."],
      button: "Set it aside",
      call: {
        method: "POST",
        path: api(["ack"]),
        body: {
          partitionId: id,
          transactionId: next.transactionId,
          consumerGroup: of.group,
          status: "dlq",
          error: `set aside by ${ownName() || "an operator"}`,
        },
      },
    };
  },
  done: (answer: { success: boolean; error: string | null }[], told) => {
    const { partitionId, transactionId } = told.call!.body as { partitionId: string; transactionId: string };
    return answer[0]?.success
      ? {
          text: "It is a dead letter now.",
          undo: {
            text: "Replay it",
            run: send =>
              new Replayer(send).replay({
                method: "POST",
                path: api(["messages", partitionId, transactionId, "retry"]),
              }),
          },
        }
      : { text: `Nothing changed: ${answer[0]?.error ?? "the broker did not say why"}.` };
  },
});

export const deleteLetter = (letter: Letter): Deed => ({
  name: "Delete this letter …",
  level: "read-write",
  tell: () => ({
    title: `Delete the dead letters of ${cut(visible(letter.transactionId), 40)}`,
    lines: ["Of every group. The message itself stays as long as the queue keeps it. This cannot be undone."],
    button: "Delete",
    call: { method: "DELETE", path: api(["messages", letter.partitionId, letter.transactionId]) },
  }),
  done: () => ({ text: "Deleted." }),
});

// -- groups --------------------------------------------------------------------

type Sought = { again?: number; skipped?: number; partitionsUpdated?: number };

export const seek = (of: { group: string; queue: string; partition?: string; cursor?: number }): Deed => ({
  name: "Move the group …",
  level: "read-write",
  fields: [
    {
      name: "to",
      label: "Go to",
      kind: "select",
      value: "time",
      options: [
        ["time", "a time"],
        ["end", "the end: skip what waits"],
        ["start", "the oldest message"],
        ...(of.partition === undefined ? [] : [["offset", "an offset"] as [string, string]]),
      ],
    },
    {
      name: "at",
      label: "Time or offset",
      value: "1 h",
      hint: "02:14, 5m, 3 days, 2026-07-30T11:02Z, or milliseconds since 1970; with “an offset” its number",
    },
  ],
  tell: async inputs => {
    const target =
      inputs["to"] === "end"
        ? { toEnd: true }
        : inputs["to"] === "start"
          ? { timestamp: "1970-01-01T00:00:00Z" }
          : inputs["to"] === "offset"
            ? { offset: Number(inputs["at"]) }
            : targetTime(inputs["at"]!);
    const steps = [
      "consumer-groups",
      of.group,
      "queues",
      of.queue,
      ...(of.partition === undefined ? [] : ["partitions", of.partition]),
      "seek",
    ];
    const what =
      of.partition === undefined ? visible(of.queue) : `${visible(of.queue)} / ${visible(of.partition)}`;
    const before = await ask<Sought>({ method: "POST", path: api(steps), body: { ...target, dryRun: true } });
    return {
      title: `Move ${groupName(of.group)} in ${what}`,
      lines: [
        ...("timestamp" in target && inputs["to"] === "time"
          ? [`To the first message at or after ${time(target.timestamp)}.`]
          : []),
        <>
          <b>{counted(before.again, "message")}</b> will come again,{" "}
          <b>{counted(before.skipped, "message")}</b> will be skipped.
        </>,
        "Live leases there end, and so do delays and counts of retries.",
      ],
      warnings: before.again ? ["Workers must bear to see messages twice."] : [],
      button: "Move the group",
      call: { method: "POST", path: api(steps), body: target },
      queenctl:
        inputs["to"] === "offset" || of.partition !== undefined
          ? undefined
          : asQueenctl(
              "cg",
              "seek",
              of.group,
              of.queue,
              "--to",
              "timestamp" in target ? target.timestamp! : "end",
            ),
    };
  },
  done: (answer: Sought) => ({
    text:
      of.partition === undefined ? `Moved in ${counted(answer.partitionsUpdated, "partition")}.` : "Moved.",
    ...(of.partition !== undefined && of.cursor !== undefined
      ? {
          undo: {
            text: `Back to ${of.cursor}`,
            call: {
              method: "POST",
              path: api([
                "consumer-groups",
                of.group,
                "queues",
                of.queue,
                "partitions",
                of.partition,
                "seek",
              ]),
              body: { offset: of.cursor },
            },
          },
        }
      : {}),
  }),
});

function targetTime(text: string) {
  const at = readTime(text);
  if (at === null) throw new Error(`“${text}” is no time: write 02:14, 5m, 3 days or 2026-07-30T11:02Z`);
  return { timestamp: new Date(at).toISOString() };
}

/// A seek to where the group already is ends a delay and moves nothing.
export const deliverNow = (of: {
  group: string;
  queue: string;
  partition: string;
  cursor: number;
  pending: number;
}): Deed => ({
  name: "Deliver now …",
  level: "read-write",
  tell: () => ({
    title: `Deliver ${visible(of.partition)} to ${groupName(of.group)} now`,
    lines: [
      `${counted(of.pending, "message")} can be popped at once. The delay ends, and the count of retries begins anew.`,
    ],
    warnings: ["A live lease of the group there ends, too."],
    button: "Deliver now",
    call: {
      method: "POST",
      path: api(["consumer-groups", of.group, "queues", of.queue, "partitions", of.partition, "seek"]),
      body: { offset: of.cursor },
    },
  }),
  done: () => ({ text: "The next pop gets them." }),
});

export const pause = (of: { group: string; queue: string; paused: boolean }): Deed => {
  const call = (paused: boolean): Call => ({
    method: "POST",
    path: api(["consumer-groups", of.group, "queues", of.queue, "pause"]),
    body: { paused },
  });
  return {
    name: of.paused ? "Let the group go on …" : "Pause the group …",
    level: "read-write",
    tell: () => ({
      title: `${of.paused ? "Let" : "Pause"} ${groupName(of.group)} ${of.paused ? "go on in" : "in"} ${visible(of.queue)}`,
      lines: [
        of.paused
          ? "Its pops get messages again."
          : "Its pops wait or come back empty until somebody lets it go on. What workers hold now can still be acked; nothing is lost.",
      ],
      button: of.paused ? "Let it go on" : "Pause it",
      call: call(!of.paused),
    }),
    done: () => ({
      text: of.paused ? "It goes on." : "It is paused.",
      undo: { text: of.paused ? "Pause it again" : "Let it go on", call: call(of.paused) },
    }),
  };
};

export const deleteGroup = (group: string, queue: string, lag: number): Deed => ({
  name: "Delete the group …",
  level: "admin",
  tell: () => ({
    title: `Delete ${groupName(group)} in ${visible(queue)}`,
    lines: [
      `Where it was is forgotten; ${counted(lag, "message")} that it has not read stay in the queue. The next pop under its name starts a new group, which by default gets only newer messages. This cannot be undone.`,
    ],
    button: "Delete the group",
    typed: typable(group),
    call: { method: "DELETE", path: api(["consumer-groups", group, "queues", queue]) },
    queenctl: asQueenctl("cg", "delete", group, "--queue", queue, "--yes"),
  }),
  done: () => ({ text: "The group is gone." }),
});
