import type { Schemas } from '../generated/openapi.js'
import { route } from '../http/path.js'
import type { Transport } from '../http/transport.js'
import { type Duration, toSeconds } from '../support/duration.js'
import { integerAtLeast, rejectUnknown } from '../support/options.js'

/** The broker's result for one lock operation. */
export type LockResult = Schemas['LockResult']

/** The lifetime of a permit. One of the two is required. */
export interface LockLifetime {
  ttl?: Duration
  ttlSeconds?: number
}

export function lifetimeSeconds({ ttl, ttlSeconds }: LockLifetime): number {
  if ((ttl === undefined) === (ttlSeconds === undefined))
    throw new TypeError('a lock needs exactly one of ttl and ttlSeconds')
  return integerAtLeast(1, ttlSeconds ?? toSeconds(ttl!, 'ttl'), "a lock's lifetime in seconds")
}

/** Stateless lock operations: the caller keeps the token and renews it. */
export class Locks {
  /** @internal */
  constructor(
    private readonly transport: Transport,
    private readonly timeoutMillis?: number,
  ) {}

  /** Tries once to take a permit. */
  async acquire(
    name: string,
    options: LockLifetime & { owner?: string; limit?: number },
  ): Promise<LockResult> {
    rejectUnknown(options, ['ttl', 'ttlSeconds', 'owner', 'limit'], 'locks.acquire()')
    return this.#one({
      op: 'acquire',
      name,
      ttlSeconds: lifetimeSeconds(options),
      owner: options.owner,
      limit: options.limit,
    })
  }

  /** Extends a permit. The result has a new token. */
  async renew(
    name: string,
    options: LockLifetime & { token: number; slot?: number; owner?: string },
  ): Promise<LockResult> {
    rejectUnknown(options, ['ttl', 'ttlSeconds', 'token', 'slot', 'owner'], 'locks.renew()')
    const { token, slot, owner } = options
    return this.#one({
      op: 'renew',
      name,
      ttlSeconds: lifetimeSeconds(options),
      token,
      slot,
      owner,
    })
  }

  /** Returns a permit. */
  async release(name: string, options: { token: number; slot?: number }): Promise<LockResult> {
    rejectUnknown(options, ['token', 'slot'], 'locks.release()')
    return this.#one({ op: 'release', name, ...options })
  }

  /** Lists the holders. */
  get(name: string): Promise<LockResult> {
    return this.#one({ op: 'get', name })
  }

  /** Runs up to 64 operations, each on a different lock. */
  async batch(operations: readonly Schemas['LockOperation'][]): Promise<LockResult[]> {
    const request = {
      method: 'POST' as const,
      path: route`/locks`,
      body: { operations },
      expects: 'results',
      timeoutMillis: this.timeoutMillis,
    }
    type Response = { results: LockResult[] }
    const reads = operations.every(({ op }) => op === 'get')
    return (
      await (reads
        ? this.transport.send<Response>(request)
        : this.transport.writeOnce<Response>(request))
    ).results
  }

  async #one(operation: Schemas['LockOperation']): Promise<LockResult> {
    return (await this.batch([operation]))[0]!
  }
}
