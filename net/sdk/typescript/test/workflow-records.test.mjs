// A run's record: its formats, and its transitions with the messages, timers and keys that they stage.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defineWorkflow, NonRetryable } from 'queen-sdk'
import { noEffects } from '../dist/worker/effects.js'
import {
  addToBacklog,
  findDemand,
  isInBacklog,
  mustWait,
  readHead,
  takeFromBacklog,
} from '../dist/workflow/backlog.js'
import { drainForFailure } from '../dist/workflow/children.js'
import { restoreEarlySignals } from '../dist/workflow/earlier-run.js'
import * as formats from '../dist/workflow/formats.js'
import { FunctionBatch } from '../dist/workflow/function-batch.js'
import { FunctionPool } from '../dist/workflow/function-pool.js'
import { perform } from '../dist/workflow/intake.js'
import { Journal, loadEntries } from '../dist/workflow/journal.js'
import { epochOf, mayPredateEnd, replyKey } from '../dist/workflow/requests.js'
import { assignUid } from '../dist/workflow/restore-guard.js'
import { operationTrail } from '../dist/workflow/run-trail.js'
import { Run } from '../dist/workflow/run.js'
import { postponeRetry, startScheduled } from '../dist/workflow/schedule.js'
import { kindOf } from '../dist/workflow/turn-table.js'

const workflow = defineWorkflow('w', {}, String)
const running = {
  ...formats.newRecord('queued'),
  status: 'running',
  uid: 'u',
  version: 1,
  startedAt: 10,
}
const retryable = { status: 'failed', error: { code: 'step_failed', message: 'why' } }
const plain = (value) => JSON.parse(JSON.stringify(value))
const pendingOf = (count, operation) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`run:f#${index}`, operation]))
const expectRows = (rows, decide) => {
  for (const row of rows)
    assert.deepEqual(decide(...row.slice(0, -1)), row.at(-1), JSON.stringify(row))
}

/** A turn at time 100. `keys` holds the keys as `<last part of the namespace>/<key>`. */
function createRun(fields, stored = {}) {
  const [sent, timers, keys] = [[], {}, { ...stored }]
  const nameOf = (ns, key) => `${ns.split('.').at(-1)}/${key}`
  const put = (ns, key, value) => (keys[nameOf(ns, key)] = plain(value))
  const read = async (ns, key) => keys[nameOf(ns, key)]
  const step = {
    host: { worker: { settings: { graceMillis: 50, leaseSeconds: 30 } } },
    push: (_, message, { partition }) => sent.push(plain({ ...message, partition })),
    kv: { put, get: read, delete: (ns, key) => delete keys[nameOf(ns, key)] },
    putIfAbsent: put,
    schedule: (_, key, message, { delay }) => (timers[key] = `${message.type} ${delay}`),
    cancel: (_, key) => (timers[key] = 'cancelled'),
    replaceState: (json) => (keys.record = JSON.parse(json)),
  }
  const run = new Run(workflow, 'id', { ...running, ...fields }, 100, step)
  run.journal = new Journal()
  return { run, record: run.record, sent, timers, keys, read }
}

test('a record gets the lowest format whose workers handle it', () => {
  const child = (fields) => ({ pending: { 'call:c#1': { child: 'w', ...fields } } })
  expectRows(
    [
      [{ minFormat: 3 }, 3],
      [{ minFormat: 3, status: 'completed' }, 1],
      [{ minFormat: 3, ...retryable }, 3],
      [{ cancelPending: true }, 3],
      [{ cancelPending: true, status: 'blocked' }, 1],
      [{ pending: pendingOf(128, {}) }, 1],
      [{ pending: pendingOf(129, {}) }, 3],
      [child({ cancelled: true }), 3],
      [child({ cancelled: true, until: 5 }), 1],
      [{ ...child(), cancelling: true }, 3],
      [{ extended: true }, 2],
      [{ cancelling: true }, 2],
      [retryable, 2],
      [{ ...retryable, parent: {} }, 1],
      [{ ...retryable, noRetry: 'why' }, 1],
      [{ backlog: { ranges: [{}] } }, 2],
      [{ backlog: { ranges: [] } }, 1],
      [{ pending: { a: { task: 't' }, b: {} } }, 2],
      [{ status: 'queued', format: 2 }, 2],
      [{ format: 2 }, 1],
    ],
    (fields) => formats.requiredFormat({ ...running, ...fields }),
  )
})

