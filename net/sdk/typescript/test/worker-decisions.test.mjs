// The decisions of a worker that need no broker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ensureAsSchedule } from '../dist/client/timer-operation.js'
import { Claims } from '../dist/worker/claims.js'
import { Contention } from '../dist/worker/contention.js'
import { describeEvent } from '../dist/worker/events.js'
import { ExpiryHistory } from '../dist/worker/expiry-history.js'
import { assessHealth, Totals } from '../dist/worker/health.js'
import { LoopMonitor } from '../dist/worker/loop-monitor.js'
import { toSettings } from '../dist/worker/options.js'
import { MarkerHints } from '../dist/worker/read-ahead.js'
import { Slots } from '../dist/worker/slots.js'
import { StagedStep } from '../dist/worker/step.js'
import { Turns } from '../dist/worker/turns.js'

const message = { id: 'm', transactionId: 't', queue: 'in', partition: 'p' }
const messages = [message, message]
const error = new Error('why')
const name = 'message m of partition "p"'
const events = [
  [{ type: 'committed', messages }, undefined],
  [{ type: 'retried', message, error, delayMillis: 5 }, `${name} will be retried in 5 ms: why`],
  [{ type: 'deadLettered', message, error }, `${name} was dead-lettered: why`],
  [{ type: 'leaseLost', messages, reason: 'late' }, `lost the lease on ${name}: late`],
  [{ type: 'queueFull', message, queue: 'q' }, `${name} waits for room in queue "q"`],
  [{ type: 'blocked', millis: 7 }, 'the event loop was blocked for 7 ms'],
  [{ type: 'connection', state: 'lost', error }, 'connection lost: why'],
]

test('every event but a commit has a log line', () => {
  for (const [event, line] of events) assert.equal(describeEvent(event), line)
})

test('a worker is healthy while it runs, is connected and has a slot that is not stuck', () => {
  const totals = new Totals()
  const health = (state, ages) => assessHealth({ state, slots: 2, busy: 1 }, totals, ages, 100)
  for (const [event] of events) totals.record(event)
  assert.deepEqual(health('running', [100, 99]), {
    ...{ healthy: false, connected: false, state: 'running', slots: 2, busy: 1 },
    ...{ running: 2, stuck: 1, oldestHandlerMillis: 100 },
    ...{ committed: 2, retried: 1, deadLettered: 1, leasesLost: 2 },
  })
  totals.record({ type: 'connection', state: 'restored' })
  assert.equal(health('running', [100, 99]).healthy, true)
  assert.equal(health('running', [100, 100]).healthy, false)
  const { healthy, oldestHandlerMillis } = health('stopping', [])
  assert.deepEqual([healthy, oldestHandlerMillis], [false, null])
})

test('a message is a suspect from its second expiry, or its first under a low limit', () => {
  const history = new ExpiryHistory()
  for (const [afterExpiry, deliveryAttempt, offset, deliveryLimit, expected] of [
    [false, 9, 0, 3, false],
    [true, 2, 0, 0, false],
    [true, 2, 0, 3, true],
    [true, 2, 0, 4, false],
    [true, 3, 0, 4, true],
    [true, 4, 1, 4, false],
    [true, 6, 2, 4, true],
  ]) {
    const delivery = { partitionId: 'p', afterExpiry, deliveryAttempt, offset }
    assert.equal(history.isSuspect(delivery, deliveryLimit), expected, JSON.stringify(delivery))
  }
})

test('the event loop counts as blocked from one second on', (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  t.mock.timers.enable({ apis: ['setInterval'] })
  const [monitor, blocked] = [new LoopMonitor(), []]
  monitor.start((millis) => blocked.push(millis))
  for (const millis of [1249, 1250]) {
    now += millis
    t.mock.timers.tick(250)
  }
  monitor.stop()
  assert.deepEqual(
    [blocked, monitor.maxWaitMillis(0), monitor.maxWaitMillis(2400)],
    [[1000], 1250, 99],
  )
})

test('waiting partitions get a slot in order, none after dismiss, and all after open', async () => {
  const slots = new Slots(1)
  const waits = [slots.take(), slots.take(), slots.take()]
  slots.release()
  slots.dismiss()
  waits.push(slots.take())
  slots.open()
  waits.push(slots.take())
  assert.deepEqual(await Promise.all(waits), [undefined, true, false, true, undefined])
})

test('a marker that came with a batch is used once, and only while it is fresh', (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const markers = [...'abc'].map((key, version) => ({ key, version }))
  const hints = new MarkerHints('g', { markers })
  const take = (key) => hints.take(`queen-once/${key}`)?.version
  assert.deepEqual(['h/b', 'g/a', 'g/b', 'g/b'].map(take), [undefined, 0, 1, undefined])
  now = 251
  assert.equal(take('g/c'), undefined)
})

