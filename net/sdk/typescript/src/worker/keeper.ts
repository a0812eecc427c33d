import { join } from 'node:path'
import { Worker as Thread } from 'node:worker_threads'
import { QueenError, toError } from '../errors.js'
import type { Transport } from '../http/transport.js'
import { bundlingAdvice } from '../support/bundling.js'
import { InFlight } from '../support/in-flight.js'
import type { KeeperCommand, KeeperReport, KeeperSetup } from './keeper-protocol.js'
import { LeaseCell, type LeaseTerms } from './lease-cell.js'

const minScanDelayMillis = 100

/** How long the thread may not know of a lease. Most leases end sooner, and cost it nothing. */
const scanDelayMillis = (leaseSeconds: number): number =>
  leaseSeconds >= 30 ? 1000 : minScanDelayMillis

export interface LeaseHolder {
  /** The lease has ended, except in the partitions with these ids. */
  lost(reason: string, kept?: string[]): void
  /** The keeper's thread has crashed. */
  failed(error: Error): void
}

/** A lease that the keeper renews. After `drop`, its methods do nothing. */
export interface KeptLease {
  /** Says when a partition's handler times out, or that none is running. An overdue one stops renewal. */
  setDeadline(index: number, millis: number | undefined): void
  drop(): void
}

/** Node runs the preloads of `NODE_OPTIONS` in every thread, and module loaders depend on that. */
function withPreloadAdvice(cause: NodeJS.ErrnoException): Error {
  if (/(^|\s)(-r|--require|--import)\b/.test(process.env.NODE_OPTIONS ?? ''))
    cause.message += ` (in the lease keeper's thread, which also runs the preloads in NODE_OPTIONS; let them check isMainThread)`
  return cause
}

/** Renews the leases of a client's workers from a thread of its own. */
export class LeaseKeeper {
  readonly #holders = new InFlight<string, LeaseHolder>()
  readonly #emptyCells: LeaseCell[] = []
  readonly #scanRequested = new Int32Array(new SharedArrayBuffer(4))
  #thread?: Thread
  #ready?: Promise<void>
  #token?: string
  #failure?: Error

  constructor(private readonly transport: Transport) {}

  start(): Promise<void> {
    return (this.#ready ??= new Promise((resolve, reject) => {
      const thread = new Thread(join(__dirname, 'keeper-thread.js'), {
        workerData: {
          settings: this.transport.settings,
          scanRequested: this.#scanRequested,
        } satisfies KeeperSetup,
        execArgv: [],
      })
      this.#thread = thread
      thread.on('error', (cause: NodeJS.ErrnoException) => {
        const error = cause.code?.endsWith('MODULE_NOT_FOUND')
          ? new QueenError(`the lease keeper's file is missing: ${bundlingAdvice}`, cause.code, {
              cause,
            })
          : withPreloadAdvice(cause)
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

  keep(terms: LeaseTerms, holder: LeaseHolder): KeptLease {
    if (this.#failure) holder.failed(this.#failure)
    this.#holders.set(terms.leaseId, holder)
    this.#shareToken()
    let cell: LeaseCell | undefined = this.#publish(terms)
    return {
      setDeadline: (index, millis) => cell?.setDeadline(index, millis),
      drop: () => {
        if (!cell) return
        cell.clear()
        this.#emptyCells.push(cell)
        this.#holders.delete(terms.leaseId)
        cell = undefined
      },
    }
  }

  async close(): Promise<void> {
    await this.#thread?.terminate()
  }

  /** Wakes the thread only if no scan is due soon enough, or if it does not know the cell. */
  #publish(terms: LeaseTerms): LeaseCell {
    const index = this.#emptyCells.findIndex((cell) => cell.fits(terms))
    const cell = index < 0 ? LeaseCell.allocate(terms) : this.#emptyCells.splice(index, 1)[0]!
    cell.fill(terms)
    // A new cell may hold a shorter lease by the time that it reaches the thread.
    const delayMillis = index < 0 ? minScanDelayMillis : scanDelayMillis(terms.seconds)
    const pendingMillis = Atomics.load(this.#scanRequested, 0) || Infinity
    if (index < 0 || delayMillis < pendingMillis) {
      Atomics.store(this.#scanRequested, 0, delayMillis)
      this.#post({ type: 'scan', delayMillis, newCell: index < 0 ? cell.memory : undefined })
    }
    return cell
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
