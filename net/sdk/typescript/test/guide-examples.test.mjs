// Programs written for this API run unedited. They are read from a folder outside the repository.
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { dataOf, eventually, testBroker } from './support/helpers.mjs'

const folder = process.env.QUEEN_TEST_GUIDES ?? ''
const skip = !existsSync(folder) && 'needs a folder with the guides in QUEEN_TEST_GUIDES'
const AsyncFunction = (async () => {}).constructor

test('the JavaScript examples of the guides run word for word', { skip }, async (t) => {
  const examples = ['transactions-guide', 'transactional-pipeline', 'transaction-endpoint'].flatMap(
    (name) =>
      readFileSync(join(folder, `${name}.txt`), 'utf8').match(
        /^await (queen|client)\b.*(\n .*)+/gm,
      ),
  )
  assert.equal(examples.length, 5)
  const [payments, stage, chain, fanOut, invoices] = examples
  const broker = await testBroker()
  t.after(() => broker.stop())
  const client = broker.queen
  const run = (code, scope) =>
    new AsyncFunction(...Object.keys(scope), code)(...Object.values(scope))
  const stored = async (queue) => dataOf(await broker.messages(queue))
  const drained = (queue, group) =>
    eventually(async () => (await client.admin.getQueueDepth(queue, group)).pending === 0)

  const payment = { orderId: 7, customerId: 42, paymentId: 'p1' }
  await client.queue('payments').push([{ data: payment }, { data: payment }])
  const consumers = [run(payments, { queen: client })]
  await drained('payments', 'billing')
  assert.deepEqual(await stored('receipts'), [{ orderId: 7, paymentId: 'p1' }])
  assert.deepEqual(await broker.state('orders', 'order-7'), { status: 'paid' })
  assert.deepEqual((await client.timer('reminders').key('order-7').peek()).data, { orderId: 7 })

  await client.queue('input').push([{ data: { value: 1 } }, { data: { value: 2 } }])
  const messages = await client.queue('input').pop()
  await run(stage, { client, messages })
  assert.deepEqual(await stored('test-queue-v2-txn-basic-b'), [{ value: 2 }])
  await run(fanOut, { client, msg: messages[1], enriched: 'first', orderId: 7 })
  assert.equal((await stored('orders.audit'))[0].orderId, 7)
  await drained('input')

  await client.queue('orders.validated').push([{ data: { orderId: 1 } }, { data: { orderId: 2 } }])
  consumers.push(run(chain, { client, enrich: async ({ orderId }) => orderId * 10 }))
  await drained('orders.validated', 'enrich')
  assert.deepEqual(await stored('orders.enriched'), ['first', 10, 20])

  await client.queue('orders').push({ orderId: 9 })
  await run(invoices, { client })
  assert.deepEqual(await stored('invoices'), [{ orderId: 9, invoiced: true }])
  await Promise.all([client.close(), ...consumers])
})
