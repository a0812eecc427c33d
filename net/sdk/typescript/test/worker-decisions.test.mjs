// The decisions of a worker that need no broker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { encodeTimer } from '../dist/client/timer-operation.js'
import { HttpError, NonRetryable } from '../dist/errors.js'
import { sharedController } from '../dist/support/async.js'
import { BatchRun } from '../dist/worker/batch-run.js'
import { statesOf } from '../dist/worker/batch.js'
import { Claims } from '../dist/worker/claims.js'
import { Committer } from '../dist/worker/committer.js'
import { Contention } from '../dist/worker/contention.js'
import { noEffects } from '../dist/worker/effects.js'
import { describeEvent } from '../dist/worker/events.js'
import { Execution } from '../dist/worker/execution.js'
import { ExpiryHistory } from '../dist/worker/expiry-history.js'
import { FailurePolicy } from '../dist/worker/failures.js'
import { assessHealth, Totals } from '../dist/worker/health.js'
import {
  contentDigest,
  digest,
  hookSuffix,
  lineageOf,
  shortDigest,
} from '../dist/worker/identity.js'
import { LoopMonitor } from '../dist/worker/loop-monitor.js'
import { toSettings } from '../dist/worker/options.js'
import { OutageWatch } from '../dist/worker/outage-watch.js'
import { Outputs } from '../dist/worker/outputs.js'
import { quarantine } from '../dist/worker/quarantine.js'
import { MarkerHints, ReadAhead } from '../dist/worker/read-ahead.js'
import { Reader } from '../dist/worker/reader.js'
import { chainedRefill, eagerRefill } from '../dist/worker/refill-policy.js'
import { Session } from '../dist/worker/session.js'
import { Slots } from '../dist/worker/slots.js'
import { StackRecorder } from '../dist/worker/stack-recorder.js'
import { describeMissingMembers } from '../dist/worker/state-migration.js'
import { StepRunner } from '../dist/worker/step-runner.js'
import { StagedStep } from '../dist/worker/step.js'
import { StoredKey } from '../dist/worker/stored-key.js'
import { delayMark, extendTrail, hasReturned } from '../dist/worker/trail.js'
import { Turns } from '../dist/worker/turns.js'
import { Worker } from '../dist/worker/worker.js'

const message = { id: 'm', transactionId: 't', queue: 'in', partition: 'p' }
const messages = [message, message]
const error = new Error('why')
const name = 'message m of partition "p"'
const events = [
  [{ type: 'committed', messages }, undefined],
  [{ type: 'retried', message, error, delayMillis: 5 }, `${name} will be retried in 5 ms: why`],
  [{ type: 'deadLettered', message, error }, `${name} was dead-lettered: why`],
  [{ type: 'leaseLost', messages, reason: 'late' }, `lost the lease on ${name}: late`],
  [{ type: 'queueFull', message, queue: 'q' }, `${name} waits for room in queue "q"`],
  [{ type: 'blocked', millis: 7 }, 'the event loop was blocked for 7 ms'],
  [{ type: 'connection', state: 'lost', error }, 'connection lost: why'],
]

test('every event but a commit has a log line', () => {
  for (const [event, line] of events) assert.equal(describeEvent(event), line)
})

test('a worker is healthy while it runs, is connected and has a slot that is not stuck', () => {
  const totals = new Totals()
  const health = (state, ages) => assessHealth({ state, slots: 2, busy: 1 }, totals, ages, 100)
  for (const [event] of events) totals.record(event)
  assert.deepEqual(health('running', [100, 99]), {
    ...{ healthy: false, connected: false, state: 'running', slots: 2, busy: 1 },
    ...{ running: 2, stuck: 1, oldestHandlerMillis: 100 },
    ...{ committed: 2, retried: 1, deadLettered: 1, leasesLost: 2 },
  })
  totals.record({ type: 'connection', state: 'restored' })
  assert.equal(health('running', [100, 99]).healthy, true)
  assert.equal(health('running', [100, 100]).healthy, false)
  const { healthy, oldestHandlerMillis } = health('stopping', [])
  assert.deepEqual([healthy, oldestHandlerMillis], [false, null])
})

