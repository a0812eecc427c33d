// SIGTERM and SIGINT. The process has one pair of listeners, and only while there is work to finish.
import { constants } from 'node:os'
import { sharedByCopies } from '../support/copies.js'

/** Work that must be finished before the process ends. */
export interface Activity {
  /** A `consumer` is a running worker or `consume`. */
  kind: 'consumer' | 'buffer' | 'lock'
  finish(): Promise<unknown>
}

const signals = ['SIGTERM', 'SIGINT'] as const
/** Node loses a signal that is pending when its listener is removed, so brief gaps keep it. */
const lingerMillis = 100
const cleanupMillis = 5000
/** Launchers such as `node --watch` forward a Ctrl-C that the terminal has already delivered. */
const echoMillis = 1000
const activities = new Set<Activity>()
let state: 'idle' | 'listening' | 'finishing' | 'exiting' = 'idle'
let linger: NodeJS.Timeout | undefined
let signalledAt = -Infinity

/** Each copy of the SDK would take another's listeners for the application's, and none would exit. */
const shutdown = sharedByCopies('shutdown', {
  activities,
  listen,
  stopListeningIfIdle,
  isExiting: () => state === 'exiting',
})

/** Whether buffers are being flushed for the last time. */
export const processIsExiting = (): boolean => shutdown.isExiting()

function listen(): void {
  if (state !== 'idle') return
  state = 'listening'
  for (const signal of signals) process.prependListener(signal, onSignal)
}

function removeListeners(): void {
  for (const signal of signals) process.off(signal, onSignal)
}

function stopListeningIfIdle(): void {
  if (state !== 'listening' || activities.size > 0) return
  state = 'idle'
  removeListeners()
}

/** Exit hooks such as `signal-exit` count the listeners, and act only if they are the last. */
const isExitHook = (listener: object): boolean =>
  /\b(listeners|listenerCount)\(/.test(Function.prototype.toString.call(listener))

function onSignal(signal: NodeJS.Signals): void {
  if (state !== 'listening') {
    if (performance.now() - signalledAt < echoMillis) return
    process.exit(128 + constants.signals[signal])
  }
  signalledAt = performance.now()
  state = 'finishing'
  const exiting = process
    .listeners(signal)
    .every((other) => other === onSignal || isExitHook(other))
  void (exiting ? finishAndExit(signal) : finishAndContinue())
}

/** Returns the number of activities of that kind. */
async function finish(kind: Activity['kind']): Promise<number> {
  const selected = [...activities].filter((activity) => activity.kind === kind)
  const results = await Promise.allSettled(selected.map((activity) => activity.finish()))
  if (results.some(({ status }) => status === 'rejected')) process.exitCode = 1
  return selected.length
}

/** Locks stay held, because the application may still be working under them. */
async function finishAndContinue(): Promise<void> {
  await finish('consumer')
  await finish('buffer')
  state = 'listening'
  stopListeningIfIdle()
}

/** Lets the code after `run()` finish. A server or an interval would keep the event loop alive forever. */
function awaitCleanup(): Promise<unknown> {
  return new Promise((resolve) => {
    process.once('beforeExit', resolve)
    setTimeout(resolve, cleanupMillis).unref()
  })
}

async function finishAndExit(signal: NodeJS.Signals): Promise<void> {
  // A signal is the normal end of a consumer. Any other program was interrupted, and must say so.
  const consumed = (await finish('consumer')) > 0
  if (consumed) {
    void finish('buffer')
    await awaitCleanup()
    await finish('consumer') // Any that the application has started meanwhile.
  } else process.exitCode = 128 + constants.signals[signal]
  state = 'exiting'
  await finish('buffer')
  await finish('lock')
  if (consumed) return void setImmediate(() => process.exit())
  removeListeners()
  process.kill(process.pid, signal)
  // The first process of a container ignores signals that it does not handle.
  setTimeout(() => process.exit(), lingerMillis)
}

/** The activities of one client. */
export class Activities {
  readonly #own = new Set<Activity>()

  constructor(private handlesSignals: boolean) {}

  /** Returns the function that ends the activity. */
  begin(activity: Activity): () => void {
    this.#own.add(activity)
    if (this.handlesSignals) {
      shutdown.activities.add(activity)
      shutdown.listen()
    }
    return () => {
      this.#own.delete(activity)
      if (!shutdown.activities.delete(activity)) return
      if (activity.kind === 'consumer') shutdown.stopListeningIfIdle()
      else
        linger = linger?.refresh() ?? setTimeout(shutdown.stopListeningIfIdle, lingerMillis).unref()
    }
  }

  /** Finishes the activities of one kind, whether or not signals are handled. */
  finish(kind: Activity['kind']): Promise<unknown> {
    const selected = [...this.#own].filter((activity) => activity.kind === kind)
    return Promise.allSettled(selected.map((activity) => activity.finish()))
  }

  handleSignals(enabled: boolean): void {
    this.handlesSignals = enabled
    for (const activity of this.#own) shutdown.activities[enabled ? 'add' : 'delete'](activity)
    if (shutdown.activities.size > 0) shutdown.listen()
    else shutdown.stopListeningIfIdle()
  }
}
