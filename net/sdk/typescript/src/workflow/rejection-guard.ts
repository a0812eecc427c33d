import { promiseHooks } from 'node:v8'
import { handlerScope } from '../handler-scope.js'
import { stopWatching, watchRaces } from './observers.js'

/** A replay's handler scope. While it is guarded, it collects the promises that settle. */
interface GuardedScope {
  settled?: Promise<unknown>[]
}

const currentScope = () => handlerScope.getStore() as GuardedScope | undefined
const collect = (promise: Promise<unknown>) => void currentScope()?.settled?.push(promise)
let guards = 0
let stopHook: (() => void) | undefined

/**
 * Handles the rejections in the caller's handler scope, until the returned function is called.
 *
 * A branch of workflow code can fail in one turn and be awaited in a later one. Node would end the
 * process for that, on every worker that replays the run. It looks for unhandled rejections once
 * the tick queue is empty, so the guard must be released before then.
 */
export function guardRejections(
  onRejection: (error: unknown, promise: object) => void,
): () => void {
  const scope = currentScope()
  // Without a scope, the application's other promises could not be told apart.
  if (!scope) return () => undefined
  const settled: Promise<unknown>[] = []
  scope.settled = settled
  if (guards++ === 0) {
    watchRaces()
    stopHook = promiseHooks.onSettled(collect) as () => void
  }
  return () => {
    if (scope.settled !== settled) return
    scope.settled = undefined
    if (--guards === 0) {
      stopWatching()
      stopHook!()
    }
    for (const promise of settled) promise.catch((error: unknown) => onRejection(error, promise))
  }
}
