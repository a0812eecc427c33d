// The failover policy, as pure functions. Every SDK passes tests/conformance/golden/failover.json.

/** How an attempt failed. `code` is empty unless the broker itself responded. */
export interface Observation {
  ending: 'not_sent' | 'lost' | 'response'
  status: number
  code: string
}

export interface Reaction {
  /** `wait` repeats the request at the same node, and `move` at the next one. */
  action: 'report' | 'wait' | 'move'
  /** The limit that the attempt counts against. Every node fails in an `election`, so it allows a second round. */
  budget: 'none' | 'outage' | 'election' | 'capacity'
  /** The node gets no new requests until it passes a probe. */
  avoidsNode: boolean
  /** The attempt may have taken effect, or may still do so. */
  inDoubt: boolean
}

export function reactTo({ ending, status, code }: Observation): Reaction {
  const move = { action: 'move', budget: 'outage', avoidsNode: true, inDoubt: true } as const
  const stay = { avoidsNode: false, inDoubt: false }
  if (ending !== 'response') return { ...move, inDoubt: ending === 'lost' }
  if (status === 429 && code === 'overloaded')
    return { ...move, budget: 'capacity', inDoubt: false }
  if (status === 429) return { ...stay, action: 'wait', budget: 'capacity', inDoubt: !code }
  if (status === 503) return { ...move, budget: 'election', inDoubt: code !== 'keys_unavailable' }
  // A full node still serves pops and acks, and a full leader is about to hand over.
  if (status === 507 && code) return { ...stay, action: 'move', budget: 'election' }
  if (status === 408 && code) return { ...move, inDoubt: false }
  if (status === 413 || (code && status < 500)) return { ...stay, action: 'report', budget: 'none' }
  return move
}

/** An `unhealthy` node keeps its open requests, which it may still finish. A `silent` one loses them. */
export type Health = 'healthy' | 'unhealthy' | 'silent'

/** Judges a probe of `/health`. The status is 0 without a response. */
export function healthOf(timedOut: boolean, status: number, fromBroker: boolean): Health {
  // A node whose disk has stalled responds to probes, but to little else.
  if (timedOut || status === 503) return 'silent'
  // A token that may not read the route still shows that the node responds.
  return fromBroker && [200, 401, 403].includes(status) ? 'healthy' : 'unhealthy'
}

const promptRoute = /^\/api\/v1\/(push|pop|ack|steps|transaction|lease|(kv|timers|locks)$)/

/**
 * With one address for a cluster, no probe can choose its node. A request that should be prompt
 * is therefore repeated on a new connection after this time. `stalls` counts such repeats so far.
 */
export const stallLimitMillis = (
  target: string,
  bodyBytes: number,
  stalls: number,
): number | undefined =>
  stalls < 2 && bodyBytes <= 256 * 1024 && promptRoute.test(target) ? 4000 << stalls : undefined

/** With one address for a cluster, only the end of a long poll shows that its node is alive. */
export const oneAddressPollMillis = 5000

/** A call repeats a keyed write for this long. The broker may hold a repeat for one more minute. */
export const repeatWindowMillis = 540_000

/** These only set a value, or are bulk replays under a key. */
const repeatableRoutes = [
  /^PUT /,
  /^POST \/api\/v1\/(configure|dlq\/replay|jobs\/[^/]+\/retry)$/,
  /^\w+ \/api\/v1\/consumer-groups\/[^/]+\/queues\/[^/]+\/(pause|flow)$/,
]

/**
 * Whether an unfenced write is repeated after an attempt that may have applied. Only the broker's
 * own response has a `code`. After `timeout`, its attempt may still run.
 */
export function repeatsUnfenced(method: string, path: string, status = 0, code = ''): boolean {
  const route = `${method} ${path}`
  if (status === 429 || code === 'shutting_down') return true
  if (repeatableRoutes.some((pattern) => pattern.test(route))) return true
  return code !== '' && code !== 'timeout'
}

/** The leader has not run such an attempt, so it says nothing about the earlier ones. */
export const isEarlyRefusal = (status: number): boolean =>
  [401, 403, 408, 429, 507].includes(status)

/** The members of a response that tell whether it wrote something. */
export interface WriteResponse {
  code?: string
  success?: boolean
  ok?: boolean
  results?: { applied?: boolean }[]
}

/**
 * Judges the response to a keyed write whose first attempt in doubt began `doubtMillis` ago.
 * `isFinal` says that it has the header `Queen-Final`.
 */
export function leavesOutcomeUnknown(
  status: number,
  { success, ok, results = [] }: WriteResponse,
  isFinal: boolean,
  doubtMillis: number,
): boolean {
  // The broker may forget a stored result after ten minutes.
  if (doubtMillis >= 600_000) return true
  if (isFinal) return false
  // A 400 rejects every attempt alike.
  if (status >= 300) return status !== 400
  if (success !== undefined) return !success
  const applied = results.map((result) => result.applied)
  return (ok === false || applied.includes(false)) && !applied.includes(true)
}
