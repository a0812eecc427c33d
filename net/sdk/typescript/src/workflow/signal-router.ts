import { type Entry, limits } from './formats.js'
import { Observers } from './observers.js'
import { Operation, type ReceiveRequest } from './operation.js'
import type { OperationTable } from './operations.js'

interface ArrivedSignal {
  entry: Entry
  /** What `receive` resolves with. */
  value: unknown
  arrival: number
}

export class Receiver extends Operation<ReceiveRequest> {
  readonly observers = new Observers(this.promise)
  consumed?: ArrivedSignal
  /** It might have taken a signal, had it not been abandoned. */
  wasPassedOver = false
  /** The table's clock at its timeout. */
  expiry = Infinity
}

/**
 * Gives signals to `receive` operations. One that has lost a native race, and that nothing else
 * awaits, is abandoned: it takes no signal until the code awaits it again.
 */
export class SignalRouter {
  readonly #signals: ArrivedSignal[] = []
  /** In the order of their requests. */
  #receivers: Receiver[] = []
  /** Abandoned receivers that have left the open operations. */
  parked: Receiver[] = []

  constructor(
    private readonly table: OperationTable,
    /** False for the part of a journal that an older SDK wrote. */
    private readonly skipsAbandoned: () => boolean,
  ) {}

  get unconsumed(): Entry[] {
    return this.#signals.map(({ entry }) => entry)
  }

  get awaited(): Set<string> {
    const waiting = this.#receivers.filter((each) => !each.hasEnded && !each.observers.areGone)
    return new Set(waiting.flatMap(({ request }) => request.signals))
  }

  get hasReceivers(): boolean {
    return this.#receivers.length + this.parked.length > 0
  }

  addReceiver(receiver: Receiver): void {
    this.#receivers.push(receiver)
    const catchUp = () => this.catchUp(receiver)
    receiver.observers.catchUp = catchUp
  }

  addSignal(entry: Entry, value: unknown): void {
    this.#signals.push({ entry, value, arrival: this.table.tick() })
  }

  /** Gives the oldest awaited signal to its earliest `receive`. Returns whether one has ended. */
  match(): boolean {
    if (!this.hasReceivers) return false
    const { open } = this.table
    if (this.parked.length > 0) this.#unpark()
    // A loop that abandons a receiver in every round must not use up the active operations.
    if (open.size > limits.pending)
      for (const receiver of this.#receivers)
        if (receiver.request.until === undefined && this.#skips(receiver)) this.#park(receiver)
    this.#receivers = this.#receivers.filter(({ id }) => open.has(id))
    for (const [index, signal] of this.#signals.entries())
      for (const receiver of this.#receivers) {
        if (!receiver.request.signals.includes(signal.entry.signal!)) continue
        if (this.#skips(receiver)) receiver.wasPassedOver = true
        else if (signal.arrival < receiver.expiry) {
          receiver.consumed = this.#signals.splice(index, 1)[0]
          this.table.finish(receiver, signal.value)
          return true
        }
      }
    const expired = this.#receivers.find(({ expiry }) => expiry < Infinity)
    if (expired) this.table.finish(expired, undefined)
    return expired !== undefined
  }

  /**
   * Ends a receiver that would have ended, had it not been abandoned, and returns whether it did.
   * A race with a settled member is decided before the next `match`.
   */
  catchUp(receiver: Receiver): boolean {
    if (!receiver.wasPassedOver || receiver.hasEnded) return false
    const { request, expiry } = receiver
    const index = this.#signals.findIndex(
      ({ entry, arrival }) => arrival < expiry && request.signals.includes(entry.signal!),
    )
    if (index >= 0) receiver.consumed = this.#signals.splice(index, 1)[0]
    else if (expiry === Infinity) return false
    this.table.finish(receiver, receiver.consumed?.value)
    receiver.endOrder = receiver.consumed?.arrival ?? expiry
    return true
  }

  /** A receiver whose signal came in time can still take it, if the code awaits it again. */
  timeOut(receiver: Receiver): void {
    if (!receiver.wasPassedOver || !this.#skips(receiver))
      return this.table.finish(receiver, undefined)
    receiver.expiry = this.table.tick()
    this.#park(receiver)
  }

  /** For the loser of a `ctx.race`. */
  returnSignal(receiver: Receiver): void {
    if (!receiver.consumed) return
    this.#signals.push(receiver.consumed)
    this.#signals.sort((a, b) => a.arrival - b.arrival)
    receiver.consumed = undefined
  }

  #skips({ hasEnded, observers }: Receiver): boolean {
    return !hasEnded && observers.areGone && this.skipsAbandoned()
  }

  #park(receiver: Receiver): void {
    if (!this.table.open.delete(receiver.id)) return
    receiver.wasPassedOver = true
    this.parked.push(receiver)
  }

  #unpark(): void {
    const awaited = this.parked.filter((each) => !each.hasEnded && !each.observers.areGone)
    if (awaited.length === 0) return
    this.parked = this.parked.filter((each) => !awaited.includes(each))
    this.#receivers.unshift(...awaited)
    for (const receiver of awaited) this.table.begin(receiver)
  }
}
