// One pair of signal listeners for all clients of the process.
import { constants } from 'node:os'

interface Closable {
  close(): Promise<void>
}

const signals = ['SIGTERM', 'SIGINT'] as const
const clients = new Set<Closable>()
let shuttingDown = false

function onSignal(signal: NodeJS.Signals): void {
  if (shuttingDown) process.exit(128 + constants.signals[signal])
  shuttingDown = true
  // An application with its own listener decides when to exit.
  const exits = process.listenerCount(signal) === 1
  void Promise.allSettled([...clients].map((client) => client.close())).then((results) => {
    if (results.some(({ status }) => status === 'rejected')) process.exitCode = 1
    if (exits) setImmediate(() => process.exit())
  })
}

export function closeOnSignal(client: Closable): void {
  if (clients.size === 0 && !shuttingDown)
    for (const signal of signals) process.prependListener(signal, onSignal)
  clients.add(client)
}

export function ignoreSignals(client: Closable): void {
  clients.delete(client)
  if (clients.size === 0 && !shuttingDown)
    for (const signal of signals) process.off(signal, onSignal)
}
