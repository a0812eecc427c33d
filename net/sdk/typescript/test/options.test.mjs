// Every option of a builder appears in the request that the builder sends.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { defineWorkflow, Queen } from 'queen-sdk'
import { toBufferSettings } from '../dist/client/buffer.js'
import { toTransportSettings } from '../dist/client/options.js'
import { toSettings } from '../dist/worker/options.js'
import { WorkflowContext } from '../dist/workflow/context.js'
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
    const request = requests.at(-1)
    if (request.body) return JSON.parse(request.body)
    const { pathname, searchParams } = new URL(request.url, url)
    return { path: pathname, ...Object.fromEntries(searchParams) }
  }
  return { queen, sent, requests }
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
      .push(5, { transactionId: 'id', ...options })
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

test('every admin call sends the request in the table', async (t) => {
  const { queen, sent, requests } = await record(t)
  const file = new URL('../../../../tests/conformance/golden/admin_calls.json', import.meta.url)
  for (const [call, args, options, route, added] of JSON.parse(readFileSync(file, 'utf8'))) {
    if (Object.keys(options).length > 0) args.push(options)
    const fields = await sent(queen.admin[call](...args))
    const { method, url, body } = requests.at(-1)
    const [path] = url.split('?')
    const expected = { ...options, ...added }
    assert.equal(`${method} ${path}`, route.replace(' ', ' /api/v1/'))
    assert.deepEqual(
      fields,
      body ? expected : { path, ...Object.fromEntries(new URLSearchParams(expected)) },
    )
  }
})

test('a flow policy is sent with its periods in milliseconds', async (t) => {
  const { queen, sent, requests } = await record(t)
  const policy = (period) => {
    const limits = { concurrency: 3, rate: { messages: 5, burst: 4, ...period } }
    return { ...limits, keySeparator: '/', perKey: limits, keys: { a: { ...limits, weight: 2 } } }
  }
  for (const [call, query] of Object.entries({
    setFlowPolicy: '',
    ensureFlowPolicy: '?keepKeys=true',
  })) {
    assert.deepEqual(
      await sent(queen.admin[call]('g', 'q', policy({ per: '2s' }))),
      policy({ perMs: 2000 }),
    )
    assert.equal(requests.at(-1).url, `/api/v1/consumer-groups/g/queues/q/flow${query}`)
  }
})

test("every filter of a queue's calls is sent", async (t) => {
  const { queen, sent } = await record(t)
  const queue = () => queen.queue('q')
  const group = { consumerGroup: 'g' }
  const selection = { ...group, partition: 'p', limit: '7' }
  for (const [call, expected] of [
    [
      () => queue().group('g').partition('p').jobs({ status: 'dead', limit: 7, after: 'a' }),
      { path: '/api/v1/jobs/q', ...selection, status: 'dead', after: 'a' },
    ],
    [
      () => queue().group('g').partition('p').dlq().limit(7).offset(3).from('a').to('b').get(),
      { path: '/api/v1/dlq', queue: 'q', ...selection, offset: '3', from: 'a', to: 'b' },
    ],
    [
      () => queue().partition('p').cancelJobs({ status: 'waiting' }),
      { all: true, partition: 'p', status: 'waiting' },
    ],
    [() => queue().group('g').retryJobs(), { ...group, all: true }],
    [() => queue().group('g').job('j').retry(), { ...group, names: ['j'] }],
    [() => queue().group('g').job('j').replay(), { ...group, names: ['j'], dead: true }],
    [
      () => queue().fetch('p', { offsets: { p: 3 }, maxBytes: 9 }),
      { entries: [{ queue: 'q', partition: 'p', offset: 3, maxBytes: 9 }] },
    ],
    [
      () =>
        queue()
          .namespace('n')
          .task('t')
          .config({ leaseTime: '1m' })
          .config({ retryDelay: '2s' })
          .create(),
      { queue: 'q', namespace: 'n', task: 't', options: { leaseTime: 60, retryDelay: 2000 } },
    ],
    [
      () => queen.timer('q').list({ limit: 7, after: 'a' }),
      { path: '/api/v1/timers/q', limit: '7', after: 'a' },
    ],
    [
      () => queen.admin.deleteConsumerGroupForQueue('g', 'q', false),
      { path: '/api/v1/consumer-groups/g/queues/q', deleteMetadata: 'false' },
    ],
  ])
    assert.deepEqual(await sent(call()), expected)
})

