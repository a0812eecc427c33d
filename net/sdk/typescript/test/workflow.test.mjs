// Workflows on a broker with TLS and tokens. tests/conformance has the scenarios that all SDKs share.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  Cancelled,
  declareWorkflow,
  defineWorkflow,
  NonRetryable,
  ResultTimeout,
  RetryAfter,
  SchemaError,
} from 'queen-sdk'
import { z } from 'zod'
import {
  dataOf,
  eventually,
  gate,
  range,
  recordResponses,
  runWorker,
  secured,
  testBroker,
  token,
  toItems,
} from './support/helpers.mjs'
import { lockStyles } from './support/lock-styles.mjs'

const broker = await testBroker(secured())
after(() => broker.stop())
const { queen } = broker
const forever = { forever: true }
let workflows = 0

function define(code, { name = `w${++workflows}`, client = queen, ...options } = {}) {
  const workflow = defineWorkflow(name, options, code)
  return Object.assign(client.workflow(workflow), { definition: workflow, name, ns: `wf.${name}` })
}

function serve(t, runs) {
  const worker = runs.worker()
  void worker.run()
  t.after(() => void worker.stop())
  return runs
}

const deploy = (t, code, options) => serve(t, define(code, options))
const settled = (runs, id = 'a') => broker.settle().then(() => runs.status(id))
const pushRaw = (runs, partition, payloads) =>
  queen.queue(runs.ns).partition(partition).push(toItems(payloads))
const signals = (count, name) => range(count).map((value) => ({ type: 'signal', name, value }))
const reasonOf = (promise) => promise.catch((error) => error.reason)

async function keysOf(ns) {
  const keys = []
  for await (const { key } of queen.kv.listAll(ns, '')) keys.push(key)
  return keys
}

test('a duplicate start changes nothing, and early signals arrive once and in order', async (t) => {
  const runs = deploy(t, async (ctx, input) => [
    input,
    (await ctx.receive('s')).value,
    (await ctx.receive(['s', 't'])).value,
  ])
  assert.equal(await runs.status('a/b?'), undefined)
  await runs.signal('a/b?', 's', 1, { key: 'k' })
  await runs.signal('a/b?', 's', 2, { key: 'k' })
  assert.equal((await settled(runs, 'a/b?')).status, 'unstarted')
  assert.deepEqual(await runs.start('a/b?', 'first'), { started: true })
  assert.deepEqual(await runs.start('a/b?', 'second'), { started: false })
  await assert.rejects(runs.result('a/b?', { timeout: '0ms' }), ResultTimeout)
  await runs.signal('a/b?', 't', 3)
  assert.deepEqual(await runs.execute('a/b?', 'third'), ['first', 1, 3])
})

test('concurrent calls share requests, and each gets its own result', async (t) => {
  const runs = deploy(t, (ctx, input) => ctx.run('f', () => input), { input: z.number() })
  const responses = recordResponses(t)
  const started = (id, input) =>
    runs.start(id, input).then(
      ({ started }) => started,
      ({ code }) => code,
    )
  await Promise.all(range(70).map((id) => runs.start(id, id)))
  assert.ok(responses('transaction') < 35)
  const calls = [started(0, -1), started(70, 70), started('..', 1), started(71, 'x')]
  assert.deepEqual(await Promise.all(calls), [false, true, 'bad_request', 'INVALID_PAYLOAD'])
  assert.deepEqual((await Promise.all([started(71, 71), started(71, 71)])).sort(), [false, true])
  assert.deepEqual(await Promise.all(range(72).map((id) => runs.result(id))), range(72))
})

test("the time of a synchronous function excludes that of its turn's other functions", async (t) => {
  const times = {}
  const runs = deploy(t, (ctx) => {
    times.requested ??= performance.now()
    const block = () => {
      times.blocked = performance.now()
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)
    }
    return Promise.all([ctx.run('fast', () => 1), ctx.run('blocking', block)])
  })
  await runs.execute('a')
  const [, fast, blocking] = (await broker.state(runs.ns, 'a')).tail
  assert.ok((fast.ms ?? 0) <= times.blocked - times.requested)
  assert.ok(blocking.ms >= 99)
})

