// The SDK in a project that has a second copy of it, a launcher and fake timers.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import * as sdk from 'queen-sdk'
import { eventually, testBroker } from './support/helpers.mjs'

const root = join(import.meta.dirname, '..')
const copy = mkdtempSync(join(tmpdir(), 'queen-copy-'))
for (const name of ['dist', 'package.json'])
  cpSync(join(root, name), join(copy, name), { recursive: true })
symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'))
const library = createRequire(import.meta.url)(copy)
const broker = await testBroker()
after(async () => {
  await broker.stop()
  rmSync(copy, { recursive: true })
})

function start(t, script, env = {}) {
  const child = spawn(process.execPath, ['-e', script], {
    cwd: root,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  t.after(() => child.kill('SIGKILL'))
  return child
}

test('every exported error class recognizes exactly its own kind from another copy', () => {
  const names = Object.keys(sdk).filter((name) => sdk[name]?.prototype instanceof Error)
  assert.ok(names.includes('RetryAfter'))
  for (const thrown of names)
    for (const caught of names)
      assert.equal(
        Object.create(library[thrown].prototype) instanceof sdk[caught],
        Object.prototype.isPrototypeOf.call(
          sdk[caught].prototype,
          Object.create(sdk[thrown].prototype),
        ),
        `${thrown} as ${caught}`,
      )
})

test("an application's namesakes of the SDK's errors do not count", () => {
  class QueenError extends Error {}
  class Declined extends sdk.NonRetryable {}
  const named = (base) => new (class NonRetryable extends base {})('no')
  assert.deepEqual(
    [QueenError, Error, sdk.QueenError].map((base) => named(base) instanceof sdk.NonRetryable),
    [false, false, false],
  )
  assert.deepEqual(
    [new Declined('no'), new sdk.NonRetryable('no')].map((error) => error instanceof Declined),
    [true, false],
  )
})

test("the test broker waits for another copy's worker, which obeys this copy's errors", async (t) => {
  const queen = new library.Queen({ url: broker.url, logger: { warn() {}, error() {} } })
  t.after(() => queen.close())
  await queen.queue('cards').push(1)
  void queen
    .worker('cards', { group: 'g' }, () => Promise.reject(new sdk.NonRetryable('declined')))
    .run()
  await broker.settle()
  assert.equal((await broker.deadLetters('cards')).length, 1)
})

test('a signal flushes the buffers of both copies and ends the process', async (t) => {
  const child = start(
    t,
    `setInterval(() => {}, 1000)
    Promise.all(['queen-sdk', '${copy}'].map((name) =>
      new (require(name).Queen)('${broker.url}').queue('both').buffer({ timeMillis: 600_000 }).push(1),
    )).then(() => process.kill(process.pid))`,
  )
  assert.deepEqual(await once(child, 'exit'), [null, 'SIGTERM'])
  assert.equal((await broker.messages('both')).length, 2)
})

test('a killed test leaves no broker and no data', async (t) => {
  const TMPDIR = mkdtempSync(join(copy, 'tmp-'))
  const child = start(
    t,
    "require('queen-sdk/testing').startBroker().then(({ url }) => console.log(url))",
    { TMPDIR },
  )
  const url = String(await once(child.stdout, 'data')).trim()
  assert.equal(readdirSync(TMPDIR).length, 1)
  child.kill('SIGKILL')
  await eventually(() => readdirSync(TMPDIR).length === 0)
  await assert.rejects(fetch(`${url}/health`))
})

test('fake timers get an error that names them', async (t) => {
  void broker.queen.worker('faked', { group: 'g' }, () => {}).run()
  await broker.settle()
  t.mock.timers.enable({ apis: ['setTimeout'] })
  await assert.rejects(broker.advance('1s'), /fake timers/)
})