test('a newer format, version or patch needs another worker', () => {
  expectRows(
    [
      [{ format: 3, version: 2 }, false],
      [{ format: 4, status: 'completed' }, true],
      [{ version: 3 }, true],
      [{ patchVersion: 3 }, true],
      [{ version: 3, status: 'cancelled' }, false],
    ],
    (fields) => Boolean(formats.needsNewerWorker({ ...running, ...fields }, 2)),
  )
})

test('early signals are restored only if they expired while the message was waiting', async () => {
  const signals = [{ at: 1, signal: 'paid' }]
  // The message was sent at 100, and its turn runs at 200.
  for (const [retainedUntil, expected] of [
    [99, []],
    [100, []],
    [101, signals],
    [200, signals],
    [201, []], // An operator has deleted the record.
  ]) {
    const { run, record } = createRun(formats.newRecord('unstarted'))
    run.clock = () => 200
    const expiresAt = new Date(retainedUntil + formats.limits.markSeconds * 1000).toISOString()
    await restoreEarlySignals(run, signals, async () => ({ found: true, expiresAt }))
    assert.deepEqual(record.tail, expected, `retained until ${retainedUntil}`)
  }
})

test('a queued record counts generations, and keeps early signals', () => {
  expectRows(
    [
      [{}, undefined, [1, undefined, undefined, []]],
      [{ at: 0 }, undefined, [2, 0, undefined, []]],
      [{ input: 'x'.repeat(32_767) }, undefined, [2, undefined, undefined, []]],
      [{}, { status: 'failed', generation: 2, tail: [1] }, [2, undefined, 3, []]],
      [{}, { status: 'unstarted', tail: [1] }, [1, undefined, undefined, [1]]],
    ],
    (start, previous) => {
      const { format, startAt, generation, tail } = formats.queuedRecord(start, previous)
      return [format, startAt, generation, tail]
    },
  )
})

test('a copy of a record has every field, and shares nothing that a turn changes', () => {
  const record = {
    ...running,
    parent: {},
    pages: 2,
    resultLease: 'l',
    cancelled: true,
    error: {},
    endedAt: 5,
    origin: 'o',
    value: 1,
    retries: 2,
    pending: { a: { since: 1 } },
    backlog: { ranges: [] },
  }
  const copy = formats.copyRecord(record)
  assert.deepEqual(copy, record)
  for (const part of [(r) => r.tail, (r) => r.pending.a, (r) => r.backlog.ranges])
    assert.notEqual(part(copy), part(record))
})

test('names, sizes and depths are accepted up to their limits', () => {
  const nest = (depth, inner = '') => '[{"a":'.repeat(depth / 2) + inner + '}]'.repeat(depth / 2)
  expectRows(
    [
      ['isId', 'é'.repeat(100), true],
      ['isId', '€'.repeat(67), false],
      ['isId', 'a\0', false],
      ['isId', 'a\ud800', false],
      ['isId', '', false],
      ['isOperationName', 'a'.repeat(100), true],
      ['isOperationName', 'a'.repeat(101), false],
      ['isSignalName', 'a|b', false],
      ['isWorkflowName', `0_-${'a'.repeat(45)}`, true],
      ['isWorkflowName', 'a'.repeat(49), false],
      ['isWorkflowName', '-a', false],
      ['isWorkflowName', 'a.b', false],
      ['isWorkflowName', 'aB', false],
      ['isTooDeep', nest(100, '"\\"[{"'), false],
      ['isTooDeep', nest(100, '[]'), true],
      ['isTooDeep', '['.repeat(101) + ']'.repeat(101), true],
      ['isTooDeep', `[${nest(98)},${nest(98)}]`, false],
    ],
    (check, value) => formats[check](value),
  )
  assert.equal(formats.isTooDeep(nest(100, '[]'), 1), false)
  assert.deepEqual(
    [formats.toStored('é', 'it', 4), formats.toStored(-0), formats.toTime(new Date(-5))],
    ['é', 0, 0],
  )
  assert.throws(() => formats.toStored('é', 'it', 3), /has 4 bytes, but the limit is 3/)
})

