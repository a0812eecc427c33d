import { promiseHooks } from 'node:v8'
import { handlerScope } from '../handler-scope.js'
import { InFlight } from '../support/in-flight.js'
import { stopWatching, watchRaces } from './observers.js'

/** The promises that have settled, by the scope of the replay that is guarded. */
const guarded = new InFlight<unknown, Promise<unknown>[]>()
let stopHook: (() => void) | undefined

/**
 * Handles the rejections in the caller's handler scope, until the returned function is called.
 *
 * A branch of workflow code can fail in one turn and be awaited in a later one. Node would end the
 * process for that, on every worker that replays the run. It looks for unhandled rejections once
 * the tick queue is empty, so the guard must be released before then.
 */
export function guardRejections(onRejection: (error: unknown) => void): () => void {
  const scope = handlerScope.getStore()
  // Without a scope, the application's other promises could not be told apart.
  if (!scope) return () => undefined
  const settled: Promise<unknown>[] = []
  guarded.set(scope, settled)
  if (!stopHook) watchRaces()
  stopHook ??= promiseHooks.onSettled((promise) => {
    guarded.get(handlerScope.getStore())?.push(promise)
  }) as () => void
  return () => {
    guarded.delete(scope)
    if (guarded.size === 0) {
      stopWatching()
      stopHook?.()
      stopHook = undefined
    }
    for (const promise of settled) promise.catch(onRejection)
  }
}
