// The decisions of `queen-sdk/testing`, with a scripted broker and a simulated clock.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { existsSync } from 'node:fs'
import { PassThrough } from 'node:stream'
import { test } from 'node:test'
import { probes } from '../dist/probe.js'
import { workflowGroup } from '../dist/workflow/formats.js'
import { loadIsolated, SimulatedClock } from './support/isolated.mjs'

/** `respond(request)` answers the broker's requests. */
async function simulate(t, respond, options) {
  const [clock, calls, requests, started] = [new SimulatedClock(), [], [], []]
  class Transport {
    send = async (request) => (requests.push(request), respond?.(request) ?? {})
    close = () => calls.push('transport')
  }
  class Queen {
    constructor(settings) {
      this.settings = settings
    }
    close = () => calls.push('client')
  }
  class BrokerProcess {
    constructor(...settings) {
      started.push(...settings)
    }
    listening = () => 7
    kill = () => calls.push('kill')
    assertNoCrash = () => calls.push('check')
  }
  const { startBroker } = loadIsolated(
    'testing/index.js',
    {
      '../http/transport.js': { Transport },
      '../client/queen.js': { Queen },
      '../support/async.js': { sleep: async (millis) => (clock.now += 100 * millis) },
      './broker-process.js': { BrokerProcess },
      './fake-timers.js': { assertTimersRun: async () => calls.push('timers') },
    },
    clock.globals,
  )
  const broker = await startBroker(options)
  t.after(() => broker.stop())
  const probe = probes.get(broker.url)
  const addWorker = (members) =>
    probe.workers.add({
      ...{ queue: 'q', group: 'g', subscription: { consumerGroup: 'g' } },
      ...{ batches: () => 0, busyWith: () => [], stop: () => calls.push('worker') },
      ...members,
    })
  return { broker, probe, addWorker, clock, calls, requests, started }
}

test('the options reach the broker and its clients, and stop ends them in order', async (t) => {
  const env = { QUEEN_CLOCK: 'system', QUEEN_TLS_CERT: 'c' }
  const client = { bearerToken: 'a', timeoutMillis: 5 }
  const options = { program: 'p', env, client, fork: { archive: 'a' } }
  const { broker, addWorker, calls, started } = await simulate(t, undefined, options)
  assert.deepEqual(started, [
    'p',
    started[1],
    { ...env, QUEEN_RAFT_DISK_HIGH_PCT: '100' },
    ['--fork', 'a'],
  ])
  assert.deepEqual(broker.client({ bearerToken: 'b' }).settings, {
    handleSignals: false,
    url: 'https://127.0.0.1:7',
    bearerToken: 'b',
    timeoutMillis: 5,
  })
  addWorker()
  await broker.stop()
  assert.deepEqual(
    [calls.join(' '), existsSync(started[1]), probes.size],
    ['worker timers client client transport kill check', false, 0],
  )
})

test('messages are read in pages and sorted by time, partition and offset', async (t) => {
  const sorted = [
    [1, '10', 5],
    [2, '9', 2],
    [2, '9', 10],
    [2, '10', 1],
    [3, '1', 0],
  ].map(([time, partitionId, offset]) => ({
    createdAt: new Date(time).toISOString(),
    partitionId,
    offset,
  }))
  const { broker, requests } = await simulate(t, ({ query: { offset } }) => ({
    messages: sorted.toReversed().slice(offset, offset + 2),
  }))
  assert.deepEqual(await broker.messages({ name: 'q' }), sorted)
  assert.deepEqual(requests[0].query, { queue: 'q', from: new Date(0), limit: 1000, offset: 0 })
  assert.deepEqual(await broker.deadLetters('q'), sorted)
  assert.deepEqual([requests.at(-1).path, requests.at(-1).query.queue], ['/api/v1/dlq', 'q'])
})

test('settle waits for exactly the partitions that a worker can receive', async (t) => {
  const states = ['ready', 'paused', 'leased', 'rate limit', 'concurrency limit']
  const partitions = states.map((state, partition) => ({ state, partition }))
  const { broker, addWorker, clock, calls } = await simulate(t, ({ path, query }) =>
    path.endsWith('/q') && query.consumerGroup === 'g' ? { partitions } : {},
  )
  addWorker({ queue: 'idle' })
  addWorker()
  const busy = [0, 2, 4].map(
    (index) => `group "g" on "q": partition "${index}" is ${states[index]}`,
  )
  await assert.rejects(broker.settle(), {
    message: `the workers did not settle: ${busy.join('; ')}`,
  })
  assert.deepEqual([clock.now, calls], [10_500, ['timers']])
})

