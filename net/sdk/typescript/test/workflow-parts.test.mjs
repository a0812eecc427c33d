// The parts that the turns of a workflow's worker share, with scripted responses.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defineWorkflow, HttpError } from 'queen-sdk'
import { keyId, noEffects } from '../dist/worker/effects.js'
import { admit } from '../dist/workflow/admission.js'
import { BrokerClock } from '../dist/workflow/broker-clock.js'
import { findRejection } from '../dist/workflow/dry-run.js'
import { toDetailedError } from '../dist/workflow/errors.js'
import { FunctionPool } from '../dist/workflow/function-pool.js'
import { HintWatcher } from '../dist/workflow/hints.js'
import { Patches } from '../dist/workflow/patches.js'
import { encodeRewrite, readForRewrite } from '../dist/workflow/record-rewrite.js'
import { ReplayCache } from '../dist/workflow/replay-cache.js'
import { Replay } from '../dist/workflow/replay.js'
import { Reporter } from '../dist/workflow/reporter.js'
import { awaitReply, Requests } from '../dist/workflow/requests.js'
import { RestoreWatch } from '../dist/workflow/restore-watch.js'
import { RunInputs } from '../dist/workflow/run-inputs.js'
import { pinDefaults, reportChanges, restoreInputForm } from '../dist/workflow/schemas.js'
import { exceededBudget, SharedEffects } from '../dist/workflow/shared-effects.js'
import { StartWindow } from '../dist/workflow/start-window.js'
import { despiteOutage } from '../dist/workflow/starter.js'
import { readInheritedStop, StopReader } from '../dist/workflow/stop-reader.js'
import { Task } from '../dist/workflow/task.js'
import { loadValue, ValueWriter } from '../dist/workflow/values.js'

const { resources } = defineWorkflow('w', {}, String)
const range = (length) => [...Array(length).keys()]
const writing = (writes) => ({ ...noEffects(), keys: new Map(Object.entries(writes)) })

async function replay(code, entries = []) {
  const result = new Replay(defineWorkflow('w', {}, code), 'id', 1)
  await result.restore(
    [{ start: true }, ...entries].map((entry, at) => ({ at, ...entry })),
    { pending: {} },
  )
  return result
}

test('behind 128 operations, only the earliest timer and 8 KiB of each other kind begin', () => {
  const create = (kind, untils) =>
    untils.map((until, index) => ({ id: `${kind}${index}`.padEnd(28), request: { kind, until } }))
  const [sleeps, late] = [
    create('sleep', Array(128).fill(50)),
    create('receive', [60, 30, 20, 20, 40, undefined]),
  ]
  const [runs, calls] = ['run', 'call'].map((kind) => create(kind, Array(129).fill()))
  assert.deepEqual(admit([...sleeps, ...late, ...runs, ...calls]), [
    ...sleeps,
    ...runs.slice(0, 64),
    ...calls.slice(0, 64),
    late[2],
  ])
  assert.deepEqual(admit([...sleeps, late[0]]), sleeps)
  assert.deepEqual(admit(runs), runs.slice(0, 128))
})

test("the broker's time is sampled every 10 seconds, and a manual clock in every turn", async (t) => {
  let time
  t.mock.method(performance, 'now', () => time)
  const send = () => ((time += 4), { success: true, newExpiresAt: new Date(35_000).toISOString() })
  for (const [kind, expected] of [
    ['real', [14_995, true, 100]],
    ['manual', [5000, false, -Infinity]],
  ]) {
    time = 100
    const clock = new BrokerClock({ send: () => ({ clock: kind }) })
    const now = await clock.read(send, 'lease', 30)
    time = 10_099
    assert.deepEqual([now(), clock.recent === now, clock.toLocal(5000)], expected)
    time++
    assert.deepEqual(
      [clock.recent, await clock.read(() => ({ success: false }), 'lease', 30)],
      [undefined, undefined],
    )
  }
})

