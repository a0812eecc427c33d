import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { after, before, test } from 'node:test'
import { defineQueue, NonRetryable } from 'queen-sdk'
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

const sorted = (numbers) => numbers.toSorted((a, b) => a - b)

async function jobQueue(name, items, options = {}) {
  const queue = defineQueue(name, { unordered: true, ...options })
  await queen.queue(queue).create()
  await queen.queue(queue).push(items)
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

test('jobs run in parallel up to the concurrency, and one that fails or hangs delays no other', async (t) => {
  const [full, release] = [gate(), gate()]
  let [running, most] = [0, 0]
  const queue = await jobQueue('parallel', range(40))
  const { committed, events } = runWorker(
    t,
    queen,
    queue,
    { concurrency: 10 },
    async ({ data }) => {
      most = Math.max(most, ++running)
      if (running === 10) full.open()
      await (data === 1 ? release : full)
      running--
      if (data === 0) throw new Error('broken')
    },
  )
  await eventually(() => committed().length === 38 && events('retried').length === 1)
  assert.deepEqual([sorted(committed()), most], [range(40).slice(2), 10])
  release.open()
})

test('a request commits 64 jobs and leases the next, also if they share a key or fail', async (t) => {
  const queue = await jobQueue('bulk', range(640), { retryLimit: 0 })
  const count = recordResponses(t)
  const { committed, events } = runWorker(
    t,
    queen,
    queue,
    { concurrency: 64 },
    ({ data }, step) => {
      if (data % 10 === 0) throw new Error('broken')
      step.kv.incr('bulk', 'done', 1, { forever: true })
    },
  )
  await eventually(() => committed().length + events('deadLettered').length === 640)
  // A pop may return fewer partitions than are ready.
  assert.ok(count('steps') + count('transaction') + count('pop') <= 40)
  assert.deepEqual(
    [await broker.state('bulk', 'done'), events('deadLettered').length, events('retried')],
    [576, 64, []],
  )
})

test('a job whose commit is rejected fails alone', async (t) => {
  const queue = await jobQueue('rejected', range(20))
  const { committed, events } = runWorker(
    t,
    queen,
    queue,
    { concurrency: 20 },
    ({ data }, step) => {
      if (data === 0) step.kv.incr('rejected', 'n', 2, { max: 1, forever: true })
      if (data === 1) step.push('rejected.out', 1, { headers: { 'queen-x': '' } })
    },
  )
  await broker.settle()
  const failed = (type) => events(type).map(({ message }) => message.data)
  assert.deepEqual(
    [sorted(committed()), failed('retried'), failed('deadLettered')],
    [range(20).slice(2), [0], [1]],
  )
})

test('a trickle of jobs does not leave one waiting pop per slot', async (t) => {
  const queue = await jobQueue('trickle', [])
  const release = range(8).map(gate)
  let started = 0
  const { committed, worker } = runWorker(
    t,
    queen,
    queue,
    { concurrency: 8 },
    ({ data }) => (started++, release[data]),
  )
  await queen.queue(queue).push(range(8))
  await eventually(() => started === 8)
  let pops = 0
  const record = ({ request }) => (pops += request.path.includes('/pop/queue/trickle'))
  subscribe('http.client.request.start', record)
  t.after(() => unsubscribe('http.client.request.start', record))
  for (const n of range(8)) {
    release[n].open()
    await eventually(() => committed().length === n + 1)
  }
  await worker.stop()
  assert.equal(pops, 1)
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
  ["backoff: 'queue'", { retryDelay: 7000 }, { backoff: 'queue' }, [7000, 7000]],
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

test("a worker's own backoff overrides the queue's", async (t) => {
  let calls = 0
  runWorker(t, queen, await jobQueue('override', 1), { backoff: '1m' }, () => {
    if (++calls === 1) throw new Error('broken')
  })
  await broker.advance('47s')
  assert.equal(calls, 1)
  await broker.advance('13s')
  assert.equal(calls, 2)
})

test("a job's output goes to the partition that its producer named, also after a replay", async (t) => {
  const queue = await jobQueue('named', [
    { data: 'first', partition: 'acme', transactionId: 'invoice/7' },
    { data: 'replayed', partition: 'acme', transactionId: 'invoice/8' },
  ])
  runWorker(t, queen, queue, {}, ({ data, replayOf }, step) => {
    if (data === 'replayed' && !replayOf) throw new NonRetryable('not yet')
    step.push('named.out', data)
  })
  await broker.settle()
  await queen.admin.replayDeadLetters({ queue: 'named' })
  await broker.settle()
  const outputs = await broker.messages('named.out')
  assert.deepEqual(
    [dataOf(outputs), outputs.map(({ partition }) => partition)],
    [
      ['first', 'replayed'],
      ['acme', 'acme'],
    ],
  )
})

test('a worker notices that its queue became unordered, and backs off if the queue does not', async (t) => {
  const { events } = runWorker(t, queen, 'late', {}, ({ data }, step) => {
    if (data === 'bad') throw new Error('broken')
    step.push('late.out', data)
  })
  await broker.settle()
  await jobQueue('late', ['good', 'bad'])
  await broker.settle()
  const [{ partition }] = await broker.messages('late.out')
  assert.deepEqual([partition, events('retried').length], ['Default', 1])
})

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
