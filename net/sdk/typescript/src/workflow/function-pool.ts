import type { Transport } from '../http/transport.js'
import { sharedController, sleep } from '../support/async.js'
import { InFlight } from '../support/in-flight.js'
import type { BackgroundWork } from '../worker/worker.js'
import type { Attempt } from './attempt.js'
import { ParkedRuns } from './parked-runs.js'
import type { Stop } from './stop.js'

export const functionsPerSlot = 16
/** After this, a turn gives up its slot, which the results of tasks need too. */
const maxWaitMillis = 250

/** Bounds the functions that one worker executes, in turns and as tasks. */
export class FunctionPool implements BackgroundWork {
  readonly allowsTasks: boolean
  readonly parked: ParkedRuns
  readonly #maxRuns: number
  readonly #byRun = new InFlight<string, Attempt[]>()
  readonly #tasks = new Map<Attempt, { id: string; ended: Promise<void> }>()
  readonly #graceOver = sharedController()
  #free: number
  #released?: AbortController

  constructor(concurrency: number, functions: number | undefined, transport: Transport) {
    this.parked = new ParkedRuns(transport, (id) => this.capacity(id) > 0)
    this.allowsTasks = functions !== 0
    this.#free = functions || functionsPerSlot * concurrency
    this.#maxRuns = functions ? Infinity : concurrency
  }

  get graceOver(): AbortSignal {
    return this.#graceOver.signal
  }

  /** How many more functions the run may start. */
  capacity(id: string): number {
    return this.#byRun.size < this.#maxRuns || this.#byRun.get(id) ? this.#free : 0
  }

  /** Tasks can take any time, so a run must not wait for their places in its slot. */
  mustPark(id: string): boolean {
    return this.#tasks.size > 0 && this.capacity(id) === 0
  }

  /** Waits a short time for the functions of other turns. */
  async awaitCapacity(id: string): Promise<void> {
    const deadline = performance.now() + maxWaitMillis
    while (this.capacity(id) === 0 && !this.mustPark(id) && performance.now() < deadline)
      await sleep(
        Math.max(1, deadline - performance.now()),
        (this.#released ??= sharedController()).signal,
      )
  }

  add(id: string, attempts: Attempt[]): void {
    this.#free -= attempts.length
    this.#byRun.set(id, this.#byRun.get(id)?.concat(attempts) ?? attempts)
  }

  /** Keeps the attempt's place until `task` resolves. */
  detach(id: string, attempt: Attempt, task: Promise<void>): void {
    const ended = task.then(() => {
      this.#tasks.delete(attempt)
      this.release(id, attempt)
    })
    this.#tasks.set(attempt, { id, ended })
  }

  /** Aborts the attempt and frees its place, unless it has become a task. */
  release(id: string, attempt: Attempt): void {
    const attempts = this.#byRun.get(id)
    if (this.#tasks.has(attempt) || !attempts?.includes(attempt)) return
    if (!attempt.result) attempt.abort('lease_lost')
    if (attempts.length === 1) this.#byRun.delete(id)
    else
      this.#byRun.set(
        id,
        attempts.filter((other) => other !== attempt),
      )
    this.#free++
    this.#released?.abort()
    this.#released = undefined
    this.parked.wakeNext()
  }

  onHint(id: string, hint: Stop): void {
    this.#byRun.get(id)?.forEach((attempt) => attempt.onHint(hint))
  }

  busyWith(): string[] {
    const tasks = [...this.#tasks].map(([{ op }, { id }]) => `${op} of run ${JSON.stringify(id)}`)
    return this.parked.isEmpty ? tasks : [...tasks, 'runs that wait for capacity']
  }

  drained(): Promise<unknown> {
    return Promise.all([...this.#tasks.values()].map(({ ended }) => ended))
  }

  shutDown(): void {
    this.#graceOver.abort()
    this.parked.clear()
    for (const attempt of this.#tasks.keys()) attempt.abort('shutdown')
  }
}