test('no function sees a result that is not committed, also within one batch', async (t) => {
  const seen = []
  let draws = 0
  function draw() {
    if (draws++ === 0) broker.loseNextLease()
    return [randomUUID(), 'x'.repeat(5000)]
  }
  const runs = define(async (ctx) => {
    // The padding puts the result into a page, which must not be cached before its commit.
    const [value] = await ctx.run('draw', draw)
    await ctx.run('use', () => seen.push(value))
    return value
  })
  await pushRaw(runs, 'a', [{ type: 'start' }, ...signals(3, 's')])
  const result = await serve(t, runs).result('a')
  const { uid } = await broker.state(runs.ns, 'a')
  const page = await broker.state(`${runs.ns}.journal`, `${uid}/0`)
  const [drawn] = page.find(({ op }) => op === 'run:draw#1').value
  assert.deepEqual([seen, result], [[drawn], drawn])
})

test('a sequential function costs one step, and so does the start', async (t) => {
  const runs = deploy(t, async (ctx) => {
    for (const index of range(10)) await ctx.run('f', () => index)
  })
  await runs.execute('a')
  assert.equal((await broker.messages(runs.ns)).length, 11)
})

test('failed attempts stage nothing and keep their key, and resume ends their backoff', async (t) => {
  const keys = []
  const errors = [new RetryAfter('1h'), new Error('down'), new Error('down')]
  function flaky(step) {
    step.push('attempts', keys.push(step.key))
    if (errors.length > 0) throw errors.shift()
  }
  const runs = deploy(t, (ctx) => ctx.run('f', flaky, { attempts: 3 }))
  await runs.start('a')
  assert.equal((await settled(runs)).pending['run:f#1'].failures, 0)
  await runs.resume('a')
  await broker.advance('2999ms')
  assert.equal((await runs.status('a')).pending['run:f#1'].failures, 2)
  await broker.advance('1ms')
  assert.deepEqual(dataOf(await broker.messages('attempts')), [4])
  assert.equal(new Set(keys).size, 1)
})

test('a function that breaks a rule fails at once and stages nothing', async (t) => {
  const cases = [
    ['invalid_result', () => new Map()],
    ['too_large', () => 'x'.repeat(2 << 20)],
    ['too_large', (step) => range(41).forEach((key) => step.kv.put('n', `${key}`, 1, forever))],
    ['too_large', (step) => step.push('broken', 'x'.repeat(2 << 20))],
    ['non_retryable', (step) => step.kv.incr('n', 'k', 1, { max: 1, ...forever })],
    ['non_retryable', (step) => step.once('k', forever)],
    ['non_retryable', (step) => step.kv.delete(runs.ns, 'a')],
    ['non_retryable', () => Promise.reject(new NonRetryable('\ud800'.repeat(9000)))],
  ]
  const runs = deploy(t, (ctx) =>
    Promise.all(
      cases.map(([, fn]) => reasonOf(ctx.run('f', (step) => (step.push('broken', 1), fn(step))))),
    ),
  )
  assert.deepEqual(
    await runs.execute('a'),
    cases.map(([reason]) => reason),
  )
  assert.deepEqual(await broker.messages('broken'), [])
})

test('parallel functions lose no update, and spread over turns to fit the limits', async (t) => {
  async function count(step) {
    step.kv.put('counts', 'n', ((await step.kv.get('counts', 'n')) ?? 0) + 1, forever)
  }
  function fill(step) {
    for (const key of range(3)) step.kv.put('filled', `${step.key}/${key}`, 1, forever)
    return 'x'.repeat(31 << 10)
  }
  const runs = deploy(t, async (ctx) => {
    await Promise.all(range(4).map(() => ctx.run('count', count, { attempts: 1 })))
    await Promise.all(range(20).map(() => ctx.run('fill', fill, { attempts: 1, timeout: '24d' })))
  })
  await runs.execute('a')
  assert.equal(await broker.state('counts', 'n'), 4)
  assert.equal((await keysOf('filled')).length, 60)
})

