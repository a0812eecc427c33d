// Leases expire in real time here.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  dataOf,
  eventually,
  range,
  secured,
  testBroker,
  token,
  workerProcess,
} from './support/helpers.mjs'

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

/** Returns when the lease on `queue` has been renewed twice, without running the event loop. */
function blockForTwoRenewals(queue) {
  const script = `
    const expiries = new Set()
    while (expiries.size < 3) {
      const groups = await (await fetch('${broker.url}/api/v1/consumer-groups/g')).json()
      expiries.add(groups.${queue}.partitions[0].until)
      await new Promise((resolve) => setTimeout(resolve, 100))
    }`
  execFileSync(process.execPath, ['--input-type=module', '-e', script], { timeout: 60_000 })
}

test('the keeper renews while a handler blocks the event loop', async (t) => {
  await queen.queue('blocked').push(1)
  const events = start(t, 'blocked', { lease: '9s' }, (message, step) => {
    blockForTwoRenewals('blocked')
    step.push('blocked.out', message.deliveryAttempt)
  })
  await eventually(() => events.includes('committed') && events.includes('blocked'))
  assert.deepEqual(await stored('blocked.out'), [1])
})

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
    freezes: true,
  })
  await eventually(() => reports.includes('started'))
  const events = start(t, 'frozen', {}, (_, step) => step.push('frozen.out', 'successor'))
  await eventually(() => events.includes('committed'))
  await eventually(() => child.kill('SIGCONT') && reports.includes('leaseLost'))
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
