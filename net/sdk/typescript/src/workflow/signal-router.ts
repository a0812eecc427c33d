import { isActedOn, isInLosingBranch, watchBranch } from './branches.js'
import { abandonmentPatch, type Entry, lateSignalPatch } from './formats.js'
import { Observers } from './observers.js'
import { Operation, type OperationHost, type ReceiveRequest } from './operation.js'

interface ArrivedSignal {
  entry: Entry
  /** What `receive` resolves with. */
  value: unknown
  arrival: number
  /** Its rank among the signals. It differs from `arrival` if it has left the backlog early. */
  place: number
  /** Of its entry. */
  position: number
  /** It did not arrive before this time. */
  arrivedAt: number
}

/** A signal that went to a branch which the code may never await again. */
interface StraySignal {
  name: string
  isInLosingBranch: boolean
  wasRead: () => boolean
}

export class Receiver extends Operation<ReceiveRequest> {
  readonly observers = new Observers(this.promise)
  consumed?: ArrivedSignal
  /** It might have taken a signal, had it not been abandoned. */
  wasPassedOver = false
  /** The table's clock at its timeout. */
  expiry = Infinity
}

const isUnread = ({ observers }: Receiver) => observers.attached === 0

/**
 * Gives signals to `receive` operations. One that has lost a native race, and that nothing else
 * awaits, is abandoned: it takes no signal until the code awaits it again. One within a losing
 * branch comes after all others, but still gets a signal, because the branch may act on it.
 */
export class SignalRouter {
  /** Every signal that a `receive` has taken, in that order. */
  readonly received: Entry[] = []
  readonly #signals: ArrivedSignal[] = []
  /** In the order of their requests. */
  #receivers: Receiver[] = []
  /** Receivers that took a signal before the code awaited them. */
  #unread: Receiver[] = []
  /** Receivers whose signal the code may not have acted on. */
  readonly #taken: Receiver[] = []
  /** Abandoned receivers whose timeout has passed. */
  parked: Receiver[] = []
  /** The latest of each name. */
  #strays?: Map<string, StraySignal>
  #latestArrivedAt = 0
  /** A signal that went to a `receive` which the code had passed, and the latest operation then. */
  #takenLate?: { stray: StraySignal; latest: Operation }
  /** A `receive` got no signal, because a pending cancellation must end it. Format 2 lacks that. */
  hasWithheld = false
  /** At that position, other code began to wait for such a signal. */
  missed?: { name: string; position: number }

  constructor(
    private readonly table: OperationHost,
    /** False for the part of a journal that an older SDK wrote. */
    private readonly applies: (patch: string) => boolean,
  ) {}

  get unconsumed(): Entry[] {
    return this.#signals.map(({ entry }) => entry)
  }

