import type { Message } from '../client/message.js'
import { isEmpty } from '../worker/effects.js'
import type { AbortReason } from '../worker/handler.js'
import { Attempt } from './attempt.js'
import { defaultPolicy } from './context.js'
import { toRunError } from './errors.js'
import { type Entry, isLarger, limits } from './formats.js'
import { functionsPerSlot } from './function-pool.js'
import type { FunctionRequest } from './operation.js'
import { type Send, sendUntilAborted } from './reads.js'
import type { Reporter } from './reporter.js'
import type { Run } from './run.js'
import { SharedEffects } from './shared-effects.js'
import { Task } from './task.js'
import type { TurnContext } from './turn-context.js'

export type Ready = [op: string, request: FunctionRequest][]

/** Each function may need a permit. */
const maxStarts = 40
/** A function that takes longer becomes a task. */
const patienceMillis = 200

/** The functions that one turn starts. Those that end in time and fit commit with the turn. */
export class FunctionBatch {
  /** Absent until a function has read or staged something. */
  #shared?: SharedEffects
  /** The turn waits for its functions, until one of them reaches its deadline. */
  #holds = false
  #waitMillis = patienceMillis
  readonly #attempts: Attempt[] = []

  constructor(
    private readonly context: TurnContext,
    private readonly run: Run,
    private readonly message: Message,
    private readonly reporter: Reporter,
    private readonly send: Send,
  ) {}

  /** Resolves with the attempts that end in time, in that order. The caller must `release` the batch. */
  start(ready: Ready, startBy: number): Promise<Attempt[]> {
    const { run } = this
    const { pool } = this.context
    const attempts = this.#attempts
    // A function can block the event loop beyond the start window. The later ones then stay ready.
    for (const [op, request] of this.#select(ready))
      if (performance.now() < startBy) attempts.push(new Attempt(op, request, run, this.reporter))
    if (attempts.length === 0) return Promise.resolve([])
    run.record.resultLease = this.message.leaseId
    pool.add(run.id, attempts)
    const abort = (reason: AbortReason) => attempts.forEach((attempt) => attempt.abort(reason))
    run.step.onAbort = abort
    return this.#awaitResults(attempts)
  }

  hasEffects(ended: Attempt[]): boolean {
    return ended.some(({ result }) => !isEmpty(result!.effects))
  }

  release(): void {
    for (const attempt of this.#attempts) this.context.pool.release(this.run.id, attempt)
  }

  #select(ready: Ready): Ready {
    const { id, record, step } = this.run
    const { pool } = this.context
    const held = pool.allowsTasks ? ready.filter(([op]) => record.pending[op]?.held) : ready
    this.#holds = held.length > 0
    if (!this.#holds) return ready.slice(0, Math.min(maxStarts, pool.capacity(id)))
    const longest = Math.max(...held.map(([, { policy }]) => policy.timeoutMillis))
    step.host.extendTimeout(Math.max(0, longest - defaultPolicy.timeoutMillis))
    const deadline = Math.min(...held.map(([, request]) => request.deadline?.until ?? Infinity))
    const leftMillis = Math.max(patienceMillis, deadline - this.run.now())
    this.#waitMillis = pool.allowsTasks && leftMillis < longest ? leftMillis : Infinity
    return held.slice(0, Math.min(functionsPerSlot, pool.capacity(id)))
  }

  #awaitResults(attempts: Attempt[]): Promise<Attempt[]> {
    return new Promise((resolve) => {
      const ended: Attempt[] = []
      let timer: NodeJS.Timeout | undefined
      const startTimer = () => {
        if (ended.length < attempts.length)
          timer = setTimeout(() => resolve([...ended]), this.#waitMillis)
      }
      if (this.#waitMillis < Infinity) this.run.step.host.worker.timeouts.add({ startTimer })
      const onEnd = (attempt: Attempt) => {
        if (ended.push(attempt) < attempts.length) return
        clearTimeout(timer)
        resolve(ended)
      }
      for (const attempt of attempts) attempt.onEnd = onEnd
    })
  }

  /** Reading the hint makes the commit depend on it, so no effect commits after a `terminate`. */
  async mayCommit(ended: Attempt[]): Promise<boolean> {
    const { id, resources, step } = this.run
    const [hint] = await Promise.all([
      step.kv.get(resources.hints, id),
      ...ended.map((attempt) => attempt.enforceLimits(this.send)),
    ])
    return hint !== 'terminate'
  }

  /** Makes tasks of the other attempts, and returns the entries that it appended. */
  stage(ended: Attempt[]): Entry[] {
    const { run } = this
    const entries: Entry[] = []
    for (const attempt of this.#attempts) if (!ended.includes(attempt)) this.#detach(attempt)
    let later = ended.length
    for (const attempt of ended) {
      later--
      const { verdict } = attempt.result!
      if (verdict.discarded === 'ambiguous_key') run.awaitConsent(attempt.op)
      if (verdict.discarded || this.#conflicts(attempt)) continue
      if (this.#absorb(attempt, this.#holds ? 0 : later)) {
        const entry = run.settle(attempt.op, verdict, run.now())
        if (entry) entries.push(run.append(entry))
      } else if (!this.#holds) this.#detach(attempt)
    }
    if (this.#shared) {
      run.step.absorb(this.#shared.effects)
      run.budget.spend(this.#shared.usage.kv, this.#shared.usage.bytes)
    }
    return entries
  }

  /** A function that has read an outdated value stays ready. */
  #conflicts(attempt: Attempt): boolean {
    if (isEmpty(attempt.result!.effects)) return false
    const { result, reads } = attempt
    if (this.#shared?.conflictsWith(result!.effects, reads)) return true
    return [...reads].some(([id, stored]) => !this.run.step.host.adopt(id, stored))
  }

  /** Returns false if the result would not leave `reservedKv` operations for the later functions. */
  #absorb(attempt: Attempt, reservedKv: number): boolean {
    const { op, result } = attempt
    const { budget, record } = this.run
    const { verdict, effects } = result!
    const pages = record.pending[op]?.attempts || isLarger(verdict, limits.tailBytes) ? 1 : 0
    const maxKv = budget.kv - reservedKv - pages
    if (!isEmpty(effects)) this.#shared ??= new SharedEffects()
    if (this.#shared && !this.#shared.add(effects, attempt.reads, maxKv)) return false
    budget.spend(pages)
    return true
  }

  #detach(attempt: Attempt): void {
    const { run, reporter } = this
    const { pool, transport } = this.context
    const send: Send = (request) => sendUntilAborted(transport, request, pool.graceOver)
    const task = new Task(attempt, run, this.message, send, pool.graceOver)
    run.beginTask(attempt.op, task.token)
    const warn = (error: unknown) =>
      reporter.warn(`${attempt.op} is left to its watchdog`, toRunError('error', error))
    pool.detach(run.id, attempt, task.run().catch(warn))
  }
}
