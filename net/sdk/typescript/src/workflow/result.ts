import { persistent } from '../http/retry.js'
import type { Transport } from '../http/transport.js'
import { sleep } from '../support/async.js'
import { Cancelled, ResultTimeout, RunFailed } from './errors.js'
import { hasEnded, type RunRecord } from './formats.js'
import { type Changes, longPollMillis, readRow, watchRequest } from './reads.js'

/** How long a request may outlast the timeout, so that even a timeout of 0 reads the record. */
const graceMillis = 2000
const maxPauseMillis = 250

function describe(record: RunRecord | undefined): string {
  if (!record) return 'it has no record'
  if (record.error) return `it is ${record.status}: ${record.error.message}`
  const [op] = Object.keys(record.pending)
  return op ? `it waits for ${op}` : `it is ${record.status}`
}

/** Follows a record until the run has ended or the time is up, and resolves with its last state. */
async function follow(
  transport: Transport,
  ns: string,
  key: string,
  timeoutMillis: number,
  signal: AbortSignal,
): Promise<RunRecord | undefined> {
  const options = { signal, retry: persistent }
  const startedAt = performance.now()
  const left = () => Math.max(0, Math.ceil(startedAt + timeoutMillis - performance.now()))
  let record: RunRecord | undefined
  for (let after = 0; ;) {
    // A watch on an absent key would scan the changes of the whole namespace.
    if (record) {
      const request = watchRequest({ ns, key }, after, Math.min(longPollMillis, left()))
      const { rows, next, reset } = await transport.send<Changes<RunRecord>>({
        ...request,
        ...options,
      })
      if (rows.length > 0 || reset) record = rows.at(-1)?.value
      after = next
    } else {
      const row = await readRow<RunRecord>(transport, ns, key, options)
      record = row?.value
      after = row?.version ?? 0
    }
    if ((record && hasEnded(record)) || left() === 0) return record
    // Every turn changes the record. The pause keeps a busy run from costing a request per turn.
    if (record?.status !== 'queued')
      await sleep(Math.min(maxPauseMillis, left(), 5 + (performance.now() - startedAt) / 2))
  }
}

/** Outlasts outages until the timeout. */
export async function awaitResult(
  transport: Transport,
  ns: string,
  id: string,
  timeoutMillis: number,
): Promise<unknown> {
  const timedOut = (reason: string) =>
    new ResultTimeout(`run "${id}" has no result after ${timeoutMillis} ms: ${reason}`)
  const abort = new AbortController()
  const timer = setTimeout(
    () => abort.abort(timedOut('the broker did not respond')),
    timeoutMillis + graceMillis,
  )
  const record = await follow(transport, ns, id, timeoutMillis, abort.signal).finally(() =>
    clearTimeout(timer),
  )
  if (record?.status === 'completed') return record.value
  if (record?.status === 'failed') throw new RunFailed(id, record.error!)
  if (record?.status === 'cancelled') throw new Cancelled(record.error!.message)
  throw timedOut(describe(record))
}