test('children with large inputs start over several turns, and a failed one is reported', async (t) => {
  const child = deploy(t, async (_, [index]) => {
    if (index === 33) throw new NonRetryable('no')
    return index
  })
  const runs = deploy(t, (ctx) =>
    Promise.all(
      range(34).map((index) =>
        reasonOf(ctx.call('c', child.definition, [index, 'x'.repeat(80_000)])),
      ),
    ),
  )
  assert.deepEqual(await runs.execute('a', undefined, { timeout: '2m' }), [
    ...range(33),
    'non_retryable',
  ])
})

test("cancel aborts a child's function, and a second cancel spares the compensation", async (t) => {
  const [working, aborted, undoing, undone] = range(4).map(gate)
  const child = deploy(t, (ctx) =>
    ctx.run('hang', async ({ signal }) => {
      working.open(ctx.id)
      await once(signal, 'abort')
      aborted.open(signal.reason)
    }),
  )
  const runs = deploy(t, (ctx) =>
    ctx
      .call('c', child.definition)
      .catch(() => ctx.run('undo', ({ signal }) => (undoing.open(signal), undone))),
  )
  await runs.start('a')
  const childId = await working
  await runs.cancel('a')
  const signal = await undoing
  await runs.cancel('a')
  assert.equal(await aborted, 'cancelled')
  await assert.rejects(child.result(childId), Cancelled)
  undone.open('undone')
  assert.deepEqual([await runs.result('a'), signal.aborted], ['undone', false])
})

test('faulty code blocks its run with the reason, until it is terminated', async (t) => {
  const cases = [
    [/move I\/O and timers/, () => sleep(1)],
    [/did not request/, (ctx) => ctx.run(randomUUID(), () => 1).then(() => ctx.run('f', () => 1))],
    [/at most 128/, (ctx) => ctx.map('m', [], () => 1, { concurrency: 129 })],
    [/pass through JSON/, async (ctx) => (await ctx.run('date', () => new Date())).getTime()],
    [/valid Date/, (ctx) => ctx.sleepUntil('s', new Date(NaN))],
    [/must be a duration/, (ctx) => ctx.sleep('s', 5)],
    [/ctx.race\(\) needs/, (ctx) => ctx.race([Promise.resolve()])],
    [/must write through its step/, () => queen.kv.put('n', 'k', 1, forever)],
  ]
  const runs = deploy(t, (ctx) => cases[ctx.id][1](ctx))
  for (const [id, [pattern]] of cases.entries()) {
    await runs.start(id)
    const { status, error } = await settled(runs, id)
    assert.equal(status, 'blocked')
    assert.match(error.message, pattern)
    await runs.terminate(id)
    await assert.rejects(runs.result(id), /terminated/)
  }
  assert.deepEqual(await keysOf(`${runs.ns}.index`), [])
  assert.deepEqual((await queen.timer(runs.ns).list()).rows, [])
})

test('schemas run on both sides, and a stricter one blocks open runs instead of failing them', async (t) => {
  const code = async (ctx, date) => date.getUTCFullYear() + (await ctx.receive('add')).value
  const input = z.string().transform(async (text) => new Date(text))
  const runs = deploy(t, code, { input, signals: { add: z.number() } })
  await assert.rejects(runs.start('a', 5), SchemaError)
  await assert.rejects(runs.start('a', 'x'.repeat(2 << 20)), /limit is 2097152/)
  await assert.rejects(runs.signal('a', 'add', 'one'), SchemaError)
  await assert.rejects(runs.signal('a', 'typo'), /unknown signal "typo"/)
  await pushRaw(runs, 'raw', [{ type: 'start', input: 5 }])
  assert.equal(await reasonOf(runs.result('raw')), 'invalid_input')
  await runs.start('a', '2000-01-01')
  await pushRaw(runs, 'a', [
    ...signals(1, 'typo'),
    { type: 'signal', name: 'add' },
    { type: 'constructor' },
    null,
  ])
  await broker.settle()
  assert.equal((await broker.deadLetters(runs.ns)).length, 4)
  const report = await define(code, { name: runs.name, input: z.number() }).check()
  assert.deepEqual([report.byVersion, report.incompatible[0].error.code], [{ 1: 1 }, 'error'])
  await runs.signal('a', 'add', 1)
  assert.equal(await runs.result('a'), 2001)
})

