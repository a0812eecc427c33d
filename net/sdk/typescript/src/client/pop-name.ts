import { randomUUID } from 'node:crypto'

/** Names a pop until it gets a response, so that a repeat returns the batch that it has leased. */
export class PopName {
  readonly headers: Record<string, string>
  /** A repeat does not extend the lease, so its batch may be about to expire. */
  repeated = false

  constructor(headers?: Record<string, string>) {
    this.headers = { ...headers, 'queen-pop-id': randomUUID() }
  }
}
