import { randomUUIDv7 } from 'node:crypto'
import {
  hasCode,
  HttpError,
  isBelowLevel,
  isForeign,
  isOutcomeUnknown,
  isRejection,
  isTransient,
  isWaitedOut,
  NetworkError,
  QueenError,
  toError,
} from '../errors.js'
import { assertOutsideHandler } from '../handler-scope.js'
import { findProbe, type Probe } from '../probe.js'
import type { QueueDefinition } from '../queue-definition.js'
import { abortable, forwardAbort, sharedController, sleep } from '../support/async.js'
import { decode, encode } from '../support/json.js'
import {
  hideRounded,
  mayHaveLongNumber,
  type OnRounded,
  recordExactValues,
} from '../support/long-fractions.js'
import type { Log } from '../support/log.js'
import { withoutNewTrace } from '../tracing.js'
import { Attempts, newCall, unknownOutcome } from './attempts.js'
import { Connections, type Exchange, type RawResponse, type TlsOptions } from './connections.js'
import {
  type Health,
  healthOf,
  isEarlyRefusal,
  oneAddressPollMillis,
  repeatsUnfenced,
  repeatWindowMillis,
  stallLimitMillis,
} from './failover.js'
import {
  belowLevel,
  healthPath,
  LevelCheck,
  type LevelFailure,
  levelIn,
  requiredLevel,
} from './level.js'
import { isTimeout, reactionTo, unsent, waitForLevel } from './observation.js'
import { type Query, withQuery } from './path.js'
import { retryDelay, type RetryPolicy } from './retry.js'
import { Router, type RouterSettings } from './router.js'
import { SilenceWatch } from './silence-watch.js'
import { type BearerToken, variesByCaller } from './token.js'

/** Plain data, so that it can be sent to the lease keeper's thread. */
export interface TransportSettings extends RouterSettings {
  timeoutMillis: number
  retry: RetryPolicy
  headers: Record<string, string>
  hostHeader?: string
  tls?: TlsOptions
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
  /** A member of the broker's response, or `array`. A success without it is not the broker's. */
  expects?: string
  /** By default, reading a payload or value with a rounded fraction throws. */
  onRounded?: OnRounded
  /** Receives the body of a successful response as it was sent. */
  onText?: (text: string) => void
  /** Belongs to no trace, whatever span is active. */
  untraced?: boolean
  /** Called after each failed attempt that will be repeated. */
  onRetry?: (error: Error) => void
  /** For a named long poll: it is repeated at a new leader. */
  followsLeader?: boolean
  /** A repeat could apply it again, so it waits at a silent node until its timeout. See `mayRepeat`. */
  unrepeatable?: boolean
  /** For a request with idempotency keys or a pop name, or one that continues an earlier call. */
  attempts?: Attempts
  /** The definitions through which it writes or pops. A missing queue is created as defined. */
  queues?: readonly QueueDefinition[]
}

/** Sends a request that has `queues`. `send` takes the value of the header `Queen-Require-Queues`. */
export interface QueueGuard {
  guard<T>(request: Request, send: (required?: string) => Promise<T>): Promise<T>
}

const levelHeader = String(requiredLevel)
const probeTimeoutMillis = 2000
const secondProbeMillis = 500
const movedToLeader = Symbol('moved to the leader')

/** Sends requests with authentication, retries and failover. */
export class Transport {
  readonly level = new LevelCheck()
  readonly #nodes: Connections[]
  readonly #router: Router
  readonly #silence?: SilenceWatch[]
  readonly #closed = sharedController()
  /** The only URL leads to a cluster, perhaps through a load balancer. */
  #hasOneAddress = false
  /** The token of the latest request. */
  token: string | undefined
  queueGuard?: QueueGuard

