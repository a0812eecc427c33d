import { randomUUID } from 'node:crypto'
import type { Headers, Message } from '../client/message.js'
import type { TimerOperation } from '../client/timer-operation.js'
import { backoffMillis } from '../http/retry.js'
import { sleep } from '../support/async.js'
import { encode } from '../support/json.js'
import { withTraceHeaders } from '../tracing.js'
import { exceededBy, planPart } from '../worker/commit-plan.js'
import type { CommitResult } from '../worker/committer.js'
import {
  absorbEffects,
  type Effects,
  type KeyId,
  keyId,
  noEffects,
  timerId,
} from '../worker/effects.js'
import type { StepHost } from '../worker/step-host.js'
import type { StoredKey } from '../worker/stored-key.js'
import { type Attempt, type AttemptResult, discarded } from './attempt.js'
import { readKey, type Send } from './reads.js'
import type { Run } from './run.js'

const maxPollMillis = 1000

/**
 * Supervises a function that has outlived its turn, and commits its result.
 *
 * The turn stores a permit with the task's token, and a watchdog timer. The task postpones that
 * timer, and at the end deletes the permit by version, together with its effects and a `result`
 * message. A turn that gives the function up deletes the permit too, so only one of them commits.
 */
export class Task {
  readonly token = randomUUID()
  readonly #host: StepHost
  readonly #address: { uid: string; op: string; task: string }
  readonly #permitId: KeyId
  readonly #hintId: KeyId
  readonly #headers?: Headers
  /** The latest reads of the permit and the hint. */
  readonly #fences = new Map<KeyId, StoredKey>()
  #result?: AttemptResult
  #reportedFull = false

  constructor(
    private readonly attempt: Attempt,
    { uid, id, resources, step, headers }: Run,
    private readonly message: Message,
    private readonly send: Send,
    private readonly graceOver: AbortSignal,
  ) {
    this.#host = step.host
    this.#headers = withTraceHeaders(headers)
    this.#address = { uid, op: attempt.op, task: this.token }
    this.#permitId = keyId(resources.tasks, `${uid}:${attempt.op}`)
    this.#hintId = keyId(resources.hints, id)
  }