test('a message is a suspect from its second expiry, or its first under a low limit', () => {
  const history = new ExpiryHistory()
  for (const [afterExpiry, deliveryAttempt, offset, deliveryLimit, expected] of [
    [false, 9, 0, 3, false],
    [true, 2, 0, 0, false],
    [true, 2, 0, 3, true],
    [true, 2, 0, 4, false],
    [true, 3, 0, 4, true],
    [true, 4, 1, 4, false],
    [true, 6, 2, 4, true],
  ]) {
    const delivery = { partitionId: 'p', afterExpiry, deliveryAttempt, offset }
    assert.equal(history.isSuspect(delivery, deliveryLimit), expected, JSON.stringify(delivery))
  }
})

test('the event loop counts as blocked from one second on', (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  t.mock.timers.enable({ apis: ['setInterval'] })
  const [monitor, blocked] = [new LoopMonitor(), []]
  monitor.start((millis) => blocked.push(millis))
  for (const millis of [1249, 1250]) {
    now += millis
    t.mock.timers.tick(250)
  }
  monitor.stop()
  assert.deepEqual(
    [blocked, monitor.maxWaitMillis(0), monitor.maxWaitMillis(2400)],
    [[1000], 1250, 99],
  )
})

test('waiting partitions get a slot in order, none after dismiss, and all after open', async () => {
  const slots = new Slots(1)
  const waits = [slots.take(), slots.take(), slots.take()]
  slots.release()
  slots.dismiss()
  waits.push(slots.take())
  slots.open()
  waits.push(slots.take())
  assert.deepEqual(await Promise.all(waits), [undefined, true, false, true, undefined])
})

test('a marker that came with a batch is used once, and only while it is fresh', (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const markers = [...'abc'].map((key, version) => ({ key, version }))
  const hints = new MarkerHints('g', { markers })
  const take = (key) => hints.take(`queen-once/${key}`)?.version
  assert.deepEqual(['h/b', 'g/a', 'g/b', 'g/b'].map(take), [undefined, 0, 1, undefined])
  now = 251
  assert.equal(take('g/c'), undefined)
})

test('a key is claimed from its second conflict, and released by version', async () => {
  const sent = []
  async function send({ body }) {
    sent.push(...body.operations)
    return { ok: sent.length > 1, results: [{ version: 7 }] }
  }
  const turns = new Turns()
  const claims = new Claims({ send, transport: { send, settings: { retry: {} } } })
  const contention = new Contention(turns, claims)
  for (const isClaimed of [false, true]) {
    contention.recordConflict('n/k', false)
    await contention.acquire(new AbortController().signal)
    assert.deepEqual([turns.isTaken('n/k'), contention.hasClaimed('n/k')], [true, isClaimed])
    await contention.release()
    assert.equal(turns.isTaken('n/k'), false)
  }
  const row = { ns: 'queen-claims', key: 'n/k' }
  const claim = { op: 'putIfAbsent', ...row, value: true, ttlSeconds: 5, required: true }
  assert.deepEqual(sent, [claim, claim, { op: 'delete', ...row, expect: 7 }])
  contention.recordCommit(() => false)
  contention.recordConflict('queen-once/g/k', true)
  assert.equal(contention.wantsKeys, false)
})

function createStep(options) {
  const settings = toSettings({ group: 'g', ...options }, {})
  const step = new StagedStep(message, settings, undefined, () => undefined, { stateId: 's/p' })
  step.identifiesOutputs = false
  return step
}

