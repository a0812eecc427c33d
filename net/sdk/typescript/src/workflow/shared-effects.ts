// How the functions of one turn share its transaction.
import { absorbEffects, type Effects, type KeyId, noEffects } from '../worker/effects.js'
import { isTooDeep, limits } from './formats.js'

/** The rest of a transaction is reserved for the run's record, pages, timers and children. */
const budget = { 'KV operations': 40, timers: 100, bytes: 2 << 20 }

type Usage = typeof budget
type Reads = ReadonlyMap<KeyId, unknown>

function usageOf({ keys, guards, timers, pushes }: Effects, reads: Reads): Usage {
  let operations = keys.size + guards.length
  let bytes = 0
  for (const [id, write] of keys) {
    // An increment has no `expect`, so a read of its key costs a separate check.
    if (write?.op === 'incr' && reads.has(id)) operations++
    if (write?.op === 'put') bytes += Buffer.byteLength(write.json)
  }
  for (const push of pushes) bytes += Buffer.byteLength(push)
  for (const { json = '' } of timers.values()) bytes += Buffer.byteLength(json)
  return { 'KV operations': operations, timers: timers.size, bytes }
}

const units = Object.keys(budget) as (keyof Usage)[]

const hasDeepValue = ({ pushes, keys, timers }: Effects): boolean =>
  pushes.some((item) => isTooDeep(item, 1)) ||
  [...keys.values()].some((write) => write?.op === 'put' && isTooDeep(write.json)) ||
  [...timers.values()].some(({ json = '' }) => isTooDeep(json))

/** Describes the limit that one function exceeds on its own. */
export function exceededBudget(effects: Effects, reads: Reads): string | undefined {
  if (hasDeepValue(effects))
    return `the function staged a value that is nested more than ${limits.depth} levels deep`
  const usage = usageOf(effects, reads)
  const unit = units.find((unit) => usage[unit] > budget[unit])
  return unit && `the function staged ${usage[unit]} ${unit}, but the limit is ${budget[unit]}`
}

/** The effects of a turn's functions, as if they had run one after another. */
export class SharedEffects {
  readonly effects = noEffects()
  readonly #usage: Usage = { 'KV operations': 0, timers: 0, bytes: 0 }

  /** What the functions take of the turn's transaction. */
  get usage(): { kv: number; bytes: number } {
    return { kv: this.#usage['KV operations'], bytes: this.#usage.bytes }
  }

  /** Whether a function must execute again, because it has not seen an earlier one's write. */
  conflictsWith(effects: Effects, reads: Reads): boolean {
    return [...effects.keys].some(([id, write]) => {
      const earlier = this.effects.keys.get(id)
      return earlier && (reads.has(id) || (earlier.op === 'put' && write?.op === 'incr'))
    })
  }

  /** Adds nothing, and returns false, if all effects together would exceed `maxKv` or the budget. */
  add(effects: Effects, reads: Reads, maxKv: number): boolean {
    const usage = usageOf(effects, reads)
    const max = { ...budget, 'KV operations': maxKv }
    if (units.some((unit) => this.#usage[unit] + usage[unit] > max[unit])) return false
    for (const unit of units) this.#usage[unit] += usage[unit]
    absorbEffects(this.effects, effects)
    return true
  }
}
