// Calling a generator runs none of its body, so its return must not count as finished work.
import { types } from 'node:util'

/** Takes a function, or its result, because a wrapper hides the kind of a function. */
export const isGenerator = (value: unknown): boolean =>
  typeof value === 'function'
    ? types.isGeneratorFunction(value)
    : typeof value === 'object' && types.isGeneratorObject(value)

export const generatorError = (subject: string): TypeError =>
  new TypeError(`${subject} must not be a generator, because its body would never run`)

export function rejectGenerator(value: unknown, subject: string): void {
  if (isGenerator(value)) throw generatorError(subject)
}
