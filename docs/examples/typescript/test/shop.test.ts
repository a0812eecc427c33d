import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Cancelled } from 'queen-sdk'
import { startBroker } from 'queen-sdk/testing'
import { cards, courier, stock } from '../src/shop-services.js'
import { order, orderEvents } from '../src/shop.js'

const broker = await startBroker({ settleTimeout: '60s', env: { QUEEN_RAFT_DISK_HIGH_PCT: '100' } })
after(() => broker.stop())
const orders = broker.queen.workflow(order)
void orders.worker().run()

const piano = { item: 'piano', cents: 500_000, card: 'valid' }
const nothing = [undefined, undefined, undefined]

async function outcome(id: string) {
  const events = (await broker.messages(orderEvents)).filter(({ partition }) => partition === id)
  return {
    events: events.map(({ data }) => data.status),
    effects: [stock.reserved.get(id), cards.charged.get(id), courier.parcels.get(id)],
  }
}

void test('an approved order ships once, wherever the worker crashes', async () => {
  const result = await broker.crashAtEveryOperation(async (id) => {
    await orders.start(id, piano)
    await broker.advance('1d')
    await orders.signal(id, 'approve')
    assert.deepEqual(await orders.result(id), { parcel: `parcel-${id}` })
    return outcome(id)
  })
  assert.deepEqual(result.events, ['reserved', 'paid', 'shipped'])
  assert.deepEqual(result.effects, ['piano', 500_000, 'piano'])
})

void test('an order that nobody approves is refunded after two days', async () => {
  await orders.start('ignored', piano)
  await broker.advance('2d')
  await assert.rejects(orders.result('ignored'), /not approved/)
  assert.deepEqual(await outcome('ignored'), {
    events: ['reserved', 'paid', 'cancelled'],
    effects: nothing,
  })
})

void test('a payment API that hangs ends in a compensated order', async (t) => {
  // A function's timeout runs on real time.
  cards.timeout = '50ms'
  t.after(() => (cards.timeout = '30s'))
  await orders.start('hanging', { ...piano, card: 'hanging' })
  await broker.advance('1m')
  await assert.rejects(orders.result('hanging'), /charge#1 failed: the function timed out/)
  assert.deepEqual(await outcome('hanging'), {
    events: ['reserved', 'cancelled'],
    effects: nothing,
  })
})

void test('a declined card releases the stock', async () => {
  await assert.rejects(orders.execute('declined', { ...piano, card: 'declined' }), /card declined/)
  assert.deepEqual((await outcome('declined')).effects, nothing)
})

void test('a cancelled order is refunded', async () => {
  await orders.start('cancelled', piano)
  await broker.settle()
  assert.equal(cards.charged.get('cancelled'), 500_000)
  await orders.cancel('cancelled')
  await assert.rejects(orders.result('cancelled'), Cancelled)
  assert.deepEqual((await outcome('cancelled')).effects, nothing)
})