test('a key is claimed from its second conflict, and released by version', async () => {
  const sent = []
  async function send({ body }) {
    sent.push(...body.operations)
    return { ok: sent.length > 1, results: [{ version: 7 }] }
  }
  const turns = new Turns()
  const claims = new Claims({ send, transport: { send, settings: { retry: {} } } })
  const contention = new Contention(turns, claims)
  for (const isClaimed of [false, true]) {
    contention.recordConflict('n/k', false)
    await contention.acquire(new AbortController().signal)
    assert.deepEqual([turns.isTaken('n/k'), contention.hasClaimed('n/k')], [true, isClaimed])
    await contention.release()
    assert.equal(turns.isTaken('n/k'), false)
  }
  const row = { ns: 'queen-claims', key: 'n/k' }
  const claim = { op: 'putIfAbsent', ...row, value: true, ttlSeconds: 5, required: true }
  assert.deepEqual(sent, [claim, claim, { op: 'delete', ...row, expect: 7 }])
  contention.recordCommit(() => false)
  contention.recordConflict('queen-once/g/k', true)
  assert.equal(contention.wantsKeys, false)
})

function createStep(options) {
  const settings = toSettings({ group: 'g', ...options }, {})
  const step = new StagedStep(message, settings, undefined, () => undefined, { stateId: 's/p' })
  step.identifiesOutputs = false
  return step
}

test('a step stages every option of its timers and keys', async () => {
  const step = createStep()
  const common = { partition: 'own', headers: { a: 'b' }, until: 9, count: 3, catchUp: 'all' }
  const cron = { cron: '0 9 * * *', timeZone: 'Asia/Tokyo', ...common }
  step.schedule('q', 'cron', 1, cron)
  step.schedule('q', 'every', 1, { every: '2s', delay: '1s' })
  step.schedule('q', 'once', 1, { delay: '3s' })
  step.cancel('q', 4)
  step.kv.put('n', 'put', 1, { ttl: '1m' })
  step.kv.incr('n', 'incr', 2, { min: 0, max: 5, ttlSeconds: 7 })
  step.kv.delete('n', 'delete')
  await step.once('k', { ttl: '1h' })
  const { timers, keys } = (await step.finish()).effects
  const timer = { queue: 'q', partition: 'p', json: '1' }
  assert.deepEqual(JSON.parse(JSON.stringify([...timers.values()])), [
    { ...timer, op: 'ensure', timerKey: 'cron', ...cron },
    { ...timer, op: 'ensure', timerKey: 'every', every: 2000, delayMs: 1000 },
    { ...timer, op: 'schedule', timerKey: 'once', delayMs: 3000 },
    { op: 'cancel', queue: 'q', timerKey: '4' },
  ])
  assert.deepEqual(Object.fromEntries(keys), {
    'n/put': { op: 'put', json: '1', expiry: { ttlSeconds: 60 } },
    'n/incr': { op: 'incr', delta: 2, min: 0, max: 5, expiry: { ttlSeconds: 7 } },
    'n/delete': { op: 'delete' },
    'queen-once/g/k': { op: 'put', json: 'true', expiry: { ttlSeconds: 3600 } },
  })
  assert.throws(() => step.push('q', 1), { code: 'STEP_ENDED' })
})

test('a step rejects invalid calls', () => {
  const step = createStep({ state: { ns: 's', initial: 0, forever: true } })
  const typo = { typo: 1 }
  for (const [call, expected] of [
    [() => step.push('q', 1, typo), /"typo"/],
    [() => step.schedule('q', 'k', 1, typo), /"typo"/],
    [() => step.once('k', typo), /"typo"/],
    [() => step.kv.put('n', 'k', 1, typo), /"typo"/],
    [() => step.kv.incr('n', 'k', 1, typo), /"typo"/],
    [() => step.schedule('q', 'k', 1, {}), /needs delay, every or cron/],
    [() => step.kv.incr('n', 'k', 1, { max: NaN }), /finite/],
    [() => step.kv.delete('a/b', 'k'), /without "\/"/],
    [() => step.kv.delete('s', 'p'), /change step.state/],
    [() => (createStep().state = 1), /needs the worker option/],
  ])
    assert.throws(call, expected)
})

test('an emulated ensure keeps the next run unless the rule has changed', () => {
  const timer = { op: 'ensure', every: 9000, delayMs: 1, json: '1' }
  const stored = { found: true, every: 9000, data: 1, deliverAt: new Date(5000).toISOString() }
  for (const [difference, delayMs] of [
    [{ headers: { traceparent: 'x' } }, undefined],
    [{ data: 2 }, 3000],
    [{ headers: { a: 'b' } }, 3000],
    [{ every: 1 }, 1],
    [{ timeZone: 'Asia/Tokyo' }, 1],
    [{ found: false }, 1],
  ])
    assert.deepEqual(
      ensureAsSchedule(timer, { ...stored, ...difference }, 2000),
      delayMs && { ...timer, op: 'schedule', delayMs },
    )
})
