import type { Guard } from '../client/lock.js'
import { emulateEnsure, lacksEnsure } from '../client/timer-operation.js'
import { maxGuardResends } from '../client/transaction.js'
import { HttpError, toError } from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { route } from '../http/path.js'
import { persistent } from '../http/retry.js'
import { forwardAbort, sharedController } from '../support/async.js'
import { encode } from '../support/json.js'
import { uuidV7 } from '../support/uuid.js'
import type { Batch, NextPop } from './batch.js'
import { encodeTransaction, packParts, packRequests, packSteps, type Part } from './commit-plan.js'
import { classifyRollback, guardIndex, type Rollback } from './failures.js'
import { maxPartitionsPerPop } from './options.js'
import type { Session } from './session.js'

export type CommitResult =
  | { kind: 'committed'; kv: Schemas['StepResult'][]; deadLettered: boolean }
  /** It rolled back, but an earlier attempt may still be on its way, so the lease must end. */
  | { kind: 'uncertain' }
  | Rollback

/** A part, and what its commit means for the partition's run. */
export interface Commit {
  part: Part
  /** Nothing follows it, so the short response of a step is enough. */
  endsRun: boolean
  /** No handler of the run is left, so its slot can be refilled in the same request. */
  freesSlot: boolean
}

interface Entry extends Commit {
  resolve(result: CommitResult): void
}

/** One attempt to commit parts atomically. */
interface Attempt {
  entries: Entry[]
  parts: Part[]
  guards: Guard[]
  /** It was sent more than once. */
  repeated: boolean
}

/** Within the broker's idempotency window of ten minutes. */
const abandonMillis = 300_000

/**
 * Sends the commits of one worker. Parts that are ready together share a transaction. Those that
 * end their runs also share a request if they need separate transactions.
 */
export class Committer {
  #ready: Entry[] = []

  constructor(
    private readonly session: Session,
    private readonly halted: AbortSignal,
    private readonly worker: {
      fail(error: Error): void
      /** Whether commits can use the steps route now. */
      sendsSteps(): boolean
      /** Reserves the slots that a commit frees, if a pop can travel with it. */
      reserveNext(slotsFreed: number): NextPop | undefined
    },
  ) {}

  commit({ part, endsRun, freesSlot }: Commit): Promise<CommitResult> {
    if (this.#ready.length === 0) setImmediate(() => this.#dispatch(this.#ready.splice(0)))
    return new Promise((resolve) => this.#ready.push({ part, endsRun, freesSlot, resolve }))
  }

  #dispatch(ready: Entry[]): void {
    const isStep = ({ endsRun }: Entry) => endsRun && this.worker.sendsSteps()
    for (const entries of packParts(ready.filter((entry) => !isStep(entry))))
      void this.#resolve([entries])
    for (const entries of packRequests(ready.filter(isStep), maxPartitionsPerPop))
      void this.#resolve(packSteps(entries), entries.filter(({ freesSlot }) => freesSlot).length)
  }

  async #resolve(transactions: Entry[][], slotsFreed = 0): Promise<void> {
    const abandon = sharedController()
    const unlink = forwardAbort(this.halted, abandon)
    const timer = setTimeout(
      () => abandon.abort(new Error('the commit got no response for five minutes')),
      abandonMillis,
    )
    try {
      await this.#attempt(transactions, slotsFreed, abandon.signal)
    } catch (error) {
      if (!abandon.signal.aborted) this.worker.fail(toError(error))
      for (const entry of transactions.flat())
        entry.resolve({ kind: 'lost', reason: toError(error).message })
    } finally {
      clearTimeout(timer)
      unlink()
    }
  }

