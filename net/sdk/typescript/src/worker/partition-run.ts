import type { Message } from '../client/message.js'
import { overdueDelayMillis } from '../client/overdue-handlers.js'
import { NonRetryable, QueenError, toError } from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { fullQueueMillis } from '../http/retry.js'
import { isPromise, LazyAbort, sleep } from '../support/async.js'
import { SharedMutex } from '../support/shared-mutex.js'
import {
  endsBatch,
  exceededBy,
  type FinishedStep,
  handBack,
  isOnlyAck,
  type Part,
  planPart,
} from './commit-plan.js'
import type { CommitResult } from './committer.js'
import { Contention } from './contention.js'
import { applyWrite, isMarker, type KeyId, keyId, noEffects } from './effects.js'
import type { Execution } from './execution.js'
import { type MarkerHints, ReadAhead } from './read-ahead.js'
import type { RunContext } from './run-context.js'
import type { KeySource, StepHost } from './step-host.js'
import type { StepRunner } from './step-runner.js'
import { StoredKey } from './stored-key.js'

/** What a partition needs of the `BatchRun` that owns it. */
interface Batch {
  readonly context: RunContext
  readonly runner: StepRunner
  readonly hints: MarkerHints | undefined
  setDeadline(index: number, millis: number | undefined): void
  freeSlot(run: PartitionRun): void
}

const lingerMillis = 50
const noExecutions: readonly Execution[] = []
const isRunning = ({ running }: Execution) => running

/**
 * Runs one partition's leased messages in order and commits their steps.
 *
 * `#stored` holds the committed value of every key that a step has read, and every commit that
 * touches such a key is conditional on its version. Reads and commits exclude each other, so
 * `#stored` with the writes of `#pending` applied is always what the next step must see.
 */
export class PartitionRun implements StepHost {
  readonly worker: RunContext
  readonly stateId: KeyId | undefined
  /** Set if this run is in quarantine. Once it has left, it starts no handler. */
  leaveQuarantine?: () => void
  #leftQuarantine = false
  readonly #mutex = new SharedMutex()
  readonly #stored = new Map<KeyId, StoredKey>()
  /** Each fails a read in progress. */
  #loads?: Set<() => void>
  /** The current call, after any earlier ones that outlive their cancellation. */
  #executions = noExecutions
  /** Created by the first conflict. */
  #contention?: Contention
  /** Aborts when the run may start nothing more, and ends its waits. */
  readonly cancelled = new LazyAbort()
  #readAhead?: ReadAhead
  #pending: FinishedStep[] = []
  #committed = 0
  /** Increases when pending steps are discarded, which also invalidates the running one. */
  #generation = 0
  #hasSlot = false
  #singly = false
  #ended = false
  /** Why the commit of the next message was rejected, until `onDeadLetter` can be considered. */
  #rejection?: Error
  /** Ends the wait for contended keys. */
  #waitForKeys?: AbortController
  /** The message whose step was last reported as waiting for a full queue. */
  #reportedFull?: Message
  #linger?: { timer?: NodeJS.Timeout; since: number }

  constructor(
    readonly batch: Batch,
    readonly index: number,
    readonly messages: Message[],
  ) {
    this.worker = batch.context
    const { state } = this.worker.settings
    this.stateId = state && keyId(state.ns, messages[0]!.partition)
  }

  /** The handlers that have not returned. A cancelled one can outlive the run. */
  get running(): readonly Execution[] {
    return this.#executions.some(isRunning) ? this.#executions.filter(isRunning) : noExecutions
  }

  /** Makes a call the one that a cancellation or an extension reaches, until `untrack`. */
  track(execution: Execution): void {
    this.#executions = [...this.#executions, execution]
  }

  untrack(): void {
    this.batch.setDeadline(this.index, undefined)
    const latest = this.#executions.at(-1)
    if (latest?.timedOut && latest.running)
      this.worker.overdue?.add(this.messages[0]!, latest.returned)
    this.#executions = this.running
  }

  extendTimeout(millis: number): void {
    this.#executions.at(-1)?.extend(millis)
    this.batch.setDeadline(this.index, this.worker.settings.timeoutMillis + millis)
  }

