import { isTransient } from '../errors.js'
import type { Transport } from '../http/transport.js'
import { LazyAbort, sleep } from '../support/async.js'
import { InFlight } from '../support/in-flight.js'
import { copyDecoded } from '../support/json.js'
import { keyId } from '../worker/effects.js'
import type { Reader } from '../worker/reader.js'
import { Cancelled, ResultTimeout, RunFailed } from './errors.js'
import { hasEnded, type Resources, type RunRecord } from './formats.js'
import { whenIdle } from './idle.js'
import {
  clientReader,
  type Changes,
  longPollMillis,
  readKey,
  readRow,
  watchRequest,
} from './reads.js'
import { loadValue } from './values.js'

/** How long a request may outlast the timeout, so that even a timeout of 0 reads the record. */
const graceMillis = 2000
const pauseMillis = { min: 4, max: 256 }
/** Up to this many callers watch at once, which gives them the lowest latency. */
const fewWaiters = 4
/** An outage makes all runs quiet at once. A connection for each would then overload the broker. */
const newWatchesPerPause = 8

/** A turn of a worker in this process. */
interface LocalTurn {
  startedAt: number
  /** The turn changes it in place. */
  record: RunRecord
  /** Aborted once the worker no longer holds the run's lease. */
  lease: { readonly aborted: boolean }
}

interface Waiter {
  abort: LazyAbort
  /** The latest one. */
  turn?: LocalTurn
}

/** A turn that takes long may have lost its lease without noticing. */
const keepsRunOpen = ({ startedAt, record, lease }: LocalTurn): boolean =>
  !lease.aborted && !hasEnded(record) && performance.now() - startedAt < pauseMillis.max

function describe(record: RunRecord | undefined): string {
  if (!record) return 'it has no record'
  if (record.error) return `it is ${record.status}: ${record.error.message}`
  const [op] = Object.keys(record.pending)
  return op ? `it waits for ${op}` : `it is ${record.status}`
}

/**
 * Waits for the results of one workflow's runs. A watch costs a request for every turn, so many
 * callers poll together while their runs are busy, and each watches once its run has gone quiet.
 */
export class ResultWaiter {
  readonly #reader: Reader
  /** By their length. Callers that share a pause also share the read after it. */
  readonly #pauses = new Map<number, Promise<unknown>>()
  /** By run. Further callers for the same run always poll. */
  readonly #firstWaiters = new InFlight<string, Waiter>()
  #waiters = 0
  #newWatches = 0

  constructor(
    private readonly transport: Transport,
    private readonly resources: Resources,
  ) {
    this.#reader = clientReader(transport)
  }

  /** Outlasts outages until the timeout. `isNew` means that the caller has just started the run. */
  async result(id: string, timeoutMillis: number, isNew = false): Promise<unknown> {
    const timedOut = (reason: string) =>
      new ResultTimeout(
        `run ${JSON.stringify(id)} has no result after ${timeoutMillis} ms: ${reason}`,
      )
    const waiter: Waiter = { abort: new LazyAbort(), turn: undefined }
    // The worker's run with this id could belong to another tenant.
    const seesTurns = !this.transport.tokenVariesByCaller && !this.#firstWaiters.get(id)
    if (seesTurns) this.#firstWaiters.set(id, waiter)
    let timer: NodeJS.Timeout
    this.#waiters++
    const record = await new Promise<RunRecord | undefined>((resolve, reject) => {
      timer = setTimeout(
        () => reject(timedOut('the broker did not respond')),
        timeoutMillis + graceMillis,
      )
      this.#follow(id, timeoutMillis, isNew, waiter).then(resolve, reject)
    }).finally(() => {
      this.#waiters--
      clearTimeout(timer)
      waiter.abort.abort()
      if (seesTurns) this.#firstWaiters.delete(id)
    })
    if (record?.status === 'completed') return this.resultIn(record)
    if (record?.status === 'failed') throw new RunFailed(id, record.error!)
    if (record?.status === 'cancelled') throw new Cancelled(record.error!.message)
    throw timedOut(describe(record))
  }

