import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { defineQueue } from 'queen-sdk'
import {
  dataOf,
  eventually,
  gate,
  range,
  recordResponses,
  runWorker,
  testBroker,
} from './support/helpers.mjs'

let broker, queen
before(async () => ({ queen } = broker = await testBroker()))
after(() => broker.stop())

const maxStoredBytes = 1 << 20

/** Creates a queue that is at its size limit. */
async function fill(name) {
  await queen.queue(name).config({ maxStoredBytes }).create()
  await queen
    .queue(name)
    .partition('filler')
    .push(range(2).map(() => 'x'.repeat(maxStoredBytes / 2)))
  await eventually(async () => (await queen.admin.getQueue(name)).storedBytes >= maxStoredBytes)
}
const makeRoom = (name) =>
  queen
    .queue(name)
    .config({ maxStoredBytes: 2 * maxStoredBytes })
    .create()
const stored = async (name) =>
  dataOf((await broker.messages(name)).filter(({ partition }) => partition !== 'filler'))

test('storedBytes is null without a limit', async () => {
  await fill('counted')
  await queen.queue('uncounted').push(1)
  const { queues } = await queen.admin.listQueues()
  const bytes = (name) => queues.find((queue) => queue.name === name).storedBytes
  assert.deepEqual([bytes('counted') >= maxStoredBytes, bytes('uncounted')], [true, null])
})

test('a push and a transaction wait for room, and throw when their attempts are spent', async (t) => {
  await fill('direct')
  const push = (client) => client.queue('direct').push('pushed')
  const commit = (client) =>
    client
      .transaction()
      .queue('direct')
      .push('committed')
      .kv.incr('direct', 'n', { forever: true })
      .commit()
  const impatient = broker.client({ retry429: { maxAttempts: 1 } })
  for (const send of [push, commit]) {
    const error = await send(impatient).catch((error) => error)
    assert.deepEqual(
      [error.status, error.code, error.result.queue, error.retryAfterSeconds],
      [429, 'queue_full', 'direct', 1],
    )
  }
  const count = recordResponses(t)
  const sent = Promise.all([push(queen), commit(queen)])
  await eventually(() => count('push', 429) > 0 && count('transaction', 429) > 0)
  await makeRoom('direct')
  await sent
  assert.deepEqual(
    [(await stored('direct')).sort(), await broker.state('direct', 'n')],
    [['committed', 'pushed'], 1],
  )
})

test('a buffer waits for room beyond its rejection limit, but not beyond close', async (t) => {
  await Promise.all(['buffered', 'closing'].map(fill))
  const dropped = []
  const options = {
    messageCount: 2,
    onBufferError: (items, { code }) => dropped.push([items[0].payload, code]),
  }
  const [patient, closing] = range(2).map(() => broker.client({ retry429: { maxAttempts: 1 } }))
  const count = recordResponses(t)
  await closing.queue('closing').buffer(options).push('abandoned')
  await patient.queue('buffered').buffer(options).push(range(5))
  await closing.close()
  // Five of these were the closing client's.
  await eventually(() => count('push', 429) > 10)
  await makeRoom('buffered')
  await patient.flushAllBuffers()
  assert.deepEqual([await stored('buffered'), dropped], [range(5), [['abandoned', 'queue_full']]])
})

test('a step waits for room without a rerun or a retry, and delays no other job', async (t) => {
  await fill('waits.out')
  const queue = defineQueue('waits', { unordered: true, retryLimit: 0 })
  await queen.queue(queue).create()
  await queen.queue(queue).push(range(20))
  const calls = []
  const { committed, events } = runWorker(t, queen, queue, { concurrency: 4 }, ({ data }, step) => {
    calls.push(data)
    if (data === 0) step.push('waits.out', data)
  })
  await eventually(() => committed().length === 19 && events('queueFull').length > 0)
  const count = recordResponses(t)
  await eventually(() => count('steps') + count('transaction') >= 2)
  await makeRoom('waits.out')
  await broker.settle()
  assert.deepEqual(
    [calls.length, await stored('waits.out'), await broker.deadLetters(queue)],
    [20, [0], []],
  )
  assert.deepEqual(
    events('queueFull').map(({ message, queue }) => [message.data, queue]),
    [[0, 'waits.out']],
  )
  assert.deepEqual([events('retried'), events('leaseLost'), events('connection')], [[], [], []])
})

test('in a partition, the steps before a waiting one commit and those after it keep their order', async (t) => {
  await fill('ordered.out')
  await queen.queue('ordered').push(range(4))
  const state = { ns: 'ordered', initial: 0, forever: true }
  const { committed, events } = runWorker(t, queen, 'ordered', { state }, ({ data }, step) => {
    step.state++
    if (data > 0) step.push('ordered.out', data)
  })
  await eventually(() => events('queueFull').length > 0)
  assert.deepEqual(committed(), [0])
  await makeRoom('ordered.out')
  await broker.settle()
  assert.deepEqual(
    [await stored('ordered.out'), await broker.state('ordered', 'Default'), events('connection')],
    [[1, 2, 3], 4, []],
  )
})

test('a running handler can read while an earlier step waits for room', async (t) => {
  await fill('reads.out')
  await queen.queue('reads').push(range(2))
  const read = gate()
  const { events } = runWorker(t, queen, 'reads', {}, async ({ data }, step) => {
    if (data === 0) return step.push('reads.out', data)
    await eventually(() => events('queueFull').length > 0)
    read.open((await step.kv.get('reads', 'absent')) ?? 'absent')
  })
  assert.equal(await read, 'absent')
  await makeRoom('reads.out')
  await broker.settle()
  assert.deepEqual(await stored('reads.out'), [0])
})

test('after the grace period a waiting step is handed back without spending a retry', async (t) => {
  await fill('stops.out')
  await queen.queue('stops').push(1)
  const { worker, events } = runWorker(t, queen, 'stops', { grace: '10ms' }, (_, step) =>
    step.push('stops.out', 1),
  )
  await eventually(() => events('queueFull').length > 0)
  await worker.stop()
  const [message] = await queen.queue('stops').group('g').pop()
  assert.deepEqual([message.data, message.retryCount, await stored('stops.out')], [1, 0, []])
})

test('a worker can push to the full queue that it drains', async (t) => {
  await fill('drains')
  const { events } = runWorker(t, queen, 'drains', {}, ({ partition }, step) => {
    if (partition === 'filler') step.push('drains', 'follow-up', { partition: 'next' })
  })
  await broker.settle()
  assert.deepEqual([await stored('drains'), events('queueFull')], [['follow-up', 'follow-up'], []])
})
