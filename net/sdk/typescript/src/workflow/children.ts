// How a run's children end after its cancellation, its failure, or the deadline of their race.
import { sleep } from '../support/async.js'
import { keyId } from '../worker/effects.js'
import {
  type Entry,
  hasEnded,
  isOpen,
  type PendingOperation,
  resourcesOf,
  type RunRecord,
} from './formats.js'
import { readKey } from './reads.js'
import type { Run } from './run.js'
import { windowMillis } from './start-window.js'
import { cancellationOf } from './stop.js'

const expired =
  'the child was cancelled after the deadline of its ctx.race, which the code has changed'

const childrenOf = ({ record }: Run) =>
  Object.entries(record.pending).filter(([, { child }]) => child)

const isPastGrace = ({ cancelled, until }: PendingOperation) => cancelled && until === undefined

async function readChild(run: Run, op: string): Promise<RunRecord | undefined> {
  const id = keyId(resourcesOf(run.pending(op)!.child!).records, `${run.uid}:${op}`)
  return (await readKey(run.step.host.worker.reader, id)).value as RunRecord | undefined
}

/** Requests another turn for the children that do not fit this one. */
function cancelChildren(run: Run): void {
  for (const [op, { cancellable, cancelled, until }] of childrenOf(run)) {
    if (cancellable === false || cancelled || until !== undefined) continue
    if (!run.budget.trySpend(1, 0, 1)) return run.continue()
    run.beginGrace(op)
  }
}

/** Such a child has lost its race, so the code must get the timer instead of this error. */
export const isCancelledAfterDeadline = (run: Run, { op, at, error }: Entry): boolean =>
  error?.code === 'cancelled' && (run.pending(op!)?.deadline ?? Infinity) <= at

/** Of the children that may have cancelled themselves. */
export function passedDeadlines(run: Run): [op: string, deadline: number][] {
  if (!run.record.hasChildren) return []
  return childrenOf(run).flatMap(([op, { deadline, cancelled }]) =>
    deadline !== undefined && (cancelled || deadline <= run.now()) ? [[op, deadline]] : [],
  )
}

/** Returns the children whose deadline new code has lifted, and resends their held errors. */
export function releaseFromDeadlines(run: Run, passed: [string, number][]): string[] {
  const lifted = passed
    .filter(([op, before]) => run.pending(op) && (run.pending(op)!.deadline ?? Infinity) > before)
    .map(([op]) => op)
  for (const op of lifted)
    if (isPastGrace(run.pending(op)!))
      run.send({ type: 'result', uid: run.uid, op, error: { code: 'cancelled', message: expired } })
  return lifted
}

/**
 * Gives a child up after its grace period, unless it has completed and its result follows. Resolves
 * with the operations of those that have not ended. If the code has failed, they stay pending for
 * `drainForFailure`.
 */
export async function drainForCancellation(run: Run, hasFailed = false): Promise<string[]> {
  cancelChildren(run)
  const unfinished: string[] = []
  for (const [op, operation] of childrenOf(run)) {
    if (!isPastGrace(operation) || operation.cancellable === false) continue
    const child = await readChild(run, op)
    if (!child || !hasEnded(child)) {
      unfinished.push(op)
      if (!hasFailed) delete run.record.pending[op]
    } else if (child.status !== 'completed') delete run.record.pending[op]
  }
  return unfinished
}

/**
 * Resolves with true once the run may fail. It waits beyond the grace period for a child that is not
 * cancellable, or that is compensating. It then terminates the others, and like a client's
 * `terminate` lets their start windows pass after that has committed.
 */
export async function drainForFailure(run: Run, leaseId: string): Promise<boolean> {
  cancelChildren(run)
  const children = childrenOf(run)
  if (!children.every(([, operation]) => isPastGrace(operation))) return false
  for (const [op] of children) {
    const child = await readChild(run, op)
    if (child && isOpen(child) && cancellationOf(child) !== 'none') return false
  }
  const { record } = run
  // The worker batches a lease's steps, so an earlier turn may be uncommitted.
  if (children.length > 0 || record.terminationLease === leaseId) {
    for (const [op] of children) if (run.budget.trySpend(1, 0, 1)) run.terminateChild(op)
    record.terminationLease = leaseId
    run.continue()
    return false
  }
  if (record.terminationLease) await sleep(windowMillis)
  record.terminationLease = undefined
  return true
}
