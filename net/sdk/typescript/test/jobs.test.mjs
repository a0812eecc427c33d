import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { defineQueue } from 'queen-sdk'
import { range, runWorker, testBroker, toItems } from './support/helpers.mjs'

let broker, queen
before(async () => ({ queen } = broker = await testBroker()))
after(() => broker.stop())

const sorted = (numbers) => numbers.toSorted((a, b) => a - b)

async function jobQueue(name, items, options = {}) {
  const queue = defineQueue(name, { unordered: true, ...options })
  await queen.queue(queue).push(toItems(items))
  return queue
}

test('create keeps the defaults of an unordered queue, and sends the new options', async () => {
  const { options } = await queen.queue('defaults').config({ unordered: true }).create()
  const defaults = {
    completedRetentionSeconds: 3600,
    retryDelay: 1000,
    retryBackoff: 2,
    retryJitter: 0.2,
    deliveryLimit: 5,
    idlePartitionSeconds: 60,
  }
  assert.deepEqual(options, { ...options, ...defaults })
  const chosen = {
    retryDelay: 10,
    retryBackoff: 1.5,
    retryDelayMax: 99,
    retryJitter: 0.5,
    idlePartitionSeconds: 120,
    maxStoredBytes: 1 << 20,
  }
  const plain = (await queen.queue(defineQueue('chosen', chosen)).create()).options
  assert.deepEqual(plain, { ...plain, ...chosen, unordered: false, completedRetentionSeconds: 0 })
})

const queueBackoff = { retryDelay: 1000, retryBackoff: 2, retryDelayMax: 5000, retryJitter: 0 }
for (const [name, queueOptions, options, delays] of [
  ['an unordered queue', { unordered: true, ...queueBackoff }, {}, [1000, 2000, 4000, 5000]],
  [
    'an ordered queue with retryBackoff',
    { ...queueBackoff, retryBackoff: 3 },
    {},
    [1000, 3000, 5000],
  ],
  ['a constant delay', { retryDelay: 7000, retryBackoff: 1 }, {}, [7000, 7000]],
  ['a queue without options', {}, {}, [1000, 2000, 4000]],
]) {
  test(`the queue sets the retry delays for ${name}`, async (t) => {
    await queen
      .queue(name)
      .config({ ...queueOptions, retryLimit: delays.length })
      .create()
    await queen.queue(name).push(1)
    let calls = 0
    const { events } = runWorker(t, queen, name, options, () => {
      throw new Error(`failure ${++calls}`)
    })
    for (const [index, delay] of delays.entries()) {
      await broker.advance(`${delay - 1}ms`)
      assert.equal(calls, index + 1)
      await broker.advance('1ms')
      assert.equal(calls, index + 2)
    }
    assert.deepEqual(
      [events('retried').map(({ delayMillis }) => delayMillis), events('deadLettered').length],
      [delays, 1],
    )
  })
}

test('pop and consume take many jobs at once', async () => {
  const queue = await jobQueue('plain', range(30))
  const reader = (group) => queen.queue(queue).group(group).subscriptionMode('all')
  assert.equal((await reader('pop').batch(30).popResult()).autopilot.partitions, 30)
  const seen = []
  await reader('consume')
    .each()
    .limit(30)
    .consume(({ data }) => seen.push(data))
  assert.deepEqual(sorted(seen), range(30))
})
