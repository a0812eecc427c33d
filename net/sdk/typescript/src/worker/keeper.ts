import { join } from 'node:path'
import { Worker as Thread } from 'node:worker_threads'
import { QueenError, toError } from '../errors.js'
import type { Transport } from '../http/transport.js'
import { bundlingAdvice } from '../support/bundling.js'
import { InFlight } from '../support/in-flight.js'
import type { KeeperCommand, KeeperReport } from './keeper-protocol.js'

export interface LeaseHolder {
  /** The lease has ended, except in the partitions with these ids. */
  lost(reason: string, kept?: string[]): void
  /** The keeper's thread has crashed. */
  failed(error: Error): void
}

/** Renews the leases of a client's workers from a thread of its own. */
export class LeaseKeeper {
  readonly #holders = new InFlight<string, LeaseHolder & { dropped: Int32Array }>()
  /** Dropped leases that the thread still has a timer for. */
  readonly #dropped: string[] = []
  #thread?: Thread
  #ready?: Promise<void>
  #token?: string
  #failure?: Error

  constructor(private readonly transport: Transport) {}

  start(): Promise<void> {
    return (this.#ready ??= new Promise((resolve, reject) => {
      const thread = new Thread(join(__dirname, 'keeper-thread.js'), {
        workerData: this.transport.settings,
        execArgv: [],
      })
      this.#thread = thread
      thread.on('error', (cause: NodeJS.ErrnoException) => {
        const error = cause.code?.endsWith('MODULE_NOT_FOUND')
          ? new QueenError(`the lease keeper's file is missing: ${bundlingAdvice}`, cause.code, {
              cause,
            })
          : cause
        this.#failure = error
        reject(error)
        for (const holder of this.#holders.values()) holder.failed(error)
      })
      thread.on('message', (report: KeeperReport) => {
        if (report.type === 'lost')
          this.#holders.get(report.leaseId)?.lost(report.reason, report.kept)
        else if (report.type === 'unauthorized') void this.#refreshToken()
        else {
          thread.unref()
          resolve()
        }
      })
    }))
  }

  keep(leaseId: string, seconds: number, deadlines: BigInt64Array, holder: LeaseHolder): void {
    if (this.#failure) return holder.failed(this.#failure)
    const dropped = new Int32Array(new SharedArrayBuffer(4))
    this.#holders.set(leaseId, { dropped, ...holder })
    this.#shareToken()
    this.#post({
      type: 'keep',
      leaseId,
      seconds,
      deadlines,
      dropped,
      forget: this.#dropped.splice(0),
    })
  }

  /** Does not wake the thread, which reads the flag before it renews. */
  drop(leaseId: string): void {
    const holder = this.#holders.get(leaseId)
    if (!holder) return
    Atomics.store(holder.dropped, 0, 1)
    this.#holders.delete(leaseId)
    this.#dropped.push(leaseId)
  }

  async close(): Promise<void> {
    await this.#thread?.terminate()
  }

  async #refreshToken(): Promise<void> {
    try {
      await this.transport.resolveToken(true)
      this.#shareToken()
    } catch (error) {
      this.transport.log.write('warn', toError(error).message)
    }
  }

  #shareToken(): void {
    if (this.#token === this.transport.token) return
    this.#token = this.transport.token
    this.#post({ type: 'token', token: this.#token })
  }

  #post(command: KeeperCommand): void {
    this.#thread!.postMessage(command)
  }
}
