type Level = 'warn' | 'error'

/** Receives `(message)`, or `(fields, message)` with `structuredLogs`. `console` and pino fit. */
export interface Logger {
  warn(first: unknown, message?: string): void
  error(first: unknown, message?: string): void
}

const maxRemembered = 1000

export class Log {
  readonly #seen = new Set<string>()

  constructor(
    private readonly logger: Logger | undefined,
    private readonly structured: boolean,
  ) {}

  write(level: Level, message: string, fields: object = {}): void {
    if (!this.structured) (this.logger ?? console)[level](`queen: ${message}`)
    else if (this.logger) this.logger[level](fields, message)
    else console.error(JSON.stringify({ time: new Date(), level, message, ...fields }))
  }

  /** For warnings that every request would repeat. */
  warnOnce(message: string): void {
    if (this.#seen.has(message)) return
    if (this.#seen.size >= maxRemembered) this.#seen.clear()
    this.#seen.add(message)
    this.write('warn', message)
  }
}
