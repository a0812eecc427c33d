// The decisions of a workflow's turn about children, restores and old messages, on plain records.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defineWorkflow, HttpError } from 'queen-sdk'
import { noEffects } from '../dist/worker/effects.js'
import { Budget } from '../dist/workflow/budget.js'
import { drainForCancellation, drainForFailure } from '../dist/workflow/children.js'
import { findDeadStarts } from '../dist/workflow/dead-start.js'
import { findRejection } from '../dist/workflow/dry-run.js'
import { newRecord, requiredFormat } from '../dist/workflow/formats.js'
import { perform } from '../dist/workflow/intake.js'
import { purge } from '../dist/workflow/purge.js'
import { isOldRepeat } from '../dist/workflow/redelivery.js'
import { Replay } from '../dist/workflow/replay.js'
import {
  acceptKeys,
  findAwaitedKey,
  guardKeys,
  sleepsBeyond,
} from '../dist/workflow/restore-guard.js'
import { RestoreWatch } from '../dist/workflow/restore-watch.js'
import { indexRows } from '../dist/workflow/run-index.js'
import { Run } from '../dist/workflow/run.js'
import { stopForChild } from '../dist/workflow/stop.js'

const workflow = defineWorkflow('w', {}, String)
const running = { ...newRecord('queued'), status: 'running', uid: 'u', version: 1, startedAt: 10 }

/** A turn at time 100. `sent` lists its messages, and every child has the record `child`. */
function createRun(fields, child) {
  const sent = []
  const ignore = () => {}
  const reader = { read: ({ resolve }) => resolve({ value: child }) }
  const step = {
    host: { worker: { settings: { graceMillis: 50 }, reader } },
    push: (_, { type }, { partition }) => sent.push(`${type} ${partition}`),
    kv: { put: ignore, delete: ignore },
    putIfAbsent: ignore,
    schedule: ignore,
    cancel: ignore,
  }
  return { run: new Run(workflow, 'id', { ...running, ...fields }, 100, step), sent }
}

const pending = { 'call:a#1': { child: 'w' }, 'call:b#1': { child: 'w', cancellable: false } }

test('a child is recorded as exempt only with cancellable: false', async () => {
  const code = (ctx) =>
    Promise.all([ctx.call('a', workflow), ctx.call('b', workflow, 1, { cancellable: false })])
  const { run } = createRun()
  run.start('u', {}, [])
  const replay = new Replay(defineWorkflow('parent', {}, code), 'id', 1)
  await replay.restore(run.record.tail, run.record)
  run.waitFor(replay.operations)
  assert.deepEqual(run.record.pending, {
    'call:a#1': { since: 100, child: 'w' },
    'call:b#1': { since: 100, child: 'w', cancellable: false },
  })
})

test('a cancellation or a failure cancels each child once, except an exempt one', async () => {
  for (const drain of [drainForCancellation, drainForFailure]) {
    const { run, sent } = createRun({ pending })
    const waiting = drain === drainForFailure ? false : []
    assert.deepEqual([await drain(run), await drain(run)], [waiting, waiting])
    assert.deepEqual([sent, run.isDrained()], [['cancel u:call:a#1'], false])
    assert.equal(run.pending('call:a#1').until, 150)
    run.endGrace('call:a#1')
    await drainForCancellation(run)
    assert.deepEqual([Object.keys(run.record.pending), run.isDrained()], [['call:b#1'], true])
  }
})

test('after its grace period, a child is awaited only if it has completed or compensates', async () => {
  const fields = { pending: { 'call:a#1': { child: 'w', cancelled: true } } }
  for (const [child, isTerminated, isDrained] of [
    [running, true, true],
    [{ ...running, cancelled: true }, false, true],
    [{ status: 'completed' }, true, false],
  ]) {
    const failing = createRun(fields, child)
    // Under the same lease, the termination may be uncommitted.
    for (let turn = 0; turn < 2; turn++) assert.ok(!(await drainForFailure(failing.run, 'lease')))
    assert.equal(failing.sent.includes('terminate u:call:a#1'), isTerminated)
    const { run } = createRun(fields, child)
    await drainForCancellation(run)
    assert.equal(run.isDrained(), isDrained)
  }
})

