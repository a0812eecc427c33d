import { route } from '../http/path.js'
import type { Transport } from '../http/transport.js'
import type { Run } from './run.js'

const maxRuns = 10_000
/** A run that was woken may leave the capacity unused, for example on another worker. */
const nextWakeMillis = 250

/**
 * The runs whose functions wait for this worker's pool. They hold no slot, and get a `continue` when
 * it has capacity. Each also has a timer, so a wake-up may be lost.
 */
export class ParkedRuns {
  /** The message that wakes each run, by its id, oldest first. */
  readonly #messages = new Map<string, object>()
  #sending = 0
  #timer?: NodeJS.Timeout

  constructor(
    private readonly transport: Transport,
    private readonly hasCapacity: (id: string) => boolean,
  ) {}

  get isEmpty(): boolean {
    return this.#messages.size + this.#sending === 0
  }

  add({ id, uid, resources, headers }: Run, traceId: string | undefined): void {
    if (this.#messages.size >= maxRuns) return
    const payload = { type: 'continue', uid }
    this.#messages.set(id, {
      queue: resources.queue.name,
      partition: id,
      traceId,
      headers,
      payload,
    })
  }

  delete(id: string): void {
    this.#messages.delete(id)
  }

  wakeNext(): void {
    if (this.#messages.size === 0) return
    const [id, item] = this.#messages.entries().next().value!
    if (!this.hasCapacity(id)) return
    this.#messages.delete(id)
    this.#sending++
    const onSent = () => this.#sending--
    this.transport
      .send({ method: 'POST', path: route`/push`, body: { items: [item] }, untraced: true })
      .then(onSent, onSent)
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.wakeNext(), nextWakeMillis).unref()
  }

  clear(): void {
    this.#messages.clear()
  }
}