test('a step stages every option of its timers and keys', async () => {
  const step = createStep()
  const common = { partition: 'own', headers: { a: 'b' }, until: 9, count: 3, catchUp: 'all' }
  const cron = { cron: '0 9 * * *', timeZone: 'Asia/Tokyo', ...common }
  step.schedule('q', 'cron', 1, cron)
  step.schedule('q', 'every', 1, { every: '2s', delay: '1s' })
  step.schedule('q', 'once', 1, { delay: '3s' })
  step.cancel('q', 4)
  step.kv.put('n', 'put', 1, { ttl: '1m' })
  step.kv.incr('n', 'incr', 2, { min: 0, max: 5, ttlSeconds: 7 })
  step.kv.delete('n', 'delete')
  await step.once('k', { ttl: '1h' })
  const { timers, keys } = (await step.finish()).effects
  const timer = { queue: 'q', partition: 'p', json: '1' }
  assert.deepEqual(JSON.parse(JSON.stringify([...timers.values()])), [
    { ...timer, op: 'ensure', timerKey: 'cron', ...cron },
    { ...timer, op: 'ensure', timerKey: 'every', every: 2000, delayMs: 1000 },
    { ...timer, op: 'schedule', timerKey: 'once', delayMs: 3000 },
    { op: 'cancel', queue: 'q', timerKey: '4' },
  ])
  assert.deepEqual(Object.fromEntries(keys), {
    'n/put': { op: 'put', json: '1', expiry: { ttlSeconds: 60 } },
    'n/incr': { op: 'incr', delta: 2, min: 0, max: 5, expiry: { ttlSeconds: 7 } },
    'n/delete': { op: 'delete' },
    'queen-once/g/k': { op: 'put', json: 'true', expiry: { ttlSeconds: 3600 } },
  })
  assert.throws(() => step.push('q', 1), { code: 'STEP_ENDED' })
})

test('a step rejects invalid calls', () => {
  const step = createStep({ state: { ns: 's', initial: 0, forever: true } })
  const typo = { typo: 1 }
  for (const [call, expected] of [
    [() => step.push('q', 1, typo), /"typo"/],
    [() => step.schedule('q', 'k', 1, typo), /"typo"/],
    [() => step.once('k', typo), /"typo"/],
    [() => step.kv.put('n', 'k', 1, typo), /"typo"/],
    [() => step.kv.incr('n', 'k', 1, typo), /"typo"/],
    [() => step.schedule('q', 'k', 1, {}), /needs delay, every or cron/],
    [() => step.kv.incr('n', 'k', 1, { max: NaN }), /finite/],
    [() => step.kv.delete('a/b', 'k'), /without "\/"/],
    [() => step.kv.delete('s', 'p'), /change step.state/],
    [() => (createStep().state = 1), /needs the worker option/],
  ])
    assert.throws(call, expected)
})

test('a string payload of a timer is sent as data, which the broker does not read as base64', () => {
  const timer = JSON.parse(encodeTimer({ op: 'schedule', json: '"text"' }))
  assert.deepEqual(timer, { op: 'schedule', data: 'text' })
})

const range = (count) => [...Array(count).keys()]
const rejection = (status) => new HttpError(status, { code: 'refused' })
const raise = (thrown) => () => {
  throw thrown
}

test('the result of onDeadLetter decides between a dead letter and a retry', async () => {
  const final = new NonRetryable('final')
  const conflict = Object.assign(new NonRetryable('conflict'), { code: 'INBOX_CONFLICT' })
  const write = (_message, _error, step) => step.kv.delete('n', 'k')
  for (const [thrown, onDeadLetter, ...expected] of [
    [final, write, 'dlq', 'final', true, ['n/k', 'n/read']],
    [final, raise(new NonRetryable('hook')), 'dlq', 'final', false, ['n/read']],
    [final, raise(error), 'retry', 'onDeadLetter failed: why', undefined, []],
    [conflict, write, 'dlq', 'conflict', undefined, ['n/read']],
    [error, write, 'failed', 'why', undefined, ['n/read']],
  ]) {
    const worker = {
      queue: { name: 'in' },
      settings: toSettings({ group: 'g', onDeadLetter }, { retryLimit: 1 }),
      handler: (_, step) => step.kv.get('n', 'read').then(raise(thrown)),
      failures: new FailurePolicy(),
      timeouts: new Set(),
      refreshOptions() {},
    }
    const run = {
      worker,
      cancelled: {},
      batch: { setDeadline() {} },
      read() {},
      track() {},
      untrack() {},
    }
    const { outcome, compensates, effects } = await new StepRunner(worker).handle(run, {
      ...message,
      retryCount: 0,
    })
    assert.deepEqual(
      [outcome.status, outcome.error.message, compensates, [...effects.keys.keys()]],
      expected,
    )
  }
})