/** Replays the code, with a start and a signal at time 0. */
async function replayAfterSignal(code, fields) {
  const { run } = createRun(fields)
  run.start('u', {}, [{ at: 100, signal: 's' }], 0)
  const replay = new Replay(defineWorkflow('parent', {}, code), 'id', 1, true)
  await replay.restore(run.record.tail, run.record)
  return { run, replay }
}

test('a deadline that has not begun keeps a child from starting', async () => {
  const { run, replay } = await replayAfterSignal(async (ctx) => {
    const sleeps = Array.from({ length: 128 }, () => ctx.sleep('long', '30d'))
    const race = ctx.race([ctx.call('late', workflow), ctx.sleep('deadline', '50ms')])
    await ctx.receive('s')
    await Promise.all([race, ctx.sleep('earlier', '10ms'), ...sleeps])
  })
  run.budget.spend(0, 0, -128)
  assert.ok(run.waitFor(replay.operations))
  assert.deepEqual(Object.keys(run.record.pending).slice(128), ['sleep:earlier#1'])
})

test('a run that has terminated its children adopts no patch', async () => {
  const code = async (ctx) => {
    if (ctx.patched('new')) await ctx.sleep('new', '1d')
    await Promise.race([ctx.call('c', workflow), ctx.receive('s')])
  }
  const { replay } = await replayAfterSignal(code, { terminationLease: 'lease' })
  assert.equal(replay.patches.find('new'), undefined)
})

test('the end of a run stops its children, but a cancellation spares an exempt one', () => {
  for (const [cancelled, ending, stop, names] of [
    [true, { status: 'cancelled' }, 'cancel', 'a'],
    [false, { status: 'completed' }, 'cancel', 'ab'],
    [true, { status: 'failed' }, 'terminate', 'ab'],
    [true, { status: 'cancelled', error: { code: 'terminated' } }, 'terminate', 'ab'],
  ]) {
    const { run, sent } = createRun({ pending, cancelled })
    run.end(ending)
    assert.deepEqual(
      sent,
      [...names].map((name) => `${stop} u:call:${name}#1`),
    )
  }
})

test('a child inherits every termination, and a cancellation unless it is exempt', () => {
  for (const [fields, hint, expected] of [
    [{}, undefined, [undefined, undefined]],
    [{}, 'cancel', ['cancel', undefined]],
    [{ cancelling: true }, undefined, ['cancel', undefined]],
    [{ cancelled: true }, 'cancel', [undefined, undefined]],
    [{ uid: 'u.1' }, 'cancel', [undefined, undefined]],
    [{}, 'terminate', ['terminate', 'terminate']],
    [{ terminated: true }, undefined, ['terminate', 'terminate']],
    [{ error: { code: 'terminated' } }, undefined, ['terminate', 'terminate']],
  ]) {
    const stop = (op) => stopForChild({ ...running, pending, ...fields }, { uid: 'u', op }, [hint])
    assert.deepEqual(Object.keys(pending).map(stop), expected)
  }
})

test('during a cancellation, only the error of an exempt child reaches the code', () => {
  const { run } = createRun({ pending, cancelling: true })
  const error = { code: 'error' }
  const deliver = (op) => perform('apply_event', run, { data: { type: 'result', op, error } })
  assert.deepEqual(
    Object.keys(pending).map((op) => deliver(op).entry?.error),
    [undefined, error],
  )
})

test('keys need consent after a restore, unless the run slept through it or has consent', async () => {
  const sleeping = (until) => ({ pending: { 'sleep:s#1': { since: 10, until } } })
  for (const [fields, accepted, compensates, expected] of [
    [{}, {}, false, true],
    [{ startedAt: 50 }, {}, false, false],
    [{ checkedAt: 50 }, {}, false, false],
    [sleeping(51), {}, false, false],
    [sleeping(50), {}, false, true],
    [sleeping(51), {}, true, true],
    [{}, { found: true, version: 6 }, false, true],
    [{}, { found: true, version: 7 }, false, false],
  ]) {
    const { run } = createRun(fields)
    await guardKeys(
      run,
      { at: 50, version: 7 },
      () => accepted,
      () => compensates,
    )
    assert.deepEqual([run.needsConsent('run:f#1'), run.record.checkedAt], [expected, 100])
  }
})

