import assert from 'node:assert/strict'
import { test } from 'node:test'
import { outbox } from '../dist/postgres/outbox.js'

test('the outbox warns once about a pool, and never about a connection', (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined)
  const query = () => assert.fail('no statement is due')
  outbox({ query })
  assert.equal(mock.callCount(), 0)
  for (const idleCount of [0, 1]) outbox({ query, idleCount })
  assert.equal(mock.callCount(), 1)
})
