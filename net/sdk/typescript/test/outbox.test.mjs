import assert from 'node:assert/strict'
import { test } from 'node:test'
import { outbox } from '../dist/postgres/outbox.js'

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
    statements
      .filter(([, values]) => values.length > 0)
      .map(([text, values]) => [/THEN (\S+)\(/.exec(text)[1], ...values.slice(0, -1)]),
    [
      ['"queen".push', 'q', '5', 'Default', null, null, 'false', ''],
      ['"a""b""c".enqueue', 'q', '5', '1', '{"a":"b"}', '2', 'true', '{"retryLimit":3}', '2000'],
    ],
  )
})

test('an outbox needs a transaction, and errors of the setup name their cause', async () => {
  const push = (row) => outbox(connection(row)).push('q', 1)
  const fail = (code) => () => {
    throw new Error('wrapped', { cause: { code } })
  }
  assert.equal(await push(() => {}), 'u')
  assert.equal(
    await outbox(
      connection(() => {}),
      { strict: true },
    ).push('q', 1),
    'u',
  )
  assert.throws(() => outbox(connection(), { strict: false }), /wrap the push in a transaction/)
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
