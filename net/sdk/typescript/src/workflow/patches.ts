// A run that has passed a patch adopts it only at the place in the code that first asked for it. A
// loop comes to that place again. The second half of a change, such as a moved operation, does not.
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Patch } from './formats.js'

const maxFrames = 30
/** The stack's heading, and the frames from `captureCallers` to `ctx.patched`. */
const ownFrames = 5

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
    .slice(ownFrames)
    .filter((frame) => !/at async |[ (]node:|<anonymous>\)?$/.test(frame))
    .map((frame) => /[^ (]+:\d+:\d+/.exec(frame)?.[0] ?? '')
}

const isSamePlace = (first: string[], second: string[]): boolean =>
  first.slice(0, second.length).every((frame, index) => frame === second[index])

/** The expression that calls `ctx.patched`, whatever has led there. */
const siteOf = (place: string[]): string => place[0] ?? ''

export const describeAmbiguity = (name: string): string =>
  `the patch ${JSON.stringify(name)} is asked for in two places, and became true while a branch may have been between them; call ctx.patched() only in the first place, and keep its result in a variable`

/** The calls for one name that were answered with false. */
interface Refusals {
  firstPlace: string[]
  bySite: Map<string, number>
  /** The journal position of the latest one, and their number at that position. */
  position: number
  count: number
}

/** For each patch, where the current branch last got false, or true once it has got that. */
const latestAnswers = new AsyncLocalStorage<Map<Refusals, string[] | true>>()

/** Remembers it for the calling branch, and for the branches that it starts from now on. */
function noteAnswer(refusals: Refusals, answer: string[] | true): void {
  latestAnswers.enterWith(new Map(latestAnswers.getStore()).set(refusals, answer))
}

/** Whether the caller may have got false at the first place, and now be at a second one. */
function mayBeBetween(refusals: Refusals, place: string[]): boolean {
  const { firstPlace, bySite } = refusals
  const latest = latestAnswers.getStore()?.get(refusals)
  if (latest === true || isSamePlace(firstPlace, place)) return false
  // Two places that share a helper have one site.
  if (latest && siteOf(latest) === siteOf(firstPlace) && !isSamePlace(latest, place)) return true
  return (bySite.get(siteOf(place)) ?? 0) < bySite.get(siteOf(firstPlace))!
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

  /** For `ctx.patched`. Undefined if the caller may be a branch that got false at the first place. */
  appliesHere(
    name: string,
    position: number,
    isNew: boolean,
    hasOpenOperations: boolean,
  ): boolean | undefined {
    const patch = this.find(name)
    let refusals = this.#refusals?.get(name)
    const count = refusals?.position === position ? refusals.count : 0
    if (patch && (position === patch[1] ? count >= (patch[2] ?? 0) : position > patch[1])) {
      if (!patch[3] || !refusals) return true
      if (mayBeBetween(refusals, captureCallers())) return undefined
      noteAnswer(refusals, true)
      return true
    }
    const place = !patch || patch[3] ? captureCallers() : []
    if (!patch && isNew && (!refusals || isSamePlace(refusals.firstPlace, place))) {
      let adopted: Patch = count > 0 ? [name, position, count] : [name, position]
      if (refusals && hasOpenOperations) {
        adopted = [name, position, count, true]
        noteAnswer(refusals, true)
      }
      this.adopted = [...this.adopted, adopted]
      return true
    }
    refusals ??= { firstPlace: place, bySite: new Map(), position, count }
    refusals.bySite.set(siteOf(place), (refusals.bySite.get(siteOf(place)) ?? 0) + 1)
    refusals.position = position
    refusals.count = count + 1
    if (place.length > 0) noteAnswer(refusals, place)
    this.#refusals ??= new Map()
    this.#refusals.set(name, refusals)
    return false
  }

  find(name: string): Patch | undefined {
    return this.adopted.find((patch) => patch[0] === name)
  }
}
