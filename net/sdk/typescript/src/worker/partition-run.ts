import type { Message } from '../client/message.js'
import { NonRetryable, QueenError, toError } from '../errors.js'
import { fullQueueMillis } from '../http/retry.js'
import type { QueueDefinition } from '../queue-definition.js'
import { LazyAbort, Mutex, sleep } from '../support/async.js'
import { encode } from '../support/json.js'
import { startStepSpan, type StepSpan } from '../tracing.js'
import {
  endsBatch,
  exceededBy,
  type FinishedStep,
  type Outcome,
  type Part,
  planPart,
} from './commit-plan.js'
import type { CommitResult, Committer } from './committer.js'
import { applyWrite, type KeyId, keyId, noEffects, splitKeyId } from './effects.js'
import type { WorkerEvent } from './events.js'
import { Execution } from './execution.js'
import type { WorkerSettings } from './options.js'
import type { Session, StoredKey } from './session.js'
import { type Handler, StagedStep } from './step.js'

export interface RunContext {
  queue: QueueDefinition
  settings: WorkerSettings
  handler: Handler<unknown, unknown>
  session: Session
  committer: Committer
  stopping: AbortSignal
  emit(event: WorkerEvent): void
  outcomeOf(message: Message, error: Error): Outcome
}

const lingerMillis = 50
const maxConflicts = 10

/**
 * Runs one partition's leased messages in order and commits their steps.
 *
 * `#stored` holds the committed value of every key that a step has read, and every commit that
 * touches such a key is conditional on its version. Reads and commits exclude each other, so
 * `#stored` with the writes of `#pending` applied is always what the next step must see.
 */
export class PartitionRun {
  readonly #stored = new Map<KeyId, StoredKey>()
  readonly #mutex = new Mutex()
  /** Ends reads, and the wait for a full queue. */
  readonly #waits = new LazyAbort()
  readonly #spans = new Map<Message, StepSpan>()
  #pending: FinishedStep[] = []
  #committed = 0
  /** Increases when pending steps are discarded, which also invalidates the running one. */
  #generation = 0
  #conflicts = 0
  #singly = false
  #ended = false
  /** The latest call of the handler. */
  #execution?: Execution
  /** The message whose step was last reported as waiting for a full queue. */
  #reportedFull?: Message
  #linger?: { timer: NodeJS.Timeout; since: number }

  constructor(
    private readonly context: RunContext,
    readonly messages: Message[],
    /** Tells the lease keeper whether a handler is running. */
    private readonly markRunning: (running: boolean) => void,
    /** Called when the run has ended and its latest handler has returned. */
    private readonly freeSlot: (run: PartitionRun) => void,
  ) {}

