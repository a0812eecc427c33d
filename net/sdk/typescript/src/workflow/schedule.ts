// A schedule is a recurring timer whose turn starts a run.
import type { Message } from '../client/message.js'
import type { Duration } from '../support/duration.js'
import {
  forever,
  hasEnded,
  isOperationName,
  limits,
  type MessageOf,
  queuedRecord,
  type RunRecord,
} from './formats.js'
import { readRow, type ReadValue, type Send } from './reads.js'
import { mayHaveLostMark } from './redelivery.js'
import type { Run } from './run.js'

/** Options of `schedule`. It needs `cron` or `every`. */
export interface ScheduleOptions {
  cron?: string
  /** For `cron`. Default `'UTC'`. */
  timeZone?: string
  every?: Duration
  /** Starts a run although the previous one has not ended. By default it is skipped. */
  overlap?: boolean
}

/** The key and the partition of a schedule's timer. */
export function scheduleKey(name: string): string {
  if (isOperationName(name)) return `${name}@schedule`
  throw new TypeError(`the name of a schedule must be text of 1 to ${limits.nameBytes} bytes`)
}

/** The index row of a schedule that has skipped `count` runs since `at`, because `run` is open. */
interface Skips {
  at: number
  count: number
  run: string
  /** The schedule's latest run, if `run` is an earlier one that was retried. */
  latest?: string
}

const retryPollMillis = 10_000

async function readUnfinished(run: Run, id: string | undefined, read: ReadValue) {
  if (!id || id === run.id) return undefined
  const record = (await read(run.resources.records, id)) as RunRecord | undefined
  return record && !hasEnded(record) ? record : undefined
}

/** Unlike the schedule's own key, `latest/<schedule>` outlasts `unschedule`, until its run ends. */
const readLatestId = async ({ resources, step }: Run, name: string) =>
  (await step.kv.get<string>(resources.schedules, name)) ||
  step.kv.get<string>(resources.index, `latest/${name}`)

/**
 * Resolves with the run of the same schedule that a retry or a new start must wait for, if any. One
 * such run at a time holds the key `retried/<schedule>`, which keeps the schedule from starting another.
 */
export async function postponeRetry(run: Run, read: ReadValue): Promise<string | undefined> {
  const { id, record, resources, step } = run
  if (record.schedule === undefined) return undefined
  run.budget.spend(4, 0, 1)
  const key = `retried/${record.schedule}`
  const latestId = await readLatestId(run, record.schedule)
  let rivalId = await step.kv.get<string>(resources.index, key)
  if (!(await readUnfinished(run, rivalId, read))) {
    step.kv.put(resources.index, key, id, forever)
    const latest = await readUnfinished(run, latestId, read)
    const alsoWaits = latest?.status === 'queued' && (latest.uid ?? latest.again)
    rivalId = latest && !alsoWaits ? latestId : undefined
  }
  // A cancellation must not wait.
  if (run.cancellation === 'draining') rivalId = undefined
  if (rivalId) run.setStartTimer(run.now() + retryPollMillis)
  else step.cancel(resources.queue.name, `start:${id}`)
  // The wait for another run must not use up this run's timeouts.
  if (rivalId && record.backdated) {
    record.backdated = undefined
    run.save()
  }
  return rivalId
}

/** If the turn has ended the run, deletes the keys of its schedule that name it. */
export async function releaseSchedule(run: Run, read: ReadValue): Promise<void> {
  const { id, record, resources, step } = run
  if (!hasEnded(record)) return
  const release = async (key: string) => {
    // The commit must not depend on another run's key, because a conflict repeats the functions.
    if ((await read(resources.index, key)) !== id) return
    if ((await step.kv.get(resources.index, key)) === id) step.kv.delete(resources.index, key)
  }
  await Promise.all([release(`latest/${record.schedule!}`), release(`retried/${record.schedule!}`)])
}

/** Resolves with the reason if it skips the run. */
export async function startScheduled(
  run: Run,
  message: Message,
  { name, input, overlap }: MessageOf<'schedule'>,
  read: ReadValue,
  send: Send,
): Promise<string | undefined> {
  const { step, resources } = run
  const { queue, records, schedules, index } = resources
  const { transactionId } = message.replayOf ?? message
  const due = /@([\dT:.-]{26}Z)$/.exec(transactionId)?.[1] ?? message.createdAt
  const id = `${name}@${due.slice(0, 'YYYY-MM-DDThh:mm:ss.sss'.length)}Z`
  // The commit depends on this read, so no run starts after `unschedule`.
  const previousId = await step.kv.get<string>(schedules, name)
  // Without a previous run, the key was written when the schedule was created.
  const createdAt = previousId === '' && (await readRow({ send }, schedules, name))?.updatedAt
  if (previousId === undefined || (createdAt && due < createdAt))
    return `skipped ${JSON.stringify(id)}, because its schedule has been removed`
  if (mayHaveLostMark(run) && id <= previousId)
    return `skipped ${JSON.stringify(id)}, because its schedule has passed that time`
  const existing = await step.kv.get<RunRecord>(records, id)
  if (existing && existing.status !== 'unstarted')
    return `skipped ${JSON.stringify(id)}, because it exists`
  const skipKey = `skipped/${name}`
  const retriedId = await step.kv.get<string>(index, `retried/${name}`)
  for (const rivalId of overlap ? [] : [await readLatestId(run, name), retriedId]) {
    const rival = await readUnfinished(run, rivalId, read)
    if (!rival) continue
    const earlier = await step.kv.get<Skips>(index, skipKey)
    const continues = earlier && (earlier.latest ?? earlier.run) === previousId
    const { at, count } = continues ? earlier : { at: Date.parse(due), count: 0 }
    const latest = rivalId === previousId ? undefined : previousId
    step.kv.put(index, skipKey, { at, count: count + 1, run: rivalId, latest }, forever)
    return `skipped ${JSON.stringify(id)}, because ${JSON.stringify(rivalId)} is ${rival.status}`
  }
  if (retriedId) step.kv.delete(index, `retried/${name}`)
  step.kv.delete(index, skipKey)
  const start = { type: 'start', input, checkedAt: Date.parse(due) } as const
  // An older SDK would give the run another uid.
  step.kv.put(
    records,
    id,
    { ...queuedRecord(start, existing), format: 2, schedule: overlap ? undefined : name },
    forever,
  )
  step.kv.put(schedules, name, id, forever)
  if (!overlap) step.kv.put(index, `latest/${name}`, id, forever)
  step.push(queue.name, start, { partition: id })
  return undefined
}
