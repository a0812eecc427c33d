// Translates the SDK's errors for the failover policy.
import { HttpError, isForeign, NetworkError } from '../errors.js'
import { type Reaction, reactTo } from './failover.js'

/** The errors of attempts that ended before their request was sent. */
export const unsent = new WeakSet<Error>()

/** Undefined for an error that is not the failure of an attempt. */
export function reactionTo(error: unknown): Reaction | undefined {
  if (error instanceof HttpError) {
    const code = isForeign(error) ? '' : error.code
    const reaction = reactTo({ ending: 'response', status: error.status, code })
    return unsent.has(error) ? { ...reaction, inDoubt: false } : reaction
  }
  if (!(error instanceof NetworkError)) return undefined
  // A missing token says nothing about the node.
  if (error.code === 'TOKEN_UNAVAILABLE')
    return { ...reactTo({ ending: 'not_sent', status: 0, code: '' }), avoidsNode: false }
  return reactTo({ ending: unsent.has(error) ? 'not_sent' : 'lost', status: 0, code: '' })
}

/** Every node has the same level, so a request that waits for it stays at its node. */
export const waitForLevel: Reaction = {
  action: 'wait',
  budget: 'outage',
  avoidsNode: false,
  inDoubt: false,
}

export const isTimeout = (error: unknown): boolean =>
  error instanceof NetworkError && error.code === 'ETIMEDOUT'
