/**
 * `items.map(convert)` for hot paths. Once V8 has optimized its caller, `map` returns another kind
 * of array, and every optimized function that receives one is discarded and compiled again.
 */
export function mapPacked<T, R>(items: readonly T[], convert: (item: T, index: number) => R): R[] {
  const results: R[] = []
  for (let index = 0; index < items.length; index++) results.push(convert(items[index]!, index))
  return results
}
