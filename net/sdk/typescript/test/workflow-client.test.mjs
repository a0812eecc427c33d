// What a workflow's client makes of stored records, without a worker.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { defineWorkflow } from 'queen-sdk'
import { z } from 'zod'
import { newRecord } from '../dist/workflow/formats.js'
import { testBroker } from './support/helpers.mjs'

const broker = await testBroker()
after(() => broker.stop())
const { queen } = broker

const running = {
  ...newRecord('queued'),
  status: 'running',
  uid: 'u',
  version: 1,
  tail: [{ at: 0, start: true }],
}
const failed = { status: 'failed', error: { code: 'step_failed', message: 'why' } }
const put = (ns, key, value) => queen.kv.put(`wf.${ns}`, key, value, { forever: true })
const define = (name, options = {}) =>
  queen.workflow(defineWorkflow(name, options, (ctx) => ctx.run('f', String)))

test('check counts each open or retryable run once, and sorts the incompatible ones by id', async () => {
  const failure = [...running.tail, { at: 1, op: 'run:f#1', error: { code: 'error' } }]
  for (const [id, prefixes, fields] of [
    ['open/1/twice', ['open/12', 'failed'], { version: 12 }],
    ['z-page', ['open/2'], { version: 2, pages: 1 }],
    ['old', ['open/1'], {}],
    ['new', ['failed'], { ...failed, version: 13 }],
    ['changed', ['failed'], { ...failed, version: 2 }],
    [
      'recorded',
      ['failed'],
      { ...failed, version: 2, nextRetry: { uid: 'u', position: 1, entry: {} } },
    ],
    [
      'outdated',
      ['failed'],
      { ...failed, version: 2, nextRetry: { uid: 'u', position: 2, entry: {} } },
    ],
    ['same', ['failed'], { ...failed, version: 2, tail: failure }],
    ['final', ['failed'], { ...failed, noRetry: 'why' }],
  ])
    await Promise.all([
      put('check', id, { ...running, ...fields }),
      ...prefixes.map((prefix) => put('check.index', `${prefix}/${id}`, {})),
    ])
  const { incompatible, ...counts } = await define('check', {
    version: 12,
    oldestVersion: 2,
  }).check()
  assert.deepEqual(counts, { checked: 8, byVersion: { 1: 1, 2: 5, 12: 1, 13: 1 } })
  assert.deepEqual(
    incompatible.map(({ id, error }) => `${id} ${error.code}`),
    [
      'changed mismatch',
      'new version_too_new',
      'old version_too_old',
      'outdated mismatch',
      'z-page error',
    ],
  )
})

test('retryAll selects by code or text, keeps a newer format, and says why it refuses', async () => {
  const runs = define('retry')
  for (const [id, error, fields] of [
    ['by/code', { code: 'down', message: '' }, { format: 3, endedAt: 5 }],
    ['by/text', { code: 'error', message: 'it is down now' }, {}],
    ['child', { code: 'down', message: '' }, { parent: {} }],
    ['newer', { code: 'down', message: '' }, { format: 4 }],
    ['other', { code: 'downstream', message: '' }, {}],
  ])
    await Promise.all([
      put('retry', id, { ...running, ...failed, ...fields }),
      put('retry.index', `failed/${id}`, { error }),
    ])
  const { ids, refused, nextAfter } = await runs.retryAll({ error: 'down', limit: 1000 })
  assert.deepEqual([ids, nextAfter], [['by/code', 'by/text'], null])
  assert.match(refused.map(({ reason }) => reason).join(), /^it is a child.*record format 4/)
  assert.deepEqual(await broker.state('wf.retry', 'by/code'), {
    ...running,
    status: 'queued',
    format: 3,
  })
  assert.equal((await broker.state('wf.retry', 'by/text')).format, 2)
  for (const limit of [0, 1001]) await assert.rejects(runs.retryAll({ limit }), /limit must be/)
})

test('a timeout of result says what the run waits for', async () => {
  const runs = define('wait')
  await put('wait', 'pending', { ...running, pending: { 'sleep:a#1': {}, 'sleep:b#1': {} } })
  await put('wait', 'blocked', {
    ...running,
    status: 'blocked',
    error: { message: 'bug' },
    pending: { op: {} },
    progress: 0,
  })
  await put('wait', 'queued', newRecord('queued'))
  // A read that takes over two seconds is reported instead, so the call is repeated then.
  for (const [id, expected] of Object.entries({
    absent: 'it has no record',
    pending: 'it waits for sleep:a#1',
    blocked: 'it is blocked: bug',
    queued: 'it is queued',
  })) {
    let message
    do message = await runs.result(id, { timeout: '0ms' }).catch((error) => error.message)
    while (message.endsWith('did not respond'))
    assert.equal(message, `run "${id}" has no result after 0 ms: ${expected}`)
  }
  assert.equal((await runs.status('blocked')).progress, 0)
})

test('a cancellation does not replace a termination, which a new start keeps for the children', async () => {
  const runs = define('again')
  await put('again', 'a', { ...running, ...failed, uid: 'u.3', hasChildren: true })
  await put('again.cancel', 'a', 'terminate')
  await put('again.index', 'failed/a', {})
  await runs.cancel('a')
  assert.deepEqual(await runs.start('a', 1, { again: true }), { started: true })
  const keys = [
    ['seen', 'terminated/u'],
    ['cancel', 'a'],
    ['index', 'failed/a'],
  ]
  assert.deepEqual(
    await Promise.all(keys.map(([ns, key]) => broker.state(`wf.again.${ns}`, key))),
    [true, undefined, undefined],
  )
})

test('a schedule keeps its options and its latest run, and unschedule keeps only a retried run', async () => {
  const runs = define('cron', { input: z.number() })
  for (const options of [{}, { every: '1h', timeZone: 'UTC' }, { every: '1h', cron: '0 9 * * *' }])
    await assert.rejects(runs.schedule('s', 1, options), /needs either every/)
  await assert.rejects(runs.schedule('s', 'one', { every: '1h' }), { code: 'INVALID_PAYLOAD' })
  const keys = [
    ['schedules', 's'],
    ['index', 'skipped/s'],
    ['index', 'retried/s'],
  ]
  const values = () => Promise.all(keys.map(([ns, key]) => broker.state(`wf.cron.${ns}`, key)))
  const timers = async () => (await queen.timer('wf.cron').list()).rows
  await Promise.all(keys.map(([ns, key]) => put(`cron.${ns}`, key, 'run')))
  await runs.schedule('s', 1, { cron: '0 9 * * *', timeZone: 'Asia/Tokyo', overlap: true })
  assert.match(JSON.stringify(await timers()), /Asia\/Tokyo/)
  assert.deepEqual(await values(), ['run', 'run', 'run'])
  await runs.unschedule('s')
  assert.deepEqual([await timers(), await values()], [[], [undefined, undefined, 'run']])
})

test('a definition rejects versions out of order, and invalid or reserved signal names', () => {
  for (const [options, message] of [
    [{ version: 2, oldestVersion: 3 }, /version/],
    [{ oldestVersion: 0 }, /oldestVersion/],
    [{ signals: { a: z.any(), 'a|b': z.any() } }, /without "\|"/],
    [{ signals: { 'queen:in-order': z.any() } }, /reserved/],
  ])
    assert.throws(() => define('w', options), message)
  const calls = defineWorkflow('w', { signals: {} }, String).within({ push: (_, { name }) => name })
  assert.equal(calls.signal('a', 'queen:accept-keys'), 'queen:accept-keys')
  assert.throws(() => calls.signal('a', 's'), /declares none/)
})