  /** Needs a slot, and frees it. `state` is the partition's state if it came with the batch. */
  async run(state: StoredKey | undefined): Promise<void> {
    this.#hasSlot = true
    if (state && this.stateId) this.#stored.set(this.stateId, state)
    while (!this.#ended) {
      if (this.#contention?.wantsKeys) await this.#acquireKeys(this.#contention)
      const message = this.messages[this.#committed + this.#pending.length]!
      const generation = this.#generation
      const step = await this.#produce(message)
      // The reads of a handler that timed out must not delay its ack.
      if (step.outcome.status !== 'completed') this.#cancelLoads()
      const turn = this.#mutex.acquire('exclusive')
      if (turn) await turn
      const due = generation === this.#generation && !this.#ended && this.#add(step)
      this.#mutex.release()
      if (due) await this.#flush()
      if (this.#contention?.holdsKeys) await this.#contention.release()
    }
    this.#discard('lease_lost')
    // A cancelled handler keeps its slot until it returns.
    if (this.running.length === 0) return this.batch.freeSlot(this)
    void Promise.all(this.running.map(({ returned }) => returned)).then(() =>
      this.batch.freeSlot(this),
    )
  }

  /** Returns all messages without running them. */
  async handBack(delayMs?: number): Promise<void> {
    this.#pending = [handBack(this.messages[0]!, delayMs)]
    await this.#flush()
  }

  /** Lets a running handler finish, and starts no other. */
  stop(): void {
    this.#waitForKeys?.abort()
  }

  /** Cancels the running handler, whose message is then handed back. */
  shutDown(): void {
    this.#cancel('shutdown')
  }

  /** A commit in flight decides first, because it may be what ended the lease. */
  async loseLease(reason: string): Promise<void> {
    this.#cancel('lease_lost')
    await this.#mutex.acquire('exclusive')
    this.#lose(reason)
    this.#mutex.release()
  }

  #produce(message: Message): Promise<FinishedStep> | FinishedStep {
    const rejection = this.#rejection
    this.#rejection = undefined
    if (this.worker.stopping.aborted || this.cancelled.aborted) return handBack(message)
    if (this.#leftQuarantine) return handBack(message)
    if (this.worker.overdue?.holds(message)) return handBack(message, overdueDelayMillis)
    if (rejection) return this.batch.runner.fail(this, message, rejection, false)
    const handle = () => this.batch.runner.handle(this, message)
    return this.#contention?.holdsKeys ? this.#contention.timed(handle) : handle()
  }

  async #acquireKeys(contention: Contention): Promise<void> {
    if (this.worker.stopping.aborted || this.cancelled.aborted) return
    this.#waitForKeys = new AbortController()
    await contention.acquire(this.#waitForKeys.signal)
    this.#forgetKeys()
  }

  readonly read: KeySource = (id) => {
    const stored = this.readStored(id)
    return isPromise(stored) ? stored.then(({ json }) => json) : stored.json
  }

  /** The key as the pending steps leave it. */
  readStored(id: KeyId): StoredKey | Promise<StoredKey> {
    let stored = this.#stored.get(id) ?? this.#readAhead?.take(id) ?? this.batch.hints?.take(id)
    if (!stored) return this.#load(id).then(() => this.readStored(id))
    this.#stored.set(id, stored)
    for (const { effects } of this.#pending) {
      const write = effects.keys.get(id)
      if (write) stored = StoredKey.fromJson(stored.version, applyWrite(stored.json, write))
    }
    return stored
  }

  adopt(id: KeyId, stored: StoredKey): boolean {
    return this.#stored.getOrInsert(id, stored).version === stored.version
  }

  #load(id: KeyId): Promise<void> {
    const loaded = this.#mutex.acquire('shared')?.then(() => this.#fetch(id)) ?? this.#fetch(id)
    if (isMarker(id) && this.messages.length > 1 && !this.#singly) {
      this.#readAhead ??= new ReadAhead(this.worker.reader, this.messages)
      this.#readAhead.request(id, this.#committed + this.#pending.length)
    }
    return loaded
  }

  /** Releases the mutex. A key that a concurrent read has added keeps the value that a handler saw. */
  #fetch(id: KeyId): Promise<void> {
    const loads = (this.#loads ??= new Set())
    return new Promise((resolve, reject) => {
      const finish = (stored: StoredKey | undefined, error?: unknown) => {
        if (!loads.delete(cancel)) return
        if (stored) this.adopt(id, stored)
        this.#mutex.release()
        if (stored) resolve()
        else reject(toError(error))
      }
      const cancel = () => finish(undefined, new QueenError('this step has ended', 'STEP_ENDED'))
      loads.add(cancel)
      if (this.cancelled.aborted) return cancel()
      this.worker.reader.read({ id, resolve: finish, reject: (error) => finish(undefined, error) })
    })
  }

  #cancelLoads(): void {
    this.#loads?.forEach((cancel) => cancel())
  }

  #forgetKeys(): void {
    this.#stored.clear()
    this.#readAhead?.clear()
  }

