import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Queen, QueueDefinition, Worker } from 'queen-sdk'
import { startBroker } from 'queen-sdk/testing'
import { fanIn, paid, placed, shipments } from '../src/fan-in.js'
import { billing, payments, receipts, reminders } from '../src/payments.js'
import { pipeline, received, shipped } from '../src/pipeline.js'
import { commands, events, saga } from '../src/saga.js'
import { readings, totals, tumblingWindow } from '../src/window.js'

/** The first commit of every example loses its lease. */
async function start(t: TestContext, workers: (queen: Queen) => Worker | Worker[]) {
  const broker = await startBroker({
    settleTimeout: '60s',
    env: { QUEEN_RAFT_DISK_HIGH_PCT: '100' },
  })
  t.after(() => broker.stop())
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
  await queen.queue(payments).partition('anna').push([payment, payment])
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
      .push(sequences.map((sequence) => ({ sequence, stages: [] })))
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
  await queen.queue(events).partition('good').push(['placed', 'reserved', 'charged'])
  await queen.queue(events).partition('declined').push(['placed', 'reserved', 'declined'])
  await queen.queue(events).partition('slow').push(['placed', 'reserved'])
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
      .push(values.map((value) => ({ value })))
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

void test('totals stay exact while workers and the leader are killed and responses are dropped', async () => {
  const size = process.env.QUEEN_TEST_FULL ? ['100000', '1000'] : ['2000', '100']
  const main = fileURLToPath(new URL('../src/demo/main.js', import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [main, ...size], {
    timeout: 800_000,
  })
  assert.match(
    stdout,
    /killed [1-9]\d* workers and [1-9]\d* leaders, dropped [1-9]\d* responses\nexact: /,
  )
})
