// Decisions over plain values.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setImmediate as nextTick } from 'node:timers/promises'
import { RetryAfter } from 'queen-sdk'
import { Delivery } from '../dist/client/deliveries.js'
import { toExpiry } from '../dist/client/kv-operations.js'
import { producerPartition } from '../dist/client/message.js'
import { Permit } from '../dist/client/permit.js'
import { packCalls } from '../dist/client/push-merger.js'
import {
  describeError,
  hasCode,
  HttpError,
  isRejection,
  isTransient,
  NetworkError,
  QueenError,
  SchemaError,
  toError,
  TransactionError,
} from '../dist/errors.js'
import {
  allowWrites,
  assertOutsideHandler,
  handlerScope,
  isCalledBy,
} from '../dist/handler-scope.js'
import { Balancer } from '../dist/http/balancer.js'
import { route, withQuery } from '../dist/http/path.js'
import { retryDelay } from '../dist/http/retry.js'
import { tokenFile, variesByCaller } from '../dist/http/token.js'
import { findProbe, probes } from '../dist/probe.js'
import { PendingChecks } from '../dist/queue-definition.js'
import { explainRejectedOptions, toQueueOptions } from '../dist/queue-options.js'
import { abortable, forwardAbort, LazyAbort, Mutex } from '../dist/support/async.js'
import { canonicalJson } from '../dist/support/canonical-json.js'
import { toMillis, toSeconds, toTimerMillis } from '../dist/support/duration.js'
import { Log } from '../dist/support/log.js'
import { SharedMutex } from '../dist/support/shared-mutex.js'
import { stackFrames } from '../dist/support/stack.js'
import { escapeControls, truncateBytes } from '../dist/support/text.js'
import { fitsLimits } from '../dist/tracing.js'
import { predictKeys } from '../dist/worker/read-ahead.js'
import { Turns } from '../dist/worker/turns.js'
import { range, temporaryDirectory } from './support/helpers.mjs'
import { loadIsolated } from './support/isolated.mjs'

test('an error is described with its causes, without repeats or cycles and within the limit', () => {
  const refused = new AggregateError([new Error('ECONNREFUSED')])
  const failed = new TypeError('fetch failed', { cause: refused })
  refused.cause = failed
  assert.equal(
    describeError(new RetryAfter('2s', 'the bank is down', { cause: failed })),
    'retry after 2s: the bank is down: caused by: fetch failed: caused by: ECONNREFUSED',
  )
  assert.equal(describeError(new Error('no: why', { cause: 'why' })), 'no: why')
  assert.equal(Buffer.byteLength(describeError(new Error('€'.repeat(9000)))), 16_383)
})

test('pushes share a request unless they repeat an id or exceed a limit', () => {
  const sizes = (...calls) =>
    packCalls(calls.map((ids) => ({ items: ids, transactionIds: ids }))).map(({ length }) => length)
  assert.deepEqual(sizes(['a'], ['b'], ['a'], ['b']), [2, 2])
  assert.deepEqual(sizes(['a'], range(1000).map(String), ['b']), [1, 1, 1])
  assert.deepEqual(sizes(['a'.repeat(1 << 20)], ['b'], ['c']), [1, 2])
})

test('a failed node is skipped until it is marked up, and has one probe at a time', () => {
  const balancer = new Balancer(3, 'session', 100, 0)
  balancer.markDown(0, 0)
  assert.deepEqual([balancer.first(), balancer.after(2)], [1, 1])
  assert.deepEqual(
    [99, 100, 500].map((now) => balancer.takeDueProbes(now)),
    [[], [0], []],
  )
  assert.equal(balancer.first(), 1)
  balancer.markUp(0)
  assert.equal(balancer.first(), 0)
})

test('turns on overlapping keys are granted in order, and a waiter can leave', async () => {
  const turns = new Turns()
  const granted = []
  const [first, second, third, fourth] = ['ab', 'bc', 'ca', 'c'].map((keys) => {
    const turn = turns.request([...keys])
    void turn.granted.then(() => granted.push(keys))
    return turn
  })
  for (const [turn, expected] of [
    [second, ['ab']],
    [first, ['ab', 'ca']],
    [third, ['ab', 'ca', 'c']],
  ]) {
    turn.release()
    await nextTick()
    assert.deepEqual(granted, expected)
  }
  fourth.release()
  assert.equal(
    [...'abc'].some((key) => turns.isTaken(key)),
    false,
  )
})

