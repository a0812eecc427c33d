import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { eventually, range, testBroker } from './support/helpers.mjs'

let broker, queen
before(async () => ({ queen } = broker = await testBroker()))
after(() => broker.stop())

const maxStoredBytes = 1 << 20

/** Creates a queue that is at its size limit. */
async function fill(name) {
  await queen.queue(name).config({ maxStoredBytes }).create()
  await queen
    .queue(name)
    .partition('filler')
    .push(range(2).map(() => ({ data: 'x'.repeat(maxStoredBytes / 2) })))
  await eventually(async () => (await queen.admin.getQueue(name)).storedBytes >= maxStoredBytes)
}

test('storedBytes is null without a limit', async () => {
  await fill('counted')
  await queen.queue('uncounted').push(1)
  const { queues } = await queen.admin.listQueues()
  const bytes = (name) => queues.find((queue) => queue.name === name).storedBytes
  assert.deepEqual([bytes('counted') >= maxStoredBytes, bytes('uncounted')], [true, null])
})

test('a push and a transaction name the full queue when their attempts are spent', async () => {
  await fill('direct')
  const push = (client) => client.queue('direct').push('pushed')
  const commit = (client) =>
    client
      .transaction()
      .queue('direct')
      .push('committed')
      .kv.incr('direct', 'n', { forever: true })
      .commit()
  const impatient = broker.client({ retry429: { maxAttempts: 1 } })
  for (const send of [push, commit]) {
    const error = await send(impatient).catch((error) => error)
    assert.deepEqual(
      [error.status, error.code, error.result.queue, error.retryAfterSeconds],
      [429, 'queue_full', 'direct', 1],
    )
  }
})
