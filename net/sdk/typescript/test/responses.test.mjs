// What the client does with responses that a healthy, current broker rarely sends.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defineQueue, Queen } from 'queen-sdk'
import { toBufferSettings } from '../dist/client/buffer.js'
import { toTransportSettings } from '../dist/client/options.js'
import { QueueCreator } from '../dist/client/queue-creator.js'
import { HttpError, NetworkError } from '../dist/errors.js'
import { quiet, range, scriptedServer, toItems } from './support/helpers.mjs'
import { loadIsolated, SimulatedClock } from './support/isolated.mjs'

/** `script` is a function of the request's body and count, or a list of responses. */
async function connect(t, script, options, basePath = '') {
  const parse = ({ body }) => body && JSON.parse(body)
  const { url, requests } = await scriptedServer(t, (request, count) =>
    Array.isArray(script) ? (script[count - 1] ?? refusal(400)) : script(parse(request), count),
  )
  const settings = { logger: quiet, handleSignals: false, retryAttempts: 0, ...options }
  const queen = new Queen({ url: url + basePath, timeoutMillis: 600_000, ...settings })
  t.after(() => Promise.allSettled([queen.close()]))
  return { queen, requests, bodies: () => requests.map(parse) }
}

const refusal = (status, code = 'refused') => [status, { code, error: code }]
const statusesFromPayloads = ({ items }) => [
  200,
  items.map(({ payload, transactionId }) => ({ status: payload, transactionId, error: 'bad' })),
]
const payloads = (items) => items.map(({ payload }) => payload)

test('a rejected item fails its push, or goes to onError', async (t) => {
  const { queen } = await connect(t, statusesFromPayloads)
  const push = () =>
    queen.queue('q').push([{ data: 'queued' }, { data: 'error', transactionId: 't' }])
  await assert.rejects(push(), { code: 'PUSH_REJECTED', message: 'push rejected: bad' })
  let rejected
  const results = await push().onError((items, { code }) => (rejected = [payloads(items), code]))
  assert.deepEqual([rejected, results[1].jobName], [[['error'], 'PUSH_REJECTED'], 'Default/t'])
})

test('one flush or close throws for a dropped item, unless a callback has taken it', async (t) => {
  const { queen } = await connect(t, statusesFromPayloads)
  const buffer = (name, onBufferError) =>
    queen.queue(name).buffer({ timeMillis: 600_000, onBufferError })
  const dropped = []
  await buffer('plain').push([{ data: 'queued' }, { data: 'error' }])
  await buffer('handled', (items) => dropped.push(payloads(items))).push([
    { data: 'queued' },
    { data: 'error' },
  ])
  const stats = queen.getBufferStats()
  assert.deepEqual(stats, { ...stats, activeBuffers: 2, totalBufferedMessages: 4 })
  await buffer('handled').flushBuffer()
  assert.deepEqual([dropped, queen.getBufferStats().flushesPerformed], [[['error']], 1])
  await assert.rejects(buffer('plain').flushBuffer(), { code: 'PUSH_REJECTED' })
  await queen.flushAllBuffers()
  await buffer('plain').push('error')
  await assert.rejects(queen.close(), { code: 'PUSH_REJECTED' })
})

test('delayed items are cut into requests, and a later failure spares the stored ones', async (t) => {
  const { queen, bodies } = await connect(t, (body, count) => {
    if (body.items) return statusesFromPayloads(body)
    const results = body.operations.map(({ txn }) => ({ txn, status: txn === '0' && 'kept' }))
    return count === 4 ? refusal(400) : [200, { results }]
  })
  const delayed = [...range(257), 256].map((id) => ({
    data: 1,
    delay: '1s',
    transactionId: `${id}`,
  }))
  const results = await queen
    .queue('q')
    .push([...delayed, { data: 'queued' }])
    .onError(() => {})
  assert.deepEqual(
    bodies().map(({ items, operations = items }) => operations.length),
    [1, 256, 1, 1],
  )
  assert.deepEqual(
    [0, 256, 257, 258].map((index) => `${results[index].index} ${results[index].status}`),
    ['0 duplicate', '256 queued', '257 error', '258 queued'],
  )
})