test('the markers of later messages are predicted from the field that holds the key', () => {
  const message = (data, transactionId) => ({ data, transactionId })
  const later = [message({ payment: { id: 'b' } }, 't2'), message(null, 't3')]
  const predict = (key) => predictKeys(key, message({ cents: 5, payment: { id: 7 } }, 't1'), later)
  assert.deepEqual(['7', 't1', 'other'].map(predict), [['b'], ['t2', 't3'], []])
  assert.deepEqual(['refund:7:a', '5-t1'].map(predict), [['refund:b:a'], ['5-t2', '5-t3']])
})

test('a shared holder does not overtake a waiting exclusive one', async () => {
  const mutex = new SharedMutex()
  const admitted = []
  for (const mode of ['shared', 'shared', 'exclusive', 'shared'])
    void Promise.resolve(mutex.acquire(mode)).then(() => admitted.push(mode))
  for (const count of [2, 3, 4]) {
    mutex.release()
    await nextTick()
    assert.equal(admitted.length, count)
  }
  assert.equal(admitted[2], 'exclusive')
})

/** Each row is an actual value and the expected one. */
const assertRows = (rows) =>
  assert.deepEqual(
    rows.map(([actual]) => actual),
    rows.map(([, expected]) => expected),
  )

test("an error's code and message come from the most specific field", () => {
  const view = ({ code, message }) => [code, message]
  const issues = [{ path: ['a', { key: 0 }], message: 'x' }, { message: 'y' }]
  const cause = new Error('cause')
  assertRows([
    [view(new HttpError(400, { code: 'c', error: 'e', detail: 'd' })), ['c', 'HTTP 400: d']],
    [view(new HttpError(400, { error: 'e', detail: 'd' })), ['e', 'HTTP 400: d']],
    [view(new HttpError(400, { error: 'e', reason: 'r' })), ['http_400', 'HTTP 400: e']],
    [view(new HttpError(400, { reason: 'r' })), ['http_400', 'HTTP 400: r']],
    [view(new TransactionError({ reason: 'r' })), ['r', 'transaction rolled back: r']],
    [view(new TransactionError({ error: 'e' })), ['internal', 'e']],
    [new SchemaError('q', issues).message, 'invalid payload for queue "q": data.a.0: x; data: y'],
    [hasCode(new HttpError(400, { code: 'c', reason: 'r' }), 'r'), true],
    [
      [toError('text').message, toError({ a: 1 }).message],
      ['text', '{ a: 1 }'],
    ],
    [[cause, { cause }].map((why) => new RetryAfter('7d', why).cause), [cause, cause]],
  ])
})

test("only the broker's own 4xx responses and 413 are rejections", () => {
  for (const [status, code, transient] of [
    [400, 'bad', false],
    [499, 'bad', false],
    [413, undefined, false],
    [400, undefined, true],
    [404, 'Not Found', true],
    [408, 'late', true],
    [429, 'full', true],
    [500, 'internal', true],
  ]) {
    const error = new HttpError(status, { code })
    assert.deepEqual(
      [isTransient(error), isRejection(error, status), isRejection(error, 418)],
      [transient, !transient, false],
      `${status} ${code}`,
    )
  }
})

test('instanceof accepts the errors of another copy of the SDK, and respects subclasses', () => {
  const foreign = new (loadIsolated('errors.js').QueenError)('m', 'c')
  class Own extends NetworkError {}
  const error = new NetworkError('m', 'c')
  assertRows([
    [
      [foreign instanceof QueenError, foreign instanceof NetworkError],
      [true, false],
    ],
    [new (class NetworkError extends Error {})() instanceof NetworkError, false],
    [
      [error instanceof Own, new Own() instanceof Own, error instanceof HttpError],
      [false, true, false],
    ],
    [null instanceof QueenError, false],
  ])
})

