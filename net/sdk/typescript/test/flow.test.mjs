import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { eventually, gate, range, runWorker, testBroker, toItems } from './support/helpers.mjs'

let broker, queen, admin
before(async () => {
  broker = await testBroker()
  queen = broker.queen
  admin = queen.admin
})
after(() => broker.stop())

/** Creates an unordered queue with a policy for group `g`, and returns a reader for that group. */
async function limited(name, policy, items) {
  await queen.queue(name).config({ unordered: true }).create()
  await admin.setFlowPolicy('g', name, policy)
  await queen.queue(name).push(toItems(items))
  return queen.queue(name).group('g').subscriptionMode('all').wait(false)
}
const jobsOf = (partition, count) => range(count).map(() => ({ data: partition, partition }))

test('a policy is set with its defaults, read, sent back and cleared', async () => {
  const address = ['a/b', 'c d']
  await assert.rejects(admin.setFlowPolicy(...address, {}), { status: 404 })
  await queen.queue('c d').create()
  assert.equal((await admin.getFlowPolicy(...address)).flow, null)
  const { flow } = await admin.setFlowPolicy(...address, {
    rate: { messages: 100 },
    keys: { acme: { weight: 3 } },
  })
  assert.deepEqual(flow, {
    concurrency: null,
    rate: { messages: 100, perMs: 1000, burst: 10 },
    keySeparator: null,
    perKey: null,
    keys: { acme: { concurrency: null, rate: null, weight: 3, priority: 0 } },
  })
  assert.deepEqual((await admin.setFlowPolicy(...address, flow)).flow, flow)
  await assert.rejects(admin.setFlowPolicy(...address, { concurency: 1 }), { code: 'bad_flow' })
  await assert.rejects(admin.setFlowPolicy(...address, { concurrency: NaN }), /NaN/)
  assert.deepEqual((await admin.getFlowPolicy(...address)).flow, flow)
  assert.equal((await admin.clearFlowPolicy(...address)).flow, null)
  assert.equal((await admin.getFlowPolicy(...address)).flow, null)
})

test('explain names the limit that holds a partition back', async () => {
  const explained = async (name, policy) => {
    const reader = await limited(name, policy, range(2))
    assert.equal((await reader.pop()).length, 1)
    return (await reader.explain()).map(({ state, until }) => [state, until !== null]).sort()
  }
  assert.deepEqual(await explained('slots', { concurrency: 1 }), [
    ['concurrency limit', false],
    ['leased', true],
  ])
  assert.deepEqual(await explained('tokens', { rate: { messages: 1 } }), [
    ['leased', true],
    ['rate limit', true],
  ])
})

test('a worker receives jobs at the rate of its group as the test clock advances', async (t) => {
  await limited('rate', { rate: { messages: 2, burst: 1 } }, range(10))
  const { committed } = runWorker(t, queen, 'rate', {}, () => {})
  for (const [duration, count] of [
    ['499ms', 1],
    ['1ms', 2],
    ['2s', 6],
  ]) {
    await broker.advance(duration)
    assert.equal(committed().length, count)
  }
  await admin.clearFlowPolicy('g', 'rate')
  await broker.settle()
  assert.equal(committed().length, 10)
})

test("a key at its concurrency limit occupies no more of a worker's slots", async (t) => {
  await limited('keys', { keySeparator: '/', perKey: { concurrency: 2 } }, [
    ...jobsOf('slow', 10),
    ...jobsOf('fast', 10),
  ])
  const release = gate()
  const { committed } = runWorker(
    t,
    queen,
    'keys',
    { concurrency: 4 },
    ({ data }) => data === 'slow' && release,
  )
  await eventually(() => committed().length === 10)
  const { leased, keys } = await admin.getFlowPolicy('g', 'keys')
  release.open()
  assert.deepEqual(
    [leased, keys[0]],
    [2, { key: 'slow', leased: 2, waiting: 8, heldBy: 'concurrency limit', until: null }],
  )
  await broker.settle()
  assert.equal(committed().length, 20)
})
