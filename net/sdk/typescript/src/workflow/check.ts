import { Kv } from '../client/kv.js'
import { peekTimer } from '../client/timer-operation.js'
import { QueenError } from '../errors.js'
import type { Transport } from '../http/transport.js'
import { readBacklog } from './backlog.js'
import type { Workflow } from './definition.js'
import { toRunError } from './errors.js'
import {
  awaitsRetry,
  changedFailure,
  type Entry,
  isOpen,
  type MessageOf,
  needsNewerWorker,
  recordedRetry,
  type RunError,
  type RunRecord,
} from './formats.js'
import { loadEntries } from './journal.js'
import { valueReader } from './reads.js'
import { Replay, toRejection } from './replay.js'
import { scheduleKey } from './schedule.js'
import { withValues } from './values.js'
import { warnOfRounding } from './warnings.js'

/** What `check()` found. */
export interface CheckReport {
  /** The number of runs that are open or can be retried. */
  checked: number
  byVersion: Record<number, number>
  /**
   * The runs that this code would block, or could not take, including those that wait for their
   * start time. A schedule whose input it rejects has the id `<name>@schedule`.
   */
  incompatible: { id: string; error: RunError }[]
}

interface StoredRun {
  record: RunRecord
  /** Absent if a page is missing. */
  entries?: Entry[]
}

const concurrency = 8

async function loadRun(
  transport: Transport,
  { resources }: Workflow,
  id: string,
): Promise<StoredRun | undefined> {
  const read = valueReader(transport)
  // A restart between the reads purges the pages, and gives the run another uid.
  for (let incompleteUid; ;) {
    const record = (await read(resources.records, id)) as RunRecord | undefined
    if (!record || !(isOpen(record) || awaitsRetry(record) || record.input)) return undefined
    if (record.uid === incompleteUid) return { record }
    try {
      const entries: Entry[] = record.input
        ? [{ at: record.startAt!, start: true, ...record.input }, ...record.tail]
        : await loadEntries(read, resources, record)
      return { record, entries: await withValues(read, resources, record.uid!, entries) }
    } catch (error) {
      if (!(error instanceof QueenError && error.code === 'JOURNAL_MISSING')) throw error
    }
    incompleteUid = record.uid
  }
}

async function findError(
  workflow: Workflow,
  id: string,
  { record, entries }: StoredRun,
): Promise<RunError | undefined> {
  const message = needsNewerWorker({ ...record, status: 'running' }, workflow.version)
  if (message) return { code: 'version_too_new', message }
  if (!entries) return { code: 'error', message: 'a journal page is missing' }
  const replay = new Replay(workflow, id, record.version ?? workflow.version)
  await replay.restore(entries, record)
  await replay.prepareRestart()
  replay.close()
  const { outcome } = replay
  if (outcome.status === 'blocked') return outcome.error
  if (record.input)
    return outcome.status === 'failed' && outcome.error.code === 'invalid_input'
      ? outcome.error
      : undefined
  const failsAgain = outcome.status === 'failed' && outcome.error.op
  if (isOpen(record) || failsAgain || recordedRetry(record, entries.length)) return undefined
  return { code: 'mismatch', message: changedFailure }
}

/** A replay sees only the journal, but a signal from the backlog blocks the run when it gets there. */
async function findRejectedSignal(
  transport: Transport,
  workflow: Workflow,
  record: RunRecord,
): Promise<RunError | undefined> {
  if (!record.backlog?.ranges.some(({ name }) => workflow.hasSchema(name))) return undefined
  const read = valueReader(transport)
  for await (const { signal, value } of readBacklog(read, workflow.resources, record))
    try {
      await workflow.parse(value, signal)
    } catch (error) {
      return toRejection(error)
    }
  return undefined
}

/** A run that fails or restarts meanwhile can have two rows. */
async function* listRuns(transport: Transport, index: string): AsyncGenerator<string> {
  const seen = new Set<string>()
  for (const prefix of ['timed/', 'open/', 'failed/'])
    for await (const { key } of new Kv(transport).listAll(index, prefix, { keysOnly: true })) {
      const id = key.replace(/^(open\/\d+|failed|timed)\//, '')
      if (!seen.has(id)) yield id
      seen.add(id)
    }
}

async function* findRejectedSchedules(transport: Transport, workflow: Workflow) {
  if (!workflow.hasSchema()) return
  const { queue, schedules } = workflow.resources
  for await (const { key } of new Kv(transport).listAll(schedules, '', { keysOnly: true })) {
    const id = scheduleKey(key)
    const timer = await peekTimer<MessageOf<'schedule'>>(transport, queue.name, id, {
      onRounded: warnOfRounding,
    })
    try {
      if (timer.found) await workflow.parse(timer.data.input)
    } catch (error) {
      yield { id, error: toRunError('invalid_input', error) }
    }
  }
}

/** Replays every open or retryable run against the local code. */
export async function checkRuns(transport: Transport, workflow: Workflow): Promise<CheckReport> {
  workflow.assertHasCode()
  const report: CheckReport = { checked: 0, byVersion: {}, incompatible: [] }
  const ids = listRuns(transport, workflow.resources.index)
  const checkRest = async () => {
    for await (const id of ids) {
      const run = await loadRun(transport, workflow, id)
      if (!run) continue
      const { version } = run.record
      if (version !== null) {
        report.checked++
        report.byVersion[version] = (report.byVersion[version] ?? 0) + 1
      }
      const error =
        (await findError(workflow, id, run)) ??
        (await findRejectedSignal(transport, workflow, run.record))
      if (error) report.incompatible.push({ id, error })
    }
  }
  await Promise.all(Array.from({ length: concurrency }, checkRest))
  for await (const each of findRejectedSchedules(transport, workflow))
    report.incompatible.push(each)
  report.incompatible.sort((a, b) => (a.id < b.id ? -1 : 1))
  return report
}
