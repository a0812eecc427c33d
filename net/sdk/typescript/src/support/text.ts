const encoder = new TextEncoder()

/** The longest prefix of `text` that has at most `bytes` bytes in UTF-8. */
export const truncateBytes = (text: string, bytes: number): string =>
  text.length * 3 <= bytes
    ? text
    : text.slice(0, encoder.encodeInto(text, new Uint8Array(bytes)).read)

/** Keeps names and error texts from forging log lines or controlling a terminal. */
export const escapeControls = (text: string): string =>
  text.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, (character) =>
    character === '\n' ? '\\n' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
