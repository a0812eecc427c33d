// Actions on workflow runs. They send the same requests as the SDKs.
import { postRequest } from "../api/client";
import { listKeys, readKey } from "../api/keys";
import type { PushResult, ResponseOf } from "../api/types";
import { listDeadLetters, maxListedRuns, readRecord } from "../api/workflows";
import { stringifyExact } from "../lib/exact-json";
import { formatCount, plural } from "../lib/format";
import { runLink } from "../lib/navigation";
import { toQueenctl } from "../lib/shell-command";
import { display, joinNames } from "../lib/text";
import {
  awaitedSignals,
  byteLength,
  hasEnded,
  maxRunIdBytes,
  queueOf,
  retryObstacle,
  type RunRecord,
  type RunRow,
  workflowGroup,
} from "../lib/workflow";
import {
  FieldError,
  outdated,
  readJson,
  sendOne,
  type RunContext,
  type Action,
  type Inputs,
  type Outcome,
} from "./action";

type RunAddress = { workflow: string; id: string };

const maxValueBytes = 2 << 20;
/** A larger input needs a worker that knows record format 2. */
const maxInlineBytes = 32 << 10;
const maxSignalNameBytes = 100;
const alreadyEnded = { effects: ["The run has already ended."] };
const queuedRecord = {
  format: 1,
  uid: null,
  status: "queued",
  version: null,
  parent: null,
  pending: {},
  pages: 0,
  tail: [],
  resultLease: null,
  cancelled: false,
  error: null,
  startedAt: null,
  endedAt: null,
};

const indexOf = (workflow: string) => `${queueOf(workflow)}.index`;
const pushItem = ({ workflow, id }: RunAddress, payload: object) => ({
  queue: queueOf(workflow),
  partition: id,
  payload,
});
const pushRequest = (run: RunAddress, payload: object) =>
  postRequest(["push"], { items: [pushItem(run, payload)] });
const command = (verb: string, { workflow, id }: RunAddress, ...rest: string[]) =>
  toQueenctl("workflow", verb, workflow, id, ...rest);

const pushOutcome = ([{ status }]: PushResult[], text: string): Outcome =>
  status === "queued" ? { text } : { failed: true, text: `The message was not pushed: ${status}.` };

/** Pushes a message and writes the key `id` in one transaction. */
const pushAndPut = (
  run: RunAddress,
  payload: object,
  put: object,
  outcome: Outcome,
  { kv = [], ...more }: { kv?: object[]; timers?: object[] } = {},
) =>
  sendOne<{ success: boolean; error?: string }>(
    postRequest(["transaction"], {
      operations: [{ type: "push", ...pushItem(run, payload) }],
      kv: [{ op: "put", key: run.id, ...put }, ...kv],
      ...more,
    }),
    ({ success, error }) =>
      success ? outcome : { failed: true, text: `Nothing was changed: ${display(error)}` },
  );

/** A `ctx.restart` appends a number to the uid. */
const firstUid = (record: RunRecord | null) => record?.uid?.replace(/\.\d+$/, "");

/** Refuses if the previewed run is gone, because a later run with its id would get the request. */
const whileRunIsOpen = (
  { workflow, id }: RunAddress,
  previewed: RunRecord | null,
  { request, run }: ReturnType<typeof sendOne>,
) => ({
  request,
  run: async (context: RunContext) => {
    const { record } = await readRecord(workflow, id);
    const isReplaced = previewed?.uid && firstUid(record) !== firstUid(previewed);
    return hasEnded(record) || isReplaced ? outdated("the run has ended") : run(context);
  },
});

function readValue(inputs: Inputs, field: string) {
  const value = readJson(inputs, field);
  if (byteLength(stringifyExact(value)) > maxValueBytes) throw new FieldError(field, "The limit is 2 MiB.");
  return value;
}

export const startRun = (workflow: string): Action => ({
  label: "Start run",
  role: "read-write",
  icon: "play",
  fields: [
    { name: "id", label: "Run id" },
    { name: "input", label: "Input", type: "json", value: "{}" },
  ],
  preview: async inputs => {
    const run = { workflow, id: inputs.id };
    const input = readValue(inputs, "input");
    if (!run.id) return { effects: ["Enter an id for the run, such as an order number."] };
    if (byteLength(run.id) > maxRunIdBytes) throw new FieldError("id", "The limit is 200 bytes.");
    if (run.id === "." || run.id === "..") throw new FieldError("id", "A run id cannot be “.” or “..”.");
    const { record, keyVersion } = await readRecord(workflow, run.id);
    if (record && record.status !== "unstarted")
      throw new FieldError("id", `A ${record.status} run already has this id.`);
    // An unstarted record holds early signals, which the run must keep.
    const value = { ...(record ?? queuedRecord), status: "queued" };
    if (byteLength(stringifyExact(input)) > maxInlineBytes) value.format = 2;
    return {
      effects: [
        `A worker of ${display(workflow)} runs it${record ? `, with ${plural(record.tail.length, "early signal")}` : ""}.`,
      ],
      queenctl: command("start", run, "--data", stringifyExact(input)),
      ...pushAndPut(
        run,
        { type: "start", input },
        { ns: queueOf(workflow), value, expect: keyVersion, required: true, forever: true },
        { text: "The run is queued.", link: { label: "Open the run", url: runLink(workflow, run.id) } },
      ),
    };
  },
});

