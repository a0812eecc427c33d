// When the callers that wait for results poll, and when they watch.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ResultWaiter } from '../dist/workflow/result.js'

/** Returns the runs that the first poll reads. The worker has a turn of run `a` in progress. */
async function firstPoll(t, options = {}) {
  const { status = 'running', aborted = false, ageMillis = 0, timeoutMillis = 60_000 } = options
  const { ids = 'abcde', tokenVariesByCaller = false } = options
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const polled = []
  async function send({ body }) {
    const [{ keys }] = JSON.parse(body).operations
    polled.push(...keys)
    const toRow = (key) => ({ key, version: 1, value: { status: 'completed', value: key } })
    return { results: [{ rows: keys.map(toRow), missing: [] }] }
  }
  const waiter = new ResultWaiter({ send, tokenVariesByCaller }, { records: 'wf.test' })
  const results = [...ids].map((id) => waiter.result(id, timeoutMillis, true))
  const lease = { aborted }
  waiter.noteTurn('a', { status, value: 'uncommitted' }, lease)
  now = ageMillis
  await results.at(-1)
  const first = polled.join('')
  lease.aborted = true
  assert.deepEqual(await Promise.all(results), [...ids])
  return first
}

test('a run is not polled while a local turn keeps it open', async (t) => {
  assert.equal(await firstPoll(t), 'bcde')
})

for (const [reason, options] of Object.entries({
  'the turn ends it': { status: 'completed' },
  'the lease has ended': { aborted: true },
  'the turn takes long': { ageMillis: 300 },
  "the caller's time is up": { timeoutMillis: 0 },
  'few callers wait': { ids: 'ab' },
  "the turn may be another tenant's": { tokenVariesByCaller: true },
}))
  test(`a run is polled during a local turn if ${reason}`, async (t) => {
    assert.match(await firstPoll(t, options), /^a/)
  })

/** How many of 100 callers begin to watch as soon as their runs have gone quiet. */
async function firstWatches(t, tokenVariesByCaller) {
  let [now, watches] = [0, 0]
  t.mock.method(performance, 'now', () => now)
  const polls = {}
  function toRow(key) {
    polls[key] = (polls[key] ?? 0) + 1
    return { key, version: 1, value: { status: polls[key] > 2 ? 'completed' : 'running' } }
  }
  async function send({ path, body }) {
    if (path.endsWith('/watch')) return { next: ++watches, rows: [toRow(body.key)] }
    now += 300
    return { results: [{ rows: JSON.parse(body).operations[0].keys.map(toRow), missing: [] }] }
  }
  const waiter = new ResultWaiter({ send, tokenVariesByCaller }, { records: 'wf.test' })
  await Promise.all(Array.from({ length: 100 }, (_, id) => waiter.result(`${id}`, 600_000)))
  return watches
}

test('callers that poll together begin to watch a few at a time', async (t) => {
  assert.equal(await firstWatches(t, false), 8)
})

test('callers that poll alone watch as soon as their runs are quiet', async (t) => {
  assert.equal(await firstWatches(t, true), 100)
})
