const encoder = new TextEncoder()

/** The longest prefix of `text` that has at most `bytes` bytes in UTF-8. */
export const truncateBytes = (text: string, bytes: number): string =>
  text.length * 3 <= bytes
    ? text
    : text.slice(0, encoder.encodeInto(text, new Uint8Array(bytes)).read)
