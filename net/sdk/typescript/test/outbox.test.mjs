import assert from 'node:assert/strict'
import { test } from 'node:test'
import { outbox } from '../dist/postgres/outbox.js'

test('the check for autocommit fails a push only if it aborts the transaction', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined)
  const failingCheck = (code) => ({
    async query(text, values) {
      if (values.length === 0) throw Object.assign(new Error('the check failed'), { code })
      return { rows: [{ version: '1', unwritten: 'true', uid: 'u' }] }
    },
  })
  for (const code of [undefined, 'EPIPE', '08P01', '25P02', '53300', '57P01'])
    assert.equal(await outbox(failingCheck(code)).push('q', 1), 'u')
  await assert.rejects(outbox(failingCheck('57014')).push('q', 1), /the check failed/)
  assert.equal(mock.callCount(), 0)
  for (const idleCount of [0, 1]) await outbox({ ...failingCheck('57014'), idleCount }).push('q', 1)
  assert.equal(mock.callCount(), 1)
})
