import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  endsBatch,
  exceededBy,
  isOnlyAck,
  packParts,
  packRequests,
  packSteps,
  planPart,
} from '../dist/worker/commit-plan.js'
import {
  applyWrite,
  collapseTimers,
  collapseWrites,
  isEmpty,
  noEffects,
} from '../dist/worker/effects.js'
import { classifyRollback, isInboxConflict } from '../dist/worker/failures.js'
import { range } from './support/helpers.mjs'

const expiry = { forever: true }
const incr = (delta, bounds) => ({ op: 'incr', delta, expiry, ...bounds })
const put = (json) => ({ op: 'put', json, expiry })
const step = (id, keys = {}, status = 'completed') => ({
  message: { transactionId: id },
  outcome: { status },
  effects: { ...noEffects(), keys: new Map(Object.entries(keys)) },
})
const unread = () => undefined

test('writes to one key collapse into one with the same effect', () => {
  assert.deepEqual(collapseWrites(incr(2), incr(3, { max: 9 })), incr(5, { max: 9 }))
  assert.deepEqual(collapseWrites(put('9007199254740991'), incr(2)), put('9007199254740993'))
  assert.deepEqual(collapseWrites({ op: 'delete' }, incr(2)), put('2'))
  assert.throws(() => collapseWrites(put('"text"'), incr(1)), /not a number/)
  assert.throws(() => collapseWrites(incr(1, { max: 1 }), put('0')), /last write/)
})

test('an ensure after a cancel restarts the timer', () => {
  const ensure = { op: 'ensure', every: 1000 }
  assert.equal(collapseTimers({ op: 'cancel' }, ensure).op, 'schedule')
  assert.equal(collapseTimers(ensure, ensure).op, 'ensure')
})

test('a part names the last success and the failure, and passes only its own steps', () => {
  for (const [statuses, expected] of [
    [['completed'], '0'],
    [['failed'], '0'],
    [['completed', 'completed'], '1 through'],
    [['completed', 'retry'], '0,1'],
    [['completed', 'completed', 'failed'], '1 through,2'],
  ]) {
    const steps = statuses.map((status, index) => step(String(index), {}, status))
    const acks = planPart(steps, unread).acks.map((ack) => JSON.parse(ack))
    const names = acks.map(
      ({ transactionId, through }) => transactionId + (through ? ' through' : ''),
    )
    assert.equal(names.join(), expected)
  }
})

test('a part ends before a limit or a write that cannot collapse', () => {
  assert.equal(
    planPart(
      range(100).map((n) => step(n, { [`ns/${n}`]: put('1') })),
      unread,
    ).steps.length,
    64,
  )
  assert.equal(
    planPart([step('a', { 'ns/k': put('"text"') }), step('b', { 'ns/k': incr(1) })], unread).steps
      .length,
    1,
  )
})

test('claim checks count towards the limit of a batch, but never make a single step too large', () => {
  const writes = (count) => Object.fromEntries(range(count).map((n) => [`ns/${n}`, put('1')]))
  const plan = (steps) => planPart(steps, unread, () => true)
  assert.equal(plan(range(100).map((n) => step(n, { [`ns/${n}`]: put('1') }))).steps.length, 32)
  assert.equal(plan([step('a', writes(60))]).claimChecks.length, 4)
  assert.deepEqual(plan([step('a', { 'ns/read': undefined, ...writes(1) })]).claimChecks, ['ns/0'])
})

test('only parts without a common key share a transaction', () => {
  const entries = ['a', 'b', 'a'].map((key) => ({
    part: planPart([step(key, { [`ns/${key}`]: incr(1) })], unread),
  }))
  assert.deepEqual(packParts(entries), [entries.slice(0, 2), entries.slice(2)])
})

test('a failure is a step of its own', () => {
  const [a, b, c] = ['completed', 'failed', 'completed'].map((status) => ({
    part: planPart([step('id', {}, status)], unread),
  }))
  assert.deepEqual(packSteps([a, b, c]), [[a, c], [b]])
})

test('a request ends at its number of parts or at the size limit', () => {
  const sizes = (bytes) =>
    packRequests(
      bytes.map((bytes) => ({ part: { bytes } })),
      3,
    ).map((request) => request.length)
  assert.deepEqual(sizes([0, 0, 0, 0]), [3, 1])
  assert.deepEqual(sizes([3 << 20, 1 << 20, 1, 1]), [2, 2])
})

const partWith = (members) => ({
  acks: [],
  pushes: [],
  kv: [],
  guards: [],
  claimChecks: [],
  timers: [],
  bytes: 0,
  ...members,
})

