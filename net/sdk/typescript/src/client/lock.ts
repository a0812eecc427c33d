import { randomUUIDv7 } from 'node:crypto'
import { hostname } from 'node:os'
import { QueenError, toError } from '../errors.js'
import { forwardAbort, Mutex, sleep } from '../support/async.js'
import { type Duration, toMillis, toTimerMillis } from '../support/duration.js'
import { rejectUnknown } from '../support/options.js'
import type { ClientContext } from './context.js'
import { lifetimeSeconds, type LockLifetime, type LockResult, Locks } from './locks.js'
import { type Guard, Permit } from './permit.js'

/** Options of a lock or semaphore. */
export interface LockOptions extends LockLifetime {
  /** Default: unique to this object. */
  owner?: string
  /** Default true. */
  autoRenew?: boolean
  /** Default: a third of the lifetime. */
  renewEvery?: Duration
}

/** Without `wait`, there is one attempt. `true` waits without a limit. */
export interface AcquireOptions {
  wait?: Duration | boolean
  signal?: AbortSignal
}

const maxTimerMillis = 2 ** 31 - 1

/** One permit of a lock or semaphore. */
export class Lock {
  /** Identifies this holder to the broker. */
  readonly owner: string
  readonly #locks: Locks
  readonly #renewals: Locks
  readonly #ttlSeconds: number
  readonly #renewMillis: number | undefined
  readonly #requests = new Mutex()
  readonly #listeners: ((error: Error) => void)[] = []
  readonly #neverHeld: AbortSignal
  /** The latest permit, which may have ended. */
  #permit?: Permit
  #endActivity?: () => void
  #timers: NodeJS.Timeout[] = []
  #running = false

  /** @internal */
  constructor(
    private readonly context: ClientContext,
    readonly name: string,
    private readonly limit: number,
    options: LockOptions,
  ) {
    rejectUnknown(options, ['ttl', 'ttlSeconds', 'owner', 'autoRenew', 'renewEvery'], 'lock()')
    this.#locks = new Locks(context.transport)
    this.#ttlSeconds = lifetimeSeconds(options)
    // Two thirds of the lifetime remain at a renewal, and every URL gets a turn in them.
    const { timeoutMillis, urls } = context.transport.settings
    const turnMillis = Math.ceil((0.6 * this.#ttlSeconds * 1000) / urls.length)
    this.#renewals = new Locks(context.transport, Math.min(timeoutMillis, turnMillis))
    this.owner = options.owner ?? `${hostname()}:${process.pid}:${randomUUIDv7()}`
    const every = options.renewEvery
      ? toTimerMillis(options.renewEvery, 'renewEvery')
      : (this.#ttlSeconds * 1000) / 3
    if (every >= this.#ttlSeconds * 1000)
      throw new RangeError('renewEvery must be shorter than ttl')
    this.#renewMillis = options.autoRenew === false ? undefined : every
    this.#neverHeld = AbortSignal.abort(this.#notHeld())
  }

  /** Whether the permit is held and has not expired on the local clock. */
  get held(): boolean {
    return this.#permit?.held ?? false
  }
  /** The fencing token. It rises with every renewal and every holder. */
  get token(): number | null {
    return this.held ? this.#permit!.grant.token! : null
  }
  /** The semaphore slot. */
  get slot(): number | null {
    return this.held ? this.#permit!.grant.slot! : null
  }
  /** A local time in epoch milliseconds before which the permit does not expire. */
  get validUntil(): number | null {
    return this.held ? Math.floor(Date.now() + this.#permit!.deadline - performance.now()) : null
  }
  /** The expiry on the broker's clock. */
  get expiresAt(): string | null {
    return this.held ? (this.#permit!.grant.expiresAt ?? null) : null
  }
  /** Aborts when the current permit is lost or released. */
  get signal(): AbortSignal {
    return this.#permit?.signal ?? this.#neverHeld
  }

  /** Registers a callback for the loss of a permit. */
  onLost(callback: (error: Error) => void): this {
    this.#listeners.push(callback)
    return this
  }

  /** Takes a permit. Resolves false if none became free or the signal aborted. */
  async acquire(options: AcquireOptions = {}): Promise<boolean> {
    return (await this.#poll(options, () => this.#tryAcquire())) !== undefined
  }

  /** Extends the permit. Resolves false if it is lost. */
  renew(): Promise<boolean> {
    return this.#requests.run(async () => {
      if (!this.held) return this.#lose()
      const permit = this.#permit!
      const sentAt = performance.now()
      const result = await this.#renewals.renew(this.name, {
        token: permit.grant.token!,
        slot: permit.grant.slot,
        owner: this.owner,
        ttlSeconds: this.#ttlSeconds,
      })
      if (!result.renewed || this.signal.aborted) return this.#lose()
      this.#hold(permit, result, sentAt)
      return true
    })
  }

  /** Returns the permit. Resolves false if it was not held. */
  release(): Promise<boolean> {
    return this.#release()
  }

  /** Runs `task` with a permit and releases that permit. Concurrent runs on one object exclude each other. */
  async run<T>(
    task: (lock: this) => T | Promise<T>,
    options: AcquireOptions = {},
  ): Promise<{ acquired: true; value: T } | { acquired: false; value?: undefined }> {
    const permit = await this.#poll(options, async () => {
      if (this.#running) return undefined
      this.#running = true
      let granted: Permit | undefined
      try {
        return (granted = await this.#tryAcquire())
      } finally {
        this.#running = granted !== undefined
      }
    })
    if (!permit) return { acquired: false }
    try {
      return { acquired: true, value: await task(this) }
    } finally {
      await this.#releaseOrWarn(permit)
      this.#running = false
    }
  }

  /** The check for a transaction. Throws `LOCK_NOT_HELD` without a permit. */
  guard(): Guard {
    return this.permit().guard
  }

  /** @internal */
  permit(): Permit {
    if (!this.held) throw this.#notHeld()
    return this.#permit!
  }

  /** Without an argument, releases the permit that is current once earlier requests have ended. */
  #release(only?: Permit): Promise<boolean> {
    return this.#requests.run(async () => {
      const permit = only ?? this.#permit
      if (!permit || permit.signal.aborted) return false
      const { token, slot } = permit.grant
      this.#end(this.#notHeld())
      return (await this.#locks.release(this.name, { token: token!, slot })).released === true
    })
  }

  #releaseOrWarn(permit: Permit): Promise<unknown> {
    return this.#release(permit).catch((error: unknown) => this.#warn('release', error))
  }