test('cancelJobs follows every page, and only a missing job is null', async (t) => {
  const { queen, bodies } = await connect(t, [
    [200, { cancelled: 2, nextAfter: 'b' }],
    [200, { cancelled: 3, nextAfter: null }],
    ...range(2).flatMap(() => [refusal(404, 'not_found'), refusal(403)]),
    ...[0, 1, 0, 1].map((retried) => [200, { retried }]),
  ])
  assert.deepEqual([await queen.queue('q').cancelJobs(), bodies()[1].after], [5, 'b'])
  const job = queen.queue('q').job('j')
  for (const call of ['status', 'cancel']) {
    assert.equal(await job[call](), null)
    await assert.rejects(job[call](), { status: 403 })
  }
  for (const call of ['retry', 'replay'])
    assert.deepEqual([await job[call](), await job[call]()], [false, true])
})

test('a replay leaves its receivers to the broker, unless the call names them', async (t) => {
  const { queen, bodies } = await connect(t, () => [200, {}])
  for (const options of [undefined, { deliverTo: 'all' }, { queue: 'other' }])
    await queen.admin.replayDeadLetter('d', options)
  assert.deepEqual(bodies(), [{}, { deliverTo: 'all' }, { queue: 'other' }])
})

test('a failed ack throws, a failed renewal is a result, and a failed creation reaches onError', async (t) => {
  const { queen, requests } = await connect(t, [refusal(403), refusal(403), [200, { id: 1 }]])
  const message = { transactionId: 't', partitionId: 'p', leaseId: 'l', consumerGroup: 'g' }
  const failure = { success: false, error: 'HTTP 403: refused' }
  await assert.rejects(queen.ack([message], false, { error: new Error('why') }), { status: 403 })
  assert.deepEqual(JSON.parse(requests[0].body).acknowledgments, [
    { ...message, status: 'failed', error: 'why' },
  ])
  assert.deepEqual(await queen.renew('l'), { leaseId: 'l', newExpiresAt: null, ...failure })
  const seen = []
  const record = ({ id, status }) => seen.push(id ?? status)
  for (const call of ['create', 'delete'])
    await queen.queue('q')[call]().onSuccess(record).onError(record)
  assert.deepEqual(seen, [1, 400])
})

test('a queue is created once, and again after its deletion', async (t) => {
  const { queen, requests } = await connect(t, (body) =>
    body.items ? statusesFromPayloads(body) : [200, { options: {} }],
  )
  const queue = queen.queue(defineQueue('q', { retryLimit: 1 }))
  for (const call of ['push', 'push', 'delete', 'push']) await queue[call]('queued')
  assert.equal(
    requests.map(({ url }) => url.split('/')[3]).join(' '),
    'configure push push resources configure push',
  )
})

test("a queue's schema converts popped payloads, and rejects invalid ones", async (t) => {
  const validate = async (data) =>
    data > 0 ? { value: -data } : { issues: [{ path: ['a', { key: 0 }], message: 'low' }] }
  const queue = defineQueue('q', { schema: { '~standard': { validate } } })
  const message = (data) => ({ data, transactionId: 't', partitionId: 'p' })
  const { queen } = await connect(t, (_, count) => [200, { messages: [message(count % 2)] }])
  const error = { message: 'invalid payload for queue "q": data.a.0: low' }
  assert.deepEqual(await queen.queue(queue).pop(), [message(-1)])
  await assert.rejects(queen.queue(queue).pop(), error)
  const seen = []
  await queen
    .queue(queue)
    .each()
    .commitOnDelivery()
    .limit(2)
    .consume(({ data }) => seen.push(data))
    .onError((_, { code }) => seen.push(code))
  assert.deepEqual(seen, [-1, 'INVALID_PAYLOAD'])
  await assert.rejects(queen.transaction().queue(queue).push(0).commit(), error)
  await assert.rejects(queen.timer(queue).key('k').payload(0).schedule(), error)
  await assert.rejects(
    queen.transaction().timer(queue).key('k').payload(0).schedule().commit(),
    error,
  )
})

test("a request has the client's base path, headers and host", async (t) => {
  const options = { headers: { tenant: 'a' }, hostHeader: 'name', bearerToken: 't' }
  const { queen, requests } = await connect(t, () => [200, {}], options, '/base/')
  await queen.deleteConsumerGroup('a/b', false)
  const [{ url, headers }] = requests
  assert.equal(url, '/base/api/v1/consumer-groups/a%2Fb?deleteMetadata=false')
  assert.deepEqual(headers, { ...headers, tenant: 'a', host: 'name', authorization: 'Bearer t' })
})