test('a handler that overruns its timeout fails, unless an outage delayed it', async (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  for (const [millis, metOutage, ...expected] of [
    [100, false, undefined, undefined, undefined],
    [101, false, 'HANDLER_TIMEOUT', undefined, 'timeout'],
    [101, true, undefined, 'timeout', 'timeout'],
  ]) {
    const step = createStep()
    step.host.worker = { timeouts: new Set() }
    const { failure, cancelled } = await new Promise(
      (resolve) =>
        new Execution(
          () => (now += millis),
          step,
          100,
          [],
          () => metOutage,
          resolve,
        ),
    )
    assert.deepEqual([failure?.error.code, cancelled, step.signal.reason], expected)
  }
})

test('an outage counts for a handler only if it overlaps one of its reads', async () => {
  for (const duringRead of [true, false]) {
    let isDown = duringRead
    const watch = new OutageWatch(
      async () => '1',
      () => isDown,
    )
    const reading = watch.read('n/k')
    assert.equal(watch.metOutage(), duringRead)
    await reading
    isDown = !duringRead
    assert.equal(watch.metOutage(), duringRead)
    isDown = false
    await watch.read('n/later')
    assert.equal(watch.metOutage(), duringRead)
  }
})

test('a session reports an outage once, and remembers when it ended', async (t) => {
  t.mock.method(performance, 'now', () => 5)
  const seen = []
  function send({ onRetry, affinity, untraced, retry }) {
    range(2).forEach(() => onRetry(error))
    seen.push([session.hadOutageSince(9), affinity, untraced, retry.attempts])
  }
  const session = new Session({ send }, 'q', ({ state }) => seen.push(state))
  await session.send({ onRetry: () => seen.push('retry') })
  assert.deepEqual(seen, ['retry', 'lost', 'retry', [true, 'q', true, Infinity], 'restored'])
  assert.deepEqual(
    [5, 6].map((time) => session.hadOutageSince(time)),
    [true, false],
  )
})

test('reads share requests up to the limits, and a rejected request is split', async () => {
  const answer = (operations) => ({
    results: operations.map(({ keys }) => ({ rows: [], missing: keys })),
  })
  for (const [ids, respond, expectedSizes, code] of [
    [range(257).map((key) => `n/${key}`), answer, [256, 1]],
    [range(65).map((ns) => `${ns}/k`), answer, [64, 1]],
    [['n/a', 'n/b'], () => ({ results: [] }), [2, 1, 1], 'READ_INCOMPLETE'],
    ...[400, 403, 413].map((status) => [
      ['n/a', 'n/b'],
      raise(rejection(status)),
      [2, 1, 1],
      'refused',
    ]),
    [['n/a', 'n/b'], raise(rejection(401)), [2], 'refused'],
  ]) {
    const sizes = []
    async function send({ body }) {
      const { operations } = JSON.parse(body)
      sizes.push(operations.flatMap(({ keys }) => keys).length)
      return respond(operations)
    }
    const reader = new Reader({ send })
    const results = await Promise.all(
      ids.map((id) => new Promise((resolve) => reader.read({ id, resolve, reject: resolve }))),
    )
    assert.deepEqual(
      [sizes, results.map((result) => result.code)],
      [expectedSizes, ids.map(() => code)],
    )
  }
})

test('markers are read ahead for 64 messages, and used for 250 ms', (t) => {
  let [now, reads] = [0, 0]
  t.mock.method(performance, 'now', () => now)
  const reader = { read: ({ resolve }) => resolve(++reads) }
  const ahead = new ReadAhead(
    reader,
    range(99).map((id) => ({ data: { id } })),
  )
  const id = (index) => `queen-once/g/order-${index}`
  ahead.request(id(0), 0)
  assert.equal(reads, 64)
  for (const index of [1, 2, 3, 4]) ahead.request(id(index), index)
  assert.equal(reads, 67)
  now = 250
  assert.equal(ahead.take(id(1)), 1)
  ahead.request(id(4), 4)
  now = 251
  assert.deepEqual([reads, ahead.take(id(2)), ahead.take(id(68))], [68, undefined, undefined])
})

