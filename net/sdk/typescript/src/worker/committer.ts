import { randomUUIDv7 } from 'node:crypto'
import type { Guard } from '../client/permit.js'
import { maxGuardResends } from '../client/transaction.js'
import { HttpError, isRejection, toError } from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { Attempts } from '../http/attempts.js'
import { route } from '../http/path.js'
import type { QueueDefinition } from '../queue-definition.js'
import { mapPacked } from '../support/arrays.js'
import { encode, joinLazily } from '../support/json.js'
import type { Batch, NextPop } from './batch.js'
import { encodeTransaction, packParts, packRequests, packSteps, type Part } from './commit-plan.js'
import { classifyRollback, guardIndex, type Rollback } from './failures.js'
import { maxPartitionsPerPop } from './options.js'
import type { RefillPolicy } from './refill-policy.js'
import type { Session } from './session.js'
import { SharedTimeout } from './shared-timeout.js'

export type CommitResult =
  | { kind: 'committed'; kv: Schemas['StepResult'][]; deadLettered: boolean }
  /** It rolled back, but an earlier attempt may still be on its way, so the lease must end. */
  | { kind: 'uncertain' }
  | Rollback

/** A part, and what its commit means for the partition's run. */
export interface Commit {
  part: Part
  /** No handler of the run is left, so its slot can be refilled in the same request. */
  freesSlot: boolean
}

interface Entry extends Commit {
  resolve: (result: CommitResult) => void
}

/** One attempt to commit parts atomically. */
interface Attempt {
  entries: Entry[]
  parts: Part[]
  guards: Guard[]
  /** Stays the same on every route and with every body, so at most one of them can commit. */
  key: string
  /** Counts the requests with this key. The transactions of one request share it. */
  sent: Attempts
}

/** Within the broker's idempotency window of ten minutes. */
const abandonMillis = 300_000

type Verdict = Schemas['Verdict']

function targetsOf(attempts: Attempt[]): QueueDefinition[] {
  const targets = new Set<QueueDefinition>()
  const add = (queue: QueueDefinition) => targets.add(queue)
  const addPart = ({ steps }: Part) => steps.forEach(({ effects }) => effects.targets.forEach(add))
  attempts.forEach(({ parts }) => parts.forEach(addPart))
  return [...targets]
}

/** Gives each part of a committed transaction its share of the results. */
function resolveCommitted(entries: Entry[], verdict: Verdict): void {
  const acks = verdict.results.filter(({ type }) => type === 'ack')
  const kv = verdict.results.filter(({ type }) => type === 'kv')
  let nextAck = 0
  let nextKv = 0
  entries.forEach(({ part, resolve }) => {
    const ownAcks = acks.slice(nextAck, (nextAck += part.acks.length))
    const deadLettered = Boolean(verdict.deadLettered) || ownAcks.some(({ dlq }) => dlq)
    resolve({ kind: 'committed', kv: kv.slice(nextKv, (nextKv += part.kv.length)), deadLettered })
  })
}

const rollback = (error: HttpError): Verdict => ({
  transactionId: '',
  success: false,
  reason: error.code,
  error: error.message,
  queue: error.result.queue,
  results: [],
})

/**
 * Sends the commits of one worker. Parts that are ready together share a transaction, or else a
 * request to the steps route.
 */
export class Committer {
  readonly #timeout: SharedTimeout
  #ready: Entry[] = []
  #inFlight = 0
  #scheduled = false
  #gathering?: NodeJS.Timeout

  constructor(
    private readonly session: Session,
    halted: AbortSignal,
    private readonly worker: {
      fail(error: Error): void
      /** Whether commits can use the steps route now. */
      sendsSteps(): boolean
      /** Reserves the slots that a commit frees, if a pop can travel with it. */
      reserveNext(slotsFreed: number): NextPop | undefined
      onDispatched(): void
    },
    private readonly policy: RefillPolicy,
  ) {
    const reason = 'the commit got no response for five minutes'
    this.#timeout = new SharedTimeout(abandonMillis, reason, halted)
  }

  get isDue(): boolean {
    return this.#scheduled
  }

  commit({ part, freesSlot }: Commit): Promise<CommitResult> {
    const gatherMillis = this.policy.gatherMillis(this.#ready.length + 1, this.#inFlight)
    if (gatherMillis === 0) this.#dispatchSoon()
    else if (!this.#gathering) this.#gather(gatherMillis)
    return new Promise((resolve) => this.#ready.push({ part, freesSlot, resolve }))
  }

  #dispatchSoon(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    setImmediate(() => {
      clearTimeout(this.#gathering)
      this.#gathering = undefined
      this.#scheduled = false
      this.#dispatch(this.#ready.splice(0))
      this.worker.onDispatched()
    })
  }

  #dispatch(ready: Entry[]): void {
    if (!this.worker.sendsSteps()) {
      for (const entries of packParts(ready)) void this.#resolve([entries])
      return
    }
    for (const entries of packRequests(ready, maxPartitionsPerPop))
      void this.#resolve(packSteps(entries), entries.filter(({ freesSlot }) => freesSlot).length)
  }