  /** Saves the polls that would find the run open. A result always comes from the broker. */
  noteTurn(id: string, record: RunRecord, lease: LocalTurn['lease']): void {
    const waiter = this.#firstWaiters.get(id)
    if (waiter) waiter.turn = { startedAt: performance.now(), record, lease }
  }

  /** The result in a record, or a promise of it. */
  resultIn(record: RunRecord): unknown {
    if (!record.stored) return copyDecoded(record.value)
    const { transport, resources } = this
    // Unlike `getMany`, these reads need only the read-only role.
    const read = async (ns: string, key: string) => (await readRow(transport, ns, key))?.value
    return loadValue(read, resources, record.uid!, record)
  }

  /** Resolves with the record's last state when the run has ended or the time is up. */
  async #follow(
    key: string,
    timeoutMillis: number,
    isNew: boolean,
    waiter: Waiter,
  ): Promise<RunRecord | undefined> {
    const { abort } = waiter
    const startedAt = performance.now()
    const age = () => performance.now() - startedAt
    let record: RunRecord | undefined
    let after = 0
    let changedAge = 0
    // A watch on an absent key would scan the changes of the whole namespace.
    const shouldWatch = (watches: boolean) => {
      if (!record) return false
      if (this.#waiters <= fewWaiters) return true
      const isQuiet = age() - changedAge > pauseMillis.max
      // A caller that polls alone has its own connection already.
      const hasConnection = watches || this.transport.tokenVariesByCaller
      return isQuiet && (hasConnection || this.#newWatches++ < newWatchesPerPause)
    }
    if (isNew) {
      // The callers whose starts shared a transaction must all be counted, to share a pause too.
      await new Promise<void>(whenIdle)
      if (this.#waiters > fewWaiters) await this.#pause(this.#waiters / 2)
    }
    const maySkipPoll = () =>
      waiter.turn &&
      keepsRunOpen(waiter.turn) &&
      this.#waiters > fewWaiters &&
      age() < timeoutMillis
    const pause = () => this.#pause(Math.max(age(), this.#waiters) / 2)
    for (let watches = false; !abort.aborted;) {
      while (!watches && maySkipPoll()) await pause()
      try {
        const { rows, next, reset } = await (watches
          ? this.#watch(key, after, timeoutMillis - age(), abort.signal)
          : this.#read(key))
        if (rows.length > 0 || reset) record = rows.at(-1)?.value
        if (rows.length > 0 && next !== after) changedAge = age()
        after = next
        if ((record && hasEnded(record)) || age() >= timeoutMillis) break
        watches = shouldWatch(watches)
      } catch (error) {
        if (!isTransient(error)) throw error
        watches = false
      }
      if (!watches) await pause()
    }
    return record
  }

  #watch(
    key: string,
    after: number,
    leftMillis: number,
    signal: AbortSignal,
  ): Promise<Changes<RunRecord>> {
    const waitMillis = Math.max(0, Math.min(longPollMillis, Math.ceil(leftMillis)))
    return this.transport.send({
      ...watchRequest({ ns: this.resources.records, key }, after, waitMillis),
      signal,
    })
  }

  async #read(key: string): Promise<Changes<RunRecord>> {
    const reader = this.transport.tokenVariesByCaller ? clientReader(this.transport) : this.#reader
    const { value, version } = await readKey(reader, keyId(this.resources.records, key))
    return { rows: [{ key, value: value as RunRecord | undefined }], next: version }
  }

  #pause(wantedMillis: number): Promise<unknown> {
    const { min, max } = pauseMillis
    const millis = Math.min(max, Math.max(min, 2 ** Math.floor(Math.log2(wantedMillis))))
    if (!this.#pauses.has(millis))
      this.#pauses.set(
        millis,
        sleep(millis).then(() => {
          this.#pauses.delete(millis)
          this.#newWatches = 0
        }),
      )
    return this.#pauses.get(millis)!
  }
}
