// What a workflow function sees of the code's variables, on a worker that caches replays.
import assert from 'node:assert/strict'
import { after, mock, test } from 'node:test'
import { defineWorkflow, RetryAfter } from 'queen-sdk'
import { Transport } from '../dist/http/transport.js'
import { eventually, range, testBroker } from './support/helpers.mjs'

const broker = await testBroker({ env: { QUEEN_CLOCK: 'system' } })
const { queen } = broker
// A client that recognizes a test broker disables the cache.
mock.getter(Transport.prototype, 'probe', () => undefined)
after(() => queen.close().then(() => broker.stop()))

async function check(name, count, code) {
  const batches = () => range(count).map((index) => [index, -1])
  let replays = 0
  const runs = queen.workflow(
    defineWorkflow(name, {}, async (ctx) => {
      replays++
      await ctx.run('fill a page', () => 'x'.repeat(5000))
      return code(ctx, batches())
    }),
  )
  void runs.worker().run()
  assert.deepEqual(await runs.execute('r'), batches())
  assert.ok(replays < 10, `${replays} replays`)
}

for (const shape of ['loop', 'map'])
  for (const place of ['turn', 'task'])
    test(`retries get unconsumed variables from few replays: ${shape}, ${place}`, async () => {
      const [name, attempts, options] = [`${shape}-${place}`, {}, { backoff: '1ms' }]
      async function consume(batch, { key }) {
        const seen = batch.splice(0)
        attempts[key] = (attempts[key] ?? 0) + 1
        if (place === 'task') await eventually(() => broker.state(`wf.${name}.tasks`, key))
        if (attempts[key] < 3) throw attempts[key] === 1 ? new Error() : new RetryAfter('1ms')
        return seen
      }
      await check(name, place === 'task' ? 6 : 60, async (ctx, batches) => {
        if (shape === 'map') return ctx.map('f', batches, consume, options)
        const results = []
        for (const batch of batches)
          results.push(await ctx.run('f', (step) => consume(batch, step), options))
        return results
      })
    })

test('functions that share a key get unconsumed variables from few replays', async () => {
  async function consume(batch, { kv }) {
    kv.put('n', 'count', ((await kv.get('n', 'count')) ?? 0) + 1, { forever: true })
    return batch.splice(0)
  }
  await check('shared', 60, (ctx, batches) => ctx.map('f', batches, consume, { concurrency: 32 }))
})