  /** Returns whether the pending steps must commit before the next handler runs. */
  #add(step: FinishedStep): boolean {
    this.#pending.push(step)
    if (this.#singly || step.message === this.messages.at(-1) || endsBatch(step)) return true
    if (this.#linger) return performance.now() - this.#linger.since >= lingerMillis
    this.#linger = { timer: undefined, since: performance.now() }
    this.worker.timeouts.add(this)
    return false
  }

  /** Limits how long the steps that are still pending wait for the next handler. */
  startTimer(): void {
    if (!this.#linger) return
    const leftMillis = Math.ceil(this.#linger.since + lingerMillis - performance.now())
    this.#linger.timer ??= setTimeout(() => void this.#flush(), Math.max(0, leftMillis))
  }

  async #flush(): Promise<void> {
    for (;;) {
      const turn = this.#mutex.acquire('exclusive')
      if (turn) await turn
      this.#stopLingering()
      let full = false
      while (this.#pending.length > 0 && !this.#ended && !full) {
        const part = planPart(
          this.#singly ? this.#pending.slice(0, 1) : [...this.#pending],
          (id) => this.#stored.get(id)?.version,
          (id) => !isMarker(id) && !this.#contention?.hasClaimed(id),
        )
        const result = await this.#commit(part)
        this.#apply(part, result)
        full = result.kind === 'full' && part.steps.length === 1 && !this.cancelled.aborted
      }
      // The wait is outside the mutex, so that a handler that is still running can read.
      this.#mutex.release()
      if (!full) return
      await this.#waitForRoom()
    }
  }

  /** Holds nothing that another handler may need, because that handler may be what makes room. */
  async #waitForRoom(): Promise<void> {
    this.worker.onStalled()
    // A running handler can still crash the process. This is called again after every attempt.
    if (this.leaveQuarantine && this.running.length === 0) {
      this.#leftQuarantine = true
      this.leaveQuarantine()
    }
    await this.#contention?.release()
    await sleep(fullQueueMillis(Math.random()), this.cancelled.signal)
  }

  #commit(part: Part): Promise<CommitResult> | CommitResult {
    const exceeded = exceededBy(part)
    if (exceeded)
      return { kind: 'rejected', error: new NonRetryable(`step too large: ${exceeded}`) }
    const taken = part.kv.find(
      ({ id, op }) =>
        op !== 'check' && this.worker.turns.isTaken(id) && !this.#contention?.hasTurn(id),
    )
    if (taken) return { kind: 'conflict', id: taken.id, claimed: false }
    const stalled = this.#reportedFull === part.steps[0]!.message
    const freesSlot =
      this.#hasSlot && this.#endsRun(part.steps) && !stalled && this.running.length === 0
    return this.worker.committer.commit({ part, freesSlot })
  }

