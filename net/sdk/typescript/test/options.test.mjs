// Every option of a builder appears in the request that the builder sends.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Queen } from 'queen-sdk'
import { quiet, scriptedServer } from './support/helpers.mjs'

/** A client, and `sent(call)`, which returns a call's JSON body, or else its path and query. */
async function record(t) {
  const { url, requests } = await scriptedServer(t, () => [
    400,
    { error: 'recorded', code: 'bad_request' },
  ])
  const queen = new Queen({ url, logger: quiet, handleSignals: false })
  t.after(() => queen.close())
  const sent = async (call) => {
    await assert.rejects(call, /recorded/)
    const request = requests.pop()
    if (request.body) return JSON.parse(request.body)
    const { pathname, searchParams } = new URL(request.url, url)
    return { path: pathname, ...Object.fromEntries(searchParams) }
  }
  return { queen, sent }
}

const headers = { tenant: 'acme' }

test('every timer option is sent, alone and in a transaction', async (t) => {
  const { queen, sent } = await record(t)
  const identity = { queue: 'q', timerKey: 'k', txn: 'id' }
  for (const [method, args, fields] of [
    ['delay', ['2s'], { delayMs: 2000 }],
    ['delayMs', [7], { delayMs: 7 }],
    ['every', ['3s'], { every: 3000 }],
    ['cron', ['0 9 * * *', 'Asia/Tokyo'], { cron: '0 9 * * *', timeZone: 'Asia/Tokyo' }],
    ['headers', [headers], { headers }],
  ]) {
    const timer = (owner) => {
      const builder = owner.timer('q').key('k').txn('id').partition('p').delayMs(1).payload(5)
      return builder[method](...args)
    }
    const expected = { ...identity, partition: 'p', delayMs: 1, payload: 5, ...fields }
    for (const operation of [
      { op: 'schedule', ...expected },
      { op: 'ensure', ...expected },
      { op: 'cancel', ...identity },
    ]) {
      const { op } = operation
      assert.deepEqual((await sent(timer(queen)[op]())).operations, [operation])
      if (op === 'ensure') continue
      assert.deepEqual((await sent(timer(queen.transaction())[op]().commit())).timers, [operation])
    }
  }
})

test('every push option is sent, alone and in a transaction', async (t) => {
  const { queen, sent } = await record(t)
  const push = (owner, options) =>
    owner
      .queue('q')
      .partition('p')
      .push({ data: 5, transactionId: 'id', ...options })
  const common = { queue: 'q', partition: 'p', payload: 5 }
  for (const options of [{}, { partition: 'own' }, { traceId: 'trace' }, { headers }]) {
    const items = [{ ...common, transactionId: 'id', ...options }]
    assert.deepEqual(await sent(push(queen, options)), { items })
    const { operations } = await sent(push(queen.transaction(), options).commit())
    assert.deepEqual(operations, [{ type: 'push', items }])
  }
  const delayed = { delay: '2s', headers }
  const timers = [{ ...common, op: 'ensure', timerKey: 'p/id', txn: 'id', delayMs: 2000, headers }]
  assert.deepEqual((await sent(push(queen, delayed))).operations, timers)
  assert.deepEqual((await sent(push(queen.transaction(), delayed).commit())).timers, timers)
})

