// Workloads of plain HTTP requests. Their figures are the server's CPU time.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { urlOf } from '../support/servers/queen.mjs'

const agent = new Agent({ keepAlive: true })
const group = 'consumerGroup=bench&subscriptionMode=all'
/** Time for a pop to reach its consumer group before the push. */
const parkMillis = 100

const times = (length, make) => Array.from({ length }, (_, index) => make(index))
const payloads = times(4093, () => randomBytes(127).toString('hex'))
let pushed = 0

async function call(options, path, body) {
  const method = body ? 'POST' : 'GET'
  const sent = request(`${urlOf(options)}/api/v1/${path}`, { method, agent })
  const [response] = await once(sent.end(JSON.stringify(body)), 'response')
  const received = await text(response)
  assert.ok(response.statusCode < 300, received)
  return received && JSON.parse(received)
}

async function push(options, queue, partitions) {
  const items = partitions.map((partition) => ({
    queue,
    partition,
    payload: payloads[pushed++ % payloads.length],
  }))
  assert.equal((await call(options, 'push', { items })).length, items.length)
}

async function popAndAck(options, queue, partition) {
  const path = `pop/queue/${queue}/partition/${partition}?${group}&batch=${options.batch}`
  const { messages, leaseId } = await call(options, path)
  assert.equal(messages.length, options.batch)
  const acknowledgments = messages.map(({ transactionId, partitionId }) => ({
    transactionId,
    partitionId,
    leaseId,
    status: 'completed',
  }))
  const results = await call(options, 'ack/batch', { consumerGroup: 'bench', acknowledgments })
  assert.equal(results.filter(({ success }) => success).length, options.batch)
}

/** The figures are per message. */
export function pushAndPop({ server, options, count, measure }) {
  const { connections, batch } = options
  const requests = Math.ceil(count / connections / batch)
  const run = (title, send) =>
    measure({ [title]: server }, requests * connections * batch, () =>
      Promise.all(
        times(connections, async (index) => {
          for (let sent = 0; sent < requests; sent++) await send(`p${index}`)
        }),
      ),
    )
  return {
    slice: async () => ({
      ...(await run('push', (partition) => push(options, 'plain', Array(batch).fill(partition)))),
      ...(await run('pop and ack', (partition) => popAndAck(options, 'plain', partition))),
    }),
  }
}

/** The figures are per request. */
export function fanOut({ server, options, count, measure }) {
  async function run(number, partitions) {
    const queue = `fan-out-${number}-${partitions}`
    await call(options, 'configure', { queue, options: {} })
    await call(options, `pop/queue/${queue}?${group}`)
    const pop = call(options, `pop/queue/${queue}?${group}&batch=1&wait=true&timeout=60000`)
    await sleep(parkMillis)
    return measure({ [`${partitions} partitions`]: server }, 1, async () => {
      await push(options, queue, times(partitions, String))
      assert.equal((await pop).messages.length, 1)
    })
  }
  return {
    slice: async (number) => ({
      ...(await run(number, count)),
      ...(await run(number, 10 * count)),
    }),
  }
}
