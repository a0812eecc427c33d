// A run that has passed a patch adopts it only at the place in the code that first asked for it. A
// loop comes to that place again. The second half of a change, such as a moved operation, does not.
import { currentCallers } from './callers.js'
import type { Patch } from './formats.js'

export const describeAmbiguity = (name: string): string =>
  `the patch ${JSON.stringify(name)} is asked for in two places, and became true while work may have been between them; call ctx.patched() only in the first place and keep its result, or use two names if the places are independent`

/** The SDK cannot see whether the rounds of a loop are independent, so it warns. */
export const describeAdoption = (name: string): string =>
  `the patch ${JSON.stringify(name)} became true after earlier rounds of a loop got false; if it moves work between rounds, that work may be repeated or skipped, so guard such a change with ctx.version`

export const describeWithheld = (name: string): string =>
  `the patch ${JSON.stringify(name)} stays false in a loop, because code before the loop got false for it; use two names if the places are independent`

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

/** A recursion comes to a place again through all of its calls, and through further ones. */
function findOrAddPlace(places: Place[], callers: string[]): Place {
  const known = places.find((place) => place.callers.every((caller) => callers.includes(caller)))
  if (!known) places.push({ callers, refused: 0 })
  return known ?? places.at(-1)!
}

/** The patches of one replay. */
export class Patches {
  /** In the order of their adoption. */
  adopted: Patch[] = []
  /** For the log: a patch that a loop cannot adopt. The turn takes it. */
  withheld?: string
  #refusals?: Map<string, Refusals>

  /** Whether further answers depend on the place that asks. */
  get hasRefused(): boolean {
    return this.#refusals !== undefined
  }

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
    const refusals = this.#refusals?.get(name)
    const places = refusals?.places ?? []
    const place = findOrAddPlace(places, currentCallers())
    const firstPlace = places[0]!
    const count = refusals?.position === position ? refusals.count : 0
    const isBehind = place.refused < firstPlace.refused
    if (patch && (position === patch[1] ? count >= patch[2]! : position > patch[1]))
      return isBehind ? undefined : true
    if (!patch && isNew && place === firstPlace) {
      this.adopted = [...this.adopted, [name, position, count]]
      return true
    }
    if (place === firstPlace || isBehind) place.refused++
    else if (isNew) this.withheld = name
    this.#refusals ??= new Map()
    this.#refusals.set(name, { places, position, count: count + 1 })
    return false
  }

  [Symbol.iterator](): Iterator<Patch> {
    return this.adopted.values()
  }

  find(name: string): Patch | undefined {
    return this.adopted.find((patch) => patch[0] === name)
  }
}
