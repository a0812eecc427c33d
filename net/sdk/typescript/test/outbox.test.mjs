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

/** A connection in a transaction, whose statements return `row`. */
const connection = (row, statements = []) => ({
  async query(...statement) {
    statements.push(statement)
    return { rows: [{ version: '1', uid: 'u', ticket: '7 1', ...row(statements.length) }] }
  },
})

test('every option of a push becomes a parameter, in the chosen schema', async () => {
  const statements = []
  const client = connection(() => {}, statements)
  const options = { partition: 1, headers: { a: 'b' }, transactionId: 2, serialize: true }
  await outbox(client).push('q', 5)
  const queue = { name: 'q', options: { retryLimit: 3 } }
  await outbox(client, { schema: 'a"b"c' }).push(queue, 5, { ...options, delay: '2s' })
  assert.deepEqual(
    statements.map(([text, values]) => [/THEN (\S+)\(/.exec(text)[1], ...values]),
    [
      ['"queen".push', 'q', '5', 'Default', null, null, 'false', ''],
      ['"a""b""c".enqueue', 'q', '5', '1', '{"a":"b"}', '2', 'true', '{"retryLimit":3}', '2000'],
    ],
  )
})

test('a strict outbox needs a transaction, and errors of the setup name their cause', async () => {
  const push = (row) => outbox(connection(row), { strict: true }).push('q', 1)
  const fail = (code) => () => {
    throw new Error('wrapped', { cause: { code } })
  }
  assert.equal(await push(() => {}), 'u')
  for (const [row, expected] of [
    [() => ({ uid: null }), { code: 'OUTBOX_NO_TRANSACTION' }],
    [() => ({ version: '2' }), /upgrade queen-sdk/],
    [() => ({ version: '0' }), /queenctl postgres schema/],
    [fail('42P01'), { code: 'DATABASE_SCHEMA_MISSING' }],
    [fail('42501'), { code: 'DATABASE_PRIVILEGES' }],
    [fail('25006'), { code: 'DATABASE_READ_ONLY' }],
    [fail('23505'), { message: 'wrapped' }],
  ])
    await assert.rejects(push(row), expected)
})