test('the hint watch is current only after a complete response, and forgets hints at a reset', async () => {
  const [seen, cursors] = [[], []]
  const watcher = new HintWatcher('ns', (id, hint) => seen.push(`${hint} ${id}`))
  for (const [response, expected] of [
    [{ next: 0, rows: [] }, 'abc'],
    [
      {
        next: 1,
        rows: [
          { key: 'a', value: 'cancel' },
          { key: 'b', value: 'terminate' },
        ],
      },
      'ab',
    ],
    [{ next: 2, rows: Array(1000).fill({ key: 'a' }) }, 'abc'],
    [{ next: 3, rows: [] }, 'b'],
    [{ next: 4, rows: [{ key: 'c', value: 'cancel' }], reset: true }, 'c'],
  ]) {
    await watcher.prepare({ send: ({ body }) => (cursors.push(body.after), response) })
    assert.equal([...'abc'].filter((id) => watcher.mayHave(id)).join(''), expected)
  }
  await assert.rejects(
    watcher.prepare({ send: ({ onRetry }) => Promise.reject(new Error(onRetry())) }),
  )
  assert.deepEqual(
    [seen, cursors, watcher.interruptions, watcher.mayHave('a')],
    [['cancel a', 'terminate b', 'cancel c'], [0, 0, 1, 2, 3], 2, true],
  )
})

test('the pool bounds functions and runs, and wakes a parked run when a task ends', async () => {
  const [events, pushed] = [[], []]
  const [first, second] = ['f', 'g'].map((op) => ({
    op,
    abort: (reason) => events.push(`${op} ${reason}`),
    onHint: (hint) => events.push(`${op} ${hint}`),
  }))
  const pool = new FunctionPool(1, undefined, {
    send: async ({ body }) => pushed.push(...body.items),
  })
  for (const attempt of [first, second]) pool.add('a', [attempt])
  assert.deepEqual([pool.capacity('a'), pool.capacity('b'), pool.mustPark('b')], [14, 0, false])
  pool.onHint('a', 'cancel')
  const { promise: task, resolve: endTask } = Promise.withResolvers()
  pool.detach('a', second, task)
  pool.parked.add({ id: 'b', uid: 'u', resources, headers: { h: 1 } }, 'trace')
  for (const attempt of [first, first, second]) pool.release('a', attempt)
  assert.deepEqual(
    [pool.capacity('a'), pool.mustPark('b'), pushed, pool.busyWith()],
    [15, true, [], ['g of run "a"', 'runs that wait for capacity']],
  )
  second.result = {}
  endTask()
  await pool.drained()
  assert.deepEqual([pool.capacity('b'), events], [16, ['f cancel', 'g cancel', 'f lease_lost']])
  assert.deepEqual(pushed, [
    {
      queue: 'wf.w',
      partition: 'b',
      traceId: 'trace',
      headers: { h: 1 },
      payload: { type: 'continue', uid: 'u' },
    },
  ])
  for (const [functions, expected] of [
    [3, [2, true]],
    [0, [0, false]],
  ]) {
    const other = new FunctionPool(1, functions)
    other.add('a', [first])
    assert.deepEqual([other.capacity('b'), other.allowsTasks], expected)
  }
})

test('the replay cache takes the latest unused replay, and evicts spares first', () => {
  const closed = []
  const suspend = (name, op, bytes = 0) => ({
    name,
    journal: { length: 0, bytes },
    replay: {
      close: () => closed.push(name),
      operations: { open: new Map([[op, { request: { kind: 'run', hasExecuted: true } }]]) },
    },
  })
  const cache = new ReplayCache(4 * (32 << 10))
  cache.keep('other', suspend('other'))
  for (const name of 'abc') {
    cache.keep('u', suspend(name, 'f'))
    assert.equal(cache.takeUnused('u', 'f'), undefined)
  }
  assert.deepEqual(
    [cache.executions('u', 'f'), cache.takeUnused('u', 'g').name, closed],
    [3, 'c', []],
  )
  cache.keep('u', suspend('large', 'f', 64 << 10))
  assert.deepEqual([cache.executions('u', 'f'), closed], [1, ['a', 'b']])
})

