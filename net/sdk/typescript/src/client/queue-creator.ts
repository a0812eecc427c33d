import { hasCode, isRejection } from '../errors.js'
import { route } from '../http/path.js'
import type { Transport } from '../http/transport.js'
import type { QueueDefinition } from '../queue-definition.js'

const maxRemembered = 10_000

/**
 * Creates a queue as defined before the client's first write to it, which would create it with
 * the default options. An existing queue is never changed.
 */
export class QueueCreator {
  /** By name, and by token if that varies: a creation in progress, or null for a queue that is known to exist. */
  readonly #queues = new Map<string, Promise<void> | null>()

  constructor(private readonly transport: Transport) {}

  /** Returns a promise only if there is something to wait for. */
  ensure(queue: QueueDefinition): Promise<void> | undefined {
    if (!this.transport.tokenVariesByCaller && this.#queues.get(queue.name) === null)
      return undefined
    if (Object.values(queue.options).every((value) => value === undefined)) return undefined
    if (!this.transport.tokenVariesByCaller) return this.#ensure(queue, queue.name)
    // Each tenant has its own queue of this name. The request retries a token function that fails.
    return this.transport.resolveToken(false).then(
      (token) => this.#ensure(queue, `${queue.name}\n${token}`),
      () => this.#create(queue),
    )
  }

  remember(key: string): void {
    if (this.#queues.size >= maxRemembered) this.#queues.clear()
    this.#queues.set(key, null)
  }

  forget(name: string): void {
    for (const key of this.#queues.keys())
      if (key === name || key.startsWith(`${name}\n`)) this.#queues.delete(key)
  }

  #ensure(queue: QueueDefinition, key: string): Promise<void> | undefined {
    const known = this.#queues.get(key)
    if (known !== undefined) return known ?? undefined
    const creation = this.#create(queue).then(
      () => this.remember(key),
      (error: unknown) => {
        this.#queues.delete(key)
        throw error
      },
    )
    this.#queues.set(key, creation)
    return creation
  }

  async #create(queue: QueueDefinition): Promise<void> {
    try {
      await this.#configure(queue)
    } catch (error) {
      if (!isRejection(error, 403)) throw error
      this.transport.log.warnOnce(
        `this token cannot create queue "${queue.name}" as defined; create it before the first push`,
      )
    }
  }

  async #configure({ name, options }: QueueDefinition): Promise<void> {
    const configure = (mode: 'create' | 'merge') =>
      this.transport.send({
        method: 'POST',
        path: route`/configure`,
        expects: 'options',
        body: { queue: name, mode, options },
      })
    try {
      await configure('create')
    } catch (error) {
      // The mode needs format level 8.
      if (!isRejection(error, 400, 409)) throw error
      if (!(await this.#exists(name))) await configure('merge')
    }
  }

  async #exists(name: string): Promise<boolean> {
    try {
      await this.transport.send({ method: 'GET', path: route`/resources/queues/${name}` })
      return true
    } catch (error) {
      if (hasCode(error, 'not_found')) return false
      throw error
    }
  }
}
