const maxResults = 256

/** Caches a pure function of a name, of which most programs have few. */
export function memoize<T>(compute: (name: string) => T): (name: string) => T {
  const results = new Map<string, T>()
  return (name) => {
    let result = results.get(name)
    if (result !== undefined) return result
    if (results.size >= maxResults) results.clear()
    results.set(name, (result = compute(name)))
    return result
  }
}