test('at most 16 stacks are recorded at a time, and a failure frees its place', async () => {
  const bodies = []
  const send = async ({ body }) => raise(rejection(403))(bodies.push(body))
  const recorder = new StackRecorder({ caller: (task) => task(), transport: { send } })
  const ids = { transactionId: 't', partitionId: 'p', consumerGroup: 'g' }
  const failure = (stack) => Object.assign(new Error('why'), { stack })
  recorder.record(ids, failure('why'))
  for (const count of [17, 1]) {
    range(count).forEach(() => recorder.record(ids, failure('why\n at f')))
    await recorder.drained()
  }
  assert.deepEqual(bodies, Array(17).fill({ ...ids, eventType: 'error', data: { stack: ' at f' } }))
})

test('one suspect runs at a time, after the others have been handed back', async () => {
  const calls = []
  const resume = () => calls.push('resumed')
  quarantine.onResume.add(resume)
  const admit = (name) =>
    quarantine.admit(
      async (leave) => (calls.push([name, quarantine.pausesPops]), leave()),
      () => setImmediate().then(() => calls.push(`${name} handed back`)),
      new AbortController().signal,
    )
  await Promise.all([admit('a'), admit('b')])
  await admit('c')
  quarantine.onResume.delete(resume)
  assert.deepEqual(
    [calls, quarantine.pausesPops],
    [['b handed back', ['a', true], 'resumed', ['c', true], 'resumed'], false],
  )
})

test('commits gather only behind a request in flight, and only until they fill a pop', () => {
  const { gatherMillis, gatherAfterResponseMillis } = chainedRefill
  assert.deepEqual([gatherMillis(1, 0), gatherMillis(63, 1), gatherMillis(64, 1)], [0, 20, 0])
  assert.deepEqual([3, 11].map(gatherAfterResponseMillis), [6, 20])
})

test('states are matched to partitions by id, and only objects can lack members', () => {
  const state = [
    { partitionId: 'b', found: false, version: 3 },
    { partitionId: 'a', found: true, version: 2, value: null },
  ]
  const states = statesOf({ state }, [[{ partitionId: 'a' }], [{ partitionId: 'b' }]])
  assert.deepEqual(
    states.map(({ version, json }) => [version, json]),
    [
      [2, 'null'],
      [0, undefined],
    ],
  )
  for (const stored of [{ a: 1 }, [], null, 1])
    assert.equal(describeMissingMembers('{"a":0}', stored), undefined)
  assert.match(describeMissingMembers('{"a":0,"b":0,"c":0}', { b: 1 }), /lacks "a", "c" of/)
})

test('a trail holds 8 visits and 16 delays, and then counts as a return', () => {
  const visits = (count) =>
    range(count).reduce((trail, index) => extendTrail(trail, `q${index}`), [])
  assert.deepEqual(
    ['q0', 'q7', 'q8'].map((queue) => hasReturned(visits(8), queue)),
    [true, true, false],
  )
  assert.deepEqual([visits(9), extendTrail(visits(2), 'q0', 'd')], [['+'], ['+', 'd']])
  const delays = range(16).map(String)
  assert.equal(hasReturned(extendTrail(delays.slice(1), 'q', 'd'), 'other'), false)
  assert.deepEqual(extendTrail(delays, 'q', 'd'), ['+', ...delays.slice(1), 'd'])
})

test("a lineage comes from the message's id, and from a header only if it matches that id", () => {
  const output = '00000000-0abc-8abc-b5e0-000000000000'
  const origin = digest('in', 'p', output.slice(10))
  const [row, run] = ['00000000-0000-7000-8000-00006f626f78', 'daily@2026-01-01T00:00:00.000000Z']
  const header = (id) => ({ 'x-queen-identity': `${shortDigest(id)}:f::2:a.b` })
  for (const [transactionId, members, ...expected] of [
    [output, {}, origin, origin, ['+']],
    [output, { partition: `p/${output}`, headers: header('other') }, origin, origin, ['+']],
    ['replay', { replayOf: { transactionId: output } }, origin, origin, ['+']],
    [output, { headers: header(output) }, origin, digest('in', 'p', 'f'), ['a', 'b']],
    [row, {}, digest('in', 'p', row), digest('in', 'p', row), []],
    [run, {}, undefined, digest('in', 'p', run), []],
    [run, { tenant: 't' }, undefined, digest('in', 'p', `t${run}`), []],
    ['own', {}, undefined, undefined, []],
  ]) {
    const lineage = lineageOf({ ...message, transactionId, ...members })
    assert.deepEqual([lineage.origin, lineage.family, lineage.trail], expected)
  }
  assert.equal(
    contentDigest(1, { ...header('a'), traceparent: 't', unset: undefined }),
    contentDigest(1),
  )
  assert.equal(
    new Set([contentDigest(1), contentDigest(1, { a: 'b' }), contentDigest(1, {}, 'name')]).size,
    3,
  )
  assert.deepEqual([message, { ...message, replayOf: {} }].map(hookSuffix), [
    ':dead-letter',
    ':dead-letter:t',
  ])
})

