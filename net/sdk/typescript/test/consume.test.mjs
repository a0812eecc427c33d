// The pops, acks and renewals of consume(), mostly with a scripted transport and a simulated clock.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HttpError, NetworkError, NonRetryable } from '../dist/errors.js'
import { assertOutsideHandler, isCalledBy } from '../dist/handler-scope.js'
import { dataOf, testBroker } from './support/helpers.mjs'
import { loadIsolated, SimulatedClock } from './support/isolated.mjs'

const outage = new NetworkError('down', 'ECONNRESET')
const refusal = new HttpError(403, { code: 'forbidden' })

/**
 * Consumes `pops`, and then stops. In a pop such as `'a1 b1'`, the letter is the partition.
 * A pop that starts with `+` is a redelivery.
 * `handle(ids, tools)` is the handler. Returns the calls and the pop requests.
 */
async function consume(pops, options = {}) {
  const { handle, onError, pop, renewals = [], rejects, outages = 0, unseen, ...rest } = options
  const { leaseTime = 30, timeoutMillis = 300_000, onSuccess, jobs, invalid, ...settings } = rest
  const [clock, stop, calls, requests] = [new SimulatedClock(), new AbortController(), [], []]
  const { ConsumeOperation } = loadIsolated(
    'client/consume.js',
    { '../support/async.js': { sleep: clock.sleep } },
    { ...clock.globals, Date: { now: () => clock.now, parse: Number } },
  )
  const batchOf = (ids) => ({
    messages: (ids?.match(/\w+/g) ?? []).map((transactionId) => ({
      id: transactionId,
      data: transactionId,
      deliveryAttempt: ids.startsWith('+') ? 2 : 1,
      transactionId,
      partitionId: transactionId[0],
      partition: jobs ? `p/${transactionId}` : 'p',
      leaseId: pop?.autoAck ? null : 'lease',
    })),
  })
  const transport = {
    settings: { urls: ['node'] },
    maxPollMillis: 5000,
    level: { isConfirmed: true },
    log: { write: () => calls.push('warn') },
    async write({ query, headers }) {
      const next = pops[requests.push({ at: clock.now, ...query, headers }) - 1]
      if (next instanceof Error) throw next
      if (next !== undefined) return batchOf(next)
      stop.abort()
      if (unseen) throw stop.signal.reason
    },
    async send({ method, path, headers }) {
      if (path.includes('/messages/')) {
        if (leaseTime instanceof Error) throw leaseTime
        return { queueConfig: { leaseTime } }
      }
      if (method === 'GET') return batchOf(headers === requests.at(-1).headers ? unseen : '')
      calls.push(`renew@${clock.now}`)
      const renewal = renewals.shift() ?? { success: true, partitionIds: [...'abc'] }
      if (renewal instanceof Error) throw renewal
      return renewal
    },
    async sendOnce({ body: { acknowledgments } }, resend) {
      for (let count = 0; count < outages; count++) if (!(await resend(outage))) throw outage
      calls.push(acknowledgments.map((ack) => `${ack.transactionId}:${ack.status}`).join())
      return acknowledgments.map(({ transactionId }) => ({ success: transactionId !== rejects }))
    },
  }
  const context = { transport, deliveries: new Map(), activities: { begin: () => () => {} } }
  const validate = (value) => (value === invalid ? { issues: [{ message: 'bad' }] } : { value })
  const subscription = {
    definition: invalid && { name: 'q', schema: { '~standard': { validate } } },
    pop: { queue: 'q', autopilot: true, wait: true, timeout: 30_000, ...pop },
    consume: {
      ...{ each: true, concurrency: 1, limit: Infinity, idleMillis: Infinity, autoAck: true },
      ...settings,
    },
    signal: stop.signal,
    timeoutMillis,
  }
  const operation = new ConsumeOperation(context, subscription, (input) => {
    const ids = [input].flat().map(({ transactionId }) => transactionId)
    calls.push(ids.join())
    return handle?.(ids.join(), { clock, stop, context })
  })
  if (onError) operation.onError(onError)
  if (onSuccess) operation.onSuccess(onSuccess)
  await clock.run(operation.catch(({ code }) => calls.push(code)))
  assert.equal(context.deliveries.size, 0)
  return { calls: calls.join(' '), requests }
}

