// Queue schemas on plain values.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { setImmediate as nextTick } from 'node:timers/promises'
import { z } from 'zod'
import * as mini from 'zod/mini'
import { z as z3 } from 'zod/v3'
import {
  defineQueue,
  preparePayload,
  validate,
  validateDelivered,
} from '../dist/queue-definition.js'
import { declareWorkflow } from '../dist/workflow/definition.js'
import { outbox } from '../dist/postgres/outbox.js'
import { range, testBroker } from './support/helpers.mjs'
import { pinDefaults } from '../dist/workflow/schemas.js'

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
  const schema = z.number().refine(async (value) => {
    if (value === 0) throw new Error('down')
    return value > 0
  }, 'negative')
  await assert.rejects(validateDelivered({ schema }, 0), /down/)
  await assert.rejects(validateDelivered({ name: 'q', schema }, -1), /negative/)
  assert.equal(await validateDelivered({ schema }, 1), 1)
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

const withId = (id) => z.object({ n: z.number(), id })
const withNothing = z.object({ n: z.number() })
const prepare = (item) =>
  preparePayload(
    { name: 'q', schema: z.object({ items: z.array(item) }) },
    '{"items":[{"n":1},{"n":2}]}',
  )

test('a default is stored at any depth, so that each delivery gets the same output', async () => {
  for (const item of [
    withId(z.string().default(randomUUID)),
    withId(z.string().default(randomUUID)).strict(),
    withId(z.string().default('eu-central-1')),
    withId(z.number().default(Date.now)),
    withId(z.coerce.date().default(() => new Date())),
    withId(z.object({ key: z.string().default(randomUUID) }).prefault({})),
    withId(z.string().default(randomUUID)).refine(async () => true),
    withId(z.string().optional()).transform((item) => ({ id: randomUUID(), ...item })),
  ]) {
    const { items } = JSON.parse(await prepare(item))
    for (const stored of items) {
      assert.deepEqual(Object.keys(stored), ['n', 'id'])
      assert.deepEqual(JSON.parse(JSON.stringify(await item.parseAsync(stored))), stored)
    }
  }
})

test('what a transform computes is neither stored nor refused', () => {
  const { proxy: revoked, revoke } = Proxy.revocable({}, {})
  revoke()
  for (const item of [
    withNothing,
    withNothing.transform(({ n }) => ({ count: n })),
    withNothing.transform(({ n }) => ({ n, double: n * 2 })),
    withNothing.transform(({ n }) => ({ n, receivedAt: performance.now() })),
    withNothing.strict().transform(({ n }) => ({ n, day: new Date(n) })),
    withNothing.transform(({ n }) => ({ n, revoked })),
    withId(
      z
        .number()
        .default(5)
        .transform((id) => id * 2),
    ),
  ])
    assert.equal(prepare(item), '{"items":[{"n":1},{"n":2}]}')
})

test('any number of defaults is stored with two more parses, or the push is refused', () => {
  let parses = 0
  const defaults = Object.fromEntries(range(60).map((index) => [`d${index}`, index]))
  const queueOf = (extra) => {
    const validate = (value) => {
      parses++
      return { value: { ...defaults, ...value, ...extra() } }
    }
    return defineQueue('q', { schema: { '~standard': { validate } } })
  }
  assert.deepEqual(JSON.parse(preparePayload(queueOf(Object), '{}')), defaults)
  assert.equal(parses, 3)
  const unstable = queueOf(() => ({ id: randomUUID() }))
  assert.throws(() => preparePayload(unstable, '{}'), {
    code: 'INVALID_PAYLOAD',
    message: /adds 61 members/,
  })
})

test('a generated default that cannot be read back is refused', () => {
  for (const id of [
    z.date().default(() => new Date()),
    z
      .string()
      .default(randomUUID)
      .transform((text) => `id-${text}`),
  ])
    assert.throws(() => prepare(withId(id)), { code: 'INVALID_PAYLOAD', message: /generates "id"/ })
})

test("a workflow's mailbox leaves defaults to the journal", async () => {
  const { mailbox } = declareWorkflow('w', { input: withId(z.string().default(randomUUID)) })
  const json = '{"type":"start","input":{"n":1}}'
  assert.equal(await preparePayload(mailbox, json), json)
})

test('a schema that cannot validate is refused', () => {
  for (const schema of [null, {}, { type: 'object' }, (value) => value])
    assert.throws(() => defineQueue('q', { schema }), /must be a Standard Schema/)
})

for (const kind of ['synchronous', 'asynchronous'])
  test(`every way to send stores the default of a schema that is ${kind}`, async (t) => {
    const broker = await testBroker()
    t.after(() => broker.stop())
    const { queen } = broker
    const plain = withId(z.string().default(randomUUID))
    const schema = kind === 'synchronous' ? plain : plain.refine(async () => true)
    const out = defineQueue('out', { schema })
    await queen.queue(out).push({ n: 0 })
    await queen.queue(out).push({ n: 1 }, { delay: '1s' })
    await queen.queue(out).buffer().push({ n: 2 })
    await queen.flushAllBuffers()
    await queen.timer(out).key('a').delay('1s').payload({ n: 3 }).schedule()
    const transaction = queen.transaction()
    transaction.queue(out).push([{ data: { n: 4 } }, { data: { n: 5 }, delay: '1s' }])
    await transaction.timer(out).key('b').delay('1s').payload({ n: 6 }).schedule().commit()
    const handler = (_, step) => {
      step.push(out, { n: 7 })
      step.push(out, { n: 8 }, { delay: '1s' })
      step.cancel(out, 'c')
      step.schedule(out, 'c', { n: 9 }, { every: '1s', count: 1 })
    }
    void queen.worker('in', { group: 'g' }, handler).run()
    await queen.queue('in').push(1)
    await broker.advance('1s')
    const stored = (await broker.messages(out)).map(({ data }) => data)
    const query = async (_, [, json]) => {
      if (json) stored.push(JSON.parse(json))
      return { rows: [{ version: '1', uid: 'u' }] }
    }
    await outbox({ query }).push(out, { n: 10 })
    const withIds = stored.filter(({ id }) => id).map(({ n }) => n)
    assert.deepEqual(
      withIds.toSorted((a, b) => a - b),
      [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
    )
  })
