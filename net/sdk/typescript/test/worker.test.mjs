// What is particular to TypeScript. tests/conformance covers the behaviour that all SDKs share.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { defineQueue } from 'queen-sdk'
import { z } from 'zod'
import {
  dataOf,
  eventually,
  gate,
  range,
  recordResponses,
  secured,
  testBroker,
  token,
  toItems,
} from './support/helpers.mjs'

let broker, queen
before(async () => ({ queen } = broker = await testBroker(secured())))
after(() => broker.stop())

/** Pushes `items`, then starts a worker whose state is a counter in the namespace `ns`. */
async function start(
  t,
  queue,
  items,
  handler,
  { client = queen, ns = queue.name ?? queue, ...options } = {},
) {
  await queen.queue(queue.name ?? queue).push(toItems(items))
  const events = []
  const state = { ns, initial: 0, forever: true }
  const worker = client.worker(
    queue,
    { group: 'g', state, onEvent: (event) => events.push(event), ...options },
    handler,
  )
  const running = worker.run()
  t.after(() => worker.stop().then(() => running))
  return { worker, events: (type) => events.filter((event) => event.type === type) }
}
const stored = async (queue) => dataOf(await broker.messages(queue))
const reasons = async (queue) =>
  (await broker.deadLetters(queue)).map((letter) => letter.errorMessage)
const state = (ns) => broker.state(ns, 'Default')

test('a generator completes no message, also behind a wrapper', async (t) => {
  for (const [index, generator] of [function* () {}, async function* () {}].entries()) {
    const queue = defineQueue(`generator${index}`, { retryLimit: 0 })
    const hooked = { group: 'g', onDeadLetter: generator }
    assert.throws(() => queen.worker(queue, { group: 'g' }, generator), /not be a generator/)
    assert.throws(() => queen.worker(queue, hooked, () => {}), /not be a generator/)
    await assert.rejects(async () => queen.queue(queue).consume(generator), /not be a generator/)
    await queen.queue(queue).push(1)
    await start(t, queue, 2, async () => generator())
    await eventually(async () => (await reasons(queue.name)).length === 2)
    assert.match((await reasons(queue.name))[0], /not be a generator/)
  }
})

test('a lost answer and a lost lease each leave one effect, under the same step key', async (t) => {
  const keys = []
  broker.loseNextLease()
  const { events } = await start(t, 'faults', 1, (_, step) => {
    if (keys.push(step.key) === 2) broker.loseNextAnswer()
    step.kv.incr('faults', 'n', 1, { forever: true })
    step.push('faults.out', 1)
  })
  await broker.settle()
  assert.deepEqual(
    [keys, await broker.state('faults', 'n'), await stored('faults.out')],
    [[keys[0], keys[0]], 1, [1]],
  )
  assert.deepEqual(
    [events('leaseLost').length, events('connection').map((event) => event.state)],
    [1, ['lost', 'restored']],
  )
})

test('a hung handler is cancelled at its timeout while other partitions continue', async (t) => {
  const release = gate()
  let hung
  const { events } = await start(
    t,
    'hung',
    ['a', 'b'].map((data) => ({ data, partition: data })),
    async ({ data }, step) => {
      step.push('hung.out', data)
      if (data === 'a') await ((hung = step), release)
    },
    { timeout: '1s' },
  )
  await eventually(() => events('retried').length && events('committed').length)
  assert.deepEqual([hung.signal.reason, await stored('hung.out')], ['timeout', ['b']])
  assert.throws(() => hung.push('hung.out', 'late'), { code: 'STEP_ENDED' })
  release.open()
})

test('client writes inside a handler throw unless they are wrapped in outside', async (t) => {
  await start(t, 'inside', 1, async (_, step) => {
    assert.throws(() => queen.queue('inside.out').push('direct'), { code: 'WRITE_IN_HANDLER' })
    await assert.rejects(queen.kv.delete('inside', 'k'), { code: 'WRITE_IN_HANDLER' })
    await step.outside(() => queen.queue('inside.out').push('wrapped'))
  })
  await broker.settle()
  assert.deepEqual(await stored('inside.out'), ['wrapped'])
})

test('a guarded step survives a renewal and fails once the lock is gone', async (t) => {
  const lock = queen.lock('guard', { ttl: '1h' })
  await lock.acquire()
  const { events } = await start(
    t,
    'guarded',
    range(2),
    async ({ data }, step) => {
      step.guard(lock)
      step.state++
      if (data === 0) void step.outside(() => lock.renew())
      else await step.outside(() => lock.release())
    },
    { batch: 1 },
  )
  await broker.settle()
  assert.deepEqual([await state('guarded'), events('retried')[0].error.code], [1, 'LOCK_NOT_HELD'])
})

test('big integers survive push, state and timer, and a 24-hour reminder fires', async (t) => {
  const big = 9007199254740993n
  const startedAt = performance.now()
  await start(t, 'big', big, ({ data }, step) => {
    step.state = data
    step.schedule('big.out', 'number', { data }, { delay: '24h' })
    step.schedule('big.out', 'text', 'text', { delay: '23h' })
    step.schedule('big.out', 'cancelled', 0, { delay: '1h' })
    step.cancel('big.out', 'cancelled')
  })
  await broker.advance('24h')
  t.diagnostic(`reminder tested in ${Math.round(performance.now() - startedAt)} ms`)
  assert.deepEqual([await state('big'), await stored('big.out')], [big, ['text', { data: big }]])
  assert.equal((await queen.kv.get('big', 'Default')).value, big)
})

