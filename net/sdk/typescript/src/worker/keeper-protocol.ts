import type { TransportSettings } from '../http/transport.js'

export interface KeeperSetup {
  settings: TransportSettings
  /** Is 1 from a `scan` command until that scan begins. Shared memory. */
  scanRequested: Int32Array
}

export type KeeperCommand =
  /** Asks the thread to look for new leases soon. `newCell` is the memory of a `LeaseCell`. */
  { type: 'scan'; newCell?: SharedArrayBuffer } | { type: 'token'; token: string | undefined }

export type KeeperReport =
  | { type: 'ready' }
  | { type: 'lost'; leaseId: string; reason: string; kept?: string[] }
  | { type: 'unauthorized' }
