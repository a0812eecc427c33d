import type { TransportSettings } from '../http/transport.js'

export const minScanDelayMillis = 100

/** How long the thread may not know of a lease. Most leases end sooner, and cost it nothing. */
export const scanDelayMillis = (leaseSeconds: number): number =>
  leaseSeconds >= 30 ? 1000 : minScanDelayMillis

export interface KeeperSetup {
  settings: TransportSettings
  /** The delay of the latest `scan` command, or 0 once a scan has begun. Shared memory. */
  scanRequested: Int32Array
}

export type KeeperCommand =
  /** Asks the thread to look for new leases. `newCell` is the memory of a `LeaseCell`. */
  | { type: 'scan'; delayMillis: number; newCell?: SharedArrayBuffer }
  | { type: 'token'; token: string | undefined }

export type KeeperReport =
  | { type: 'ready' }
  | { type: 'lost'; leaseId: string; reason: string; kept?: string[] }
  | { type: 'unauthorized' }
