import { randomUUIDv7 } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import type { ClientContext } from '../client/context.js'
import type { KvRow } from '../client/kv.js'
import { Transaction } from '../client/transaction.js'
import { hasCode, HttpError, isRejection, isTransient, TransactionError } from '../errors.js'
import { sleep } from '../support/async.js'
import {
  forever,
  hasEnded,
  isLarger,
  limits,
  type MessageOf,
  queuedRecord,
  type Resources,
  type RunRecord,
} from './formats.js'
import { readRow } from './reads.js'
import { encodeRewrite, readForRewrite } from './record-rewrite.js'
import { terminationKey } from './stop.js'

type Start = MessageOf<'start'>

interface SharedStart {
  ids: Set<string>
  transaction: Transaction
  /** False if it wrote nothing. */
  committed: Promise<boolean>
}

/** The KV operations of one transaction. */
const maxStarts = 64
const outagePauseMillis = 500

/** An election can outlast the retries of one request. The run's id makes a start safe to repeat. */
export async function despiteOutage<T>(start: () => Promise<T>, timeoutMillis: number): Promise<T> {
  const lastFailureAt = performance.now() + timeoutMillis - outagePauseMillis
  for (;;) {
    try {
      return await start()
    } catch (error) {
      const isRefused =
        error instanceof HttpError && (error.status === 429 || hasCode(error, 'queue_full'))
      if (isRefused || !isTransient(error) || performance.now() > lastFailureAt) throw error
      await sleep(outagePauseMillis)
    }
  }
}

/** Starts runs. The starts of one tick share a transaction, and each gets the result it would get alone. */
export class Starter {
  #shared?: SharedStart

  constructor(
    private readonly context: ClientContext,
    private readonly resources: Resources,
  ) {}

  /** Resolves with false if the run exists. With `again`, one that has ended is replaced. */
  async start(id: string, message: Start, again: boolean): Promise<boolean> {
    const { transport } = this.context
    if (!isLarger(message.input, limits.inlineBytes) && (await this.#join(id, message))) return true
    for (;;) {
      const row = await readForRewrite(transport, this.resources.records, id)
      if (row && row.value.status !== 'unstarted' && !(again && hasEnded(row.value))) return false
      const transaction = this.#stage(new Transaction(this.context), id, message, row)
      const { hints, seen } = this.resources
      // The start deletes the hint, which no turn has applied yet.
      if (row?.value.hasChildren && (await readRow(transport, hints, id))?.value === 'terminate')
        transaction.kv.put(seen, terminationKey(row.value.uid!), true, forever)
      if ((await transaction.tryCommit()).success) return true
    }
  }

  #join(id: string, message: Start): Promise<boolean> {
    let shared = this.context.transport.tokenVariesByCaller ? undefined : this.#shared
    if (!shared || shared.ids.has(id) || shared.ids.size === maxStarts) {
      const transaction = new Transaction(this.context)
      this.#shared = shared = {
        ids: new Set(),
        transaction,
        committed: this.#commitSoon(transaction),
      }
    }
    shared.ids.add(id)
    this.#stage(shared.transaction, id, message)
    return shared.committed
  }

  async #commitSoon(transaction: Transaction): Promise<boolean> {
    await setImmediate()
    if (this.#shared?.transaction === transaction) this.#shared = undefined
    try {
      return (await transaction.tryCommit()).success
    } catch (error) {
      if (error instanceof TransactionError || isRejection(error, 400, 413)) return false
      throw error
    }
  }

  /** `previous` holds early signals, or a run that has ended. */
  #stage(
    transaction: Transaction,
    id: string,
    data: Start,
    previous?: KvRow<RunRecord>,
  ): Transaction {
    const { queue, records, index, hints } = this.resources
    const record = queuedRecord(data, previous?.value)
    record.startId = randomUUIDv7()
    const options = { forever: true, expect: previous?.version ?? 0 }
    transaction.kv.addEncoded(encodeRewrite(records, id, record, options))
    if (record.again) transaction.kv.delete(index, `failed/${id}`).kv.delete(hints, id)
    return transaction.queue(queue).push(data, { partition: id, transactionId: record.startId })
  }
}