test('requests follow the strategy, and stay at a failed node without failover', async (t) => {
  let status = 200
  const nodes = await Promise.all(range(2).map(() => scriptedServer(t, () => [status, {}])))
  const counts = () => nodes.map(({ requests }) => requests.splice(0).length).sort()
  async function read(options) {
    const urls = nodes.map(({ url }) => url)
    const queen = new Queen({ urls, retryDelayMillis: 0, enableFailover: false, ...options })
    await Promise.allSettled(range(2).map(() => queen.admin.getOverview()))
    await queen.close()
    return counts()
  }
  assert.deepEqual(await read({ loadBalancingStrategy: 'round-robin' }), [1, 1])
  assert.deepEqual(await read({ loadBalancingStrategy: 'session' }), [0, 2])
  status = 500
  assert.deepEqual(await read({ retryAttempts: 2 }), [0, 4])
})

/** A creator whose transport answers with `answers`, in which an array is a refusal. */
function creatorOf(answers) {
  const calls = []
  async function send({ method, body }) {
    calls.push(body?.mode ?? method)
    const answer = answers.shift() ?? {}
    if (Array.isArray(answer)) throw new HttpError(...answer)
    return answer
  }
  const log = { write: () => calls.push('warn'), warnOnce: () => calls.push('warn') }
  return { creator: new QueueCreator({ send, log }), send, calls }
}

const defined = defineQueue('q', { retryLimit: 1 })

test('a creation is repeated after an error, unless the token may not create queues', async () => {
  for (const [answers, expected] of [
    [[], 'create'],
    [[refusal(400)], 'create 400 create'],
    [[refusal(403)], 'create'],
    [[refusal(500)], 'create 500 create'],
  ]) {
    const { creator, calls } = creatorOf(answers)
    await creator.ensure(defined).catch(({ status }) => calls.push(status))
    await creator.ensure(defined)
    assert.equal(calls.join(' '), expected)
  }
})

test('a missing queue is restored with its flow policy, at most three times', async () => {
  const missing = refusal(409, 'queue_missing')
  const round = [missing, {}, { flow: {} }]
  for (const [answers, expected] of [
    [[missing], 'POST create GET PUT warn POST'],
    [[...round, ...round, ...round, missing], `${'POST create GET warn '.repeat(3)}POST 409`],
    [[missing, refusal(403)], 'POST create 409'],
    [[missing, refusal(503)], 'POST create 503'],
    [[refusal(400)], 'POST 400'],
  ]) {
    const { creator, send, calls } = creatorOf(answers)
    for (const [path, policy] of [['kept', '{}'], ['cleared', '{}'], ['cleared']])
      creator.declareFlow('q', path, policy)
    await creator
      .guard({ queues: [defined] }, () => send({ method: 'POST' }))
      .catch(({ status }) => calls.push(status))
    assert.equal(calls.join(' '), expected)
  }
})

test('a push is split only above the limits, and reports which items were stored', async (t) => {
  const { queen, bodies } = await connect(t, (body, count) =>
    count === 3 ? refusal(403) : statusesFromPayloads(body),
  )
  const push = (count) => queen.queue('q').push(range(count).map(() => ({ data: 'queued' })))
  await push(25_000)
  const { results } = await push(25_001).catch((error) => error)
  assert.deepEqual(
    bodies().map(({ items }) => items.length),
    [25_000, 5000, 5000],
  )
  assert.deepEqual(
    [4999, 5000, 9999, 10_000, 25_000].map((index) => results[index].error.slice(0, 8)),
    ['bad', 'HTTP 403', 'HTTP 403', 'not sent', 'not sent'],
  )
  assert.equal(results.filter(({ status }) => status === 'queued').length, 5000)
})

test('merged pushes are repeated alone only if the broker wrote nothing', async (t) => {
  const { queen } = await connect(t, (body) =>
    body.items.length > 1 ? refusal(body.items[0].payload) : statusesFromPayloads(body),
  )
  for (const [status, expected] of [
    [400, 'fulfilled'],
    [403, 'fulfilled'],
    [413, 'fulfilled'],
    [409, 'rejected'],
  ]) {
    const results = await Promise.allSettled(
      [status, 'queued'].map((data) => queen.queue('q').push(data)),
    )
    assert.deepEqual(
      results.map((result) => result.status),
      [expected, expected],
    )
  }
})

