import { Kv } from '../client/kv.js'
import { handlerScope } from '../handler-scope.js'
import type { Transport } from '../http/transport.js'
import type { Workflow } from './definition.js'
import { type Entry, isOpen, type RunError, type RunRecord } from './formats.js'
import { pageKeys } from './journal.js'
import { readRow } from './reads.js'
import { Replay } from './replay.js'
import { needsNewerWorker } from './turn.js'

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
  // A restart between the reads purges the pages, and gives the run another uid.
  for (let incompleteUid; ;) {
    const record = (await readRow<RunRecord>(transport, resources.records, id, exact))?.value
    if (!record || !isOpen(record)) return undefined
    if (record.uid === incompleteUid) return { record }
    const pages = []
    for (const key of pageKeys(record.uid!, record.pages))
      pages.push(await readRow<Entry[]>(transport, resources.journal, key, exact))
    if (pages.every((page) => page !== undefined))
      return { record, entries: [...pages.flatMap(({ value }) => value), ...record.tail] }
    incompleteUid = record.uid
  }
}

async function findError(
  workflow: Workflow,
  id: string,
  { record, entries }: StoredRun,
): Promise<RunError | undefined> {
  const message = needsNewerWorker(record, workflow)
  if (message) return { code: 'version_too_new', message }
  if (!entries) return { code: 'error', message: 'a journal page is missing' }
  const replay = new Replay(workflow, id, record.version!)
  // As on a worker, the code cannot write through a client.
  const scope = { call: { running: true, owners: [] }, allowsWrites: false }
  await handlerScope.run(scope, () => replay.restore(entries, record.pending))
  replay.close()
  const { outcome } = replay
  return outcome.status === 'blocked' ? outcome.error : undefined
}

/** Replays every open run against the local code. */
export async function checkRuns(transport: Transport, workflow: Workflow): Promise<CheckReport> {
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