test('each field of a message is checked', () => {
  const parent = {
    workflow: 'w',
    id: 'i',
    uid: 'u',
    op: 'o',
    origin: 'o',
    trail: '',
    traceparent: 't',
  }
  for (const [type, fields] of Object.entries({
    start: { parent, at: 0, checkedAt: null },
    schedule: { name: 'n' },
    signal: { name: 'n', replyTo: 'k'.repeat(220) },
    continue: { uid: 'u', strayMs: 0 },
    retry: { uid: 'u', op: 'o', task: 't' },
    timer: { uid: 'u', op: 'o', remainingMs: 0 },
    result: {
      uid: 'u',
      op: 'o',
      error: { code: 'c', message: '' },
      task: 't',
      failures: 0,
      delayMs: 0,
      ms: 0,
    },
    purge: { uid: 'u', pages: 50_000, values: 'v', remainingMs: 0 },
  })) {
    assert.equal(formats.parseMessage({ type, ...fields }).type, type)
    for (const name of Object.keys(fields))
      for (const invalid of [-1, 0.5])
        assert.throws(
          () => formats.parseMessage({ type, ...fields, [name]: invalid }),
          NonRetryable,
          `${type} ${name}`,
        )
  }
  for (const name of Object.keys(parent))
    assert.throws(
      () => formats.parseMessage({ type: 'start', parent: { ...parent, [name]: 1 } }),
      NonRetryable,
      name,
    )
  assert.throws(
    () => formats.parseMessage({ type: 'purge', uid: 'u', pages: 50_001 }),
    NonRetryable,
  )
})

test('a message for another start or uid is stale, except for the resume of the parent', () => {
  expectRows(
    [
      [{ type: 'start', at: 5 }, 'start'],
      [{ type: 'start' }, 'stale'],
      [{ type: 'signal', name: 'queen:accept-keys', replyTo: 'k' }, 'consent'],
      [{ type: 'retry', uid: 'u' }, 'resume'],
      [{ type: 'retry', uid: 'u', op: 'o' }, 'event'],
      [{ type: 'retry', uid: 'p' }, 'parent_resume'],
      [{ type: 'continue', uid: 'p' }, 'stale'],
      [{ type: 'retry', uid: 'other' }, 'stale'],
    ],
    (message) => kindOf(message, { uid: 'u', parent: { uid: 'p' }, startAt: 5 }),
  )
})

test('a request may predate an end unless it has seen the epoch or came later', () => {
  const retried = { reopened: 1, retriedAt: 'b' }
  const replaced = { status: 'queued', uid: null, generation: 2 }
  expectRows(
    [
      [{}, { epoch: null }, { replayOf: {} }, false],
      [retried, { epoch: '0.1' }, {}, false],
      [retried, {}, {}, true],
      [retried, {}, { createdAt: 'c' }, false],
      [retried, {}, { createdAt: 'c', replayOf: {} }, true],
      [replaced, { replyTo: '2~k' }, {}, false],
      [replaced, { replyTo: '21~k' }, {}, true],
      [{ ...replaced, again: true }, {}, {}, false],
    ],
    (fields, data, message) =>
      mayPredateEnd({ data, createdAt: 'b', ...message }, { ...running, ...fields }),
  )
  assert.equal(epochOf({ ...running, status: 'queued', generation: 5, reopened: 2 }), '5.3')
  assert.equal(replyKey('é/', 'k'), '3/é//k')
})