test('a backlog of signals waits outside the journal', async (t) => {
  const count = 45
  const runs = define(
    async (ctx, next) => {
      for (; next < count; next++) {
        assert.equal((await ctx.receive('s')).value[0], next)
        await ctx.run('f', () => 1)
        await ctx.run('g', () => 1)
        if (ctx.shouldRestart) return ctx.restart(next + 1)
      }
      return next
    },
    { retention: '1m' },
  )
  await runs.start('a', 0)
  await pushRaw(
    runs,
    'a',
    signals(count, 's').map((signal) => ({ ...signal, value: [signal.value, 'x'.repeat(30_000)] })),
  )
  assert.equal(await serve(t, runs).result('a', { timeout: '2m' }), count)
  await broker.advance('1m')
  assert.deepEqual([await runs.status('a'), await keysOf(`${runs.ns}.journal`)], [undefined, []])
})

test('within() commits with a step, whose pushes inherit the trace id', async (t) => {
  const runs = deploy(t, async (ctx, input) => {
    const { value } = await ctx.receive('s')
    await ctx.run('f', (step) => step.push('traced', input + value))
  })
  runWorker(t, queen, 'requests', {}, (_, step) => {
    runs.definition.within(step).start('a', 1)
    runs.definition.within(step).signal('a', 's', 2)
  })
  const traceId = randomUUID()
  broker.loseNextLease()
  await queen.queue('requests').push(1, { traceId })
  await runs.result('a')
  assert.deepEqual(
    (await broker.messages('traced')).map((message) => [message.data, message.traceId]),
    [[3, traceId]],
  )
})

test('within() returns the result of an asynchronous push', async () => {
  const outbox = { push: async ({ name }, data, { partition }) => [name, partition, data] }
  const { definition, ns } = define(async () => {})
  assert.deepEqual(await definition.within(outbox).cancel(7), [ns, '7', { type: 'cancel' }])
})

test("a token that is scoped to a workflow's resources is enough", async (t) => {
  const scope = { queues: ['wf.scoped'], groups: ['workflow'], kv: ['wf.scoped', 'wf.scoped.*'] }
  const client = broker.client({ bearerToken: token('read-write', scope) })
  const runs = deploy(t, (ctx) => ctx.sleep('s', '1h'), { name: 'scoped', client })
  await runs.start('a')
  await broker.settle()
  assert.equal((await runs.check()).checked, 1)
  await runs.resume('a')
  await runs.cancel('a')
  await assert.rejects(runs.result('a'), Cancelled)
})

test('crashAtEveryOperation finds the function that is not idempotent', async (t) => {
  let charges
  const runs = deploy(t, async (ctx) => {
    await ctx.run('safe', () => 1)
    return ctx.run('charge', () => ++charges)
  })
  const scenario = (id) => ((charges = 0), runs.execute(id))
  await assert.rejects(
    broker.crashAtEveryOperation(scenario),
    /commit 3 changed the result from 1 to 2/,
  )
  await assert.rejects(
    broker.crashAtEveryOperation(async () => 1),
    /ran no workflow/,
  )
})

test('a sleep and a retention beyond the timer horizon end on time', async (t) => {
  // The shared broker's token would expire.
  const own = await testBroker()
  t.after(() => own.stop())
  const runs = deploy(t, (ctx) => ctx.sleep('s', '200d'), { client: own.queen, retention: '100d' })
  await runs.start('a', 'x'.repeat(5000))
  await own.advance('199d')
  const { uid, status } = await own.state(runs.ns, 'a')
  assert.equal(status, 'running')
  await own.advance('100d')
  assert.equal((await runs.status('a')).status, 'completed')
  assert.ok(await own.state(`${runs.ns}.journal`, `${uid}/0`))
  await own.advance('1d')
  assert.equal(await own.state(`${runs.ns}.journal`, `${uid}/0`), undefined)
})