test("a function's effects are limited in operations, timers, bytes and depth", () => {
  const increments = writing(Object.fromEntries(range(40).map((key) => [key, { op: 'incr' }])))
  const timers = (count, json) => ({ timers: new Map(range(count).map((key) => [key, { json }])) })
  const put = (json) => writing({ k: { op: 'put', json } })
  const [half, deep] = ['é'.repeat(1 << 19), '['.repeat(101)]
  for (const [effects, reads, expected] of [
    [increments, [], /^none/],
    [increments, ['0'], /41 KV/],
    [{ ...increments, guards: [{}] }, [], /41 KV/],
    [timers(100), [], /^none/],
    [timers(101), [], /101 timers/],
    [{ ...put(half), pushes: [half], ...timers(1, '1') }, [], /2097153 bytes/],
    [put(deep), [], /nested/],
    [timers(1, deep), [], /nested/],
    [{ pushes: [deep] }, [], /^none/],
    [{ pushes: ['1', `[${deep}`] }, [], /nested/],
  ])
    assert.match(exceededBudget({ ...noEffects(), ...effects }, new Set(reads)) ?? 'none', expected)
})

test('functions share a transaction unless one has missed a write of another', () => {
  const shared = new SharedEffects()
  const [put, incr] = [
    { op: 'put', json: '12' },
    { op: 'incr', delta: 1 },
  ]
  assert.deepEqual(
    [{ put }, { incr, read: undefined }, { put }].map((writes) =>
      shared.add(writing(writes), new Set(), 3),
    ),
    [true, true, false],
  )
  assert.deepEqual(shared.usage, { kv: 3, bytes: 2 })
  for (const [key, write, isRead, expected] of [
    ['put', put, false, false],
    ['put', incr, false, true],
    ['incr', incr, false, false],
    ['incr', undefined, true, true],
    ['read', put, true, false],
  ])
    assert.equal(
      shared.conflictsWith(writing({ [key]: write }), new Set(isRead ? [key] : [])),
      expected,
    )
})

test('a dry run sends every write without its conditions', async () => {
  const expiry = { ttlSeconds: 5 }
  const keys = new Map(
    [
      ['a', { op: 'put', json: '1', expiry }],
      ['b', { op: 'incr', delta: 2, expiry }],
      ['c', { op: 'delete' }],
      ['d'],
    ].map(([key, write]) => [keyId('n', key), write]),
  )
  const timers = new Map([['t', { op: 'ensure', queue: 'q', timerKey: 't', json: '1' }]])
  let request
  await findRejection((sent) => (request = sent), { pushes: ['1', '2'], keys, timers })
  const body = JSON.parse(request.body)
  assert.deepEqual(
    [request.query, body.operations, body.timers[0].op],
    [{ explain: 'true' }, [{ type: 'push', items: [1, 2] }], 'ensure'],
  )
  assert.deepEqual(body.kv, [
    { op: 'put', ns: 'n', key: 'a', ...expiry, value: 1 },
    { op: 'incr', ns: 'n', key: 'b', ...expiry, delta: 2 },
    { op: 'delete', ns: 'n', key: 'c' },
  ])
})

test('a rewrite keeps the text of every number, string and member in the tail', async () => {
  const tail = String.raw`[{"20":10.50,"13":-1E+30,"a\"5":"7\\","b":["12",2.0e-3,"x1"]}]`
  const text = `{"found":true,"value":{"pages":2,"tail":${tail}}}`
  const { value } = await readForRewrite(
    { send: ({ onText }) => (onText(text), JSON.parse(text)) },
    'n',
    'k',
  )
  assert.equal(value.pages, 2)
  assert.equal(
    encodeRewrite('n', 'k', value, { expect: 1 }),
    `{"op":"put","ns":"n","key":"k","value":{"pages":2,"tail":${tail}},"expect":1}`,
  )
})