test('a claim ends at an error', async () => {
  const warnings = []
  const claims = new Claims({
    send: raise(rejection(400)),
    transport: { log: { warnOnce: (text) => warnings.push(text) } },
  })
  assert.equal(await claims.take(['n/k'], 5, new AbortController().signal), undefined)
  assert.equal(warnings.length, 1)
})

test('each answer to a commit has its result, and only an unexpected one stops the worker', async (t) => {
  const halted = sharedController()
  t.after(() => halted.abort())
  const committed = () => ({ success: true, results: [] })
  const refuse = (status, code) => raise(new HttpError(status, { code, queue: 'q' }))
  const inDoubt = ({ attempts }) => (attempts.abandon(), { reason: 'rejected_ack' })
  const step = (verdict) => () => ({ results: [verdict] })
  for (const [usesSteps, answers, expected] of [
    ...[400, 413, 422].map((status) => [false, [refuse(status, 'bad')], 'transaction rejected']),
    [false, [refuse(429, 'queue_full')], 'transaction full'],
    [false, [refuse(403, 'scope_denied')], 'transaction stop lost'],
    [false, [refuse(403, 'forbidden')], 'transaction stop lost'],
    [false, [inDoubt], 'transaction uncertain'],
    ...[400, 403, 409, 413].map((status) => [
      true,
      [refuse(status, 'bad'), committed],
      'steps transaction committed',
    ]),
    [true, [refuse(401, 'bad')], 'steps stop lost'],
    [true, [step({ reason: 'storage_full' }), committed], 'steps transaction committed'],
    [true, [step({ reason: 'retry' }), step({ reason: 'rejected_ack' })], 'steps steps uncertain'],
  ]) {
    const calls = []
    async function send(request) {
      calls.push(request.path.split('/')[3])
      return answers.shift()(request)
    }
    const session = { send, transport: { log: { warnOnce() {} } } }
    const worker = {
      fail: () => calls.push('stop'),
      sendsSteps: () => usesSteps,
      reserveNext: () => ({ name: {}, parameters: {}, deliver() {} }),
      onDispatched() {},
    }
    const committer = new Committer(session, halted.signal, worker, eagerRefill)
    const steps = [{ outcome: { status: 'completed' }, effects: noEffects() }]
    const part = {
      steps,
      acks: [],
      pushes: [],
      kv: [],
      guards: [],
      claimChecks: ['n/k'],
      timers: [],
      bytes: 0,
    }
    const { kind } = await committer.commit({ part })
    assert.equal([...calls, kind].join(' '), expected)
  }
})

test('a partition continues according to the result of its commit', async (t) => {
  t.mock.method(performance, 'now', () => 0)
  const rejected = { kind: 'rejected', error }
  for (const [results, expected] of [
    [[], 'a b b:completed committed'],
    [[{ kind: 'lost' }], 'a b b:completed leaseLost'],
    [[{ kind: 'uncertain' }], 'a b b:completed a:retry'],
    [[{ kind: 'uncertain' }, { kind: 'uncertain' }], 'a b b:completed a:retry leaseLost'],
    [[{ kind: 'conflict' }], 'a b b:completed a a:completed committed b b:completed committed'],
    [[{ kind: 'full' }], 'a b b:completed a:completed committed b:completed committed'],
    [[rejected, rejected], 'a b b:completed a:completed a:failed retried'],
    [[rejected, rejected, rejected], 'a b b:completed a:completed a:failed leaseLost'],
    [
      [rejected, rejected, { kind: 'committed', deadLettered: true }],
      'a b b:completed a:completed a:failed deadLettered',
    ],
  ]) {
    const calls = []
    function commit({ part }) {
      const { message, outcome } = part.steps.at(-1)
      calls.push(`${message.id}:${outcome.status}`)
      return results.shift() ?? { kind: 'committed', kv: [] }
    }
    const context = {
      queue: { name: 'in' },
      settings: toSettings({ group: 'g' }, {}),
      handler: ({ id }) => calls.push(id),
      emit: ({ type }) => calls.push(type),
      committer: { commit },
      failures: new FailurePolicy(),
      expiries: new ExpiryHistory(),
      slots: new Slots(1),
      timeouts: new Set(),
      stopping: {},
    }
    const ids = { partitionId: 'p', leaseId: 'l', consumerGroup: 'g', retryCount: 0 }
    const batch = new BatchRun(
      context,
      [[...'ab'].map((id) => ({ ...message, ...ids, id }))],
      undefined,
      () => calls.push('freed'),
    )
    batch.lease = { setDeadline() {} }
    await batch.run(Promise.resolve([]))
    assert.equal(calls.join(' '), `${expected} freed`)
  }
})