test('a destructive call keeps every name in its path, even a falsy one', async (t) => {
  const { queen, sent, requests } = await record(t)
  const subscription = 'consumer-groups/{0}/queues/{1}'
  for (const [call, route, ...options] of [
    ['deleteMessage', 'DELETE messages/{0}/{1}'],
    ['retryMessage', 'POST messages/{0}/{1}/retry'],
    ['replayDeadLetter', 'POST dlq/{0}/replay'],
    ['seekConsumerGroup', `POST ${subscription}/seek`, { toEnd: true }],
    ['pauseConsumerGroup', `POST ${subscription}/pause`],
    ['resumeConsumerGroup', `POST ${subscription}/pause`],
    ['deleteConsumerGroupForQueue', `DELETE ${subscription}`],
    ['setFlowPolicy', `PUT ${subscription}/flow`, {}],
    ['clearFlowPolicy', `DELETE ${subscription}/flow`],
  ]) {
    const placeholders = route.match(/\{\d\}/g)
    for (const position of placeholders.keys())
      for (const name of ['x', 0, '']) {
        const names = placeholders.map((_, index) => (index === position ? name : 'other'))
        await sent(queen.admin[call](...names, ...options))
        const { method, url } = requests.at(-1)
        assert.equal(
          `${method} ${url.split('?')[0]}`,
          route.replace(' ', ' /api/v1/').replace(/\{(\d)\}/g, (_, index) => names[index]),
        )
      }
  }
})

test('a destructive call sends every filter, even a falsy one', async (t) => {
  const { queen, sent } = await record(t)
  const { admin } = queen
  const queue = () => queen.queue('q')
  const replay = (filter) => admin.replayDeadLetters({ queue: 'q', ...filter })
  const seek = (position) => admin.seekConsumerGroup('g', 'q', position)
  const changeFilter = ({ queue = 'q', where = 'w' }) =>
    admin.updateConsumerGroupWhere('g', queue, where)
  // bulk-writes.test.mjs checks that a replay rejects empty filters.
  for (const [call, field, values] of [
    [replay, 'queue', ['x', '']],
    [replay, 'consumerGroup', ['x', 0]],
    [replay, 'partition', ['x', 0]],
    [replay, 'signature', ['x', 0]],
    [replay, 'where', ['x', false]],
    [replay, 'from', ['2030-01-01', 0]],
    [replay, 'to', ['2030-01-01', 0]],
    [replay, 'limit', [7, 0]],
    [seek, 'timestamp', ['2030-01-01', 0, '']],
    // The broker rejects this field. Without it, the seek would move every partition.
    [seek, 'partition', ['x', 0, '']],
    [changeFilter, 'queue', ['x', '']],
    [changeFilter, 'where', ['x', '']],
    [({ consumerGroup }) => queue().group(consumerGroup).job('j').retry(), 'consumerGroup', ['']],
    [({ consumerGroup }) => queue().group(consumerGroup).job('j').replay(), 'consumerGroup', ['']],
  ])
    for (const value of values)
      assert.equal((await sent(call({ [field]: value })))[field], value, `${field}: "${value}"`)
  for (const name of [0, ''])
    assert.equal((await sent(queue().partition(name).cancelJobs())).partition, String(name))
  assert.throws(() => queue().group('').retryJobs(), /is empty/)
  assert.throws(() => queue().cancelJobs({ status: '' }), /is empty/)
})

test('every lock option is sent', async (t) => {
  const { queen, sent } = await record(t)
  const permit = { token: 7, slot: 2 }
  for (const [op, options] of Object.entries({ acquire: { limit: 3 }, renew: permit })) {
    const { operations } = await sent(
      queen.locks[op]('l', { ttl: '1100ms', owner: 'me', ...options }),
    )
    assert.deepEqual(operations, [{ op, name: 'l', ttlSeconds: 2, owner: 'me', ...options }])
  }
  const { operations } = await sent(queen.locks.release('l', permit))
  assert.deepEqual(operations, [{ op: 'release', name: 'l', ...permit }])
})

test("every option of a workflow's start, schedule and signal is sent", async (t) => {
  const { url, requests } = await scriptedServer(t, ({ url }) => [
    200,
    url.endsWith('/push') ? [{ status: 'queued' }] : { success: true, options: {}, results: [{}] },
  ])
  const queen = new Queen({ url, logger: quiet, handleSignals: false })
  t.after(() => queen.close())
  const runs = queen.workflow(defineWorkflow('w', {}, String))
  const sent = (call) => call.then(() => JSON.parse(requests.at(-1).body))
  const start = await sent(runs.start('a', 5, { at: new Date(7) }))
  assert.deepEqual(start.operations[0].items[0].payload, { type: 'start', input: 5, at: 7 })
  const rule = { cron: '0 9 * * *', timeZone: 'Asia/Tokyo' }
  const [timer] = (await sent(runs.schedule('s', 5, { ...rule, overlap: true }))).operations
  const payload = { type: 'schedule', name: 's', input: 5, overlap: true }
  assert.deepEqual(timer, { ...timer, ...rule, op: 'ensure', timerKey: 's@schedule', payload })
  assert.equal((await sent(runs.signal('a', 's', 5, { key: 7 }))).items[0].transactionId, '7')
})