test('a buffer halves a batch that is too large, and tries other refusals five times', async (t) => {
  for (const [status, sizes, expected] of [
    [413, [3, 1, 2, 1, 1], []],
    [409, [3, 3, 3, 3, 3], [[0, 1, 2]]],
  ]) {
    const { queen, bodies } = await connect(t, (body) =>
      body.items.length > 1 ? refusal(status) : statusesFromPayloads(body),
    )
    const dropped = []
    const onBufferError = (items) => dropped.push(payloads(items))
    await queen
      .queue('q')
      .buffer({ timeMillis: 600_000, retryDelayMillis: 0, onBufferError })
      .push(range(3).map((data) => ({ data })))
    await queen.flushAllBuffers()
    assert.deepEqual([bodies().map(({ items }) => items.length), dropped], [sizes, expected])
  }
})

test('a transaction is resent at most ten times, and only for a renewed guard', async (t) => {
  for (const [failedIndex, isRenewed, count] of [
    [2, true, 11],
    [2, false, 1],
    [1, true, 1],
  ]) {
    const { queen, requests } = await connect(t, () => [
      200,
      { success: false, reason: 'kv_precondition', failedIndex },
    ])
    const lock = { permit: () => ({ guard: {}, renewedSince: () => isRenewed }) }
    const commit = queen.transaction().queue('q').push(1).kv.delete('n', 'k').guard(lock).commit()
    await assert.rejects(commit, { name: 'TransactionError', reason: 'kv_precondition' })
    assert.equal(requests.length, count)
  }
})

test('of the lost conditions, only that of once lets commit() resolve', async (t) => {
  const forever = { forever: true }
  const outcomes = []
  for (const failedIndex of [1, 2, 3, 4]) {
    const verdict = { success: false, reason: 'kv_precondition', kvReason: 'exists', failedIndex }
    const { queen } = await connect(t, [[200, verdict]])
    const transaction = queen.transaction().queue('q').push(1).once('n', 'a', forever)
    transaction.kv.put('n', 'b', 1, { ...forever, expect: 0 }).kv.check('n', 'c', { expect: 0 })
    const commit = transaction.kv.incr('n', 'd', { ...forever, max: 0 }).commit()
    outcomes.push(
      await commit.then(
        ({ success }) => success,
        ({ code }) => code,
      ),
    )
  }
  assert.deepEqual(outcomes, [false, ...Array(3).fill('kv_precondition')])
})

test('a value with options is pushed as it is, in a push and in a transaction', async (t) => {
  const { queen, requests } = await connect(t, ({ items }) => [
    200,
    items ? [{}] : { success: true },
  ])
  const options = { partition: 'p', transactionId: 't', headers: { a: 'b' } }
  for (const payload of [{ data: 1 }, { headers: {}, payload: 1 }, [{ data: 1 }, 2], null]) {
    await queen.queue('q').partition('other').push(payload, options)
    await queen.transaction().queue('q').push(payload, options).commit()
    const [push, transaction] = requests.splice(0).map(({ body }) => JSON.parse(body))
    for (const { items } of [push, transaction.operations[0]])
      assert.deepEqual(items, [{ queue: 'q', ...options, payload }])
  }
})

test('a buffer stops repeating a batch before the broker forgets it', async (t) => {
  t.mock.timers.enable({ apis: ['Date'] })
  for (const [options, lastMinute] of [
    [{}, 58],
    [{ dedupWindowSeconds: 0 }, 8],
    [{ dedupWindowSeconds: 1200 }, 18],
  ]) {
    const [minutes, dropped, start] = [[], [], Date.now()]
    const respond = (body) => {
      if (!body.items) return [200, { options }]
      if (body.items[0].payload === 'queued') return statusesFromPayloads(body)
      minutes.push((Date.now() - start) / 60_000)
      t.mock.timers.tick(120_000)
      return [503, { code: 'timeout' }]
    }
    const { queen, requests } = await connect(t, respond, { retryDelayMillis: 0 })
    const onBufferError = (items, { code }) => dropped.push(...payloads(items), code)
    const settings = { messageCount: 1, retryDelayMillis: 0, onBufferError }
    await queen
      .queue(defineQueue('q', options))
      .buffer(settings)
      .push(toItems(['lost', 'queued']))
    await queen.flushAllBuffers()
    assert.deepEqual([minutes.at(-1), dropped], [lastMinute, ['lost', 'OUTCOME_UNKNOWN']])
    assert.match(requests.at(-1).body, /queued/)
  }
})

