import { decode } from '../support/json.js'
import { rejectUnknown } from '../support/options.js'
import { DatabaseError } from './failures.js'
import {
  callWithoutStaging,
  claimOf,
  type InboxKeyOptions,
  type InboxResult,
  type InboxStep,
  nameReused,
  recordUse,
} from './inbox-step.js'
import type { InboxTable } from './inbox-table.js'
import { InboxUpkeep } from './inbox-upkeep.js'
import { type InboxOptions, tableOf } from './inbox.js'
import type { Queryable } from './schema.js'

/** An inbox for transactions that the application or its ORM opens and commits. */
export class TransactionInbox {
  readonly #table: InboxTable
  readonly #upkeep: InboxUpkeep

  constructor(options: Omit<InboxOptions, 'connectTimeout'> = {}) {
    rejectUnknown(options, ['keep', 'idleTimeout', 'schema', 'logger'], 'new TransactionInbox()')
    this.#table = tableOf(options)
    this.#upkeep = new InboxUpkeep(options.logger)
  }

  /** How many messages this inbox has skipped because their identity showed them to be repeats. */
  get skipped(): number {
    return this.#upkeep.skipped
  }

  /**
   * Calls `apply` and stores its JSON result in the open transaction of `client`. If the step's
   * message has been applied already, resolves with the stored result instead. The transaction must
   * roll back if this throws, and otherwise commit before the handler ends.
   */
  async once<R>(
    step: InboxStep,
    client: Queryable,
    apply: () => R | PromiseLike<R>,
    options: InboxKeyOptions = {},
  ): Promise<InboxResult<R>> {
    rejectUnknown(options, ['name', 'key', 'undo'], 'inbox.once()')
    const claim = claimOf(step, options)
    if (typeof client?.query !== 'function')
      throw new TypeError('inbox.once() needs a client with a query(text, values) method')
    const table = this.#table
    try {
      const xid = await table.prepare(client)
      // The application may rerun a transaction, as after a serialization failure.
      const previous = recordUse(step, claim.message, xid)
      if (previous !== undefined && !(previous && (await table.hasRolledBack(client, previous))))
        throw nameReused(options.name)
      const { json, verdict } = await table.once(client, xid, claim, () =>
        callWithoutStaging(step, apply),
      )
      this.#upkeep.report(claim, verdict)
      await this.#upkeep.afterSuccess((limit) => table.prune(client, limit))
      step.signal.throwIfAborted()
      return decode(json, true) as InboxResult<R>
    } catch (error) {
      throw error instanceof DatabaseError ? this.#upkeep.retryLater(error) : error
    }
  }
}
