import { describeError } from '../errors.js'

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

  /** A logger that fails must not fail the work that it reports on. */
  write(level: Level, message: string, fields: object = {}): void {
    isolate(
      () => {
        if (!this.structured) return (this.logger ?? console)[level](`queen: ${message}`)
        if (this.logger) return this.logger[level](fields, message)
        return console.error(JSON.stringify({ time: new Date(), level, message, ...fields }))
      },
      () => console.error(`queen: ${message}`),
    )
  }

  /** Calls an application's callback without waiting for it, and logs its error or rejection. */
  notify(name: string, callback: () => unknown, fields?: object): void {
    isolate(callback, (error) =>
      this.write('error', `${name} threw: ${describeError(error)}`, fields),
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