const failing = (failed) => (ids) => assert.notEqual(ids, failed)
const poisonedBy = (poison) => (ids) => {
  if (ids.includes(poison)) throw new NonRetryable('poison')
}
const stopping = (_, { stop }) => stop.abort()
const sleeping =
  (millis) =>
  (_, { clock }) =>
    clock.sleep(millis)
const slowOn = (slow, millis) => (ids, tools) => ids === slow && tools.clock.sleep(millis)
const ownsCall = (_, { context }) => (assertOutsideHandler(), assert.ok(isCalledBy(context)))

for (const [claim, pops, options, expected] of [
  ['a handler may write through its client', ['a1'], { handle: ownsCall }, 'a1 a1:completed'],
  [
    'a failure skips only the rest of its own partition',
    ['a1 a2 b1 b2'],
    { handle: failing('a1') },
    'a1 warn a1:failed b1 b1:completed b2 b2:completed',
  ],
  [
    'a failed batch spends no retry',
    ['a1 b1 a2'],
    { each: false, handle: failing('a1,b1,a2') },
    'a1,b1,a2 warn a1:retry,b1:retry',
  ],
  [
    'a batch that failed in another process is handled one by one, and only its culprit fails',
    ['+a1 a2 b1'],
    { each: false, handle: failing('a1') },
    'a1 warn a1:failed b1 b1:completed',
  ],
  [
    'a failed batch is handled one by one even if another partition has been replayed meanwhile',
    ['+b1', '+a1 a2', '+b2', '+a1 a2'],
    { each: false, handle: (ids) => assert.doesNotMatch(ids, /a1/) },
    'b1 b1:completed a1,a2 warn a1:retry b2 b2:completed a1 warn a1:failed',
  ],
  [
    'a replay runs in batches after one pop without a failure, until a batch fails',
    ['+a1 a2', '+a3 a4', '+a5 a6', '+a5 a6'],
    { each: false, handle: failing('a5,a6') },
    'a1 a1:completed a2 a2:completed a3,a4 a3:completed,a4:completed a5,a6 warn a5:retry a5 a5:completed a6 a6:completed',
  ],
  [
    'a batch that fails permanently comes back one by one, and only its culprit is dead-lettered',
    ['a1 a2 a3 b1', '+a1 a2 a3 b1', 'c1 c2'],
    { each: false, handle: poisonedBy('a2'), onError() {} },
    'a1,a2,a3,b1 a1:retry,b1:retry a1 a1:completed a2 a2:dlq b1 b1:completed c1,c2 c1:completed,c2:completed',
  ],
  [
    'an invalid payload ends its partition in a batch, and is dead-lettered alone',
    ['a1 a2 a3 b1', 'a3'],
    { each: false, invalid: 'a2', limit: 4 },
    'a1,b1 warn a1:completed,b1:completed a2:dlq a3 a3:completed',
  ],
  [
    'an invalid payload waits for the failed messages before it',
    ['a1 a2'],
    { each: false, invalid: 'a2', handle: failing('a1'), onError() {} },
    'a1 a1:failed',
  ],
  [
    'an invalid payload without a lease does not withhold the messages behind it',
    ['a1 a2 a3'],
    { each: false, invalid: 'a2', pop: { autoAck: true } },
    'a1,a3 warn',
  ],
  [
    'each dead-letters an invalid payload',
    ['a1 b1'],
    { invalid: 'a1' },
    'warn a1:dlq b1 b1:completed',
  ],
  [
    'a failure hands back the earlier messages that have no ack',
    ['a1 a2 a3'],
    { autoAck: false, handle: failing('a3') },
    'a1 a2 a3 warn a1:retry,a3:failed',
  ],
  [
    'onError changes no ack',
    ['a1 a2 b1 b2 c1'],
    { limit: 2, handle: failing('a1'), onError() {} },
    'a1 a1:failed b1 b1:completed b2:retry,c1:retry',
  ],
  [
    'an observer that throws is logged, and changes no ack',
    ['a1 b1'],
    { handle: failing('a1'), onError: assert.fail, onSuccess: () => assert.fail() },
    'a1 warn a1:failed b1 warn b1:completed',
  ],
  [
    'a job that was cancelled while it waited does not start',
    ['a1 b1 c1'],
    { jobs: true, renewals: [{ success: true, partitionIds: ['c'] }] },
    'a1 a1:completed renew@0 renew@0 c1 c1:completed',
  ],
  [
    'jobs whose lease cannot be confirmed are handed back',
    ['a1 b1 c1'],
    { jobs: true, renewals: [outage] },
    'a1 a1:completed renew@0 b1:retry,c1:retry',
  ],
  [
    'renewals end at the timeout, and the rest is handed back',
    ['a1 b1'],
    { leaseTime: 3, timeoutMillis: 2000, handle: sleeping(5000) },
    'a1 renew@333 renew@1333 warn a1:completed b1:retry',
  ],
  [
    'the timeout starts again for each call',
    ['a1 b1'],
    { timeoutMillis: 150, handle: sleeping(100) },
    'a1 a1:completed b1 b1:completed',
  ],
  [
    'another loop hands back the partition of a handler that has timed out',
    ['a1', '', 'a1 b1'],
    { concurrency: 2, pop: { wait: false }, timeoutMillis: 50, handle: slowOn('a1', 200) },
    'a1 warn b1 b1:completed a1:retry a1:completed',
  ],
  [
    'the limit counts messages across pops, and each partition is handed back once',
    ['a1', 'a2 a3 a4 b1 b2'],
    { each: false, limit: 3 },
    'a1 a1:completed a2,a3 a2:completed,a3:completed a4:retry,b1:retry',
  ],
  [
    'skipped messages do not count towards the limit',
    ['a1 a2', 'b1 b2'],
    { limit: 2, handle: failing('a1') },
    'a1 warn a1:failed b1 b1:completed b2:retry',
  ],
  ['a stop hands back the rest', ['a1 a2'], { handle: stopping }, 'a1 a1:completed a2:retry'],
  [
    'messages that were committed on delivery are all handled, without acks',
    ['a1 a2'],
    { pop: { autoAck: true }, handle: stopping },
    'a1 a2',
  ],
  [
    'a rejected ack abandons only its partition',
    ['a1 a2 b1'],
    { rejects: 'a1' },
    'a1 a1:completed warn b1 b1:completed',
  ],
  [
    'a partly rejected ack keeps the other partitions',
    ['a1 b1 a2 b2'],
    { each: false, limit: 2, rejects: 'b1' },
    'a1,b1 a1:completed,b1:completed warn a2:retry',
  ],
  ['an ack is repeated with one warning', ['a1'], { outages: 3 }, 'a1 warn renew@333 a1:completed'],
  ['an ack is not repeated after a stop', ['a1'], { outages: 1, handle: stopping }, 'a1 warn'],
  ['an interrupted pop is handed back', [], { unseen: 'a1 a2 b1' }, 'a1:retry,b1:retry'],
  [
    'a pop that has been answered is not recovered',
    [outage, 'a1'],
    { limit: 1, unseen: 'b1' },
    'warn warn a1 a1:completed',
  ],
  [
    'an outage that outlasts idleMillis is an error',
    [outage, outage],
    { idleMillis: 1000 },
    'warn ECONNRESET',
  ],
  [
    'a refusal stops the other loops',
    [refusal, 'a1 a2'],
    { concurrency: 2, handle: sleeping(5) },
    'a1 a1:completed a2:retry forbidden',
  ],
  [
    'renewals follow a third of the lease',
    ['a1'],
    { leaseTime: 6, handle: sleeping(5000) },
    'a1 renew@333 renew@2333 renew@4333 a1:completed',
  ],
  [
    'renewals are at most 10 seconds apart',
    ['a1'],
    { leaseTime: 90, handle: sleeping(20_000) },
    'a1 renew@333 renew@10333 a1:completed',
  ],
  [
    'a lease of unknown length is renewed like the shortest, with one warning',
    ['a1', 'b1'],
    { leaseTime: refusal, handle: sleeping(700) },
    'a1 renew@333 warn renew@666 a1:completed b1 renew@1033 renew@1366 b1:completed',
  ],
  [
    'a partition that a renewal has lost is neither handled nor handed back',
    ['a1 b1 c1'],
    { handle: slowOn('a1', 400), renewals: [{ success: true, partitionIds: [...'ac'] }] },
    'a1 renew@333 a1:completed c1 c1:completed',
  ],
])
  test(claim, async () => assert.equal((await consume(pops, options)).calls, expected))

