// Builds the KV operations that the client and transactions share.
import { type Duration, fromTemporal, type TemporalTime, toSeconds } from '../support/duration.js'
import { encode, encodeWith } from '../support/json.js'
import { integerAtLeast, rejectUnknown, toName } from '../support/options.js'
import type { Name } from './message.js'

/** How long a key lives. Exactly one is required. */
export interface Expiry {
  ttl?: Duration
  ttlSeconds?: number
  until?: Date | TemporalTime | string | number
  forever?: boolean
}

/** `expect` is the version that the key must have, or 0 for absent. `required` makes a loss roll back the call, and is the default in a transaction. */
export interface Condition {
  expect?: number
  required?: boolean
}

/** Options of `incr`. The result must lie within `min` and `max`. */
export interface IncrOptions extends Expiry {
  min?: number | bigint
  max?: number | bigint
  required?: boolean
}

/** Options of `once`. The marker's `value` defaults to true. */
export interface OnceOptions extends Expiry {
  value?: unknown
  required?: boolean
}

export type WireExpiry = { ttlSeconds: number } | { forever: true }

export const expiryNames = ['ttl', 'ttlSeconds', 'until', 'forever']

export function toExpiry({ ttl, ttlSeconds, until, forever }: Expiry): WireExpiry {
  if (
    [ttl, ttlSeconds, until, forever || undefined].filter((value) => value !== undefined).length !==
    1
  ) {
    throw new TypeError('a KV write needs exactly one of ttl, ttlSeconds, until and forever')
  }
  if (forever) return { forever }
  const seconds =
    ttlSeconds ??
    (ttl === undefined
      ? Math.ceil((new Date(fromTemporal(until!)).getTime() - Date.now()) / 1000)
      : toSeconds(ttl, 'ttl'))
  return { ttlSeconds: integerAtLeast(1, seconds, "a key's lifetime in seconds") }
}

/** The KV writes and checks. `R` is a result on the client, and the transaction in a transaction. */
export abstract class KvWrites<R> {
  /** Receives one operation as JSON text. */
  protected abstract submit(operation: string): R

  /** Stores a value. */
  put(ns: string, key: Name, value: unknown, options: Expiry & Condition): R {
    rejectUnknown(options ?? {}, [...expiryNames, 'expect', 'required'], 'kv.put()')
    const fields = {
      op: 'put',
      ns,
      key: toName(key, 'key'),
      ...toExpiry(options ?? {}),
      expect: options.expect,
      required: options.required,
    }
    return this.submit(encodeWith(fields, 'value', encode(value)))
  }

  /** Stores a value unless the key exists. */
  putIfAbsent(ns: string, key: Name, value: unknown, options: Expiry & { required?: boolean }): R {
    rejectUnknown(options ?? {}, [...expiryNames, 'required'], 'kv.putIfAbsent()')
    const fields = {
      op: 'putIfAbsent',
      ns,
      key: toName(key, 'key'),
      ...toExpiry(options ?? {}),
      required: options.required,
    }
    return this.submit(encodeWith(fields, 'value', encode(value)))
  }

  /** Removes a key. */
  delete(ns: string, key: Name, options: Condition = {}): R {
    rejectUnknown(options, ['expect', 'required'], 'kv.delete()')
    return this.submit(encode({ op: 'delete', ns, key: toName(key, 'key'), ...options }))
  }

  /** Adds `delta` (default 1) to a number. An absent key counts as 0. */
  incr(
    ns: string,
    key: Name,
    ...rest: [options: IncrOptions] | [delta: number | bigint | undefined, options: IncrOptions]
  ): R {
    const [delta = 1, options = {}] = (typeof rest[0] === 'object' ? [1, rest[0]] : rest) as [
      (number | bigint)?,
      IncrOptions?,
    ]
    rejectUnknown(options, [...expiryNames, 'min', 'max', 'required'], 'kv.incr()')
    const { min, max, required } = options
    return this.submit(
      encode({
        op: 'incr',
        ns,
        key: toName(key, 'key'),
        delta,
        ...toExpiry(options),
        min,
        max,
        required,
      }),
    )
  }

  /** Tests a key's version and writes nothing. */
  check(ns: string, key: Name, options: Condition & { expect: number }): R {
    rejectUnknown(options, ['expect', 'required'], 'kv.check()')
    return this.submit(encode({ op: 'check', ns, key: toName(key, 'key'), ...options }))
  }
}
