import { propertyOf, textPropertyOf } from './property.js'
import { escapeControls, truncateBytes } from './text.js'

const maxCauses = 8
const maxBytes = 8192

/** The indented frames of an error and its causes. It omits their messages, which may hold user data. */
export function stackFrames(thrown: unknown): string {
  const sections = new Map<Error, string>()
  for (let error = thrown; Error.isError(error); error = propertyOf(error, 'cause')) {
    if (sections.has(error) || sections.size > maxCauses) break
    const messageLines = textPropertyOf(error, 'message').split('\n').length
    const lines = textPropertyOf(error, 'stack').split('\n').slice(messageLines)
    const frames = lines.filter((line) => /^ +at /.test(line))
    sections.set(error, frames.map(escapeControls).join('\n'))
  }
  return truncateBytes([...sections.values()].filter(Boolean).join('\n  caused by:\n'), maxBytes)
}