  async #poll(
    options: AcquireOptions,
    attempt: () => Promise<Permit | undefined>,
  ): Promise<Permit | undefined> {
    rejectUnknown(options, ['wait', 'signal'], 'acquire()')
    const { wait = false } = options
    const deadline =
      performance.now() + (wait === true ? Infinity : wait === false ? 0 : toMillis(wait, 'wait'))
    const stop = new AbortController()
    const links = [options.signal, this.context.closing].map((signal) => forwardAbort(signal, stop))
    try {
      for (
        let delay = 100;
        !stop.signal.aborted;
        delay = Math.min(1000, delay * (1.25 + Math.random() / 2))
      ) {
        const permit = await attempt()
        if (permit) return permit
        const left = deadline - performance.now()
        if (left <= 0) break
        await sleep(Math.min(delay, left), stop.signal)
      }
      return undefined
    } finally {
      for (const unlink of links) unlink()
    }
  }

  #tryAcquire(): Promise<Permit | undefined> {
    return this.#requests.run(async () => {
      if (this.held) return this.#permit
      this.#lose()
      const lifetime = { ttlSeconds: this.#ttlSeconds, owner: this.owner }
      let sentAt = performance.now()
      const mayHaveExpired = () => performance.now() - sentAt >= this.#ttlSeconds * 1000
      let result = await this.#locks.acquire(this.name, { ...lifetime, limit: this.limit })
      if (result.acquired && mayHaveExpired()) {
        sentAt = performance.now()
        result = await this.#locks.renew(this.name, {
          ...lifetime,
          token: result.token!,
          slot: result.slot,
        })
      }
      if ((!result.acquired && !result.renewed) || mayHaveExpired()) return undefined
      const permit = (this.#permit = new Permit(this.name, result, 0, this.#requests))
      this.#endActivity = this.context.activities.begin({
        kind: 'lock',
        finish: () => this.#releaseOrWarn(permit),
      })
      this.#hold(permit, result, sentAt)
      return permit
    })
  }

  #hold(permit: Permit, grant: LockResult, sentAt: number): void {
    permit.grant = grant
    permit.deadline = sentAt + this.#ttlSeconds * 1000
    for (const timer of this.#timers.splice(0)) clearTimeout(timer)
    this.#watchExpiry()
    if (this.#renewMillis !== undefined)
      this.#renewAfter(Math.max(0, sentAt + this.#renewMillis - performance.now()))
  }

  #watchExpiry(): void {
    this.#after(this.#permit!.deadline - performance.now(), () =>
      this.held ? this.#watchExpiry() : this.#lose(),
    )
  }

  #renewAfter(millis: number): void {
    this.#after(millis, () => {
      this.renew().catch((error: unknown) => {
        this.#warn('renew', error)
        if (this.held) this.#renewAfter(Math.min(1000, this.#renewMillis!))
      })
    })
  }

  #after(millis: number, action: () => unknown): void {
    this.#timers.push(setTimeout(action, Math.min(millis, maxTimerMillis)).unref())
  }

  #lose(): false {
    if (this.signal.aborted) return false
    const error = new QueenError(`lock "${this.name}" was lost`, 'LOCK_LOST')
    this.#end(error)
    for (const listener of this.#listeners)
      this.context.transport.log.notify('onLost', () => listener(error))
    return false
  }

  #end(reason: Error): void {
    for (const timer of this.#timers.splice(0)) clearTimeout(timer)
    this.#endActivity!()
    this.#permit!.end(reason)
  }

  #notHeld(): QueenError {
    return new QueenError(`lock "${this.name}" is not held`, 'LOCK_NOT_HELD')
  }

  #warn(action: string, error: unknown): void {
    this.context.transport.log.write(
      'warn',
      `could not ${action} lock "${this.name}": ${toError(error).message}`,
    )
  }
}