test('a part and a shared transaction may reach each limit exactly', () => {
  const names = (count, prefix) => Array.from({ length: count }, (_, index) => prefix + index)
  for (const [limit, members] of [
    [64, (count, prefix) => ({ kv: names(count, prefix).map((id) => ({ id })) })],
    [64, (count, prefix) => ({ guards: names(count, prefix).map((name) => ({ name })) })],
    [
      256,
      (count, queue) => ({ timers: names(count, '').map((timerKey) => ({ queue, timerKey })) }),
    ],
    [4 << 20, (bytes) => ({ bytes })],
  ]) {
    const entry = (count, prefix) => ({ part: partWith(members(count, prefix)) })
    assert.equal(exceededBy(entry(limit, 'a').part), undefined)
    assert.match(exceededBy(entry(limit + 1, 'a').part), /exceed the limit/)
    assert.deepEqual(
      [1, 2].map((count) => packParts([entry(limit - 1, 'a'), entry(count, 'b')]).length),
      [1, 2],
    )
  }
  for (const shared of [{ guards: [{ name: 'l' }] }, { timers: [{ queue: 'q', timerKey: 'k' }] }])
    assert.equal(packParts([{ part: partWith(shared) }, { part: partWith(shared) }]).length, 2)
})

test('a write is conditional on the version that its step has read', () => {
  const message = { transactionId: 't', partitionId: 'p', leaseId: 'l', consumerGroup: 'g' }
  const put = { op: 'put', json: '1', expiry: { forever: true } }
  const incr = { op: 'incr', delta: 2, min: 0, max: 3, expiry: { ttlSeconds: 4 } }
  const [stored, check] = [{ forever: true, value: 1 }, (expect) => ({ op: 'check', expect })]
  for (const [write, version, ...expected] of [
    [undefined, 0, check(0)],
    [undefined, undefined],
    [put, undefined, { op: 'put', ...stored }],
    [{ ...put, ifAbsent: true }, 5, check(5)],
    [{ ...put, ifAbsent: true }, 0, { ...check(0), op: 'put', ...stored }],
    [{ ...put, ifAbsent: true }, undefined, { op: 'putIfAbsent', ...stored }],
    [{ op: 'delete' }, 0, check(0)],
    [{ op: 'delete' }, 5, { ...check(5), op: 'delete' }],
    [{ op: 'delete' }, undefined, { op: 'delete' }],
    [incr, 5, check(5), { op: 'incr', delta: 2, min: 0, max: 3, ttlSeconds: 4, required: true }],
  ]) {
    const effects = { ...noEffects(), keys: new Map([['n/a/b', write]]) }
    const step = { message, outcome: { status: 'completed' }, effects }
    assert.deepEqual(
      planPart([step], () => version).kv.map(({ json }) => JSON.parse(json)),
      expected.map((operation) => ({ ns: 'n', key: 'a/b', ...operation })),
    )
    assert.equal(endsBatch(step), write === incr)
  }
})

test('an increment may reach its bounds, and putIfAbsent yields to a value', () => {
  const incr = (delta) => ({ op: 'incr', delta, min: 0, max: 2 })
  assert.deepEqual(
    [-1, 1, 0.5].map((delta) => applyWrite('1', incr(delta))),
    ['0', '2', '1.5'],
  )
  for (const delta of [-2, 2]) assert.throws(() => applyWrite('1', incr(delta)), RangeError)
  assert.throws(() => applyWrite('"1"', incr(1)), TypeError)
  const put = { op: 'put', json: '2', ifAbsent: true }
  assert.deepEqual([applyWrite('1', put), applyWrite(undefined, put)], ['1', '2'])
  assert.deepEqual(collapseWrites({ op: 'delete' }, put), { ...put, ifAbsent: false })
  assert.equal(collapseWrites({ op: 'put', json: '1' }, put).json, '1')
  for (const [name, value] of Object.entries({
    pushes: [1],
    guards: [1],
    keys: new Set([1]),
    timers: new Set([1]),
  }))
    assert.equal(isEmpty({ ...noEffects(), [name]: value }), false)
})

test('a part is only an ack if it is one failure without keys or a hook', () => {
  const failed = { outcome: { status: 'failed' } }
  const parts = [
    { steps: [failed] },
    { steps: [failed, failed] },
    { steps: [failed], kv: [1] },
    { steps: [{ ...failed, compensates: true }] },
    { steps: [{ outcome: { status: 'completed' } }] },
  ]
  assert.deepEqual(parts.map(partWith).map(isOnlyAck), [true, false, false, false, false])
})

test('the index of a failed operation identifies its key, lock or claim', () => {
  const part = partWith({
    acks: [1],
    pushes: [1],
    kv: [{ id: 'a' }, { id: 'b' }],
    guards: [{ name: 'l' }],
    claimChecks: ['c'],
  })
  const classify = (failedIndex, kvReason) =>
    classifyRollback({ reason: 'kv_precondition', failedIndex, kvReason }, part)
  for (const [index, id, claimed] of [
    [2, 'a', false],
    [3, 'b', false],
    [5, 'c', true],
  ])
    assert.deepEqual(classify(index), { kind: 'conflict', id, claimed })
  assert.equal(classify(4).error.code, 'LOCK_NOT_HELD')
  for (const reason of ['limit', 'type'])
    assert.equal(classify(2, reason).error.message, `kv.incr() was rejected: ${reason}`)
})

test('an inbox conflict is recognized behind a wrapper', () => {
  const wrapped = (code) =>
    new Error('outer', { cause: Object.assign(new Error('inner'), { code }) })
  assert.deepEqual(['INBOX_CONFLICT', 'other'].map(wrapped).map(isInboxConflict), [true, false])
})
