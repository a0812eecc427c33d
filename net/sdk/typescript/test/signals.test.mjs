import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { after, before, test } from 'node:test'
import { dataOf, testBroker } from './support/helpers.mjs'

let broker
before(async () => (broker = await testBroker()))
after(() => broker.stop())

/** Runs a program that signals itself with `terminate()`, and resolves with its exit code or signal. */
function exitOf(body) {
  const script = `
    import { Queen } from 'queen-sdk'
    const queen = new Queen({ url: '${broker.url}', logger: { warn() {}, error() {} } })
    const alive = setInterval(() => {}, 1000)
    const terminate = () => process.kill(process.pid, 'SIGTERM')
    ${body}`
  const options = { cwd: import.meta.dirname, timeout: 120_000, killSignal: 'SIGKILL' }
  return new Promise((resolve) =>
    execFile(process.execPath, ['--input-type=module', '-e', script], options, (error) =>
      resolve(error?.signal ?? error?.code ?? 0),
    ),
  )
}
const stored = async (queue) => dataOf(await broker.messages(queue))

/** Behaves like the package `signal-exit`. */
const exitHook = `process.on('SIGTERM', function hook() {
  if (process.listeners('SIGTERM').length > 1) return
  process.off('SIGTERM', hook)
  terminate()
})`

test('an interrupted producer flushes its buffer, releases its lock and dies by the signal', async () => {
  const exit = await exitOf(`${exitHook}
    await queen.lock('import', { ttl: '1h' }).acquire()
    await queen.queue('import').buffer({ timeMillis: 600_000 }).push([{ data: 1 }, { data: 2 }])
    terminate()`)
  const { held } = await broker.queen.locks.get('import')
  assert.deepEqual([exit, await stored('import'), held], ['SIGTERM', [1, 2], false])
})

test('a worker beside an exit hook commits its step and exits with 0', async () => {
  await broker.queen.queue('hooked').push(1)
  const exit = await exitOf(`${exitHook}
    const worker = queen.worker('hooked', { group: 'g' }, async (message, step) => {
      terminate()
      while (worker.health().state === 'running') await new Promise(setImmediate)
      step.push('hooked.out', 1)
    })
    await worker.run()`)
  assert.deepEqual([exit, await stored('hooked.out')], [0, [1]])
})

test('an application with its own listener keeps its client and its locks', async () => {
  await broker.queen.queue('server').push(1)
  const exit = await exitOf(`
    process.once('SIGTERM', () => {})
    const lock = queen.lock('server', { ttl: '1h' })
    await lock.acquire()
    await queen.worker('server', { group: 'g' }, terminate).run()
    await queen.transaction().guard(lock).queue('server.out').push('drained').commit()
    clearInterval(alive)`)
  assert.deepEqual([exit, await stored('server.out')], [0, ['drained']])
})

test('the code after run() finishes with its lock and its buffer before the process exits', async () => {
  await broker.queen.queue('cleanup').push(1)
  const exit = await exitOf(`
    clearInterval(alive)
    const lock = queen.lock('cleanup', { ttl: '1h' })
    await lock.acquire()
    await queen.worker('cleanup', { group: 'g' }, terminate).run()
    await queen.transaction().guard(lock).queue('cleanup.out').push('guarded').commit()
    await queen.queue('cleanup.out').buffer({ timeMillis: 1 }).push('buffered')
    await new Promise(() => {})`)
  const { held } = await broker.queen.locks.get('cleanup')
  assert.deepEqual([exit, await stored('cleanup.out'), held], [0, ['guarded', 'buffered'], false])
})