test('a large value is written in several requests, and read back whole', async () => {
  const [writer, chunks, sizes] = [new ValueWriter('ns'), {}, []]
  const value = '€'.repeat(48 * 15_360)
  const holder = writer.store('u', { value })
  await writer.flush(({ body: { operations } }) => {
    sizes.push(operations.length)
    for (const operation of operations) chunks[operation.key] = operation.forever && operation.value
  })
  assert.deepEqual(
    [sizes, writer.isEmpty, holder.value, holder.stored.bytes],
    [[48, 1], true, undefined, 2_211_842],
  )
  assert.ok((await loadValue((_, key) => chunks[key], resources, 'u', holder)) === value)
  await assert.rejects(
    loadValue(() => undefined, resources, 'u', holder),
    { code: 'JOURNAL_MISSING' },
  )
})

test('the digest of the inputs covers each signal, in whatever order it is asked for', () => {
  const signals = [
    { signal: 'a', value: 1 },
    { signal: 'b', value: 2 },
  ]
  const stepwise = new RunInputs(1, signals)
  const digests = [1, 0, 2].map((count) => stepwise.digest(count))
  assert.deepEqual(
    digests,
    [1, 0, 2].map((count) => new RunInputs(1, signals).digest(count)),
  )
  const variants = [
    [2, signals],
    [1, [{ signal: 'c', value: 1 }, signals[1]]],
    [1, [signals[0], { signal: 'b', value: 3 }]],
  ]
  assert.equal(
    new Set([...digests, ...variants.map((each) => new RunInputs(...each).digest(2))]).size,
    6,
  )
})

test('a stored error has its subclass, a numeric code, six frames and no unpaired surrogate', () => {
  class Declined extends Error {}
  const frames = range(8).map((line) => `at f (app.js:${line}:1)`)
  const error = Object.assign(new Declined('\ud800a\ud800'), { code: 0 })
  error.stack = [`Error: ${error.message}`, ...frames].join('\n    ')
  const { message, ...details } = toDetailedError('error', error)
  assert.match(message, /\ufffda\ufffd/)
  assert.deepEqual(details, {
    code: 'error',
    name: 'Declined',
    errorCode: '0',
    stack: frames.slice(0, 6).join('\n'),
  })
})

test('a stop is inherited from 32 ancestors, and a termination outlasts the record', async () => {
  const call = (id) => ({ workflow: 'w', id: `${id}`, uid: 'u', op: 'c' })
  const chain = range(33).map((id) => [
    keyId('wf.w', `${id}`),
    { status: 'running', uid: 'u', pending: { c: {} }, parent: call(id + 1) },
  ])
  for (const [ns, key, value, expected] of [
    ['cancel', '31', 'cancel', 'cancel'],
    ['cancel', '32', 'cancel', undefined],
    ['seen', 'terminated/u', true, 'terminate'],
  ]) {
    const keys = new Map([...(ns === 'seen' ? [] : chain), [keyId(`wf.w.${ns}`, key), value]])
    assert.equal(await readInheritedStop((id) => ({ value: keys.get(id) }), call(0)), expected)
  }
  const refuse = (status) =>
    readInheritedStop(() => Promise.reject(new HttpError(status, { code: 'refused' })), call(0))
  assert.equal(await refuse(403), undefined)
  await assert.rejects(refuse(500), { status: 500 })
})

test('a start is not repeated if it is refused, invalid or out of time', async () => {
  for (const [status, code, timeoutMillis] of [
    [429, 'limited', 1e6],
    [503, 'queue_full', 1e6],
    [400, 'bad_request', 1e6],
    [503, 'no_leader', 0],
  ]) {
    const errors = [new HttpError(status, { code })]
    await assert.rejects(
      despiteOutage(() => errors.length > 0 && Promise.reject(errors.pop()), timeoutMillis),
      { status },
    )
  }
})

