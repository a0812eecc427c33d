import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Queen } from '../dist/index.js'
import { scriptedServer, testBroker } from './support/helpers.mjs'

test('an empty, unknown or unsupported filter sends no bulk write', async (t) => {
  const { url, requests } = await scriptedServer(t, () => [400, { code: 'bad_request' }])
  const queen = new Queen({ url, handleSignals: false })
  t.after(() => queen.close())
  const replay = (filter) => queen.admin.replayDeadLetters({ queue: 'q', ...filter })
  for (const value of ['', [], null, undefined]) {
    for (const name of ['consumerGroup', 'partition', 'signature', 'where', 'from', 'to'])
      await assert.rejects(replay({ [name]: value }), /is empty/)
    assert.throws(() => queen.queue('q').cancelJobs({ status: value }), /is empty/)
  }
  await assert.rejects(replay({ group: 'g' }), /unknown option/)
  for (const call of ['cancelJobs', 'retryJobs'])
    assert.throws(() => queen.queue('q').where('data.a = 1')[call](), /cannot filter/)
  assert.deepEqual(requests, [])
})

test('a bulk write accepts strict', async (t) => {
  const broker = await testBroker()
  t.after(() => broker.stop())
  const { queen } = broker
  await queen.queue('q').config({ unordered: true }).create()
  await queen.queue('q').push(1)
  assert.equal((await queen.admin.replayDeadLetters({ queue: 'q', strict: true })).moved, 0)
  assert.equal(await queen.queue('q').cancelJobs({ strict: true }), 1)
})
