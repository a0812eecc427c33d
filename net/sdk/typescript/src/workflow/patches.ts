// A run that has passed a patch adopts it only at the place in the code that first asked for it. A
// loop comes to that place again. The second half of a change, such as a moved operation, does not.
import { currentCallers } from './callers.js'
import type { Patch } from './formats.js'

export const describeAmbiguity = (name: string): string =>
  `the patch ${JSON.stringify(name)} is asked for in two places, and became true while work may have been between them; call ctx.patched() only in the first place and keep its result, or use two names if the places are independent`

interface Place {
  callers: string[]
  /** How many of the first place's false answers this place has repeated. */
  refused: number
}

/** The calls for one name that were answered with false. */
interface Refusals {
  /** In the order in which they first asked. */
  places: Place[]
  /** The journal position of the latest call, and the number of calls at that position. */
  position: number
  count: number
}

function currentPlace({ places }: Refusals): Place {
  const callers = currentCallers()
  const known = places.find((place) =>
    place.callers.slice(0, callers.length).every((frame, index) => frame === callers[index]),
  )
  if (!known) places.push({ callers, refused: 0 })
  return known ?? places.at(-1)!
}

/** The patches of one replay. */
export class Patches {
  /** In the order of their adoption. */
  adopted: Patch[] = []
  #refusals?: Map<string, Refusals>

  /** Whatever the place. `isNew` means that no turn has acted on the entry at `position`. */
  applies(name: string, position: number, isNew: boolean): boolean {
    const patch = this.find(name)
    if (!patch && isNew) this.adopted = [...this.adopted, [name, position]]
    return patch ? patch[1] <= position : isNew
  }

  /** For `ctx.patched`. Undefined if the caller may continue work that got false at the first place. */
  appliesHere(name: string, position: number, isNew: boolean): boolean | undefined {
    const patch = this.find(name)
    const isUniform = patch ? patch.length === 2 : isNew && !this.#refusals?.has(name)
    if (isUniform) return this.applies(name, position, isNew)
    const refusals = this.#refusals?.get(name) ?? { places: [], position, count: 0 }
    const count = refusals.position === position ? refusals.count : 0
    const place = currentPlace(refusals)
    const first = refusals.places[0]!
    if (patch && (position === patch[1] ? count >= patch[2]! : position > patch[1]))
      return place.refused === first.refused || undefined
    if (!patch && isNew && place === first) {
      this.adopted = [...this.adopted, [name, position, count]]
      return true
    }
    if (place === first || place.refused < first.refused) place.refused++
    this.#refusals ??= new Map()
    this.#refusals.set(name, { places: refusals.places, position, count: count + 1 })
    return false
  }

  [Symbol.iterator](): Iterator<Patch> {
    return this.adopted.values()
  }

  find(name: string): Patch | undefined {
    return this.adopted.find((patch) => patch[0] === name)
  }
}
