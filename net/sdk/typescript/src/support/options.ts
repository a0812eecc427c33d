/** Throws if `options` has a property that is not in `known`. */
export function rejectUnknown(options: object, known: readonly string[], call: string): void {
  if (typeof options !== 'object' || options === null)
    throw new TypeError(`the options of ${call} must be an object, not ${String(options)}`)
  for (const name of Object.keys(options)) {
    if (!known.includes(name)) {
      throw new TypeError(
        `unknown option "${name}" in ${call}; the options are ${known.join(', ')}`,
      )
    }
  }
}

/** Throws if a program without a type check passes more arguments than `call` reads. */
export function rejectSurplus(count: number, maxCount: number, call: string): void {
  if (count > maxCount)
    throw new TypeError(`${call} takes at most ${maxCount} arguments, but got ${count}`)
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
