// Queue schemas on plain values.
import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { setImmediate as nextTick } from 'node:timers/promises'
import { z } from 'zod'
import * as mini from 'zod/mini'
import { z as z3 } from 'zod/v3'
import { z as oldZod } from 'zod-4.6'
import { validate, validateDelivered, validateEncoded } from '../dist/queue-definition.js'
import { declareWorkflow } from '../dist/workflow/definition.js'
import { pinDefaults } from '../dist/workflow/schemas.js'

test('an old Zod causes one warning, and only if a schema waits', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  const wait = () => nextTick().then(() => nextTick(true))
  await validateDelivered({ schema: z.number().refine(wait) }, 1)
  await validateDelivered({ schema: oldZod.number() }, 1)
  await nextTick()
  assert.equal(mock.callCount(), 0)
  const schema = oldZod.number().refine(wait)
  for (const run of [validateDelivered, validate]) await run({ schema }, 1)
  assert.equal(mock.callCount(), 1)
  assert.match(mock.calls[0].arguments[0], /upgrade to Zod 4.7.2/)
})

test('a delivery runs a schema once, so a conversion in place cannot repeat', async () => {
  const toEuros = (payout) => Object.assign(payout, { amount: payout.amount / 100 })
  for (const number of [z.number(), z.number().refine(async () => true)]) {
    const queue = { schema: z.preprocess(toEuros, z.object({ amount: number.max(10_000) })) }
    await assert.rejects(validateDelivered(queue, { amount: 5_000_000 }), { name: 'SchemaError' })
    assert.deepEqual(await validateDelivered(queue, { amount: 500 }), { amount: 5 })
  }
})

test('a delivery runs no option of a union after the matching one', async () => {
  const [toNull, parse] = [() => null, (text) => JSON.parse(text)]
  const schemas = [z, z3].map((zod) =>
    zod.union([zod.literal('none').transform(toNull), zod.string().transform(parse)]),
  )
  const none = mini.pipe(mini.literal('none'), mini.transform(toNull))
  schemas.push(mini.union([none, mini.pipe(mini.string(), mini.transform(parse))]))
  for (const schema of schemas) assert.equal(await validateDelivered({ schema }, 'none'), null)
})

test('an asynchronous Zod check that throws on delivery leaves no unhandled rejection', async () => {
  for (const zod of [z, oldZod]) {
    const schema = zod.number().refine(async (value) => {
      if (value === 0) throw new Error('down')
      return value > 0
    }, 'negative')
    await assert.rejects(validateDelivered({ schema }, 0), /down/)
    await assert.rejects(validateDelivered({ name: 'q', schema }, -1), /negative/)
    assert.equal(await validateDelivered({ schema }, 1), 1)
  }
  await nextTick()
})

test("private fields in the output of a workflow's schema cause a warning", async () => {
  class Charge {
    #key = Math.random()
    cents = 5
    key = () => this.#key
  }
  const warnings = []
  const warn = (text) => warnings.push(text)
  await pinDefaults(() => ({ held: [new Charge()] }), {}, warn)
  assert.match(warnings[0], /instance of Charge, whose private fields/)
  const parse = () => [new Date(0), new URL('http://localhost'), new Map(), {}]
  await pinDefaults(parse, 'text', assert.fail)
})

test("a Temporal value in the output of a workflow's schema causes a warning", async () => {
  const schema = z.object({
    at: z.instanceof(Temporal.Instant).default(() => Temporal.Now.instant()),
  })
  const warnings = []
  await pinDefaults(schema.parse, {}, (text) => warnings.push(text))
  assert.match(warnings.join(), /an instance of Instant/)
})

test('a built-in class causes that warning exactly if its instances cannot be compared', async () => {
  const factories = [
    (n) => Array(n),
    (n) => new ArrayBuffer(n),
    (n) => new Blob([`${n}`]),
    (n) => new Date(n),
    (n) => new Error(`${n}`),
    (n) => new Headers({ n }),
    (n) => new Map([[n, n]]),
    (n) => new RegExp(`${n}`),
    (n) => new Set([n]),
    (n) => new URL(`file:///${n}`),
    (n) => new URLSearchParams({ n }),
    (n) => Object(n),
    (n) => Temporal.Duration.from({ days: n }),
  ]
  for (const make of factories) {
    const warnings = []
    await pinDefaults(
      () => ({ value: make(1) }),
      {},
      (text) => warnings.push(text),
    )
    const isOpaque = isDeepStrictEqual(make(1), make(2))
    assert.equal(/an instance of/.test(warnings.join()), isOpaque, String(make))
  }
})

test('a synchronous Zod schema gives its result and its rejection synchronously', () => {
  const schema = z.object({ cents: z.number('no number') })
  assert.deepEqual(validate({ schema }, { cents: 1 }), { cents: 1 })
  assert.throws(() => validate({ name: 'q', schema }, {}), /no number/)
})

test('a generated default causes one warning at any depth, in a sender or a consumer', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  const generated = (generate) => z.object({ id: z.any().default(generate) })
  const renamed = z.object({ key: z.string() }).transform(({ key }) => ({ id: key }))
  const summed = z.object({ n: z.number() }).transform(({ n }) => ({ n, id: n * 2 }))
  const send = (queue, payload) => validateEncoded(queue, JSON.stringify(payload))
  for (const run of [send, validateDelivered])
    for (const [item, make, expected] of [
      [generated(randomUUID), () => ({}), [1, 1]],
      [generated(() => new Date()), () => ({}), [1, 1]],
      [generated(() => new Date().toISOString()), () => ({}), [1, 1]],
      [generated(Date.now), () => ({}), [1, 1]],
      [generated(() => `x1${randomBytes(12).toString('base64url')}`), () => ({}), [0, 1]],
      [generated(randomUUID), () => ({ id: randomUUID() }), [0, 0]],
      [generated('eu-central-1'), () => ({}), [0, 0]],
      [generated(new Date(2e12)), () => ({}), [0, 0]],
      [renamed, () => ({ key: randomUUID() }), [0, 0]],
      [summed, () => ({ n: 1 + Math.random() }), [0, 0]],
    ]) {
      mock.resetCalls()
      const queue = { name: randomUUID(), schema: z.object({ items: z.array(item) }) }
      for (const count of expected) {
        await run(queue, { items: [make()] })
        assert.equal(mock.callCount(), count)
      }
      for (const call of mock.calls)
        assert.ok(call.arguments[0].includes(`"${queue.name}" omits "items.id"`))
    }
  mock.resetCalls()
  const workflow = declareWorkflow('w', { input: generated(randomUUID) })
  await send(workflow.mailbox, { type: 'start', input: {} })
  await workflow.parse({})
  assert.equal(mock.callCount(), 0)
})

test('a schema that is created for each payload causes one warning', (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  for (let i = 0; i < 3; i++)
    validateEncoded({ name: 'fresh', schema: z.object({ id: z.any().default(randomUUID) }) }, '{}')
  assert.equal(mock.callCount(), 1)
})

test('the search for generated defaults reads a shared value once, and never throws', () => {
  const { proxy: revoked, revoke } = Proxy.revocable({}, {})
  revoke()
  let reads = 0
  const counted = new Proxy({}, { ownKeys: () => (reads++, []) })
  for (const added of [revoked, counted]) {
    const queue = { name: 'q', schema: z.object({}).transform(() => ({ added })) }
    for (let i = 0; i < 2; i++) validateEncoded(queue, '{}')
  }
  assert.equal(reads, 1)
})
