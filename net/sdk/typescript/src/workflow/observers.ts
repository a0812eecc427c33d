// Tells whether workflow code still waits for a promise. A promise hook reports every `await` and
// `then`. Nothing reports that a race has stopped listening, so `Promise.race` and `Promise.any` are
// wrapped while workflow code runs. For all other code the wrappers only call the originals.
import { promiseHooks } from 'node:v8'
import { handlerScope } from '../handler-scope.js'
import { noteCombinator, untraced } from './branches.js'
import { type Combinator, wrapCombinators } from './combinators.js'

const byPromise = new WeakMap<object, Observers>()
let removals: (() => void)[] = []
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

function observeRace(original: Combinator, self: unknown, iterable: Iterable<unknown>) {
  if (!handlerScope.getStore() || !iterable?.[Symbol.iterator]) return original.call(self, iterable)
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
  const result = noteCombinator(original.call(self, members()), true)
  const release = () => watched.forEach((observers) => observers.released++)
  if (watched.length > 0) untraced(() => result.then(release, release))
  return result
}

function observeAny(original: Combinator, self: unknown, iterable: Iterable<unknown>) {
  const result = observeRace(original, self, iterable)
  const onErrorGroup = handlerScope.getStore()?.onErrorGroup
  if (onErrorGroup) untraced(() => result.catch(onErrorGroup))
  return result
}

/** Call it before workflow code runs that has a promise with `Observers`. */
export function countObservers(): void {
  stopHook ??= promiseHooks.onInit((_, parent) => {
    const observers = parent !== undefined && observersOf(parent)
    if (observers) observers.attached++
  }) as () => void
}

/** Call it before any workflow code runs. */
export function watchRaces(): void {
  removals = [wrapCombinators(['race'], observeRace), wrapCombinators(['any'], observeAny)]
}

/** Undoes both, once no workflow code runs. */
export function stopWatching(): void {
  stopHook?.()
  stopHook = undefined
  removals.forEach((remove) => remove())
}