test('a push calls only the callbacks that have items', async (t) => {
  const { queen } = await connect(t, statusesFromPayloads)
  for (const statuses of [['queued'], ['duplicate'], ['queued', 'duplicate', 'error']]) {
    const seen = []
    const record = (items) => seen.push(payloads(items).join())
    await queen
      .queue('q')
      .push(toItems(statuses))
      .onSuccess(record)
      .onDuplicate(record)
      .onError(record)
    assert.deepEqual(seen, statuses)
  }
  const duplicates = []
  await queen
    .queue('q')
    .push('duplicate')
    .onDuplicate((items) => duplicates.push(...payloads(items)))
  assert.deepEqual(duplicates, ['duplicate'])
})

test('only an ack that is out of order throws, with the results of all', async (t) => {
  const message = { transactionId: 't', partitionId: 'p' }
  for (const [code, advice] of [
    ['invalid_lease'],
    ['earlier_unfinished', /"u".*earlier messages first.*through: true/],
    ['behind_failure', /"u".*leave it out.*dlq/],
  ]) {
    const results = [{ success: true }, { success: false, error: 'no', code, transactionId: 'u' }]
    const { queen } = await connect(t, [[200, results]])
    const ack = queen.ack([message, message])
    if (advice) await assert.rejects(ack, { name: 'AckError', code, message: advice, results })
    else assert.deepEqual(await ack, { success: false, error: 'no', processed: 1, results })
  }
})

test('queues that do not fit into the header are created before the request', async () => {
  const { creator, calls } = creatorOf([])
  const long = 'x'.repeat(3994)
  const queues = ['a/b', 'a/b', long, 'c'].map((name) => ({ ...defined, name }))
  const required = await creator.guard({ queues: [defineQueue('plain'), ...queues] }, String)
  assert.deepEqual([required, calls], [`a%2Fb,${long}`, ['create']])
})

/** Buffers on a simulated clock. `sent` has the items and the time of each request. */
function simulateBuffers(options, failures = 0) {
  const [clock, closing, sent] = [new SimulatedClock(), new AbortController(), []]
  const imports = { '../support/async.js': { sleep: clock.sleep } }
  const { Buffers } = loadIsolated('client/buffer.js', imports, clock.globals)
  const transport = {
    log: { warnOnce() {}, write() {} },
    assertOpen() {},
    async sendKeyed({ body }) {
      if (sent.push(`${JSON.parse(body).items.join('')}@${clock.now}`) > failures) return []
      throw new NetworkError('down', 'ECONNRESET')
    },
  }
  const buffers = new Buffers(transport, { ensure() {} }, { begin: () => () => {} }, closing.signal)
  const add = (items) => buffers.add(defined, toBufferSettings(options), async () => [...items])
  return { clock, closing, sent, buffers, add }
}

test('a buffer sends full batches at once, and the rest when its first item is due', async () => {
  const { clock, sent, buffers, add } = simulateBuffers({ messageCount: 3, timeMillis: 100 })
  for (const items of ['123', '4', '5']) {
    await add(items)
    await clock.advance(30)
  }
  assert.equal(buffers.stats().oldestBufferAge, 60)
  await clock.advance(40)
  await add('1234567')
  await clock.advance(500)
  assert.equal(sent.join(' '), '123@0 45@130 123@130 456@130 7@230')
})

test('a buffer at maxSize sends before it accepts another item', async () => {
  const { sent, buffers, add } = simulateBuffers({ maxSize: 2, messageCount: 9 })
  await add('12345')
  assert.deepEqual([sent, buffers.stats().totalBufferedMessages], [['12@0', '34@0'], 1])
})

