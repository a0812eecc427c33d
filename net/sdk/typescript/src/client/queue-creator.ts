import { hasCode, isRejection, isWaitedOut } from '../errors.js'
import { route } from '../http/path.js'
import type { QueueGuard, Request, Transport } from '../http/transport.js'
import type { QueueDefinition } from '../queue-definition.js'

const maxRemembered = 10_000
/** Proxies allow little more in one header. */
const maxHeaderBytes = 4000
const maxCreations = 3

type Send = (request: Request) => Promise<unknown>

function hasOptions({ options }: QueueDefinition): boolean {
  return Object.values(options).some((value) => value !== undefined)
}

async function create({ name, options }: QueueDefinition, send: Send): Promise<void> {
  const body = { queue: name, mode: 'create', options }
  await send({ method: 'POST', path: route`/configure`, expects: 'options', body })
}

/** Creates a missing queue, unless the default options are all that it needs. */
export async function createAsDefined(queue: QueueDefinition, send: Send): Promise<void> {
  if (hasOptions(queue)) await create(queue, send)
}

/**
 * Creates a queue as defined before the client's first write to it, and again when the broker
 * reports it missing. An existing queue is never changed.
 */
export class QueueCreator implements QueueGuard {
  /** By name, and by token if that varies: a creation in progress, or null after it. */
  readonly #queues = new Map<string, Promise<void> | null>()
  /** Declared flow policies as JSON, by queue and path. */
  readonly #flows = new Map<string, Map<string, string>>()

  constructor(private readonly transport: Transport) {}

  /** Returns a promise only if there is something to wait for. */
  ensure(queue: QueueDefinition): Promise<void> | undefined {
    if (!this.transport.tokenVariesByCaller && this.#queues.get(queue.name) === null)
      return undefined
    if (!hasOptions(queue)) return undefined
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

  /** Keeps a flow policy, in order to declare it again with its queue. Without one, it forgets it. */
  declareFlow(queue: string, path: string, policy?: string): void {
    // A token function may give the next caller another tenant.
    if (this.transport.tokenVariesByCaller) return
    const policies = this.#flows.get(queue) ?? new Map<string, string>()
    if (policy) policies.set(path, policy)
    else policies.delete(path)
    if (policies.size === 0) this.#flows.delete(queue)
    else if (this.#flows.size < maxRemembered) this.#flows.set(queue, policies)
  }

  guard<T>(request: Request, send: (required?: string) => Promise<T>): Promise<T> {
    let defined: Map<string, QueueDefinition> | undefined
    for (const queue of request.queues ?? [])
      if (hasOptions(queue)) (defined ??= new Map()).set(queue.name, queue)
    return defined ? this.#sendRequiring([...defined.values()], request, send) : send()
  }

  async #sendRequiring<T>(
    queues: QueueDefinition[],
    { path, signal, retry, onRetry, attempts }: Request,
    send: (required: string) => Promise<T>,
  ): Promise<T> {
    const sendSetup: Send = (setup) => this.transport.send({ ...setup, signal, retry, onRetry })
    let required = ''
    for (const queue of queues) {
      if (required.length >= maxHeaderBytes) await create(queue, sendSetup)
      else required += (required && ',') + encodeURIComponent(queue.name)
    }
    for (let creations = 0; ; creations++) {
      try {
        return await send(required)
      } catch (error) {
        if (!hasCode(error, 'queue_missing')) throw error
        // The steps before the one that needs the queue may have committed.
        if (path === route`/steps`) attempts?.abandon()
        if (creations === maxCreations) throw error
        await this.#restore(queues, sendSetup).catch((cause: unknown) => {
          throw isWaitedOut(cause) || signal?.aborted ? cause : error
        })
      }
    }
  }

  async #restore(queues: QueueDefinition[], send: Send): Promise<void> {
    for (const queue of queues) {
      await create(queue, send)
      for (const [path, body] of this.#flows.get(queue.name) ?? []) {
        const { flow } = (await send({ method: 'GET', path, expects: 'flow' })) as { flow: unknown }
        if (!flow) await send({ method: 'PUT', path, body })
      }
    }
    const names = queues.map(({ name }) => JSON.stringify(name)).join(' or ')
    this.transport.log.write(
      'warn',
      `queue ${names} was missing and has been created as defined; its timers and schedules are gone, so declare them again`,
    )
  }

  forget(name: string): void {
    this.#flows.delete(name)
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
      await create(queue, (request) => this.transport.send(request))
    } catch (error) {
      // Such a token may write to the queue if it exists. Otherwise `guard` fails the write.
      if (!isRejection(error, 403)) throw error
    }
  }
}
