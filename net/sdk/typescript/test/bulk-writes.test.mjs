import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { Queen } from '../dist/index.js'
import { testBroker } from './support/helpers.mjs'

test('an empty, unknown or unsupported filter sends no bulk write', async (t) => {
  const server = createServer((request, response) => response.writeHead(400).end())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const queen = new Queen({
    url: `http://127.0.0.1:${server.address().port}`,
    handleSignals: false,
  })
  t.after(() => queen.close().then(() => server.close()))
  const replay = (filter) => queen.admin.replayDeadLetters({ queue: 'q', ...filter })
  for (const name of ['consumerGroup', 'partition', 'signature', 'where', 'from', 'to'])
    for (const value of ['', []]) await assert.rejects(replay({ [name]: value }), /is empty/)
  await assert.rejects(replay({ group: 'g' }), /unknown option/)
  assert.throws(() => queen.queue('q').cancelJobs({ status: null }), /is empty/)
  for (const call of ['cancelJobs', 'retryJobs'])
    assert.throws(() => queen.queue('q').where('data.a = 1')[call](), /cannot filter/)
})

test('a filter without a value warns, and is rejected with strict', async (t) => {
  const broker = await testBroker()
  t.after(() => broker.stop())
  const warnings = []
  const queen = broker.client({ logger: { warn: (line) => warnings.push(line), error() {} } })
  await queen.queue('q').config({ unordered: true }).create()
  const replay = (options) => queen.admin.replayDeadLetters({ queue: 'q', ...options })
  const cancel = async (options) => queen.queue('q').cancelJobs(options)
  const calls = [[cancel, { status: undefined }]]
  for (const name of ['consumerGroup', 'partition', 'signature', 'where', 'from', 'to'])
    for (const value of [undefined, null]) calls.push([replay, { [name]: value }])
  for (const [call, filter] of calls) {
    await assert.rejects(call({ ...filter, strict: true }), /is empty/)
    await call({ strict: true })
    assert.deepEqual(warnings, [])
    await call(filter)
    assert.match(warnings.pop(), /selects everything/)
  }
})
