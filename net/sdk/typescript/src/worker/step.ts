import { type Expiry, expiryNames, toExpiry, type WireExpiry } from '../client/kv-operations.js'
import type { Lock } from '../client/lock.js'
import {
  type Headers,
  headersMember,
  type Message,
  type Name,
  producerPartition,
} from '../client/message.js'
import { jobName } from '../client/push.js'
import type { TimerOperation } from '../client/timer-operation.js'
import { NonRetryable, QueenError, toError } from '../errors.js'
import {
  allowWrites,
  assertMayStage,
  deadLetterSteps,
  type FunctionInput,
} from '../handler-scope.js'
import { PendingChecks, type QueueRef, toDefinition } from '../queue-definition.js'
import { isPromise, Lazy, LazyAbort } from '../support/async.js'
import { type Duration, fromTemporal, toMillis } from '../support/duration.js'
import { concat, encode, quote } from '../support/json.js'
import { decodeExactly, encodeForwarded, restoreFractions } from '../support/long-fractions.js'
import { rejectSurplus, rejectUnknown, toName } from '../support/options.js'
import { checkHeaders, withTraceHeaders } from '../tracing.js'
import {
  absorbEffects,
  applyWrite,
  collapseTimers,
  collapseWrites,
  type Effects,
  type KeyId,
  keyId,
  markerId,
  noEffects,
  readsOnly,
  timerId,
  type Write,
} from './effects.js'
import type { AbortReason, Step, StepKv, StepPushOptions, StepScheduleOptions } from './handler.js'
import { hookSuffix, type Lineage, lineageOf, noLineage } from './identity.js'
import type { WorkerSettings } from './options.js'
import { type Address, Outputs } from './outputs.js'
import type { Trail } from './trail.js'
import { migrateState } from './state-migration.js'
import type { KeySource, StepHost } from './step-host.js'
import type { StoredKey } from './stored-key.js'

interface StepResult {
  effects: Effects
  failure?: { error: unknown }
}

const untouched = Symbol('untouched')

export class StagedStep implements Step<unknown> {
  /** Cancels the nested steps. */
  onAbort?: (reason: AbortReason) => void
  /** The effects commit, but the message is delivered again. */
  redeliver = false
  /** False for a workflow's turn: its messages need no identity, and cost the broker less without. */
  identifiesOutputs = true
  /** Replaces the run's uid in the stable keys of nested steps. */
  runOrigin?: string
  /** The input of a nested step's run, which the inbox compares. */
  describeInput?: () => FunctionInput
  /** Called, and may throw, when the application reads `key`. */
  onKeyRead?: () => void
  /** Blocks the run of a nested step until the operator consents. Unset once that has happened. */
  requireConsent?: () => never
  onSignalRead?: () => void
  /** Whether `push` has returned a job's name. */
  hasJobName = false
  /** In `onDeadLetter`: the error for which the message is dead-lettered. */
  deadLetterError?: Error
  /** With `hasHook`: asks the broker whether the message is still leased to this worker. */
  holdsLease?: () => Promise<boolean>
  /** Replaces any other error of the step, because only its text tells the operator what to do. */
  inboxConflict?: Error
  /**
   * The error of an inbox call that the handler has repeated. It replaces all but a conflict, so
   * that a retry helper cannot turn an outage, which spends no retry, into a failure.
   */
  inboxRetriedError?: unknown
  #inboxChecks?: Map<string, () => Promise<void>>
  readonly #effects = noEffects()
  readonly #checks = new PendingChecks()
  readonly #cancellation = new LazyAbort()
  readonly #stateId: KeyId | undefined
  #state: unknown = untouched
  #markers?: Map<KeyId, Promise<boolean>>
  #kv?: StepKv
  /** What `kv.get` has returned, with all digits. */
  #readJson?: Map<KeyId, string | undefined>
  #outputs?: Outputs
  #lineage?: Lineage
  #unfinishedMarks = 0
  #markFailure?: { error: unknown }
  #ended = false
  #repeatedFact = false

  constructor(
    private readonly message: Message,
    private readonly settings: WorkerSettings,
    readonly storedState: StoredKey | undefined,
    private readonly read: KeySource,
    readonly host: StepHost,
    /** Makes this a nested step, which has no state. */
    private readonly nestedKey?: string,
  ) {
    if (!settings.state || nestedKey) return
    this.#stateId = host.stateId!
    this.#effects.keys.set(this.#stateId, undefined)
  }

