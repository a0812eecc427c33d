import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { Queen } from '../dist/index.js'

test('an empty, unknown or unsupported filter sends no bulk write', async (t) => {
  const server = createServer((request, response) => response.writeHead(400).end())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const queen = new Queen({
    url: `http://127.0.0.1:${server.address().port}`,
    handleSignals: false,
  })
  t.after(() => queen.close().then(() => server.close()))
  const replay = (filter) => queen.admin.replayDeadLetters({ queue: 'q', ...filter })
  for (const name of ['consumerGroup', 'partition', 'signature', 'where'])
    for (const value of [undefined, null, '', []])
      await assert.rejects(replay({ [name]: value }), /is empty/)
  await assert.rejects(replay({ group: 'g' }), /unknown option/)
  assert.throws(() => queen.queue('q').cancelJobs({ status: null }), /is empty/)
  for (const call of ['cancelJobs', 'retryJobs'])
    assert.throws(() => queen.queue('q').where('data.a = 1')[call](), /cannot filter/)
})
