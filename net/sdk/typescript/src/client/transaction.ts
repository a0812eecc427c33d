import { TransactionError } from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { assertOutsideHandler } from '../handler-scope.js'
import { route } from '../http/path.js'
import {
  PendingChecks,
  type QueueDefinition,
  type QueueRef,
  toDefinition,
} from '../queue-definition.js'
import { encode } from '../support/json.js'
import { rejectSurplus, toList, toName } from '../support/options.js'
import { type Ackable, type AckOperation, type AckOptions, type AckStatus, toAck } from './ack.js'
import type { ClientContext } from './context.js'
import { recordAcks, rolledBackAcks } from './deliveries.js'
import { KvWrites, type OnceOptions } from './kv-operations.js'
import type { Lock } from './lock.js'
import type { Name } from './message.js'
import type { Permit } from './permit.js'
import {
  type BareValue,
  encodeItem,
  isDelayed,
  type PushItem,
  type PushOptions,
  toOutgoing,
} from './push.js'
import { encodeTimer, type TimerOperation } from './timer-operation.js'
import { TimerFields } from './timer.js'

/** The broker's verdict. `success` is false only when `once` found its marker. */
export type TransactionResult = Schemas['Verdict']

/** The pushes of a transaction to one queue. */
export interface TransactionQueue<Input> {
  partition(name: Name): TransactionQueue<Input>
  /** Adds a list of items. */
  push(items: readonly PushItem<Input>[]): Transaction
  /** Adds one value, whatever it is. */
  push(value: Input, options: PushOptions): Transaction
  /** Adds one value that cannot be mistaken for an item or a list. */
  push<V>(value: BareValue<Input, V>): Transaction
}

/** The KV operations of a transaction. Reads see the state after the commit. */
export class TransactionKv extends KvWrites<Transaction> {
  /** @internal */
  constructor(protected readonly submit: (operation: string) => Transaction) {
    super()
  }

  /** @internal */
  addEncoded(operation: string): Transaction {
    return this.submit(operation)
  }

  /** Adds a read of one key to the results. */
  get(ns: string, key: Name): Transaction {
    return this.submit(encode({ op: 'get', ns, key: toName(key, 'key') }))
  }

  /** Adds a read of several keys to the results. */
  getMany(ns: string, keys: readonly Name[]): Transaction {
    return this.submit(encode({ op: 'getMany', ns, keys: keys.map((key) => toName(key, 'key')) }))
  }

  /** Always throws: a transaction cannot scan. */
  getPrefix(): never {
    throw new TypeError('kv.getPrefix() is not allowed in a transaction; call queen.kv.getPrefix()')
  }
}

/** A timer of a transaction. */
export class TransactionTimer<Input> extends TimerFields<Input, Transaction> {
  /** @internal */
  constructor(
    queue: QueueDefinition<unknown, Input>,
    protected readonly submit: (operation: TimerOperation) => Transaction,
  ) {
    super(queue)
  }
}

/** How often a commit is resent because a guarding lock was renewed meanwhile. */
export const maxGuardResends = 10

/** Acks, pushes, KV operations and timers that commit together or not at all. */
export class Transaction {
  readonly #operations: string[] = []
  readonly #acks: AckOperation[] = []
  readonly #kv: string[] = []
  readonly #timers: string[] = []
  readonly #guards: Permit[] = []
  readonly #targets = new Set<QueueDefinition>()
  readonly #checks = new PendingChecks()
  #strict = false

  /** Adds KV operations. */
  readonly kv: TransactionKv = new TransactionKv((operation) => {
    this.#kv.push(operation)
    return this
  })

  /** @internal */
  constructor(private readonly context: ClientContext) {}

  /** Adds acks. Their leases fence the whole transaction. */
  ack(
    messages: Ackable | readonly Ackable[],
    status: AckStatus = 'completed',
    options: AckOptions = {},
  ): this {
    rejectSurplus(arguments.length, 3, 'ack()')
    for (const message of toList(messages)) {
      const ack = toAck(message, status, options)
      this.#acks.push(ack)
      this.#setStaged(ack, true)
      this.#operations.push(JSON.stringify({ type: 'ack', ...ack }))
    }
    return this
  }