test('durations and lifetimes are converted, and seconds round up', (t) => {
  t.mock.method(Date, 'now', () => 1000)
  const seconds = [
    'leaseTime',
    'dedupWindowSeconds',
    'delayedProcessing',
    'windowBuffer',
    'retentionSeconds',
    'completedRetentionSeconds',
    'maxWaitTimeSeconds',
    'idlePartitionSeconds',
  ]
  const all = (value) => Object.fromEntries(seconds.map((name) => [name, value]))
  assertRows([
    [
      ['1.5ms', '12.25s', '1m', '1h', '1d'].map((text) => toMillis(text)),
      [2, 12_250, 60_000, 3_600_000, 86_400_000],
    ],
    [
      [toSeconds('1001ms'), toTimerMillis('24d')],
      [2, 2_073_600_000],
    ],
    [toExpiry({ until: 2001, forever: false }), { ttlSeconds: 2 }],
    [toQueueOptions(all('1m')), all(60)],
    [
      toQueueOptions({ retryDelay: '1s', retryDelayMax: '2s', leaseTime: '5' }),
      { retryDelay: 1000, retryDelayMax: 2000, leaseTime: '5' },
    ],
  ])
  assert.throws(() => toTimerMillis('2073600001ms'), RangeError)
  assert.throws(() => toExpiry({ until: 1000 }), RangeError)
  for (const text of ['-1s', '1sec', '1']) assert.throws(() => toMillis(text), TypeError)
})

test('only a 400 of the broker is explained as an error in the queue options', () => {
  const explain = (status, error) =>
    explainRejectedOptions(new HttpError(status, { code: 'c', error }), 'q')
  assert.equal(explain(403, 'no').message, 'HTTP 403: no')
  assert.equal(explain(400, 'no').message, 'cannot configure queue "q": HTTP 400: no')
  assert.match(explain(400, 'unordered cannot be changed').stack, /Drain and delete the queue/)
})

test('paths, text and canonical JSON keep their encodings', () => {
  const headers = (count) => Object.fromEntries(range(count).map((name) => [name, '']))
  assertRows([
    [route`/a/${'b/c'}/${1}`, '/api/v1/a/b%2Fc/1'],
    [withQuery('/p', { a: null, b: undefined }), '/p'],
    [
      withQuery('/p', { a: 0, b: false, c: '&', d: new Date(0) }),
      '/p?a=0&b=false&c=%26&d=1970-01-01T00%3A00%3A00.000Z',
    ],
    [
      [truncateBytes('€€', 6), truncateBytes('€€', 5)],
      ['€€', '€'],
    ],
    [escapeControls('a\n\r\u2028\u2029\u202e'), 'a\\n\\u000d\\u2028\\u2029\\u202e'],
    [canonicalJson({ b: [true, false, null, 2n], a: 'é' }), 'o2:s1:as2:és1:ba4:tfni2:'],
    [canonicalJson([-0, 1]), 'a2:d0000000000000000d3ff0000000000000'],
    [canonicalJson({ '😀': null, '\uffff': null }), 'o2:s3:\uffffns4:😀n'],
    [[64, 65].map((count) => fitsLimits(headers(count))), [true, false]],
    [[8191, 8192].map((size) => fitsLimits({ a: 'x'.repeat(size) })), [true, false]],
  ])
})

const errorAt = (frame, cause) =>
  Object.assign(new Error('a\n at b', { cause }), { stack: `Error: a\n at b\n at ${frame}\nother` })

test('a stack has the frames of at most eight causes, and nothing of their messages', () => {
  assert.equal(stackFrames(errorAt('f', errorAt('g'))), ' at f\n  caused by:\n at g')
  const chain = range(12).reduce((cause, frame) => errorAt(frame, cause), undefined)
  assert.equal(stackFrames(chain).split('caused by').length, 9)
  const described = range(12).reduce((cause, id) => new Error(`<${id}>`, { cause }), undefined)
  assert.equal(describeError(described).split('caused by').length, 9)
})

