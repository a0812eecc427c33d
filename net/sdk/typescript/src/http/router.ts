import { Balancer, type Strategy } from './balancer.js'
import type { RawResponse } from './connections.js'
import { Leaders } from './leaders.js'

export interface RouterSettings {
  urls: string[]
  /** Without one, requests go to the leader. */
  strategy?: Strategy
  failover: boolean
  healthRetryAfterMillis: number
}

/** A named long poll in flight. `moved` aborts when it should be repeated at the leader. */
export interface WaitingPop {
  node: number
  caller: string
  moved: AbortController
}

/** Sends requests to the leader if a URL reaches it, and else where the balancer says. */
export class Router {
  readonly balancer: Balancer
  readonly waitingPops = new Set<WaitingPop>()
  readonly #leaders?: Leaders

  constructor(
    { urls, strategy, failover, healthRetryAfterMillis }: RouterSettings,
    /** Resolves with whether the node is healthy. */
    private readonly checkHealth: (node: number) => Promise<boolean>,
    /** Called when one of several URLs reaches another node than before. */
    private readonly onLoadBalancer?: () => void,
  ) {
    const session = Math.floor(Math.random() * urls.length)
    this.balancer = new Balancer(
      urls.length,
      strategy ?? 'affinity',
      healthRetryAfterMillis,
      session,
    )
    if (!strategy && failover && urls.length > 1) this.#leaders = new Leaders(urls.length)
  }

  get followsLeader(): boolean {
    return this.#leaders !== undefined
  }

  first(caller: string, affinity: string | undefined): number {
    const preferred = this.#leaders?.preferred(caller, performance.now())
    return preferred?.find((node) => this.balancer.isUp(node)) ?? this.balancer.first(affinity)
  }

  /** Requests return to a failed node only after a probe, so that none waits for it. */
  probeFailedNodes(dueBy = performance.now()): void {
    for (const node of this.balancer.takeDueProbes(dueBy)) void this.#probe(node)
  }

  observe(node: number, caller: string, { status, headers }: RawResponse): void {
    const leaders = this.#leaders
    if (!leaders) return
    const { 'queen-node': id, 'queen-leader': leader } = headers as Record<string, string>
    const now = performance.now()
    if (id && leaders.recordNode(node, id, now)) this.onLoadBalancer?.()
    if (!leader) return
    // The new leader may have failed a request during its election.
    if (leaders.recordLeader(caller, leader)) this.probeFailedNodes(Number.MAX_VALUE)
    for (const due of leaders.takeDueProbes(now)) if (this.balancer.isUp(due)) void this.#probe(due)
    if (status < 300) this.#moveWaitingPops(now)
  }

  #moveWaitingPops(now: number): void {
    for (const { node, caller, moved } of this.waitingPops) {
      const leader = this.#leaders?.betterNode(node, caller, now)
      if (leader !== undefined && this.balancer.isUp(leader)) moved.abort()
    }
  }

  async #probe(node: number): Promise<void> {
    if (!(await this.checkHealth(node))) return this.balancer.markDown(node, performance.now())
    this.balancer.markUp(node)
    this.#leaders?.recordHealthy(node)
    this.#moveWaitingPops(performance.now())
  }
}