test('settle fires due timers only on the manual clock, and notices new batches', async (t) => {
  for (const QUEEN_CLOCK of ['manual', 'system']) {
    const options = { env: { QUEEN_CLOCK }, settleTimeout: '1s' }
    const { broker, addWorker, clock, requests } = await simulate(t, undefined, options)
    addWorker({ batches: () => requests.length })
    await assert.rejects(broker.settle(), /messages keep arriving/)
    assert.deepEqual(
      [clock.now, requests[0].path.endsWith('/clock')],
      [1500, QUEEN_CLOCK === 'manual'],
    )
  }
})

test('advance stops at each timer and token, and settles before and after each move', async (t) => {
  let now = 0
  const time = (millis) => new Date(millis).toISOString()
  const { broker, addWorker, calls } = await simulate(t, ({ body }) => {
    if (!body) {
      const token = { state: 'rate limit', until: now < 50 ? time(50) : null }
      return { partitions: [{ state: 'paused', until: time(10) }, token] }
    }
    if (body.advanceMs > 0) calls.push((now += body.advanceMs))
    const due = [0, 30, 500].find((at) => at > now || now === 0)
    return { now: time(now), next: { at: time(due) }, advancedMs: body.advanceMs }
  })
  addWorker()
  await broker.advance('51ms')
  assert.equal(calls.join(' '), 'timers 1 timers 30 timers 50 timers 51 timers')
})

test('each requested loss happens once, and only a transaction loses its response', async (t) => {
  const { broker, probe, requests } = await simulate(t)
  for (const call of ['loseNextAnswer', 'loseNextLease']) [1, 2].forEach(() => broker[call]())
  const drops = ['push', 'transaction', 'transaction', 'transaction'].map((name) => [
    probe.willDropResponse(),
    probe.dropsResponse(`/api/v1/${name}`),
  ])
  assert.equal(drops.join(' '), 'true,false true,true true,true false,false')
  for (const partitionId of 'abc')
    await probe.beforeCommit([...'12'].map((transactionId) => ({ partitionId, transactionId })))
  assert.deepEqual(
    requests.map(({ body }) => `${body.partitionId}${body.transactionId} ${body.status}`),
    ['a1 retry', 'b1 retry'],
  )
})

test('crashAtEveryOperation loses each workflow commit once, and reports a changed result', async (t) => {
  const { broker, probe, requests } = await simulate(t)
  const lost = () =>
    requests
      .splice(0)
      .flatMap(({ body }) => body.transactionId ?? [])
      .join()
  async function commit() {
    for (const transactionId of 'ab')
      await probe.beforeCommit(
        ['other', workflowGroup].map((consumerGroup) => ({
          consumerGroup,
          transactionId,
          partitionId: 'p',
        })),
      )
    return lost()
  }
  const seen = []
  const result = await broker.crashAtEveryOperation(
    async (id) => (seen.push(`${id}:${await commit()}`), [5]),
  )
  assert.deepEqual([result, seen], [[5], ['crash-1:', 'crash-2:a', 'crash-3:b', 'crash-4:']])
  class Fake {
    charges = []
    byCard = new Map()
  }
  const fake = new Fake()
  const changing = (change) => async () => (change(await commit()), fake)
  for (const [scenario, error] of [
    [changing((id) => (fake.charges[0] = id)), /commit 1 changed the result/],
    [changing((id) => fake.byCard.set('card', id)), /commit 1 changed the result/],
    [async () => (await commit()) === 'b', /commit 2 changed the result from false to true/],
    [async () => assert.equal(await commit(), ''), /failed after a crash at commit 1/],
    [async () => 5, /ran no workflow/],
  ])
    await assert.rejects(broker.crashAtEveryOperation(scenario), error)
})

