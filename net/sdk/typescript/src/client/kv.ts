import type { Operations, Schemas } from '../generated/openapi.js'
import { route } from '../http/path.js'
import type { Transport } from '../http/transport.js'
import { rejectUnknown, toName } from '../support/options.js'
import { KvWrites, type OnceOptions } from './kv-operations.js'
import type { Name } from './message.js'

/** A stored key. */
export type KvRow<T = unknown> = Omit<Schemas['KvRow'], 'value'> & { value: T }

/** The result of `get`. `null` is a value, so test `found`. */
export type KvGetResult<T = unknown> =
  ({ found: true } & KvRow<T>) | { found: false; value?: undefined; version?: number }

/** The result of a write. A loss has `applied: false`, a `reason` and the current value and version. */
export type KvWriteResult = Schemas['KvResult'] & {
  applied: boolean
  /** For `once` and `putIfAbsent`: whether this call created the key. */
  won?: boolean
  /** Set when a `required` write lost. */
  precondition?: true
}

/** Options of `getPrefix` and `listAll`. `limit` is the page size. */
export interface PrefixOptions {
  limit?: number
  after?: string
  keysOnly?: boolean
}

/** Keys and values. Losing a conditional write is a result, never an exception. */
export class Kv extends KvWrites<Promise<KvWriteResult>> {
  /** @internal */
  constructor(private readonly transport: Transport) {
    super()
  }

  /** Reads one key. */
  get<T = unknown>(ns: string, key: Name): Promise<KvGetResult<T>> {
    return this.transport.send({ method: 'GET', path: route`/kv/${ns}/${toName(key, 'key')}` })
  }

  /** Reads several keys at one point in time. */
  getMany<T = unknown>(
    ns: string,
    keys: readonly Name[],
  ): Promise<{ rows: KvRow<T>[]; missing: string[] }> {
    return this.#read({ op: 'getMany', ns, keys: keys.map((key) => toName(key, 'key')) })
  }

  /** Reads one page of the keys with a prefix. */
  async getPrefix<T = unknown>(
    ns: string,
    prefix: string,
    options: PrefixOptions = {},
  ): Promise<{ rows: KvRow<T>[]; nextAfter: string | null; truncated: boolean }> {
    rejectUnknown(options, ['limit', 'after', 'keysOnly'], 'kv.getPrefix()')
    return this.#read({ op: 'getPrefix', ns, prefix, ...options })
  }

  /** Iterates over all keys with a prefix, page by page. With `''` it reads the whole namespace from one node, which may lag. */
  async *listAll<T = unknown>(
    ns: string,
    prefix: string,
    options: PrefixOptions = {},
  ): AsyncGenerator<KvRow<T>> {
    rejectUnknown(options, ['limit', 'after', 'keysOnly'], 'kv.listAll()')
    for (let after = options.after; ;) {
      const page = await (prefix === ''
        ? this.#browse<T>(ns, { ...options, after })
        : this.getPrefix<T>(ns, prefix, { ...options, after }))
      yield* page.rows
      if (!page.truncated || page.nextAfter === null) return
      after = page.nextAfter
    }
  }

  /** Creates a marker. `won` is true for exactly one caller. */
  once(ns: string, key: Name, { value = true, ...options }: OnceOptions): Promise<KvWriteResult> {
    return this.putIfAbsent(ns, key, value, options)
  }

  override putIfAbsent(
    ...args: Parameters<KvWrites<unknown>['putIfAbsent']>
  ): Promise<KvWriteResult> {
    return super.putIfAbsent(...args).then((result) => ({ ...result, won: result.applied }))
  }

  protected async submit(operation: string): Promise<KvWriteResult> {
    const response = await this.transport.writeOnce<Operations['kv']['response']>({
      method: 'POST',
      path: route`/kv`,
      expects: 'results',
      body: `{"operations":[${operation}]}`,
    })
    if (response.ok !== false) return response.results[0] as KvWriteResult
    const { kvReason, version, value } = response
    return {
      applied: false,
      precondition: true,
      reason: kvReason as KvWriteResult['reason'],
      version,
      value,
    }
  }

  /** `getPrefix` rejects an empty prefix. */
  #browse<T>(
    namespace: string,
    options: PrefixOptions,
  ): Promise<{ rows: KvRow<T>[]; nextAfter: string | null; truncated: boolean }> {
    const body = { namespace, ...options, limit: Math.min(options.limit ?? 1000, 1000) }
    return this.transport.send({ method: 'POST', path: route`/resources/kv/list`, body })
  }

  async #read<T>(operation: object): Promise<T> {
    const { results } = await this.transport.send<{ results: [T] }>({
      method: 'POST',
      path: route`/kv`,
      expects: 'results',
      body: { operations: [operation] },
    })
    return results[0]
  }
}
