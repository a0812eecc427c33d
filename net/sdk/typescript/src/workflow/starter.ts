import { setImmediate } from 'node:timers/promises'
import type { ClientContext } from '../client/context.js'
import type { KvRow } from '../client/kv.js'
import { Transaction } from '../client/transaction.js'
import { isRejection, TransactionError } from '../errors.js'
import { newRecord, type Resources, type RunMessage, type RunRecord } from './formats.js'
import { readRow } from './reads.js'

interface SharedStart {
  ids: Set<string>
  transaction: Transaction
  /** False if it wrote nothing. */
  committed: Promise<boolean>
}

/** The KV operations of one transaction. */
const maxStarts = 64

/** Starts runs. The starts of one tick share a transaction, and each gets the result it would get alone. */
export class Starter {
  #shared?: SharedStart

  constructor(
    private readonly context: ClientContext,
    private readonly resources: Resources,
  ) {}

  /** Resolves with false if the run exists. */
  async start(id: string, message: RunMessage): Promise<boolean> {
    const { transport } = this.context
    if (await this.#join(id, message)) return true
    for (;;) {
      const row = await readRow<RunRecord>(transport, this.resources.records, id, { bigints: true })
      if (row && row.value.status !== 'unstarted') return false
      if ((await this.#stage(new Transaction(this.context), id, message, row).commit()).success)
        return true
    }
  }

  #join(id: string, message: RunMessage): Promise<boolean> {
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
      return (await transaction.commit()).success
    } catch (error) {
      if (error instanceof TransactionError || isRejection(error, 400, 413)) return false
      throw error
    }
  }

  /** `unstarted` is a record that holds early signals. */
  #stage(
    transaction: Transaction,
    id: string,
    data: RunMessage,
    unstarted?: KvRow<RunRecord>,
  ): Transaction {
    const { queue, records } = this.resources
    const record = unstarted ? { ...unstarted.value, status: 'queued' } : newRecord('queued')
    transaction.kv.put(records, id, record, {
      forever: true,
      expect: unstarted?.version ?? 0,
      required: true,
    })
    return transaction.queue(queue).push({ data, partition: id })
  }
}
