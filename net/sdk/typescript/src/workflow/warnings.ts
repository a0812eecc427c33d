// A refusal would block an open run, or repeat a function that has already had its effect.

const emitted = new Set<string>()

function warnOnce(code: string, text: string): void {
  if (emitted.has(text)) return
  emitted.add(text)
  process.emitWarning(text, { code })
}

export const warnOfRounding = (): void =>
  warnOnce(
    'QUEEN_ROUNDED_NUMBER',
    "a workflow's value has a fraction with more digits than a number holds, so the code sees a rounded value; send such values as strings",
  )

/** A function may return a `Response` that the workflow never reads. */
export const warnOfEmptyResult = (className: string): void =>
  warnOnce(
    'QUEEN_EMPTY_OBJECT',
    `a workflow's function returned an instance of ${className}, which is stored as {}; return a plain object, or nothing`,
  )
