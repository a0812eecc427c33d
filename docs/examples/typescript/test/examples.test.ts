import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Queen, QueueDefinition, Worker } from 'queen-sdk'
import { startBroker } from 'queen-sdk/testing'
import { fanIn, paid, placed, shipments } from '../src/fan-in.js'
import { caller, calls, createCalls, enqueueCall } from '../src/flow.js'
import { createEmails, emails, enqueue, mailer } from '../src/jobs.js'
import { billing, payments, receipts, reminders } from '../src/payments.js'
import { pipeline, received, shipped } from '../src/pipeline.js'
import { commands, events, saga } from '../src/saga.js'
import { readings, totals, tumblingWindow } from '../src/window.js'

async function testBroker(t: TestContext) {
  const broker = await startBroker({
    settleTimeout: '60s',
    env: { QUEEN_RAFT_DISK_HIGH_PCT: '100' },
  })
  t.after(() => broker.stop())
  return broker
}

/** The example's first commit loses its lease. */
async function start(t: TestContext, workers: (queen: Queen) => Worker | Worker[]) {
  const broker = await testBroker(t)
  for (const worker of [workers(broker.queen)].flat()) void worker.run()
  broker.loseNextLease()
  const stored = async <T>(queue: QueueDefinition<T>, partition: string) =>
    (await broker.messages(queue))
      .filter((message) => message.partition === partition)
      .map((message) => message.data)
  await broker.settle()
  return { broker, queen: broker.queen, stored }
}

void test('a repeated payment has one receipt and one reminder', async (t) => {
  const { broker, queen, stored } = await start(t, billing)
  const payment = { paymentId: 'p1', cents: 500 }
  await queen
    .queue(payments)
    .partition('anna')
    .push([{ data: payment }, { data: payment }])
  await broker.settle()
  broker.loseNextAnswer()
  await queen.queue(payments).partition('anna').push({ paymentId: 'p2', cents: 1 })
  await broker.advance('24h')
  assert.deepEqual(
    (await stored(receipts, 'anna')).map(({ balance }) => balance),
    [500, 501],
  )
  assert.equal((await stored(reminders, 'anna')).length, 2)
})

void test('the pipeline keeps the events of each order in order', async (t) => {
  const { broker, queen, stored } = await start(t, pipeline)
  const sequences = [...Array(20).keys()]
  for (const order of ['a', 'b'])
    await queen
      .queue(received)
      .partition(order)
      .push(sequences.map((sequence) => ({ data: { sequence, stages: [] } })))
  await broker.settle()
  const expected = sequences.map((sequence) => ({
    sequence,
    stages: ['validated', 'enriched', 'priced', 'shipped'],
  }))
  for (const order of ['a', 'b']) assert.deepEqual(await stored(shipped, order), expected)
})

void test('fan-in emits one shipment when both inputs have arrived', async (t) => {
  const { broker, queen, stored } = await start(t, fanIn)
  await Promise.all([
    queen.queue(placed).partition('a').push({ address: 'Main St' }),
    queen.queue(paid).partition('a').push({ cents: 5 }),
    queen.queue(paid).partition('b').push({ cents: 7 }),
  ])
  await broker.settle()
  assert.deepEqual(await stored(shipments, 'a'), [{ address: 'Main St', cents: 5 }])
  assert.deepEqual(
    [await stored(shipments, 'b'), await broker.state('joins', 'a')],
    [[], undefined],
  )
})

void test('the saga ships, or compensates after a decline or a timeout', async (t) => {
  const { broker, queen, stored } = await start(t, saga)
  await queen
    .queue(events)
    .partition('good')
    .push([{ data: 'placed' }, { data: 'reserved' }, { data: 'charged' }])
  await queen
    .queue(events)
    .partition('declined')
    .push([{ data: 'placed' }, { data: 'reserved' }, { data: 'declined' }])
  await queen
    .queue(events)
    .partition('slow')
    .push([{ data: 'placed' }, { data: 'reserved' }])
  await broker.advance('15m')
  await queen.queue(events).partition('slow').push('charged')
  await broker.settle()
  assert.deepEqual(await stored(commands, 'good'), ['reserve', 'charge', 'ship'])
  assert.deepEqual(await stored(commands, 'declined'), ['reserve', 'charge', 'release'])
  assert.deepEqual(await stored(commands, 'slow'), ['reserve', 'charge', 'release', 'refund'])
})

void test('each window is emitted once, when its minute ends', async (t) => {
  const { broker, queen, stored } = await start(t, tumblingWindow)
  for (const values of [[1, 2], [10]]) {
    await queen
      .queue(readings)
      .partition('s')
      .push(values.map((value) => ({ data: { value } })))
    await broker.advance('1m')
  }
  assert.deepEqual(
    (await stored(totals, 's')).map(({ count, sum }) => [count, sum]),
    [
      [2, 3],
      [1, 10],
    ],
  )
})

void test('an email that fails is retried with backoff and delays no other', async (t) => {
  const broker = await testBroker(t)
  const { queen } = broker
  await createEmails(queen)
  for (const to of ['down@example.com', 'invalid', 'anna@example.com', 'anna@example.com'])
    await enqueue(queen, `welcome-${to}`, { to, subject: 'Welcome' })
  let failures = 0
  void mailer(queen, ({ to }) =>
    to.startsWith('down') && failures < 3
      ? Promise.reject(new Error(`mail server unavailable (${++failures})`))
      : Promise.resolve(),
  ).run()
  const progress = async () => [failures, await broker.state('mail', 'sent')]
  await broker.advance('799ms')
  assert.deepEqual(await progress(), [1, 1])
  await broker.advance('1600ms')
  assert.deepEqual(await progress(), [2, 1])
  await broker.advance('4601ms')
  assert.deepEqual(await progress(), [3, 2])
  assert.deepEqual(
    (await broker.deadLetters(emails)).map(({ data }) => data.to),
    ['invalid'],
  )
})

void test('calls keep to the rate, and those of the premium customer go first', async (t) => {
  const broker = await testBroker(t)
  const { queen } = broker
  await createCalls(queen)
  for (const customer of ['basic', 'premium'])
    for (let n = 0; n < 10; n++) await enqueueCall(queen, { customer, path: `/orders/${n}` })
  const served: string[] = []
  void caller(queen, ({ customer }) => Promise.resolve(void served.push(customer))).run()
  await broker.settle()
  assert.equal(served.length, 5)
  await broker.advance('500ms')
  // During the burst, the limit of two calls at once also leaves tokens for the other customer.
  assert.deepEqual(served.slice(5), Array(5).fill('premium'))
  await broker.advance('1s')
  assert.equal(served.length, 20)
})

void test('a slow customer has two calls in progress and delays no other', async (t) => {
  const broker = await testBroker(t)
  const { queen } = broker
  await createCalls(queen)
  for (const customer of ['slow', 'slow', 'slow', 'slow', 'quick'])
    await enqueueCall(queen, { customer, path: '/report' })
  let respond!: () => void
  const response = new Promise<void>((resolve) => (respond = resolve))
  const started: string[] = []
  void caller(queen, async ({ customer }) => {
    started.push(customer)
    if (customer === 'slow') await response
  }).run()
  while (started.length < 3) await sleep(20)
  const { keys } = await queen.admin.getFlowPolicy('caller', calls.name)
  const startedFirst = [...started].sort()
  respond()
  assert.deepEqual(
    [startedFirst, keys[0].key, keys[0].heldBy],
    [['quick', 'slow', 'slow'], 'slow', 'concurrency limit'],
  )
  await broker.settle()
  assert.equal(started.length, 5)
})