  /** The unconsumed signals, and those of receivers that the code has never awaited. */
  get unseen(): Entry[] {
    const unread = this.#unread.filter(isUnread).flatMap(({ consumed }) => consumed ?? [])
    return [...unread, ...this.#signals].sort((a, b) => a.place - b.place).map(({ entry }) => entry)
  }

  /** The name of a signal in a branch that nothing awaits. The branch may have acted on it, or not. */
  get heldByBranch(): string | undefined {
    const held = this.#taken.find(
      (each) => each.consumed && !isUnread(each) && !isActedOn(each.promise),
    )
    if (held) return held.consumed!.entry.signal
    const strays = [...(this.#strays?.values() ?? [])]
    return strays.find((each) => each.isInLosingBranch && !each.wasRead())?.name
  }

  get awaited(): Set<string> {
    const waiting = this.#receivers.filter((each) => !each.hasEnded && !each.observers.areGone)
    return new Set(waiting.flatMap(({ request }) => request.signals))
  }

  /** The names for which an abandoned receiver would find no signal if the code polled it. */
  get pollable(): Set<string> {
    const abandoned = this.#receivers.filter((each) => !each.hasEnded && each.observers.areGone)
    const names = new Set(abandoned.flatMap(({ request }) => request.signals))
    for (const { entry } of this.#signals) names.delete(entry.signal!)
    return names
  }

  get hasReceivers(): boolean {
    return this.#receivers.length + this.parked.length + this.#unread.length > 0
  }

  addReceiver(receiver: Receiver): void {
    this.#receivers.push(receiver)
    const catchUp = () => this.catchUp(receiver)
    receiver.observers.catchUp = catchUp
  }

  /** An older SDK raised a signal's time to that of the previous entry without writing `arrivedAt`. */
  addSignal(entry: Entry, value: unknown, previousAt: number): void {
    const arrivedAt = entry.arrivedAt ?? (entry.at > previousAt ? entry.at : this.#latestArrivedAt)
    this.#latestArrivedAt = arrivedAt
    const { position } = this.table
    const arrival = this.table.tick()
    this.#signals.push({ entry, value, arrival, place: arrival, position, arrivedAt })
  }

  /** Puts a signal that left the backlog early into its place, unless it has been consumed. */
  putInOrder(early: unknown): void {
    const index = this.#signals.findIndex(({ entry }) => entry.early === early)
    if (index < 0) return
    const signal = this.#signals.splice(index, 1)[0]!
    const entry = { ...signal.entry, early: undefined }
    this.#signals.push({ ...signal, entry, place: this.table.tick() })
  }

  /** Gives the oldest awaited signal to its earliest `receive`. Returns whether one has ended. */
  match(isCancelPending: boolean): boolean {
    if (!this.hasReceivers) return false
    const { open, latest } = this.table
    // Nothing has followed from that signal, as when it reaches the loser of a hand-written race.
    if (this.#takenLate && this.#takenLate.latest === latest) this.#addStray(this.#takenLate.stray)
    this.#takenLate = undefined
    if (this.parked.length > 0) this.#unpark()
    if (this.#unread.length > 0) this.#unread = this.#unread.filter(isUnread)
    this.#receivers = this.#receivers.filter(({ id }) => open.has(id))
    for (const [index, signal] of this.#signals.entries()) {
      const receiver = this.#chooseReceiver(signal)
      if (!receiver) continue
      if (isCancelPending && receiver.request.cancellable) {
        this.hasWithheld = true
        continue
      }
      if (this.#awaitsDeadline(signal)) continue
      this.#watchIfPassed(receiver, signal.entry.signal!)
      this.#consume(receiver, index)
      if (isUnread(receiver)) this.#unread.push(receiver)
      this.table.finish(receiver, signal.value)
      return true
    }
    this.#strays?.forEach((stray) => this.#noteMissed(stray))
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
    if (index >= 0 && this.#awaitsDeadline(this.#signals[index]!)) return false
    if (index >= 0) this.#consume(receiver, index)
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
    this.table.open.delete(receiver.id)
    this.parked.push(receiver)
  }

  /** For the loser of a `ctx.race`. */
  returnSignal(receiver: Receiver): void {
    if (!receiver.consumed) return
    this.#signals.push(receiver.consumed)
    this.#signals.sort((a, b) => a.place - b.place)
    receiver.consumed = undefined
  }

  #consume(receiver: Receiver, index: number): void {
    receiver.consumed = this.#signals.splice(index, 1)[0]!
    this.received.push(receiver.consumed.entry)
    const previous = this.#taken.at(-1)
    if (previous && isActedOn(previous.promise)) this.#taken.pop()
    this.#taken.push(receiver)
  }

  #skips({ hasEnded, observers }: Receiver): boolean {
    return !hasEnded && observers.areGone && this.applies(abandonmentPatch)
  }

  /** The turn ends the timers that precede a signal, but the code can request one afterwards. */
  #awaitsDeadline({ position, arrivedAt }: ArrivedSignal): boolean {
    for (const { request, position: requestedAt } of this.table.open.values())
      if (request.kind === 'sleep' && request.until < arrivedAt && requestedAt >= position)
        return this.applies(lateSignalPatch)
    return false
  }

  #watchIfPassed({ promise, position }: Receiver, name: string): void {
    const { latest } = this.table
    const hasLost = isInLosingBranch(promise)
    if (!latest || !(hasLost || position < latest.position)) return
    const stray = { name, isInLosingBranch: hasLost, wasRead: watchBranch(promise) }
    if (hasLost) this.#addStray(stray)
    else this.#takenLate = { stray, latest }
  }

  #addStray(stray: StraySignal): void {
    this.#strays ??= new Map()
    this.#strays.set(stray.name, stray)
  }

  #chooseReceiver({ entry, arrival }: ArrivedSignal): Receiver | undefined {
    let loser: Receiver | undefined
    for (const receiver of this.#receivers) {
      if (!receiver.request.signals.includes(entry.signal!)) continue
      const isInOrder = entry.early === undefined || receiver.wasPassedOver
      if (this.#skips(receiver)) receiver.wasPassedOver = true
      else if (arrival >= receiver.expiry || !isInOrder) continue
      else if (isInLosingBranch(receiver.promise)) loser ??= receiver
      else return loser && !this.applies(abandonmentPatch) ? loser : receiver
    }
    return loser
  }

  #noteMissed({ name, wasRead }: StraySignal): void {
    const latest = this.#receivers.findLast(({ request }) => request.signals.includes(name))
    if (!latest || isInLosingBranch(latest.promise)) return
    if (!wasRead()) this.missed = { name, position: this.table.position }
    this.#strays!.delete(name)
  }

  #unpark(): void {
    const awaited = this.parked.filter((each) => !each.hasEnded && !each.observers.areGone)
    if (awaited.length === 0) return
    this.parked = this.parked.filter((each) => !awaited.includes(each))
    this.#receivers.unshift(...awaited)
    for (const receiver of awaited) this.table.begin(receiver)
  }
}
