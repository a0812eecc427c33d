import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  mayHaveLongNumber,
  restoreFractions,
  findRoundedFraction,
} from '../dist/support/long-fractions.js'
import { testBroker } from './support/helpers.mjs'

test('the scan of a response finds a long number wherever JSON allows one', () => {
  for (const number of ['9007199254740993', '-9007199254740993', '0.100000000000000000001'])
    for (const text of ['N', '[N]', '[1,N]', '{"a":N}', '{"a":\n N}', '["12345678901234567",N]'])
      assert.ok(mayHaveLongNumber(text.replace('N', number)), `${number} in ${text}`)
  assert.ok(!mayHaveLongNumber('{"at":1798901485379,"price":1.5}'))
})

test('a long fraction keeps its digits only where it is unchanged', () => {
  const expand = (text) => text.replaceAll('L', '1.50000000000000000001')
  for (const [stored, changed, expected] of [
    ['L', '1.5', 'L'],
    ['{"a":L,"b":L}', '{"a":1.5,"b":2,"c":1.5}', '{"a":L,"b":2,"c":1.5}'],
    ['[0,{"a":-L,"b":"L"}]', '[{"a":-1.5,"b":"L"}]', '[{"a":-L,"b":"L"}]'],
    ['[L,L2]', '[1.5,1.5,1.5]', '[L,L2,1.5]'],
    ['[12345678901234567890.5]', '[12345678901234567000]', '[12345678901234567890.5]'],
  ])
    assert.equal(restoreFractions(expand(stored), expand(changed)), expand(expected))
  assert.throws(() => restoreFractions(expand('[L,L2]'), '[1.5]'), /store them as strings/)
})

test('only a fraction with more digits than a printed double counts as rounded', () => {
  for (const text of [
    '[0.30000000000000004,1.500000000000000000,"is 1.50000000000000000001"]',
    `[0.10000000000000001,-1.2345678901234567e-30,${1 / 7000},${1e20}]`,
  ])
    assert.equal(findRoundedFraction(text), undefined)
  assert.equal(findRoundedFraction('{"a":[1,-1.50000000000000000001]}'), '-1.50000000000000000001')
})

/** A broker whose key `rows/a` and first message of `in` hold `number`. The second message holds 2. */
async function brokerWith(t, number) {
  const broker = await testBroker()
  t.after(() => broker.stop())
  const call = async (path, body) =>
    (await fetch(`${broker.url}/api/v1/${path}`, body && { method: 'POST', body })).text()
  const value = `{"amount":${number}}`
  const put = `{"op":"put","ns":"rows","key":"a","forever":true,"value":${value}}`
  await call('kv', `{"operations":[${put}]}`)
  const items = [value, '{"amount":2}'].map((payload) => `{"queue":"in","payload":${payload}}`)
  await call('push', `{"items":[${items}]}`)
  return { broker, queen: broker.queen, call }
}

test('a rewritten key and a forwarded payload keep 17 digits', async (t) => {
  const { broker, queen, call } = await brokerWith(t, '0.10000000000000001')
  const forward = async ({ data }, step) => {
    step.kv.put('rows', 'a', { ...(await step.kv.get('rows', 'a')), n: 1 }, { forever: true })
    step.push('out', data)
  }
  void queen.worker('in', { group: 'g' }, forward).run()
  await broker.settle()
  const stored = (await call('kv/rows/a')) + (await call('pop/queue/out?batch=2'))
  assert.deepEqual(stored.match(/(?<="amount":)[^}]*/g), [
    '0.10000000000000001,"n":1',
    '0.10000000000000001',
    '2',
  ])
})

test('a rounded fraction fails its own message, and cannot be read', async (t) => {
  const { broker, queen } = await brokerWith(t, '1.50000000000000000001')
  const [first, second] = await queen
    .queue('in')
    .group('pop')
    .subscriptionMode('all')
    .batch(2)
    .pop()
  assert.throws(() => first.data, { code: 'INVALID_PAYLOAD', message: /send it as a string/ })
  assert.deepEqual(second.data, { amount: 2 })
  const row = await queen.kv.get('rows', 'a')
  assert.throws(() => row.value, { code: 'ROUNDED_NUMBER' })

  const seen = []
  const handler = async ({ data }, step) => {
    seen.push(data.amount, await step.kv.get('rows', 'a').catch(({ code }) => code))
  }
  void queen.worker('in', { group: 'g' }, handler).run()
  await broker.settle()
  assert.deepEqual(seen, [2, 'ROUNDED_NUMBER'])
  assert.match((await broker.deadLetters('in'))[0].errorMessage, /1.50000000000000000001/)

  const errors = []
  const consumer = queen.queue('in').group('consume').each().limit(1).consume(assert.fail)
  await consumer.onError((_, { code }) => errors.push(code))
  assert.deepEqual(errors, ['INVALID_PAYLOAD'])

  const amounts = []
  const batches = queen.queue('in').group('batch').subscriptionMode('all').batch(9).limit(2)
  await batches.consume((messages) => amounts.push(...messages.map(({ data }) => data.amount)))
  assert.deepEqual(amounts, [2])
  assert.equal((await queen.queue('in').dlq('batch').get()).messages.length, 1)
})

test('every read returns a large integer exactly, and a large number as a number', async (t) => {
  const { broker, queen } = await brokerWith(t, '1850292843215654913')
  const expected = { amount: 1850292843215654913n }
  assert.deepEqual((await queen.queue('in').pop())[0].data, expected)
  assert.deepEqual((await queen.kv.get('rows', 'a')).value, expected)
  const values = [2 ** 53, -(2 ** 60), 1e20, 1e21, 2n ** 53n]
  await queen.queue('out').push(values, {})
  await queen.kv.put('rows', 'b', values, { forever: true })
  assert.deepEqual((await broker.messages('out'))[0].data, values)
  assert.deepEqual(await broker.state('rows', 'b'), values)
})