  async #attempt(
    transactions: Entry[][],
    slotsFreed: number,
    signal: AbortSignal,
    resends = 0,
  ): Promise<void> {
    const attempts = transactions.map((entries) => {
      const parts = entries.map(({ part }) => part)
      const guards = parts.flatMap((part) => part.guards.map((lock) => lock.lastGuard()))
      return { entries, parts, guards, repeated: false }
    })
    await this.session.transport.probe?.beforeCommit(attempts[0]!.parts[0]!.steps[0]!.message)
    const verdicts = await this.#sendSteps(attempts, slotsFreed, signal)
    await Promise.all(
      attempts.map(async (attempt, index) =>
        this.#conclude(
          attempt,
          verdicts[index] ?? (await this.#send(attempt, signal)),
          signal,
          resends,
        ),
      ),
    )
  }

  async #conclude(
    { entries, parts, guards, repeated }: Attempt,
    verdict: Schemas['Verdict'],
    signal: AbortSignal,
    resends: number,
  ): Promise<void> {
    if (verdict.success) {
      const acks = verdict.results.filter(({ type }) => type === 'ack')
      const kv = verdict.results.filter(({ type }) => type === 'kv')
      for (const entry of entries) {
        const deadLettered =
          Boolean(verdict.deadLettered) ||
          acks.splice(0, entry.part.acks.length).some(({ dlq }) => dlq)
        entry.resolve({ kind: 'committed', kv: kv.splice(0, entry.part.kv.length), deadLettered })
      }
    } else if (repeated) {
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
   * Commits transactions that all end their runs, and leases the next batch, in one request.
   * An attempt without a verdict must be sent as a plain transaction instead.
   */
  async #sendSteps(
    attempts: Attempt[],
    slotsFreed: number,
    signal: AbortSignal,
  ): Promise<(Schemas['Verdict'] | undefined)[]> {
    if (
      !this.worker.sendsSteps() ||
      !attempts.every(({ entries }) => entries.every(({ endsRun }) => endsRun))
    )
      return []
    const next = this.worker.reserveNext(slotsFreed)
    if (!next && attempts.length === 1) return []
    let batch: Batch | undefined
    try {
      const steps = attempts.map(({ parts, guards }) => {
        const timers = parts.flatMap((part) => part.timers)
        return `{"idempotencyKey":"${uuidV7()}",${encodeTransaction(parts, guards, timers).slice(1)}`
      })
      const response = await this.session.send<{ results: Schemas['Verdict'][]; next?: Batch }>({
        method: 'POST',
        path: route`/steps`,
        headers: next?.headers,
        body: `{"steps":[${steps.join()}]${next ? `,"next":${encode(next.parameters)}` : ''}}`,
        signal,
        onRetry: () => attempts.forEach((attempt) => (attempt.repeated = true)),
      })
      batch = response.next
      return response.results.map((verdict, index) => {
        if (verdict.reason === 'retry') attempts[index]!.repeated = true
        return verdict.reason === 'retry' || verdict.reason === 'storage_full' ? undefined : verdict
      })
    } catch (error) {
      if (error instanceof HttpError && [400, 404, 409, 413].includes(error.status)) return []
      throw error
    } finally {
      next?.deliver(batch)
    }
  }

  /** A malformed or oversized transaction and a full queue become rollbacks. Faults of configuration throw. */
  async #send(attempt: Attempt, signal: AbortSignal): Promise<Schemas['Verdict']> {
    const { parts, guards } = attempt
    const timers = parts.flatMap((part) => part.timers)
    const post = (body: string) =>
      this.session.send<Schemas['Verdict']>({
        method: 'POST',
        path: route`/transaction`,
        headers: { 'idempotency-key': uuidV7() },
        body,
        signal,
        rejectWhenFull: true,
        onRetry: () => (attempt.repeated = true),
      })
    try {
      return await post(encodeTransaction(parts, guards, timers)).catch(async (error: unknown) => {
        if (!lacksEnsure(error) || !timers.some(({ op }) => op === 'ensure')) throw error
        return post(
          encodeTransaction(
            parts,
            guards,
            await emulateEnsure(this.session.transport, timers, { signal, retry: persistent }),
          ),
        )
      })
    } catch (error) {
      if (!(error instanceof HttpError) || ![400, 413, 429].includes(error.status)) throw error
      return {
        transactionId: '',
        success: false,
        reason: error.code,
        error: error.message,
        queue: error.result.queue,
        results: [],
      }
    }
  }
}
