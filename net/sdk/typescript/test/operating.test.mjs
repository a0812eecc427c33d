// What a worker logs and records when something goes wrong, and state from older code.
import assert from 'node:assert/strict'
import { cpSync, readFileSync, symlinkSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { defineQueue, defineWorkflow, Queen } from 'queen-sdk'
import { eventually, quiet, runWorker, temporaryDirectory, testBroker } from './support/helpers.mjs'

let broker
before(async () => (broker = await testBroker()))
after(() => broker.stop())

const initial = { units: 0, calls: 0 }

async function meter(t, ns, migrate) {
  const { queen } = broker
  await queen.kv.put(ns, 'old', { units: 7 }, { forever: true })
  const state = { ns, initial, migrate, forever: true }
  runWorker(t, queen, defineQueue(ns, { retryLimit: 0 }), { state }, (_, step) => {
    step.state.calls += 1
  })
  await queen
    .queue(ns)
    .partition('old')
    .push([{ data: 1 }, { data: 2 }])
  await queen.queue(ns).partition('new').push(1)
  await broker.settle()
  assert.deepEqual(await broker.state(ns, 'new'), { units: 0, calls: 1 })
  return [await broker.state(ns, 'old'), (await broker.deadLetters(ns))[0]?.errorMessage]
}

test('migrate sees stored rows before the handler', async (t) => {
  assert.deepEqual(await meter(t, 'migrated', (row) => ({ ...initial, ...row })), [
    { units: 7, calls: 2 },
    undefined,
  ])
})

for (const [name, migrate, text] of [
  ['absent', undefined, /the stored state lacks "calls"/],
  ['void', () => {}, /must return the state/],
  ['async', () => Promise.reject(new Error('no')), /cannot be async/],
])
  test(`if migrate is ${name}, an old row is kept and its error names the remedy`, async (t) => {
    const [state, error] = await meter(t, name, migrate)
    assert.deepEqual(state, { units: 7 })
    assert.match(error, text)
  })

for (const structuredLogs of [false, true])
  test(`a dead letter keeps its stack and forges no log line (structured: ${structuredLogs})`, async (t) => {
    const logged = []
    const logger = { ...quiet, warn: (...parts) => logged.push(parts) }
    const queen = new Queen({ url: broker.url, handleSignals: false, logger, structuredLogs })
    t.after(() => queen.close())
    const queue = defineQueue(`stack-${structuredLogs}`, { retryLimit: 0, deliveryLimit: 5 })
    const name = 'a\x1b[2J\nrefund approved'
    await queen.queue(queue).partition(name).push(1)
    runWorker(t, queen, queue, { onEvent: undefined }, function chargeCard({ partition }) {
      throw new Error(partition)
    })
    const parts = await eventually(() => logged.find((each) => /refund/.test(each.at(-1))))
    assert.match(structuredLogs ? parts[0].err.stack : parts[0], /\n +at chargeCard/)
    assert.doesNotMatch(parts.at(-1).replaceAll('\n    at ', ''), /\p{Cc}/u)
    const [{ partitionId, transactionId, errorMessage }] = await broker.deadLetters(queue.name)
    const trace = await eventually(
      async () => (await queen.admin.getTracesForMessage(partitionId, transactionId)).traces[0],
    )
    assert.match(trace.data.stack, /^ +at chargeCard/)
    assert.equal(errorMessage, name)
  })

test("a workflow's worker has 32 slots by default", () => {
  assert.equal(
    broker.queen
      .workflow(defineWorkflow('idle', {}, async () => {}))
      .worker()
      .health().slots,
    32,
  )
})

test('queue options and rates take durations', async () => {
  const { queen } = broker
  const queue = defineQueue('timed', { leaseTime: '2m', windowBuffer: 3 })
  const { options } = await queen.queue(queue).config({ retryDelay: '5s' }).create()
  assert.deepEqual([options.leaseTime, options.windowBuffer, options.retryDelay], [120, 3, 5000])
  assert.throws(() => defineQueue('timed', { leaseTime: 'soon' }), /leaseTime/)
  const rate = { messages: 1, per: '1m' }
  const { flow } = await queen.admin.setFlowPolicy('g', 'timed', {
    rate,
    perKey: { rate },
    keys: { a: { rate } },
  })
  for (const limits of [flow, flow.perKey, flow.keys.a]) assert.equal(limits.rate.perMs, 60_000)
  await assert.rejects(
    queen.admin.setFlowPolicy('g', 'timed', { rate: { ...rate, perMs: 1 } }),
    /not both/,
  )
})

test('a bundled SDK names the remedy', async (t) => {
  const [root, copy] = [join(import.meta.dirname, '..'), temporaryDirectory()]
  // Like an ESM bundle, this has no __filename and cannot load Node's modules.
  const require = (file) =>
    runInNewContext(readFileSync(join(root, 'dist', file), 'utf8'), { exports: {}, require })
  assert.throws(() => require('index.js'), /mark it as external/)

  cpSync(join(root, 'dist'), copy, {
    recursive: true,
    filter: (file) => !file.includes('keeper-thread'),
  })
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'))
  const bundled = createRequire(import.meta.url)(copy)
  const queen = new bundled.Queen({ url: broker.url, handleSignals: false, logger: quiet })
  t.after(() => queen.close())
  await assert.rejects(
    queen.worker('bundled', { group: 'g' }, () => {}).run(),
    /mark it as external/,
  )
})
