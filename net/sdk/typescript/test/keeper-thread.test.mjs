// When the keeper's thread renews a lease and what it reports, on a simulated clock.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { HttpError } from '../dist/errors.js'
import { LeaseCell } from '../dist/worker/lease-cell.js'
import { loadIsolated, SimulatedClock } from './support/isolated.mjs'

/** Keeps one lease of two partitions. `respond(count, clock)` overrides a successful renewal. */
function simulate(t, seconds, respond, timeoutMillis = 30_000) {
  const [clock, calls, requests] = [new SimulatedClock(), [], []]
  t.mock.reset() // A second mock would be restored to the first.
  t.mock.method(process, 'uptime', () => clock.now / 1000)
  const parentPort = Object.assign(new EventEmitter(), {
    postMessage: ({ type, kept = '' }) =>
      type === 'ready' || calls.push(`${type}${kept}@${clock.now}`),
  })
  class Transport {
    level = {}
    async send(request) {
      calls.push(clock.now)
      return {
        success: true,
        partitionIds: ['a', 'b'],
        ...(await respond(requests.push(request), clock)),
      }
    }
  }
  const scanRequested = Int32Array.of(100)
  const workerData = { settings: { urls: ['a', 'b'], timeoutMillis }, scanRequested }
  loadIsolated(
    'worker/keeper-thread.js',
    { 'node:worker_threads': { parentPort, workerData }, '../http/transport.js': { Transport } },
    { ...clock.globals, AbortSignal: { timeout: (millis) => millis } },
  )
  const terms = { leaseId: 'l', seconds, partitions: 2 }
  const cell = LeaseCell.allocate(terms)
  cell.fill(terms)
  const post = (command) => parentPort.emit('message', command)
  post({ type: 'scan', delayMillis: 0, newCell: cell.memory })
  return { clock, calls, requests, cell, terms, post, scanRequested }
}

const refuse = (status, times) => (count) => {
  if (count <= times) throw new HttpError(status, { code: 'refused' })
}

for (const [claim, seconds, respond, millis, expected] of [
  [
    'renewals are a third of the lease apart',
    3,
    (_, clock) => clock.sleep(400),
    4000,
    '1000 2000 3000 4000',
  ],
  ['a rejected renewal loses the lease', 3, () => ({ success: false }), 4000, '1000 lost@1000'],
  [
    'a renewal of fewer partitions reports the kept ones, and continues',
    3,
    (count) => ({ partitionIds: count === 2 ? [1] : [1, 2] }),
    3000,
    '1000 2000 lost1@2000 3000',
  ],
  [
    'a failure is repeated after a tenth of the lease',
    3,
    refuse(403, 2),
    2600,
    '1000 1300 1600 2600',
  ],
  [
    'a 401 asks for a token, and is repeated within 500 ms',
    30,
    refuse(401, 1),
    11_000,
    '10000 unauthorized@10000 10500',
  ],
  [
    'a lease that cannot be renewed is lost when it expires',
    3,
    (count, clock) => clock.sleep(400).then(() => count > 1 && assert.fail()),
    9000,
    '1000 2000 2700 3400 lost@4000',
  ],
])
  test(claim, async (t) => {
    const { clock, calls } = simulate(t, seconds, respond)
    await clock.advance(millis)
    assert.equal(calls.join(' '), expected)
  })

test('a renewal has the latest token, and gives every URL a turn before the expiry', async (t) => {
  for (const [limit, expected] of [
    [30_000, 900],
    [500, 500],
  ]) {
    const { clock, requests, post } = simulate(t, 3, () => {}, limit)
    await clock.advance(1000)
    post({ type: 'token', token: 't' })
    await clock.advance(1000)
    const [first, { path, body, headers, timeoutMillis, retry, signal }] = requests
    assert.deepEqual(
      [first.headers, path, body, headers, timeoutMillis, retry.attempts, signal],
      [
        {},
        '/api/v1/lease/l/extend',
        { seconds: 3 },
        { authorization: 'Bearer t' },
        expected,
        Infinity,
        2000,
      ],
    )
  }
})

test('an overdue handler suspends renewals until it ends', async (t) => {
  const { clock, calls, cell } = simulate(t, 3, () => {})
  for (const [deadline, millis] of [
    [-1, 1250],
    [undefined, 100],
    [-1, 9000],
  ]) {
    cell.setDeadline(1, deadline)
    await clock.advance(millis)
  }
  assert.equal(calls.join(' '), '1300 lost@4300')
})

test('a scan adopts a lease once, and a dropped lease is not reported lost', async (t) => {
  const respond = (count, clock) => clock.sleep(200).then(() => ({ success: count !== 2 }))
  const { clock, calls, cell, terms, post, scanRequested } = simulate(t, 3, respond)
  post({ type: 'scan', delayMillis: 1500 })
  await clock.advance(2125)
  assert.equal(scanRequested[0], 0)
  cell.clear()
  cell.fill(terms)
  post({ type: 'scan', delayMillis: 1250 })
  await clock.advance(2000)
  assert.equal(calls.join(' '), '1000 2000 3375')
})