export const signalRun = (run: RunAddress, suggestedName = ""): Action => ({
  label: "Send signal",
  role: "read-write",
  icon: "push",
  fields: [
    { name: "name", label: "Signal name", value: suggestedName },
    { name: "value", label: "Value", type: "json", value: "{}" },
  ],
  preview: async inputs => {
    const { name } = inputs;
    const value = readValue(inputs, "value");
    if (!name) return { effects: ["Enter the name of the signal."] };
    if (name.includes("|") || byteLength(name) > maxSignalNameBytes)
      throw new FieldError("name", "A name has at most 100 bytes, and no “|”.");
    const { record } = await readRecord(run.workflow, run.id);
    if (hasEnded(record)) return alreadyEnded;
    const awaited = awaitedSignals(record);
    const waitsFor = awaited.length ? joinNames(awaited.map(other => display(other, 40))) : "no signal";
    return {
      effects: [`${display(run.id, 60)} receives the signal. This cannot be undone.`],
      warnings: awaited.includes(name)
        ? []
        : [
            `The run waits for ${waitsFor}. This one is kept for later, or dead-lettered if the workflow rejects it.`,
          ],
      queenctl: command("signal", run, name, "--data", stringifyExact(value)),
      ...whileRunIsOpen(
        run,
        record,
        sendOne<PushResult[]>(pushRequest(run, { type: "signal", name, value }), results =>
          pushOutcome(results, "Signal sent."),
        ),
      ),
    };
  },
});

const stopTexts = {
  cancel: {
    label: "Cancel run",
    effect: "Its open operations throw Cancelled, so its code can compensate.",
    children: "Its children are cancelled, unless they have cancellable: false.",
    outcome: "Cancellation requested.",
  },
  terminate: {
    label: "Terminate run",
    effect: "It ends without running any more code, so nothing is compensated.",
    children: "Its descendants are terminated, so they do not compensate either.",
    outcome: "Termination requested.",
  },
};

export const stopRun = (run: RunAddress, type: keyof typeof stopTexts): Action => ({
  label: stopTexts[type].label,
  role: "read-write",
  destructive: true,
  preview: async () => {
    const { record } = await readRecord(run.workflow, run.id);
    if (!record || hasEnded(record)) return alreadyEnded;
    const { label, effect, children, outcome } = stopTexts[type];
    return {
      title: `${label} ${display(run.id, 60)}`,
      effects: [effect, `${children} This needs a worker, and cannot be undone.`],
      warnings:
        type === "cancel" && record.status === "blocked"
          ? ["The run may stay blocked until its code is fixed."]
          : [],
      queenctl: command(type, run),
      ...whileRunIsOpen(
        run,
        record,
        pushAndPut(
          run,
          { type },
          // A cancellation must not replace a termination.
          {
            op: type === "cancel" ? "putIfAbsent" : "put",
            ns: `${queueOf(run.workflow)}.cancel`,
            value: type,
            forever: true,
          },
          { text: outcome },
        ),
      ),
    };
  },
});

export const resumeRun = (run: RunAddress): Action => ({
  label: "Resume run",
  role: "read-write",
  icon: "replay",
  preview: async () => {
    const { workflow, id } = run;
    const [{ record }, { total, messages }] = await Promise.all([
      readRecord(workflow, id),
      listDeadLetters(workflow, { partition: id, payload: false, limit: 1 }),
    ]);
    if (hasEnded(record)) return alreadyEnded;
    const retry = record?.uid ? pushRequest(run, { type: "retry", uid: record.uid }) : undefined;
    if (!retry && !total) return { effects: ["The run has not started, and has no dead letter."] };
    const replay = postRequest(["dlq", "replay"], {
      queue: queueOf(workflow),
      partition: id,
      consumerGroup: workflowGroup,
      to: total ? messages[0].failedAt : undefined,
    });
    return {
      title: `Resume ${display(id, 60)}`,
      effects: [
        ...(total ? [`This replays ${plural(total, "dead letter")}.`] : []),
        "A worker retries the run now, with the code that is deployed. Completed operations do not run again.",
      ],
      request: total ? replay : retry,
      laterRequests: total && retry ? [retry] : [],
      queenctl: command("resume", run),
      run: async ({ send }) => {
        const remaining = total && (await send<ResponseOf<"replayDeadLetters">>(replay)).remaining;
        const text = `Retry requested.${remaining ? ` Dead letters that remain: ${formatCount(remaining)}.` : ""}`;
        return retry ? pushOutcome(await send<PushResult[]>(retry), text) : { text };
      },
    };
  },
});