test('a request without a reply fails as a retry of its run requires', async () => {
  const failed = { status: 'failed', error: { code: 'step_failed' } }
  for (const [record, code] of [
    [{ status: 'completed' }, 'RUN_ENDED'],
    [failed, 'RUN_FAILED'],
    [{ ...failed, minFormat: 3, heldRequests: ['other', 'k'] }, 'RUN_FAILED'],
    [{ ...failed, minFormat: 3, heldRequests: [] }, 'RUN_ENDED'],
  ]) {
    async function send({ body }) {
      const [{ keys }] = JSON.parse(body).operations
      return {
        results: [
          keys[0] === 'id'
            ? { rows: [{ key: 'id', version: 1, value: record }], missing: [] }
            : { rows: [], missing: keys },
        ],
      }
    }
    await assert.rejects(awaitReply({ send }, resources, 'id', 'k', 600_000), { code })
  }
})

test('each option of an operation reaches its request', async () => {
  const { operations } = await replay((ctx) => {
    const options = {
      attempts: 2,
      backoff: { initial: '2s', max: '3s' },
      timeout: '4s',
      cancellable: false,
    }
    void ctx.map('f', 'abc', String, { ...options, concurrency: 2 })
    void ctx.sleep('past', '-5s')
    void ctx.sleepUntil('date', new Date(7), { cancellable: false })
    void ctx.receive(['a', 'b'], { timeout: '5s', cancellable: false })
    return ctx.race([
      ctx.run('f', String),
      ctx.sleep('s', '9s'),
      ctx.sleep('s', '8s'),
      ctx.sleep('s', '10s'),
    ])
  })
  const requests = Object.fromEntries(
    [...operations.open].map(([id, { request }]) => [id, request]),
  )
  assert.deepEqual(
    Object.entries(requests)
      .slice(0, 6)
      .map(([id, { until, deadline, cancellable }]) => [id, until ?? deadline?.until, cancellable]),
    [
      ['run:f#1', undefined, false],
      ['run:f#2', undefined, false],
      ['sleep:past#1', 0, true],
      ['sleep:date#1', 7, false],
      ['receive:a|b#1', 5000, false],
      ['run:f#4', 8000, true],
    ],
  )
  assert.deepEqual(
    [requests['run:f#2'].policy, requests['run:f#4'].policy],
    [
      { attempts: 2, initialMillis: 2000, maxMillis: 3000, timeoutMillis: 4000 },
      { attempts: 20, initialMillis: 1000, maxMillis: 300_000, timeoutMillis: 300_000 },
    ],
  )
})

test('a run cannot be retried if its code went on, replied, or had an open child', async () => {
  const child = defineWorkflow('c', {}, String)
  const fail = (ctx) => ctx.run('f', String)
  for (const [code, expected] of [
    [(ctx, request) => (request.reply(), fail(ctx)), /^none/],
    [(ctx) => fail(ctx).finally(() => ctx.sleep('s', '1s')), /went on/],
    [(ctx, request) => fail(ctx).finally(() => request.reject('no')), /answered a request/],
    [(ctx) => Promise.all([ctx.call('c', child), ctx.sleep('s', '1s'), fail(ctx)]), /open child/],
  ]) {
    const result = await replay(
      async (ctx) => code(ctx, await ctx.receive('s')),
      [
        { signal: 's', replyTo: 'k' },
        { op: 'run:f#1', error: { code: 'error' } },
      ],
    )
    assert.match(result.retryObstacle('run:f#1') ?? 'none', expected)
  }
})

