import type { Strategy } from '../http/balancer.js'
import type { TlsOptions } from '../http/connections.js'
import type { Retry429 } from '../http/retry.js'
import { type BearerToken, tokenFile } from '../http/token.js'
import type { TransportSettings } from '../http/transport.js'
import type { Logger } from '../support/log.js'
import { integerAtLeast, rejectUnknown } from '../support/options.js'

/** Options of `new Queen()`. One of `url` and `urls` is required. */
export interface QueenOptions {
  url?: string
  urls?: readonly string[]
  /** Per attempt. Default 30000. */
  timeoutMillis?: number
  /** Attempts in total after network errors and 5xx responses. Default 3. */
  retryAttempts?: number
  /** The first delay between attempts; it doubles. Default 1000. */
  retryDelayMillis?: number
  /** By default requests go to the leader, and by `affinity` while no URL is known to reach it. */
  loadBalancingStrategy?: Strategy
  /** Whether a failed request moves to the next URL. Default true. */
  enableFailover?: boolean
  /** How often a failed node is probed; it gets no requests until a probe succeeds. Default 5000. */
  healthRetryAfterMillis?: number
  /** Whether SIGTERM and SIGINT stop workers and consumers and flush buffers. Default true. */
  handleSignals?: boolean
  /** Default `{ maxAttempts: 10, baseMs: 500, capMs: 30000 }`. */
  retry429?: Partial<Retry429>
  bearerToken?: BearerToken
  /** The path of a file with the token. It is read again after a 401. */
  bearerTokenFile?: string
  /** Sent with every request. */
  headers?: Record<string, string>
  /** Replaces the `Host` header and the TLS server name. */
  hostHeader?: string
  tls?: TlsOptions
  logger?: Logger
  structuredLogs?: boolean
  /** Has no effect, because an integer outside the safe range is always returned as a `bigint`. */
  bigints?: true
}

const names: (keyof QueenOptions)[] = [
  'url',
  'urls',
  'timeoutMillis',
  'retryAttempts',
  'retryDelayMillis',
  'loadBalancingStrategy',
  'enableFailover',
  'healthRetryAfterMillis',
  'handleSignals',
  'retry429',
  'bearerToken',
  'bearerTokenFile',
  'headers',
  'hostHeader',
  'tls',
  'logger',
  'structuredLogs',
  'bigints',
]

export function toBearerToken({
  bearerToken,
  bearerTokenFile,
}: QueenOptions): BearerToken | undefined {
  if (bearerTokenFile === undefined) return bearerToken
  if (bearerToken !== undefined)
    throw new TypeError('give bearerToken or bearerTokenFile, not both')
  return tokenFile(bearerTokenFile)
}

export function toTransportSettings(options: QueenOptions): TransportSettings {
  rejectUnknown(options, names, 'new Queen()')
  rejectUnknown(options.retry429 ?? {}, ['maxAttempts', 'baseMs', 'capMs'], 'retry429')
  rejectUnknown(options.tls ?? {}, ['ca', 'cert', 'key'], 'tls')
  if ((options.bigints ?? true) !== true)
    throw new TypeError('bigints cannot be turned off; convert a value with Number() to round it')
  const urls = [...(options.url ? [options.url] : []), ...(options.urls ?? [])]
  if (urls.length === 0) throw new TypeError('new Queen() needs the URL of a broker')
  const strategy = options.loadBalancingStrategy ?? undefined
  if (!['affinity', 'session', 'round-robin'].includes(strategy ?? 'affinity')) {
    throw new TypeError(
      `loadBalancingStrategy must be affinity, session or round-robin, not "${strategy}"`,
    )
  }
  const { maxAttempts = 10, baseMs = 500, capMs = 30_000 } = options.retry429 ?? {}
  return {
    urls,
    timeoutMillis: integerAtLeast(1, options.timeoutMillis ?? 30_000, 'timeoutMillis'),
    retry: {
      attempts: integerAtLeast(0, options.retryAttempts ?? 3, 'retryAttempts'),
      baseMillis: integerAtLeast(0, options.retryDelayMillis ?? 1000, 'retryDelayMillis'),
      capMillis: 60_000,
      retry429: { maxAttempts, baseMs, capMs },
    },
    strategy,
    failover: options.enableFailover ?? true,
    healthRetryAfterMillis: options.healthRetryAfterMillis ?? 5000,
    headers: options.headers ?? {},
    hostHeader: options.hostHeader,
    tls: options.tls,
  }
}
