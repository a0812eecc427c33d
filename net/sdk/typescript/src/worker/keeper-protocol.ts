import type { TransportSettings } from '../http/transport.js'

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