test('a sleep that the record lacks must also outlast a restore', () => {
  const { run } = createRun({ pending: { s: { since: 1, until: 60 } } })
  const sleeps = (id, until) => sleepsBeyond(run, [{ id, request: { kind: 'sleep', until } }], 50)
  assert.deepEqual([sleeps('new', 51), sleeps('new', 50), sleeps('s', 9)], [true, false, true])
})

test('a function from before a restore keeps its key, and a later one waits for consent', async () => {
  const { run } = createRun({ pending: { 'run:a#1': { since: 49 }, 'run:b#1': { since: 50 } } })
  await guardKeys(run, { at: 50 }, () => ({}))
  assert.deepEqual([run.needsConsent('run:a#1'), run.needsConsent('run:b#1')], [false, true])
  run.awaitConsent('run:b#1')
  const { record } = run
  const view = () => [
    run.isReady('run:b#1'),
    run.hasConsent,
    findAwaitedKey(record, 'w')?.code,
    requiredFormat(record),
  ]
  assert.deepEqual(view(), [false, false, 'ambiguous_key', 3])
  acceptKeys(record, 100)
  assert.deepEqual(view(), [true, true, undefined, 1])
})

test('a restore is found by its recorded time or by key versions, but not in a fork', async () => {
  for (const [probe, health, expected] of [
    [{ restoredAt: new Date(5).toISOString(), restoredVersion: 7 }, {}, { at: 5, version: 7 }],
    [{ restoredAt: null, restoredVersion: 7 }, {}, null],
    [{ next: 1e15 - 1 }, {}, null],
    [{ next: 1e15 }, {}, { at: 1e12 }],
    [{ next: 0, results: [{ version: 2e15 }] }, {}, { at: 2e12 }],
    [{ next: 1e15 }, { fork: {} }, null],
  ]) {
    const watch = new RestoreWatch({ send: () => health }, workflow.resources, { interruptions: 0 })
    assert.deepEqual(await watch.read(() => probe, 0), expected)
  }
})

test('the record decides whether a message without a mark is a repeat', async () => {
  const message = { partitionId: 'p', offset: 5, createdAt: 'b', data: { type: 'signal' } }
  const isRepeat = (fields, updatedAt) =>
    isOldRepeat(createRun(fields).run, message, () => ({ found: true, updatedAt }))
  for (const [fields, expected] of [
    [{ handledThrough: ['p', 5] }, true],
    [{ handledThrough: ['p', 4] }, false],
    [{ handledThrough: ['other', 5] }, false],
    [{ startedAt: 101 }, true],
    [{ startedAt: 100 }, false],
    [{ uid: null }, false],
  ])
    assert.equal(await isRepeat(fields, 'b'), expected, JSON.stringify(fields))
  await assert.rejects(isRepeat({ uid: null }, 'c'), /unknown outcome/)
})

test('an old message without a run applies unless a rewind may have repeated it', async () => {
  for (const [rewinds, type, deliveryAttempt, applies] of [
    [{ completeSince: '4' }, 'signal', 2, true],
    [{ completeSince: '3', rewoundAt: '4' }, 'signal', 2, true],
    [{ completeSince: '3', rewoundAt: '5' }, 'start', 1, false],
    [{ rewoundAt: '6' }, 'start', 1, false],
    [{ completeSince: '5' }, 'start', 2, false],
    [undefined, 'start', 1, true],
    [undefined, 'signal', 1, false],
  ]) {
    const message = { partitionId: 'p', createdAt: '5', deliveryAttempt, data: { type } }
    const send = ({ path }) => ({ found: path.endsWith('/rewinds'), value: rewinds })
    const isRepeat = isOldRepeat(createRun({ uid: null }).run, message, send)
    if (applies) assert.equal(await isRepeat, false)
    else await assert.rejects(isRepeat, /unknown outcome/)
  }
})

