import type { Log } from './log.js'

/** Throws if `options` has a property that is not in `known`. */
export function rejectUnknown(options: object, known: readonly string[], call: string): void {
  for (const name of Object.keys(options)) {
    if (!known.includes(name)) {
      throw new TypeError(
        `unknown option "${name}" in ${call}; the options are ${known.join(', ')}`,
      )
    }
  }
}

/** Throws if a filter is named without a value, because a bulk write would then apply to everything. */
export function rejectEmptyFilters(
  options: object,
  filters: readonly string[],
  call: string,
): void {
  for (const [name, value] of Object.entries(options)) {
    const isEmpty = (value ?? '') === '' || (Array.isArray(value) && value.length === 0)
    if (isEmpty && filters.includes(name))
      throw new TypeError(`the filter "${name}" of ${call} is empty; omit it to select everything`)
  }
}

export function integerAtLeast(minimum: number, value: number, option: string): number {
  if (!Number.isSafeInteger(value) || value < minimum) {
    throw new RangeError(`${option} must be an integer of at least ${minimum}, not ${value}`)
  }
  return value
}

/** Numbers become text, because the broker accepts only strings as names. */
export function toName(value: string | number | bigint, option: string): string {
  if (typeof value === 'string') return value
  if (typeof value === 'bigint' || Number.isFinite(value)) return String(value)
  throw new TypeError(`${option} must be a string or a number, not ${String(value)}`)
}

export const toList = <T>(value: T | readonly T[]): readonly T[] =>
  Array.isArray(value) ? (value as T[]) : [value as T]

/** For filters that may be null or undefined, which selects everything. Warns, or throws with `strict`. */
export function checkOptionalFilters(
  options: { strict?: boolean | null },
  filters: readonly string[],
  call: string,
  log: Log,
): void {
  const entries = Object.entries<unknown>(options)
  const unset = entries.filter(([, value]) => value === undefined || value === null)
  const checked = options.strict ? entries : entries.filter((entry) => !unset.includes(entry))
  rejectEmptyFilters(Object.fromEntries(checked), filters, call)
  for (const [name] of unset)
    if (filters.includes(name))
      log.write(
        'warn',
        `the filter "${name}" of ${call} has no value, so it selects everything; omit it, or pass strict: true to reject such a call`,
      )
}
