// Tells the client whether it is called from inside a handler.
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { QueenError } from './errors.js'
import { sharedByCopies } from './support/copies.js'

/** One call of a worker's or consumer's handler. */
export interface HandlerCall {
  running: boolean
  /** What waits for the call when it stops: the client's context, and the worker if there is one. */
  readonly owners: readonly object[]
}

interface Scope {
  readonly call: HandlerCall
  readonly allowsWrites: boolean
  /** In workflow code: gets the error of a `Promise.any` before the code does. */
  readonly onErrorGroup?: (error: unknown) => void
}

export const handlerScope = new AsyncLocalStorage<Scope | undefined>()

/** `enterWith` changes the current async resource, so each handler call needs its own. */
export const runHandler = <R>(scope: Scope, code: () => R): R =>
  new AsyncResource('QueenHandler').runInAsyncScope(() => handlerScope.run(scope, code))

/** Client writes are not part of a step, so they would repeat whenever the handler runs again. */
export function assertOutsideHandler(): void {
  const scope = handlerScope.getStore()
  if (!scope?.call.running || scope.allowsWrites) return
  throw new QueenError(
    'a handler must write through its step; wrap a deliberate client write in step.outside()',
    'WRITE_IN_HANDLER',
  )
}

export function allowWrites<R>(task: () => R): R {
  const scope = handlerScope.getStore()
  return handlerScope.run(scope && { ...scope, allowsWrites: true }, task)
}

/** Whether `owner` waits for the caller, which therefore must not wait for `owner` to stop. */
export function isCalledBy(owner: object): boolean {
  const call = handlerScope.getStore()?.call
  return call !== undefined && call.running && call.owners.includes(owner)
}

/** Is set in the function of an inbox transaction. Tasks that it starts may outlive it. */
export const inboxScope = sharedByCopies(
  'inboxScope',
  new AsyncLocalStorage<{ running: boolean }>(),
)

export const stagedInInbox = (): QueenError =>
  new QueenError(
    'the function of inbox.transaction() must not use the step, because a redelivery skips it; return a result and stage afterwards',
    'STAGED_IN_INBOX',
  )

export function assertMayStage(): void {
  if (inboxScope.getStore()?.running) throw stagedInInbox()
}

/** The steps of `onDeadLetter`. They have the `key` of the handler's step, but run other SQL. */
export const deadLetterSteps = sharedByCopies('deadLetterSteps', new WeakSet<object>())

/** What a workflow's function was called for, by docs/design/identity.md. */
export interface FunctionInput {
  inputDigest: string
  signalsDigest: string
  /** Changes with a restore, unless the workflow has `distinctNames` and so checks for none. */
  history: string
  hasDistinctNames: boolean
}
