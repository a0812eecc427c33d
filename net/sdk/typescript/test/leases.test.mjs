// Leases expire in real time here.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { dataOf, eventually, range, testBroker, workerProcess } from './support/helpers.mjs'

let broker, queen
before(async () => ({ queen } = broker = await testBroker({ env: { QUEEN_CLOCK: 'system' } })))
after(() => broker.stop())

const block = (millis) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, millis)
const stored = async (queue) => dataOf(await broker.messages(queue))

function start(t, queue, options, handler) {
  const events = []
  const worker = queen.worker(
    queue,
    { group: 'g', onEvent: ({ type }) => events.push(type), ...options },
    handler,
  )
  void worker.run()
  t.after(() => worker.stop())
  return events
}

test('a handler that blocks for three leases commits once', async (t) => {
  await queen.queue('blocked').push(1)
  const events = start(t, 'blocked', { lease: '2s' }, (message, step) => {
    block(6000)
    step.push('blocked.out', message.deliveryAttempt)
  })
  await eventually(() => events.includes('committed') && events.includes('blocked'))
  assert.deepEqual(await stored('blocked.out'), [1])
})

test('the keeper stops renewing for a handler that blocks past its timeout', async (t) => {
  await queen.queue('overdue').push(1)
  const events = start(t, 'overdue', { lease: '1s', timeout: '200ms' }, (message, step) => {
    if (message.deliveryAttempt === 1) block(2500)
    step.push('overdue.out', message.deliveryAttempt)
  })
  await eventually(() => events.includes('committed'))
  assert.ok(events.includes('leaseLost'))
  assert.equal((await stored('overdue.out')).length, 1)
})

test('a frozen worker commits nothing after losing its lease', async (t) => {
  await queen.queue('frozen').push(1)
  const { child, reports } = workerProcess(t, {
    url: broker.url,
    queue: 'frozen',
    options: { group: 'g', lease: '1s', concurrency: 1 },
    handlerMillis: 1500,
  })
  await eventually(() => reports.includes('started'))
  child.kill('SIGSTOP')
  const events = start(t, 'frozen', {}, (_, step) => step.push('frozen.out', 'successor'))
  await eventually(() => events.includes('committed'))
  child.kill('SIGCONT')
  await eventually(() => reports.includes('leaseLost'))
  assert.deepEqual(await stored('frozen.out'), ['successor'])
})

test('SIGTERM under load leaves no lease and spends no retry', async (t) => {
  await queen.queue('term').config({ retryLimit: 0 }).create()
  await queen
    .queue('term')
    .push([
      { data: 'hang', partition: 'hung' },
      ...range(600).map((data) => ({ data, partition: data % 60 })),
    ])
  const { child, reports, exited } = workerProcess(t, {
    url: broker.url,
    queue: 'term',
    options: { group: 'g', lease: '10m', grace: '500ms' },
    handlerMillis: 10,
  })
  await eventually(() => reports.includes('committed'))
  child.kill('SIGTERM')
  assert.deepEqual(await exited, [0, null])
  // A remaining lease would hold its partition for ten minutes.
  start(t, 'term', {}, (_, step) => step.push('term.out', 'successor'))
  await broker.settle()
  assert.deepEqual([(await stored('term.out')).length, await broker.deadLetters('term')], [601, []])
})

test('a batch that repeats a transactionId loses no message', async (t) => {
  await queen.queue('repeats').config({ dedupWindowSeconds: 0 }).create()
  for (const [data, transactionId] of ['x', 'y', 'x'].entries())
    await queen.queue('repeats').push({ data, transactionId })
  start(t, 'repeats', {}, async ({ data }, step) => {
    await sleep(100)
    step.push('repeats.out', data)
  })
  await broker.settle()
  assert.deepEqual(await stored('repeats.out'), range(3))
})