test('the broker is QUEEND, the package of the project or of the SDK, or on the path', () => {
  const missing = Object.assign(new Error('missing'), { code: 'MODULE_NOT_FOUND' })
  function find(env, project, sdk) {
    const createRequire = (importer) => ({
      resolve() {
        const found = importer.endsWith('package.json') ? project : sdk
        if (found instanceof Error) throw found
        return found
      },
    })
    const imports = { 'node:module': { createRequire } }
    return loadIsolated('testing/find-broker.js', imports, { process: { env } }).findBroker()
  }
  assert.deepEqual(
    [
      find({ QUEEND: 'set' }, 'own'),
      find({}, 'own', 'sdk'),
      find({}, missing, 'sdk'),
      find({}, missing, missing),
    ],
    ['set', 'own', 'sdk', 'queend'],
  )
  assert.throws(() => find({}, new Error('broken'), 'sdk'), /broken/)
})

test('timers count as fake if none fires during twenty checks', async () => {
  let [checks, firesAt, fire] = [0]
  const { assertTimersRun } = loadIsolated(
    'testing/fake-timers.js',
    { 'node:events': { once: async () => (++checks === firesAt && fire(), []) } },
    {
      AbortSignal: { timeout() {} },
      setTimeout: (action) => (fire = action),
      setImmediate: (action, value) => action(value),
    },
  )
  await assert.rejects(assertTimersRun(), /fake timers/)
  firesAt = 40
  await assertTimersRun()
  assert.equal(checks, 40)
})

function spawnBroker(forkArguments) {
  const [clock, children] = [new SimulatedClock(), []]
  function spawn(program, args, { env }) {
    const child = Object.assign(new EventEmitter(), { program, args, env, pid: 7 })
    child.kill = (signal) => {
      child.killedAt = clock.now
      queueMicrotask(() => ['exit', 'close'].map((event) => child.emit(event, null, signal)))
      return true
    }
    children.push(Object.assign(child, { stdout: new PassThrough(), stderr: new PassThrough() }))
    return child
  }
  const imports = { 'node:child_process': { spawn } }
  imports['./watchdog.js'] = loadIsolated('testing/watchdog.js', imports)
  const { BrokerProcess } = loadIsolated('testing/broker-process.js', imports, clock.globals)
  const broker = new BrokerProcess('p', 'directory', { PORT: '1', OWN: '2' }, forkArguments)
  return { broker, clock, child: children[0], watchdog: children[1] }
}

test('a broker that never listens is killed after a minute, and a fork after an hour', async () => {
  for (const [args, millis, error] of [
    [[], 60_000, /could not start "p"/],
    [['--fork'], 3_600_000, /could not fork with "p"/],
  ]) {
    const { broker, clock, child, watchdog } = spawnBroker(args)
    await assert.rejects(clock.run(broker.listening()), error)
    assert.deepEqual(
      [child.args, child.killedAt, watchdog.killedAt, watchdog.args.slice(-2)],
      [args, millis, millis, ['7', 'directory']],
    )
    broker.assertNoCrash()
  }
})

test('a broker reports its port, and a crash reports the end of its log', async () => {
  const { broker, clock, child } = spawnBroker()
  child.stdout.write('KAFKA_PORT=1\nPORT=2 is unused\nPORT=4321\n')
  assert.deepEqual([await clock.run(broker.listening()), child.killedAt], [4321, undefined])
  assert.deepEqual(child.env, {
    PATH: process.env.PATH,
    OWN: '2',
    QUEEN_RAFT_DIR: 'directory',
    PORT: '0',
  })
  const log = `${'x'.repeat(16_381)}end`
  child.stderr.emit('data', log)
  void broker.kill()
  child.emit('close', 3, null)
  assert.throws(() => broker.assertNoCrash(), {
    message: `the broker exited with status 3\n${log}`,
  })
})

test('an empty list of messages warns of a missing queue or of retention', async (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {})
  const options = { retentionEnabled: true, completedRetentionSeconds: 60 }
  const { broker } = await simulate(t, ({ body }) => ({
    messages: [],
    queues: [{ name: 'jobs', options }],
    advancedMs: body?.advanceMs,
  }))
  for (const queue of ['jobs', { name: 'unused' }, 'job']) await broker.messages(queue)
  await broker.advance('1m')
  await broker.messages('jobs')
  assert.deepEqual(
    warn.mock.calls.map((call) => /"(\w+)", but (\w+)/.exec(call.arguments[0]).slice(1)),
    [
      ['job', 'no'],
      ['jobs', 'retention'],
    ],
  )
})