test('only a scheduled start gets a uid that its repeat reproduces', () => {
  const uidOf = (id, record, checkedAt, envelope) =>
    assignUid({ id, record }, { checkedAt }, { id: 'm', queue: 'q', ...envelope })
  const origin = { origin: 'o' }
  assert.deepEqual(
    [
      uidOf('a', origin),
      uidOf('a', {}, 5),
      uidOf('a', { ...origin, again: true }, 5, { replayOf: { messageId: 'first' } }),
    ],
    ['m', 'm', 'first'],
  )
  const uids = [
    uidOf('a', origin, 5),
    uidOf('a', origin, 5, { id: 'n' }),
    uidOf('b', origin, 5),
    uidOf('a', { origin: 'p' }, 5),
    uidOf('a', origin, 5, { queue: 'r' }),
  ]
  assert.deepEqual([uids[1], new Set(uids).size, origin.checkedAt], [uids[0], 4, 5])
})

test('a repeated name or a restart counts as a return in the trail', () => {
  expectRows(
    [
      ['u', 'run:f#1', 1],
      ['u', 'run:f#11', 2],
      ['u', 'run:#1#2', 2],
      ['u.1', 'run:f#1', 2],
    ],
    (uid, op) => operationTrail(['a'], uid, op).length,
  )
})

test('a function keeps its last ten failed attempts, within 12 KiB', () => {
  for (const [length, first] of [
    [1, 2],
    [3000, 8],
  ]) {
    const { run, timers } = createRun({ pending: { 'run:f#1': { since: 7 } } })
    const error = { message: 'x'.repeat(length) }
    for (let ms = 0; ms < 12; ms++)
      run.settle('run:f#1', { error, failures: ms, delayMs: 30, ms }, 110)
    const { attempts, ...operation } = run.pending('run:f#1')
    assert.deepEqual(
      [operation, attempts[0], timers],
      [
        { since: 7, until: 140, failures: 11, error },
        { at: 110, ms: first, error },
        { 'u:run:f#1': 'retry 40ms' },
      ],
    )
    assert.deepEqual(plain(run.settle('run:f#1', { value: 1, ms: 2 }, 3)), {
      at: 3,
      op: 'run:f#1',
      value: 1,
      ms: 2,
      attempts,
    })
  }
})

test('a record that is too large loses failed attempts first, and only as many as needed', () => {
  const { run, keys } = createRun({
    pending: pendingOf(8, { attempts: ['é'.repeat(5000)], error: {} }),
  })
  run.save()
  assert.deepEqual(
    Object.values(keys.record.pending).map((each) => Object.keys(each).length),
    [1, 1, 2, 2, 2, 2, 2, 2],
  )
})

test('a task holds a permit and a watchdog, and stays in its turn after three crashes', () => {
  const { run, keys, timers } = createRun()
  const op = 'run:f#1'
  const deliver = (data) => perform('apply_event', run, { data: { op, ...data } }).next
  for (const held of [undefined, undefined, true]) {
    run.beginTask(op, 't')
    assert.deepEqual(
      [keys, timers, run.isReady(op)],
      [{ [`tasks/u:${op}`]: 't' }, { [`u:${op}`]: 'retry 30000ms' }, false],
    )
    assert.deepEqual(
      ['old', 't'].map((task) => deliver({ type: 'retry', task })),
      ['nothing', 'replay'],
    )
    assert.deepEqual(
      [keys, timers[`u:${op}`], run.isReady(op), run.pending(op).held],
      [{}, 'cancelled', true, held],
    )
  }
})

test("a task's result enters the journal unless it is discarded, or fails during a cancellation", () => {
  const op = 'run:f#1'
  expectRows(
    [
      [{ value: 1 }, true, [op, {}]],
      [{ error: {} }, false, [op, {}]],
      [{ error: {} }, true, [undefined, {}]],
      [{ discarded: 'aborted' }, false, [undefined, {}]],
      [{ discarded: 'rejected' }, false, [undefined, { held: true }]],
      [{ discarded: 'ambiguous_key' }, false, [undefined, { since: 100, key: 'awaited' }]],
    ],
    (verdict, cancelling) => {
      const { run } = createRun({ cancelling, pending: { [op]: { task: 't', reported: true } } })
      return [
        perform('apply_event', run, { data: { type: 'result', op, task: 't', ...verdict } }).entry
          ?.op,
        run.pending(op),
      ]
    },
  )
})

