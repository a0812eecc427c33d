import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { after, test } from 'node:test'
import { defineQueue, Queen } from 'queen-sdk'
import {
  dataOf,
  eventually,
  quiet,
  runWorker,
  secured,
  testBroker,
  token,
} from './support/helpers.mjs'

const ids = {
  acme: '11111111-1111-4111-8111-111111111111',
  globex: '22222222-2222-4222-8222-222222222222',
}
const tokens = Object.fromEntries(
  Object.entries(ids).map(([name, tenant]) => [name, token('admin', undefined, { tenant })]),
)
const { env, client } = secured()
const broker = await testBroker({
  env: { ...env, JWT_TENANT_CLAIM: 'tenant' },
  client: { ...client, bearerToken: tokens.acme },
})
const tenant = new AsyncLocalStorage()
const queen = new Queen({
  url: broker.url,
  tls: client.tls,
  logger: quiet,
  handleSignals: false,
  bearerToken: () => tokens[tenant.getStore()],
})
after(() => queen.close().then(() => broker.stop()))

const as = (name, task) => tenant.run(name, async () => await task())
const received = async (name, queue) =>
  dataOf(await as(name, () => queen.queue(queue).batch(10).wait(false).pop()))

test("concurrent pushes create and fill each caller's own queue", async () => {
  const orders = defineQueue('orders', { retryLimit: 7 })
  await Promise.all(Object.keys(ids).map((name) => as(name, () => queen.queue(orders).push(name))))
  for (const name of Object.keys(ids)) {
    assert.deepEqual(await received(name, 'orders'), [name])
    assert.equal((await as(name, () => queen.admin.getQueue('orders'))).options.retryLimit, 7)
  }
})

test("a buffer sends each item with its caller's token, in order", async () => {
  const buffer = queen.queue('events').buffer({ timeMillis: 600_000 })
  for (const [index, name] of ['acme', 'acme', 'globex', 'acme'].entries())
    await as(name, () => buffer.push(index))
  await buffer.flushBuffer()
  assert.deepEqual(await received('acme', 'events'), [0, 1, 3])
  assert.deepEqual(await received('globex', 'events'), [2])
})

test("a step reads with its worker's token, whatever the handler's context", async (t) => {
  for (const name of Object.keys(ids))
    await as(name, () => queen.kv.put('app', 'owner', name, { forever: true }))
  await as('acme', () => queen.queue('reads').push(1))
  const owners = []
  const { committed } = await as('acme', () =>
    runWorker(t, queen, 'reads', {}, async (_, step) => {
      owners.push(await as('globex', () => step.kv.get('app', 'owner')))
    }),
  )
  await eventually(() => committed().length > 0)
  assert.deepEqual(owners, ['acme'])
})