  get hasEnded(): boolean {
    return this.#ended
  }
  get stateId(): KeyId | undefined {
    return this.#stateId
  }
  get state(): unknown {
    if (this.#state === untouched) {
      const json = this.#stateJson
      const value = json === undefined ? undefined : decodeExactly(json)
      const migrate = this.storedState?.json && this.settings.state?.migrate
      this.#state = migrate ? migrateState(migrate, value) : value
    }
    return this.#state
  }
  set state(value: unknown) {
    this.#assertRunning()
    if (!this.#stateId) throw new TypeError('step.state needs the worker option "state"')
    this.#state = value
  }
  get #stateJson(): string | undefined {
    return this.#stateId && (this.storedState?.json ?? this.settings.state!.initialJson)
  }
  get key(): string {
    this.onKeyRead?.()
    return (
      this.nestedKey ??
      `${this.settings.group}:${this.message.replayOf?.messageId ?? this.message.id}`
    )
  }
  /** Like `key`, but also the same for a message that was emitted again after a restore. */
  get stableKey(): string {
    const { nestedKey, runOrigin } = this
    if (nestedKey) return runOrigin ? nestedKey.replace(/^[^.:]*/, runOrigin) : nestedKey
    const { origin } = this.lineage
    return origin ? `${this.settings.group}:${origin}` : this.key
  }
  /** The message as it was delivered. A workflow's function has none of its own. */
  get delivered(): Message | undefined {
    return this.nestedKey ? undefined : this.message
  }
  get lineage(): Lineage {
    return (this.#lineage ??= lineageOf(this.message))
  }
  /** The consumer group, or a workflow's queue, because all workflows have the same group. */
  get consumer(): string {
    return this.nestedKey ? this.message.queue : this.settings.group
  }
  /** Undefined if unknown. A broker that names the timeline names every tenant but the default one. */
  get tenant(): string | undefined {
    return this.message.tenant ?? (this.message.timeline === undefined ? undefined : 'default')
  }
  get hasHook(): boolean {
    return this.settings.onDeadLetter !== undefined
  }
  get signal(): AbortSignal {
    this.onSignalRead?.()
    return this.#cancellation.signal
  }

  get kv(): StepKv {
    return (this.#kv ??= {
      get: <T>(ns: string, key: Name) => this.#get(keyId(ns, key)) as Promise<T | undefined>,
      put: (ns, key, value, expiry = {}) => {
        rejectUnknown(expiry, expiryNames, 'step.kv.put()')
        const id = keyId(ns, key)
        const read = this.#readJson?.get(id)
        const json = read ? restoreFractions(read, encode(value)) : encode(value)
        this.#write(id, { op: 'put', json, expiry: toExpiry(expiry) })
      },
      delete: (ns, key) => this.#write(keyId(ns, key), { op: 'delete' }),
      incr: (ns, key, delta, options = {}) => {
        rejectUnknown(options, [...expiryNames, 'min', 'max'], 'step.kv.incr()')
        const { min, max } = options
        if (
          [delta, min ?? 0, max ?? 0].some(
            (value) => typeof value !== 'bigint' && !Number.isFinite(value),
          )
        ) {
          throw new RangeError('the delta and bounds of step.kv.incr() must be finite numbers')
        }
        this.#write(keyId(ns, key), { op: 'incr', delta, min, max, expiry: toExpiry(options) })
      },
    })
  }

