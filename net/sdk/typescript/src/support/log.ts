import { describeError, RetryAfter } from '../errors.js'
import { stackFrames } from './stack.js'
import { escapeControls } from './text.js'

type Level = 'warn' | 'error'

/** Receives `(message)`, or `(fields, message)` with `structuredLogs`. `console` and pino fit. */
export interface Logger {
  warn(first: unknown, message?: string): void
  error(first: unknown, message?: string): void
}

const maxRemembered = 1000

function isolate(callback: () => unknown, onError: (error: unknown) => void): void {
  try {
    const result = callback()
    if (result) Promise.resolve(result).catch(onError)
  } catch (error) {
    onError(error)
  }
}

export class Log {
  readonly #seen = new Set<string>()

  constructor(
    private readonly logger: Logger | undefined,
    private readonly structured: boolean,
  ) {}

  /**
   * The stack of `error` follows the text, or is the field `stack` beside `err`. A logger that fails
   * must not fail the work that it reports on.
   */
  write(level: Level, text: string, fields: object = {}, error?: unknown): void {
    const message = escapeControls(text)
    isolate(
      () => {
        const stack = (error instanceof RetryAfter ? '' : stackFrames(error)) || undefined
        if (!this.structured)
          return (this.logger ?? console)[level](`queen: ${message}${stack ? `\n${stack}` : ''}`)
        if (this.logger)
          return this.logger[level](stack ? { ...fields, err: error, stack } : fields, message)
        return console.error(JSON.stringify({ time: new Date(), level, message, stack, ...fields }))
      },
      () => console.error(`queen: ${message}`),
    )
  }

  /** Calls an application's callback without waiting for it, and logs its error or rejection. */
  notify(name: string, callback: () => unknown, fields?: object): void {
    isolate(callback, (error) =>
      this.write('error', `${name} threw: ${describeError(error)}`, fields, error),
    )
  }

  /** For warnings that every request would repeat. */
  warnOnce(message: string): void {
    if (this.#seen.has(message)) return
    if (this.#seen.size >= maxRemembered) this.#seen.clear()
    this.#seen.add(message)
    this.write('warn', message)
  }
}
