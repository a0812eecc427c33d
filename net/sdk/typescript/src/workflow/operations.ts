import { admit } from './admission.js'
import { isInLosingBranch, noteOperation, untraced } from './branches.js'
import { Cancelled, LostRace } from './errors.js'
import { fanOut } from './fan-out.js'
import { type Entry, isOperationName, limits, lostRacePatch } from './formats.js'
import {
  dueTimeOf,
  type FunctionRequest,
  Operation,
  type OperationHost,
  type OperationRequest,
  type WorkflowStep,
} from './operation.js'
import { Receiver, SignalRouter } from './signal-router.js'

export interface MapRequest extends Pick<FunctionRequest, 'policy' | 'cancellable'> {
  kind: 'map'
  fn: (index: number, step: WorkflowStep) => unknown
  count: number
  concurrency: number
}

const ignore = () => undefined

/** Only its promise refers to an operation that has ended, so both are freed once the code drops it. */
const source = Symbol('operation')
type Issued = Promise<unknown> & { [source]?: { table: OperationTable; operation: Operation } }

/** The operations that one replay has requested. */
export class OperationTable implements OperationHost {
  /** In the order of their requests. */
  readonly open = new Map<string, Operation>()
  readonly signals: SignalRouter
  /** Of the journal entry that was delivered last. */
  position = -1
  /** The operation that was opened last. */
  latest?: Operation
  /** Whether the code has used `cancellable: false` where record format 2 does not know it. */
  hasExemptions = false
  readonly #requestedIds: string[] = []
  /** By name. */
  readonly #occurrences = new Map<string, Record<OperationRequest['kind'], number>>()
  #clock = 0

  constructor(private readonly applies: (patch: string) => boolean) {
    this.signals = new SignalRouter(this, applies)
  }

  get cancellable(): Operation[] {
    return [...this.open.values()].filter(({ request }) => request.cancellable)
  }

  /** The open operations that may begin. Only a caller that ignores timers may omit `endTime`. */
  active(endTime?: (operation: Operation) => number): Iterable<Operation> {
    const open = this.open.values()
    return this.open.size <= limits.pending ? open : admit(open, endTime)
  }

  /** The open operations that stay pending. A timer gives up its place to an earlier one. */
  retained(active: readonly Operation[]): ReadonlyMap<string, Operation> {
    if (this.open.size <= limits.pending) return this.open
    const kept = new Set(active)
    return new Map(
      [...this.open].filter(([, each]) => kept.has(each) || dueTimeOf(each.request) === Infinity),
    )
  }

  /** Orders the ends of operations and the arrivals of signals. */
  tick(): number {
    return this.#clock++
  }

  /** An open timer that was due before the event of this entry. */
  findOvertaken({ at, arrivedAt = at, signal, op }: Entry): string | undefined {
    const mayTake = ({ request }: Operation) =>
      request.kind === 'receive' && request.signals.includes(signal!)
    if (signal && ![...this.open.values()].some(mayTake)) return undefined
    const own = op && this.open.get(op)
    const time = Math.min(arrivedAt, own ? dueTimeOf(own.request) : Infinity)
    for (const { id, request, extendedUntil } of this.open.values())
      if (Math.max(dueTimeOf(request), extendedUntil) < time) return id
    return undefined
  }

  /** Whether it is an open `receive` without a timeout. Earlier code may have set a timer for it. */
  lacksTimeout(id: string): boolean {
    const request = this.open.get(id)?.request
    return request?.kind === 'receive' && request.until === undefined
  }

  wasRequested(id: string): boolean {
    return this.open.has(id) || this.#requestedIds.lastIndexOf(id) >= 0
  }

  add(name: string, request: OperationRequest | MapRequest): Promise<unknown> {
    if (request.kind === 'map') return this.#addMap(name, request)
    if (request.kind === 'run') request.signalCount = this.signals.received.length
    const id = `${request.kind}:${name}#${++this.#countsOf(name, request.kind)[request.kind]}`
    const operation =
      request.kind === 'receive' ? new Receiver(id, request) : new Operation(id, request)
    if (operation instanceof Receiver) this.signals.addReceiver(operation)
    this.hasExemptions ||= !request.cancellable && request.kind !== 'run'
    this.begin(operation)
    return this.#issue(operation)
  }

  begin(operation: Operation): void {
    operation.position = this.position
    operation.followsSignal = this.signals.received.length > 0
    this.latest = operation
    this.#requestedIds.push(operation.id)
    this.open.set(operation.id, operation)
  }

  /** The open sleeps and receives that follow a signal, and so may be part of its handling. */
  get handlerWaits(): string[] {
    const mayHandle = ({ request: { kind }, followsSignal, promise }: Operation) =>
      followsSignal && (kind === 'sleep' || kind === 'receive') && !isInLosingBranch(promise)
    return [...this.open.values()].filter(mayHandle).map(({ id }) => id)
  }

  /** Applies the journal entry of an open operation. */
  end(id: string, value: unknown, error?: Error): void {
    const operation = this.open.get(id)!
    if (operation instanceof Receiver) this.signals.timeOut(operation)
    else this.finish(operation, value, error)
  }