test('a resume ends backoffs, and requests every message that the run waits for', () => {
  const pending = {
    'run:f#1': { until: 500 },
    'sleep:due#1': { until: 100 },
    'sleep:s#1': { until: 101 },
    'call:c#1': { child: 'w' },
  }
  for (const [status, backoff] of [
    ['running', 'cancelled'],
    ['blocked', 'retry 400ms'],
  ]) {
    const { run, sent, timers } = createRun({ status, pending })
    perform('resume', run, {}, 'cancel')
    assert.deepEqual(
      sent.map(({ type, partition }) => `${type} ${partition}`),
      ['cancel id', 'timer id', 'retry u:call:c#1'],
    )
    assert.deepEqual(timers, {
      'u:run:f#1': backoff,
      'u:sleep:due#1': 'cancelled',
      'u:sleep:s#1': 'timer 1ms',
    })
  }
})

test('the retry of a blocked run backs off, and other messages do not postpone it', () => {
  const { run, record, timers } = createRun()
  expectRows(
    [
      [false, 'retry 10000ms'],
      [false, 'retry 10000ms'],
      [true, 'retry 20000ms'],
      [true, 'retry 40000ms'],
    ],
    (wasRetry) => (run.block({}, wasRetry), timers['u:retry']),
  )
  Object.assign(record, { blockedAt: 1, strayMs: 1, parked: true })
  run.waitFor({ retained: () => new Map(), active: () => [] })
  assert.deepEqual(
    [plain(record), timers],
    [running, { 'u:retry': 'cancelled', 'u:continue': 'cancelled' }],
  )
})

test('a parked run waits as long again, between 1 and 30 seconds', () => {
  expectRows(
    [
      [0, 'continue 1000ms'],
      [5000, 'continue 5000ms'],
      [40_000, 'continue 30000ms'],
    ],
    (waited) => {
      const { run, timers } = createRun()
      run.journal.count({ at: 100 - waited })
      run.park()
      return run.record.parked && timers['u:continue']
    },
  )
})

test('a restart numbers its uid, purges its pages, and resets what belongs to the journal', () => {
  const { run, record, keys, sent } = createRun({
    uid: 'u.11',
    pages: 2,
    extended: true,
    patches: [],
    patchVersion: 1,
    replied: 3,
    cancelled: true,
  })
  for (const at of [1, 2, 200]) run.journal.count({ at })
  run.restart(7, [{ at: 1, signal: 's', shouldRestart: true, mark: 'm' }], [{ at: 200 }])
  assert.deepEqual(keys, {
    'restarts/u/2': { number: 12, uid: 'u.11', omitted: 2, entries: [{ at: 200 }] },
  })
  assert.deepEqual(sent, [
    { type: 'purge', uid: 'u.11', pages: 2, values: 'u.11/', partition: 'id' },
  ])
  assert.deepEqual(plain(record), {
    ...running,
    uid: 'u.12',
    extended: true,
    tail: [
      { at: 200, start: true, value: 7, carried: 1 },
      { at: 200, signal: 's', arrivedAt: 1 },
    ],
  })
})

test("a child's parent names the origin, the restart and the trace of the call", () => {
  const { run, sent } = createRun({ uid: 'u.2', origin: 'o', trail: 'a.b' })
  run.headers = { traceparent: 't' }
  run.journal.count({ at: 1 })
  const active = [{ id: 'call:c#1', request: { kind: 'call', workflow: 'c', cancellable: true } }]
  run.waitFor({ retained: () => new Map(), active: () => active })
  assert.deepEqual(
    [sent[0].parent, run.record.hasChildren],
    [
      {
        workflow: 'w',
        id: 'id',
        uid: 'u.2',
        op: 'call:c#1',
        origin: 'o.2',
        trail: 'a.b',
        traceparent: 't',
      },
      true,
    ],
  )
})

