import { hasCode, HttpError, isTransient, NetworkError, QueenError, toError } from '../errors.js'
import { assertOutsideHandler } from '../handler-scope.js'
import { type Probe, probes } from '../probe.js'
import { forwardAbort, sharedController, sleep } from '../support/async.js'
import { decode, encode } from '../support/json.js'
import type { Log } from '../support/log.js'
import { uuidV7 } from '../support/uuid.js'
import { Balancer, type Strategy } from './balancer.js'
import { Connections, type RawResponse, type TlsOptions } from './connections.js'
import { type Query, withQuery } from './path.js'
import { retryDelay, type RetryPolicy } from './retry.js'

/** A token, or a function that is called before each request. `refresh` is true after a 401. */
export type BearerToken = string | ((context: { refresh: boolean }) => string | Promise<string>)

/** Plain data, so that it can be sent to the lease keeper's thread. */
export interface TransportSettings {
  urls: string[]
  timeoutMillis: number
  retry: RetryPolicy
  strategy: Strategy
  failover: boolean
  healthRetryAfterMillis: number
  headers: Record<string, string>
  hostHeader?: string
  tls?: TlsOptions
  bigints: boolean
}

export interface Request {
  method: 'GET' | 'POST' | 'PUT' | 'DELETE'
  path: string
  query?: Query
  /** A value to encode, or JSON text. */
  body?: object | string
  headers?: Record<string, string>
  affinity?: string
  /** How long the broker may hold the request, in addition to the timeout. */
  waitMillis?: number
  timeoutMillis?: number
  signal?: AbortSignal
  drainOnAbort?: boolean
  retry?: RetryPolicy
  /** Throws `queue_full` at once, for a caller that does its own waiting. */
  rejectWhenFull?: boolean
  bigints?: boolean
  /** Called after each failed attempt that will be repeated. */
  onRetry?: (error: Error) => void
}

/** Sends requests with authentication, retries and failover. */
export class Transport {
  readonly #nodes: Connections[]
  readonly #balancer: Balancer
  readonly #closed = sharedController()
  /** The token of the latest request. */
  token: string | undefined

  constructor(
    readonly settings: TransportSettings,
    private readonly bearerToken: BearerToken | undefined,
    readonly log: Log,
  ) {
    const { urls, strategy, healthRetryAfterMillis } = settings
    this.#nodes = urls.map((url) => new Connections(url, settings.tls, settings.hostHeader))
    this.#balancer = new Balancer(
      urls.length,
      strategy,
      healthRetryAfterMillis,
      Math.floor(Math.random() * urls.length),
    )
  }

  get probe(): Probe | undefined {
    return probes.get(this.#nodes[0]!.origin)
  }

  async resolveToken(refresh: boolean): Promise<string | undefined> {
    const source = this.bearerToken
    try {
      return (this.token = typeof source === 'function' ? await source({ refresh }) : source)
    } catch (cause) {
      // An identity provider's outage is retried like the broker's.
      throw new NetworkError(`bearerToken failed: ${toError(cause).message}`, 'TOKEN_UNAVAILABLE', {
        cause,
      })
    }
  }

  /** Sends a request on behalf of application code that changes the broker's state. */
  async write<T>(request: Request): Promise<T> {
    assertOutsideHandler()
    return this.send(request)
  }

  /** Like `write`, under an idempotency key if the cluster's format level has them. */
  async writeOnce<T>(request: Request): Promise<T> {
    try {
      return await this.write({ ...request, headers: { 'idempotency-key': uuidV7() } })
    } catch (error) {
      if (!hasCode(error, 'cluster_version')) throw error
      return this.write(request)
    }
  }

  /** Resolves with the decoded body, which is undefined for a 204. Every attempt sends the same bytes. */
  async send<T>(request: Request): Promise<T> {
    const { failover } = this.settings
    const body = typeof request.body === 'object' ? encode(request.body) : request.body
    const counts = { throttled: 0, failed: 0 }
    let node = this.#balancer.first(request.affinity, performance.now())
    for (let refresh = false; ;) {
      this.assertOpen()
      try {
        return (await this.#attempt(this.#nodes[node]!, request, body, refresh)) as T
      } catch (error) {
        request.signal?.throwIfAborted()
        const response = error instanceof HttpError ? error : undefined
        refresh = response?.status === 401 && !refresh && typeof this.bearerToken === 'function'
        if (refresh) continue
        if (!isTransient(error)) throw error
        if (request.rejectWhenFull && hasCode(error, 'queue_full')) throw error
        const throttled = response?.status === 429
        const count = throttled ? ++counts.throttled : ++counts.failed
        if (failover && !throttled) node = this.#balancer.failOver(node, performance.now())
        const failure = { throttled, count, retryAfterSeconds: response?.retryAfterSeconds }
        const delay = retryDelay(
          request.retry ?? this.settings.retry,
          failure,
          failover ? this.#nodes.length : 1,
          Math.random(),
        )
        if (delay === undefined) throw error
        request.onRetry?.(toError(error))
        await this.#pause(delay, request.signal)
      }
    }
  }

  /** Ends early if the request is aborted or the client is closed. */
  async #pause(millis: number, signal: AbortSignal | undefined): Promise<void> {
    const wake = new AbortController()
    const links = [signal, this.#closed.signal].map((source) => forwardAbort(source, wake))
    await sleep(millis, wake.signal)
    for (const unlink of links) unlink()
  }

  async #attempt(
    node: Connections,
    request: Request,
    body: string | undefined,
    refresh: boolean,
  ): Promise<unknown> {
    const token = await this.resolveToken(refresh)
    request.signal?.throwIfAborted()
    const headers = { ...this.settings.headers, ...request.headers }
    if (token !== undefined) headers.authorization = `Bearer ${token}`
    if (this.settings.hostHeader) headers.host = this.settings.hostHeader
    if (body !== undefined) headers['content-type'] = 'application/json'
    const response = await node.send({
      method: request.method,
      path: withQuery(request.path, request.query),
      headers,
      body,
      timeoutMillis:
        (request.timeoutMillis ?? this.settings.timeoutMillis) + (request.waitMillis ?? 0),
      signal: request.signal,
      drainOnAbort: request.drainOnAbort,
    })
    if (this.probe?.dropsResponse(request.path))
      throw new NetworkError('response dropped by the test', 'ECONNRESET')
    if (response.status >= 300) throw toHttpError(response)
    const ignored = response.headers['queen-ignored']
    if (ignored)
      this.log.warnOnce(
        `the broker ignored ${String(ignored)} in ${request.method} ${request.path}`,
      )
    if (response.status === 204) return undefined
    const result = decode(response.text, request.bigints ?? this.settings.bigints) as {
      warnings?: unknown[]
    }
    for (const warning of result.warnings ?? [])
      this.log.warnOnce(typeof warning === 'string' ? warning : encode(warning))
    return result
  }

  assertOpen(): void {
    if (this.#closed.signal.aborted) throw new QueenError('the client is closed', 'CLIENT_CLOSED')
  }

  close(): void {
    this.#closed.abort()
    for (const node of this.#nodes) node.close()
  }
}

function toHttpError({ status, headers, text }: RawResponse): HttpError {
  let body: object = { error: text.slice(0, 200) }
  try {
    body = { ...(JSON.parse(text) as object) }
  } catch {
    // A proxy's error page: its text is the best description.
  }
  const retryAfter = Number(headers['retry-after'])
  return new HttpError(status, body, retryAfter >= 0 ? retryAfter : undefined)
}
