import { isPromise } from '../support/async.js'
import type { KeySource } from './step-host.js'

/** Notices whether the reads of one handler call have had to wait for an outage. */
export class OutageWatch {
  /** The reads in progress, oldest first. */
  readonly #reads: { startedAt: number }[] = []
  #delayed = false

  constructor(
    private readonly keys: KeySource,
    private readonly hadOutageSince: (time: number) => boolean,
  ) {}

  readonly read: KeySource = (id) => {
    const value = this.keys(id)
    if (!isPromise(value)) return value
    const read = { startedAt: performance.now() }
    this.#reads.push(read)
    const finish = () => {
      this.#delayed ||= this.hadOutageSince(read.startedAt)
      this.#reads.splice(this.#reads.indexOf(read), 1)
    }
    value.then(finish, finish)
    return value
  }

  readonly metOutage = (): boolean =>
    this.#delayed || this.#reads.some(({ startedAt }) => this.hadOutageSince(startedAt))
}