test('a retry renews the deadline of its function, and drops only the failures since retryFrom', async () => {
  async function code(ctx) {
    await ctx.run('caught', String).catch(String)
    await ctx.race([ctx.run('f', String), ctx.sleep('s', '5s')])
  }
  const error = { code: 'error' }
  const { operations } = await replay(code, [
    { op: 'run:caught#1', error },
    { op: 'run:f#1', error },
    { retry: ['run:f#1'], retryFrom: 2 },
  ])
  const timer = operations.open.get('sleep:s#1')
  assert.deepEqual(
    [[...operations.open.keys()], timer.request.until, timer.extendedUntil],
    [['run:f#1', 'sleep:s#1'], 5003, 5003],
  )
})

test('a cancelled map reports late successes, but no failures', async () => {
  const code = (ctx) =>
    ctx.map('m', 'abcd', String, { concurrency: 2 }).catch(({ completed }) => [...completed])
  const { outcome } = await replay(code, [
    { op: 'run:m#1', error: {} },
    { op: 'run:m#3', value: 0 },
    { op: 'run:m#4', value: 4, late: true },
    { cancel: true, spares: true },
  ])
  assert.deepEqual(outcome.value, [
    [2, 0],
    [3, 4],
  ])
})

test('code may act on a cancellation if it requests an operation, asks for the time or restarts', async () => {
  for (const [react, expected] of [
    [() => null, false],
    [(ctx) => ctx.run('undo', String), true],
    [(ctx) => ctx.now(), true],
    [(ctx) => ctx.patched('p'), true],
    [(ctx) => ctx.restart(), true],
    [() => assert.fail(), true],
  ]) {
    const result = await replay((ctx) => ctx.sleep('s', '1d').catch(() => react(ctx)))
    assert.equal(await result.mayActOn({ at: 1, cancel: true, spares: true }), expected, `${react}`)
  }
})

test('a patch applies from its position and call on, and a run has at most 50', async () => {
  const patches = new Patches()
  patches.adopted = [
    ['uniform', 2],
    ['loop', 2, 2],
  ]
  for (const [name, expected] of [
    ['uniform', [false, true, true, true, true]],
    ['loop', [false, false, false, true, true]],
  ])
    assert.deepEqual(
      [1, 2, 2, 2, 3].map((position) => patches.appliesHere(name, position, false)),
      expected,
    )
  const full = await replay(async (ctx) =>
    [...range(50), 0, 50].map((name) => ctx.setProgress([name, ctx.patched(`${name}`)])),
  )
  assert.deepEqual(full.progress, [0, true])
  assert.match(full.outcome.error.message, /at most 50 patches/)
})

test('a turn examines only new replies, unless the previous turn was rolled back', () => {
  const [requests, record] = [new Requests(), { uid: 'u' }]
  const [a, b] = [
    ['a', {}, 1],
    ['b', {}, 9],
  ]
  requests.replies.push(a)
  requests.markStored(record, [])
  const committed = { ...record }
  requests.replies.splice(0, 1, null, b) // Examining the first one would throw.
  assert.deepEqual(requests.findUnstored(record), [b])
  requests.markStored(record, [])
  assert.deepEqual([record.repliedTo.bits, requests.findUnstored(record)], ['AgI=', []])
  requests.replies[0] = a
  assert.deepEqual(requests.findUnstored(committed), [b])
})

test('a request is answered once, and is in progress until its reply is stored', () => {
  const requests = new Requests(() => {})
  const entries = ['a', 'b', 'c', 'd', undefined].map((replyTo, at) => ({ replyTo, at }))
  const signals = entries.map((entry) => requests.toSignal(entry, 0, entry.at + 10))
  for (const index of [0, 1, 0, 4]) signals[index].reply(index)
  assert.deepEqual(
    [...'abce'].map((key) => requests.isInProgress(key, { uid: 'u', replied: 1 })),
    [false, true, true, false],
  )
  assert.deepEqual(requests.positionsOf([{ replyTo: 'c', at: 9 }, { ...entries[3] }]), [13])
  requests.abandonExcept([entries[3]])
  assert.deepEqual(requests.replies, [
    ['a', { value: 0 }, 10],
    ['b', { value: 1 }, 11],
    ['c', { ended: true, received: true }, 12],
  ])
  assert.throws(() => signals[3].reply('x'.repeat(32_767)), /limit is 32768/)
})

