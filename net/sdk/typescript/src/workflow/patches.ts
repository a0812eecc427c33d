// A run that has passed a patch adopts it only at the place in the code that first asked for it. A
// loop comes to that place again. The second half of a change, such as a moved operation, does not.
import type { Patch } from './formats.js'

const maxFrames = 30

/** The synchronous callers, innermost first. They end at the function that an `await` resumed. */
function captureCallers(): string[] {
  const { prepareStackTrace, stackTraceLimit } = Error as {
    prepareStackTrace?: unknown
    stackTraceLimit: number
  }
  Reflect.set(Error, 'prepareStackTrace', undefined)
  Reflect.set(Error, 'stackTraceLimit', maxFrames)
  const frames = new Error().stack!.split('\n')
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace)
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  return frames
    .filter((frame) => !/at async |[ (]node:|<anonymous>\)?$/.test(frame))
    .map((frame) => /[^ (]+:\d+:\d+/.exec(frame)?.[0] ?? '')
}

const isSamePlace = (first: string[], second: string[]): boolean =>
  first.slice(0, second.length).every((frame, index) => frame === second[index])

/** The calls for one name that were answered with false. */
interface Refusals {
  firstPlace: string[]
  /** The journal position of the latest one, and their number at that position. */
  position: number
  count: number
}

/** The patches of one replay. */
export class Patches {
  /** In the order of their adoption. */
  adopted: Patch[] = []
  #refusals?: Map<string, Refusals>

  /** For a patch of the SDK. `isNew` means that no turn has acted on the entry at `position`. */
  applies(name: string, position: number, isNew: boolean): boolean {
    const patch = this.find(name)
    if (!patch && isNew) this.adopted = [...this.adopted, [name, position]]
    return patch ? patch[1] <= position : isNew
  }

  /** For `ctx.patched`. */
  appliesHere(name: string, position: number, isNew: boolean): boolean {
    const patch = this.find(name)
    const refusals = this.#refusals?.get(name)
    const count = refusals?.position === position ? refusals.count : 0
    if (patch && (position === patch[1] ? count >= (patch[2] ?? 0) : position > patch[1]))
      return true
    const place = !patch && (refusals ? isNew : !isNew) ? captureCallers() : []
    if (!patch && isNew && (!refusals || isSamePlace(refusals.firstPlace, place))) {
      this.adopted = [...this.adopted, count > 0 ? [name, position, count] : [name, position]]
      return true
    }
    const firstPlace = refusals?.firstPlace ?? place
    this.#refusals ??= new Map()
    this.#refusals.set(name, { firstPlace, position, count: count + 1 })
    return false
  }

  find(name: string): Patch | undefined {
    return this.adopted.find((patch) => patch[0] === name)
  }
}
