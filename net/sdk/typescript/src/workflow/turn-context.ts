import type { Transport } from '../http/transport.js'
import type { BrokerClock } from './broker-clock.js'
import type { Workflow } from './definition.js'
import type { FunctionPool } from './function-pool.js'
import type { HintWatcher } from './hints.js'
import type { ReplayCache } from './replay-cache.js'
import type { RestoreWatch } from './restore-watch.js'
import type { ResultWaiter } from './result.js'
import type { StartWindow } from './start-window.js'

/** What the turns of one worker share. */
export interface TurnContext {
  workflow: Workflow
  hints: HintWatcher
  replays: ReplayCache
  results: ResultWaiter
  pool: FunctionPool
  clock: BrokerClock
  window: StartWindow
  restores: RestoreWatch
  transport: Transport
}
