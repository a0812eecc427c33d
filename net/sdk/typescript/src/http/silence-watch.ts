const quietMillis = 2000

/** The node of a `SilenceWatch`. */
export interface WatchedNode {
  /** Resolves with whether it fails a probe while another node is healthy. Never rejects. */
  isSilent(): Promise<boolean>
  failRequests(): void
}

/**
 * Notices that a node has frozen or lost power. That closes no connection, so its requests would
 * wait for their timeouts, long after the cluster has elected another leader.
 */
export class SilenceWatch {
  #requests = 0
  /** The latest response, or the start of the wait for one. */
  #quietSince = 0
  #watching = false

  constructor(private readonly node: WatchedNode) {}

  begin(): void {
    if (this.#requests++ === 0) this.#quietSince = performance.now()
    if (!this.#watching) this.#checkIn(quietMillis)
  }

  end(responded: boolean): void {
    this.#requests--
    if (responded) this.#quietSince = performance.now()
  }

  #checkIn(millis: number): void {
    this.#watching = this.#requests > 0
    if (this.#watching) setTimeout(() => void this.#check(), millis).unref()
  }

  async #check(): Promise<void> {
    const since = this.#quietSince
    const leftMillis = since + quietMillis - performance.now()
    if (leftMillis > 0 || this.#requests === 0) return this.#checkIn(leftMillis)
    if ((await this.node.isSilent()) && this.#quietSince === since) this.node.failRequests()
    this.#checkIn(quietMillis)
  }
}