test('a stop after the end prevents a retry, and a termination is kept for the children', () => {
  expectRows(
    [
      ['record_cancel', retryable, ['save', 'it was cancelled after it failed', {}]],
      ['record_cancel', { ...retryable, cancelled: true }, ['nothing', undefined, {}]],
      ['record_terminate', retryable, ['save', 'it was terminated after it failed', {}]],
      ['record_terminate', { status: 'completed' }, ['nothing', undefined, {}]],
      [
        'record_terminate',
        { status: 'completed', uid: 'u.2', hasChildren: true },
        ['save', undefined, { 'seen/terminated/u': true }],
      ],
    ],
    (action, fields) => {
      const { run, record, keys } = createRun(fields)
      return [perform(action, run, {}).next, record.noRetry, keys]
    },
  )
})

test('a signal waits if it would overtake others, or if the journal holds too many', () => {
  const backlog = (name) => ({ backlog: { ranges: [{ name }] } })
  expectRows(
    [
      [{}, 'other', 99, true, false],
      [{}, 'other', 100, true, true],
      [{}, 'a', 100, true, false],
      [{}, 'a', 100, false, true],
      [backlog('b'), 'a', 0, true, true],
      [backlog('c'), 'a', 0, true, false],
      [backlog('c'), 'other', 0, true, true],
      [{ cancelling: true }, 'a', 0, true, true],
      [{ cancelled: true }, 'a', 0, true, false],
      [{ cancelled: true }, 'other', 0, true, true],
    ],
    (fields, name, count, isRunning) =>
      mustWait(
        createRun(fields).run,
        name,
        { signals: { awaited: new Set('ab'), unconsumed: Array(count).fill(0) } },
        isRunning,
      ),
  )
})

test('the backlog yields signals by arrival, marks the early ones, and leaves no key', async () => {
  const { run, record, keys, read } = createRun({ uid: 'u.1' })
  for (const [at, signal, replyTo] of [
    [0, 'a', 'ended'],
    [1, 'b', 'open'],
    [2, 'a'],
    [3, 'b'],
  ])
    addToBacklog(run, { at, signal, replyTo, value: at })
  record.backlog.endedBelow = 1
  assert.deepEqual(
    [await isInBacklog(run, 'open', read), await isInBacklog(run, 'other', read)],
    [true, false],
  )
  const taken = []
  for (const signals of [
    { awaited: new Set(), pollable: new Set('b') },
    { awaited: new Set('ab'), pollable: new Set() },
  ])
    for (let demand; (demand = findDemand(run, { signals }));)
      taken.push(await takeFromBacklog(run, await readHead(run, demand, read), read))
  assert.deepEqual(plain(taken), [
    { at: 1, signal: 'b', replyTo: 'open', value: 1, early: 1 },
    { at: 3, signal: 'b', value: 3, early: 3 },
    null,
    { at: 1, signal: 'queen:in-order', value: 1 },
    { at: 2, signal: 'a', value: 2 },
    { at: 3, signal: 'queen:in-order', value: 3 },
  ])
  assert.deepEqual([keys, record.extended], [{ 'replies/2/id/ended': { ended: true } }, true])
})

test('the backlog holds 50 names, and fewer than 100,000 signals', () => {
  const { run } = createRun()
  for (let name = 0; name < 50; name++) addToBacklog(run, { signal: `${name}` })
  assert.throws(() => addToBacklog(run, { signal: 'more' }), NonRetryable)
  const full = createRun({
    backlog: { arrivals: 0, ranges: [{ name: 'a', first: 5, end: 100_004 }] },
  })
  addToBacklog(full.run, { signal: 'a' })
  assert.throws(() => addToBacklog(full.run, { signal: 'a' }), NonRetryable)
})

test('a journal loads in order across batches of pages', async () => {
  const load = (read) =>
    loadEntries(read, workflow.resources, { uid: 'u', pages: 131, tail: ['u/131'] }, 1)
  assert.deepEqual(
    await load((_, key) => [key]),
    Array.from({ length: 131 }, (_, page) => `u/${page + 1}`),
  )
  await assert.rejects(
    load(() => undefined),
    { code: 'JOURNAL_MISSING' },
  )
})

