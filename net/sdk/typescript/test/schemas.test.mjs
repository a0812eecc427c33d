// Queue schemas on plain values.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { test } from 'node:test'
import { setImmediate as nextTick } from 'node:timers/promises'
import { z } from 'zod'
import { validateDelivered, withGeneratedDefaults } from '../dist/generated-defaults.js'
import { validate } from '../dist/queue-definition.js'

const id = z.string().default(() => randomUUID())

test('generated defaults are stored at any depth, but constants and computed members are not', () => {
  const schema = z.object({ id, unit: z.string().default('EUR'), lines: z.array(z.object({ id })) })
  const stored = JSON.parse(withGeneratedDefaults({ schema }, '{"lines":[{},{"id":"a"}]}'))
  assert.deepEqual(validate({ schema }, stored), { ...stored, unit: 'EUR' })
  assert.deepEqual(Object.keys(stored), ['lines', 'id'])
  for (const base of [z.object({}), z.strictObject({})]) {
    const computed = base.transform(() => ({ id: randomUUID() }))
    assert.equal(withGeneratedDefaults({ schema: computed }, '{}'), '{}')
  }
})

test('a default that differs on a redelivery causes one warning', (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  const queue = { name: 'q', schema: z.object({ id, unit: z.string().default('EUR') }) }
  validateDelivered(queue, { id: 'a' }, 2)
  assert.equal(mock.callCount(), 0)
  for (const attempt of [2, 3]) validateDelivered(queue, {}, attempt)
  assert.equal(mock.callCount(), 1)
})

test('an asynchronous Zod check that throws leaves no unhandled rejection', async () => {
  const schema = z.number().refine(async (value) => {
    if (value === 0) throw new Error('down')
    return value > 0
  }, 'negative')
  await assert.rejects(validate({ schema }, 0), /down/)
  await assert.rejects(validate({ name: 'q', schema }, -1), /negative/)
  assert.equal(await validate({ schema }, 1), 1)
  await nextTick()
})

test('a synchronous Zod schema gives its result and its rejection synchronously', () => {
  const schema = z.object({ cents: z.number('no number') })
  assert.deepEqual(validate({ schema }, { cents: 1 }), { cents: 1 })
  assert.throws(() => validate({ name: 'q', schema }, {}), /no number/)
})