test('a pop keeps its name during an outage, and each outage is logged once', async () => {
  const { calls, requests } = await consume([outage, outage, '', outage, ''])
  const names = requests.map(({ headers }) => headers['queen-pop-id'])
  assert.deepEqual(
    [calls, requests.map(({ at }) => at), names.map((name) => names.indexOf(name))],
    ['warn warn warn warn', [0, 1000, 2000, 2000, 3000, 3000], [0, 0, 0, 3, 3, 5]],
  )
})

test('a message restarts the idle time, which bounds the wait of each pop', async () => {
  const { requests } = await consume(['', 'a1', '', '', '', ''], {
    idleMillis: 200,
    pop: { wait: false },
  })
  assert.equal(
    requests.map(({ at, timeout }) => `${timeout}@${at}`).join(' '),
    '200@0 100@100 200@100 100@200 1@300',
  )
})

test('a pop asks for no more than the limit leaves, and waits no longer than allowed', async () => {
  for (const [pop, limit, batches, timeout] of [
    [{ batch: 2 }, 2, [2, 1], 5000],
    [{ batch: 2, timeout: 7 }, 9, [2, 2], 7],
    [{}, 9, [undefined, undefined], 5000],
    [{ autoAck: true }, 200, [200, 199], 5000],
    [{ autoAck: true }, 900, [200, 200], 5000],
    [{ autoAck: true }, Infinity, [undefined, undefined], 5000],
    [{ autoAck: true, autopilot: false }, 9, [1, 1], 5000],
  ]) {
    const { requests } = await consume(['a1'], { pop, limit })
    assert.deepEqual([requests.map(({ batch }) => batch), requests[0].timeout], [batches, timeout])
  }
})

