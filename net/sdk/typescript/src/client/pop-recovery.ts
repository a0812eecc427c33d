import { singleRound } from '../http/retry.js'
import type { Request, Transport } from '../http/transport.js'

const recoveryMillis = 2000

/**
 * The repeat of a named pop that a stop has interrupted. A response that crossed the stop would
 * hold its lease until it expires. A stop does not wait for the end of an outage, so each node
 * gets one short attempt.
 */
export const recoveryOf = (pop: Request, { settings }: Transport): Request => ({
  ...pop,
  query: { ...pop.query, wait: false },
  waitMillis: 0,
  timeoutMillis: recoveryMillis,
  retry: singleRound,
  // This also bounds a token function and a `Retry-After`.
  signal: AbortSignal.timeout(recoveryMillis * settings.urls.length),
  drainOnAbort: false,
  followsLeader: false,
  queues: undefined,
})
