import { isDeepStrictEqual } from 'node:util'

/** A deep copy that keeps prototypes. A part that has no equal copy is shared. */
export function snapshot<T>(value: T, copies = new Map<unknown, unknown>()): T {
  if (typeof value !== 'object' || value === null) return value
  if (copies.has(value)) return copies.get(value) as T
  const copyOf = (part: unknown) => snapshot(part, copies)
  const remember = <Copy>(copy: Copy) => (copies.set(value, copy), copy)
  if (value instanceof Map) {
    const copy = remember(new Map())
    for (const [key, entry] of value) copy.set(copyOf(key), copyOf(entry))
    return equalCopy(value, copy)
  }
  if (value instanceof Set) {
    const copy = remember(new Set())
    for (const entry of value) copy.add(copyOf(entry))
    return equalCopy(value, copy)
  }
  if (value instanceof Date || ArrayBuffer.isView(value))
    return equalCopy(value, structuredClone(value))
  if (!Array.isArray(value) && Object.prototype.toString.call(value) !== '[object Object]')
    return value
  const copy = remember(Array.isArray(value) ? [] : {})
  Object.assign(copy, Object.fromEntries(Object.entries(value).map(([k, v]) => [k, copyOf(v)])))
  return equalCopy(value, copy)
}

function equalCopy<T extends object>(value: T, copy: object): T {
  Object.setPrototypeOf(copy, Object.getPrototypeOf(value) as object | null)
  return isDeepStrictEqual(copy, value) ? (copy as T) : value
}