test('every pop option is sent', async (t) => {
  const { queen, sent } = await record(t)
  const defaults = {
    path: '/api/v1/pop/queue/q',
    autopilot: 'true',
    wait: 'true',
    timeout: '30000',
  }
  for (const [method, value, fields] of [
    ['partition', 'p', { path: '/api/v1/pop/queue/q/partition/p' }],
    ['group', 'g', { consumerGroup: 'g' }],
    ['batch', 7, { batch: '7' }],
    ['partitions', 3, { partitions: '3' }],
    ['autopilot', false, { autopilot: 'false', batch: '1', partitions: '1' }],
    ['wait', false, { wait: 'false' }],
    ['timeoutMillis', 9000, { timeout: '9000' }],
    ['subscriptionMode', 'all', { subscriptionMode: 'all' }],
    ['subscriptionFrom', new Date(0), { subscriptionFrom: '1970-01-01T00:00:00.000Z' }],
    ['where', 'data.n > 1', { where: 'data.n > 1' }],
    ['conflation', true, { conflation: 'true' }],
    ['commitOnDelivery', true, { autoAck: 'true' }],
  ])
    assert.deepEqual(await sent(queen.queue('q')[method](value).pop()), { ...defaults, ...fields })
  assert.deepEqual(await sent(queen.queue().namespace('n').task('t').pop()), {
    ...defaults,
    path: '/api/v1/pop',
    namespace: 'n',
    task: 't',
  })
})

test('every KV option is sent, alone and in a transaction', async (t) => {
  const { queen, sent } = await record(t)
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() })
  const expiries = [
    [{ ttl: '2m' }, { ttlSeconds: 120 }],
    [{ ttlSeconds: 9 }, { ttlSeconds: 9 }],
    [{ until: Date.now() + 60_000 }, { ttlSeconds: 60 }],
    [{ forever: true }, { forever: true }],
  ]
  for (const [op, positional, options] of [
    ['put', { value: 5 }, { expect: 0 }],
    ['putIfAbsent', { value: 5 }, {}],
    ['incr', { delta: 5 }, { min: 0, max: 8 }],
    ['delete', {}, { expect: 3 }],
    ['check', {}, { expect: 3 }],
  ]) {
    const values = Object.values(positional)
    for (const [expiry, fields] of values.length > 0 ? expiries : [[]]) {
      const write = ({ kv }) =>
        kv[op]('n', 'k', ...values, { ...options, ...expiry, required: true })
      const expected = [
        { op, ns: 'n', key: 'k', required: true, ...positional, ...options, ...fields },
      ]
      assert.deepEqual((await sent(write(queen))).operations, expected)
      assert.deepEqual((await sent(write(queen.transaction()).commit())).kv, expected)
    }
  }
  for (const [expiry, fields] of expiries) {
    const once = (owner) => owner.once('n', 'k', { value: 5, required: false, ...expiry })
    const expected = [
      { op: 'putIfAbsent', ns: 'n', key: 'k', value: 5, required: false, ...fields },
    ]
    assert.deepEqual((await sent(once(queen.kv))).operations, expected)
    assert.deepEqual((await sent(once(queen.transaction()).commit())).kv, expected)
  }
  const page = { limit: 7, after: 'ka', keysOnly: true }
  const { operations } = await sent(queen.kv.getPrefix('n', 'k', page))
  assert.deepEqual(operations, [{ op: 'getPrefix', ns: 'n', prefix: 'k', ...page }])
  assert.deepEqual(await sent(queen.kv.listAll('n', '', page).next()), { namespace: 'n', ...page })
})

test('a transaction sends strict, its reads and every ack option', async (t) => {
  const { queen, sent } = await record(t)
  const message = { transactionId: 'id', partitionId: 'p', leaseId: 'lease' }
  const options = { error: 'declined', delayMs: 7 }
  for (const group of [{ group: 'g' }, { consumerGroup: 'g' }]) {
    const transaction = queen.transaction().strict().kv.get('n', 'k').kv.getMany('n', ['a'])
    transaction.ack(message, 'retry', { ...group, ...options })
    assert.deepEqual(await sent(transaction.commit()), {
      strict: true,
      operations: [{ type: 'ack', status: 'retry', consumerGroup: 'g', ...message, ...options }],
      requiredLeases: ['lease'],
      kv: [
        { op: 'get', ns: 'n', key: 'k' },
        { op: 'getMany', ns: 'n', keys: ['a'] },
      ],
      timers: [],
    })
  }
})
