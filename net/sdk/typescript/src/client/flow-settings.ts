import type { Operations } from '../generated/openapi.js'
import { type Duration, toMillis } from '../support/duration.js'

type FlowPolicy = Operations['setFlow']['body']
type Rate = NonNullable<FlowPolicy['rate']> & { per?: Duration }
type WithRate<Limits> = Omit<NonNullable<Limits>, 'rate'> & { rate?: Rate | null }

/** A flow policy in which a rate may have `per: '1m'` instead of `perMs`. */
export type FlowSettings = WithRate<Omit<FlowPolicy, 'perKey' | 'keys'>> & {
  perKey?: WithRate<FlowPolicy['perKey']> | null
  keys?: Record<string, WithRate<NonNullable<FlowPolicy['keys']>[string]>> | null
}

function convertRate(limits: { rate?: Rate | null } | null | undefined): object | null | undefined {
  if (limits?.rate?.per === undefined) return limits
  const { per, ...rate } = limits.rate
  if (typeof rate.perMs === 'number') throw new TypeError('a rate takes per or perMs, not both')
  return { ...limits, rate: { ...rate, perMs: toMillis(per, 'per') } }
}

/** The policy as the API spells it. */
export function toFlowBody(settings: FlowSettings): object {
  const { perKey, keys } = settings
  return {
    ...convertRate(settings),
    perKey: convertRate(perKey),
    keys:
      keys &&
      Object.fromEntries(Object.entries(keys).map(([name, key]) => [name, convertRate(key)])),
  }
}
