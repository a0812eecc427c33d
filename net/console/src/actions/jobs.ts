// Retrying and cancelling the jobs of an unordered queue.
import { ApiError, apiPath, get, postRequest } from "../api/client";
import type { Job, ResponseOf } from "../api/types";
import { plural } from "../lib/format";
import { describeRecurrence } from "../lib/recurrence";
import { toQueenctl } from "../lib/shell-command";
import { display, displayGroup } from "../lib/text";
import { sendOne, sendUnlessChanged, type Action } from "./action";
import { cancelTimer, findReplacement, readTimer } from "./timers";

/** Without a name, it retries all jobs. Without a group, it does so in all groups. */
export const retryJobs = (queue: string, group?: string, name?: string): Action => ({
  label: name ? "Retry now" : "Retry all",
  role: "read-write",
  icon: "replay",
  preview: () => ({
    title: name ? `Retry ${display(name, 60)}` : `Retry all jobs of ${display(queue, 60)}`,
    effects: [
      `The backoff of ${name ? "this job" : "every retrying job"} ends now, in ${group ? displayGroup(group, 60) : "all consumer groups"}. Spent retries stay spent.`,
    ],
    queenctl: toQueenctl("job", "retry", queue, name ?? "--all", ...(group ? ["--cg", group] : [])),
    ...sendOne<ResponseOf<"retryJobs">>(
      postRequest(["jobs", queue, "retry"], {
        ...(name ? { names: [name] } : { all: true }),
        ...(group && { consumerGroup: group }),
      }),
      ({ retried }) => ({
        text: retried ? `Ended ${plural(retried, "backoff")}.` : "No backoff was left to end.",
      }),
    ),
  }),
});

const retryDeadJob = ({ queue, name }: Job, group?: string): Action => ({
  label: "Run again",
  role: "read-write",
  icon: "replay",
  preview: () => ({
    title: `Retry ${display(name, 60)}`,
    effects: [
      `The job runs again in ${group ? displayGroup(group, 60) : "each consumer group in which it failed"}.`,
    ],
    queenctl: toQueenctl("job", "retry", queue, name, "--dead", ...(group ? ["--cg", group] : [])),
    ...sendOne<ResponseOf<"retryJobs">>(
      postRequest(["jobs", queue, "retry"], {
        names: [name],
        dead: true,
        ...(group && { consumerGroup: group }),
      }),
      ({ retried }) => ({ text: retried ? "The job runs again." : "The job has no dead letter." }),
    ),
  }),
});

const cancelJob = ({ queue, name, id }: Job): Action => ({
  label: "Cancel job",
  role: "read-write",
  icon: "close",
  destructive: true,
  preview: async () => {
    const path = apiPath(["jobs", queue, name]);
    // A scheduled job can share its name with a waiting one, which the name then selects.
    const previewed = await get<Job>(path);
    const isScheduled = previewed.status === "scheduled";
    // The cancellation also deletes the timer whose key is the job's name.
    const address = { queue, timerKey: name };
    const timer = await readTimer(address);
    const recurrence = timer && (timer.every || timer.cron) && describeRecurrence(timer);
    if (isScheduled && recurrence)
      return {
        ...(await cancelTimer(timer).preview({})),
        warnings: [`This job is a recurring timer, which runs ${recurrence}.`],
        confirmLabel: "Cancel all runs",
      };
    const findChange = async () => {
      const current = await get<Job>(path);
      if (current.id !== previewed.id) return "the job has been replaced";
      if (isScheduled && current.status !== "scheduled") return "the job has become due";
      const currentTimer = await readTimer(address);
      return timer
        ? findReplacement(timer, currentTimer)
        : currentTimer && "a timer with this name has been scheduled";
    };
    // A cancelled job that was scheduled leaves no record. The repeat then gets the lost attempt's result.
    const beforeRepeat = () =>
      findChange().catch((error: unknown) => {
        if (error instanceof ApiError && error.isNotFound) return undefined;
        throw error;
      });
    return {
      title: `Cancel ${display(name, 60)}`,
      effects: [
        isScheduled
          ? "Its timer is deleted, and no record of the job remains."
          : "No consumer group receives it again. A running handler may go on, but its step cannot commit.",
      ],
      warnings: [
        ...(previewed.id === id
          ? []
          : [
              `Another job has this name, and is ${previewed.status}. It is cancelled too, unless it has ended.`,
            ]),
        ...(timer && !isScheduled
          ? [
              `A timer with this name is cancelled too${recurrence ? `, with all its later runs (${recurrence})` : ""}.`,
            ]
          : []),
        "This cannot be undone.",
      ],
      queenctl: toQueenctl("job", "cancel", queue, name),
      ...sendUnlessChanged<ResponseOf<"cancelJob">>(
        findChange,
        { method: "DELETE", path },
        result =>
          result.status === "cancelled"
            ? { text: "The job is cancelled." }
            : { failed: true, text: `Not cancelled: the job is already ${result.status}.` },
        beforeRepeat,
      ),
    };
  },
});

export const jobActions = (job: Job, group?: string): Action[] => [
  ...(job.groups.some(({ status }) => status === "retrying") ? [retryJobs(job.queue, group, job.name)] : []),
  ...(job.groups.some(({ status }) => status === "dead") ? [retryDeadJob(job, group)] : []),
  ...(["scheduled", "waiting", "running", "retrying"].includes(job.status) ? [cancelJob(job)] : []),
];