  async run(state: StoredKey | undefined): Promise<void> {
    const { settings, stopping } = this.context
    const stateId = settings.state && keyId(settings.state.ns, this.messages[0]!.partition)
    if (stateId && state) this.#stored.set(stateId, state)
    while (!this.#ended) {
      const message = this.messages[this.#committed + this.#pending.length]!
      const generation = this.#generation
      const step = stopping.aborted ? handBack(message) : await this.#execute(message, stateId)
      const due = await this.#mutex.run(
        () => generation === this.#generation && !this.#ended && this.#add(step),
      )
      if (due) await this.#flush()
    }
    this.#discard('lease_lost')
    // A cancelled handler keeps its slot until it returns.
    if (this.#execution?.running) void this.#execution.returned.then(() => this.freeSlot(this))
    else this.freeSlot(this)
  }

  /** Cancels the running handler, whose message is then handed back. */
  shutDown(): void {
    this.#execution?.cancel('shutdown')
    this.#waits.abort()
  }

  /** A commit in flight decides first, because it may be what ended the lease. */
  loseLease(reason: string): void {
    this.#execution?.cancel('lease_lost')
    this.#waits.abort()
    void this.#mutex.run(() => this.#lose(reason))
  }

  async #execute(message: Message, stateId: KeyId | undefined): Promise<FinishedStep> {
    const { queue, handler, settings, stopping } = this.context
    let state: string | undefined
    try {
      if (stateId) state = await this.#read(stateId)
    } catch (error) {
      return this.#waits.aborted ? handBack(message) : this.#failure(message, toError(error))
    }
    if (this.#ended || stopping.aborted || this.#waits.aborted) return handBack(message)
    const span = startStepSpan(message)
    this.#spans.get(message)?.end('conflict')
    this.#spans.set(message, span)
    this.markRunning(true)
    const step = new StagedStep(message, settings, state, (id) => this.#read(id))
    this.#execution = new Execution(queue, handler, message, step, span, settings.timeoutMillis)
    const { effects, failure, cancelled } = await this.#execution.result
    this.markRunning(false)
    if (cancelled) return handBack(message)
    return {
      message,
      effects,
      outcome: failure
        ? this.context.outcomeOf(message, toError(failure.error))
        : { status: 'completed' },
    }
  }

  async #read(id: KeyId): Promise<string | undefined> {
    if (this.#stored.has(id)) return this.#current(id)
    return this.#mutex.run(async () => {
      const { ns, key } = splitKeyId(id)
      if (!this.#stored.has(id))
        this.#stored.set(id, (await this.context.session.read(ns, [key], this.#waits.signal))[0]!)
      return this.#current(id)
    })
  }

  #current(id: KeyId): string | undefined {
    let json = this.#stored.get(id)!.json
    for (const { effects } of this.#pending) {
      const write = effects.keys.get(id)
      if (write) json = applyWrite(json, write)
    }
    return json
  }

  /** Returns whether the pending steps must commit before the next handler runs. */
  #add(step: FinishedStep): boolean {
    this.#pending.push(step)
    if (this.#singly || endsBatch(step) || step.message === this.messages.at(-1)) return true
    this.#linger ??= {
      timer: setTimeout(() => void this.#flush(), lingerMillis),
      since: performance.now(),
    }
    return performance.now() - this.#linger.since >= lingerMillis
  }

  async #flush(): Promise<void> {
    // The wait is outside the mutex, so that a handler that is still running can read.
    while (!(await this.#mutex.run(() => this.#commitPending())))
      await sleep(fullQueueMillis(Math.random()), this.#waits.signal)
  }

  /** Returns false if the first pending step must wait for a full queue. */
  async #commitPending(): Promise<boolean> {
    clearTimeout(this.#linger?.timer)
    this.#linger = undefined
    while (this.#pending.length > 0 && !this.#ended) {
      const part = planPart(
        this.#pending.slice(0, this.#singly ? 1 : undefined),
        (id) => this.#stored.get(id)?.version,
      )
      const exceeded = exceededBy(part)
      const endsRun = this.#endsRun(part.steps)
      const freesSlot = endsRun && !this.#execution?.running
      const result: CommitResult = exceeded
        ? { kind: 'rejected', error: new NonRetryable(`step too large: ${exceeded}`) }
        : await this.context.committer.commit({ part, endsRun, freesSlot })
      this.#apply(part, result)
      if (result.kind === 'full' && part.steps.length === 1 && !this.#waits.aborted) return false
    }
    return true
  }

  #apply(part: Part, result: CommitResult): void {
    const first = part.steps[0]!
    const onlyAck =
      part.steps.length === 1 && first.outcome.status !== 'completed' && part.kv.length === 0
    switch (result.kind) {
      case 'committed':
        return this.#advance(part, result)
      case 'lost':
        return this.#lose(result.reason)
      case 'full':
        return this.#onFull(part, result.queue)
      case 'uncertain':
        return onlyAck ? this.#lose('the ack was rejected') : this.#replace(handBack(first.message))
      case 'rejected':
        if (onlyAck) return this.#lose(result.error.message)
        // Committing one step at a time finds the one that is at fault.
        if (part.steps.length === 1) this.#replace(this.#failure(first.message, result.error))
        this.#singly = true
        return
      case 'conflict':
        this.#singly = true
        if (++this.#conflicts >= maxConflicts) {
          return this.#replace(
            this.#failure(
              first.message,
              new QueenError(`${maxConflicts} version conflicts in a row`, 'STATE_CONFLICT'),
            ),
          )
        }
        this.#discard('conflict')
        this.#stored.clear()
    }
  }