test('a step writes its state only if it has changed', async () => {
  const settings = toSettings({ group: 'g', state: { ns: 's', initial: 0, ttl: '1s' } }, {})
  for (const [state, expected] of [
    [1, undefined],
    [undefined, { op: 'delete' }],
    [null, { op: 'put', json: 'null', expiry: { ttlSeconds: 1 } }],
  ]) {
    const step = new StagedStep(message, settings, new StoredKey(1, 1), assert.fail, {
      stateId: 's/p',
    })
    step.state = state
    assert.equal(await step.kv.get('s', 'p'), state)
    assert.deepEqual([...step.finish().effects.keys], [['s/p', expected]])
  }
})

test('an unawaited once() still drops the effects of a repeat, or fails the step', async () => {
  for (const [read, pushes, failure] of [
    [async () => undefined, 1],
    [async () => 'true', 0],
    [raise(error), 0, { error }],
  ]) {
    const step = new StagedStep(message, toSettings({ group: 'g' }, {}), undefined, read, {})
    step.once('k', { forever: true })
    step.push('q', 1)
    const result = await step.finish()
    assert.deepEqual([result.effects.pushes.length, result.failure], [pushes, failure])
  }
})

test('an output keeps its identity in a rerun, unless it is delayed and closes a loop', () => {
  for (const [queue, json, isDelayed, trail, isStable] of [
    ['in', '1', false, [], true],
    ['in', '1', true, [], false],
    ['in', '2', true, [], true],
    ['out', '1', true, [], true],
    ['out', '2', true, [delayMark('in', 'out')], false],
  ]) {
    const identity = () =>
      new Outputs('k', 'k', 'in', { trail }, { data: 1 }).add({ queue }, json, isDelayed).slice(10)
    assert.equal(identity() === identity(), isStable, `${queue} ${json}`)
  }
})

test('a worker warns about queue options that lose or repeat messages', async () => {
  const safe = { deliveryLimit: 3, deadLetterQueue: true }
  for (const [retry, options, expected] of [
    ['limit', safe, /^$/],
    ['limit', { deliveryLimit: 3, dlqAfterMaxRetries: true }, /^$/],
    ['limit', { deliveryLimit: 3 }, /keeps no dead letters/],
    ['limit', { ...safe, deliveryLimit: 0 }, /^$/],
    ['forever', safe, /has a deliveryLimit/],
    ['forever', { ...safe, deliveryLimit: 0 }, /^$/],
  ]) {
    const warnings = []
    const transport = {
      settings: { urls: [] },
      send: async ({ method }) => (method === 'POST' ? { options } : Promise.reject(error)),
      log: { warnOnce: (text) => warnings.push(text) },
    }
    const client = { transport, queues: { remember() {} }, activities: { begin: () => () => {} } }
    const worker = new Worker(
      client,
      { start() {} },
      new Turns(),
      { name: 'q' },
      { group: 'g', retry },
      assert.fail,
    )
    assert.equal(worker.health().state, 'starting')
    await assert.rejects(worker.run(), error)
    assert.equal(worker.health().state, 'stopped')
    assert.match(warnings.join(), expected)
  }
})