test('a log line has the chosen format, and survives a logger that throws', (t) => {
  const { mock } = t.mock.method(console, 'error', () => {})
  const [lines, error] = [[], errorAt('f')]
  const logger = { warn: (...line) => lines.push(line), error: assert.fail }
  for (const structured of [false, true])
    for (const cause of [error, new RetryAfter('1s')])
      new Log(logger, structured).write('warn', 'm', { a: 1 }, cause)
  assert.deepEqual(lines, [
    ['queen: m\n at f'],
    ['queen: m'],
    [{ a: 1, err: error, stack: ' at f' }, 'm'],
    [{ a: 1 }, 'm'],
  ])
  new Log(logger, false).write('error', 'm')
  new Log(undefined, true).write('warn', 'm', { a: 1 }, error)
  const [fallback, json] = mock.calls.map((call) => call.arguments[0])
  assert.equal(fallback, 'queen: m')
  assert.deepEqual(
    { ...JSON.parse(json), time: 0 },
    { time: 0, level: 'warn', message: 'm', stack: ' at f', a: 1 },
  )
})

test('an abort keeps its first reason, whenever its signal is read', async () => {
  const [early, late] = [new LazyAbort(), new LazyAbort()]
  const { signal } = early
  for (const reason of ['first', 'second']) for (const lazy of [early, late]) lazy.abort(reason)
  const [source, unlinked] = [new AbortController(), new AbortController()]
  forwardAbort(source.signal, unlinked)()
  source.abort()
  assert.deepEqual(
    [signal.reason, late.signal.reason, unlinked.signal.aborted],
    ['first', 'first', false],
  )
  await assert.rejects(abortable(new Promise(() => {}), undefined, signal), /first/)
})

test('a permit counts as renewed only while it is held with another token', async (t) => {
  t.mock.method(performance, 'now', () => 5)
  const requests = new Mutex()
  await assert.rejects(requests.run(assert.fail))
  const renewed = (deadline, token) =>
    new Permit('l', { token: 2 }, deadline, requests).renewedSince(token)
  assert.deepEqual(
    [await renewed(6, 1), await renewed(6, 2), await renewed(5, 1)],
    [true, false, false],
  )
})

test('a handler is barred from client writes only while it runs', () => {
  const call = { running: true, owners: ['owner'] }
  handlerScope.run({ call, allowsWrites: false }, () => {
    assert.throws(assertOutsideHandler, { code: 'WRITE_IN_HANDLER' })
    allowWrites(assertOutsideHandler)
    assert.deepEqual(['owner', 'other'].map(isCalledBy), [true, false])
    call.running = false
    assertOutsideHandler()
    assert.equal(isCalledBy('owner'), false)
  })
})

test('an ack closes the earlier messages of its partition, and a negative one closes all', () => {
  const messages = [...'abc'].map((transactionId) => ({ transactionId, partitionId: 'p' }))
  for (const [transactionId, status, firstOpen] of [
    ['a', 'completed', 'b'],
    ['b', 'completed', 'c'],
    ['a', 'retry', undefined],
    ['x', 'failed', 'a'],
  ]) {
    const delivery = new Delivery(messages)
    delivery.record({ partitionId: 'p', transactionId, status })
    assert.equal(delivery.firstOpen('p')?.transactionId, firstOpen)
  }
  const delivery = new Delivery(messages)
  const isLost = (kept) => (delivery.keepOnly(kept), delivery.isLost(messages[0]))
  assert.deepEqual(
    [delivery.isLost(messages[0]), isLost(['p']), isLost(['q'])],
    [false, false, true],
  )
  delivery.abandon('p')
  assert.equal(delivery.isOpen(messages[2]), false)
})

test("a job's producer partition excludes its id, also after a replay", () => {
  const partitions = [
    { transactionId: 'b/c' },
    { transactionId: 'x', replayOf: { transactionId: 'b/c' } },
    { transactionId: 'dlq:1' },
  ]
  assert.deepEqual(
    partitions.map((ids) => producerPartition({ partition: 'a/b/c', ...ids })),
    ['a', 'a', 'a/b'],
  )
  const copy = { transactionId: 'dlq:2', replayOf: { transactionId: 'x' } }
  assert.equal(producerPartition({ partition: 'a/dlq:1', ...copy }), 'a')
  for (const partition of ['account-17', 'eu/account-17'])
    for (const ids of [{ transactionId: 'x' }, copy])
      assert.equal(producerPartition({ partition, ...ids }), partition)
})

