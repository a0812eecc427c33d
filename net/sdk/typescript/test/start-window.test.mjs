import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StartWindow } from '../dist/workflow/start-window.js'

const runWithId = (id) => ({
  id,
  extendedAt: Infinity,
  ancestorsReadAt: Infinity,
  resources: { hints: 'hints' },
  step: { host: { worker: { settings: { leaseSeconds: 30 } } } },
})

test('one request renews the listings that are in use, each with its own hints', async (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const requests = []
  async function send({ body: { operations } }) {
    requests.push(operations.map(({ prefix }) => prefix).join(''))
    assert.ok(operations.reduce((keys, { limit }) => keys + limit, 0) <= 1024)
    return { results: operations.map(({ prefix }) => ({ rows: [{ key: `${prefix} stopped` }] })) }
  }
  const window = new StartWindow({ toLocal: () => 0 })
  const runs = [...'0123456789abcdef'].map(runWithId)
  for (const run of runs) await window.renew(run, 'lease', send)
  now = 800
  assert.ok(runs.every((run) => window.current(run) === undefined))
  await window.renew(runs[0], 'lease', send)
  assert.equal(requests.at(-1).length, runs.length)
  assert.equal(window.current(runWithId('a')), 1800)
  assert.equal(window.current(runWithId('b stopped')), undefined)
  now = 1600
  await window.renew(runs[0], 'lease', send)
  assert.equal(requests.at(-1), '0a')
})
