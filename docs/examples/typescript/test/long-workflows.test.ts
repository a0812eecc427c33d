import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { startBroker } from 'queen-sdk/testing'
import { agent } from '../src/agent.js'
import { billing } from '../src/fan-out.js'

const broker = await startBroker({ settleTimeout: '60s', env: { QUEEN_RAFT_DISK_HIGH_PCT: '100' } })
after(() => broker.stop())

void test('the agent reports its progress and continues after an approval', async () => {
  const agents = broker.queen.workflow(agent)
  void agents.worker().run()
  await agents.start('a', { calls: 4, approveEvery: 3 })
  await broker.settle()
  assert.deepEqual((await agents.status('a'))?.progress, { calls: 3 })
  assert.deepEqual(await agents.request('a', 'approve'), { next: 'page 3' })
  assert.deepEqual(await agents.result('a'), { characters: 400_000 })
})

void test('the fan-out bills each valid customer once', async () => {
  const runs = broker.queen.workflow(billing)
  void runs.worker().run()
  const customers = Array.from({ length: 60 }, (_, cents) => ({ id: `c${cents}`, cents }))
  assert.deepEqual(await runs.execute('may', customers), { billed: 59, failed: ['c0'] })
  assert.equal((await broker.messages('invoices')).length, 59)
})
