/** `affinity` keeps a queue on one node, `session` keeps the client on one, `round-robin` rotates. */
export type Strategy = 'affinity' | 'session' | 'round-robin'

function hash(text: string): number {
  let value = 0x811c9dc5
  for (let i = 0; i < text.length; i++) value = Math.imul(value ^ text.charCodeAt(i), 0x01000193)
  return value >>> 0
}

/** Chooses the node for each request and avoids nodes that failed recently. */
export class Balancer {
  readonly #avoidUntil: number[]
  #turn = 0

  constructor(
    private readonly nodes: number,
    private readonly strategy: Strategy,
    private readonly retryAfterMillis: number,
    private readonly session: number,
  ) {
    this.#avoidUntil = new Array<number>(nodes).fill(0)
  }

  first(affinity: string | undefined, now: number): number {
    let preferred = this.session
    if (this.strategy === 'round-robin') preferred = this.#turn++
    else if (this.strategy === 'affinity' && affinity !== undefined) preferred = hash(affinity)
    for (let step = 0; step < this.nodes; step++) {
      const node = (preferred + step) % this.nodes
      if (this.#avoidUntil[node]! <= now) return node
    }
    return preferred % this.nodes
  }

  /** Records a failure of `node` and returns the node to try next. */
  failOver(node: number, now: number): number {
    this.#avoidUntil[node] = now + this.retryAfterMillis
    return (node + 1) % this.nodes
  }
}
