export type KeeperCommand =
  | {
      type: 'keep'
      leaseId: string
      seconds: number
      /** Per partition, when the running handler times out (`process.hrtime`), or 0. Shared memory. */
      deadlines: BigInt64Array
      /** Becomes 1 when the lease must no longer be renewed. Shared memory. */
      dropped: Int32Array
      /** The leases that were dropped since the last command. */
      forget: string[]
    }
  | { type: 'token'; token: string | undefined }

export type KeeperReport =
  | { type: 'ready' }
  | { type: 'lost'; leaseId: string; reason: string; kept?: string[] }
  | { type: 'unauthorized' }
