// Programs whose process differs from the usual one. Each runs in a process of its own.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { promisify } from 'node:util'
import { dataOf, temporaryDirectory, testBroker } from './support/helpers.mjs'

let broker
before(async () => (broker = await testBroker()))
after(() => broker.stop())

function run(program, { prelude = '', env = {} } = {}) {
  const source = `${prelude}
    const { Queen, defineQueue } = require('queen-sdk')
    const queen = new Queen({ url: '${broker.url}', handleSignals: false })
    ;(async () => { ${program} })().finally(() => queen.close())`
  return promisify(execFile)(process.execPath, ['-e', source], {
    cwd: join(import.meta.dirname, '..'),
    env: { ...process.env, ...env },
  })
}

test('a push that is not awaited is stored before close() resolves', async () => {
  await run(`const queue = defineQueue('unawaited', { retryLimit: 1 })
    for (const n of [1, 2]) void queen.queue(queue).push(n)`)
  assert.deepEqual(dataOf(await broker.messages('unawaited')), [1, 2])
})

test('a failed push that nothing handles ends the process', async () => {
  const push = `void queen.queue('q').push(NaN)`
  await assert.rejects(run(push), { code: 1, stderr: /NaN cannot be sent/ })
  await run(`${push}.onError(() => {})`)
})

test('an asynchronous schema applies although the global Promise was replaced', async () => {
  const { stdout } = await run(
    `const validate = async (value) => (value > 0 ? { value } : { issues: [{ message: 'no' }] })
    const amounts = defineQueue('amounts', { schema: { '~standard': { version: 1, validate } } })
    await queen.queue(amounts).push(-1).catch((error) => console.log(error.name))
    await queen.queue(amounts).push(7)
    await new Promise((resolve) => {
      queen.worker(amounts, { group: 'g' }, ({ data }) => resolve(console.log(data))).run()
    })`,
    { prelude: 'globalThis.Promise = class extends Promise {}' },
  )
  assert.equal(stdout, 'SchemaError\n7\n')
})

test('a preload that fails in the thread of the lease keeper is named', async () => {
  const preload = join(temporaryDirectory(), 'preload.cjs')
  writeFileSync(preload, `if (!require('node:worker_threads').isMainThread) throw Error('taken')`)
  const { stdout } = await run(
    `await queen.worker('q', { group: 'g' }, () => {}).run().catch((e) => console.log(e.message))`,
    { env: { NODE_OPTIONS: `--require ${preload}` } },
  )
  assert.match(stdout, /^taken .*NODE_OPTIONS/m)
})
