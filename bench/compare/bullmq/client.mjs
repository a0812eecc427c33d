// The producer and worker of one measurement of compare.mjs. A process loads only one of the two
// libraries, because the SDK's AsyncLocalStorage slows down all promises of its process.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

const { packages, system, port, pid, jobs, concurrency, batch, bytes } = JSON.parse(process.argv[2])

/** Each starts a worker that reports jobs whose completion the server has confirmed. */
const systems = {
  async bullmq(onCompleted) {
    const { Queue, Worker } = createRequire(packages)('bullmq')
    // ioredis's enableAutoPipelining stays off, because it lowers BullMQ's rate.
    const connection = { host: '127.0.0.1', port }
    const queue = new Queue('jobs', { connection, defaultJobOptions: { removeOnComplete: true } })
    const worker = new Worker('jobs', async () => {}, { connection, concurrency })
    worker.on('completed', () => onCompleted(1))
    worker.on('error', assert.fail)
    return {
      push: (payloads) => queue.addBulk(payloads.map((data) => ({ name: 'job', data }))),
      remaining: () => queue.getJobCountByTypes(),
    }
  },
  async queen(onCompleted) {
    const { Queen } = await import('../../../net/sdk/typescript/dist/index.mjs')
    const queen = new Queen({ url: `http://127.0.0.1:${port}`, handleSignals: false })
    await queen.queue('jobs').config({ unordered: true }).create()
    const onEvent = ({ type, messages }) => type === 'committed' && onCompleted(messages.length)
    void queen.worker('jobs', { group: 'bench', concurrency, onEvent }, async () => {}).run()
    return {
      push: (payloads) => queen.queue('jobs').push(payloads),
      remaining: async () => (await queen.admin.getQueueDepth('jobs', 'bench')).pending,
    }
  },
}

/** Includes the server's finished children, such as Redis's log rewrites. A tick is 10 ms. */
function cpuMicros() {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ')
  const { user, system } = process.cpuUsage()
  return {
    server: fields.slice(11, 15).reduce((sum, ticks) => sum + ticks * 10_000, 0),
    client: user + system,
  }
}

let outstanding, onDrained
const { push, remaining } = await systems[system]((count) => {
  if ((outstanding -= count) === 0) onDrained()
})

async function pushAndComplete(count) {
  outstanding = count
  const drained = new Promise((resolve) => (onDrained = resolve))
  const text = 'x'.repeat(bytes)
  for (let first = 0; first < count; first += batch)
    await push(
      Array.from({ length: Math.min(batch, count - first) }, (_, n) => ({ n: first + n, text })),
    )
  await drained
}

await pushAndComplete(Math.ceil(jobs / 10))
const [startedAt, before] = [performance.now(), cpuMicros()]
await pushAndComplete(jobs)
const [seconds, after] = [(performance.now() - startedAt) / 1000, cpuMicros()]
assert.deepEqual([await remaining(), outstanding], [0, 0])
const figures = {
  rate_per_s: jobs / seconds,
  server_cpu_us: (after.server - before.server) / jobs,
  client_cpu_us: (after.client - before.client) / jobs,
}
process.send(figures, () => process.exit())