test('a buffer waits out an outage, but tries only five more times after close', async () => {
  const { clock, closing, sent, buffers, add } = simulateBuffers(
    { messageCount: 2, retryDelayMillis: 10 },
    99,
  )
  await add('123')
  await clock.advance(75)
  closing.abort()
  await assert.rejects(clock.run(buffers.flush()), { code: 'ECONNRESET' })
  assert.deepEqual(
    sent,
    range(13).map((attempt) => `12@${10 * attempt}`),
  )
})

/** A transport on a simulated clock. A response is `[status, body, headers]` or an error. */
function simulateTransport(responses, options, token) {
  const [clock, sent] = [new SimulatedClock(), []]
  class Connections {
    constructor(origin) {
      this.origin = origin
    }
    closeIdle = () => (sent.at(-1).closesIdle = true)
    async send(exchange) {
      sent.push({ node: this.origin, at: clock.now, ...exchange })
      const response = responses.shift() ?? [200]
      if (response instanceof Error) throw response
      const [status, body = {}, headers = {}] = response
      return { status, headers, text: JSON.stringify(body) }
    }
  }
  const { Transport } = loadIsolated(
    'http/transport.js',
    { './connections.js': { Connections }, '../support/async.js': { sleep: clock.sleep } },
    { ...clock.globals, Math: Object.create(Math, { random: { value: () => 0 } }) },
  )
  const settings = toTransportSettings({
    urls: ['a'],
    loadBalancingStrategy: 'round-robin',
    ...options,
  })
  const transport = new Transport(settings, token, { warnOnce() {} })
  transport.level.isConfirmed = true
  const send = (request) =>
    clock.run(transport.send({ method: 'GET', path: '/api/v1/push', ...request }))
  return { transport, sent, send }
}

test('Retry-After delays only the node that sent it, and each budget has its own count', async () => {
  const busy = (status, code, seconds) => [status, { code }, { 'retry-after': seconds }]
  for (const [responses, urls, expected] of [
    [[busy(507, 'full', '5'), busy(507, 'full')], ['a', 'b'], 'a@0 b@0 a@5000'],
    [[busy(429, 'limit', '2'), busy(429, 'limit')], ['a', 'b'], 'a@0 a@2000 a@3000'],
    [
      [busy(500), busy(429, 'limit'), busy(500), busy(429, 'limit')],
      ['a'],
      'a@0 a@1000 a@1500 a@3500 a@4500',
    ],
  ]) {
    const { sent, send } = simulateTransport(responses, { urls })
    await send()
    assert.equal(sent.map(({ node, at }) => `${node}@${at}`).join(' '), expected)
  }
})

test('a request to a cluster behind one address is repeated early, if that is safe', async () => {
  const stall = new NetworkError('timed out', 'ETIMEDOUT')
  for (const [options, request, maxPollMillis, expected] of [
    [{}, {}, 5000, '4000 closed,8000 closed,30000'],
    [{}, { waitMillis: 7 }, 5000, '4007 closed,8007 closed,30007'],
    [{}, { timeoutMillis: 8000 }, 5000, '4000 closed,8000,8000'],
    [{}, { unrepeatable: true, method: 'PUT' }, 5000, '30000,30000,30000'],
    [{ enableFailover: false }, {}, Infinity, '30000,30000,30000'],
    [{ urls: ['a', 'b'] }, {}, Infinity, '30000,30000,30000'],
  ]) {
    const { transport, sent, send } = simulateTransport(
      [[200, {}, { 'queen-node': '1' }], stall, stall],
      { healthRetryAfterMillis: 1e9, ...options },
    )
    await send()
    await send(request)
    const attempts = sent
      .slice(1)
      .map(({ timeoutMillis, closesIdle }) => timeoutMillis + (closesIdle ? ' closed' : ''))
    assert.deepEqual([transport.maxPollMillis, attempts.join()], [maxPollMillis, expected])
  }
})

test('a token is refreshed again after an outage, but a fixed token is not repeated', async () => {
  const denied = refusal(401)
  const refreshed = simulateTransport(
    [denied, refusal(503), denied],
    {},
    ({ refresh }) => `${refresh}`,
  )
  await refreshed.send()
  assert.equal(
    refreshed.sent.map(({ headers }) => headers.authorization).join(),
    'Bearer false,Bearer true,Bearer false,Bearer true',
  )
  await assert.rejects(simulateTransport([denied], {}, 'fixed').send(), { status: 401 })
})