test('the options of a worker and of a buffer replace their defaults', () => {
  const plain = { group: 'g', concurrency: 3, batch: 7, onceField: 'id' }
  const durations = { lease: '1100ms', timeout: '2h', grace: '1d', backoff: '10m' }
  const state = { ns: 'n', initial: 0, ttl: '1m' }
  const settings = toSettings({ ...plain, ...durations, state, from: new Date(0), where: 'w' }, {})
  assert.deepEqual(settings, {
    ...settings,
    ...plain,
    batchPerPartition: false,
    leaseSeconds: 2,
    timeoutMillis: 7_200_000,
    graceMillis: 86_400_000,
    backoff: { of: 'worker', initialMillis: 600_000, maxMillis: 600_000 },
    subscription: {
      consumerGroup: 'g',
      subscriptionFrom: '1970-01-01T00:00:00.000Z',
      where: 'w',
      conflation: 'false',
    },
    state: { ns: 'n', initialJson: '0', expiry: { ttlSeconds: 60 }, migrate: undefined },
  })
  const buffer = {
    messageCount: 2,
    timeMillis: 0,
    maxSize: 3,
    retryDelayMillis: 4,
    onBufferError() {},
  }
  assert.deepEqual(toBufferSettings(buffer), buffer)
})

test("the options of a workflow's operations reach its engine", () => {
  const workflow = defineWorkflow('w', {}, String)
  const operations = { race: (_, cancellable) => ({ cancellable }) }
  const host = { workflow, operations, now: 5, request: (_, request) => request }
  const ctx = new WorkflowContext(host, 'r', 1)
  const retries = { attempts: 2, backoff: { initial: '3s', max: '4s' }, timeout: '6s' }
  const policy = { attempts: 2, initialMillis: 3000, maxMillis: 4000, timeoutMillis: 6000 }
  for (const [method, args, options, fields] of [
    ['run', ['a', String], retries, { policy }],
    ['map', ['a', [1], String], { ...retries, concurrency: 3 }, { policy, concurrency: 3 }],
    ['map', ['a', [1], String], {}, { concurrency: 16 }],
    ['sleep', ['a', '2s'], {}, { until: 2005 }],
    ['sleepUntil', ['a', new Date(7000)], {}, { until: 7000 }],
    ['receive', ['a'], { timeout: '2s' }, { until: 2005 }],
    ['call', ['a', workflow, 1], {}, { input: 1 }],
    ['race', [[]], {}, {}],
  ])
    for (const exemption of [{}, { cancellable: false }]) {
      const request = ctx[method](...args, { ...options, ...exemption })
      assert.deepEqual(request, { ...request, ...fields, cancellable: true, ...exemption })
    }
})

test('the options of a client replace their defaults', () => {
  const plain = {
    urls: ['http://127.0.0.1'],
    timeoutMillis: 1,
    healthRetryAfterMillis: 2,
    headers,
    hostHeader: 'h',
    tls: { ca: 'c' },
  }
  const retry429 = { maxAttempts: 3, baseMs: 4, capMs: 5 }
  const retries = { retryAttempts: 0, retryDelayMillis: 6, retry429, enableFailover: false }
  assert.deepEqual(
    toTransportSettings({ ...plain, ...retries, loadBalancingStrategy: 'session' }),
    {
      ...plain,
      retry: { attempts: 0, baseMillis: 6, capMillis: 60_000, retry429 },
      failover: false,
      strategy: 'session',
    },
  )
})

test('explain sends the whole subscription', async (t) => {
  const { queen, sent } = await record(t)
  const queue = queen.queue('q').partition('p').group('g').subscriptionMode('new')
  const where = [{ field: 'n', op: '>', value: 1 }]
  assert.deepEqual(await sent(queue.subscriptionFrom('now').where(where).conflation().explain()), {
    path: '/api/v1/pop/queue/q/partition/p',
    consumerGroup: 'g',
    subscriptionMode: 'new',
    subscriptionFrom: 'now',
    where: JSON.stringify(where),
    conflation: 'true',
    explain: 'true',
  })
})

test('the default partition is no filter, and each fetched partition has its own offset', async (t) => {
  const { queen, sent } = await record(t)
  const queue = queen.queue('q').partition('Default')
  assert.deepEqual(await sent(queue.dlq().get()), { path: '/api/v1/dlq', queue: 'q' })
  const { entries } = await sent(queue.fetch([1, 2], { offsets: new Map([['2', 5]]) }))
  assert.deepEqual(
    entries.map(({ partition, offset, maxBytes }) => [partition, offset, maxBytes]),
    [
      ['1', 0, 8 << 20],
      ['2', 5, 8 << 20],
    ],
  )
  assert.equal((await sent(queen.kv.listAll('n', '', { limit: 1001 }).next())).limit, 1000)
})
