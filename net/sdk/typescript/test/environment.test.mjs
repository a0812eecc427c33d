// Programs whose process differs from the usual one. Each runs in a process of its own.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { promisify } from 'node:util'
import { temporaryDirectory, testBroker } from './support/helpers.mjs'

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

test('only a push that is not awaited causes a warning', async () => {
  const awaited = await run(`await Promise.all([1, 2].map((n) => queen.queue('q').push(n)))`)
  assert.equal(awaited.stderr, '')
  const dropped = await run(`void queen.queue('q').push(1)`)
  assert.match(dropped.stderr, /QUEEN_UNSTARTED_PUSH/)
})

test('only a number that would return as a bigint causes a warning, and only once', async () => {
  const { stderr } = await run(
    `const data = { safe: 2 ** 53 - 1, exponent: 1e21, integer: 2n ** 60n, first: -1e20, next: 1e20 }
    await queen.queue('q').push({ data })`,
  )
  assert.deepEqual(stderr.match(/(?<=QUEEN_UNSAFE_NUMBER.*at ")\w+/g), ['first'])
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