  /** Does nothing if the operation has ended. */
  finish(operation: Operation, value: unknown, error?: Error): void {
    if (operation.hasEnded) return
    this.open.delete(operation.id)
    operation.endOrder = this.tick()
    if (error) {
      // The code may await it in a later turn, or never.
      untraced(() => operation.promise.catch(ignore))
      operation.reject(error)
    } else operation.resolve(value)
    operation.onEnd?.forEach((listener) => listener(value, error))
  }

  /** Without `sparesAllKinds`, as in the entries of older SDKs, only functions can be exempt. */
  cancelAll(sparesAllKinds: boolean): void {
    for (const operation of [...this.open.values(), ...this.signals.parked])
      if (operation.request.cancellable || (!sparesAllKinds && operation.request.kind !== 'run'))
        this.finish(operation, undefined, new Cancelled())
      // A race has exempted its map since.
      else if (operation.late) this.finish(operation, operation.late.value)
  }

  /** Retried functions get their whole time again. In a native race, any sleep can be their deadline. */
  renewDeadlines(ids: string[], now: number): void {
    const functions = ids.flatMap((id) => this.open.get(id) ?? [])
    for (const { request } of functions)
      if (request.kind === 'run' && request.deadline?.length)
        request.deadline.until = now + request.deadline.length
    for (const timer of this.open.values())
      if (timer.request.kind === 'sleep' && timer.request.length)
        timer.extension = { functions, until: now + timer.request.length }
  }

  race<T>(
    promises: readonly Promise<unknown>[],
    cancellable: boolean,
  ): Promise<{ index: number; value: T }> {
    const rivals = promises.flatMap((promise?: Issued) =>
      promise?.[source]?.table === this ? promise[source].operation : [],
    )
    if (rivals.length === 0 || rivals.length < promises.length)
      throw new TypeError(
        'ctx.race() needs the promises that ctx.run, map, sleep, receive or call returned',
      )
    for (const { request } of rivals) request.cancellable &&= cancellable
    this.hasExemptions ||= !cancellable
    const [deadline] = rivals
      .flatMap(({ request }) => (request.kind === 'sleep' ? request : []))
      .sort((a, b) => a.until - b.until)
    for (const { request } of rivals) {
      if (request.kind !== 'run') continue
      request.deadline ??= deadline
      request.isRacing = true
    }
    for (const rival of rivals) {
      if (!(rival instanceof Receiver)) continue
      rival.observers.attached++
      this.signals.catchUp(rival)
    }
    const result = new Promise<{ index: number; value: T }>((resolve, reject) => {
      let decided = false
      const decide = () => {
        const winner = rivals.reduce((first, rival) =>
          rival.endOrder < first.endOrder ? rival : first,
        )
        if (decided || winner.endOrder === Infinity) return
        decided = true
        for (const rival of rivals) if (rival !== winner) this.#lose(rival)
        const win = (value: unknown) =>
          resolve({ index: rivals.indexOf(winner), value: value as T })
        // As a `Cancelled`, this bug would make the code compensate.
        const fail = (error: Error) =>
          reject(
            error instanceof LostRace && this.applies(lostRacePatch)
              ? new TypeError(error.message)
              : error,
          )
        untraced(() => winner.promise.then(win, fail))
      }
      for (const rival of rivals) (rival.onEnd ??= []).push(decide)
      decide()
    })
    noteOperation(result, promises)
    untraced(() => result.catch(ignore))
    return result
  }

  #issue(operation: Operation): Promise<unknown> {
    const promise: Issued = operation.promise
    promise[source] = { table: this, operation }
    return promise
  }

  #lose(operation: Operation): void {
    this.finish(operation, undefined, new LostRace(operation.id))
    if (operation instanceof Receiver) this.signals.returnSignal(operation)
  }

  /** Numbers all items at once, so that no key depends on which ones end first. */
  #addMap(
    name: string,
    { fn, policy, cancellable, count, concurrency }: MapRequest,
  ): Promise<unknown> {
    const first = (this.#countsOf(name, 'map').run += count) - count + 1
    const whole = new Operation<FunctionRequest>(`map:${name}`, {
      kind: 'run',
      fn: ignore,
      policy,
      cancellable,
    })
    const signalCount = this.signals.received.length
    const itemAt = (index: number) =>
      new Operation(`run:${name}#${first + index}`, {
        kind: 'run',
        fn: (step: WorkflowStep) => fn(index, step),
        policy,
        isMapItem: true,
        signalCount,
        get cancellable() {
          return whole.request.cancellable
        },
        get isRacing() {
          return whole.request.isRacing
        },
        get deadline() {
          return whole.request.deadline
        },
      })
    fanOut(this, whole, count, concurrency, itemAt)
    return this.#issue(whole)
  }

  #countsOf(name: string, call: string): Record<OperationRequest['kind'], number> {
    let counts = this.#occurrences.get(name)
    if (counts) return counts
    if (!isOperationName(name))
      throw new TypeError(
        `the name of ctx.${call}() must be text of 1 to ${limits.nameBytes} bytes`,
      )
    this.#occurrences.set(name, (counts = { run: 0, sleep: 0, receive: 0, call: 0 }))
    return counts
  }
}