  /** If it rejects, the watchdog has the function executed again. */
  async run(): Promise<void> {
    const { attempt } = this
    const ended = new AbortController()
    const onEnd = () => ended.abort()
    attempt.onEnd = onEnd
    const leaseMillis = this.#host.worker.settings.leaseSeconds * 1000
    const pollMillis = Math.min(maxPollMillis, leaseMillis / 4)
    let renewedAt = performance.now()
    if (!(await this.#awaitPermit(pollMillis))) return
    do {
      const hint = this.#fences.get(this.#hintId)!.value
      attempt.onHint(hint)
      if (hint === 'terminate') return
      const next = attempt.result ? await this.#report(hint) : 'wait'
      if (next === 'done') return
      if (next === 'again') continue
      if (performance.now() - renewedAt >= leaseMillis / 4) {
        renewedAt = performance.now()
        await this.#postponeWatchdog(leaseMillis)
      }
      // All tasks wake together, so that they share their requests.
      await sleep(
        pollMillis - (performance.now() % pollMillis),
        this.#result ? this.graceOver : ended.signal,
      )
    } while (await this.#holdsPermit())
    attempt.abort('cancelled')
  }

  /** Resolves with false if the turn did not commit, or a later one has given the function up. */
  async #awaitPermit(pollMillis: number): Promise<boolean> {
    for (let polls = 1; ; polls++) {
      await sleep(backoffMillis(5, pollMillis, polls, 0))
      const isDecided = this.#host.cancelled.aborted
      if (await this.#holdsPermit()) return true
      if (isDecided) return false
    }
  }

  async #holdsPermit(): Promise<boolean> {
    const read = async (id: KeyId) =>
      this.#fences.set(id, await readKey(this.#host.worker.reader, id))
    await Promise.all([read(this.#permitId), read(this.#hintId)])
    return this.#fences.get(this.#permitId)!.value === this.token
  }

  async #postponeWatchdog(delayMs: number): Promise<void> {
    const effects = noEffects()
    effects.keys.set(this.#permitId, undefined)
    const { partition } = this.message
    const json = encode({ type: 'retry', ...this.#address })
    this.#stageWatchdog(effects, {
      op: 'schedule',
      partition,
      headers: this.#headers,
      delayMs,
      json,
    })
    await this.#commit(effects)
  }

  async #report(hint: unknown): Promise<'done' | 'again' | 'wait'> {
    const result = (this.#result ??= await this.#prepare())
    const outcome = await this.#commit(this.#withReport(result))
    switch (outcome.kind) {
      case 'committed':
        return 'done'
      case 'uncertain':
        return 'again'
      case 'full':
        return this.#onFull(outcome.queue, hint)
      case 'conflict':
        if (outcome.id && this.#fences.has(outcome.id)) return 'again'
        break
      case 'rejected':
        if (result.verdict.discarded) throw outcome.error
    }
    // A turn can claim contended keys, and retries or dead-letters a commit that is rejected.
    this.#result = discarded('rejected')
    return 'again'
  }

  async #prepare(): Promise<AttemptResult> {
    try {
      await this.attempt.enforceLimits(this.send)
      for (const queue of this.attempt.result!.effects.targets)
        await this.#host.worker.queues.ensure(queue)
      return this.attempt.result!
    } catch {
      // The turn that executes the function again meets the same error, and reports it.
      return discarded(this.graceOver.aborted ? 'aborted' : 'rejected')
    }
  }

  #onFull(queue: string, hint: unknown): 'done' | 'again' | 'wait' {
    if (!this.#reportedFull)
      this.#host.worker.emit({ type: 'queueFull', message: this.message, queue })
    this.#reportedFull = true
    if (this.#result!.verdict.discarded) return this.graceOver.aborted ? 'done' : 'wait'
    if (!this.graceOver.aborted && !this.attempt.isStoppedBy(hint)) return 'wait'
    this.#result = discarded('aborted')
    return 'again'
  }

  #withReport({ verdict, effects: staged }: AttemptResult): Effects {
    const effects = noEffects()
    // Checking the hint keeps the effects from committing after a `terminate`.
    effects.keys.set(this.#permitId, { op: 'delete' }).set(this.#hintId, undefined)
    absorbEffects(effects, staged)
    this.#stageWatchdog(effects, { op: 'cancel' })
    const { queue, partition, traceId } = this.message
    const payload = { type: 'result', ...this.#address, ...verdict }
    effects.pushes.push(
      encode({ queue, partition, traceId: traceId ?? undefined, headers: this.#headers, payload }),
    )
    return effects
  }

  #stageWatchdog(effects: Effects, fields: Omit<TimerOperation, 'queue' | 'timerKey'>): void {
    const { uid, op } = this.#address
    const timer = { ...fields, queue: this.message.queue, timerKey: `${uid}:${op}` }
    effects.timers.set(timerId(timer), timer)
  }

  async #commit(effects: Effects): Promise<Exclude<CommitResult, { kind: 'lost' }>> {
    const { committer } = this.#host.worker
    const part = planPart(
      [{ message: this.message, outcome: { status: 'completed' }, effects }],
      (id) => (this.#fences.get(id) ?? this.attempt.reads.get(id))?.version,
      (id) => !this.#fences.has(id),
    )
    const exceeded = exceededBy(part)
    if (exceeded) return { kind: 'rejected', error: new RangeError(exceeded) }
    // The permit is the only fence: the turn has acked the message.
    const outcome = await committer.commit({ part: { ...part, acks: [] }, freesSlot: false })
    if (outcome.kind === 'lost') throw new Error(outcome.reason)
    return outcome
  }
}
