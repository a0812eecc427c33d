// How pops share a worker's slots.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Poller } from '../dist/worker/poller.js'
import { eventually } from './support/helpers.mjs'

test('a commit that gets no response gives back the idle slots', async () => {
  const pops = []
  const session = {
    send: ({ query }) => new Promise((respond) => pops.push({ slots: query.partitions, respond })),
  }
  let running = 2
  const worker = {
    settings: () => ({ concurrency: 10, batch: 50 }),
    partitions: () => running,
    fail: assert.ifError,
  }
  const poller = new Poller('q', session, new AbortController().signal, worker, true)
  const next = poller.reserveNext(running)
  assert.equal(next.parameters.partitions, 10)
  poller.fill()
  assert.equal(pops.length, 0)

  await eventually(() => pops.length === 1)
  assert.equal(pops[0].slots, 8)

  running = 0
  next.deliver(undefined)
  await setImmediate()
  pops[0].respond(undefined)
  await eventually(() => pops.length === 2)
  assert.equal(pops[1].slots, 10)
})
