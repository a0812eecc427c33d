// Runs the TypeScript snippets of the workflow guides.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { compileFunction } from 'node:vm'
import { Cancelled, defineWorkflow, NonRetryable, StepFailed } from 'queen-sdk'
import ts from 'typescript'
import { testBroker } from './support/helpers.mjs'

const guide = ['workflows', 'workflow-versions', 'workflow-testing']
  .map((page) => readFileSync(new URL(`../../../../docs/guides/${page}.md`, import.meta.url)))
  .join('')
const snippets = [...guide.matchAll(/```ts\n(.*?)```/gs)].map(([, code]) => code)

function evaluate(code, scope) {
  const body = ts.transpile(`(async () => {${code}})()`, {
    target: ts.ScriptTarget.ES2022,
    alwaysStrict: false,
  })
  return compileFunction(`return ${body}`, Object.keys(scope))(...Object.values(scope))
}

test("the guide's snippets ship or refund an order, branch on the version and survive crashes", async (t) => {
  assert.equal(snippets.length, 3)
  const [ordering, branching, crashing] = snippets
  const broker = await testBroker()
  t.after(() => broker.stop())
  const { queen } = broker
  const shipping = defineWorkflow('shipping', {}, (ctx, cart) =>
    cart === 'piano' ? ctx.receive('never') : Promise.resolve(`parcel for ${cart}`),
  )
  void queen.workflow(shipping).worker().run()
  const [charges, released, screened] = [new Map(), [], []]
  const scope = {
    defineWorkflow,
    NonRetryable,
    Cancelled,
    StepFailed,
    broker,
    queen,
    shipping,
    cart: 'book',
    receipts: 'receipts',
    stock: { reserve: (cart) => cart, release: (key) => released.push(key) },
    cards: {
      charges,
      charge: (cart, key) => charges.set(key, cart).size,
      refund: (key) => charges.delete(key),
    },
    fraud: { screen: (cart) => screened.push(cart) },
  }
  const { orders, parcel } = await evaluate(`${ordering}return { orders, parcel }`, scope)
  assert.equal(parcel, 'parcel for book')

  await orders.start('regretted', 'piano')
  await orders.signal('regretted', 'approve')
  await broker.settle()
  assert.ok(charges.has('regretted'))
  await orders.cancel('regretted')
  await assert.rejects(orders.result('regretted'), /cancelled/)
  assert.deepEqual([charges.has('regretted'), released], [false, ['regretted']])

  await evaluate(crashing, { ...scope, orders })
  assert.ok(charges.size > 2)

  for (const version of [1, 2]) {
    const code = (ctx, cart) => evaluate(branching, { ...scope, ctx, cart })
    const runs = queen.workflow(defineWorkflow(`screen-${version}`, { version }, code))
    void runs.worker().run()
    await runs.execute('r', version)
  }
  assert.deepEqual(screened, [2])
})