test('a warning lists at most 128 operations, and none is written for an empty list', () => {
  const lines = []
  const reporter = new Reporter({ write: (_, line) => lines.push(line) }, 'w', 'id')
  for (const count of [0, 128, 129]) {
    reporter.reportUnfinished(range(count))
    reporter.reportUnprotected(range(count))
  }
  assert.deepEqual(
    lines.map((line) => / 127 (\w+)/.exec(line)[1]),
    ['without', 'will', 'and', 'and'],
  )
})

test('the last restore is read again after 700 ms or an interruption, and is bounded by a clock that is ahead', async (t) => {
  let [time, reads] = [0, 0]
  t.mock.method(performance, 'now', () => time)
  t.mock.method(Date, 'now', () => 2e12)
  const hints = { interruptions: 0 }
  const watch = new RestoreWatch({ send: () => ({}) }, resources, hints)
  for (const [elapsed, interruptions, versions, ahead, expected] of [
    [0, 0, 0, 5001, [1, 2e12 + 5001]],
    [699, 0, 0, 6000, [1, 2e12 + 5001]],
    [1, 0, 500_000, 6000, [2, 2e12 + 5001]],
    [0, 1, 501_000, 5000, [3, 1e12 + 501]],
  ]) {
    time += elapsed
    hints.interruptions = interruptions
    const { at } = await watch.read(() => (reads++, { next: 1e15 + versions }), 2e12 + ahead)
    assert.deepEqual([reads, at], expected)
  }
})

test('defaults are stored at any depth, but computed members are not', async () => {
  const parse = ({ items, currency = 'EUR' }) => ({
    currency,
    count: items.length,
    items: items.map(({ unit = 'kg' }) => ({ unit })),
  })
  assert.deepEqual(await pinDefaults(parse, { items: [{}, { unit: 'l' }, {}] }, assert.fail), {
    currency: 'EUR',
    items: [{ unit: 'kg' }, { unit: 'l' }, { unit: 'kg' }],
  })
})

test('a restart gives back its input, or names what is lost', async () => {
  function inCents({ price }) {
    if (price > 1000) throw new Error('too expensive')
    return { price: price * 100 }
  }
  const inTens = ({ prices }) => ({ prices: prices.map((price) => price * 10) })
  const inDays = ({ period }) => ({ period: Math.ceil(period / 86_400) })
  const clamped = ({ n, max }) => ({ n: Math.min(n, max), max })
  const extended = ({ to }) => ({ to: [...to, 2] })
  const renamed = ({ n }) => ({ page: n })
  for (const [parse, stored, passed, expected, warning] of [
    [extended, { to: [1] }, { to: [1, 2] }, { to: [1] }, /^$/],
    [extended, { to: [1] }, { to: [3, 2] }, { to: [3, 2] }, /changes input.to /],
    [renamed, { n: 1 }, { n: 2 }, { n: 2 }, /^$/],
    [renamed, { n: 1 }, { n: 2, paid: true }, { n: 2, paid: true }, /drops input.paid/],
    [inDays, { period: 2_592_000 }, { period: 30 }, { period: 2_592_000 }, /^$/],
    [inCents, { price: 50 }, { price: 5000 }, { price: 50 }, /^$/],
    [clamped, { n: 9, max: 0 }, { n: 0, max: 1 }, { n: 0, max: 1 }, /^$/],
    [({ n }) => ({ n }), { n: 1 }, { n: 1, paid: true }, { n: 1, paid: true }, /drops input.paid/],
    [inTens, { prices: [1, 3] }, { prices: [10, 7] }, { prices: [1, 7] }, /changes input.prices.1/],
  ]) {
    const warnings = []
    const value = await restoreInputForm(parse, passed, stored)
    await reportChanges(parse, value, passed, stored, (text) => warnings.push(text))
    assert.deepEqual(value, expected)
    assert.match(warnings.join(), warning)
  }
})

