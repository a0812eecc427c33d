// A lock's renewals and expiry, on a mocked clock and transport.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Lock } from '../dist/client/lock.js'
import { loadIsolated, SimulatedClock } from './support/isolated.mjs'

/** `respond(operation, count)` overrides members of a successful result. */
function createLock(t, options, respond = () => {}) {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: 0 })
  const [sent, warnings, losses] = [[], [], []]
  const transport = {
    settings: { timeoutMillis: 30_000, urls: ['a'] },
    log: { write: (_, text) => warnings.push(text), notify: (_, callback) => callback() },
    async writeOnce({ body }) {
      const [operation] = body.operations
      const token = sent.push({ at: now, ...operation })
      const verdict = { acquire: 'acquired', renew: 'renewed', release: 'released' }[operation.op]
      const grant = { [verdict]: true, token, slot: 2, expiresAt: 'later' }
      return { results: [{ ...grant, ...respond(operation, token) }] }
    },
  }
  const context = { transport, activities: { begin: () => () => {} } }
  const lock = new Lock(context, 'l', 3, { ttl: '9s', owner: 'me', ...options })
  lock.onLost(({ code }) => losses.push([now, code]))
  async function advanceSeconds(seconds) {
    for (; seconds > 0; seconds--) {
      now += 1000
      t.mock.timers.tick(1000)
      await setImmediate()
    }
  }
  const renewals = () => sent.filter(({ op }) => op === 'renew').map(({ at }) => at)
  return { lock, sent, warnings, losses, advanceSeconds, renewals }
}

function failSecond(_, count) {
  if (count === 2) throw new Error('down')
}

for (const [claim, options, respond, renewalTimes, lossTimes] of [
  ['a lock renews at a third of its lifetime', {}, undefined, [3000, 6000, 9000], []],
  ['renewEvery sets the interval', { renewEvery: '4s' }, undefined, [4000, 8000], []],
  ['autoRenew: false lets the permit expire', { autoRenew: false }, undefined, [], [9000]],
  ['a failed renewal is repeated after a second', {}, failSecond, [3000, 4000, 7000, 10_000], []],
  ['a rejected renewal loses the permit', {}, () => ({ renewed: false }), [3000], [3000]],
])
  test(claim, async (t) => {
    const { lock, losses, advanceSeconds, renewals } = createLock(t, options, respond)
    await lock.acquire()
    await advanceSeconds(10)
    assert.deepEqual(
      [renewals(), losses, lock.signal.aborted],
      [renewalTimes, lossTimes.map((time) => [time, 'LOCK_LOST']), lossTimes.length > 0],
    )
  })

test('a lock sends its owner, slot and latest token, and shows them only while held', async (t) => {
  const { lock, sent, losses, advanceSeconds } = createLock(t)
  const view = () => [lock.held, lock.token, lock.slot, lock.validUntil, lock.expiresAt]
  assert.equal(lock.signal.reason.code, 'LOCK_NOT_HELD')
  assert.deepEqual([await lock.acquire(), await lock.acquire()], [true, true])
  await advanceSeconds(4)
  assert.deepEqual(view(), [true, 2, 2, 12_000, 'later'])
  assert.deepEqual([await lock.release(), await lock.release()], [true, false])
  await advanceSeconds(10)
  assert.deepEqual([view(), losses], [[false, null, null, null, null], []])
  const holder = { name: 'l', owner: 'me', ttlSeconds: 9 }
  assert.deepEqual(sent, [
    { at: 0, op: 'acquire', ...holder, limit: 3 },
    { at: 3000, op: 'renew', ...holder, token: 1, slot: 2 },
    { at: 4000, op: 'release', name: 'l', token: 2, slot: 2 },
  ])
})

test('a permit that its owner already had needs no renewal, because the broker extends it', async (t) => {
  const { lock, renewals } = createLock(t, {}, ({ op }) => ({ already: op === 'acquire' }))
  assert.deepEqual([await lock.acquire(), renewals(), lock.token], [true, [], 1])
})

test('acquire tries once without wait, and never after its signal has aborted', async (t) => {
  const { lock, sent } = createLock(t, {}, () => ({ acquired: false }))
  assert.equal(await lock.acquire({ wait: true, signal: AbortSignal.abort() }), false)
  assert.deepEqual([await lock.run(assert.fail), sent.length], [{ acquired: false }, 1])
})

test('run releases after a throw, and only logs a failed release', async (t) => {
  const { lock, warnings } = createLock(t, {}, failSecond)
  await assert.rejects(
    lock.run(() => Promise.reject(new Error('task'))),
    /task/,
  )
  assert.deepEqual([lock.held, warnings], [false, ['could not release lock "l": down']])
  assert.deepEqual(await lock.run(() => 7), { acquired: true, value: 7 })
})

test('a permit whose response took its whole lifetime is renewed before it counts', async (t) => {
  for (const [slowResponses, isAcquired] of [
    [1, true],
    [2, false],
  ]) {
    let now = 0
    const operations = []
    const transport = {
      settings: { timeoutMillis: 30_000, urls: ['a'] },
      async writeOnce({ body }) {
        if (operations.push(body.operations[0].op) <= slowResponses) now += 9000
        return { results: [{ acquired: true, renewed: true, token: 1 }] }
      },
    }
    const clock = t.mock.method(performance, 'now', () => now)
    const lock = new Lock({ transport, activities: { begin: () => () => {} } }, 'l', 1, {
      ttl: '9s',
    })
    assert.deepEqual([await lock.acquire(), operations], [isAcquired, ['acquire', 'renew']])
    await lock.release()
    clock.mock.restore()
  }
})

test('runs on one lock object exclude each other', async (t) => {
  const { lock } = createLock(t)
  assert.deepEqual(await lock.run(() => lock.run(assert.fail)), {
    acquired: true,
    value: { acquired: false },
  })
})

test('a waiting acquire backs off to one second, and tries once more at its deadline', async (t) => {
  t.mock.method(Math, 'random', () => 0.5)
  const [clock, times] = [new SimulatedClock(), []]
  const imports = { '../support/async.js': { sleep: clock.sleep } }
  const isolated = loadIsolated('client/lock.js', imports, clock.globals)
  const transport = {
    settings: { timeoutMillis: 30_000, urls: ['a'] },
    writeOnce: async () => (times.push(Math.floor(clock.now)), { results: [{ acquired: false }] }),
  }
  const lock = new isolated.Lock({ transport }, 'l', 1, { ttl: '9s' })
  assert.equal(await clock.run(lock.acquire({ wait: '4s' })), false)
  assert.deepEqual(times, [0, 100, 250, 475, 812, 1318, 2078, 3078, 4000])
})
