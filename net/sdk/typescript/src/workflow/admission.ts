// Chooses the open operations that may begin. Each takes space in the record, which is limited.
import { limits } from './formats.js'
import { dueTimeOf, type Operation } from './operation.js'

/** What the record reserves for functions behind the first 128 operations, and again for children. */
const reservedBytes = 8 << 10
const bytesBesidesId = 100

/**
 * The first 128, and behind them the timer that is due first and some functions and children. So
 * operations of one kind cannot hold up those of another. `endTime` affects only the choice of that
 * timer.
 */
export function admit(
  open: Iterable<Operation>,
  endTime = ({ request }: Operation) => dueTimeOf(request),
): Operation[] {
  const admitted: Operation[] = []
  const usage = { run: { count: 0, bytes: 0 }, call: { count: 0, bytes: 0 } }
  let places = limits.pending
  let nextTimer: Operation | undefined
  let nextDueTime = Infinity
  for (const operation of open) {
    const { id, request } = operation
    const dueTime = endTime(operation)
    if (request.kind === 'run' || request.kind === 'call') {
      const used = usage[request.kind]
      if (places-- <= 0) used.bytes += Buffer.byteLength(id) + bytesBesidesId
      if (++used.count <= limits.pending && used.bytes <= reservedBytes) admitted.push(operation)
    } else if (dueTime === Infinity) {
      // A `receive` without a timeout works without beginning, and a loop can leave one in every round.
      if (admitted.length < limits.pending) admitted.push(operation)
    } else {
      if (places-- > 0) admitted.push(operation)
      else if (dueTime < nextDueTime) nextTimer = operation
      nextDueTime = Math.min(nextDueTime, dueTime)
    }
  }
  return nextTimer ? [...admitted, nextTimer] : admitted
}