test('a run has an index row for each condition that an alert reads', () => {
  const error = { code: 'error', message: 'why' }
  for (const [fields, prefixes] of [
    [{ status: 'completed' }, []],
    [{ status: 'failed', error }, ['failed']],
    [{ status: 'blocked', error }, ['open/1', 'blocked']],
    [{ status: 'queued', input: {} }, ['timed']],
    [{ parked: true }, ['open/1', 'parked']],
    [{ pending: { 'run:f#1': { failures: 0 } } }, ['open/1', 'retrying']],
  ])
    assert.deepEqual([...indexRows({ ...running, ...fields }, 0).keys()], prefixes)
})

test('a dry run fails a function only for what the broker would never accept', async () => {
  const check = (send) => findRejection(send, { ...noEffects(), pushes: ['{}'] })
  const refuse = (status, code) => () => Promise.reject(new HttpError(status, { code }))
  for (const [send, expected] of [
    [() => ({ reason: 'timer_horizon_exceeded' }), 'too_large'],
    [() => ({ reason: 'queue_full' }), undefined],
    [refuse(413, 'refused'), 'too_large'],
    [refuse(400, 'name_too_long'), 'too_large'],
    [refuse(400, 'bad_request'), 'non_retryable'],
    [refuse(403, 'scope_denied'), undefined],
  ])
    assert.equal((await check(send))?.code, expected)
  await assert.rejects(check(refuse(500, 'internal')), { status: 500 })
})

test("a workflow's retention and distinctNames reach its runs", () => {
  for (const [options, ttlSeconds, hasConsent] of [
    [{}, 604_800, false],
    [{ retention: '1h', distinctNames: true }, 3600, true],
  ]) {
    let expiry
    const step = { replaceState: (_, value) => (expiry = value) }
    const record = { ...running, status: 'completed', endedAt: 100 }
    const run = new Run(defineWorkflow('w', options, String), 'id', record, 5100, step)
    run.save()
    assert.deepEqual([expiry, run.hasConsent], [{ ttlSeconds: ttlSeconds - 5 }, hasConsent])
  }
})

test('a purge deletes 50 keys in a turn, and none that the record still needs', async () => {
  for (const [fields, truncated, deletions, turns] of [
    [{ uid: 'u', pages: 1 }, false, 0, 0],
    [{ pages: 1, remainingMs: 5 }, false, 0, 0],
    [{ pages: 50 }, false, 50, 0],
    [{ pages: 51 }, false, 50, 1],
    [{ pages: 1, values: 'old/' }, false, 1, 1],
    [{ pages: 0, values: 'old/' }, false, 1, 0],
    [{ pages: 0, values: 'old/' }, true, 1, 1],
  ]) {
    const { run, sent } = createRun()
    const deleted = new Set()
    run.step.kv.delete = (_, key) => deleted.add(key)
    const list = () => ({ results: [{ rows: [{ key: 'old/chunk' }], truncated }] })
    await purge(run, { type: 'purge', uid: 'old', ...fields }, list)
    assert.deepEqual([deleted.size, sent.length], [deletions, turns], JSON.stringify(fields))
  }
})

test("a turn's budget can be spent exactly, and a refusal spends nothing", () => {
  for (const amounts of [[50], [0, 2_500_000], [0, 0, 110]]) {
    const budget = new Budget()
    const excess = amounts.map((amount) => amount && amount + 1)
    assert.deepEqual(
      [excess, amounts, amounts].map((each) => budget.trySpend(...each)),
      [false, true, false],
    )
  }
})

test('the oldest valid start is found across pages of dead letters', async () => {
  const letters = [{ type: 'start', input: 2 }, { type: 'start', input: 1 }, { type: 'cancel' }, 5]
  const send = ({ query }) => ({ messages: [{ data: letters[query.offset] }], total: 4 })
  assert.equal((await findDeadStarts(send, 'wf.w', 'id'))[0][1].input, 1)
})
