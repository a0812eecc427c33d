// Detects client writes inside a worker's handler. They would not be part of the step, so they
// would be repeated whenever the handler runs again.
import { AsyncLocalStorage } from 'node:async_hooks'
import { QueenError } from './errors.js'

export const handlerScope = new AsyncLocalStorage<{ running: boolean } | undefined>()

export function assertOutsideHandler(): void {
  if (!handlerScope.getStore()?.running) return
  throw new QueenError(
    'a handler must write through its step; wrap a deliberate client write in step.outside()',
    'WRITE_IN_HANDLER',
  )
}
