import { setImmediate as nextTurn } from 'node:timers/promises'

/** Passes the payments of one event loop turn to a single `send`, as Queen's SDK merges pushes. */
export function merged(send) {
  const pending = []
  let sent
  return (payment) => {
    if (pending.length === 0) sent = nextTurn().then(() => send(pending.splice(0)))
    pending.push(payment)
    return sent
  }
}
