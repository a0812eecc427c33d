import type { Agent, ClientRequest, IncomingMessage, RequestOptions } from 'node:http'
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import { setTimeout } from 'node:timers'

/** Below the broker's idle timeout of 75 seconds. */
const idleMillis = 60_000
/** A request must reach a proxy before the timeout that it has announced. */
const marginMillis = 1000
const sweepMillis = 5000
const tcpKeepAliveMillis = 1000
const maxSockets = 256

// What Node offers to custom agents, but its types omit.
type CustomAgent = Agent & { addRequest(request: ClientRequest, options: RequestOptions): void }
type HttpSocket = Socket & { _httpMessage?: (ClientRequest & { res?: IncomingMessage }) | null }

interface IdleSocket {
  socket: Socket
  bytesRead: number
  expiresAt: number
}

function idleLimitMillis({ headers }: IncomingMessage): number {
  const hint = headers['keep-alive']
  const seconds = hint && /^timeout=(\d+)/.exec(String(hint))?.[1]
  return seconds ? Math.min(idleMillis, Number(seconds) * 1000 - marginMillis) : idleMillis
}

/** Data that nobody requested must not pass for the next response. */
const isUsable = ({ socket, bytesRead, expiresAt }: IdleSocket): boolean =>
  socket.writable && socket.bytesRead === bytesRead && performance.now() < expiresAt

/**
 * Keeps the idle connections of an agent that serves one origin. Node's own pool copies options,
 * derives a key and restarts socket timers for every request. The agent still opens connections,
 * and its `destroy` closes them all.
 */
export class IdleSockets {
  /** The most recently used one is last. */
  readonly #idle: IdleSocket[] = []
  #sweepIsPending = false

  constructor(agent: Agent) {
    const custom = agent as CustomAgent
    const connect = custom.addRequest.bind(agent)
    custom.addRequest = (request, options) => {
      const socket = this.#take()
      if (!socket) return connect(request, options)
      request.reusedSocket = true
      request.onSocket(socket.ref())
    }
    agent.removeAllListeners('free').on('free', (socket: HttpSocket) => this.#add(socket))
  }

  closeAll(): void {
    for (const { socket } of this.#idle.splice(0)) socket.destroy()
  }

  #take(): Socket | undefined {
    for (let idle; (idle = this.#idle.pop());) {
      if (isUsable(idle)) return idle.socket
      idle.socket.destroy()
    }
    return undefined
  }

  #add(socket: HttpSocket): void {
    const request = socket._httpMessage
    if (!socket.writable || !request?.res || this.#idle.length >= maxSockets) {
      socket.destroy()
      return
    }
    // An idle socket has no request that would handle its error.
    if (!request.reusedSocket)
      socket.setKeepAlive(true, tcpKeepAliveMillis).on('error', () => socket.destroy())
    socket._httpMessage = null
    socket.unref()
    const expiresAt = performance.now() + idleLimitMillis(request.res)
    this.#idle.push({ socket, bytesRead: socket.bytesRead, expiresAt })
    if (!this.#sweepIsPending) this.#sweep()
  }

  #sweep(): void {
    for (const idle of this.#idle.splice(0)) {
      if (isUsable(idle)) this.#idle.push(idle)
      else idle.socket.destroy()
    }
    this.#sweepIsPending = this.#idle.length > 0
    if (this.#sweepIsPending) setTimeout(() => this.#sweep(), sweepMillis).unref()
  }
}
