// The index rows that follow from a record.
import type { WireExpiry } from '../client/kv-operations.js'
import { isOpen, type RunRecord } from './formats.js'
import type { Run } from './run.js'

export type Indexed = Pick<RunRecord, 'status' | 'version' | 'error'>

/** The index keys of a record. A row is rewritten when its value here changes. */
function indexKeys(id: string, record: Indexed): Map<string, string> {
  const { status, version, error } = record
  const keys = new Map<string, string>()
  if (isOpen(record)) keys.set(`open/${version}/${id}`, '')
  if (status === 'blocked' || status === 'failed') keys.set(`${status}/${id}`, error!.message)
  return keys
}

export function updateIndex(
  { id, at, record, resources, step }: Run,
  before: Indexed,
  expiry: WireExpiry,
): void {
  const { status, version, startedAt, error } = record
  if (status === before.status && version === before.version && error === before.error) return
  const stored = indexKeys(id, before)
  const keys = indexKeys(id, record)
  for (const key of stored.keys()) if (!keys.has(key)) step.kv.delete(resources.index, key)
  const summary = error && { code: error.code, message: error.message, op: error.op }
  for (const [key, message] of keys)
    if (stored.get(key) !== message)
      step.kv.put(
        resources.index,
        key,
        key.startsWith('open/') ? { startedAt } : { at, error: summary },
        expiry,
      )
}
