import * as http from 'node:http'
import * as https from 'node:https'
import { isIP } from 'node:net'
import { urlToHttpOptions } from 'node:url'
import { NetworkError, toError } from '../errors.js'
import { InFlight } from '../support/in-flight.js'
import { unsent } from './observation.js'
import { halfClose, isEstablished, reset, TlsAgent } from './sockets.js'

/** PEM material for `https` URLs. */
export interface TlsOptions {
  ca?: string | Buffer
  cert?: string | Buffer
  key?: string | Buffer
}

export interface Exchange {
  method: string
  path: string
  headers: Record<string, string>
  body?: string
  timeoutMillis: number
  signal?: AbortSignal
  /**
   * On abort, close only the sending side and keep reading. A pop response that is already on its
   * way then still arrives, and its lease can be handed back.
   */
  drainOnAbort?: boolean
  /** Resets the connection soon, unless the request is draining or its response has begun. */
  superseded?: AbortSignal
  /** The request does not keep the process alive. */
  background?: boolean
  /** `expireRequests` leaves it open. */
  unrepeatable?: boolean
}

export interface RawResponse {
  status: number
  headers: http.IncomingHttpHeaders
  text: string
}

const drainMillis = 2000
/** The push that revealed a new leader may be about to complete the waiting pop. */
const supersededMillis = 250
/** Below the broker's idle timeout of 75 seconds. */
const idleMillis = 60_000

/** The keep-alive connections to one node. */
export class Connections {
  readonly origin: string
  readonly #module: typeof http | typeof https
  readonly #agent: http.Agent
  readonly #target: http.RequestOptions
  readonly #basePath: string
  /** Makes a request time out. */
  readonly #open = new InFlight<() => void>()
  /** Ends a half-closed request. */
  readonly #draining = new Set<() => void>()

  constructor(address: string, tls: TlsOptions | undefined, hostHeader: string | undefined) {
    if (!/^https?:\/\//i.test(address))
      throw new TypeError(`"${address}" is not an http or https URL`)
    const url = new URL(address)
    const { hostname, port } = urlToHttpOptions(url)
    const name = hostHeader?.replace(/:\d+$/, '')
    const pool = { keepAlive: true, timeout: idleMillis }
    this.origin = url.origin
    this.#module = url.protocol === 'https:' ? https : http
    this.#agent =
      url.protocol === 'https:'
        ? new TlsAgent({ ...pool, ...tls, ...(name && !isIP(name) && { servername: name }) })
        : new http.Agent(pool)
    this.#target = { hostname, port }
    this.#basePath = url.pathname.replace(/\/+$/, '')
  }

  /** Sends one request once. Rejects with a `NetworkError` if no complete response arrives. */
  send({
    method,
    path,
    headers,
    body,
    timeoutMillis,
    signal,
    drainOnAbort,
    superseded,
    background,
    unrepeatable,
  }: Exchange): Promise<RawResponse> {
    return new Promise((resolve, reject) => {
      const request = this.#module.request({
        hostname: this.#target.hostname,
        port: this.#target.port,
        agent: this.#agent,
        method,
        path: this.#basePath + path,
        headers,
      })
      const expire = () => {
        fail(Object.assign(new Error('request timed out'), { code: 'ETIMEDOUT' }))
        if (request.socket) reset(request.socket)
        request.destroy()
      }
      if (!unrepeatable) this.#open.set(expire, expire)
      let timer = setTimeout(expire, timeoutMillis)
      const expireIn = (millis: number) => {
        clearTimeout(timer)
        timer = setTimeout(expire, millis)
      }
      const abort = () => {
        if (!drainOnAbort || !request.socket || !isEstablished(request.socket)) {
          fail(new Error('request aborted'))
          request.destroy()
          return
        }
        halfClose(request.socket)
        this.#draining.add(expire)
        expireIn(drainMillis)
      }
      const supersede = () => {
        if (!signal?.aborted) expireIn(supersededMillis)
      }
      const finish = () => {
        superseded?.removeEventListener('abort', supersede)
        clearTimeout(timer)
        this.#open.delete(expire)
        this.#draining.delete(expire)
        signal?.removeEventListener('abort', abort)
      }
      const fail = (cause: NodeJS.ErrnoException) => {
        finish()
        const text = `${this.origin}: ${toError(cause).message}`
        const error = new NetworkError(text, cause.code ?? 'NETWORK', { cause })
        if (
          cause.code === 'ECONNREFUSED' ||
          cause.syscall === 'connect' ||
          cause.syscall === 'getaddrinfo'
        )
          unsent.add(error)
        reject(error)
      }
      signal?.addEventListener('abort', abort)
      superseded?.addEventListener('abort', supersede)
      if (background) {
        timer.unref()
        request.on('socket', (socket) => socket.unref())
      }
      request.on('error', fail)
      request.on('response', (response) => {
        if (superseded?.aborted && !signal?.aborted) expireIn(timeoutMillis)
        superseded?.removeEventListener('abort', supersede)
        const chunks: Buffer[] = []
        response.on('data', (chunk: Buffer) => chunks.push(chunk))
        response.on('error', fail)
        response.on('end', () => {
          finish()
          resolve({
            status: response.statusCode!,
            headers: response.headers,
            text: Buffer.concat(chunks).toString(),
          })
        })
      })
      request.end(body && Buffer.from(body))
    })
  }

  expireRequests(): void {
    for (const expire of this.#open.values()) expire()
  }

  closeIdle(): void {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy()
  }

  close(): void {
    for (const expire of this.#draining) expire()
    this.#agent.destroy()
  }
}