  async #resolve(transactions: Entry[][], slotsFreed = 0): Promise<void> {
    const sentAt = performance.now()
    const signal = this.#timeout.start(sentAt)
    this.#inFlight++
    try {
      await this.#attempt(transactions, slotsFreed, signal)
    } catch (error) {
      if (!signal.aborted) this.worker.fail(toError(error))
      for (const entry of transactions.flat())
        entry.resolve({ kind: 'lost', reason: toError(error).message })
    } finally {
      this.#inFlight--
      if (this.#gathering)
        this.#gather(this.policy.gatherAfterResponseMillis(performance.now() - sentAt))
    }
  }

  #gather(millis: number): void {
    clearTimeout(this.#gathering)
    this.#gathering = setTimeout(() => this.#dispatchSoon(), millis)
  }

  async #attempt(
    transactions: Entry[][],
    slotsFreed: number,
    signal: AbortSignal,
    resends = 0,
  ): Promise<void> {
    const sent = new Attempts()
    const attempts = mapPacked(transactions, (entries) => {
      const parts = mapPacked(entries, ({ part }) => part)
      const guards: Guard[] = []
      parts.forEach((part) => part.guards.forEach(({ guard }) => guards.push(guard)))
      return { entries, parts, guards, key: randomUUIDv7(), sent }
    })
    const { probe } = this.session.transport
    if (probe)
      await probe.beforeCommit(
        transactions
          .flat()
          .flatMap(({ part }) => (part.acks.length > 0 ? part.steps[0]!.message : [])),
      )
    const verdicts = await this.#sendSteps(attempts, slotsFreed, signal)
    if (attempts.every((_, index) => verdicts[index]?.success))
      return attempts.forEach(({ entries }, index) => resolveCommitted(entries, verdicts[index]!))
    await Promise.all(
      attempts.map(async (attempt, index) => {
        const verdict = verdicts[index] ?? (await this.#send(attempt, signal))
        if (verdict.success) resolveCommitted(attempt.entries, verdict)
        else await this.#onRollback(attempt, verdict, signal, resends)
      }),
    )
  }

  async #onRollback(
    { entries, parts, guards, sent }: Attempt,
    verdict: Verdict,
    signal: AbortSignal,
    resends: number,
  ): Promise<void> {
    if (sent.inDoubt) {
      for (const entry of entries) entry.resolve({ kind: 'uncertain' })
    } else if (entries.length > 1) {
      // Separate transactions find the part that is at fault.
      await this.#resolve(entries.map((entry) => [entry]))
    } else {
      const index = guardIndex(verdict, parts[0]!)
      const renewed =
        resends < maxGuardResends &&
        (await parts[0]!.guards[index]?.renewedSince(guards[index]!.expect))
      if (renewed) await this.#attempt([entries], 0, signal, resends + 1)
      else entries[0]!.resolve(classifyRollback(verdict, parts[0]!))
    }
  }

  /**
   * Commits transactions, and leases the next batch, in one request.
   * An attempt without a verdict must be sent as a plain transaction instead.
   */
  async #sendSteps(
    attempts: Attempt[],
    slotsFreed: number,
    signal: AbortSignal,
  ): Promise<(Verdict | undefined)[]> {
    if (!this.worker.sendsSteps()) return []
    const next = this.worker.reserveNext(slotsFreed)
    if (!next && attempts.length === 1) return []
    let batch: Batch | undefined
    let verdicts: Verdict[]
    try {
      ;({ results: verdicts, next: batch } = await this.#postSteps(attempts, next, signal))
    } catch (error) {
      if (isRejection(error, 400, 403, 409, 413)) return []
      throw error
    } finally {
      next?.deliver(batch)
    }
    for (let index = 0; index < attempts.length; index++) {
      const attempt = attempts[index]!
      // The step may have committed, and only this route can return its result.
      while (verdicts[index]!.reason === 'retry') {
        attempt.sent.abandon()
        verdicts[index] = (await this.#postSteps([attempt], undefined, signal)).results[0]!
      }
    }
    return mapPacked(verdicts, (verdict) =>
      verdict.reason === 'storage_full' ? undefined : verdict,
    )
  }

  #postSteps(
    attempts: Attempt[],
    next: NextPop | undefined,
    signal: AbortSignal,
  ): Promise<{ results: Verdict[]; next?: Batch }> {
    const steps = mapPacked(
      attempts,
      ({ parts, guards, key }) => `{"idempotencyKey":"${key}",${encodeTransaction(parts, guards)}}`,
    )
    return this.session.send({
      method: 'POST',
      path: route`/steps`,
      expects: 'results',
      headers: next?.name.headers,
      body: `{"steps":[${joinLazily(steps)}]${next ? `,"next":${encode(next.parameters)}` : ''}}`,
      signal,
      attempts: attempts[0]!.sent,
      queues: targetsOf(attempts),
    })
  }

  /** A malformed or oversized transaction and a full queue become rollbacks. Faults of configuration throw. */
  async #send(attempt: Attempt, signal: AbortSignal): Promise<Verdict> {
    const { parts, guards, key } = attempt
    try {
      return await this.session.send<Verdict>({
        method: 'POST',
        path: route`/transaction`,
        expects: 'success',
        headers: { 'idempotency-key': key },
        body: `{${encodeTransaction(parts, guards)}}`,
        signal,
        rejectWhenFull: true,
        attempts: attempt.sent,
        queues: targetsOf([attempt]),
      })
    } catch (error) {
      if (!(error instanceof HttpError)) throw error
      if (![400, 413, 422, 429].includes(error.status)) throw error
      return rollback(error)
    }
  }
}
