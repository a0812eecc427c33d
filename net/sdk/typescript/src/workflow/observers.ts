// Tells whether workflow code still waits for a promise. A promise hook reports every `await` and
// `then`. Nothing reports that a race has stopped listening, so `Promise.race` and `Promise.any` are
// wrapped while workflow code runs. For all other code the wrappers only call the originals.
import { promiseHooks } from 'node:v8'
import { handlerScope } from '../handler-scope.js'
import { noteCombinator, untraced } from './branches.js'

type Combinator = (this: unknown, members: Iterable<unknown>) => Promise<unknown>

const byPromise = new WeakMap<object, Observers>()
const combinators = Promise as unknown as Record<'race' | 'any', Combinator>
const originals = { race: combinators.race, any: combinators.any }
const canWrap = !Object.isFrozen(Promise)
let stopHook: (() => void) | undefined

function observersOf(promise: unknown): Observers | undefined {
  const observers = byPromise.get(promise as object)
  return observers?.scope === handlerScope.getStore() ? observers : undefined
}

/** Counts what the code that creates it attaches to a promise. */
export class Observers {
  readonly scope: unknown = handlerScope.getStore()
  attached = 0
  /** The races among them that are decided. */
  released = 0
  /** Called before a race looks at the promise. Returns whether that has settled it. */
  catchUp?: () => boolean

  constructor(promise: Promise<unknown>) {
    byPromise.set(promise, this)
    countObservers()
  }

  get areGone(): boolean {
    return this.released > 0 && this.released === this.attached
  }
}

const wrap = (name: keyof typeof originals): Combinator =>
  function (iterable) {
    if (!handlerScope.getStore() || !iterable?.[Symbol.iterator])
      return originals[name].call(this, iterable)
    const watched: Observers[] = []
    function* members() {
      // Only one member can win, and the others must not take a signal.
      let hasCaughtUp = false
      for (const member of iterable) {
        const observers = observersOf(member)
        if (observers) watched.push(observers)
        hasCaughtUp ||= observers?.catchUp?.() ?? false
        yield member
      }
    }
    const result = noteCombinator(originals[name].call(this, members()), true)
    const release = () => watched.forEach((observers) => observers.released++)
    if (watched.length > 0) untraced(() => result.then(release, release))
    return result
  }

const wrappers = { race: wrap('race'), any: wrap('any') }

/** Call it before workflow code runs that has a promise with `Observers`. */
export function countObservers(): void {
  stopHook ??= promiseHooks.onInit((_, parent) => {
    const observers = parent !== undefined && observersOf(parent)
    if (observers) observers.attached++
  }) as () => void
}

/** Call it before any workflow code runs. */
export function watchRaces(): void {
  if (!canWrap) return
  originals.race = combinators.race
  originals.any = combinators.any
  combinators.race = wrappers.race
  combinators.any = wrappers.any
}

/** Undoes both, once no workflow code runs. */
export function stopWatching(): void {
  stopHook?.()
  stopHook = undefined
  if (!canWrap) return
  combinators.race = originals.race
  combinators.any = originals.any
}