test('a merged push may reach its limits exactly', () => {
  const requests = (...calls) =>
    packCalls(calls.map((items) => ({ items, transactionIds: [] }))).length
  assertRows([
    [[999, 1000].map((count) => requests(['a'], Array(count).fill('b'))), [1, 2]],
    [['', 'a'].map((item) => requests([item], ['b'.repeat(1 << 20)])), [1, 2]],
  ])
})

test('a token file is trimmed, cached until a refresh, and must not be empty', () => {
  const path = join(temporaryDirectory(), 'token')
  const token = tokenFile(path)
  const readAfter = (text, refresh) => (writeFileSync(path, text), token({ refresh }))
  assert.throws(() => readAfter('\n', false), /is empty/)
  assert.deepEqual(
    [readAfter('a\n', false), readAfter('b', false), readAfter('c', true)],
    ['a', 'a', 'c'],
  )
  assert.deepEqual([token, 'text', String].map(variesByCaller), [false, false, true])
})

test("a test broker's probe is found under both names of its host", (t) => {
  probes.set('http://127.0.0.1:1', 'probe')
  t.after(() => probes.clear())
  assert.deepEqual(
    ['127.0.0.1:1', 'localhost:1', 'localhost:2'].map((host) => findProbe(`http://${host}`)),
    ['probe', 'probe', undefined],
  )
})

test('an asynchronous schema reports its rejection when the checks finish', async () => {
  const validate = async (value) => (value ? { value } : { issues: [{ message: 'zero' }] })
  const checks = new PendingChecks()
  for (const json of ['1', '0'])
    checks.prepare({ name: 'q', schema: { '~standard': { validate } } }, json, assert.fail)
  assert.equal(checks.isEmpty, false)
  await assert.rejects(checks.finish(), { code: 'INVALID_PAYLOAD' })
})

test('every node gets a turn before a backoff, and two turns during an election', () => {
  const retry429 = { maxAttempts: 3, baseMs: 10, capMs: 15 }
  for (const [budget, attempts, nodes, random, expected] of [
    ['outage', 5, 1, 0, [100, 200, 400, 500]],
    ['outage', 2, 1, 1, [80]],
    ['outage', 5, 3, 0, [0, 0, 100, 200]],
    ['outage', 1, 3, 0, [0, 0]],
    ['election', 2, 3, 0, [0, 0, 100, 0, 0]],
    ['election', 1, 3, 0, [0, 0]],
    ['capacity', 9, 1, 0, [10, 15]],
  ]) {
    const policy = { attempts, baseMillis: 100, capMillis: 500, retry429 }
    assert.deepEqual(
      range(expected.length + 1).map((index) =>
        retryDelay(policy, { budget, count: index + 1 }, nodes, random),
      ),
      [...expected, undefined],
    )
  }
})

test('a queue keeps its node, several failed nodes are skipped, and a lone node stays up', () => {
  const [balancer, lone] = [3, 1].map((nodes) => new Balancer(nodes, 'affinity', 100, 2))
  const homes = () => range(9).map((index) => balancer.first(`queue-${index}`))
  assert.deepEqual([new Set(homes()).size, homes(), balancer.first()], [3, homes(), 2])
  for (const node of [0, 1]) balancer.markDown(node, 0)
  assert.deepEqual([...new Set(homes())], [2])
  for (const [owner, node] of [
    [balancer, 2],
    [lone, 0],
  ])
    owner.markDown(node, 0)
  assert.deepEqual([balancer.after(0), balancer.after(2), lone.isUp(0)], [1, 0, true])
})

test('one release admits all shared waiters up to the next exclusive one', async () => {
  const [mutex, admitted] = [new SharedMutex(), []]
  for (const [index, mode] of ['exclusive', 'shared', 'shared', 'exclusive'].entries())
    void mutex.acquire(mode)?.then(() => admitted.push(index))
  mutex.release()
  await nextTick()
  assert.deepEqual(admitted, [1, 2])
})