const retryEffect =
  "Failed functions get new attempts with the same idempotency keys. Completed operations do not run again.";

/** A failed run's record shows a stop only after a worker's turn. A second cancellation has no effect. */
async function findPendingStop({ workflow, id }: RunAddress, record: RunRecord | null) {
  const hint: unknown = (await readKey(`${queueOf(workflow)}.cancel`, id))?.value;
  const isPending = hint === "terminate" || (hint === "cancel" && !record?.cancelled);
  return isPending ? `a request to ${hint} it is pending` : undefined;
}

export const retryRun = (run: RunAddress): Action => ({
  label: "Retry run",
  role: "read-write",
  icon: "replay",
  preview: async () => {
    const { record, keyVersion } = await readRecord(run.workflow, run.id);
    const obstacle = retryObstacle(record) ?? (await findPendingStop(run, record));
    if (obstacle) return { effects: [`The run cannot be retried: ${display(obstacle)}.`] };
    const ns = queueOf(run.workflow);
    const format = Math.max(2, record?.format ?? 0);
    const value = { ...record, format, status: "queued", error: null, endedAt: null };
    const retry = pushAndPut(
      run,
      { type: "retry", uid: record?.uid },
      { ns, value, expect: keyVersion, required: true, forever: true },
      { text: "Retry requested." },
      {
        kv: [{ op: "delete", ns: indexOf(run.workflow), key: `failed/${run.id}` }],
        // The console also works at format level 10, where a worker of 0.10.0 still gets messages.
        // It would apply this end's purge to the run's next end.
        timers: [{ op: "cancel", queue: ns, timerKey: `${record?.uid}:purge` }],
      },
    );
    return {
      title: `Retry ${display(run.id, 60)}`,
      effects: [retryEffect],
      queenctl: command("retry", run),
      request: retry.request,
      run: async context => {
        // A stop can arrive while the dialog is open, and does not change the record's version.
        const stop = await findPendingStop(run, record);
        return stop ? { failed: true, text: `The run cannot be retried: ${stop}.` } : retry.run(context);
      },
    };
  },
});

/** The versions of the index's entries for failed runs. Dismissing a run deletes its entry. */
async function readFailures(workflow: string, idPrefix: string) {
  const { rows } = await listKeys(
    { namespace: indexOf(workflow), prefix: `failed/${idPrefix}` },
    maxListedRuns,
  );
  return new Map(rows.map(row => [row.key, row.version]));
}

/** Retries or resumes the runs that were listed with this prefix, one after another. */
export const repairRuns = (verb: "Retry" | "Resume", rows: RunRow[], idPrefix = ""): Action => ({
  label: `${verb} runs`,
  role: "read-write",
  icon: "replay",
  fields: [{ name: "error", label: "Error contains", placeholder: "Any error" }],
  preview: async ({ error }) => {
    const failures = verb === "Retry" ? await readFailures(rows[0].workflow, idPrefix) : undefined;
    const matching = rows.filter(({ detail }) => (detail ?? "").includes(error));
    const runs = matching.filter(({ id }) => failures?.has(`failed/${id}`) ?? true);
    const dismissed = matching.length - runs.length;
    const warnings = dismissed ? [`This leaves out ${plural(dismissed, "dismissed run")}.`] : [];
    if (!runs.length) return { effects: ["No listed run matches."], warnings };
    const ids = runs.slice(0, 5).map(({ id }) => display(id, 40));
    return {
      effects: [
        `This selects ${plural(runs.length, "run")}: ${ids.join(", ")}${runs.length > ids.length ? " and more" : ""}.`,
        verb === "Retry" ? retryEffect : "Their dead letters are replayed, and a worker retries them now.",
      ],
      warnings,
      confirmLabel: `${verb} ${plural(runs.length, "run")}`,
      run: async context => {
        let requested = 0;
        for (const [index, run] of runs.entries()) {
          if (context.isStopped()) break;
          context.reportProgress(index, runs.length);
          const key = `failed/${run.id}`;
          // The run may have been dismissed, or have failed again, since the preview.
          if (failures && (await readKey(indexOf(run.workflow), key))?.version !== failures.get(key))
            continue;
          const single = await (verb === "Retry" ? retryRun : resumeRun)(run).preview({});
          if (single.run && !(await single.run(context)).failed) ++requested;
        }
        const skipped = runs.length - requested;
        return {
          failed: !requested,
          text: `${verb} requested for ${plural(requested, "run")}.${skipped ? ` Skipped: ${formatCount(skipped)}.` : ""}`,
        };
      },
    };
  },
});
