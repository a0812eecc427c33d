/** `affinity` keeps a queue on one node, `session` keeps the client on one, `round-robin` rotates. */
export type Strategy = 'affinity' | 'session' | 'round-robin'

function hash(text: string): number {
  let value = 0x811c9dc5
  for (let i = 0; i < text.length; i++) value = Math.imul(value ^ text.charCodeAt(i), 0x01000193)
  return value >>> 0
}

/** Chooses the node for each request. A node that failed gets none while another one is up. */
export class Balancer {
  /** For each node that is down, when its next probe is due. */
  readonly #probeAt = new Map<number, number>()
  #turn = 0

  constructor(
    private readonly nodes: number,
    private readonly strategy: Strategy,
    private readonly probeMillis: number,
    private readonly session: number,
  ) {}

  first(affinity: string | undefined): number {
    if (this.strategy === 'round-robin') return this.#firstUp(this.#turn++)
    const byQueue = this.strategy === 'affinity' && affinity !== undefined
    return this.#firstUp(byQueue ? hash(affinity) : this.session)
  }

  /** The next node that is not `excluded`. One that is up comes first. */
  after(node: number, excluded?: ReadonlySet<number>): number {
    const order = Array.from({ length: this.nodes }, (_, step) => (node + 1 + step) % this.nodes)
    const remaining = order.filter((next) => !excluded?.has(next))
    return remaining.find((next) => this.isUp(next)) ?? remaining[0] ?? node
  }

  isUp(node: number): boolean {
    return !this.#probeAt.has(node)
  }

  markDown(node: number, now: number): void {
    if (this.nodes > 1) this.#probeAt.set(node, now + this.probeMillis)
  }

  markUp(node: number): void {
    this.#probeAt.delete(node)
  }

  /** The nodes to probe now. The caller reports each result with `markUp` or `markDown`. */
  takeDueProbes(now: number): number[] {
    if (this.#probeAt.size === 0) return []
    const due = [...this.#probeAt].filter(([, at]) => at <= now).map(([node]) => node)
    for (const node of due) this.#probeAt.set(node, Infinity)
    return due
  }

  #firstUp(preferred: number): number {
    for (let step = 0; step < this.nodes; step++) {
      const node = (preferred + step) % this.nodes
      if (this.isUp(node)) return node
    }
    return preferred % this.nodes
  }
}