  #apply(part: Part, result: CommitResult): void {
    switch (result.kind) {
      case 'committed':
        return this.#advance(part, result)
      case 'lost':
        return this.#lose(result.reason)
      case 'full':
        return this.#onFull(part, result.queue)
      case 'uncertain':
        if (isOnlyAck(part)) return this.#lose('the ack was rejected')
        return this.#replace(handBack(part.steps[0]!.message))
      case 'rejected':
        return this.#onRejected(part, result.error)
      case 'conflict':
        this.#singly = true
        this.#contention ??= new Contention(this.worker.turns, this.worker.claims)
        this.#contention.recordConflict(result.id, result.claimed)
        this.#discard('conflict')
        this.#forgetKeys()
    }
  }

  #endsRun(steps: FinishedStep[]): boolean {
    const { message, outcome } = steps.at(-1)!
    return message === this.messages.at(-1) || outcome.status !== 'completed'
  }

  #onRejected(part: Part, error: Error): void {
    if (isOnlyAck(part)) return this.#lose(error.message)
    // Committing one step at a time finds the one that is at fault.
    this.#singly = true
    if (part.steps.length > 1) return
    const { message, compensates } = part.steps[0]!
    const { failures, settings } = this.worker
    if (compensates) return this.#replace(this.batch.runner.failCompensation(message, error))
    if (!settings.onDeadLetter) {
      const outcome = failures.outcomeOf(message, error, false, settings)
      return this.#replace({ message, outcome, effects: noEffects() })
    }
    // The hook runs like a handler, so it waits until a later message's handler has returned.
    this.#rejection = error
    this.#discard('conflict', message)
  }

  /** The step is kept, so that its handler need not run again and no retry is spent. */
  #onFull({ steps }: Part, queue: string): void {
    const { message } = steps[0]!
    // Steps before the one that pushes there can commit, and no later handler starts.
    this.#singly = true
    if (steps.length > 1) return
    const abandons = this.#reportedFull === message && this.worker.abandonsWait?.(message.partition)
    if (this.cancelled.aborted || abandons) return this.#replace(handBack(message))
    if (this.#reportedFull !== message) this.worker.emit({ type: 'queueFull', message, queue })
    this.#reportedFull = message
  }

  #advance({ steps, kv }: Part, result: Extract<CommitResult, { kind: 'committed' }>): void {
    const endsRun = this.#endsRun(steps)
    if (!endsRun) this.#store(kv, result.kv)
    this.#pending.splice(0, steps.length)
    this.#committed += steps.length
    this.#report(steps, result.deadLettered)
    if (endsRun) this.#end()
  }

  /** Keeps what a commit wrote for the following messages. */
  #store(kv: Part['kv'], results: Schemas['StepResult'][]): void {
    kv.forEach(({ id, op, value: json }, index) => {
      if (op === 'check' || !this.#stored.has(id)) return
      const { version, value } = results[index]!
      if (op === 'delete') this.#stored.set(id, StoredKey.absent)
      // A short response has a value only after an `incr`.
      else
        this.#stored.set(
          id,
          json === undefined ? new StoredKey(version!, value) : StoredKey.fromJson(version!, json),
        )
    })
    this.#contention?.recordCommit((id) => kv.some((operation) => operation.id === id))
  }

  #report(steps: FinishedStep[], deadLettered: boolean): void {
    const completed: Message[] = []
    steps.forEach(({ message, outcome }) => {
      if (outcome.status !== 'completed') return
      completed.push(message)
      this.batch.runner.endSpan(message, 'committed')
    })
    if (completed.length > 0) this.worker.emit({ type: 'committed', messages: completed })
    const { message, outcome } = steps.at(-1)!
    if (outcome.status === 'completed') return
    const { error, delayMs = outcome.queueDelayMs ?? 0 } = outcome
    if (!error) return this.batch.runner.endSpan(message, 'handed_back')
    const dead = deadLettered || outcome.status === 'dlq'
    this.batch.runner.endSpan(message, dead ? 'dead_lettered' : 'retried', error)
    this.worker.emit(
      dead
        ? { type: 'deadLettered', message, error }
        : { type: 'retried', message, error, delayMillis: delayMs },
    )
  }

  /** Replaces all pending steps with a negative ack of the first. */
  #replace(step: FinishedStep): void {
    this.#generation++
    this.#pending = [step]
  }

  #discard(outcome: string, keepSpanOf?: Message): void {
    this.#generation++
    this.#pending = []
    this.#stopLingering()
    for (const message of this.messages)
      if (message !== keepSpanOf) this.batch.runner.endSpan(message, outcome)
  }

  #stopLingering(): void {
    clearTimeout(this.#linger?.timer)
    this.#linger = undefined
  }

  #lose(reason: string): void {
    if (this.#ended) return
    this.#end()
    this.worker.emit({ type: 'leaseLost', messages: this.messages.slice(this.#committed), reason })
  }

  #end(): void {
    this.#ended = true
    this.#cancel('lease_lost')
  }

  #cancel(reason: 'lease_lost' | 'shutdown'): void {
    this.#executions.at(-1)?.cancel(reason)
    this.cancelled.abort()
    this.#waitForKeys?.abort()
    this.#cancelLoads()
  }
}
