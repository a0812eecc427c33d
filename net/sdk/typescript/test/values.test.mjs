// Decisions over plain values.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTick } from 'node:timers/promises'
import { RetryAfter } from 'queen-sdk'
import { packCalls } from '../dist/client/push-merger.js'
import { describeError } from '../dist/errors.js'
import { Balancer } from '../dist/http/balancer.js'
import { SharedMutex } from '../dist/support/shared-mutex.js'
import { predictKeys } from '../dist/worker/read-ahead.js'
import { Turns } from '../dist/worker/turns.js'
import { range } from './support/helpers.mjs'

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