test('a branch may fail or be cancelled before the code awaits it', async (t) => {
  const warnings = []
  const client = broker.client({ logger: { warn: (text) => warnings.push(text), error() {} } })
  const code = async (ctx) => {
    const branch = (async () => (await ctx.receive('s')).value.missing.field)()
    await ctx.receive('join')
    return branch.catch(({ name }) => name)
  }
  const runs = deploy(t, code, { client })
  await runs.start('a')
  await runs.signal('a', 's', {})
  assert.equal((await settled(runs)).status, 'running')
  assert.match(warnings.join(), /a concurrent branch threw.*field/)
  assert.deepEqual((await runs.check()).incompatible, [])
  await runs.signal('a', 'join')
  assert.equal(await runs.result('a'), 'TypeError')
  await runs.start('b')
  await runs.cancel('b')
  await assert.rejects(runs.result('b'), Cancelled)
})

test('Promise.any passes on a cancellation or a failure, and blocks on a bug', async (t) => {
  const runs = deploy(t, (ctx) => {
    const fail = (Kind) => ctx.receive('s').then(() => Promise.reject(new Kind('no')))
    return Promise.any([fail(NonRetryable), fail(ctx.id === 'blocked' ? Error : NonRetryable)])
  })
  for (const status of ['cancelled', 'failed', 'blocked']) {
    await runs.start(status)
    await (status === 'cancelled' ? runs.cancel(status) : pushRaw(runs, status, signals(2, 's')))
    assert.equal((await settled(runs, status)).status, status)
  }
})