test('what a restart has carried over does not call for the next one', () => {
  const journal = new Journal()
  const entries = [
    { start: true, carried: 1 },
    { stored: { bytes: 300_000 } },
    {},
    { stored: { bytes: 300_000 } },
    {},
  ]
  for (const entry of entries) journal.append(entry)
  assert.equal(
    entries.findIndex(({ shouldRestart }) => shouldRestart),
    3,
  )
})

test('a schedule counts its skips while its previous or a retried run is open', async () => {
  const due = '1970-01-01T00:00:00.005Z'
  const skips = { at: 1, count: 2, run: 'previous' }
  const retried = { 'index/retried/s': 'old', 'w/old': running }
  for (const [stored, overlap, expected] of [
    [{ 'w/previous': running }, false, { ...skips, count: 3 }],
    [
      { 'w/previous': running, 'index/skipped/s': { ...skips, run: 'older' } },
      false,
      { at: 5, count: 1, run: 'previous' },
    ],
    [retried, false, { at: 1, count: 3, run: 'old', latest: 'previous' }],
    [{ ...retried, 'w/previous': running }, true],
    [{ 'w/previous': { status: 'failed' } }, false],
  ]) {
    const { run, keys, sent, read } = createRun(
      {},
      { 'schedules/s': 'previous', 'index/skipped/s': skips, ...stored },
    )
    const message = {
      transactionId: 'other',
      replayOf: { transactionId: 's@1970-01-01T00:00:00.005000Z' },
    }
    await startScheduled(run, message, { name: 's', input: 1, overlap }, read)
    assert.deepEqual([keys['index/skipped/s'], sent.length], [expected, expected ? 0 : 1])
    if (expected) continue
    assert.deepEqual(sent, [{ type: 'start', input: 1, checkedAt: 5, partition: `s@${due}` }])
    const { format, schedule } = keys[`w/s@${due}`]
    assert.deepEqual(
      [format, schedule, keys['schedules/s'], keys['index/retried/s']],
      [2, overlap ? undefined : 's', `s@${due}`, undefined],
    )
  }
})

test('the retry of a scheduled run waits for its rival, unless it is cancelled', async () => {
  for (const [stored, cancelling, rival, holder] of [
    [{}, false, undefined, 'id'],
    [{ 'w/latest': running }, false, 'latest', 'id'],
    [{ 'w/latest': running }, true, undefined, 'id'],
    [{ 'w/latest': { ...running, status: 'queued' } }, false, undefined, 'id'],
    [{ 'index/retried/s': 'old', 'w/old': running }, false, 'old', 'old'],
    [{ 'index/retried/s': 'id', 'w/id': running }, false, undefined, 'id'],
  ]) {
    const { run, keys, timers, read } = createRun(
      { schedule: 's', cancelling },
      { 'schedules/s': 'latest', ...stored },
    )
    assert.deepEqual(
      [await postponeRetry(run, read), keys['index/retried/s'], timers['start:id']],
      [rival, holder, rival ? 'retry 10000ms' : 'cancelled'],
    )
  }
})

test('index rows follow the version, the error and the backoff of a run', () => {
  const error = { code: 'error', message: 'why', op: 'o' }
  const blocked = { status: 'blocked', error }
  const retrying = (until) => ({
    pending: { a: {}, b: { since: 3, failures: 0, until, error: { ...error, stack: 's' } } },
  })
  for (const [before, changes, expected] of [
    [{}, { version: 2 }, { 'index/open/2/id': { startedAt: 10 } }],
    [{}, { parked: true }, { 'index/parked/id': { at: 100 } }],
    [blocked, {}, {}],
    [
      blocked,
      { error: { message: 'new' } },
      { 'index/blocked/id': { at: 100, error: { message: 'new' } } },
    ],
    [retrying(1), {}, {}],
    [retrying(1), retrying(2), { 'index/retrying/id': { at: 3, error } }],
  ]) {
    const { run, record, keys } = createRun(before)
    Object.assign(record, changes)
    run.save()
    assert.deepEqual(keys, { ...expected, record: keys.record })
  }
})

