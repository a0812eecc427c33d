import { backoffMillis } from '../http/retry.js'
import { abortable, sleep } from '../support/async.js'
import { type Claim, type Claims, covers } from './claims.js'
import { isMarker, type KeyId } from './effects.js'
import type { Turns } from './turns.js'

/** The conflicts of one message after which it claims its keys. */
const conflictsBeforeClaim = 2
const minClaimSeconds = 5
/** The most operations of one KV request. */
const maxWanted = 64

/**
 * The keys on which one partition's run has lost, and its exclusive access to them. Access is taken
 * for all keys at once before a handler starts, and given up after its commit or before it waits
 * for a full queue, so it cannot deadlock.
 */
export class Contention {
  #wanted: KeyId[] = []
  #conflicts = 0
  #longestRunMillis = 0
  #turn?: { keys: KeyId[]; release: () => void }
  #claim?: Claim

  constructor(
    private readonly turns: Turns,
    private readonly claims: Claims,
  ) {}

  get wantsKeys(): boolean {
    return this.#wanted.length > 0
  }

  get holdsKeys(): boolean {
    return this.#turn !== undefined
  }

  hasTurn(id: KeyId): boolean {
    return this.#turn?.keys.includes(id) ?? false
  }

  hasClaimed(id: KeyId): boolean {
    return covers(this.#claim, id)
  }

  /** Runs a handler, whose duration decides how long the next claim lasts. */
  async timed<T>(handle: () => Promise<T>): Promise<T> {
    const startedAt = performance.now()
    const step = await handle()
    this.#longestRunMillis = Math.max(this.#longestRunMillis, performance.now() - startedAt)
    return step
  }

  /** `claimed` means that another step has claimed the key, so only a claim can wait for it. */
  recordConflict(id: KeyId | undefined, claimed: boolean): void {
    if (id === undefined || isMarker(id)) return
    this.#conflicts = Math.max(this.#conflicts + 1, claimed ? conflictsBeforeClaim : 0)
    if (!this.#wanted.includes(id)) this.#wanted = [...this.#wanted, id].slice(-maxWanted)
  }

  /** The next message probably uses the same keys, and then waits for them without a wasted run. */
  recordCommit(used: (id: KeyId) => boolean): void {
    this.#wanted = this.#wanted.filter(used)
    this.#conflicts = 0
    this.#longestRunMillis = 0
  }

  /** Also resolves on abort. `release` must follow either way. */
  async acquire(signal: AbortSignal): Promise<void> {
    // Losing despite a claim means that the other writer is not a worker, or that there are no claims.
    const losses = this.#conflicts - conflictsBeforeClaim
    if (losses > 0) await sleep(backoffMillis(5, 1000, losses, Math.random()), signal)
    const keys = this.#wanted
    const { granted, release } = this.turns.request(keys)
    this.#turn = { keys, release }
    await abortable(granted, signal).catch(() => undefined)
    if (this.#conflicts < conflictsBeforeClaim) return
    // A claim is not renewed. A handler that outlasts it gets a longer one next time.
    const seconds = Math.max(minClaimSeconds, Math.ceil((3 * this.#longestRunMillis) / 1000))
    this.#claim = await this.claims.take(keys, seconds, signal)
  }

  async release(): Promise<void> {
    const [claim, turn] = [this.#claim, this.#turn]
    this.#claim = this.#turn = undefined
    if (claim) await this.claims.release(claim)
    turn?.release()
  }
}