  #endsRun(steps: FinishedStep[]): boolean {
    const { message, outcome } = steps.at(-1)!
    return message === this.messages.at(-1) || outcome.status !== 'completed'
  }

  /** The step is kept, so that its handler need not run again and no retry is spent. */
  #onFull({ steps }: Part, queue: string): void {
    const { message } = steps[0]!
    // Steps before the one that pushes there can commit, and no later handler starts.
    this.#singly = true
    if (steps.length > 1) return
    if (this.#waits.aborted) return this.#replace(handBack(message))
    if (this.#reportedFull !== message) this.context.emit({ type: 'queueFull', message, queue })
    this.#reportedFull = message
  }

  #advance({ steps, kv }: Part, result: Extract<CommitResult, { kind: 'committed' }>): void {
    // The response to a run's last commit may omit the values, which nothing reads any more.
    const endsRun = this.#endsRun(steps)
    kv.forEach(({ id, op }, index) => {
      if (endsRun || op === 'check' || !this.#stored.has(id)) return
      const { version, value } = result.kv[index]!
      this.#stored.set(
        id,
        op === 'delete' ? { version: 0 } : { version: version!, json: encode(value) },
      )
    })
    this.#pending.splice(0, steps.length)
    this.#committed += steps.length
    this.#conflicts = 0
    const completed = steps
      .filter(({ outcome }) => outcome.status === 'completed')
      .map(({ message }) => message)
    for (const message of completed) this.#endSpan(message, 'committed')
    if (completed.length > 0) this.context.emit({ type: 'committed', messages: completed })
    const { message, outcome } = steps.at(-1)!
    if (outcome.status !== 'completed') {
      const { error, delayMs = outcome.queueDelayMs ?? 0 } = outcome
      const dead = result.deadLettered || outcome.status === 'dlq'
      this.#endSpan(
        message,
        !error ? 'handed_back' : dead ? 'dead_lettered' : 'retried',
        error?.message,
      )
      if (error)
        this.context.emit(
          dead
            ? { type: 'deadLettered', message, error }
            : { type: 'retried', message, error, delayMillis: delayMs },
        )
    }
    if (endsRun) this.#end()
  }

  #failure(message: Message, error: Error): FinishedStep {
    return { message, outcome: this.context.outcomeOf(message, error), effects: noEffects() }
  }

  /** Replaces all pending steps with a negative ack of the first. */
  #replace(step: FinishedStep): void {
    this.#generation++
    this.#pending = [step]
  }

  #discard(outcome: string): void {
    this.#generation++
    this.#pending = []
    clearTimeout(this.#linger?.timer)
    this.#linger = undefined
    for (const message of this.#spans.keys()) this.#endSpan(message, outcome, outcome)
  }

  #lose(reason: string): void {
    if (this.#ended) return
    this.#end()
    this.context.emit({ type: 'leaseLost', messages: this.messages.slice(this.#committed), reason })
  }

  #end(): void {
    this.#ended = true
    this.#execution?.cancel('lease_lost')
    this.#waits.abort()
  }

  #endSpan(message: Message, outcome: string, error?: string): void {
    this.#spans.get(message)?.end(outcome, error)
    this.#spans.delete(message)
  }
}

const handBack = (message: Message): FinishedStep => ({
  message,
  outcome: { status: 'retry' },
  effects: noEffects(),
})
