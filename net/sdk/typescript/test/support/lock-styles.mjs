// Common ways to make one branch wait for another. Each creates a function that calls `work` in turn.
import { gate } from './helpers.mjs'

/** `acquire` gets a promise if the lock is taken. */
function queued(acquire) {
  const waiters = []
  let users = 0
  return async (work) => {
    const turn = acquire(users++ > 0 && new Promise((resolve) => waiters.push(resolve)))
    if (turn) await turn
    try {
      return await work()
    } finally {
      users--
      waiters.shift()?.()
    }
  }
}

export const lockStyles = {
  'a queue of waiters': () => queued((turn) => turn),
  'an acquire that returns a promise': () => queued((turn) => Promise.resolve(turn)),
  'an async acquire': () => queued(async (turn) => void (await turn)),
  'a ticket lock'() {
    let last
    return async (work) => {
      const [previous, ticket] = [last, gate()]
      last = ticket
      await previous
      return work().finally(ticket.open)
    }
  },
  'a chain of promises'() {
    let last = Promise.resolve()
    return (work) => (last = last.then(work, work))
  },
  'a queue of callbacks'() {
    const callbacks = []
    function release() {
      callbacks.shift()
      callbacks[0]?.()
    }
    return (work) =>
      new Promise((resolve, reject) => {
        if (callbacks.push(() => work().then(resolve, reject).finally(release)) === 1)
          callbacks[0]()
      })
  },
  'an event'() {
    const event = gate()
    let users = 0
    return async (work) => {
      if (users++ > 0) await event
      return work().finally(event.open)
    }
  },
}
