import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defineQueue, defineWorkflow, RetryAfter } from 'queen-sdk'
import { toMillis } from '../dist/support/duration.js'
import { toBackoff } from '../dist/worker/options.js'
import { dataOf, testBroker } from './support/helpers.mjs'

const { Duration, Now } = globalThis.Temporal

test('a Temporal duration must have a fixed length and must not be negative', () => {
  assert.equal(toMillis(Duration.from('P1DT0.0016S'), 'delay'), 86_400_002)
  assert.throws(() => toMillis(Duration.from('-PT1S'), 'delay'), /delay must not be negative/)
  assert.throws(() => toMillis(Duration.from('P1M'), 'delay'), /delay must not have weeks, months/)
})

test('options that also take other types recognize a Temporal duration', () => {
  const duration = Duration.from({ seconds: 90 })
  const { options } = defineQueue('q', { leaseTime: duration, retryDelay: duration })
  assert.deepEqual(options, { leaseTime: 90, retryDelay: 90_000 })
  assert.equal(toBackoff(duration).initialMillis, 90_000)
  assert.equal(new RetryAfter(duration).message, 'retry after PT90S')
})

test('keys, timers and runs take Temporal times', async (t) => {
  const broker = await testBroker()
  t.after(() => broker.stop())
  const { queen } = broker
  const [hour, start] = [Duration.from({ hours: 1 }), Now.zonedDateTimeISO('Asia/Tokyo')]
  const runs = queen.workflow(
    defineWorkflow('w', {}, async (ctx) => {
      await ctx.sleep('past', hour.negated())
      await ctx.run('report', (step) => step.push('done', 'run'))
    }),
  )
  void runs.worker().run()
  void queen
    .worker('in', { group: 'g' }, (_, step) =>
      step.schedule('pulses', 'k', 'pulse', { every: hour, until: start.add({ minutes: 150 }) }),
    )
    .run()
  await queen.kv.put('ns', 'k', 1, { until: start.add({ minutes: 30 }).toInstant() })
  await queen.queue('in').push(1)
  await runs.start('r', null, { at: start.add({ hours: 2 }) })
  const observe = async () => [
    await broker.state('ns', 'k'),
    ...dataOf(await broker.messages(defineQueue('pulses'))),
    ...dataOf(await broker.messages(defineQueue('done'))),
  ]
  await broker.advance('10m')
  assert.deepEqual(await observe(), [1])
  await broker.advance(Duration.from({ hours: 5 }))
  assert.deepEqual(await observe(), [undefined, 'pulse', 'pulse', 'run'])
})
