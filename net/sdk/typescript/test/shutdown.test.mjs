// The order of a shutdown, in a simulated process. signals.test.mjs sends real signals.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { loadIsolated, SimulatedClock } from './support/isolated.mjs'

function simulate(kinds, handlesSignals = true) {
  const [clock, calls] = [new SimulatedClock(), []]
  const process = Object.assign(new EventEmitter(), {
    exit: (code = process.exitCode ?? 0) => calls.push(`exit ${code}@${clock.now}`),
    kill: (_, signal) => calls.push(`${signal} to ${process.listenerCount(signal)}`),
  })
  const { Activities, processIsExiting } = loadIsolated(
    'client/signals.js',
    { '../support/copies.js': { sharedByCopies: (_, value) => value } },
    { ...clock.globals, process, setImmediate: (action) => action() },
  )
  const activities = new Activities(handlesSignals)
  function begin(kind, work) {
    async function finish() {
      calls.push(processIsExiting() ? `last ${kind}` : kind)
      if (kind === 'consumer') end()
      await work?.()
    }
    const end = activities.begin({ kind, finish })
    return end
  }
  const listeners = () => ['SIGTERM', 'SIGINT'].map((name) => process.listenerCount(name)).join()
  const signal = (name, millis) => (process.emit(name, name), clock.advance(millis))
  const ends = kinds.map((kind) => begin(kind))
  return { clock, calls, process, activities, begin, ends, listeners, signal }
}

test('a producer flushes, releases its locks and raises the signal again', async () => {
  for (const [name, code] of Object.entries({ SIGTERM: 143, SIGINT: 130 })) {
    const { calls, signal } = simulate(['lock', 'buffer', 'buffer'])
    await signal(name, 100)
    assert.equal(calls.join(), `last buffer,last buffer,last lock,${name} to 0,exit ${code}@100`)
  }
})

test('the code after a consumer has five seconds, and a consumer that it starts is stopped', async () => {
  for (const becomesIdle of [false, true]) {
    const { clock, calls, process, begin, signal } = simulate(['lock', 'buffer', 'consumer'])
    await signal('SIGTERM', 10)
    begin('consumer')
    if (becomesIdle) process.emit('beforeExit')
    await clock.advance(9000)
    const exit = `exit 0@${becomesIdle ? 10 : 5000}`
    assert.equal(calls.join(), `consumer,buffer,consumer,last buffer,last lock,${exit}`)
  }
})

test('one failed flush makes the exit code 1', async () => {
  const { calls, begin, signal } = simulate(['consumer', 'buffer'])
  begin('buffer', assert.fail)
  await signal('SIGINT', 5000)
  assert.equal(calls.at(-1), 'exit 1@5000')
})

test('a second signal exits at once, unless it comes within a second', async () => {
  const { clock, calls, begin, signal } = simulate([])
  begin('consumer', () => new Promise(() => {}))
  await clock.advance(7000)
  await signal('SIGTERM', 999)
  await signal('SIGTERM', 1)
  await signal('SIGINT', 0)
  assert.deepEqual(calls.slice(0, 2), ['consumer', 'exit 130@8000'])
})

test("with the application's own listener, every signal stops consumers and keeps locks", async () => {
  const { calls, process, begin, ends, listeners, signal } = simulate([])
  process.once('SIGINT', () => calls.push('own'))
  ends.push(begin('lock'), begin('buffer'), begin('consumer'))
  await signal('SIGINT', 9000)
  process.on('SIGTERM', () => ends.forEach((end) => end()))
  begin('consumer', () => new Promise(setImmediate))
  await signal('SIGTERM', 0)
  await new Promise(setImmediate)
  assert.deepEqual([calls.join(), listeners()], ['consumer,own,buffer,consumer', '1,0'])
})

test('a listener that counts listeners is an exit hook', async () => {
  const { calls, process, signal } = simulate(['lock'])
  process.on('SIGINT', () => process.listenerCount('SIGINT'))
  process.on('SIGINT', () => process.listeners('SIGINT'))
  await signal('SIGINT', 0)
  assert.deepEqual(calls, ['last lock', 'SIGINT to 2'])
})

test('the listeners end with the last consumer, or 100 ms after other work', async () => {
  const { clock, begin, ends, listeners } = simulate(['consumer', 'consumer'])
  const seen = ends.map((end) => (end(), listeners()))
  for (const kind of ['buffer', 'lock']) {
    begin(kind)()
    await clock.advance(99)
    seen.push(listeners())
  }
  await clock.advance(1)
  assert.deepEqual([...seen, listeners()], ['1,1', '0,0', '1,1', '1,1', '0,0'])
})

test('handleSignals applies to running and later work, and finish works without it', async () => {
  const { calls, activities, begin, listeners } = simulate(['lock', 'buffer'], false)
  const seen = [listeners()]
  for (const enabled of [true, false]) {
    activities.handleSignals(enabled)
    seen.push(listeners())
    begin('lock', assert.fail)
    seen.push(listeners())
  }
  begin('lock')()
  await activities.finish('lock')
  assert.deepEqual([seen.join(' '), calls.join()], ['0,0 1,1 1,1 0,0 0,0', 'lock,lock,lock'])
})
