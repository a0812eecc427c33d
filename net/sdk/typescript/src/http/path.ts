export type Query = Record<string, string | number | boolean | Date | null | undefined>

/** Template tag for an API path. It percent-encodes every substituted name. */
export const route = (parts: TemplateStringsArray, ...names: (string | number)[]): string =>
  '/api/v1' + parts.reduce((path, part, i) => path + encodeURIComponent(names[i - 1]!) + part)

export function withQuery(path: string, query?: Query): string {
  if (!query) return path
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === undefined || value === null
      ? []
      : `${name}=${encodeURIComponent(value instanceof Date ? value.toISOString() : value)}`,
  )
  return pairs.length > 0 ? `${path}?${pairs.join('&')}` : path
}
