// The lease keeper's thread. It renews leases while handlers block the main event loop.
import { parentPort, workerData } from 'node:worker_threads'
import { HttpError } from '../errors.js'
import { type Attempts, newCall } from '../http/attempts.js'
import { route } from '../http/path.js'
import { persistent } from '../http/retry.js'
import { Transport } from '../http/transport.js'
import { Log } from '../support/log.js'
import type { KeeperCommand, KeeperReport, KeeperSetup } from './keeper-protocol.js'
import { LeaseCell, type LeaseTerms } from './lease-cell.js'

interface Lease extends LeaseTerms {
  cell: LeaseCell
  generation: number
  /** On the monotonic clock. */
  expiresAt: number
  timer?: NodeJS.Timeout
  /** Renewals are attempts of one call until one succeeds, so the broker rejects a late one. */
  renewalAttempts?: Attempts
}

const port = parentPort!
const { settings, scanRequested } = workerData as KeeperSetup
/** Every cell, with the lease that the latest scan found in it. */
const cells = new Map<LeaseCell, Lease | undefined>()
let token: string | undefined
const transport = new Transport(settings, undefined, new Log(undefined, false))
// The main thread has read the level before it obtained any lease.
transport.level.isConfirmed = true
const report = (message: KeeperReport) => port.postMessage(message)

const isHeld = ({ cell, generation }: Lease): boolean => cell.generation === generation

function lose(lease: Lease, reason: string): void {
  if (isHeld(lease)) report({ type: 'lost', leaseId: lease.leaseId, reason })
}

function renewAfter(lease: Lease, millis: number): void {
  if (isHeld(lease)) lease.timer = setTimeout(() => void renew(lease), millis)
}

async function renew(lease: Lease): Promise<void> {
  if (!isHeld(lease)) return
  const sentAt = performance.now()
  const left = Math.ceil(lease.expiresAt - sentAt)
  const millis = lease.seconds * 1000
  if (left <= 0) return lose(lease, 'it was not renewed in time')
  if (lease.cell.hasOverdueHandler()) return renewAfter(lease, 100)
  try {
    const { success, partitionIds } = await transport.send<{
      success: boolean
      partitionIds: string[]
    }>({
      method: 'POST',
      path: route`/lease/${lease.leaseId}/extend`,
      expects: 'success',
      body: { seconds: lease.seconds },
      headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
      // Two thirds of the lease remain, and every URL gets a turn in them.
      timeoutMillis: Math.min(
        settings.timeoutMillis,
        Math.ceil((0.6 * millis) / settings.urls.length),
      ),
      retry: persistent,
      attempts: (lease.renewalAttempts ??= newCall()),
      signal: AbortSignal.timeout(left),
    })
    if (!success) return lose(lease, 'the broker rejected its renewal')
    if (partitionIds.length < lease.partitions) {
      const reason = 'the broker no longer renews this partition'
      report({ type: 'lost', leaseId: lease.leaseId, reason, kept: partitionIds })
    }
    lease.renewalAttempts = undefined
    lease.expiresAt = sentAt + millis
    renewAfter(lease, sentAt + millis / 3 - performance.now())
  } catch (error) {
    if (error instanceof HttpError && error.status === 401) report({ type: 'unauthorized' })
    renewAfter(lease, Math.min(500, millis / 10, lease.expiresAt - performance.now()))
  }
}

/** Counts the lease from its recorded start, so that a late scan postpones no renewal. */
function adopt(cell: LeaseCell): Lease | undefined {
  const terms = cell.read()
  if (!terms) return undefined
  const millis = terms.seconds * 1000
  const startedAt = performance.now() - cell.ageMillis
  const lease = { cell, expiresAt: startedAt + millis, ...terms }
  renewAfter(lease, Math.max(0, startedAt + millis / 3 - performance.now()))
  return lease
}

function scan(): void {
  // Cleared first, so that a lease that this scan misses requests another one.
  Atomics.store(scanRequested, 0, 0)
  for (const [cell, known] of cells) {
    if (known && isHeld(known)) continue
    clearTimeout(known?.timer)
    cells.set(cell, adopt(cell))
  }
}

port.on('message', (command: KeeperCommand) => {
  if (command.type === 'token') token = command.token
  else {
    if (command.newCell) cells.set(new LeaseCell(command.newCell), undefined)
    setTimeout(scan, command.delayMillis)
  }
})
report({ type: 'ready' })
