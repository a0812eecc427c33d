import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { SharedTimeout } from '../dist/worker/shared-timeout.js'

test('operations share a timeout only if they start within a second', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const halted = new AbortController()
  const timeout = new SharedTimeout(5000, 'too slow', halted.signal)
  const first = timeout.start(0)
  assert.equal(timeout.start(999), first)
  t.mock.timers.tick(1000)
  const second = timeout.start(1000)
  t.mock.timers.tick(3999)
  assert.equal(first.aborted, false)
  t.mock.timers.tick(1)
  assert.equal(first.reason.message, 'too slow')
  assert.equal(second.aborted, false)
  assert.equal(getEventListeners(halted.signal, 'abort').length, 1)
})

test('a halt aborts earlier and later operations, and leaves no timer', () => {
  const timers = () => process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length
  const before = timers()
  const halted = new AbortController()
  const timeout = new SharedTimeout(5000, 'too slow', halted.signal)
  const signals = [timeout.start(0), timeout.start(1000)]
  halted.abort('stopped')
  for (const signal of [...signals, timeout.start(2000)]) assert.equal(signal.reason, 'stopped')
  assert.equal(timers(), before)
})
