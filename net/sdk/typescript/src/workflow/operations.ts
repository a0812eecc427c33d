import type { AttemptPolicy, WorkflowStep } from './context.js'
import { Cancelled, LostRace } from './errors.js'
import { type Entry, isOperationName, limits } from './formats.js'

export interface FunctionRequest {
  kind: 'run'
  fn: (step: WorkflowStep) => unknown
  policy: AttemptPolicy
  /** The first sleep to end among those that it races. */
  deadline?: SleepRequest
}

interface SleepRequest {
  kind: 'sleep'
  until: number
  /** Absent if it waits for a date. */
  length?: number
}

export type OperationRequest =
  | FunctionRequest
  | SleepRequest
  | { kind: 'receive'; signals: string[]; until?: number }
  | { kind: 'call'; workflow: string; input: unknown }

interface ArrivedSignal {
  entry: Entry
  /** What `receive` resolves with. */
  value: unknown
  position: number
}

const ignore = () => undefined

class Operation {
  resolve!: (value: unknown) => void
  reject!: (error: Error) => void
  readonly promise = new Promise((resolve, reject) => {
    this.resolve = resolve
    this.reject = reject
  })
  /** Its position among the operations that have ended. */
  endOrder = Infinity
  consumed?: ArrivedSignal
  /** Decides the races that it is part of. */
  onEnd?: (() => void)[]

  constructor(
    readonly id: string,
    readonly request: OperationRequest,
  ) {}
}

/** The operations that one replay has requested, and the signals that wait for them. */
export class OperationTable {
  /** In the order of their requests. */
  readonly open = new Map<string, Operation>()
  readonly #all: Operation[] = []
  /** By name. */
  readonly #occurrences = new Map<string, Record<OperationRequest['kind'], number>>()
  readonly #signals: ArrivedSignal[] = []
  #clock = 0

  get unconsumedSignals(): Entry[] {
    return this.#signals.map(({ entry }) => entry)
  }

  /** The open operations that may begin. Later ones wait until these have ended. */
  get active(): Iterable<{ id: string; request: OperationRequest }> {
    if (this.open.size <= limits.pending) return this.open.values()
    const operations = this.open.values()
    return Array.from({ length: limits.pending }, () => operations.next().value!)
  }

  get awaitedSignals(): Set<string> {
    const names = new Set<string>()
    for (const { request } of this.open.values())
      if (request.kind === 'receive') for (const name of request.signals) names.add(name)
    return names
  }

  wasRequested(id: string): boolean {
    return this.open.has(id) || this.#all.findLast((operation) => operation.id === id) !== undefined
  }

  add(name: string, request: OperationRequest): Promise<unknown> {
    let counts = this.#occurrences.get(name)
    if (!counts) {
      if (!isOperationName(name))
        throw new TypeError(
          `the name of ctx.${request.kind}() must be text of 1 to ${limits.nameBytes} bytes`,
        )
      this.#occurrences.set(name, (counts = { run: 0, sleep: 0, receive: 0, call: 0 }))
    }
    const operation = new Operation(`${request.kind}:${name}#${++counts[request.kind]}`, request)
    this.#all.push(operation)
    this.open.set(operation.id, operation)
    return operation.promise
  }

  /** Does nothing if the operation has ended. */
  end(id: string, value: unknown, error?: Error): void {
    const operation = this.open.get(id)
    if (!operation) return
    this.open.delete(id)
    operation.endOrder = this.#clock++
    if (error) {
      // The code may await it in a later turn, or never.
      operation.promise.catch(ignore)
      operation.reject(error)
    } else operation.resolve(value)
    operation.onEnd?.forEach((decide) => decide())
  }

  cancelAll(): void {
    for (const { id, request } of this.open.values())
      if (request.kind !== 'run' || request.policy.cancellable)
        this.end(id, undefined, new Cancelled())
  }

  /** A function that is retried gets its whole time again. */
  renewDeadline(id: string, now: number): void {
    const request = this.open.get(id)?.request
    if (request?.kind === 'run' && request.deadline?.length)
      request.deadline.until = now + request.deadline.length
  }

  addSignal(entry: Entry, value: unknown): void {
    this.#signals.push({ entry, value, position: this.#clock++ })
  }

  /** Gives the oldest awaited signal to its earliest `receive`. Returns whether there was one. */
  matchSignal(): boolean {
    if (this.#signals.length === 0) return false
    const receivers = new Map<string | undefined, Operation>()
    for (const operation of [...this.open.values()].reverse())
      if (operation.request.kind === 'receive')
        for (const name of operation.request.signals) receivers.set(name, operation)
    const index = this.#signals.findIndex(({ entry }) => receivers.has(entry.signal))
    if (index < 0) return false
    const signal = this.#signals.splice(index, 1)[0]!
    const receiver = receivers.get(signal.entry.signal)!
    receiver.consumed = signal
    this.end(receiver.id, signal.value)
    return true
  }

  race<T>(promises: readonly Promise<unknown>[]): Promise<{ index: number; value: T }> {
    const rivals = promises.flatMap(
      (promise) => this.#all.findLast((operation) => operation.promise === promise) ?? [],
    )
    if (rivals.length === 0 || rivals.length < promises.length)
      throw new TypeError(
        'ctx.race() needs the promises that ctx.run, sleep, receive or call returned',
      )
    const [deadline] = rivals
      .flatMap(({ request }) => (request.kind === 'sleep' ? request : []))
      .sort((a, b) => a.until - b.until)
    for (const { request } of rivals) if (request.kind === 'run') request.deadline ??= deadline
    const result = new Promise<{ index: number; value: T }>((resolve, reject) => {
      let decided = false
      const decide = () => {
        const winner = rivals.reduce((first, rival) =>
          rival.endOrder < first.endOrder ? rival : first,
        )
        if (decided || winner.endOrder === Infinity) return
        decided = true
        for (const rival of rivals) if (rival !== winner) this.#lose(rival)
        winner.promise.then(
          (value) => resolve({ index: rivals.indexOf(winner), value: value as T }),
          reject,
        )
      }
      for (const rival of rivals) (rival.onEnd ??= []).push(decide)
      decide()
    })
    result.catch(ignore)
    return result
  }

  #lose(operation: Operation): void {
    this.end(operation.id, undefined, new LostRace(operation.id))
    if (!operation.consumed) return
    this.#signals.push(operation.consumed)
    this.#signals.sort((a, b) => a.position - b.position)
    operation.consumed = undefined
  }
}