test('reusing the loser of a race blocks the run instead of cancelling it', async (t) => {
  const runs = deploy(t, async (ctx) => {
    const deadline = ctx.sleep('deadline', '1d')
    for (let bids = 0; bids < 2; bids++) await ctx.race([ctx.receive('bid'), deadline])
  })
  await runs.start('a')
  await runs.signal('a', 'bid')
  const { status, error } = await settled(runs)
  assert.equal(status, 'blocked')
  assert.match(error.message, /sleep:deadline#1 lost its race/)
  assert.equal(error.name, 'TypeError')
  await runs.start('b')
  await runs.cancel('b')
  assert.equal((await settled(runs, 'b')).status, 'cancelled')
})

test('a slow step that reads the record of a busy run commits', async (t) => {
  let done = false
  let calls = 0
  const runs = deploy(t, async (ctx) => {
    for (let index = 0; index < 50; index++)
      if (await ctx.run('spin', () => (calls++, done))) return
    return ctx.restart()
  })
  await runs.start('a')
  await eventually(() => calls > 2)
  const onEvent = ({ type }) => (done ||= type === 'committed')
  const reader = broker.client().worker('readers', { group: 'g', onEvent }, async (_, step) => {
    await step.kv.get(runs.ns, 'a')
    // Takes longer than a turn, which has two round trips.
    for (const index of range(20))
      await step.outside(() => queen.kv.put('pace', 'k', index, forever))
  })
  void reader.run()
  t.after(() => ((done = true), reader.stop()))
  await queen.queue('readers').push(1)
  await runs.result('a', { timeout: '2m' })
  assert.equal(reader.health().committed, 1)
})

test('a declared workflow starts runs, but has no worker', async (t) => {
  const { name } = deploy(t, async (_, input) => input + 1)
  const declared = queen.workflow(declareWorkflow(name))
  assert.equal(await declared.execute('a', 1), 2)
  assert.throws(() => declared.worker(), /only declared/)
  await assert.rejects(declared.check(), /only declared/)
})

test('a function waits while the checks for a termination are outdated', async (t) => {
  let warnings = 0
  let slowResponses
  const [responses, now] = [recordResponses(t), performance.now.bind(performance)]
  const warn = (text) => {
    if (/check for a termination/.test(text) && ++warnings === 2) slowResponses = responses('kv')
  }
  const client = broker.client({ logger: { warn, error() {} } })
  t.mock.method(performance, 'now', () => now() + 1100 * (slowResponses ?? responses('kv')))
  const runs = deploy(t, (ctx) => ctx.run('f', () => warnings), { client })
  await runs.start('a')
  assert.equal((await settled(runs)).status, 'completed')
  assert.ok((await runs.result('a')) >= 2)
})

test('errors keep their class, code and stack, and a run id forges no log line', async (t) => {
  const lines = []
  const client = broker.client({ logger: { warn: (text) => lines.push(text), error() {} } })
  const id = 'a\n\x1b[2Jforged'
  function callGateway() {
    throw Object.assign(new RangeError(id), { code: 'EDOWN' })
  }
  const priceOfPlan = (bill) => bill.plan.price
  async function code(ctx) {
    const { failure } = await ctx.run('f', callGateway, { attempts: 1 }).catch((error) => error)
    assert.deepEqual([failure.name, failure.errorCode], ['RangeError', 'EDOWN'])
    priceOfPlan({})
  }
  const runs = deploy(t, code, { client })
  await pushRaw(runs, id, [{ type: 'start' }, { type: 'start' }])
  assert.match((await settled(runs, id)).error.stack, /^at priceOfPlan/)
  const log = lines.join('\n')
  assert.match(log, /a start was ignored, because the run is running[^]*callGateway[^]*priceOfPlan/)
  assert.ok(!log.includes('\x1b') && log.split('\n').every((line) => /^(queen: | )/.test(line)))
})

test('the test broker waits for a task, and attempts can be unlimited', async (t) => {
  let calls = 0
  async function slow() {
    if (++calls < 7) throw new Error('down')
    await eventually(async () => (await keysOf(`${runs.ns}.tasks`)).length > 0)
  }
  const runs = deploy(t, (ctx) => ctx.run('f', slow, { attempts: Infinity }))
  await runs.start('a')
  await broker.advance('2m')
  assert.deepEqual([(await runs.status('a')).status, calls], ['completed', 7])
})

test('the loser of a native race takes a signal only if other code waits for it', async (t) => {
  const { race, any } = Object.getOwnPropertyDescriptors(Promise)
  const runs = deploy(t, async (ctx) => {
    const [dropped, watched] = [ctx.receive('s'), ctx.receive('s')]
    const branch = (async () => (await watched).value)()
    await Promise.any(new Set([dropped, watched, ctx.receive('go')]))
    return [await branch, (await ctx.receive('s')).value]
  })
  await pushRaw(runs, 'a', [{ type: 'start' }, ...signals(1, 'go'), ...signals(2, 's')])
  assert.deepEqual(await runs.result('a'), [0, 1])
  assert.deepEqual([Promise.race, Promise.any], [race.value, any.value])
})

test('a cancellation keeps a late success with its writes, unless the function saw the abort', async (t) => {
  const [started, aborted] = [gate(), gate()]
  async function reserve(index, step) {
    if (index === 1) {
      started.open()
      await once(step.signal, 'abort')
      aborted.open()
    } else await aborted
    if (index === 2) return step.signal.aborted
    step.kv.put('reserved', 'late', index, forever)
  }
  const runs = deploy(t, (ctx) =>
    ctx.map('reserve', range(3), reserve).catch(({ completed }) => [...completed.keys()]),
  )
  await runs.start('a')
  await started
  await runs.cancel('a')
  assert.deepEqual([await runs.result('a'), await broker.state('reserved', 'late')], [[0], 0])
})

for (const [kind, expected] of Object.entries({ run: [], map: [7], protected: { charged: 7 } }))
  test(`a late success takes no cancellation away: ${kind}`, async (t) => {
    const aborted = gate()
    const charge = t.mock.fn(() => aborted.then(() => 7))
    const runs = deploy(t, async (ctx) => {
      void ctx.run('watch', (step) => once(step.signal, 'abort').then(aborted.open))
      try {
        if (kind === 'map') return { charged: await ctx.map('charge', [0], charge) }
        return { charged: await ctx.run('charge', charge, { cancellable: kind === 'run' }) }
      } catch ({ completed }) {
        return ctx.run('refund', () => [...completed.values()])
      }
    })
    await runs.start('a')
    await eventually(async () => (await broker.state(runs.ns, 'a')).pending['run:charge#1']?.task)
    await runs.cancel('a')
    assert.deepEqual([await runs.result('a'), charge.mock.callCount()], [expected, 1])
  })

for (const [style, createLock] of Object.entries(lockStyles))
  test(`after a cancellation, work behind ${style} runs with a warning, unless it checks`, async (t) => {
    const warnings = []
    const client = broker.client({
      logger: { warn: (line) => warnings.push(line), error: assert.fail },
    })
    async function code(ctx) {
      const lock = createLock()
      async function next() {
        if (ctx.id === 'checked' && ctx.cancelled) throw new Cancelled()
        return ctx.run('next', () => 'ran', { cancellable: ctx.id !== 'protected' })
      }
      const [, result] = await Promise.allSettled([lock(() => ctx.receive('never')), lock(next)])
      return result.value ?? result.reason.name
    }
    const runs = deploy(t, code, { client })
    for (const [id, ...expected] of [
      ['plain', 'ran', 1],
      ['protected', 'ran', 0],
      ['checked', 'Cancelled', 0],
    ]) {
      await runs.start(id)
      await runs.cancel(id)
      const result = await runs.result(id)
      const logged = warnings.splice(0).filter((line) => line.includes('run:next#1 will run'))
      assert.deepEqual([result, logged.length], expected, id)
    }
  })

test('I/O beside an open operation blocks the run until the code is corrected', async (t) => {
  let hasBug = true
  const runs = deploy(t, (ctx) => {
    async function work() {
      if (hasBug) await sleep(20)
      return ctx.run('send', () => 'sent')
    }
    return Promise.race([work(), ctx.sleep('deadline', '1d')])
  })
  await runs.start('a')
  await eventually(async () => (await broker.state(runs.ns, 'a')).strayMs)
  await runs.resume('a')
  assert.equal((await settled(runs)).error.code, 'idle')
  hasBug = false
  await runs.resume('a')
  assert.equal(await runs.result('a'), 'sent')
})

test('a bug in a handler that nothing awaits raises an alert, and keeps the unread signals', async (t) => {
  const runs = deploy(t, async (ctx) => {
    void (async () => (await ctx.receive('add')).value.missing.field)()
    await ctx.receive('close')
  })
  await runs.start('a')
  for (const name of ['add', 'add', 'close']) await runs.signal('a', name, {})
  assert.equal((await settled(runs)).status, 'blocked')
  assert.match((await broker.state(`${runs.ns}.index`, 'missed/a')).message, /field/)
})

test('generated defaults commit before a function sees them, and stay the same', async (t) => {
  const seen = new Set()
  const input = z.object({ id: z.string().default(randomUUID), at: z.number().default(Date.now) })
  const runs = define(
    async (ctx, order) => {
      await ctx.run('first', () => void seen.add(order.id))
      const { value } = await ctx.receive('s')
      await ctx.run('second', () => void seen.add(value[0].id))
      await ctx.run('third', () => 1)
      return [order.id, value[0].id]
    },
    { input, signals: { s: z.array(input) } },
  )
  await pushRaw(runs, 'a', [
    { type: 'start', input: {} },
    { type: 'signal', name: 's', value: [{}] },
  ])
  broker.loseNextLease()
  assert.deepEqual(await serve(t, runs).result('a'), [...seen])
})

test('a restart keeps its transformed input, and takes a copy as new input', async (t) => {
  const input = z.object({ price: z.number().transform((euros) => euros * 100), round: z.number() })
  const forms = {
    same: (state) => state,
    raw: (state) => ({ ...state, price: 5 }),
    copy: (state) => ({ ...state }),
  }
  const code = async (ctx, state) =>
    state.round++ < 2 ? ctx.restart(forms[ctx.id](state)) : state.price
  const runs = deploy(t, code, { input })
  for (const id of ['same', 'raw'])
    assert.equal(await runs.execute(id, { price: 5, round: 0 }), 500)
  assert.equal(await runs.execute('copy', { price: 5, round: 1 }), 50_000)
})
