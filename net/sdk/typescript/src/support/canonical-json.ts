const double = Buffer.alloc(8)

/** The default order compares UTF-16 units, which other languages do not have. */
const sortByCodePoint = (names: string[]): string[] =>
  names.some((name) => /[\ud800-\udfff]/.test(name))
    ? names.sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
    : names.sort()

/** A text that is the same for equal decoded values, in every SDK. See docs/design/identity.md. */
export function canonicalJson(root: unknown): string {
  let text = ''
  for (const pending = [root]; pending.length > 0;) {
    const value = pending.pop()
    if (typeof value === 'string') text += `s${Buffer.byteLength(value)}:${value}`
    else if (typeof value === 'boolean') text += value ? 't' : 'f'
    else if (typeof value === 'bigint') text += `i${value}:`
    else if (typeof value === 'number') {
      double.writeDoubleBE(value + 0) // -0 becomes 0.
      text += `d${double.toString('hex')}`
    } else if (Array.isArray(value)) {
      text += `a${value.length}:`
      for (let index = value.length - 1; index >= 0; index--) pending.push(value[index])
    } else if (value) {
      const names = sortByCodePoint(Object.keys(value))
      text += `o${names.length}:`
      for (const name of names.reverse())
        pending.push((value as Record<string, unknown>)[name], name)
    } else text += 'n'
  }
  return text
}
