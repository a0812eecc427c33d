/** Positions in the header of 32-bit integers. The start time, the deadlines and the id follow it. */
const header = { generation: 0, seconds: 1, partitions: 2, idBytes: 3 }
const startOffset = 16
const deadlinesOffset = 24
const blockBytes = 1024

const idOffset = (partitions: number): number => deadlinesOffset + 8 * partitions
const bytesFor = ({ leaseId, partitions }: LeaseTerms): number =>
  idOffset(partitions) + Buffer.byteLength(leaseId)

export interface LeaseTerms {
  leaseId: string
  seconds: number
  partitions: number
}

/**
 * Shared memory that holds one lease at a time. The main thread writes it, and the lease keeper's
 * thread reads it. Cells are reused, because sending memory to a thread costs more than a step.
 */
export class LeaseCell {
  readonly #header: Int32Array
  /** From `process.uptime`, which all threads share and fake timers leave alone. */
  readonly #startSeconds: Float64Array
  /** Per partition, when the running handler times out (`process.hrtime`), or 0. */
  readonly #deadlines: BigInt64Array
  readonly #bytes: Buffer

  constructor(readonly memory: SharedArrayBuffer) {
    this.#header = new Int32Array(memory)
    this.#startSeconds = new Float64Array(memory, startOffset, 1)
    this.#deadlines = new BigInt64Array(memory, deadlinesOffset)
    this.#bytes = Buffer.from(memory)
  }

  static allocate(terms: LeaseTerms): LeaseCell {
    const blocks = Math.ceil(bytesFor(terms) / blockBytes)
    return new LeaseCell(new SharedArrayBuffer(blocks * blockBytes))
  }

  /** Changes with every `fill` and `clear`, and is odd while the cell holds a lease. */
  get generation(): number {
    return Atomics.load(this.#header, header.generation)
  }

  /** The time since `fill`. */
  get ageMillis(): number {
    return (process.uptime() - this.#startSeconds[0]!) * 1000
  }

  fits(terms: LeaseTerms): boolean {
    return bytesFor(terms) <= this.#bytes.length
  }

  /** The cell must be empty. */
  fill({ leaseId, seconds, partitions }: LeaseTerms): void {
    this.#startSeconds[0] = process.uptime()
    this.#deadlines.fill(0n, 0, partitions)
    this.#header[header.seconds] = seconds
    this.#header[header.partitions] = partitions
    this.#header[header.idBytes] = this.#bytes.write(leaseId, idOffset(partitions))
    Atomics.add(this.#header, header.generation, 1)
  }

  /** The cell must hold a lease. */
  clear(): void {
    Atomics.add(this.#header, header.generation, 1)
  }

  /** The cell may be refilled meanwhile, so compare `generation` again before acting on the result. */
  read(): (LeaseTerms & { generation: number }) | undefined {
    const { generation } = this
    if (generation % 2 === 0) return undefined
    const partitions = this.#header[header.partitions]!
    const start = idOffset(partitions)
    const leaseId = this.#bytes.toString('utf8', start, start + this.#header[header.idBytes]!)
    return { leaseId, seconds: this.#header[header.seconds]!, partitions, generation }
  }

  setDeadline(index: number, millis: number | undefined): void {
    const deadline =
      millis === undefined ? 0n : process.hrtime.bigint() + BigInt(millis) * 1_000_000n
    Atomics.store(this.#deadlines, index, deadline)
  }

  hasOverdueHandler(): boolean {
    const now = process.hrtime.bigint()
    for (let index = 0; index < this.#header[header.partitions]!; index++) {
      const deadline = Atomics.load(this.#deadlines, index)
      if (deadline !== 0n && deadline < now) return true
    }
    return false
  }
}
