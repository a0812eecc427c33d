import assert from 'node:assert/strict'
import { test } from 'node:test'
import { packParts, packRequests, packSteps, planPart } from '../dist/worker/commit-plan.js'
import { collapseTimers, collapseWrites, noEffects } from '../dist/worker/effects.js'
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

test('a part names the last success and the failure', () => {
  const { acks } = planPart([step('a'), step('b'), step('c', {}, 'failed')], unread)
  assert.deepEqual(
    acks.map((ack) => JSON.parse(ack).transactionId),
    ['b', 'c'],
  )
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
