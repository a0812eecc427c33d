// The lease keeper's thread. It renews leases while handlers block the main event loop.
import { parentPort, workerData } from 'node:worker_threads'
import { HttpError } from '../errors.js'
import { route } from '../http/path.js'
import { persistent } from '../http/retry.js'
import { Transport, type TransportSettings } from '../http/transport.js'
import { Log } from '../support/log.js'
import type { KeeperCommand, KeeperReport } from './keeper-protocol.js'

interface Lease extends Extract<KeeperCommand, { type: 'keep' }> {
  /** On the monotonic clock. */
  expiresAt: number
  timer?: NodeJS.Timeout
}

const port = parentPort!
const settings = workerData as TransportSettings
const leases = new Map<string, Lease>()
let token: string | undefined
const transport = new Transport(settings, undefined, new Log(undefined, false))
const report = (message: KeeperReport) => port.postMessage(message)

function drop(leaseId: string): boolean {
  clearTimeout(leases.get(leaseId)?.timer)
  return leases.delete(leaseId)
}

function lose({ leaseId }: Lease, reason: string): void {
  if (drop(leaseId)) report({ type: 'lost', leaseId, reason })
}

function renewAfter(lease: Lease, millis: number): void {
  if (leases.has(lease.leaseId)) lease.timer = setTimeout(() => void renew(lease), millis)
}

function handlerIsOverdue({ deadlines }: Lease): boolean {
  const now = process.hrtime.bigint()
  return deadlines.some((_, index) => {
    const deadline = Atomics.load(deadlines, index)
    return deadline !== 0n && deadline < now
  })
}

async function renew(lease: Lease): Promise<void> {
  if (Atomics.load(lease.dropped, 0)) return void drop(lease.leaseId)
  const sentAt = performance.now()
  const left = Math.ceil(lease.expiresAt - sentAt)
  const millis = lease.seconds * 1000
  if (left <= 0) return lose(lease, 'it was not renewed in time')
  if (handlerIsOverdue(lease)) return renewAfter(lease, 100)
  try {
    const { success, partitionIds } = await transport.send<{
      success: boolean
      partitionIds?: string[]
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
      signal: AbortSignal.timeout(left),
    })
    if (!success) return lose(lease, 'the broker rejected its renewal')
    if (partitionIds && partitionIds.length < lease.deadlines.length) {
      const reason = 'the broker no longer renews this partition'
      report({ type: 'lost', leaseId: lease.leaseId, reason, kept: partitionIds })
    }
    lease.expiresAt = sentAt + millis
    renewAfter(lease, sentAt + millis / 3 - performance.now())
  } catch (error) {
    if (error instanceof HttpError && error.status === 401) report({ type: 'unauthorized' })
    renewAfter(lease, Math.min(500, millis / 10, lease.expiresAt - performance.now()))
  }
}

port.on('message', (command: KeeperCommand) => {
  if (command.type === 'token') token = command.token
  else {
    command.forget.forEach(drop)
    const lease = { expiresAt: performance.now() + command.seconds * 1000, ...command }
    leases.set(lease.leaseId, lease)
    renewAfter(lease, (command.seconds * 1000) / 3)
  }
})
report({ type: 'ready' })