  constructor(
    readonly settings: TransportSettings,
    private readonly bearerToken: BearerToken | undefined,
    readonly log: Log,
  ) {
    this.#nodes = settings.urls.map(
      (url) => new Connections(url, settings.tls, settings.hostHeader),
    )
    this.#router = new Router(
      settings,
      async (node) => (await this.#health(node)) === 'healthy',
      () =>
        log.warnOnce(
          "one of several URLs has reached different nodes; if it is a load balancer, a request to a frozen node waits for its timeout, so give either the nodes' URLs or a single load balancer's",
        ),
    )
    if (settings.failover && this.#nodes.length > 1)
      this.#silence = this.#nodes.map(
        (connections, node) =>
          new SilenceWatch({
            isSilent: () => this.#isSilent(node),
            failRequests: () => connections.expireRequests(),
          }),
      )
  }

  get probe(): Probe | undefined {
    return findProbe(this.#nodes[0]!.origin)
  }

  /** How long the pop of a worker or consumer may wait. */
  get maxPollMillis(): number {
    return this.#hasOneAddress ? oneAddressPollMillis : Infinity
  }

  /** If true, callers may share a request or its result only after their tokens have been compared. */
  get tokenVariesByCaller(): boolean {
    return variesByCaller(this.bearerToken)
  }

  /** Ends after the request timeout, even if the token function never returns. */
  async resolveToken(refresh: boolean, signal?: AbortSignal): Promise<string | undefined> {
    const source = this.bearerToken
    try {
      const token = typeof source === 'function' ? source({ refresh }) : source
      if (typeof token !== 'object') return (this.token = token)
      const timeout = new AbortController()
      const timer = setTimeout(
        () => timeout.abort(new Error('it timed out')),
        this.settings.timeoutMillis,
      )
      try {
        return (this.token = await abortable(token, timeout.signal, signal, this.#closed.signal))
      } finally {
        clearTimeout(timer)
      }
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
    if (request.method === 'GET') return this.send({ unrepeatable: true, ...request }) // a pop
    const attempts = newCall()
    try {
      return await this.send({ unrepeatable: true, attempts, ...request })
    } catch (error) {
      if (error instanceof HttpError && isEarlyRefusal(error.status) && !isForeign(error))
        attempts.assertKnown(error.status, error, error)
      throw errorAfter(attempts, error)
    }
  }

  /** Like `write`, for a replay of dead letters. Under one key, its attempts replay nothing twice. */
  replay<T>(request: Request): Promise<T> {
    return this.write({ ...request, headers: { 'idempotency-key': randomUUIDv7() } })
  }

  /** Like `write`, under an idempotency key. */
  async writeOnce<T>(request: Request): Promise<T> {
    assertOutsideHandler()
    return this.sendOnce(request)
  }

  /**
   * Like `sendKeyed` under a new key. It reports no rejection while an earlier attempt may apply.
   * When an outage has used up the retries, `resend` decides whether they start again.
   */
  async sendOnce<T>(request: Request, resend?: (error: Error) => Promise<boolean>): Promise<T> {
    const attempts = new Attempts(repeatWindowMillis)
    const key = randomUUIDv7()
    for (;;) {
      try {
        const result = await this.sendKeyed<T>(request, key, attempts)
        attempts.assertKnown(200, result ?? {})
        return result
      } catch (error) {
        const isOutage = isWaitedOut(error) && !isOutcomeUnknown(error)
        if (isOutage && (await resend?.(toError(error)))) continue
        if (error instanceof HttpError && !reactionTo(error)?.inDoubt)
          attempts.assertKnown(error.status, error, error)
        throw errorAfter(attempts, error)
      }
    }
  }

  /** Like `send`, under an idempotency key. */
  sendKeyed<T>(request: Request, key: string, attempts: Attempts): Promise<T> {
    return this.send({ ...request, headers: { 'idempotency-key': key }, attempts })
  }

  /** Resolves with the decoded body, which is undefined for a 204. Every attempt sends the same bytes. */
  send<T>(request: Request): Promise<T> {
    return request.queues && this.queueGuard
      ? this.queueGuard.guard(request, (required) => this.#failOver<T>(request, required))
      : this.#failOver(request)
  }

  async #failOver<T>(request: Request, requiredQueues?: string): Promise<T> {
    if (!request.attempts && request.method !== 'GET') request = { ...request, attempts: newCall() }
    const { failover } = this.settings
    const body = typeof request.body === 'object' ? encode(request.body) : request.body
    const counts = { throttled: 0, failed: 0, stalled: 0 }
    // By node: when its `Retry-After` ends.
    const notBefore: number[] = []
    const { balancer } = this.#router
    const failedInRound = new Set<number>()
    let sawElection = false
    let node: number | undefined
    for (let refresh = false; ;) {
      this.assertOpen()
      request.attempts?.begin()
      const sentAt = performance.now()
      this.#router.probeFailedNodes(sentAt)
      const stallLimit = this.#stallLimit(request, body, counts.stalled)
      try {
        const token = await this.resolveToken(refresh, request.signal)
        node ??= this.#router.first(this.#callerOf(token), request.affinity)
        if (!this.level.isConfirmed && request.path !== healthPath) {
          const target: number = node
          const read = () => this.#readLevel(target, request, token)
          const failure = await this.level.confirm(read, request.signal)
          node = failure?.node ?? node
          if (failure) throw failure.error
        }
        const result = await this.#attempt(node, request, body, token, requiredQueues, stallLimit)
        if (result === movedToLeader) {
          request.attempts?.abandon(sentAt)
          node = undefined
          refresh = false
          continue
        }
        balancer.markUp(node)
        return result as T
      } catch (error) {
        const policy = request.retry ?? this.settings.retry
        const reaction =
          policy.waitsForLevel && isBelowLevel(error) ? waitForLevel : reactionTo(error)
        if (reaction?.inDoubt) request.attempts?.abandon(sentAt)
        request.signal?.throwIfAborted()
        const response = error instanceof HttpError ? error : undefined
        refresh = response?.status === 401 && !refresh && typeof this.bearerToken === 'function'
        if (refresh) continue
        if (!reaction || reaction.action === 'report') throw error
        if (request.rejectWhenFull && hasCode(error, 'queue_full')) throw error
        if (stallLimit && isTimeout(error)) {
          counts.stalled++
          this.#nodes[0]!.closeIdle()
          request.onRetry?.(toError(error))
          continue
        }
        const moves = failover && reaction.action === 'move'
        const now = performance.now()
        node ??= balancer.first(request.affinity)
        notBefore[node] = now + (response?.retryAfterSeconds ?? 0) * 1000
        if (moves) {
          if (reaction.avoidsNode) balancer.markDown(node, now)
          if (failedInRound.add(node).size === this.#nodes.length) failedInRound.clear()
          node = balancer.after(node, failedInRound)
        }
        sawElection ||= reaction.budget === 'election'
        // The second round stays, however the other nodes fail.
        const budget = sawElection && reaction.budget === 'outage' ? 'election' : reaction.budget
        const count = budget === 'capacity' ? ++counts.throttled : ++counts.failed
        const retryAfterSeconds = Math.max(0, (notBefore[node] ?? 0) - now) / 1000
        const failure = { budget, count, retryAfterSeconds }
        const delay = retryDelay(policy, failure, moves ? this.#nodes.length : 1, Math.random())
        if (delay === undefined) throw error
        if (reaction.inDoubt && !mayRepeat(request, error))
          throw unknownOutcome(`it cannot be repeated safely (${toError(error).message})`, error)
        request.onRetry?.(toError(error))
        await this.#pause(delay, request.signal)
      }
    }
  }

  /** A failure counts as an attempt of `request` that was not sent. */
  async #readLevel(
    node: number,
    { timeoutMillis = this.settings.timeoutMillis, signal }: Request,
    token: string | undefined,
  ): Promise<LevelFailure | undefined> {
    try {
      signal?.throwIfAborted()
      this.assertOpen()
      const headers = this.#headers(token)
      const exchange = { method: 'GET', path: healthPath, headers, timeoutMillis, signal }
      const response = await this.#exchange(node, exchange, true)
      const level = levelIn(response.text)
      if (level !== undefined && level >= requiredLevel) return undefined
      if (level !== undefined && response.status === 200) throw belowLevel(level)
      // A node that is starting has not applied the entry that sets the level.
      if (response.status >= 300) parseResponse(response, { method: 'GET' })
      throw toHttpError(response, { error: `${healthPath} reports no format level` })
    } catch (cause) {
      const error = toLevelError(cause)
      unsent.add(toError(error))
      return { node, error, isPrivate: Boolean(signal?.aborted) || isRejection(error, 401, 403) }
    }
  }

  /** The shortened timeout of the next attempt, if it has one. */
  #stallLimit(request: Request, body: string | undefined, stalls: number): number | undefined {
    if (!this.#hasOneAddress || request.unrepeatable) return undefined
    const limit = stallLimitMillis(request.path, body?.length ?? 0, stalls) ?? Infinity
    return limit < (request.timeoutMillis ?? this.settings.timeoutMillis) ? limit : undefined
  }

  #callerOf(token: string | undefined): string {
    return (this.tokenVariesByCaller && token) || ''
  }

  /** A node that refuses connections is not silent: it may still be finishing its requests. */
  async #isSilent(node: number): Promise<boolean> {
    if ((await this.#health(node)) !== 'silent') return false
    for (const other of this.#nodes.keys())
      if (other !== node && (await this.#health(other)) === 'healthy')
        // The first probe also times out if this process stalls before it reads the response.
        return (await this.#health(node, secondProbeMillis)) === 'silent'
    return false
  }

  async #health(node: number, timeoutMillis = probeTimeoutMillis): Promise<Health> {
    try {
      this.assertOpen()
      const exchange = {
        method: 'GET',
        path: healthPath,
        headers: this.#headers(this.token),
        timeoutMillis: Math.min(this.settings.timeoutMillis, timeoutMillis),
        background: true,
      }
      const response = await withoutNewTrace(() => this.#nodes[node]!.send(exchange), true)
      parseResponse(response, { method: 'GET', expects: 'status' })
      return healthOf(false, response.status, true)
    } catch (error) {
      return error instanceof HttpError
        ? healthOf(false, error.status, !isForeign(error))
        : healthOf(isTimeout(error), 0, false)
    }
  }

  #headers(token: string | undefined, own?: Record<string, string>): Record<string, string> {
    const headers = Object.assign({}, this.settings.headers, own)
    headers['queen-level'] = levelHeader
    if (token !== undefined) headers.authorization = `Bearer ${token}`
    if (this.settings.hostHeader) headers.host = this.settings.hostHeader
    return headers
  }

  /** Ends early if the request is aborted or the client is closed. */
  async #pause(millis: number, signal: AbortSignal | undefined): Promise<void> {
    const wake = new AbortController()
    const links = [signal, this.#closed.signal].map((source) => forwardAbort(source, wake))
    await sleep(millis, wake.signal)
    for (const unlink of links) unlink()
  }

  async #exchange(node: number, exchange: Exchange, untraced?: boolean): Promise<RawResponse> {
    let response: RawResponse | undefined
    this.#silence?.[node]!.begin()
    try {
      return (response = await withoutNewTrace(() => this.#nodes[node]!.send(exchange), untraced))
    } finally {
      this.#silence?.[node]!.end(response !== undefined)
    }
  }

  async #attempt(
    node: number,
    request: Request,
    body: string | undefined,
    token: string | undefined,
    requiredQueues: string | undefined,
    timeoutMillis = request.timeoutMillis ?? this.settings.timeoutMillis,
  ): Promise<unknown> {
    request.signal?.throwIfAborted()
    this.assertOpen()
    const headers = this.#headers(token, request.headers)
    if (body !== undefined) headers['content-type'] = 'application/json'
    if (request.attempts) headers['queen-attempt'] = request.attempts.header
    if (requiredQueues) headers['queen-require-queues'] = requiredQueues
    const router = this.#router
    const caller = this.#callerOf(token)
    const waiting =
      request.followsLeader && router.followsLeader
        ? { node, caller, moved: new AbortController() }
        : undefined
    const exchange = {
      method: request.method,
      path: withQuery(request.path, request.query),
      headers,
      body,
      timeoutMillis: timeoutMillis + (request.waitMillis ?? 0),
      signal: request.signal,
      drainOnAbort: request.drainOnAbort,
      unrepeatable: request.unrepeatable,
      superseded: waiting?.moved.signal,
    }
    let response: RawResponse
    try {
      if (waiting) router.waitingPops.add(waiting)
      response = await this.#exchange(node, exchange, request.untraced)
    } catch (error) {
      if (waiting?.moved.signal.aborted) return movedToLeader
      throw error
    } finally {
      if (waiting) router.waitingPops.delete(waiting)
    }
    if (this.#nodes.length === 1 && response.headers['queen-node'])
      this.#hasOneAddress = this.settings.failover
    if (request.attempts) request.attempts.isFinal = response.headers['queen-final'] === 'true'
    router.observe(node, caller, response)
    if (this.probe?.dropsResponse(withQuery(request.path, request.query)))
      throw new NetworkError('response dropped by the test', 'ECONNRESET')
    const result = parseResponse(response, request)
    request.onText?.(response.text)
    for (const warning of result?.warnings ?? [])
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

/** A repeat that was never sent says nothing about the earlier attempts. */
function errorAfter(attempts: Attempts, error: unknown): unknown {
  return attempts.inDoubt && error instanceof NetworkError && !reactionTo(error)?.inDoubt
    ? unknownOutcome(`its repeat could not be sent (${error.message})`, error)
    : error
}

function mayRepeat({ unrepeatable, method, path }: Request, error: unknown): boolean {
  if (!unrepeatable) return true
  if (!(error instanceof HttpError)) return repeatsUnfenced(method, path)
  return repeatsUnfenced(method, path, error.status, isForeign(error) ? '' : error.code)
}

const hasShape = (body: object, expects: string | undefined): boolean =>
  expects === undefined || (expects === 'array' ? Array.isArray(body) : expects in body)

/** Throws for an error status, and for a success whose body cannot be the broker's. */
function parseResponse(
  response: RawResponse,
  { method, expects, onRounded = hideRounded }: Pick<Request, 'method' | 'expects' | 'onRounded'>,
): { warnings?: unknown[] } | undefined {
  // An empty pop has no body.
  if (response.status === 204 && (method === 'GET' || !expects)) return undefined
  const succeeded = response.status < 300
  const mayRound = succeeded && mayHaveLongNumber(response.text)
  let body: unknown
  try {
    body = mayRound ? decode(response.text) : JSON.parse(response.text)
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
  }
  if (typeof body !== 'object' || body === null || (succeeded && !hasShape(body, expects)))
    // A proxy's page: its text is the best description.
    throw toHttpError(response, { error: response.text.slice(0, 200) })
  if (!succeeded) throw toHttpError(response, body)
  if (mayRound) recordExactValues(response.text, body, onRounded)
  return body
}

/**
 * A caller would take a rejection of the health route, such as `not_found`, for the result of its
 * own request. The node therefore counts as unavailable, unless it has refused the token.
 */
function toLevelError(cause: unknown): unknown {
  if (!(cause instanceof HttpError)) return cause
  if (isTransient(cause)) {
    if (!isForeign(cause) || cause.status < 300) return cause
    const detail = cause.result.error ?? cause.reason ?? 'no details'
    const error = `${healthPath} reports no format level: ${detail}`
    return new HttpError(cause.status, { error }, cause.retryAfterSeconds)
  }
  if (cause.status === 401 || cause.status === 403) return cause
  const text = `${healthPath} reports no format level: ${cause.message}`
  return new NetworkError(text, 'NETWORK', { cause })
}

function toHttpError({ status, headers }: RawResponse, body: object): HttpError {
  const retryAfter = Number(headers['retry-after'])
  return new HttpError(status, body, retryAfter >= 0 ? retryAfter : undefined)
}