test('run rejects for faults of configuration', async () => {
  const run = (client, options) =>
    client.worker('config', { group: 'g', ...options }, () => {}).run()
  await assert.rejects(run(queen, { where: '???' }), { status: 400 })
  await assert.rejects(run(broker.client({ bearerToken: token('read-only') })), { status: 403 })
  await assert.rejects(run(broker.client({ bearerToken: () => 'invalid' })), { status: 401 })
  assert.throws(() => run(queen, { batchSize: 1 }), /"batchSize"/)
})

test('state that JSON would lose fails its message, and so does a stored 1e999', async (t) => {
  const queue = defineQueue('lossy', { retryLimit: 0 })
  const items = ['set', 'huge', 'sound'].map((partition) => ({ data: 1, partition }))
  const plain = await testBroker()
  t.after(() => plain.stop())
  await fetch(`${plain.url}/api/v1/kv/lossy/huge`, {
    method: 'PUT',
    body: '{"value":1e999,"forever":true}',
  })
  await plain.queen.queue(queue).push(items)
  const state = { ns: 'lossy', initial: 0, forever: true }
  void plain.queen
    .worker(queue, { group: 'g', state }, ({ partition }, step) => {
      step.state = partition === 'set' ? { ids: new Set([1]) } : 1
    })
    .run()
  await plain.settle()
  const errors = (await plain.deadLetters(queue)).map(({ errorMessage }) => errorMessage).sort()
  assert.match(errors.join('\n'), /^Infinity cannot be sent.*\na value of type Set .*"ids".*$/)
  assert.equal(await plain.state('lossy', 'sound'), 1)
})

test('a schema checks the JSON that consumers will decode, wherever a payload is sent', async (t) => {
  const lossy = defineQueue('dates', { schema: z.object({ at: z.date() }) })
  const payload = { at: new Date(5) }
  const invalid = { code: 'INVALID_PAYLOAD' }
  await assert.rejects(queen.queue(lossy).push(payload), invalid)
  await assert.rejects(queen.queue(lossy).buffer().push(payload), invalid)
  await assert.rejects(queen.timer(lossy).key('k').delay('1s').payload(payload).schedule(), invalid)
  assert.throws(() => queen.transaction().queue(lossy).push(payload), invalid)
  const seen = []
  const converted = defineQueue('dates', { schema: z.object({ at: z.coerce.date() }) })
  await queen.queue(converted).push(payload)
  await start(t, converted, [], ({ data }, step) => {
    assert.throws(() => step.push(lossy, data), invalid)
    assert.throws(() => step.schedule(lossy, 'k', data, { delay: '1s' }), invalid)
    seen.push(data)
  })
  await broker.settle()
  assert.deepEqual([seen, await reasons('dates')], [[payload], []])
})

test('a callback that rejects is logged and ends nothing', async (t) => {
  const lines = []
  const client = broker.client({ logger: { warn() {}, error: (line) => lines.push(line) } })
  const reject = () => Promise.reject(new Error('monitoring is down'))
  await start(t, 'callbacks', 1, () => {}, { client, onEvent: reject })
  await broker.settle()
  const lock = client.lock('callbacks', { ttl: '1h' }).onLost(reject)
  await lock.acquire()
  await queen.locks.release('callbacks', { token: lock.token })
  assert.equal(await lock.renew(), false)
  await eventually(() => lines.length === 2)
  assert.deepEqual(
    lines.map((text) => text.split('\n    at reject ')[0]),
    ['queen: onEvent threw: monitoring is down', 'queen: onLost threw: monitoring is down'],
  )
})

test('concurrent reads share a request, and an invalid key fails only its own read', async (t) => {
  const count = recordResponses(t)
  const seen = []
  await queen.kv.put('reads', 'b', 2, { forever: true })
  const handler = async ({ data }, step) => {
    const before = count('kv')
    const results = await Promise.allSettled(data.map((key) => step.kv.get('reads', key)))
    seen.push([results.map(({ value, reason }) => reason?.status ?? value), count('kv') - before])
  }
  const keys = [
    ['a', 'b', 'c'],
    ['x'.repeat(600), 'b'],
  ]
  await start(
    t,
    'reads',
    keys.map((data) => ({ data })),
    handler,
    { state: undefined, batch: 1 },
  )
  await broker.settle()
  assert.deepEqual(seen[0], [[undefined, 2, undefined], 1])
  assert.deepEqual(seen[1][0], [413, 2])
})

test('a scope needs no entry for claims', async (t) => {
  const scope = { queues: ['scoped'], groups: ['*'], kv: ['scoped'] }
  const client = broker.client({ bearerToken: token('read-write', scope) })
  const items = range(6).map((data) => ({ data, partition: data % 3 }))
  const handler = (_, step) => step.kv.incr('scoped', 'n', 1, { forever: true })
  await start(t, 'scoped', items, handler, { client })
  await broker.settle()
  assert.equal(await broker.state('scoped', 'n'), 6)
})

test('a worker that stops over TLS leaves no waiting pop', async (t) => {
  const { worker } = await start(t, 'stopped', 1, () => {})
  await broker.settle()
  await worker.stop()
  const next = queen.queue('stopped').group('g').timeoutMillis(20_000).pop()
  await queen.queue('stopped').push(2)
  assert.deepEqual(dataOf(await next), [2])
})
