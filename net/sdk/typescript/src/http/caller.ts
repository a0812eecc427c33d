import { AsyncResource } from 'node:async_hooks'

/** Runs a task in the asynchronous context of an earlier call, on which a token function may depend. */
export type Caller = <T>(task: () => T) => T

export function currentCaller(): Caller {
  const resource = new AsyncResource('QueenCaller')
  return (task) => resource.runInAsyncScope(task)
}
