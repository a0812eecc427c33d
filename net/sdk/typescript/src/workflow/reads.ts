import type { KvGetResult, KvRow } from '../client/kv.js'
import { isTransient } from '../errors.js'
import { route } from '../http/path.js'
import type { Request, Transport } from '../http/transport.js'
import { sleep } from '../support/async.js'
import { type KeyId, keyId } from '../worker/effects.js'
import { Reader } from '../worker/reader.js'
import type { StoredKey } from '../worker/stored-key.js'
import { warnOfRounding } from './warnings.js'

/** Resolves with a key's value, or with undefined if it is absent. */
export type ReadValue = (ns: string, key: string) => Promise<unknown>

export const readKey = (reader: Reader, id: KeyId): Promise<StoredKey> =>
  new Promise((resolve, reject) => reader.read({ id, resolve, reject }))

/** For a client. The reads of one tick share a request. */
export const clientReader = (transport: Transport, options: Partial<Request> = {}): Reader =>
  new Reader({
    send: (request) => transport.send({ ...request, ...options, onRounded: warnOfRounding }),
  })

export function valueReader(transport: Transport, options: Partial<Request> = {}): ReadValue {
  const reader = clientReader(transport, options)
  return async (ns, key) => (await readKey(reader, keyId(ns, key))).value
}

/** Sends a request that is safe to repeat, on behalf of a turn. */
export type Send = <T>(request: Request) => Promise<T>

/** For operations that are safe to repeat. */
export const kvRequest = (body: { operations: object[] } | string): Request => ({
  method: 'POST',
  path: route`/kv`,
  expects: 'results',
  onRounded: warnOfRounding,
  body,
})

interface KeyPage {
  rows: { key: string }[]
  truncated: boolean
}

/** One page for each prefix. */
export async function listKeys(
  send: Send,
  ns: string,
  prefixes: string[],
  limit: number,
): Promise<KeyPage[]> {
  const scan = { op: 'getPrefix', ns, limit, keysOnly: true }
  const operations = prefixes.map((prefix) => ({ ...scan, prefix }))
  const { results } = await send<{ results: KeyPage[] }>(kvRequest({ operations }))
  return results
}

const outageMillis = 1000

/** Outlasts outages until `signal` aborts. */
export async function sendUntilAborted<T>(
  transport: Transport,
  request: Request,
  signal: AbortSignal,
): Promise<T> {
  for (;;) {
    try {
      return await transport.send<T>({ ...request, signal, untraced: true })
    } catch (error) {
      if (signal.aborted || !isTransient(error)) throw error
      await sleep(outageMillis, signal)
    }
  }
}

/** Like `kv.get`, with control over the request. */
export async function readRow<T>(
  transport: { send: Send },
  ns: string,
  key: string,
  options: Partial<Request> = {},
): Promise<KvRow<T> | undefined> {
  const row = await transport.send<KvGetResult<T>>({
    ...options,
    onRounded: warnOfRounding,
    method: 'GET',
    path: route`/kv/${ns}/${key}`,
  })
  return row.found ? row : undefined
}

export interface Changes<T> {
  /** A deleted key has no value. */
  rows: { key: string; value?: T }[]
  next: number
  reset?: boolean
}

export const longPollMillis = 30_000

/** A long poll for the changes after a version. */
export const watchRequest = (
  target: { ns: string; key: string } | { ns: string; prefix: string },
  after: number,
  waitMillis: number,
): Request => ({
  method: 'POST',
  path: route`/kv/watch`,
  expects: 'rows',
  onRounded: warnOfRounding,
  body: { ...target, after, timeoutMs: waitMillis },
  waitMillis,
})
