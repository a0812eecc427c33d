// A producer or a worker process.
import { serveCommands } from '../support/children.mjs'
import { distinctCount, lanes, payments } from './workload.mjs'

const requestsInFlight = 64
const system = await import(`./systems/${process.argv[2]}.mjs`)
const options = JSON.parse(process.argv[3])
let submit
let prepared
let remaining = 0
let onDrained

function onHandled(count) {
  remaining -= count
  if (remaining <= 0) onDrained?.()
}

async function submitInOrder(lane) {
  for (const payment of lane) await submit(payment)
}

serveCommands({
  connect: async () => (submit = await system.producer(options)),
  prepare: (load) => (prepared = lanes(payments(load), requestsInFlight)),
  produce: () => Promise.all(prepared.map(submitInOrder)),
  work: () => system.worker(options, onHandled),
  expect(load) {
    remaining = system.dropsRepeatsAtSubmission ? distinctCount(payments(load)) : load.count
  },
  drain: () => remaining > 0 && new Promise((resolve) => (onDrained = resolve)),
})