test('a duplicate rollback in a batch dead-letters only the message that it acks', async (t) => {
  const broker = await testBroker()
  t.after(() => broker.stop())
  const queen = broker.client()
  await queen.queue('out').push(0, { transactionId: 'id-2' })
  await queen.queue('in').push([1, 2, 3, 4].map((data) => ({ data })))
  await queen.queue('in').partition('other').push(5)
  const batches = []
  let forwarded = 0
  const stop = new AbortController()
  const forward = async (messages) => {
    batches.push(messages.map(({ data, retryCount }) => [data, retryCount]).sort())
    for (const message of messages.toSorted((a, b) => a.data - b.data)) {
      const transaction = queen.transaction().ack(message)
      await transaction
        .queue('out')
        .push(0, { transactionId: `id-${message.data}` })
        .commit()
      if (++forwarded === 4) stop.abort()
    }
  }
  await queen.queue('in').batch(100).partitions(2).consume(forward, { signal: stop.signal })
  assert.deepEqual(batches.slice(1).flat().sort(), [
    [3, 0],
    [4, 0],
    [5, 0],
  ])
  assert.deepEqual(dataOf(await broker.deadLetters('in')), [2])
})

async function client(t) {
  const broker = await testBroker()
  t.after(() => broker.stop())
  return { broker, queen: broker.client() }
}

