// The index rows that follow from a record. Lists of runs and the broker's alerts read them.
import { isOpen, type RunError, type RunRecord } from './formats.js'

/** The row is written again when its `revision` changes. */
interface IndexRow {
  value: object
  revision?: string | number
}

const summarize = ({ code, message, op }: RunError) => ({ code, message, op })

/** Whether the run's only row is that under `open/`, as before and after most turns. */
export function isOnlyOpen({ status, parked, pending }: RunRecord): boolean {
  for (const op in pending) if (pending[op]!.failures !== undefined) return false
  return status === 'running' && !parked
}

/** By the prefix of their keys, which the run's id follows. */
export function indexRows(record: RunRecord, at: number): Map<string, IndexRow> {
  const { status, version, startedAt, error } = record
  const rows = new Map<string, IndexRow>()
  if (isOpen(record)) rows.set(`open/${version}`, { value: { startedAt } })
  if (status === 'blocked' || status === 'failed')
    rows.set(status, { value: { at, error: summarize(error!) }, revision: error!.message })
  if (record.input) rows.set('timed', { value: { at: record.startAt } })
  if (record.parked) rows.set('parked', { value: { at } })
  const failing = Object.values(record.pending).find(({ failures }) => failures !== undefined)
  if (failing) {
    const value = { at: failing.since, error: failing.error && summarize(failing.error) }
    rows.set('retrying', { value, revision: failing.until })
  }
  return rows
}
