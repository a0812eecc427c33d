// A branch that awaits I/O outside `ctx.run` looks idle, and continues only after its turn has ended.
// The worker then tells the run, which stays blocked until a replay no longer continues by itself.
import { handlerScope } from '../handler-scope.js'
import { route } from '../http/path.js'
import type { Transport } from '../http/transport.js'
import { sleep } from '../support/async.js'
import { toRunError } from './errors.js'
import type { Replay } from './replay.js'
import type { Reporter } from './reporter.js'
import type { Run } from './run.js'

const probationMillis = { min: 1000, max: 10_000 }

export function reportStrays(
  replay: Replay,
  { id, uid, resources }: Run,
  transport: Transport,
  reporter: Reporter,
): void {
  const calledAt = performance.now()
  const report = () => {
    reporter.warn(
      'a branch awaited something other than a ctx operation, so its work is dropped; move I/O and timers into ctx.run',
    )
    const payload = { type: 'continue', uid, strayMs: Math.ceil(performance.now() - calledAt) }
    const items = [{ queue: resources.queue.name, partition: id, payload }]
    transport
      .send({ method: 'POST', path: route`/push`, body: { items }, untraced: true })
      .catch((error: unknown) =>
        reporter.warn('it could not be blocked', toRunError('error', error)),
      )
  }
  const onStray = () => handlerScope.run(undefined, report)
  replay.onStray = onStray
}

/** Gives the code time to block its replay again. It needed `strayMs` before. */
export async function awaitStray(replay: Replay, strayMs: number): Promise<void> {
  const seen = new AbortController()
  const onStray = () => seen.abort()
  replay.onStray = onStray
  if (replay.outcome.status !== 'blocked')
    await sleep(Math.min(probationMillis.max, probationMillis.min + 2 * strayMs), seen.signal)
  replay.onStray = undefined
}
