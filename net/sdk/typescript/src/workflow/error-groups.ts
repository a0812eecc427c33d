// Lets a `catch` block for `Cancelled` and its like handle the error of `Promise.any`.
import { NonRetryable, type QueenError } from '../errors.js'
import { copyBrands } from '../support/copies.js'
import { Cancelled, StepFailed } from './errors.js'

export const isGroup = (error: unknown): error is AggregateError =>
  error instanceof AggregateError && Array.isArray(error.errors) && error.errors.length > 0

const membersOf = (error: unknown): unknown[] =>
  isGroup(error) ? error.errors.flatMap(membersOf) : [error]

/** The indexes of different maps cannot be merged. */
function completedOf(group: AggregateError): Map<number, unknown> {
  const cancellations = membersOf(group).filter((each) => each instanceof Cancelled)
  const found = new Set(cancellations.map(({ completed }) => completed).filter(({ size }) => size))
  if (found.size > 1)
    throw new TypeError(
      'several maps in this group have completed items; read completed from each of its errors',
    )
  return [...found][0] ?? new Map<number, unknown>()
}

/** Gives the group the SDK's class and fields of `member`. An application's fields could replace `errors`. */
export function presentAs(group: AggregateError, member: QueenError): void {
  copyBrands(member, group)
  Object.assign(group, { message: member.message, code: member.code })
  if (member instanceof StepFailed)
    Object.assign(group, { op: member.op, reason: member.reason, failure: member.failure })
  if (member instanceof Cancelled)
    Object.defineProperty(group, 'completed', { get: () => completedOf(group), configurable: true })
}

/** The name of an application's class that a member of the group has, and the group therefore lacks. */
export function findHiddenClass(error: unknown): string | undefined {
  if (!isGroup(error)) return undefined
  // Names also match the classes of another copy of the SDK.
  const own = [Cancelled.name, StepFailed.name, NonRetryable.name]
  const names = membersOf(error).map((each) => (each as Error).constructor.name)
  return names.find((name) => !own.includes(name))
}
