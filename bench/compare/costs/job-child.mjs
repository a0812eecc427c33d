// The producer or the worker of the job workload.
import { serveCommands } from '../support/children.mjs'
import { createClient } from '../support/servers/queen.mjs'

const batch = 100
const text = 'x'.repeat(100)
const queen = createClient(JSON.parse(process.argv[3]))
let queue
let remaining = 0
let onDrained

function onEvent({ type, messages }) {
  if (type === 'committed' && (remaining -= messages.length) === 0) onDrained()
}

serveCommands({
  async work() {
    await queen.queue('jobs').config({ unordered: true }).create()
    void queen.worker('jobs', { group: 'bench', onEvent }, async () => {}).run()
  },
  connect: () => void (queue = queen.queue('jobs')),
  async produce(count) {
    for (let first = 0; first < count; first += batch) {
      const length = Math.min(batch, count - first)
      await queue.push(Array.from({ length }, (_, index) => ({ data: { n: first + index, text } })))
    }
  },
  drain: (count) => (remaining += count) > 0 && new Promise((resolve) => (onDrained = resolve)),
})