test('no window opens for a terminated run, a lost lease, or checks that take a second', async (t) => {
  let time
  t.mock.method(performance, 'now', () => time)
  for (const [hint, holdsLease, latency, expected] of [
    ['cancel', true, 699, 1000],
    ['terminate', true, 0, -Infinity],
    [null, false, 0, -Infinity],
    [null, true, 700, 2400],
    [null, true, 1000, undefined],
  ]) {
    time = 0
    const reader = { read: ({ resolve }) => resolve({ value: hint }) }
    const worker = { reader, settings: { leaseSeconds: 30 } }
    const run = { id: 'a', extendedAt: -29_001, resources, record: {}, step: { host: { worker } } }
    const window = new StartWindow({
      toLocal: () => -Infinity,
      read: () => ((time += latency), holdsLease),
    })
    assert.equal(await window.renew(run, 'lease', assert.fail), expected)
  }
})

test('a hint is deleted once it has had its effect', async () => {
  for (const [hint, type, cancellation, status, redeliver, expected] of [
    ['cancel', 'cancel', 'pending', 'running', false, 1],
    ['cancel', 'cancel', 'draining', 'running', false, 0],
    ['cancel', 'timer', 'none', 'running', false, 0],
    ['cancel', 'timer', 'none', 'completed', false, 1],
    ['terminate', 'cancel', 'none', 'running', false, 0],
    ['terminate', 'terminate', 'none', 'unstarted', false, 1],
    ['terminate', 'terminate', 'none', 'running', true, 0],
  ]) {
    let deletions = 0
    const step = { redeliver, kv: { get: () => hint, put() {}, delete: () => deletions++ } }
    const stops = new StopReader({ record: { status }, resources, step, cancellation }, { type })
    await stops.read(true, () => hint)
    stops.updateHint()
    assert.equal(deletions, expected, `${hint} ${type} ${cancellation} ${status}`)
  }
})

test('a task reports its result, or discards it if the commit cannot succeed', async () => {
  const permit = keyId(resources.tasks, 'u:run:f#1')
  const full = { kind: 'full', queue: 'out' }
  for (const [outcomes, isStopped, expected] of [
    [[{ kind: 'uncertain' }, { kind: 'conflict', id: permit }], false, [7, 7, 7]],
    [[{ kind: 'conflict', id: keyId('n', 'k') }], false, [7, 'rejected']],
    [[{ kind: 'rejected' }], false, [7, 'rejected']],
    [[full], true, [7, 'queueFull', 'aborted']],
  ]) {
    const events = []
    function commit({ part }) {
      const { traceId, payload } = JSON.parse(part.pushes.at(-1))
      assert.deepEqual([part.acks, traceId, payload.task], [[], 'trace', task.token])
      events.push(payload.value ?? payload.discarded)
      return outcomes.shift() ?? { kind: 'committed' }
    }
    const worker = {
      settings: { leaseSeconds: 3600 },
      committer: { commit },
      emit: ({ type }) => events.push(type),
      reader: {
        read: ({ id, resolve }) => resolve({ version: 1, value: id === permit && task.token }),
      },
    }
    const attempt = {
      op: 'run:f#1',
      result: { verdict: { value: 7 }, effects: noEffects() },
      reads: new Map(),
      onHint() {},
      enforceLimits() {},
      isStoppedBy: () => isStopped,
    }
    const run = { uid: 'u', id: 'id', resources, step: { host: { worker, cancelled: {} } } }
    const task = new Task(
      attempt,
      run,
      { queue: 'wf.w', partition: 'id', traceId: 'trace' },
      assert.fail,
      new AbortController().signal,
    )
    await task.run()
    assert.deepEqual(events, expected)
  }
})