  #setStaged(ack: AckOperation, isStaged: boolean): void {
    if (ack.leaseId) this.context.deliveries.get(ack.leaseId)?.setStaged(ack, isStaged)
  }

  /** Starts a push. */
  queue<Input>(queue: QueueRef<unknown, Input>): TransactionQueue<Input> {
    const definition = toDefinition(queue)
    let partition: string | undefined
    const builder: TransactionQueue<Input> = {
      partition: (name) => {
        partition = toName(name, 'partition')
        return builder
      },
      push: (...pushed: unknown[]) => {
        for (const outgoing of toOutgoing(pushed, definition.name, partition)) {
          const isTimer = isDelayed(outgoing)
          const list = isTimer ? this.#timers : this.#operations
          this.#addPayload(list, definition, encode(outgoing.payload), (json) => {
            const encoded = encodeItem(outgoing, json)
            return isTimer ? encoded : `{"type":"push","items":[${encoded}]}`
          })
        }
        return this
      },
    }
    return builder
  }

  /** Starts a timer operation. */
  timer<Input>(queue: QueueRef<unknown, Input>): TransactionTimer<Input> {
    const definition = toDefinition(queue)
    return new TransactionTimer(definition, (operation) => {
      if (operation.json === undefined) this.#timers.push(encodeTimer(operation))
      else
        this.#addPayload(this.#timers, definition, operation.json, (json) =>
          encodeTimer({ ...operation, json }),
        )
      return this
    })
  }

  #addPayload(
    list: string[],
    queue: QueueDefinition,
    json: string,
    toOperation: (json: string) => string,
  ): void {
    const index = list.length
    // Refuses invalid options before an asynchronous schema can fill the place.
    list.push(toOperation(json))
    const replace = (stored: string) => (list[index] = toOperation(stored))
    try {
      const stored = this.#checks.prepare(queue, json, replace)
      if (stored !== json) replace(stored)
    } catch (error) {
      list.pop()
      throw error
    }
    this.#targets.add(queue)
  }

  /** Commits only if this marker does not exist yet, and creates it. */
  once(
    ns: string,
    key: Name,
    { value = true, required = true, ...expiry }: OnceOptions,
  ): Transaction {
    return this.kv.putIfAbsent(ns, key, value, { ...expiry, required })
  }

  /** Commits only while the lock's current permit is held. Throws `LOCK_NOT_HELD` without one. */
  guard(lock: Lock): this {
    this.#guards.push(lock.permit())
    return this
  }

  /** Rolls back with `rejected_ack` at a repeated ack, even if the transaction has only acks. */
  strict(): this {
    this.#strict = true
    return this
  }

  /** Resolves for a commit, and with `success: false` if `once` found its marker. Any other rollback throws. */
  async commit(): Promise<TransactionResult> {
    const result = await this.tryCommit()
    if (result.success) return result
    const lost = this.#kv[result.failedIndex! - this.#operations.length]
    if (lost?.startsWith('{"op":"putIfAbsent"')) return result
    throw new TransactionError(result)
  }

  /**
   * Like `commit`, but resolves for every lost condition.
   * @internal
   */
  async tryCommit(): Promise<TransactionResult> {
    try {
      return await this.#commit()
    } finally {
      for (const ack of this.#acks) this.#setStaged(ack, false)
    }
  }

  async #commit(): Promise<TransactionResult> {
    if (
      this.#operations.length + this.#kv.length + this.#timers.length + this.#guards.length ===
      0
    ) {
      throw new TypeError('the transaction is empty')
    }
    assertOutsideHandler()
    await this.#checks.finish()
    for (const queue of this.#targets) await this.context.queues.ensure(queue)
    for (let resends = 0; ; resends++) {
      const guards = this.#guards.map((permit) => permit.guard)
      const result = await this.#send(guards.map(encode))
      if (result.success) {
        recordAcks(this.context.deliveries, this.#acks)
        return result
      }
      if (result.reason !== 'kv_precondition') {
        const error = new TransactionError(result)
        rolledBackAcks.set(error, this.#acks)
        throw error
      }
      const index = result.failedIndex! - this.#operations.length - this.#kv.length
      if (
        resends === maxGuardResends ||
        !(await this.#guards[index]?.renewedSince(guards[index]!.expect))
      )
        return result
    }
  }

  #send(guards: string[]): Promise<TransactionResult> {
    const leases = encode([...new Set(this.#acks.flatMap((ack) => ack.leaseId ?? []))])
    const body = `{${this.#strict ? '"strict":true,' : ''}"operations":[${this.#operations.join()}],"requiredLeases":${leases},"kv":[${[...this.#kv, ...guards].join()}],"timers":[${this.#timers.join()}]}`
    return this.context.transport.writeOnce({
      method: 'POST',
      path: route`/transaction`,
      expects: 'success',
      body,
      queues: [...this.#targets],
    })
  }
}