for (const unordered of [false, true])
  test(`a new consumer fails only the culprit of another's batch (unordered: ${unordered})`, async (t) => {
    const { broker, queen } = await client(t)
    await queen.queue('in').config({ retryLimit: 0, unordered }).create()
    await queen.queue('in').push([0, 1, 2].map((data) => ({ data, partition: data })))
    const sizes = []
    const handle = (messages) => {
      sizes.push(messages.length)
      assert.ok(!dataOf(messages).includes(0))
    }
    for (let run = 0; run < 2; run++)
      await queen
        .queue('in')
        .batch(3)
        .partitions(3)
        .limit(3)
        .consume(handle)
        .onError(() => {})
    assert.deepEqual(sizes, [3, 1, 1, 1])
    assert.deepEqual(dataOf(await broker.deadLetters('in')), [0])
  })

test('a message fails if the commit of its ack is not called or not awaited', async (t) => {
  const { broker, queen } = await client(t)
  await queen.kv.once('seen', 7, { ttl: '1h' })
  for (const [name, finish, fails] of [
    ['uncalled', () => {}, true],
    ['unawaited', (transaction) => void transaction.commit().catch(() => {}), true],
    ['committed', (transaction) => transaction.commit(), false],
    ['lost-once', (transaction) => transaction.once('seen', 7, { ttl: '1h' }).commit(), false],
  ]) {
    const errors = []
    await queen.queue(name).push(1)
    await queen
      .queue(name)
      .each()
      .limit(1)
      .consume((message) => finish(queen.transaction().ack(message).queue('out').push(1)))
      .onError((_, error) => errors.push(error.message))
    assert.match(errors.join(), fails ? /await its commit/ : /^$/, name)
  }
  await broker.advance('5s')
  assert.equal((await queen.queue('uncalled').pop())[0].retryCount, 1)
})

test('a handle keeps no partition, and a buffered push keeps the value of its call', async (t) => {
  const { queen } = await client(t)
  const orders = queen.queue('orders').buffer()
  const row = {}
  const headers = {}
  await Promise.all(
    [0, 1, 2].map((n) => {
      row.n = n
      headers.n = String(n)
      return orders.partition(n).push(row, { headers })
    }),
  )
  await orders.flushBuffer()
  const messages = await orders.batch(3).partitions(3).pop()
  assert.deepEqual(messages.map((each) => each.partition + each.data.n + each.headers.n).sort(), [
    '000',
    '111',
    '222',
  ])
})

test('an integer names the same key as its text', async (t) => {
  const { queen } = await client(t)
  await queen.transaction().kv.put('n', 7, 1, { ttl: '1h' }).kv.get('n', 8).commit()
  await queen.kv.incr('n', 7n, { ttl: '1h' })
  assert.equal((await queen.kv.get('n', '7')).value, 2)
  await queen.kv.delete('n', 7)
  assert.deepEqual((await queen.kv.getMany('n', [7])).missing, ['7'])
})

test('options that a queue builder would ignore are refused', async (t) => {
  const { queen } = await client(t)
  const options = { retryLimit: 2 }
  const configured = queen.queue('q').config(options)
  for (const call of [
    () => queen.queue('q', options),
    () => queen.queue('q').create(options),
    () => queen.queue('q').pop({ group: 'g' }),
    () => queen.queue('q').popResult({ group: 'g' }),
    () => configured.partition('p').push(1),
    () => configured.pop(),
    () => configured.consume(() => {}),
  ])
    await assert.rejects(async () => call(), /takes no options|does not apply config/)
  await configured.create()
  assert.equal((await configured.push(1))[0].status, 'queued')
})
