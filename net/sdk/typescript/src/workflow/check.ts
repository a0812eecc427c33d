import { Kv } from '../client/kv.js'
import { QueenError } from '../errors.js'
import type { Transport } from '../http/transport.js'
import type { Workflow } from './definition.js'
import { type Entry, isOpen, needsNewerWorker, type RunError, type RunRecord } from './formats.js'
import { loadEntries } from './journal.js'
import { valueReader } from './reads.js'
import { Replay } from './replay.js'
import { withValues } from './values.js'

/** What `check()` found. */
export interface CheckReport {
  /** The number of open runs. */
  checked: number
  byVersion: Record<number, number>
  /** The runs that this code would block, or could not take. */
  incompatible: { id: string; error: RunError }[]
}

interface StoredRun {
  record: RunRecord
  /** Absent if a page is missing. */
  entries?: Entry[]
}

const concurrency = 8
/** The code must see the same values as on a worker. */
const exact = { bigints: true }

async function loadOpenRun(
  transport: Transport,
  { resources }: Workflow,
  id: string,
): Promise<StoredRun | undefined> {
  const read = valueReader(transport, exact)
  // A restart between the reads purges the pages, and gives the run another uid.
  for (let incompleteUid; ;) {
    const record = (await read(resources.records, id)) as RunRecord | undefined
    if (!record || !isOpen(record)) return undefined
    if (record.uid === incompleteUid) return { record }
    try {
      const entries = await loadEntries(read, resources, record)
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
  const message = needsNewerWorker(record, workflow.version)
  if (message) return { code: 'version_too_new', message }
  if (!entries) return { code: 'error', message: 'a journal page is missing' }
  const replay = new Replay(workflow, id, record.version!)
  await replay.restore(entries, record)
  replay.close()
  const { outcome } = replay
  return outcome.status === 'blocked' ? outcome.error : undefined
}

/** Replays every open run against the local code. */
export async function checkRuns(transport: Transport, workflow: Workflow): Promise<CheckReport> {
  workflow.assertHasCode()
  const report: CheckReport = { checked: 0, byVersion: {}, incompatible: [] }
  const rows = new Kv(transport).listAll(workflow.resources.index, 'open/', { keysOnly: true })
  const checkRest = async () => {
    for await (const { key } of rows) {
      const id = key.replace(/^open\/\d+\//, '')
      const run = await loadOpenRun(transport, workflow, id)
      if (!run) continue
      const version = run.record.version!
      report.checked++
      report.byVersion[version] = (report.byVersion[version] ?? 0) + 1
      const error = await findError(workflow, id, run)
      if (error) report.incompatible.push({ id, error })
    }
  }
  await Promise.all(Array.from({ length: concurrency }, checkRest))
  report.incompatible.sort((a, b) => (a.id < b.id ? -1 : 1))
  return report
}
