import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { test } from 'node:test'
import { dataOf, eventually, runWorker, secured, testBroker, token } from './support/helpers.mjs'

test('the keeper renews over TLS with a refreshed token', async (t) => {
  const { env, client } = secured()
  const tlsBroker = await testBroker({ env: { ...env, QUEEN_CLOCK: 'system' }, client })
  t.after(() => tlsBroker.stop())
  const expiry = async () =>
    (await tlsBroker.queen.admin.getConsumerGroup('g')).renewed.partitions[0].until
  await tlsBroker.queen.queue('renewed').push(1)
  void tlsBroker
    .client({ bearerToken: ({ refresh }) => (refresh ? token('admin') : 'expired') })
    .worker('renewed', { group: 'g', lease: '9s' }, async (message, step) => {
      const first = await expiry()
      await eventually(async () => (await expiry()) > first)
      step.push('renewed.out', message.deliveryAttempt)
    })
    .run()
  await tlsBroker.settle()
  assert.deepEqual(dataOf(await tlsBroker.messages('renewed.out')), [1])
})

test('a pop that is written over TLS just before the stop leaves no lease', async (t) => {
  const broker = await testBroker(secured())
  t.after(() => broker.stop())
  const queue = broker.queen.queue('stopped')
  await queue.push(1)
  const worker = broker.client().worker('stopped', { group: 'g', concurrency: 1 }, () => {})
  const pops = []
  const stopAfterWrite = ({ request }) => {
    if (!request.path.includes('/pop/')) return
    pops.push(request)
    // Node reports a TLS write as finished only in a later phase of the event loop.
    process.nextTick(() => void worker.stop())
  }
  subscribe('http.client.request.start', stopAfterWrite)
  await worker.run().finally(() => unsubscribe('http.client.request.start', stopAfterWrite))
  assert.deepEqual(
    pops.map((request) => request.res?.statusCode),
    [200],
  )
  assert.deepEqual(dataOf(await queue.group('g').wait(false).pop()), [1])
})

test('a batch whose lease ended while the event loop was blocked starts no handler', async (t) => {
  const broker = await testBroker()
  t.after(() => broker.stop())
  const calls = []
  const { events } = runWorker(t, broker.queen, 'blocked', { lease: '1s' }, ({ data }) =>
    calls.push(data),
  )
  await broker.settle()
  // Another process pushes, lets this worker's lease expire, and completes the message. It blocks
  // this process for more than a third of the lease.
  const script = `
    import { setTimeout as sleep } from 'node:timers/promises'
    import { Queen } from 'queen-sdk'
    const queen = new Queen('${broker.url}')
    const queue = () => queen.queue('blocked').group('g')
    await queue().push(1)
    do await sleep(400)
    while ((await queue().explain())[0]?.state !== 'leased')
    await fetch('${broker.url}/api/v1/admin/clock', { method: 'POST', body: '{"advanceMs":2000}' })
    await queen.ack(await queue().pop())
    await queen.close()`
  execFileSync(process.execPath, ['--input-type=module', '-e', script], {
    timeout: 120_000,
    cwd: import.meta.dirname,
  })
  await eventually(() => events('leaseLost').length === 1)
  assert.deepEqual(calls, [])
})
