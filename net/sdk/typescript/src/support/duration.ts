// The Temporal types are structural, so that applications need no Temporal declarations.

/** A `Temporal.Duration` without weeks, months and years. A day has 24 hours. */
export interface TemporalDuration {
  readonly sign: number
  total(unit: 'milliseconds'): number
  toString(): string
}

/** A `Temporal.Instant` or `Temporal.ZonedDateTime`. */
export interface TemporalTime {
  readonly epochMilliseconds: number
}

/** A number with a unit, such as `'250ms'`, `'30s'`, `'15m'`, `'24h'` or `'1d'`, or a `Temporal.Duration`. */
export type Duration = string | TemporalDuration

export const isTemporalDuration = (value: unknown): value is TemporalDuration =>
  typeof value === 'object' && value !== null && 'total' in value && 'sign' in value

/** Converts a Temporal time to a `Date`, and returns any other value as it is. */
export const fromTemporal = <T>(time: T | TemporalTime): T | Date =>
  typeof time === 'object' && time !== null && 'epochMilliseconds' in time
    ? new Date(time.epochMilliseconds)
    : time

function temporalMillis(duration: TemporalDuration, option: string): number {
  if (duration.sign < 0) throw new RangeError(`${option} must not be negative`)
  try {
    return Math.round(duration.total('milliseconds'))
  } catch (cause) {
    throw new RangeError(`${option} must not have weeks, months or years; use days`, { cause })
  }
}

const unitMillis: Record<string, number> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
}

/** Handlers pass the same few durations for every message. */
const parsed = new Map<string, number>()
const maxParsed = 100

/** Converts a duration to whole milliseconds. `option` names it in the error. */
export function toMillis(duration: Duration, option: string): number {
  if (isTemporalDuration(duration)) return temporalMillis(duration, option)
  const known = parsed.get(duration)
  if (known !== undefined) return known
  const match = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(duration)
  if (!match) {
    throw new TypeError(
      `${option} must be a duration such as '250ms', '30s' or '24h', not ${JSON.stringify(duration)}`,
    )
  }
  const millis = Math.round(Number(match[1]) * unitMillis[match[2]!]!)
  if (parsed.size === maxParsed) parsed.clear()
  parsed.set(duration, millis)
  return millis
}

/** Rounds up, so that nothing expires earlier than requested. */
export const toSeconds = (duration: Duration, option: string): number =>
  Math.ceil(toMillis(duration, option) / 1000)

/** Like `toMillis`, for a delay that must fit a Node timer. */
export function toTimerMillis(duration: Duration, option: string): number {
  const millis = toMillis(duration, option)
  if (millis > 24 * 86_400_000) throw new RangeError(`${option} must be at most '24d'`)
  return millis
}