  push<I>(
    queue: QueueRef<unknown, I>,
    data: I,
    options: StepPushOptions & { delay: Duration },
  ): string
  push<I>(queue: QueueRef<unknown, I>, data: I, options?: StepPushOptions): void
  push<I>(queue: QueueRef<unknown, I>, data: I, options: StepPushOptions = {}): string | void {
    rejectSurplus(arguments.length, 3, 'step.push()')
    rejectUnknown(options, ['partition', 'headers', 'delay'], 'step.push()')
    const address = this.#address(queue, options)
    if (options.delay !== undefined) {
      const delayMs = toMillis(options.delay, 'delay')
      const timer: TimerOperation = { op: 'schedule', ...address, timerKey: '', delayMs }
      timer.json = this.#payload(queue, data, (late) => (timer.json = late))
      timer.timerKey = jobName(address.partition, this.#identifyTimer(timer, address))
      this.#stageTimer(timer)
      this.hasJobName = true
      return timer.timerKey
    }
    const { traceId } = this.message
    const { pushes } = this.#effects
    const index = pushes.length
    let head = `{"queue":${quote(address.queue)},"partition":${quote(address.partition)}`
    const middle = `${traceId ? `,"traceId":${quote(traceId)}` : ''},"payload":`
    const replace = (headers: Headers | undefined) =>
      (pushes[index] = concat(head, headersMember(headers), middle, json, '}'))
    let json: string = this.#payload(queue, data, (late) => {
      json = late
      replace(address.headers)
    })
    if (this.identifiesOutputs)
      head += `,"transactionId":"${this.#openOutputs().add(address, json, false, replace)}"`
    pushes[index] = `${head}${headersMember(address.headers)}${middle}${json}}`
  }

  schedule<I>(queue: QueueRef<unknown, I>, key: Name, data: I, options: StepScheduleOptions): void {
    rejectSurplus(arguments.length, 4, 'step.schedule()')
    rejectUnknown(
      options ?? {},
      ['delay', 'every', 'cron', 'timeZone', 'until', 'count', 'catchUp', 'partition', 'headers'],
      'step.schedule()',
    )
    const { delay, every, cron, timeZone, until, count, catchUp } = options ?? {}
    if (!delay && !every && !cron) throw new TypeError('step.schedule() needs delay, every or cron')
    const address = this.#address(queue, options)
    const timer: TimerOperation = {
      op: every || cron ? 'ensure' : 'schedule',
      txn: undefined,
      queue: address.queue,
      partition: address.partition,
      headers: address.headers,
      cron,
      timeZone,
      until: fromTemporal(until),
      count,
      catchUp,
      timerKey: toName(key, 'key'),
      delayMs: delay ? toMillis(delay, 'delay') : undefined,
      every: every ? toMillis(every, 'every') : undefined,
    }
    let staged = timer
    timer.json = this.#payload(queue, data, (late) => (staged.json = late))
    if (this.identifiesOutputs && !every && !cron) this.#identifyTimer(timer, address)
    staged = this.#stageTimer(timer)
  }

  cancel(queue: QueueRef, key: Name): void {
    this.#assertRunning()
    this.#stageTimer({
      op: 'cancel',
      queue: toDefinition(queue).name,
      timerKey: toName(key, 'key'),
    })
  }

  once(key: Name, options: Expiry = {}): Promise<boolean> {
    this.#assertRunning()
    if (this.nestedKey)
      throw new NonRetryable(
        'a workflow function has no step.once(); its effects already commit once',
      )
    rejectUnknown(options, expiryNames, 'step.once()')
    const expiry = toExpiry(options)
    const id = markerId(this.settings.group, toName(key, 'key'))
    this.#markers ??= new Map()
    const marked = this.#markers.get(id) ?? this.#mark(id, expiry)
    this.#markers.set(id, marked)
    return marked
  }

  guard(lock: Lock): void {
    this.#assertRunning()
    const permit = lock.permit()
    if (!this.#effects.guards.includes(permit)) this.#effects.guards.push(permit)
  }

  /** `check` fails the step by rejecting. It replaces an earlier one for this inbox key. */
  checkAtEnd(key: string, check: () => Promise<void>): void {
    this.#inboxChecks ??= new Map()
    this.#inboxChecks.set(key, check)
  }

  outside<R>(task: () => R): R {
    // A lazy client call starts when it is resolved, so that must happen out here too.
    return allowWrites(() => {
      const result = task()
      return result instanceof Lazy ? (result.then() as R) : result
    })
  }

  /** A step of the same message, whose effects commit only if this step absorbs them. */
  nest(key: string, read: KeySource, trail: Trail = [], childId?: string): StagedStep {
    this.#assertRunning()
    const nested = new StagedStep(this.message, this.settings, undefined, read, this.host, key)
    nested.#lineage = { path: noLineage.path, trail, childId }
    nested.runOrigin = this.runOrigin
    return nested
  }

  /** Stages a key without an expiry, unless it exists at the commit. */
  putIfAbsent(ns: string, key: string, value: unknown): void {
    const expiry = { forever: true } as const
    this.#write(keyId(ns, key), { op: 'put', json: encode(value), expiry, ifAbsent: true })
  }

  absorb(effects: Effects): void {
    this.#assertRunning()
    absorbEffects(this.#effects, effects)
  }

  /** Writes the state from JSON text, with another lifetime than the worker's. */
  replaceState(json: string, expiry: WireExpiry): void {
    this.#assertRunning()
    this.#effects.keys.set(this.#stateId!, { op: 'put', json, expiry })
  }

  abort(reason: AbortReason): void {
    this.#ended = true
    this.onAbort?.(reason)
    this.#cancellation.abort(reason)
  }

  /** Ends staging. `failure` holds the handler's error, if any. */
  finish(failure?: { error: unknown }): StepResult | Promise<StepResult> {
    this.#ended = true
    if (this.#unfinishedMarks === 0 && this.#checks.isEmpty && !this.#inboxChecks)
      return this.#result(failure)
    return Promise.allSettled([...(this.#markers?.values() ?? [])])
      .then(() => this.#checks.finish())
      .then(async () => {
        if (failure) return
        // The iterator also visits a check that is added or replaced while another is running.
        for (const [key, check] of this.#inboxChecks ?? []) {
          this.#inboxChecks!.delete(key)
          await check()
        }
      })
      .then(
        () => this.#result(failure),
        (error: unknown) => this.#result(failure ?? { error }),
      )
  }

  #result(failure = this.#markFailure): StepResult {
    if (this.#repeatedFact && !failure) return { effects: readsOnly(this.#effects) }
    const inboxError = this.inboxConflict ?? this.inboxRetriedError
    if (failure && inboxError) failure = { error: inboxError }
    try {
      if (!failure) {
        this.#stageState()
        this.#outputs?.finish()
      }
    } catch (error) {
      failure = { error }
    }
    return { effects: failure ? readsOnly(this.#effects) : this.#effects, failure }
  }

  #mark(id: KeyId, expiry: WireExpiry): Promise<boolean> {
    const record = (stored: string | undefined) => {
      const first = stored === undefined
      this.#effects.keys.set(id, first ? { op: 'put', json: 'true', expiry } : undefined)
      this.#repeatedFact ||= !first
      return first
    }
    let stored
    try {
      stored = this.read(id)
    } catch (error) {
      stored = Promise.reject(toError(error))
    }
    if (!isPromise(stored)) return Promise.resolve(record(stored))
    this.#unfinishedMarks++
    const marked = stored.then(record)
    marked.then(
      () => this.#unfinishedMarks--,
      (error: unknown) => (this.#markFailure ??= { error }),
    )
    return marked
  }

  #stageState(): void {
    if (!this.#stateId || this.#state === untouched) return
    const stored = this.#stateJson
    const json =
      this.#state === undefined ? undefined : restoreFractions(stored ?? '', encode(this.#state))
    if (json === stored) return
    this.#effects.keys.set(
      this.#stateId,
      json === undefined
        ? { op: 'delete' }
        : { op: 'put', json, expiry: this.settings.state!.expiry },
    )
  }

  async #get(id: KeyId): Promise<unknown> {
    this.#assertRunning()
    if (id === this.#stateId) return structuredClone(this.state)
    const staged = this.#effects.keys.get(id)
    this.#effects.keys.set(id, staged)
    const stored = await this.read(id)
    const json = staged ? applyWrite(stored, staged) : stored
    this.#readJson ??= new Map()
    this.#readJson.set(id, json)
    return json === undefined ? undefined : decodeExactly(json)
  }

  #write(id: KeyId, write: Write): void {
    this.#assertRunning()
    if (id === this.#stateId)
      throw new TypeError("this key is the partition's state; change step.state instead")
    this.#effects.keys.set(id, collapseWrites(this.#effects.keys.get(id), write))
  }

  /** The JSON to store. An asynchronous schema may `replace` it before the step finishes. */
  #payload<I>(queue: QueueRef<unknown, I>, data: I, replace: (json: string) => void): string {
    const given = encodeForwarded(data)
    if (typeof queue === 'string') return given
    const json = this.#checks.prepare(queue, given, replace)
    this.#effects.targets.push(queue)
    return json
  }

  #address<I>(queue: QueueRef<unknown, I>, options: StepPushOptions) {
    this.#assertRunning()
    const definition = toDefinition(queue)
    checkHeaders(options.headers)
    return {
      queue: definition.name,
      partition: toName(options.partition ?? this.#inputPartition(), 'partition'),
      // The handler may reuse its object for the next message.
      headers: withTraceHeaders(options.headers && { ...options.headers }),
    }
  }

  #openOutputs(): Outputs {
    if (this.#outputs) return this.#outputs
    const { lineage, message, stableKey } = this
    const suffix = deadLetterSteps.has(this) ? hookSuffix(message) : ''
    const familyKey = lineage.family
      ? `${this.settings.group}:${lineage.family}${lineage.path.length > 1 ? ':set' : ''}`
      : stableKey
    this.#outputs = new Outputs(
      stableKey + suffix,
      familyKey + suffix,
      message.queue,
      lineage,
      this.delivered,
    )
    return this.#outputs
  }

  #identifyTimer(timer: TimerOperation, address: Address): string {
    const replaceHeaders = (headers: Headers) => (timer.headers = headers)
    return (timer.txn = this.#openOutputs().add(address, timer.json!, true, replaceHeaders))
  }

  /** A job's own partition would give the output one partition per job, or ever longer names. */
  #inputPartition(): string {
    return this.settings.unordered ? producerPartition(this.message) : this.message.partition
  }

  /** Returns the operation that is staged, which may be a copy. */
  #stageTimer(timer: TimerOperation): TimerOperation {
    const id = timerId(timer)
    const staged = collapseTimers(this.#effects.timers.get(id), timer)
    this.#effects.timers.set(id, staged)
    return staged
  }

  #assertRunning(): void {
    assertMayStage()
    if (this.#ended)
      throw new QueenError('this step has ended; await all work inside the handler', 'STEP_ENDED')
  }
}
