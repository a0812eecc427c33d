/** A property of an application's error, or undefined if its getter throws. */
export function propertyOf(error: unknown, name: string): unknown {
  try {
    return (error as Record<string, unknown>)[name]
  } catch {
    return undefined
  }
}

/** Like `propertyOf`, as text. It is empty if the value is falsy or cannot be converted. */
export function textPropertyOf(error: unknown, name: string): string {
  const value = propertyOf(error, name) as string | number | undefined
  try {
    return value ? String(value) : ''
  } catch {
    return ''
  }
}
