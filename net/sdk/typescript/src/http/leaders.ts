const recheckMillis = 60_000
const maxCallers = 1000

interface NodeState {
  id?: string
  /** A URL that has shown several ids counts as a load balancer until then. */
  balancedUntil: number
  recheckAt: number
  /** It has passed a probe, so the next command may ask for its id. */
  candidate: boolean
}

/**
 * Learns from responses which URL reaches the leader. Nodes are positions in the list of URLs. A
 * caller is a token, because tenants can be in different Raft groups. Time is an input.
 */
export class Leaders {
  readonly #nodes: NodeState[]
  readonly #leaders = new Map<string, string>()
  #latest?: string

  constructor(nodes: number) {
    this.#nodes = Array.from({ length: nodes }, () => ({
      balancedUntil: 0,
      recheckAt: 0,
      candidate: false,
    }))
  }

  /** Records a response to a command. Returns whether the id has changed. */
  recordNode(node: number, id: string, now: number): boolean {
    const state = this.#nodes[node]!
    state.candidate = false
    state.recheckAt = now + recheckMillis
    const hasChanged = state.id !== undefined && id !== state.id
    if (hasChanged) state.balancedUntil = state.recheckAt
    state.id = id
    return hasChanged
  }

  /** Returns whether `id` replaces another leader. */
  recordLeader(caller: string, id: string): boolean {
    const previous = this.#leaders.get(caller)
    if (!previous && this.#leaders.size >= maxCallers) this.#leaders.clear()
    this.#leaders.set(caller, (this.#latest = id))
    return previous !== undefined && previous !== id
  }

  recordHealthy(node: number): void {
    this.#nodes[node]!.candidate = true
  }

  /** The leader, or else the candidates for it. */
  preferred(caller: string, now: number): number[] {
    const id = this.#leaders.get(caller) ?? this.#latest
    if (!id) return []
    const leader = this.#find(id, now)
    return leader === undefined ? this.#where(({ candidate }) => candidate) : [leader]
  }

  /** The nodes to probe, if no URL is known to reach the latest leader. */
  takeDueProbes(now: number): number[] {
    if (!this.#latest || this.#find(this.#latest, now) !== undefined) return []
    const due = this.#where(({ recheckAt }) => recheckAt <= now)
    for (const node of due) this.#nodes[node]!.recheckAt = now + recheckMillis
    return due
  }

  /** Where a named pop that waits at `node` should wait instead. */
  betterNode(node: number, caller: string, now: number): number | undefined {
    const leader = this.#leaders.get(caller)
    const { id, balancedUntil } = this.#nodes[node]!
    // A load balancer may already lead to the leader.
    return leader && id && id !== leader && now >= balancedUntil
      ? this.#find(leader, now)
      : undefined
  }

  #find(id: string, now: number): number | undefined {
    return this.#where((state) => state.id === id && now >= state.balancedUntil)[0]
  }

  #where(matches: (state: NodeState) => boolean): number[] {
    return [...this.#nodes.keys()].filter((node) => matches(this.#nodes[node]!))
  }
}
