// Workers need real timers, and would hang without a message under a test runner's fake ones.
import { once } from 'node:events'

/** Its timer is internal to Node, so replacing the global functions does not affect it. */
const realTimeout = AbortSignal.timeout.bind(AbortSignal)
const checks = 20
const checkMillis = 100

/** Rejects if timers do not fire although the event loop runs. Fake timers that advance by themselves pass. */
export async function assertTimersRun(): Promise<void> {
  const fired = new Promise((resolve) => setTimeout(() => setImmediate(resolve, true)))
  for (let check = 0; check < checks; check++)
    if ((await Promise.race([fired, once(realTimeout(checkMillis), 'abort')])) === true) return
  throw new Error(
    'workers cannot run under fake timers; use real timers, or fake only Date, and move the time with broker.advance()',
  )
}
