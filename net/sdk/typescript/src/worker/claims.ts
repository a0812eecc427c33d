// A claim is an expiring KV row that reserves a contended key for one step, across processes. Every
// commit checks that the keys it writes are unclaimed. Claims only ensure progress; versions ensure
// correctness. The Python and C++ workers use the same rows.
import { randomUUIDv7 } from 'node:crypto'
import { describeError } from '../errors.js'
import type { Operations } from '../generated/openapi.js'
import { Attempts } from '../http/attempts.js'
import { route } from '../http/path.js'
import { backoffMillis } from '../http/retry.js'
import { sleep } from '../support/async.js'
import { quote } from '../support/json.js'
import { truncateBytes } from '../support/text.js'
import type { KeyId } from './effects.js'
import type { Session } from './session.js'

const ns = 'queen-claims'
const maxKeyBytes = 512
const releaseTimeoutMillis = 2000

/** Long keys with a common prefix share a claim. */
const claimKey = (id: KeyId): string => truncateBytes(id, maxKeyBytes)

export const encodeClaimCheck = (id: KeyId): string =>
  `{"op":"check","ns":"${ns}","key":${quote(claimKey(id))},"expect":0}`

/** Rows that a step holds, with their versions. */
export type Claim = Map<string, number>

export const covers = (claim: Claim | undefined, id: KeyId): boolean =>
  claim?.has(claimKey(id)) ?? false

/** Takes and releases the claims of one worker. */
export class Claims {
  constructor(
    private readonly session: Session,
    private readonly halted: AbortSignal,
  ) {}

  /** Waits until all keys are claimed at once. Resolves without a claim on abort, or if there can be none. */
  async take(ids: KeyId[], ttlSeconds: number, signal: AbortSignal): Promise<Claim | undefined> {
    const keys = [...new Set(ids.map(claimKey))]
    const operations = keys.map((key) => ({
      op: 'putIfAbsent',
      ns,
      key,
      value: true,
      ttlSeconds,
      required: true,
    }))
    for (let attempts = 1; !signal.aborted; attempts++) {
      try {
        const { ok, results } = await this.session.send<Operations['kv']['response']>({
          method: 'POST',
          path: route`/kv`,
          expects: 'results',
          headers: { 'idempotency-key': randomUUIDv7() },
          attempts: new Attempts(),
          body: { operations },
          signal,
        })
        if (ok !== false) return new Map(keys.map((key, index) => [key, results[index]!.version!]))
      } catch (error) {
        if (!signal.aborted)
          this.session.transport.log.warnOnce(`could not claim a key: ${describeError(error)}`)
        return undefined
      }
      await sleep(backoffMillis(5, 100, attempts, Math.random()), signal)
    }
    return undefined
  }

  /** Makes one attempt, since a claim also expires. */
  async release(claim: Claim): Promise<void> {
    const { transport } = this.session
    const operations = [...claim].map(([key, expect]) => ({ op: 'delete', ns, key, expect }))
    const { retry } = transport.settings
    await transport
      .send({
        method: 'POST',
        path: route`/kv`,
        body: { operations },
        timeoutMillis: releaseTimeoutMillis,
        retry: { ...retry, attempts: 1, retry429: { ...retry.retry429, maxAttempts: 1 } },
        signal: this.halted,
      })
      .catch(() => undefined)
  }
}
