/** A number with a unit: `'250ms'`, `'30s'`, `'15m'`, `'24h'` or `'1d'`. */
export type Duration = string

const unitMillis: Record<string, number> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
}

/** Handlers pass the same few durations for every message. */
const parsed = new Map<Duration, number>()
const maxParsed = 100

/** Converts a duration to whole milliseconds. `option` names it in the error. */
export function toMillis(duration: Duration, option: string): number {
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