test('the children that do not fit a turn are cancelled in the next one', async () => {
  const { run, sent, keys } = createRun({ pending: pendingOf(51, { child: 'w' }) })
  await drainForFailure(run)
  assert.deepEqual(
    [sent.length, sent.at(-1).type, Object.values(keys)],
    [51, 'continue', Array(50).fill('cancel')],
  )
})

test('a turn settles its functions, except those that are discarded or have read an outdated key', () => {
  const { run } = createRun()
  const absorbed = []
  run.step.absorb = ({ keys }) => absorbed.push(...keys.keys())
  run.step.host.adopt = (key) => key !== 'outdated'
  const attempt = (op, verdict, reads = []) => ({
    op,
    reads: new Map(reads.map((key) => [key, {}])),
    result: { verdict, effects: { ...noEffects(), keys: new Map([[op, { op: 'delete' }]]) } },
  })
  const entries = new FunctionBatch({}, run).stage([
    attempt('a', { discarded: 'ambiguous_key' }),
    attempt('b', {}, ['current', 'outdated']),
    attempt('c', {}, ['current']),
    attempt('d', { value: 'x'.repeat(5000) }),
  ])
  assert.deepEqual(
    [entries.map(({ op }) => op), absorbed, run.pending('a').key, run.budget.kv],
    [['c', 'd'], ['c', 'd'], 'awaited', 47],
  )
})

/** Starts a function that never returns for each row, and returns the turn's decisions. */
function startTurn(t, rows, functions) {
  const ready = rows.map(({ timeoutMillis = 300_000, until }, op) => [
    String(op),
    {
      fn: () => started.push(op) && new Promise(() => {}),
      policy: { timeoutMillis },
      deadline: until && { until },
    },
  ])
  const { run } = createRun({ pending: { ...rows } })
  const [started, timers, turn] = [[], [], {}]
  const { host } = run.step
  run.step.nest = () => ({ host: { worker: { timeouts: new Set() } } })
  run.now = () => 100
  host.worker.timeouts = { add: (timer) => timers.push(timer) }
  host.extendTimeout = (millis) => (turn.extension = millis)
  const pool = new FunctionPool(1, functions)
  void new FunctionBatch({ pool }, run, {}, { startAttempt() {} }).start(ready, Infinity)
  const setTimer = t.mock.method(globalThis, 'setTimeout', (_, millis) => (turn.wait = millis))
  for (const timer of timers) timer.startTimer()
  setTimer.mock.restore()
  return { started, ...turn }
}

test('a turn starts 40 functions, or 16 held ones and no others, within the capacity', (t) => {
  const many = (fields) => Array(50).fill(fields)
  expectRows(
    [
      [many({}), 45, 40],
      [many({}), 3, 3],
      [many({ held: true }), 45, 16],
      [many({ held: true }), 3, 3],
    ],
    (rows, functions) => startTurn(t, rows, functions).started.length,
  )
  assert.deepEqual(startTurn(t, [{}, { held: true }, {}]).started, [1])
})

test('a turn allows for the longest timeout of its held functions, and waits until their first deadline', (t) => {
  const held = (timeoutMillis, until) => ({ held: true, timeoutMillis, until })
  expectRows(
    [
      [[{ timeoutMillis: 900_000 }], undefined, [undefined, 200]],
      [[held(1000), held(400_000), { timeoutMillis: 900_000 }], undefined, [100_000, undefined]],
      [[held(1000, 9100), held(8000, 5100), held(2000)], undefined, [0, 5000]],
      [[held(1000, 101)], undefined, [0, 200]],
      [[held(1000, 1100)], undefined, [0, undefined]],
      // Without tasks, every function is held, even beyond its deadline.
      [[{ timeoutMillis: 400_000, until: 5100 }], 0, [100_000, undefined]],
    ],
    (rows, functions) => {
      const { extension, wait } = startTurn(t, rows, functions)
      return [extension, wait]
    },
  )
})
