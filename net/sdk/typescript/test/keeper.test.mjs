// How leases reach the keeper's thread through reused shared memory.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Worker as Thread } from 'node:worker_threads'
import { LeaseCell } from '../dist/worker/lease-cell.js'
import { LeaseKeeper } from '../dist/worker/keeper.js'
import { eventually, range, scriptedServer } from './support/helpers.mjs'

/** The server rejects every renewal, so a lease that the thread has found is soon reported lost. */
async function startKeeper(t) {
  const { url, requests } = await scriptedServer(t, () => [200, { success: false }])
  const keeper = new LeaseKeeper({ settings: { urls: [url], timeoutMillis: 30_000, headers: {} } })
  t.after(() => keeper.close())
  await keeper.start()
  const lost = []
  const keep = (leaseId, seconds = 1) =>
    keeper.keep(
      { leaseId, seconds, partitions: 2 },
      { lost: () => lost.push(leaseId), failed: assert.ifError },
    )
  return { keep, lost, renewed: () => [...new Set(requests.map(({ url }) => url.split('/')[4]))] }
}

test('a refilled cell has nothing of its earlier lease', () => {
  const first = { leaseId: 'a long first id', seconds: 30, partitions: 1 }
  const second = { leaseId: 'é', seconds: 1, partitions: 64 }
  const cell = LeaseCell.allocate(first)
  const reader = new LeaseCell(cell.memory)
  cell.fill(first)
  cell.setDeadline(0, -1)
  assert.equal(reader.hasOverdueHandler(), true)
  cell.clear()
  assert.equal(reader.read(), undefined)
  cell.fill(second)
  assert.equal(reader.hasOverdueHandler(), false)
  cell.setDeadline(63, -1)
  assert.equal(reader.hasOverdueHandler(), true)
  assert.deepEqual(reader.read(), { ...second, generation: 3 })
})

test('the thread finds each lease after it has been idle, whatever its size', async (t) => {
  const { keep, lost } = await startKeeper(t)
  for (const leaseId of ['new', 'reused', 'x'.repeat(2000)]) {
    const lease = keep(leaseId)
    await eventually(() => lost.includes(leaseId))
    lease.drop()
  }
})

test('a dropped lease is not renewed, and cannot affect the next one in its cell', async (t) => {
  const { keep, lost, renewed } = await startKeeper(t)
  const dropped = keep('dropped', 6)
  dropped.drop()
  keep('next', 9)
  dropped.setDeadline(0, -1)
  dropped.drop()
  await eventually(() => lost.length > 0)
  assert.deepEqual(renewed(), ['next'])
})

test('short leases share a message to the thread', async (t) => {
  const { keep } = await startKeeper(t)
  const { mock } = t.mock.method(Thread.prototype, 'postMessage')
  for (const index of range(1000)) keep(`lease-${index}`).drop()
  assert.ok(mock.callCount() < 100, `${mock.callCount()} messages`)
})

test('a short lease does not wait for the scan that a long one has requested', async (t) => {
  const { keep, lost } = await startKeeper(t)
  const first = keep('first')
  await eventually(() => lost.length > 0)
  first.drop()
  const { mock } = t.mock.method(Thread.prototype, 'postMessage', () => undefined)
  for (const seconds of [30, 30, 1, 1, 30]) keep('next', seconds).drop()
  assert.deepEqual(
    mock.calls.map((call) => call.arguments[0].delayMillis),
    [1000, 100],
  )
})

// A process may be frozen between the start of a lease and the scan.
for (const [result, ageSeconds, renewals] of [
  ['renewed at once', 1500, ['late']],
  ['lost at once if it has expired', 3600, []],
])
  test(`a lease that the thread finds late is ${result}`, async (t) => {
    const { keep, lost, renewed } = await startKeeper(t)
    const startedAt = process.uptime() - ageSeconds
    t.mock.method(process, 'uptime', () => startedAt, { times: 1 })
    keep('late', 3600)
    await eventually(() => lost.length > 0)
    assert.deepEqual(renewed(), renewals)
  })
