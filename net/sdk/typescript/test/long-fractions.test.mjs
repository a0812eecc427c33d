import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  mayHaveLongNumber,
  restoreFractions,
  warnOfRounding,
} from '../dist/support/long-fractions.js'
import { eventually, runWorker, testBroker } from './support/helpers.mjs'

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

test('a rewritten key and a forwarded payload keep their digits, and rounding warns once', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined)
  warnOfRounding('[0.30000000000000004,1.500000000000000000,"is 1.50000000000000000001"]', false)
  warnOfRounding(`[0.10000000000000001,-1.2345678901234567e-30,${1 / 7000},${1e20}]`, false)
  assert.equal(mock.callCount(), 0)
  const broker = await testBroker()
  const { committed } = runWorker(t, broker.queen, 'in', {}, async ({ data }, step) => {
    step.kv.put('rows', 'a', { ...(await step.kv.get('rows', 'a')), n: 1 }, { forever: true })
    data.n = 1
    step.push('out', data)
    step.push('out', { amount: 1.5 })
  })
  t.after(() => broker.stop())
  const call = async (path, body) =>
    (await fetch(`${broker.url}/api/v1/${path}`, body && { method: 'POST', body })).text()
  const amount = '"amount":1.50000000000000000001'
  await call(
    'kv',
    `{"operations":[{"op":"put","ns":"rows","key":"a","forever":true,"value":{${amount}}}]}`,
  )
  await call('push', `{"items":[{"queue":"in","payload":{${amount}}}]}`)
  await eventually(() => committed().length)
  const stored = (await call('kv/rows/a')) + (await call('pop/queue/out?batch=2'))
  assert.deepEqual(stored.match(/"amount[^}]*/g), [
    `${amount},"n":1`,
    `${amount},"n":1`,
    '"amount":1.5',
  ])
  await broker.queen.kv.put('rows', 'b', 2n ** 60n + 1n, { forever: true })
  await broker.client({ bigints: false }).kv.get('rows', 'b')
  assert.deepEqual(
    mock.calls.map((call) => /received (\w+)/.exec(call.arguments[0])[1]),
    ['fraction', 'integer'],
  )
})
