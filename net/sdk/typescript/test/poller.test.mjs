// How pops share a worker's slots.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Poller } from '../dist/worker/poller.js'
import { chainedRefill, eagerRefill } from '../dist/worker/refill-policy.js'
import { eventually } from './support/helpers.mjs'

/** A worker with ten slots, of which two are busy. */
function chainingWorker() {
  const pops = []
  const session = {
    transport: { maxPollMillis: Infinity },
    send: ({ query }) => new Promise((respond) => pops.push({ slots: query.partitions, respond })),
  }
  const worker = {
    running: 2,
    settings: () => ({ concurrency: 10, batch: 50 }),
    partitions: () => worker.running,
    commitIsDue: () => true,
    fail: assert.ifError,
  }
  const poller = new Poller(
    { name: 'q' },
    session,
    new AbortController().signal,
    worker,
    chainedRefill,
  )
  return { pops, worker, poller }
}

test('a batch that commits at once fills the idle slots without a long poll', async () => {
  const { pops, worker, poller } = chainingWorker()
  const processing = new Promise((resolve) => (worker.process = async () => resolve()))
  poller.reserveNext(2).deliver({ messages: [{}, {}] })
  await processing
  await setImmediate()
  const next = poller.reserveNext(2)
  assert.equal(next.parameters.partitions, 10)
  assert.equal(pops.length, 0)
  next.deliver(undefined)
})

test('a refill yields to one commit, even if the next is due at once', async () => {
  const { pops, poller } = chainingWorker()
  poller.fillSoon()
  await setImmediate()
  assert.equal(pops.length, 0)
  poller.onCommitsDispatched()
  await setImmediate()
  assert.equal(pops[0].slots, 8)
})

test('a commit that gets no response gives back the idle slots', async () => {
  const { pops, worker, poller } = chainingWorker()
  const next = poller.reserveNext(2)
  assert.equal(next.parameters.partitions, 10)
  poller.fill()
  assert.equal(pops.length, 0)

  await eventually(() => pops.length === 1)
  assert.equal(pops[0].slots, 8)

  worker.running = 0
  next.deliver(undefined)
  await setImmediate()
  pops[0].respond(undefined)
  await eventually(() => pops.length === 2)
  assert.equal(pops[1].slots, 10)
})

test('a pop has at most 64 partitions, and its batch scales with them', async () => {
  const stop = new AbortController()
  const pops = []
  const session = {
    transport: { maxPollMillis: 5000 },
    send: ({ query }) => new Promise((respond) => pops.push({ ...query, respond })),
  }
  const settings = { concurrency: 130, batch: 50, batchPerPartition: true, state: { ns: 'n' } }
  const worker = {
    settings: () => settings,
    partitions: () => 0,
    process() {},
    fail: assert.ifError,
  }
  const poller = new Poller({ name: 'q' }, session, stop.signal, worker, eagerRefill)
  const view = ({ partitions, batch, perPartition, state }) =>
    [partitions, batch, perPartition, state].join()
  poller.fill()
  pops[0].respond({ messages: [{}] })
  await setImmediate()
  assert.deepEqual(pops.map(view), Array(3).fill('64,1000,50,n'))
  assert.deepEqual(
    pops.map(({ wait, timeout }) => wait && timeout),
    [false, false, 5000],
  )
  assert.equal(view(poller.reserveNext(3).parameters), '3,150,50,n')
  settings.batch = 1
  assert.equal(view(poller.reserveNext(3).parameters), '1,1,,n')
  assert.equal(poller.reserveNext(0), undefined)
  stop.abort()
  assert.equal(poller.reserveNext(3), undefined)
})