test('parts that share a transaction each get their own results', async (t) => {
  const halted = sharedController()
  t.after(() => halted.abort())
  const results = [
    ...[false, false, true, false].map((dlq) => ({ type: 'ack', dlq })),
    ...range(4).map((version) => ({ type: 'kv', version })),
  ]
  const session = { send: async () => ({ success: true, results }), transport: {} }
  const worker = { fail: assert.ifError, sendsSteps: () => false, onDispatched() {} }
  const committer = new Committer(session, halted.signal, worker, eagerRefill)
  const commit = ([acks, keys]) =>
    committer.commit({
      part: {
        ...{ steps: [], pushes: [], guards: [], claimChecks: [], timers: [], bytes: 0 },
        acks: [...acks],
        kv: [...keys].map((id) => ({ id, json: '{}' })),
      },
    })
  const parts = await Promise.all(
    [
      ['12', 'a'],
      ['3', 'bc'],
      ['4', 'd'],
    ].map(commit),
  )
  assert.deepEqual(
    parts.map(({ deadLettered, kv }) => [deadLettered, ...kv.map(({ version }) => version)]),
    [
      [false, 0],
      [true, 1, 2],
      [false, 3],
    ],
  )
})

test('a claim lasts three times the longest run, and covers the latest 64 keys', async (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const taken = []
  const contention = new Contention(new Turns(), { take: (...claim) => void taken.push(claim) })
  await contention.timed(async () => (now += 9000))
  for (const key of [...range(65), 64]) contention.recordConflict(`n/${key}`, false)
  contention.recordCommit(() => true)
  for (const millis of [2100, 5]) await contention.timed(async () => (now += millis))
  contention.recordConflict('n/1', true)
  await contention.acquire(new AbortController().signal)
  assert.deepEqual(taken[0].slice(0, 2), [range(64).map((key) => `n/${key + 1}`), 7])
})

test('at most eight reads are in flight, and each response admits another', async () => {
  const responses = []
  const reader = new Reader({ send: () => new Promise((resolve) => responses.push(resolve)) })
  for (const ns of range(64 * 10)) reader.read({ id: `${ns}/k`, resolve() {} })
  await setImmediate()
  assert.equal(responses.length, 8)
  responses[0]({ results: range(64).map(() => ({ rows: [], missing: ['k'] })) })
  await setImmediate()
  await setImmediate()
  assert.equal(responses.length, 9)
})

test('a partly lost lease ends only the partitions that were not kept', () => {
  const partitions = [...'abc'].map((partitionId) => [{ partitionId }])
  const [batch, lost] = [new BatchRun({ settings: {} }, partitions), []]
  for (const run of batch.runs) run.loseLease = (reason) => lost.push(reason + run.index)
  batch.lose('some', ['b'])
  batch.lose('all')
  assert.equal(lost.join(' '), 'some0 some2 all0 all1 all2')
})

test("a step's pushes inherit the trace id and the producer's partition", () => {
  const job = { ...message, partition: 'p/t', traceId: 'trace' }
  for (const [unordered, partition] of [
    [true, 'p'],
    [false, 'p/t'],
  ]) {
    const step = new StagedStep(
      job,
      toSettings({ group: 'g' }, { unordered }),
      undefined,
      assert.fail,
      {},
    )
    step.push('q', 1)
    step.push('q', 2, { partition: 7, headers: { a: 'b' } })
    assert.deepEqual(
      step.finish().effects.pushes.map((json) => {
        const item = JSON.parse(json)
        return [item.payload, item.partition, item.traceId, item.headers.a]
      }),
      [
        [1, partition, 'trace', undefined],
        [2, '7', 'trace', 'b'],
      ],
    )
  }
})

test('a step reads its own writes, and reading keeps them', async () => {
  const step = new StagedStep(message, toSettings({ group: 'g' }, {}), undefined, () => '10', {})
  const values = []
  for (const delta of [2, 3]) {
    step.kv.incr('n', 'k', delta, { ttlSeconds: delta })
    values.push(await step.kv.get('n', 'k'))
  }
  const { delta, expiry } = step.finish().effects.keys.get('n/k')
  assert.deepEqual([values, delta, expiry], [[12, 15], 5, { ttlSeconds: 2 }])
})
